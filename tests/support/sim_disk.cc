// tests/support/sim_disk.cc: an env::FileSystem in memory that crashes, tears writes and fails.
#include "support/sim_disk.h"

#include <algorithm>
#include <array>
#include <cstring>
#include <set>

namespace millrace::support {

using Page = std::array<uint8_t, SimDisk::kPageBytes>;
using PagePtr = std::shared_ptr<Page>;  // null: zeros

/// A change of a directory that is not durable yet.
struct DirectoryChange {
    std::string removed;  // empty: none
    std::string added;    // empty: none
    std::shared_ptr<SimNode> node;
};

struct SimNode {
    bool is_directory = false;
    WallMs modified;
    // File. Pages are shared between the images and cloned when written.
    uint64_t size = 0;
    uint64_t durable_size = 0;
    int loads_needed = 0;
    std::set<std::string> erased;  // entries that erase_folder took
    std::vector<PagePtr> pages;
    std::vector<PagePtr> durable_pages;
    std::set<size_t> dirty;
    std::set<size_t> unreadable;
    uint64_t images_taken = 0;
    uint64_t image_durable = 0;  // the youngest image that became durable
    // Directory.
    std::map<std::string, std::shared_ptr<SimNode>> entries;
    std::map<std::string, std::shared_ptr<SimNode>> durable_entries;
    std::vector<DirectoryChange> changes;

    bool is_readable(uint64_t offset, uint64_t bytes) const {
        const auto page = unreadable.lower_bound(static_cast<size_t>(offset / SimDisk::kPageBytes));
        if (page == unreadable.end() || offset >= size || bytes == 0) return true;
        return *page * SimDisk::kPageBytes >= offset + std::min(bytes, size - offset);
    }
    void change(std::string removed, std::string added, std::shared_ptr<SimNode> node) {
        DirectoryChange step{std::move(removed), std::move(added), std::move(node)};
        apply(step, entries);
        changes.push_back(std::move(step));
    }
    static void apply(const DirectoryChange& step,
                      std::map<std::string, std::shared_ptr<SimNode>>& to) {
        if (!step.removed.empty()) to.erase(step.removed);
        if (!step.added.empty()) to[step.added] = step.node;
    }
};

namespace {

Status failure(Errc errc, const char* what, const std::string& path) {
    return {errc, std::string(what) + " " + path + ": simulated"};
}

PagePtr page_at(const std::vector<PagePtr>& pages, size_t index) {
    return index < pages.size() ? pages[index] : nullptr;
}

void set_page(std::vector<PagePtr>& pages, size_t index, PagePtr page) {
    if (index >= pages.size()) {
        if (page == nullptr) return;
        pages.resize(index + 1);
    }
    pages[index] = std::move(page);
}

/// What a sync makes durable: taken when it starts.
struct SyncImage {
    uint64_t number = 0;
    uint64_t size = 0;
    std::vector<std::pair<size_t, PagePtr>> pages;
};

SyncImage image_of(SimNode& node) {
    SyncImage image{++node.images_taken, node.size, {}};
    for (const size_t index : node.dirty) image.pages.emplace_back(index, page_at(node.pages, index));
    return image;
}

void make_durable(SimNode& node, const SyncImage& image) {
    // A sync that began later is through already: it took all of this along.
    if (image.number < node.image_durable) return;
    node.image_durable = image.number;
    for (const auto& [index, page] : image.pages) {
        set_page(node.durable_pages, index, page);
        if (page_at(node.pages, index) == page) node.dirty.erase(index);
    }
    node.durable_size = image.size;
}

PagePtr mix(const PagePtr& old_page, const PagePtr& new_page, Rng& rng) {
    auto mixed = std::make_shared<Page>();
    for (size_t at = 0; at < SimDisk::kPageBytes; at += SimDisk::kSectorBytes) {
        const PagePtr& from = rng.chance(1, 2) ? old_page : new_page;
        if (from) std::memcpy(mixed->data() + at, from->data() + at, SimDisk::kSectorBytes);
    }
    return mixed;
}

}  // namespace

class SimFile final : public env::File, public std::enable_shared_from_this<SimFile> {
  public:
    SimFile(SimDisk& disk, std::shared_ptr<SimNode> node, std::string path, bool writable)
        : disk_(disk), node_(std::move(node)), path_(std::move(path)), writable_(writable),
          incarnation_(disk.incarnation_) {}

