// src/net/posix_disk.cc: env::FileSystem on POSIX calls.
#include "millrace/net/posix_disk.h"

#include <dirent.h>
#include <fcntl.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <sys/statfs.h>
#include <sys/statvfs.h>
#include <sys/uio.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <atomic>
#include <cerrno>
#include <cstring>
#include <ctime>
#include <map>
#include <mutex>
#include <optional>
#include <system_error>
#include <thread>
#include <utility>

#include "net/file_pages.h"
#include "net/page_keeper.h"
#include "net/space_reserves.h"
#include "net/write_stalls.h"

namespace millrace::net {
namespace {

constexpr mode_t kFileMode = 0644;
constexpr mode_t kDirectoryMode = 0755;
/// A file that was changed within this time probably has a writer.
constexpr time_t kWriterSeconds = 60;
constexpr size_t kPartsMax = 64;  // iovecs of one pwritev
/// Times that one write takes from the reserve: neighbours may be quicker.
constexpr int kReserveTriesMax = 8;
constexpr size_t kSyncAllThreadsMax = 16;
/// statfs types of Btrfs, ZFS, bcachefs, F2FS and NILFS, which write elsewhere, and of tmpfs and ramfs.
constexpr std::array<uint32_t, 7> kNeverOverwritingTypes{0x9123683E, 0x2FC12FC1, 0xCA451A4E, 0xF2F52010,
                                                         0x3434,     0x01021994, 0x858458F6};

Errc errc_of(int error) {
    switch (error) {
        case ENOENT: return Errc::NotFound;
        case EEXIST: return Errc::AlreadyExists;
        case ENOSPC:
        case EDQUOT: return Errc::NoSpace;
        case EACCES:
        case EPERM:
        case EROFS: return Errc::Permission;
        case EWOULDBLOCK: return Errc::Busy;
        case EMFILE:
        case ENFILE: return Errc::LimitExceeded;
        default: return Errc::IoError;
    }
}

Status failure(const char* doing, const std::string& path, int error) {
    return {errc_of(error), std::string(doing) + " " + path + ": " + std::strerror(error)};
}

/// Closes what it holds.
class Descriptor {
  public:
    explicit Descriptor(int fd) : fd_(fd) {}
    ~Descriptor() {
        if (fd_ >= 0) ::close(fd_);
    }
    Descriptor(const Descriptor&) = delete;
    Descriptor& operator=(const Descriptor&) = delete;
    int get() const { return fd_; }
    int release() { return std::exchange(fd_, -1); }

  private:
    int fd_;
};

uint64_t bytes_of(std::span<const ByteView> parts) {
    uint64_t bytes = 0;
    for (const ByteView part : parts) bytes += part.size;
    return bytes;
}

int open_retrying(const std::string& path, int flags) {
    int fd = -1;
    do {
        fd = ::open(path.c_str(), flags | O_CLOEXEC, kFileMode);
    } while (fd < 0 && errno == EINTR);
    return fd;
}

/// Times that this thread gave its core away by itself.
long sleeps_of_thread() {
    rusage usage{};
    return ::getrusage(RUSAGE_THREAD, &usage) == 0 ? usage.ru_nvcsw : 0;
}

/// Made by whoever asks for its end first: a thread of the pool, or the shard that cannot go on without it.
class PosixWrite final : public env::PendingWrite {
  public:
    explicit PosixWrite(MoveFunction<Status()> write) : write_(std::move(write)) {}

    Status finish() override {
        const std::lock_guard<std::mutex> lock(mutex_);
        if (!outcome_) outcome_ = write_();
        return *outcome_;
    }

  private:
    MoveFunction<Status()> write_;
    std::mutex mutex_;
    std::optional<Status> outcome_;
};

struct Device {
    uint64_t number = 0;
    WriteStalls stalls;
};

class PosixFile final : public env::File {
  public:
    PosixFile(int fd, std::string path, SyncPool* syncs, std::shared_ptr<SpaceReserves> reserves,
              std::shared_ptr<PageKeeper> keeper, std::shared_ptr<Device> device)
        : fd_(fd), path_(std::move(path)), syncs_(syncs), reserves_(std::move(reserves)),
          keeper_(std::move(keeper)), device_(std::move(device)) {}
    /// The last close of a deleted file frees its blocks, and may wait for the device.
    ~PosixFile() override {
        struct stat info {};
        if (keeper_ && ::fstat(fd_.get(), &info) == 0 && info.st_nlink == 0) {
            keeper_->release(std::make_shared<Descriptor>(fd_.release()));
        }
    }
    PosixFile(const PosixFile&) = delete;
    PosixFile& operator=(const PosixFile&) = delete;

    Result<uint64_t> size() override {
        struct stat info {};
        if (::fstat(fd_.get(), &info) != 0) return failure("get the size of", path_, errno);
        return static_cast<uint64_t>(info.st_size);
    }

    Result<size_t> read_at(uint64_t offset, MutableByteView out) override {
        size_t done = 0;
        while (done < out.size) {
            const ssize_t n = ::pread(fd_.get(), out.data + done, out.size - done,
                                      static_cast<off_t>(offset + done));
            if (n == 0) break;
            if (n < 0) {
                if (errno == EINTR) continue;
                return failure("read", path_, errno);
            }
            done += static_cast<size_t>(n);
        }
        return done;
    }

    Result<size_t> read_uncached(uint64_t offset, MutableByteView out) override {
        constexpr size_t kAlignment = 4096;
        // An append waits for a direct read of its file, even an asynchronous one, and so does its shard.
        if (has_writer()) return read_beside_writer(offset, out);
        // A file system without direct I/O, such as tmpfs, has no separate cache either.
        if (::fcntl(fd_.get(), F_SETFL, O_DIRECT) != 0) return read_at(offset, out);
        const size_t skipped = offset % kAlignment;
        const size_t size = (skipped + out.size + kAlignment - 1) / kAlignment * kAlignment;
        size_t space = size + kAlignment;
        const auto memory = std::make_unique_for_overwrite<uint8_t[]>(space);
        void* aligned = memory.get();
        std::align(kAlignment, size, aligned, space);
        const ssize_t n = ::pread(fd_.get(), aligned, size, static_cast<off_t>(offset - skipped));
        if (n < 0 && errno != EINVAL && errno != EINTR) return failure("read", path_, errno);
        if (n < static_cast<ssize_t>(skipped + out.size)) {
            if (::fcntl(fd_.get(), F_SETFL, 0) != 0) return failure("read", path_, errno);
            return read_at(offset, out);
        }
        std::memcpy(out.data, static_cast<const uint8_t*>(aligned) + skipped, out.size);
        return out.size;
    }

    int descriptor() const override { return fd_.get(); }

    Status write_at(uint64_t offset, ByteView bytes) override {
        return write_parts_at(offset, {&bytes, 1});
    }

    Status write_parts_at(uint64_t offset, std::span<const ByteView> parts) override {
        return write_with(offset, parts, kReserveTriesMax);
    }

    /// `reserve_tries`: how often it may take from the reserve.
    Status write_with(uint64_t offset, std::span<const ByteView> parts, int reserve_tries) {
        const uint64_t from = offset;
        const int64_t began_ms = coarse_ms();
        const long sleeps = device_->stalls.are_suspected(began_ms) ? sleeps_of_thread() : -1;
        std::array<iovec, kPartsMax> vectors;
        size_t part = 0;
        size_t skip = 0;  // bytes of parts[part] that are written
        while (part < parts.size()) {
            size_t count = 0;
            for (size_t i = part; i < parts.size() && count < kPartsMax; ++i) {
                const size_t done = i == part ? skip : 0;
                // pwritev takes a pointer to non-const bytes and only reads them.
                vectors[count++] = {const_cast<uint8_t*>(parts[i].data) + done,
                                    parts[i].size - done};
            }
            const ssize_t n = ::pwritev(fd_.get(), vectors.data(), static_cast<int>(count),
                                        static_cast<off_t>(offset));
            if (n < 0) {
                if (errno == EINTR) continue;
                // What was written stands, and nothing is lost: the rest goes on from there.
                const int error = errno;
                const bool full = error == ENOSPC || error == EDQUOT;
                if (full && reserve_tries-- > 0 &&
                    reserves_->give(path_, bytes_of(parts.subspan(part)) - skip, error)) {
                    continue;
                }
                return failure("write", path_, error);
            }
            offset += static_cast<uint64_t>(n);
            skip += static_cast<size_t>(n);
            while (part < parts.size() && skip >= parts[part].size) skip -= parts[part++].size;
        }
        note_written({from, offset}, began_ms, sleeps);
        return {};
    }