    Result<size_t> read_at(uint64_t offset, MutableByteView out) override {
        if (auto status = trouble(DiskOp::Read, false)) return *status;
        if (offset >= node_->size) return size_t{0};
        if (!node_->is_readable(offset, out.size)) return failure(Errc::IoError, "read", path_);
        const size_t size = static_cast<size_t>(std::min<uint64_t>(out.size, node_->size - offset));
        for (size_t done = 0; done < size;) {
            const uint64_t at = offset + done;
            const size_t in_page = static_cast<size_t>(at % SimDisk::kPageBytes);
            const size_t piece = std::min(size - done, SimDisk::kPageBytes - in_page);
            const PagePtr page = page_at(node_->pages, static_cast<size_t>(at / SimDisk::kPageBytes));
            if (page) {
                std::memcpy(out.data + done, page->data() + in_page, piece);
            } else {
                std::memset(out.data + done, 0, piece);
            }
            done += piece;
        }
        return size;
    }
    ~SimFile() override {
        if (descriptor_ >= 0) open_files().erase(descriptor_);
    }
    int descriptor() const override {
        if (descriptor_ < 0 && disk_.has_descriptors_) {
            static int next = SimDisk::kFirstDescriptor;
            descriptor_ = next++;
            open_files()[descriptor_] = const_cast<SimFile*>(this);
        }
        return descriptor_;
    }
    static std::map<int, SimFile*>& open_files() {
        static auto* files = new std::map<int, SimFile*>();
        return *files;
    }
    Result<uint64_t> size() override {
        if (auto status = trouble(DiskOp::Stat, false)) return *status;
        return node_->size;
    }
    Status write_at(uint64_t offset, ByteView bytes) override {
        note_wait();
        return write_now(offset, bytes, true);
    }
    void note_wait() {
        if (disk_.waits_ && write_may_wait()) ++*disk_.waits_;
    }
    Status write_now(uint64_t offset, ByteView bytes, bool with_reserve) {
        bool partial = false;
        const auto status = trouble(DiskOp::Write, true, &partial);
        if (status && !partial) return *status;
        if (partial) bytes = bytes.sub(0, bytes.size / 2);
        if (!write(offset, bytes, with_reserve)) return failure(Errc::NoSpace, "write", path_);
        return status.value_or(Status{});
    }
    Status write_parts_at(uint64_t offset, std::span<const ByteView> parts) override {
        std::string joined;
        for (const ByteView part : parts) joined.append(part.text());
        return write_at(offset, ByteView(joined));
    }
    bool write_may_wait() override { return disk_.slow_ && disk_.slow_(path_); }
    std::shared_ptr<env::PendingWrite> write_async(uint64_t offset, std::vector<Buffer> parts,
                                                   MoveFunction<void()> done) override;
    Status write_durably(uint64_t offset, ByteView bytes) override {
        MILLRACE_TRY(begin_durable_write(offset, bytes));
        return sync();
    }
    /// Until the sync that follows, a crash may tear it.
    Status begin_durable_write(uint64_t offset, ByteView bytes) {
        MILLRACE_ASSERT(offset % env::kDurableWriteAlignment == 0 && bytes.size % env::kDurableWriteAlignment == 0 &&
                            reinterpret_cast<uintptr_t>(bytes.data) % env::kDurableWriteAlignment == 0,
                        "a direct write is aligned");
        const bool is_filling = offset == node_->size && !bytes.empty() && bytes[0] == 0 &&
                                bytes.sub(0, bytes.size - 1) == bytes.from(1);
        if (is_filling) return append_zeros(bytes.size / SimDisk::kPageBytes);
        if (!disk_.durable_write_filter_) return write_now(offset, bytes, false);
        std::string changed(bytes.text());
        disk_.durable_write_filter_(changed);
        return write_now(offset, ByteView(changed), false);
    }
    std::shared_ptr<env::PendingWrite> write_durably_async(uint64_t offset, Buffer bytes,
                                                           MoveFunction<void()> done) override;
    Status truncate(uint64_t size) override {
        if (auto status = trouble(DiskOp::Truncate, true)) return *status;
        cut(size);
        return {};
    }
    Status sync() override {
        if (auto status = trouble(DiskOp::Sync, true)) return *status;
        if (disk_.lies(path_)) return {};
        make_durable(*node_, image_of(*node_));
        return {};
    }
    void sync_async(MoveFunction<void(Status)> done) override {
        auto status = trouble(DiskOp::SyncAsync, true);
        if (disk_.syncs_late_ && !status && path_.find("__cluster_metadata") == std::string::npos) {
            return sync_late(std::move(done));
        }
        disk_.post([lies = disk_.lies(path_), node = node_, image = image_of(*node_), status = std::move(status),
                    disk = &disk_, incarnation = incarnation_, done = std::move(done)]() mutable {
            if (disk->incarnation_ != incarnation) return;  // the process that asked is dead
            if (!status && !lies) make_durable(*node, image);
            done(status.value_or(Status{}));
        });
    }