    bool write_may_wait() override { return pages_->is_written_out() || device_->stalls.are_likely(); }

    std::shared_ptr<env::PendingWrite> write_async(uint64_t offset, std::vector<Buffer> parts,
                                                   MoveFunction<void()> done) override {
        MILLRACE_ASSERT(syncs_ != nullptr, "a thread to write");
        size_t bytes = 0;
        for (const Buffer& part : parts) bytes += part.size();
        auto write = std::make_shared<PosixWrite>([file = weak_self_.lock(), offset, kept = std::move(parts)] {
            return file->write_with(offset, std::vector<ByteView>(kept.begin(), kept.end()), 0);
        });
        syncs_->write(device_->number, bytes, [write] { return write->finish(); },
                      [after = std::move(done)](const Status&) mutable { after(); });
        return write;
    }

    Status write_durably(uint64_t offset, ByteView bytes) override {
        if (direct_ == Direct::Untried) {
            direct_ = ::fcntl(fd_.get(), F_SETFL, O_DIRECT) == 0 ? Direct::On : Direct::Refused;
        }
        while (direct_ == Direct::On && !bytes.empty()) {
            const iovec vector{const_cast<uint8_t*>(bytes.data), bytes.size};
            const ssize_t n = ::pwritev2(fd_.get(), &vector, 1, static_cast<off_t>(offset), RWF_DSYNC);
            if (n >= 0) {
                offset += static_cast<uint64_t>(n);
                bytes = bytes.from(static_cast<size_t>(n));
            } else if (errno == EINVAL || errno == EOPNOTSUPP || errno == ENOSYS) {  // nothing was tried
                direct_ = Direct::Refused;
                if (::fcntl(fd_.get(), F_SETFL, 0) != 0) return failure("write", path_, errno);
            } else if (errno != EINTR) {
                return failure("write", path_, errno);
            }
        }
        if (bytes.empty()) return {};
        MILLRACE_TRY(write_with(offset, {&bytes, 1}, 0));
        // Only a write that finds no space may be taken for harmless.
        const Status synced = sync();
        return synced.ok() ? synced : Status(Errc::IoError, synced.message());
    }

    std::shared_ptr<env::PendingWrite> write_durably_async(uint64_t offset, Buffer bytes,
                                                           MoveFunction<void()> done) override {
        MILLRACE_ASSERT(syncs_ != nullptr, "a thread to write");
        auto write = std::make_shared<PosixWrite>([file = weak_self_.lock(), offset, kept = std::move(bytes)] {
            return file->write_durably(offset, kept);
        });
        // It makes no page dirty, so the kernel does not hold it back.
        syncs_->write(device_->number, 0, [write] { return write->finish(); },
                      [after = std::move(done)](const Status&) mutable { after(); });
        return write;
    }

    Status truncate(uint64_t size) override {
        int result = 0;
        do {
            result = reserves_->with_room(
                path_, [&] { return ::ftruncate(fd_.get(), static_cast<off_t>(size)); });
        } while (result != 0 && errno == EINTR);
        return result == 0 ? Status() : failure("truncate", path_, errno);
    }

    Status sync() override {
        // The kernel reports a lost write once and then forgets it; a later sync would lie. So the
        // first failure stays, and no other sync runs beside the one that hears of it.
        const std::lock_guard<std::mutex> lock(sync_mutex_);
        if (sync_failed_) {
            return {Errc::IoError, "sync " + path_ + ": an earlier sync failed"};
        }
        int result = 0;
        do {
            result = ::fdatasync(fd_.get());
        } while (result != 0 && errno == EINTR);
        if (result == 0) return {};
        const int error = errno;
        sync_failed_ = true;
        return failure("sync", path_, error);
    }

    void sync_async(MoveFunction<void(Status)> done) override {
        if (syncs_ == nullptr) {
            done(sync());
            return;
        }
        syncs_->run(weak_self_.lock(), [](void* file) {
            FilePages& pages = *static_cast<PosixFile*>(file)->pages_;
            pages.on_write_out_due();
            Status synced = static_cast<PosixFile*>(file)->sync();
            pages.on_write_out_over();
            return synced;
        }, std::move(done));
    }

    bool in_memory(uint64_t offset, size_t bytes) override {
        const ByteRange wanted{offset, offset + bytes};
        if (syncs_ == nullptr || pages_->on_wanted(wanted)) return true;
        if (!are_in_memory(fd_.get(), wanted) || (pages_->may_be_loading() && !have_arrived(fd_.get(), wanted))) {
            return false;
        }
        const ByteRange next = pages_->on_found(wanted);
        if (next.size() > 0) read_ahead(next);
        return true;
    }