    bool in_memory(uint64_t offset, size_t size) override {
        if (!node_->is_readable(offset, size)) return false;
        return node_->loads_needed == 0 && (!disk_.cold_ || !disk_.cold_());
    }
    void load_async(uint64_t offset, size_t size, MoveFunction<void(Status)> done) override {
        node_->loads_needed -= node_->loads_needed > 0 ? 1 : 0;
        auto outcome = trouble(DiskOp::Read, false);
        if (!outcome && !node_->is_readable(offset, size)) outcome = failure(Errc::IoError, "read", path_);
        disk_.post([status = std::move(outcome), disk = &disk_, incarnation = incarnation_,
                    done = std::move(done)]() mutable {
            if (disk->incarnation_ == incarnation) done(status.value_or(Status{}));
        });
    }

  private:
    /// They count as used, and share their memory.
    Status append_zeros(size_t pages) {
        static const auto* const zeros = new PagePtr(std::make_shared<Page>());
        if (auto status = trouble(DiskOp::Write, true)) return *status;
        for (size_t i = 0; i < pages; ++i) {
            if (disk_.pages_left() == 0) return failure(Errc::NoSpace, "write", path_);
            ++disk_.used_pages_;
            const auto index = static_cast<size_t>(node_->size / SimDisk::kPageBytes);
            set_page(node_->pages, index, *zeros);
            node_->dirty.insert(index);
            node_->size += SimDisk::kPageBytes;
        }
        return {};
    }
    void sync_late(MoveFunction<void(Status)> done) {
        disk_.post([node = node_, image = image_of(*node_), disk = &disk_, incarnation = incarnation_,
                    done = std::move(done)]() mutable {
            if (disk->incarnation_ != incarnation) return;
            disk->post([node, image = std::move(image), disk, incarnation] {
                if (disk->incarnation_ == incarnation) make_durable(*node, image);
            });
            done({});
        });
    }
    std::optional<Status> trouble(DiskOp op, bool changes, bool* partial = nullptr) {
        if (incarnation_ != disk_.incarnation_) {
            return failure(Errc::IoError, "file of a dead process", path_);
        }
        if (changes && !writable_) return failure(Errc::Permission, "read-only", path_);
        return disk_.trouble(op, path_, changes, partial);
    }
    /// A page of the present image that no other image shares; null when the disk is full, and the
    /// reserve of the directory, where that may be used.
    PagePtr writable_page(size_t index, uint64_t* reserve = nullptr) {
        PagePtr page = page_at(node_->pages, index);
        if (page == nullptr) {
            if (disk_.pages_left() > 0) {
                ++disk_.used_pages_;
            } else if (reserve != nullptr && *reserve > 0) {
                --*reserve;
            } else {
                return nullptr;
            }
            page = std::make_shared<Page>();
            page->fill(0);
        } else if (page.use_count() > 2) {  // here, in the present image, and in another
            page = std::make_shared<Page>(*page);
        }
        set_page(node_->pages, index, page);
        node_->dirty.insert(index);
        node_->unreadable.erase(index);
        return page;
    }
    /// Only a write that fits may take from the reserve.
    uint64_t* reserve_for(uint64_t offset, size_t size) {
        uint64_t* reserve = disk_.reserve_of(path_);
        if (reserve == nullptr || size == 0) return nullptr;
        uint64_t missing = 0;
        const uint64_t last = (offset + size - 1) / SimDisk::kPageBytes;
        for (uint64_t index = offset / SimDisk::kPageBytes; index <= last; ++index) {
            missing += page_at(node_->pages, static_cast<size_t>(index)) == nullptr ? 1 : 0;
        }
        return missing <= disk_.pages_left() + *reserve ? reserve : nullptr;
    }
    bool write(uint64_t offset, ByteView bytes, bool with_reserve) {
        uint64_t* const reserve = with_reserve ? reserve_for(offset, bytes.size) : nullptr;
        for (size_t done = 0; done < bytes.size;) {
            const uint64_t at = offset + done;
            const size_t in_page = static_cast<size_t>(at % SimDisk::kPageBytes);
            const size_t piece = std::min(bytes.size - done, SimDisk::kPageBytes - in_page);
            const PagePtr page =
                writable_page(static_cast<size_t>(at / SimDisk::kPageBytes), reserve);
            if (!page) return false;
            std::memcpy(page->data() + in_page, bytes.data + done, piece);
            done += piece;
            node_->size = std::max(node_->size, at + piece);
        }
        node_->modified = disk_.wall();
        return true;
    }
    void cut(uint64_t size) {
        if (size < node_->size) {
            const size_t in_page = static_cast<size_t>(size % SimDisk::kPageBytes);
            size_t first = static_cast<size_t>(size / SimDisk::kPageBytes);
            if (in_page > 0) {
                if (page_at(node_->pages, first)) {
                    const PagePtr page = writable_page(first);
                    std::memset(page->data() + in_page, 0, SimDisk::kPageBytes - in_page);
                }
                ++first;
            }
            for (size_t index = first; index < node_->pages.size(); ++index) {
                if (node_->pages[index] == nullptr) continue;
                --disk_.used_pages_;
                node_->dirty.insert(index);
            }
            if (first < node_->pages.size()) node_->pages.resize(first);
            std::erase_if(node_->unreadable, [first](size_t index) { return index >= first; });
        }
        node_->size = size;
        node_->modified = disk_.wall();
    }

    SimDisk& disk_;
    std::shared_ptr<SimNode> node_;
    std::string path_;
    bool writable_;
    uint64_t incarnation_;
    mutable int descriptor_ = -1;  // once somebody asked for it
};

/// Happens at its end, or when somebody waits for it; a process that dies before has not written.
class SimWrite final : public env::PendingWrite {
  public:
    SimWrite(std::shared_ptr<SimFile> file, uint64_t offset, const std::vector<Buffer>& parts)
        : file_(std::move(file)), offset_(offset) {
        for (const Buffer& part : parts) bytes_.append(part.text());
    }
    Status finish() override {
        if (!outcome_) {
            file_->note_wait();
            happen();
        }
        return *outcome_;
    }
    /// The time has come.
    void end(SimDisk& disk, const std::shared_ptr<SimWrite>& self) {
        if (outcome_) return;
        if (!disk.write_lie_) return happen();
        outcome_ = Status{};
        disk.post([self] { self->happen(); });
    }

  private:
    void happen() { outcome_ = file_->write_now(offset_, ByteView(bytes_), false); }

    std::shared_ptr<SimFile> file_;
    uint64_t offset_;
    std::string bytes_;
    std::optional<Status> outcome_;
};

std::shared_ptr<env::PendingWrite> SimFile::write_async(uint64_t offset, std::vector<Buffer> parts,
                                                        MoveFunction<void()> done) {
    ++disk_.writes_beside_;
    auto write = std::make_shared<SimWrite>(shared_from_this(), offset, parts);
    disk_.post([write, disk = &disk_, incarnation = incarnation_, done = std::move(done)]() mutable {
        if (disk->incarnation_ != incarnation) return;
        write->end(*disk, write);
        done();
    });
    return write;
}

/// The bytes are written at its beginning, and synced at its end.
class SimDurableWrite final : public env::PendingWrite {
  public:
    SimDurableWrite(std::shared_ptr<SimFile> file, Status written) : file_(std::move(file)), outcome_(std::move(written)) {}
    Status finish() override {
        if (const auto file = std::exchange(file_, nullptr); file && outcome_.ok()) outcome_ = file->sync();
        return outcome_;
    }

  private:
    std::shared_ptr<SimFile> file_;
    Status outcome_;
};

std::shared_ptr<env::PendingWrite> SimFile::write_durably_async(uint64_t offset, Buffer bytes,
                                                                MoveFunction<void()> done) {
    auto write = std::make_shared<SimDurableWrite>(shared_from_this(), begin_durable_write(offset, bytes));
    disk_.post([write, disk = &disk_, incarnation = incarnation_, done = std::move(done)]() mutable {
        if (disk->incarnation_ != incarnation) return;
        static_cast<void>(write->finish());  // its owner asks again
        done();
    });
    return write;
}

env::File* SimDisk::open_file(int descriptor) { return SimFile::open_files().at(descriptor); }

namespace {

class SimLock final : public env::FileLock {
  public:
    SimLock(std::map<std::string, uint64_t>& locks, std::string path, uint64_t incarnation)
        : locks_(locks), path_(std::move(path)), incarnation_(incarnation) {}
    ~SimLock() override {
        const auto held = locks_.find(path_);
        if (held != locks_.end() && held->second == incarnation_) locks_.erase(held);
    }

  private:
    std::map<std::string, uint64_t>& locks_;
    std::string path_;
    uint64_t incarnation_;
};

}  // namespace

class SimReserve final : public env::SpaceReserve {
  public:
    SimReserve(SimDisk& disk, std::string directory)
        : disk_(disk), directory_(std::move(directory)) {}
    uint64_t bytes() const override { return disk_.reserved_bytes(directory_); }
    Status fill(uint64_t bytes) override {
        uint64_t& pages = disk_.reserved_pages_[directory_];
        const uint64_t wanted = bytes / SimDisk::kPageBytes;
        if (wanted > pages && wanted - pages > disk_.pages_left()) {
            return failure(Errc::NoSpace, "reserve", directory_);
        }
        disk_.used_pages_ = disk_.used_pages_ + wanted - pages;
        pages = wanted;
        return {};
    }