    void load_async(uint64_t offset, size_t bytes, MoveFunction<void(Status)> done) override {
        if (syncs_ == nullptr) return done({});
        syncs_->read([file = weak_self_.lock(), missed = ByteRange{offset, offset + bytes}] {
            return file->load(missed);
        }, std::move(done));
    }

    void set_self(std::weak_ptr<PosixFile> self) { weak_self_ = std::move(self); }

  private:
    bool has_writer() const {
        struct stat info {};
        return ::fstat(fd_.get(), &info) == 0 && ::time(nullptr) - info.st_mtime < kWriterSeconds;
    }

    /// Through the page cache. A range that was not in it comes from the device, and does not stay.
    Result<size_t> read_beside_writer(uint64_t offset, MutableByteView out) {
        if (::fcntl(fd_.get(), F_SETFL, 0) != 0) return failure("read", path_, errno);
        const auto page = static_cast<uint64_t>(::sysconf(_SC_PAGESIZE));
        const ByteRange pages{offset / page * page, (offset + out.size + page - 1) / page * page};
        const bool was_absent = have_left_memory(fd_.get(), pages);
        static_cast<void>(::posix_fadvise(fd_.get(), 0, 0, POSIX_FADV_RANDOM));  // no read-ahead
        Result<size_t> read = read_at(offset, out);
        if (was_absent) {
            static_cast<void>(::posix_fadvise(fd_.get(), static_cast<off_t>(pages.from),
                                              static_cast<off_t>(pages.size()), POSIX_FADV_DONTNEED));
        }
        return read;
    }

    Status load(ByteRange missed) {
        pages_->on_loading();
        begin_loading(fd_.get(), missed);
        const ByteRange next = pages_->on_missed(missed);
        begin_loading(fd_.get(), next);
        const int error = wait_for_pages(fd_.get(), missed);
        if (error != 0) return failure("read", path_, error);
        keeper_->on_loaded({path_, pages_, {missed.from, next.end}});
        return {};
    }

    void read_ahead(ByteRange next) {
        syncs_->read([file = weak_self_.lock(), next]() -> Status {
            if (are_in_memory(file->fd_.get(), next)) {
                file->pages_->stop_reading_ahead();
            } else {
                file->pages_->on_loading();
                begin_loading(file->fd_.get(), next);
                file->keeper_->on_loaded({file->path_, file->pages_, next});
            }
            return {};
        }, nullptr);
    }

    /// `sleeps`: of the thread before the write; -1: not counted.
    void note_written(ByteRange written, int64_t began_ms, long sleeps) {
        if (syncs_ == nullptr) return;
        const int64_t now_ms = coarse_ms();
        const bool slept = sleeps >= 0 && now_ms > began_ms && sleeps_of_thread() > sleeps;
        device_->stalls.on_written(began_ms, now_ms, slept);
        const ByteRange full = pages_->on_written(written, keeper_->stretch_bytes(), now_ms);
        if (full.size() > 0) keeper_->on_written({path_, pages_, full});
    }

    enum class Direct : uint8_t { Untried, On, Refused };

    Descriptor fd_;
    Direct direct_ = Direct::Untried;  // of write_durably
    std::string path_;
    SyncPool* syncs_;
    std::shared_ptr<SpaceReserves> reserves_;
    std::weak_ptr<PosixFile> weak_self_;
    std::mutex sync_mutex_;
    bool sync_failed_ = false;
    std::shared_ptr<PageKeeper> keeper_;  // null without threads to wait for the device
    std::shared_ptr<Device> device_;
    std::shared_ptr<FilePages> pages_ = std::make_shared<FilePages>();
};

class PosixLock final : public env::FileLock {
  public:
    explicit PosixLock(int fd) : fd_(fd) {}

  private:
    Descriptor fd_;  // the lock goes with it
};

class PosixFileSystem final : public env::FileSystem {
  public:
    PosixFileSystem(SyncPool* syncs, uint64_t cache_bytes_max) : syncs_(syncs) {
        if (syncs != nullptr) keeper_ = std::make_shared<PageKeeper>(cache_bytes_max);
    }
    ~PosixFileSystem() override {
        if (keeper_) keeper_->stop();
    }

    Result<std::shared_ptr<env::File>> open(const std::string& path,
                                            env::OpenMode mode) override {
        int flags = O_RDWR;
        switch (mode) {
            case env::OpenMode::ReadOnly: flags = O_RDONLY; break;
            case env::OpenMode::ReadWrite: break;
            case env::OpenMode::CreateOrOpen: flags |= O_CREAT; break;
            case env::OpenMode::CreateNew: flags |= O_CREAT | O_EXCL; break;
        }
        const int fd = reserves_->with_inode(path, [&] { return open_retrying(path, flags); });
        if (fd < 0) return failure("open", path, errno);
        auto file = std::make_shared<PosixFile>(fd, path, syncs_, reserves_, keeper_, device_of(fd));
        file->set_self(file);
        return std::shared_ptr<env::File>(std::move(file));
    }

    Status rename(const std::string& from, const std::string& to) override {
        // Whoever drops the last reference to a replaced file frees its blocks, and may wait for the device.
        auto replaced = std::make_shared<Descriptor>(keeper_ ? ::open(to.c_str(), O_PATH | O_CLOEXEC) : -1);
        if (reserves_->with_room(from, [&] { return ::rename(from.c_str(), to.c_str()); }) == 0) {
            if (replaced->get() >= 0) keeper_->release(std::move(replaced));
            return {};
        }
        return failure("rename", from + " to " + to, errno);
    }

    Status remove(const std::string& path) override {
        if (::remove(path.c_str()) == 0) return {};
        return failure("remove", path, errno);
    }

    Status make_directories(const std::string& path) override {
        // Mostly only the last is new.
        const auto make = [&] { return ::mkdir(path.c_str(), kDirectoryMode); };
        if (reserves_->with_inode(path, make) == 0) return {};
        for (size_t end = path.find('/', 1);; end = path.find('/', end + 1)) {
            const std::string part = path.substr(0, end);
            if (::mkdir(part.c_str(), kDirectoryMode) != 0 && errno != EEXIST) {
                const int error = errno;
                struct stat info {};  // mkdir of an existing parent may say EROFS or EACCES
                if (::stat(part.c_str(), &info) != 0) return failure("create directory", part, error);
            }
            if (end == std::string::npos) break;
        }
        struct stat info {};
        if (::stat(path.c_str(), &info) != 0) return failure("create directory", path, errno);
        if (!S_ISDIR(info.st_mode)) {
            return {Errc::AlreadyExists, "create directory " + path + ": a file of that name exists"};
        }
        return {};
    }

    Result<std::vector<env::DirectoryEntry>> list(const std::string& directory) override {
        DIR* stream = ::opendir(directory.c_str());
        if (stream == nullptr) return failure("list", directory, errno);
        std::vector<env::DirectoryEntry> entries;
        errno = 0;
        while (const dirent* entry = ::readdir(stream)) {
            const std::string name = entry->d_name;
            if (name == "." || name == "..") continue;
            bool is_directory = entry->d_type == DT_DIR;
            if (entry->d_type == DT_UNKNOWN || entry->d_type == DT_LNK) {
                struct stat info {};
                is_directory = ::stat((directory + "/" + name).c_str(), &info) == 0 &&
                               S_ISDIR(info.st_mode);
            }
            entries.push_back({name, is_directory});
            errno = 0;
        }
        const int error = errno;
        ::closedir(stream);
        if (error != 0) return failure("list", directory, error);
        std::sort(entries.begin(), entries.end(),
                  [](const auto& a, const auto& b) { return a.name < b.name; });
        return entries;
    }

    Result<std::optional<env::FileInfo>> stat(const std::string& path) override {
        struct stat info {};
        if (::stat(path.c_str(), &info) != 0) {
            if (errno == ENOENT || errno == ENOTDIR) return std::optional<env::FileInfo>();
            return failure("stat", path, errno);
        }
        env::FileInfo result;
        result.is_directory = S_ISDIR(info.st_mode);
        result.size_bytes = static_cast<uint64_t>(info.st_size);
        result.modified.value = int64_t{info.st_mtim.tv_sec} * 1000 +
                                info.st_mtim.tv_nsec / 1'000'000;
        return std::optional<env::FileInfo>(result);
    }