  private:
    SimDisk& disk_;
    std::string directory_;
};

SimDisk::SimDisk() : root_(std::make_shared<SimNode>()) { root_->is_directory = true; }
SimDisk::~SimDisk() = default;

std::optional<Status> SimDisk::trouble(DiskOp op, const std::string& path, bool changes,
                                       bool* partial) {
    if (halted()) return failure(Errc::IoError, "halted at", path);
    if (changes) {
        ++steps_;
        if (fail_at_ && fail_at_->first == steps_) {
            if (partial != nullptr) *partial = true;
            return failure(fail_at_->second, "fault at", path);
        }
    }
    if (hook_) {
        if (auto status = hook_(op, path)) return status;
    }
    return std::nullopt;
}

SimDisk::NodePtr SimDisk::find(const std::string& path) const {
    NodePtr node = root_;
    for (size_t from = 0; from < path.size();) {
        const size_t slash = std::min(path.find('/', from), path.size());
        if (slash > from) {
            if (!node->is_directory) return nullptr;
            const auto next = node->entries.find(path.substr(from, slash - from));
            if (next == node->entries.end()) return nullptr;
            node = next->second;
        }
        from = slash + 1;
    }
    return node;
}

Result<SimDisk::NodePtr> SimDisk::parent_of(const std::string& path, std::string& name) const {
    const size_t slash = path.rfind('/');
    name = slash == std::string::npos ? path : path.substr(slash + 1);
    const NodePtr parent = slash == std::string::npos ? root_ : find(path.substr(0, slash));
    if (!parent || !parent->is_directory) return failure(Errc::NotFound, "no folder of", path);
    return parent;
}

Result<std::shared_ptr<env::File>> SimDisk::open(const std::string& path, env::OpenMode mode) {
    std::string name;
    const bool creates = mode == env::OpenMode::CreateNew || mode == env::OpenMode::CreateOrOpen;
    NodePtr node = find(path);
    if (auto status = trouble(node || !creates ? DiskOp::Open : DiskOp::Create, path,
                              creates && !node)) {
        return *status;
    }
    if (node && mode == env::OpenMode::CreateNew) {
        return failure(Errc::AlreadyExists, "create", path);
    }
    if (!node && !creates) return failure(Errc::NotFound, "open", path);
    if (!node) {
        MILLRACE_TRY_ASSIGN(const NodePtr parent, parent_of(path, name));
        node = std::make_shared<SimNode>();
        node->modified = wall();
        parent->change("", name, node);
    }
    if (node->is_directory) return failure(Errc::InvalidInput, "open of a folder", path);
    return std::shared_ptr<env::File>(
        std::make_shared<SimFile>(*this, node, path, mode != env::OpenMode::ReadOnly));
}

Status SimDisk::rename(const std::string& from, const std::string& to) {
    if (auto status = trouble(DiskOp::Rename, from, true)) return *status;
    std::string old_name;
    std::string new_name;
    MILLRACE_TRY_ASSIGN(const NodePtr source, parent_of(from, old_name));
    MILLRACE_TRY_ASSIGN(const NodePtr target, parent_of(to, new_name));
    const auto moved = source->entries.find(old_name);
    if (moved == source->entries.end()) return failure(Errc::NotFound, "rename", from);
    if (source != target) {
        // A crash may keep the file in either folder, in both or in none.
        if (moved->second->is_directory || target->entries.contains(new_name)) {
            return failure(Errc::Unsupported, "rename across folders", from);
        }
        const NodePtr copy = std::make_shared<SimNode>(*moved->second);
        target->change("", new_name, copy);
        source->change(old_name, "", nullptr);
        return {};
    }
    const auto replaced = source->entries.find(new_name);
    if (replaced != source->entries.end() && replaced != moved) free_pages(*replaced->second);
    source->change(old_name, new_name, moved->second);
    return {};
}

Status SimDisk::remove(const std::string& path) {
    std::string name;
    const Result<NodePtr> parent = parent_of(path, name);
    if (!parent.ok() || !(*parent)->entries.contains(name)) {
        return failure(Errc::NotFound, "remove", path);
    }
    if (auto status = trouble(DiskOp::Remove, path, true)) return *status;
    const NodePtr node = (*parent)->entries[name];
    if (node->is_directory && !node->entries.empty()) {
        return failure(Errc::IoError, "folder not empty", path);
    }
    free_pages(*node);
    (*parent)->change(name, "", nullptr);
    return {};
}

Status SimDisk::make_directories(const std::string& path) {
    NodePtr node = root_;
    for (size_t from = 0; from < path.size();) {
        const size_t slash = std::min(path.find('/', from), path.size());
        if (slash > from) {
            const std::string name = path.substr(from, slash - from);
            const auto next = node->entries.find(name);
            if (next != node->entries.end()) {
                node = next->second;
                if (!node->is_directory) return failure(Errc::AlreadyExists, "mkdir", path);
            } else {
                if (auto status = trouble(DiskOp::MakeDirectory, path, true)) return *status;
                if (on_new_folder_) on_new_folder_(path);
                auto made = std::make_shared<SimNode>();
                made->is_directory = true;
                node->change("", name, made);
                node = made;
            }
        }
        from = slash + 1;
    }
    return {};
}

Result<std::vector<env::DirectoryEntry>> SimDisk::list(const std::string& directory) {
    if (auto status = trouble(DiskOp::List, directory, false)) return *status;
    const NodePtr node = find(directory);
    if (!node || !node->is_directory) return failure(Errc::NotFound, "list", directory);
    std::vector<env::DirectoryEntry> entries;
    for (const auto& [name, child] : node->entries) entries.push_back({name, child->is_directory});
    return entries;
}

Result<std::optional<env::FileInfo>> SimDisk::stat(const std::string& path) {
    if (auto status = trouble(DiskOp::Stat, path, false)) return *status;
    const NodePtr node = find(path);
    if (!node) return std::optional<env::FileInfo>{};
    return std::optional(env::FileInfo{node->is_directory, node->size, node->modified});
}

Status SimDisk::set_modified(const std::string& path, WallMs modified) {
    if (auto status = trouble(DiskOp::SetModified, path, true)) return *status;
    const NodePtr node = find(path);
    if (!node) return failure(Errc::NotFound, "set time of", path);
    node->modified = modified;
    return {};
}

Status SimDisk::sync_directory(const std::string& directory) {
    const NodePtr node = find(directory);
    if (!node || !node->is_directory) return failure(Errc::NotFound, "sync", directory);
    if (auto status = trouble(DiskOp::SyncDirectory, directory, true)) return *status;
    if (lies(directory)) return {};
    for (const DirectoryChange& step : node->changes) SimNode::apply(step, node->durable_entries);
    node->changes.clear();
    return {};
}

std::vector<SimDisk::Unsynced> SimDisk::unsynced_in(const std::string& folder) const {
    std::vector<Unsynced> all;
    const NodePtr parent = find(folder);
    if (!parent) return all;
    for (const auto& [name, node] : parent->entries) {
        const auto durable = parent->durable_entries.find(name);
        if (durable == parent->durable_entries.end() || durable->second != node) all.push_back({name, Unsynced::Kind::Name});
        if (!node->dirty.empty() || node->size != node->durable_size) all.push_back({name, Unsynced::Kind::Contents});
    }
    for (const auto& [name, node] : parent->durable_entries) {
        if (!parent->entries.contains(name)) all.push_back({name, Unsynced::Kind::Removal});
    }
    return all;
}

Result<env::SpaceInfo> SimDisk::space(const std::string& path) {
    if (auto status = trouble(DiskOp::Stat, path, false)) return *status;
    return env::SpaceInfo{capacity_bytes_, capacity_bytes_ - std::min(capacity_bytes_, used_bytes())};
}

std::unique_ptr<env::SpaceReserve> SimDisk::reserve(const std::string& directory) {
    return std::make_unique<SimReserve>(*this, directory);
}

uint64_t SimDisk::reserved_bytes(const std::string& directory) const {
    const auto found = reserved_pages_.find(directory);
    return found == reserved_pages_.end() ? 0 : found->second * kPageBytes;
}

uint64_t* SimDisk::reserve_of(const std::string& path) {
    for (auto& [directory, pages] : reserved_pages_) {
        if (path.starts_with(directory + "/")) return &pages;
    }
    return nullptr;
}

Result<std::unique_ptr<env::FileLock>> SimDisk::lock(const std::string& path) {
    MILLRACE_TRY(open(path, env::OpenMode::CreateOrOpen).status());
    const auto held = locks_.find(path);
    if (held != locks_.end() && held->second == incarnation_) {
        return failure(Errc::Busy, "lock", path);
    }
    locks_[path] = incarnation_;
    return std::unique_ptr<env::FileLock>(std::make_unique<SimLock>(locks_, path, incarnation_));
}

void SimDisk::free_pages(const SimNode& node) {
    for (const PagePtr& page : node.pages) used_pages_ -= page && used_pages_ > 0 ? 1 : 0;
}

void SimDisk::post(MoveFunction<void()> task) {
    if (post_) {
        post_(std::move(task));
    } else {
        posted_.push_back(std::move(task));
    }
}

size_t SimDisk::run_posted() {
    size_t ran = 0;
    while (!posted_.empty()) {
        std::vector<MoveFunction<void()>> tasks = std::move(posted_);
        posted_.clear();
        for (auto& task : tasks) task();
        ran += tasks.size();
    }
    return ran;
}

void SimDisk::clear_faults() {
    halt_after_.reset();
    fail_at_.reset();
    hook_ = nullptr;
    capacity_bytes_ = kEndless;
}

void SimDisk::kill_process() {
    ++incarnation_;
    halt_after_.reset();
    posted_.clear();
    locks_.clear();
}

void SimDisk::crash(CrashStyle style, Rng& rng) {
    kill_process();
    used_pages_ = 0;  // counted anew
    for (const auto& [directory, pages] : reserved_pages_) used_pages_ += pages;
    crash_node(*root_, style, rng);
}

void SimDisk::crash_node(SimNode& node, CrashStyle style, Rng& rng) {
    if (node.is_directory) {
        size_t keep = 0;
        if (style == CrashStyle::KeepUnsynced) keep = node.changes.size();
        if (style == CrashStyle::Random) keep = rng.below(node.changes.size() + 1);
        for (size_t i = 0; i < keep; ++i) SimNode::apply(node.changes[i], node.durable_entries);
        node.changes.clear();
        node.entries = node.durable_entries;
        for (const auto& [name, child] : node.entries) crash_node(*child, style, rng);
        return;
    }
    uint64_t size = style == CrashStyle::KeepUnsynced ? node.size : node.durable_size;
    if (style == CrashStyle::Random && node.size != node.durable_size) {
        const uint64_t low = std::min(node.size, node.durable_size);
        const uint64_t high = std::max(node.size, node.durable_size);
        // Old size, new size, or in between when it was growing.
        if (rng.chance(1, 3)) size = node.size;
        if (node.size > node.durable_size && rng.chance(1, 3)) size = low + rng.below(high - low + 1);
    }
    for (const size_t index : node.dirty) {
        const PagePtr old_page = page_at(node.durable_pages, index);
        const PagePtr new_page = page_at(node.pages, index);
        PagePtr after = style == CrashStyle::KeepUnsynced ? new_page : old_page;
        if (style == CrashStyle::Random) {
            const uint64_t choice = rng.below(3);
            after = choice == 0 ? old_page : choice == 1 ? new_page : mix(old_page, new_page, rng);
        }
        set_page(node.durable_pages, index, after);
    }
    node.dirty.clear();
    // What lies behind the size does not exist.
    const size_t whole = static_cast<size_t>((size + kPageBytes - 1) / kPageBytes);
    if (node.durable_pages.size() > whole) node.durable_pages.resize(whole);
    const size_t tail = static_cast<size_t>(size % kPageBytes);
    if (tail > 0 && node.durable_pages.size() == whole && node.durable_pages.back()) {
        auto cut = std::make_shared<Page>(*node.durable_pages.back());
        std::fill(cut->begin() + static_cast<std::ptrdiff_t>(tail), cut->end(), uint8_t{0});
        node.durable_pages.back() = std::move(cut);
    }
    node.pages = node.durable_pages;
    for (const PagePtr& page : node.pages) used_pages_ += page ? 1 : 0;
    node.size = size;
    node.durable_size = size;
}

void SimDisk::flip_bit(const std::string& path, uint64_t byte, int bit) {
    const NodePtr node = find(path);
    MILLRACE_ASSERT(node && !node->is_directory && byte < node->size, "a byte of a file");
    const size_t index = static_cast<size_t>(byte / kPageBytes);
    const auto flip = [&](std::vector<PagePtr>& pages) {
        auto page = std::make_shared<Page>();
        if (const PagePtr old_page = page_at(pages, index)) *page = *old_page; else page->fill(0);
        (*page)[byte % kPageBytes] ^= static_cast<uint8_t>(1U << static_cast<unsigned>(bit));
        set_page(pages, index, std::move(page));
    };
    flip(node->pages);
    if (byte < node->durable_size) flip(node->durable_pages);
}

void SimDisk::evict(const std::string& path, int loads) { find(path)->loads_needed = loads; }

void SimDisk::make_unreadable(const std::string& path, uint64_t byte) {
    const NodePtr node = find(path);
    MILLRACE_ASSERT(node && !node->is_directory && byte < node->size, "a byte of a file");
    node->unreadable.insert(static_cast<size_t>(byte / kPageBytes));
}

bool SimDisk::has_unreadable_page(const std::string& path) const {
    const NodePtr node = find(path);
    return node && !node->is_readable(0, node->size);
}

void SimDisk::flip_random_bit(const std::string& path, Rng& rng) {
    const NodePtr node = find(path);
    MILLRACE_ASSERT(node && node->size > 0, "a file with bytes");
    const uint64_t byte = rng.below(node->size);
    flip_bit(path, byte, static_cast<int>(rng.below(8)));
}

std::string SimDisk::peek(const std::string& path, uint64_t offset, size_t size) const {
    const NodePtr node = find(path);
    if (!node || node->is_directory || offset >= node->size) return {};
    std::string text(static_cast<size_t>(std::min<uint64_t>(size, node->size - offset)), '\0');
    for (size_t done = 0; done < text.size();) {
        const uint64_t at = offset + done;
        const size_t in_page = static_cast<size_t>(at % kPageBytes);
        const size_t piece = std::min(text.size() - done, kPageBytes - in_page);
        const PagePtr page = page_at(node->pages, static_cast<size_t>(at / kPageBytes));
        if (page) std::memcpy(text.data() + done, page->data() + in_page, piece);
        done += piece;
    }
    return text;
}

std::string SimDisk::checkpoint_naming(const std::string& folder) const {
    const size_t slash = folder.rfind('/');
    const size_t dash = folder.rfind('-');
    if (slash == std::string::npos || dash == std::string::npos || dash < slash) return {};
    // The lines of a log that has vanished are its own.
    if (const NodePtr parent = find(folder.substr(0, slash)); parent && parent->erased.contains(folder.substr(slash + 1))) return {};
    const std::string line = "\n" + folder.substr(slash + 1, dash - slash - 1) + " " + folder.substr(dash + 1) + " ";
    for (const char* name : {"log-start-offset-checkpoint", "recovery-point-offset-checkpoint",
                             "replication-offset-checkpoint", "cleaner-offset-checkpoint"}) {
        std::string path = folder.substr(0, slash + 1) + name;
        if (peek(path, 0, SIZE_MAX).find(line) != std::string::npos) return path;
    }
    return {};
}

std::string SimDisk::peek_last_name(const std::string& directory, const std::string& at_most,
                                    const std::string& suffix) const {
    const NodePtr node = find(directory);
    if (!node) return {};
    for (auto it = node->entries.upper_bound(at_most); it != node->entries.begin();) {
        if ((--it)->first.ends_with(suffix)) return it->first;
    }
    return {};
}

void SimDisk::erase_folder(const std::string& path) {
    std::string name;
    const Result<NodePtr> parent = parent_of(path, name);
    if (!parent.ok()) return;
    (*parent)->entries.erase(name);
    (*parent)->erased.insert(name);
    (*parent)->durable_entries = (*parent)->entries;
    (*parent)->changes.clear();
}

void SimDisk::replace() {
    kill_process();
    root_ = std::make_shared<SimNode>();
    root_->is_directory = true;
    used_pages_ = 0;
    reserved_pages_.clear();
}

std::string SimDisk::contents(const std::string& path) {
    const NodePtr node = find(path);
    if (!node || node->is_directory) return {};
    std::string text(node->size, '\0');
    for (size_t i = 0; i < node->pages.size(); ++i) {
        const size_t from = i * kPageBytes;
        if (!node->pages[i] || from >= text.size()) continue;
        std::memcpy(text.data() + from, node->pages[i]->data(),
                    std::min(kPageBytes, text.size() - from));
    }
    return text;
}

void SimDisk::put(const std::string& path, const std::string& text) {
    const size_t slash = path.rfind('/');
    const std::string folder = slash == std::string::npos ? "" : path.substr(0, slash);
    MILLRACE_ASSERT(make_directories(folder).ok(), "a folder to put into");
    auto file = open(path, env::OpenMode::CreateOrOpen);
    MILLRACE_ASSERT(file.ok() && (*file)->truncate(0).ok() &&
                        (*file)->write_at(0, ByteView(text)).ok() && (*file)->sync().ok(),
                    "a working disk");
    put_folder(folder);
}

void SimDisk::put_folder(const std::string& folder) {
    MILLRACE_ASSERT(make_directories(folder).ok(), "a working disk");
    const std::string path = folder + "/";
    for (size_t at = 0; at != std::string::npos; at = path.find('/', at + 1)) {
        const NodePtr node = find(path.substr(0, at));
        if (!node || !node->is_directory) continue;
        node->durable_entries = node->entries;
        node->changes.clear();
    }
}

}  // namespace millrace::support