    Status set_modified(const std::string& path, WallMs modified) override {
        int64_t second = modified.value / 1000;
        int64_t milli = modified.value % 1000;
        if (milli < 0) {
            second -= 1;
            milli += 1000;
        }
        timespec times[2] = {};
        times[0].tv_nsec = UTIME_OMIT;
        times[1].tv_sec = second;
        times[1].tv_nsec = milli * 1'000'000;
        if (::utimensat(AT_FDCWD, path.c_str(), times, 0) == 0) return {};
        return failure("set the time of", path, errno);
    }

    Status make_read_only(const std::string& path) override {
        // The owner alone may read it, as Kafka leaves its snapshots.
        if (::chmod(path.c_str(), S_IRUSR) == 0) return {};
        return failure("make read-only", path, errno);
    }

    Status sync_directory(const std::string& directory) override {
        const Descriptor fd(open_retrying(directory, O_RDONLY | O_DIRECTORY));
        if (fd.get() < 0) return failure("open", directory, errno);
        if (::fsync(fd.get()) == 0) return {};
        return failure("sync", directory, errno);
    }

    Status sync_all(const std::vector<std::shared_ptr<env::File>>& files) override {
        std::vector<Status> outcomes(files.size());
        std::atomic<size_t> next{0};
        const auto sync_some = [&] {
            for (size_t i = next++; i < files.size(); i = next++) outcomes[i] = files[i]->sync();
        };
        {
            std::vector<std::jthread> helpers;
            try {
                while (helpers.size() + 1 < std::min(files.size(), kSyncAllThreadsMax)) helpers.emplace_back(sync_some);
            } catch (const std::system_error&) {  // the threads that started do it all
            }
            sync_some();
        }
        const auto failed = std::ranges::find_if(outcomes, [](const Status& outcome) { return !outcome.ok(); });
        return failed == outcomes.end() ? Status{} : *failed;
    }

    Result<env::SpaceInfo> space(const std::string& path) override {
        struct statvfs info {};
        struct statfs kind {};
        if (::statvfs(path.c_str(), &info) != 0 || ::statfs(path.c_str(), &kind) != 0) {
            return failure("get the free space of", path, errno);
        }
        return env::SpaceInfo{uint64_t{info.f_blocks} * info.f_frsize,
                              uint64_t{info.f_bavail} * info.f_frsize, info.f_files, info.f_favail,
                              std::ranges::count(kNeverOverwritingTypes, static_cast<uint32_t>(kind.f_type)) == 0};
    }

    std::unique_ptr<env::SpaceReserve> reserve(const std::string& directory) override {
        return reserves_->open(directory);
    }

    Result<std::unique_ptr<env::FileLock>> lock(const std::string& path) override {
        Descriptor fd(reserves_->with_inode(path, [&] { return open_retrying(path, O_RDWR | O_CREAT); }));
        if (fd.get() < 0) return failure("open", path, errno);
        // An open-file-description lock: it excludes other descriptors of this process, too, and the
        // record lock that Java's FileChannel.tryLock takes, so Kafka and Millrace see each other.
        struct flock record {};
        record.l_type = F_WRLCK;
        record.l_whence = SEEK_SET;
        if (::fcntl(fd.get(), F_OFD_SETLK, &record) != 0) {
            const int error = errno == EACCES ? EWOULDBLOCK : errno;
            return failure("lock", path, error);
        }
        return std::unique_ptr<env::FileLock>(std::make_unique<PosixLock>(fd.release()));
    }

  private:
    /// Those that do not tell count as one.
    std::shared_ptr<Device> device_of(int fd) {
        struct stat info {};
        const uint64_t number = syncs_ != nullptr && ::fstat(fd, &info) == 0 ? info.st_dev : 0;
        const std::lock_guard<std::mutex> lock(mutex_);
        std::shared_ptr<Device>& device = devices_[number];
        if (device == nullptr) {
            device = std::make_shared<Device>();
            device->number = number;
        }
        return device;
    }

    SyncPool* syncs_;
    std::shared_ptr<SpaceReserves> reserves_ = std::make_shared<SpaceReserves>();
    std::shared_ptr<PageKeeper> keeper_;
    std::mutex mutex_;
    std::map<uint64_t, std::shared_ptr<Device>> devices_;
};

}  // namespace

std::unique_ptr<env::FileSystem> make_posix_file_system(SyncPool* syncs, uint64_t cache_bytes_max) {
    return std::make_unique<PosixFileSystem>(syncs, cache_bytes_max);
}

}  // namespace millrace::net
