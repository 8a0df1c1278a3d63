// src/transport/store/directory_store.cc: an object store whose keys are paths below a directory.
//
// A put writes a hidden file, syncs it, gives it its name by link (only if absent) or rename, and
// syncs the folder. The directory itself is never created: a share that is not mounted must not
// pass for an empty store. Its mode decides who may read the objects, whatever the umask is.
#include "transport/store/directory_store.h"

#include <dirent.h>
#include <fcntl.h>
#include <fmt/core.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <atomic>
#include <cerrno>
#include <chrono>
#include <cstdio>
#include <ctime>
#include <memory>
#include <random>
#include <thread>
#include <utility>
#include <vector>

#include "millrace/objects/object_call.h"
#include "transport/store/local_file.h"

namespace millrace::transport {
namespace {

constexpr std::string_view kUnfinishedPrefix = ".millrace-put-";
/// A listing deletes the hidden files of killed writers at this age.
constexpr time_t kUnfinishedSecondsMax = 86'400;
constexpr size_t kCopyChunkBytes = size_t{256} << 10;
constexpr size_t kPutChunkBytes = size_t{1} << 20;
constexpr size_t kDirectAlignment = 4096;
constexpr uint64_t kWritebackBytes = uint64_t{4} << 20;
/// A Remove may take an empty folder away while a Put is about to use it.
constexpr int kFolderAttemptsMax = 16;
constexpr int kLockAttemptsMax = 500;
constexpr std::chrono::milliseconds kLockPause{10};
constexpr int kFolderFlags = O_RDONLY | O_DIRECTORY | O_CLOEXEC;

WallMs modified_of(const struct stat& info) {
    return {int64_t{info.st_mtim.tv_sec} * 1000 + info.st_mtim.tv_nsec / 1'000'000};
}

std::string tag_of(const struct stat& info) {
    return fmt::format("{:x}-{:x}-{:x}.{:x}", info.st_ino, info.st_size, info.st_mtim.tv_sec,
                       info.st_mtim.tv_nsec);
}

/// With its '/', or empty.
std::string folder_of(const std::string& key) { return key.substr(0, key.rfind('/') + 1); }

/// The hidden file of a key's single writer, in the key's folder.
std::string unfinished_name(const std::string& key) {
    return fmt::format("{}{}", kUnfinishedPrefix, key.substr(key.rfind('/') + 1));
}

Status checked(int result) { return result < 0 ? system_failure(errno) : Status(); }

/// Some file systems cannot sync a folder.
Status sync_folder(int folder) {
    return ::fsync(folder) == 0 || errno == EINVAL ? Status() : system_failure(errno);
}

struct ObjectModes {
    mode_t folder = 0;
    mode_t file = 0;
};

/// Objects are replaced and never changed, so nobody else needs to write to a file. A sticky
/// directory is one whose users must not delete each other's entries.
ObjectModes modes_below(mode_t directory) {
    mode_t folder = (directory & ACCESSPERMS) | S_IRWXU;
    if ((directory & S_ISVTX) != 0) folder &= ~static_cast<mode_t>(S_IWGRP | S_IWOTH);
    const mode_t readers = (folder & (S_IXGRP | S_IXOTH)) << 2U;  // those who may enter
    return {folder, S_IRUSR | S_IWUSR | readers};
}

/// Adds what the umask has removed. A file system without modes refuses, and has its own rules.
void widen_mode(int descriptor, mode_t wanted) {
    struct stat info {};
    if (::fstat(descriptor, &info) < 0 || (info.st_mode & wanted) == wanted) return;
    const mode_t mode = (info.st_mode & ALLPERMS) | wanted;
    if (::fchmod(descriptor, mode) < 0) ::fchmod(descriptor, mode & ACCESSPERMS);
}

bool set_direct(const LocalFile& file, bool direct) {
    return ::fcntl(file.descriptor(), F_SETFL, direct ? O_DIRECT : 0) == 0;
}

/// One request.
class DirectoryCall {
  public:
    DirectoryCall(const objects::StoreUrl& url, const env::ObjectRequest& request,
                  ObjectTransfer& transfer, const std::atomic<bool>& cancelled)
        : url_(url), request_(request), transfer_(transfer), cancelled_(cancelled) {}

    env::ObjectResponse run() {
        root_.reset(::open(url_.directory.c_str(), kFolderFlags));
        if (!root_.is_open() && (errno == ENOENT || errno == ENOTDIR)) {
            return env::ObjectResponse::failure(
                env::ObjectOutcome::NoStore,
                fmt::format("there is no directory {}", url_.directory),
                "Create or mount the directory. Every broker must see the same one.");
        }
        const Status status = root_.is_open() ? dispatch() : system_failure(errno);
        if (status.ok()) return std::move(response_);
        transfer_.data = {};
        return failure(status);
    }

  private:
    Status dispatch() {
        MILLRACE_TRY(go_on());
        switch (request_.verb) {
            case env::ObjectVerb::Put: action_ = "write"; return put();
            case env::ObjectVerb::Remove: action_ = "delete"; return remove();
            case env::ObjectVerb::List: action_ = "list"; return list();
            case env::ObjectVerb::Get:
            case env::ObjectVerb::Head: break;
        }
        return get();
    }

    env::ObjectResponse failure(const Status& status) const {
        using env::ObjectOutcome;
        ObjectOutcome outcome = ObjectOutcome::Unavailable;
        std::string fix;
        const Errc errc = status.errc();
        if (errc == Errc::AlreadyExists) outcome = ObjectOutcome::Conflict;
        if (errc == Errc::InvalidInput) outcome = ObjectOutcome::Invalid;
        if (errc == Errc::Cancelled) outcome = ObjectOutcome::Cancelled;
        if (errc == Errc::NoSpace) fix = "Free some space on the file system.";
        if (errc == Errc::Permission) {
            outcome = ObjectOutcome::Denied;
            fix = fmt::format(
                "Give the user with id {} read and write permission in {}. Under systemd, a "
                "directory outside /srv/millrace must be in the unit's ReadWritePaths.",
                ::geteuid(), url_.directory);
        }
        if (missing_) outcome = ObjectOutcome::NotFound;
        if (may_be_applied_) outcome = ObjectOutcome::Unclear;
        std::string problem =
            fmt::format("cannot {} {}: {}", action_, url_.location(request_.key), status.message());
        auto failed = env::ObjectResponse::failure(outcome, std::move(problem), std::move(fix));
        // The tag tells an unreadable object from a store that is away.
        if (unreadable_) failed.tag = response_.tag;
        return failed;
    }

    Status go_on() const {
        if (!cancelled_ && !transfer_.cancelled) return {};
        return {Errc::Cancelled, "the request was cancelled"};
    }

    Status copy(FileSource& from, uint64_t offset, uint64_t size, env::ObjectSink& to) const {
        const Buffer chunk = Buffer::allocate(kCopyChunkBytes);
        for (uint64_t done = 0; done < size;) {
            MILLRACE_TRY(go_on());
            const size_t count = std::min<uint64_t>(chunk.size(), size - done);
            MILLRACE_TRY_ASSIGN(const size_t read,
                                from.read_at(offset + done, {chunk.mutable_data(), count}));
            if (read != count) return {Errc::IoError, "the file ends too early"};
            MILLRACE_TRY(to.write_at(done, {chunk.data(), count}));
            done += count;
        }
        return {};
    }

    /// Whole chunks bypass the page cache where the file system allows it. That takes a fraction of
    /// the CPU time, and leaves the cache to the logs. Otherwise writeback starts early, so that
    /// the final sync is short and the disk's queue never gets a whole segment at once.
    Status copy_in(const FileSlice& from, LocalFile& to) const {
        size_t room = std::min(from.size, kPutChunkBytes) + kDirectAlignment;
        const Buffer memory = Buffer::allocate(room);
        void* aligned = memory.mutable_data();
        std::align(kDirectAlignment, 1, aligned, room);
        auto* const chunk = static_cast<uint8_t*>(aligned);
        bool direct = from.size >= kPutChunkBytes && set_direct(to, true);
        for (uint64_t done = 0, written_back = 0; done < from.size;) {
            const size_t count = std::min(kPutChunkBytes, from.size - done);
            for (size_t allowed = 0; allowed < count;) {
                allowed += transfer_.pace ? transfer_.pace(count - allowed) : count;
                MILLRACE_TRY(go_on());
            }
            MILLRACE_TRY_ASSIGN(const size_t read,
                                from.file->read_at(from.offset + done, {chunk, count}));
            if (read != count) return {Errc::IoError, "the file ends too early"};
            // A failure that has another cause shows again in the buffered write.
            if (direct && (count < kPutChunkBytes || !to.write_at(done, {chunk, count}).ok())) {
                direct = false;
                set_direct(to, false);
            }
            if (!direct) MILLRACE_TRY(to.write_at(done, {chunk, count}));
            done += count;
            if (direct || done - written_back < kWritebackBytes) continue;
            ::sync_file_range(to.descriptor(), static_cast<off64_t>(written_back),
                              static_cast<off64_t>(done - written_back), SYNC_FILE_RANGE_WRITE);
            written_back = done;
        }
        return {};
    }

    Status get() {
        LocalFile file(
            ::openat(root_.descriptor(), request_.key.c_str(), O_RDONLY | O_NONBLOCK | O_CLOEXEC));
        missing_ = !file.is_open() && (errno == ENOENT || errno == ENOTDIR);
        MILLRACE_TRY(checked(file.descriptor()));
        struct stat info {};
        MILLRACE_TRY(checked(::fstat(file.descriptor(), &info)));
        missing_ = !S_ISREG(info.st_mode);
        if (missing_) return {Errc::NotFound, "it is not a file"};
        response_.size = static_cast<uint64_t>(info.st_size);
        response_.modified = modified_of(info);
        response_.tag = tag_of(info);
        if (request_.verb == env::ObjectVerb::Head || request_.offset >= response_.size) return {};
        const uint64_t size =
            std::min(response_.size - request_.offset, request_.length.value_or(UINT64_MAX));
        if (request_.sink != nullptr) return copy(file, request_.offset, size, *request_.sink);
        if (size > env::kObjectInMemoryBytesMax) {
            return {Errc::InvalidInput, "it is too large to read into memory"};
        }
        if (transfer_.into_buffer) {
            transfer_.data = Buffer::allocate(size);
        } else {
            response_.bytes.resize(size);
        }
        uint8_t* into = transfer_.into_buffer ? transfer_.data.mutable_data()
                                              : reinterpret_cast<uint8_t*>(response_.bytes.data());
        const Result<size_t> read = file.read_at(request_.offset, {into, size});
        unreadable_ = read.status().errc() == Errc::IoError;
        MILLRACE_TRY(read.status());
        return *read == size ? Status() : Status(Errc::IoError, "the file ends too early");
    }

    /// Opens the key's folder, and creates what is missing of it.
    Status enter_folder(LocalFile& folder, mode_t mode) const {
        folder.reset(::openat(root_.descriptor(), ".", kFolderFlags));
        const std::string& key = request_.key;
        for (size_t at = 0, end = 0; (end = key.find('/', at)) != std::string::npos; at = end + 1) {
            MILLRACE_TRY(checked(folder.descriptor()));
            const std::string name = key.substr(at, end - at);
            int next = ::openat(folder.descriptor(), name.c_str(), kFolderFlags);
            if (next < 0 && errno == ENOENT) {
                const bool made = ::mkdirat(folder.descriptor(), name.c_str(), mode) == 0;
                if (!made && errno != EEXIST) return system_failure(errno);
                MILLRACE_TRY(sync_folder(folder.descriptor()));
                next = ::openat(folder.descriptor(), name.c_str(), kFolderFlags);
                if (made && next >= 0) widen_mode(next, mode);
            }
            folder.reset(next);
        }
        return checked(folder.descriptor());
    }

    Status put() {
        std::random_device random;
        const std::string unique =
            fmt::format("{}{:08x}{:08x}{:08x}", kUnfinishedPrefix, random(), random(), random());
        std::string hidden = transfer_.single_writer ? unfinished_name(request_.key) : unique;
        struct stat root {};
        MILLRACE_TRY(checked(::fstat(root_.descriptor(), &root)));
        const ObjectModes modes = modes_below(root.st_mode);
        LocalFile folder(-1);
        LocalFile file(-1);
        for (int attempt = 1; !file.is_open(); ++attempt) {
            Status status = enter_folder(folder, modes.folder);
            if (status.ok()) {
                file.reset(::openat(folder.descriptor(), hidden.c_str(),
                                    O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, modes.file));
                if (!file.is_open() && errno != ENOENT && hidden != unique) {
                    hidden = unique;
                    continue;
                }
                status = checked(file.descriptor());
            }
            if (status.errc() != Errc::NotFound || attempt >= kFolderAttemptsMax) {
                MILLRACE_TRY(status);
            }
        }
        widen_mode(file.descriptor(), modes.file);
        Status status = fill(file);
        if (status.ok()) status = publish(folder.descriptor(), hidden, file);
        ::unlinkat(folder.descriptor(), hidden.c_str(), 0);
        MILLRACE_TRY(status);
        may_be_applied_ = true;
        return sync_folder(folder.descriptor());
    }

    Status fill(LocalFile& file) {
        const FileSlice& slice = request_.file;
        MILLRACE_TRY(slice.file ? copy_in(slice, file)
                                : file.write_at(0, ByteView(request_.bytes)));
        // The kernel's own time is coarse and inodes are reused, so tags could repeat.
        timespec times[2] = {{0, UTIME_OMIT}, {}};
        ::clock_gettime(CLOCK_REALTIME, &times[1]);
        ::futimens(file.descriptor(), times);
        MILLRACE_TRY(checked(::fsync(file.descriptor())));
        struct stat info {};
        MILLRACE_TRY(checked(::fstat(file.descriptor(), &info)));
        response_.tag = tag_of(info);
        return go_on();
    }

    Status publish(int folder, const std::string& hidden, const LocalFile& file) {
        const char* from = hidden.c_str();
        const std::string name = request_.key.substr(folder_of(request_.key).size());
        if (!request_.if_match.empty()) MILLRACE_TRY(lock_and_compare(folder, name));
        int result = request_.if_absent ? ::linkat(folder, from, folder, name.c_str(), 0)
                                        : ::renameat(folder, from, folder, name.c_str());
        if (result < 0 && request_.if_absent && (errno == EPERM || errno == EOPNOTSUPP)) {
            result = ::renameat2(folder, from, folder, name.c_str(), RENAME_NOREPLACE);  // no links
        }
        if (result == 0) return {};
        const int error = errno;
        if (error == EEXIST) {
            // NFS reports this also when it repeated a link whose response was lost.
            struct stat info {};
            if (::fstat(file.descriptor(), &info) == 0 && info.st_nlink > 1) return {};
            return {Errc::AlreadyExists, "it exists"};
        }
        Status status = system_failure(error);
        may_be_applied_ = status.errc() == Errc::IoError || status.errc() == Errc::NotFound;
        return status;
    }

    /// The lock ends when the folder is closed. Only puts with if_match take it, so a paused
    /// process holds up no others.
    Status lock_and_compare(int folder, const std::string& name) const {
        for (int attempt = 1; ::flock(folder, LOCK_EX | LOCK_NB) < 0; ++attempt) {
            if (errno != EWOULDBLOCK || attempt == kLockAttemptsMax) return system_failure(errno);
            MILLRACE_TRY(go_on());
            std::this_thread::sleep_for(kLockPause);
        }
        struct stat info {};
        const bool exists = ::fstatat(folder, name.c_str(), &info, 0) == 0;
        if (!exists && errno != ENOENT) return system_failure(errno);
        if (exists && tag_of(info) == request_.if_match) return {};
        return {Errc::AlreadyExists, "it has changed"};
    }

    Status remove() {
        const int root = root_.descriptor();
        const std::string unfinished = folder_of(request_.key) + unfinished_name(request_.key);
        const bool was_unfinished = ::unlinkat(root, unfinished.c_str(), 0) == 0;
        if (::unlinkat(root, request_.key.c_str(), 0) < 0 && !(was_unfinished && errno == ENOENT)) {
            if (errno == ENOENT || errno == ENOTDIR || errno == EISDIR) return {};
            Status status = system_failure(errno);
            may_be_applied_ = status.errc() == Errc::IoError;
            return status;
        }
        may_be_applied_ = true;
        std::string path = folder_of(request_.key);
        while (!path.empty() && ::unlinkat(root, path.c_str(), AT_REMOVEDIR) == 0) {
            path.pop_back();
            path = folder_of(path);
        }
        const LocalFile folder(::openat(root, (path + ".").c_str(), kFolderFlags));
        if (!folder.is_open()) return errno == ENOENT ? Status() : system_failure(errno);
        return sync_folder(folder.descriptor());
    }

    /// Adds what the listing needs of a folder to `waiting`, the smallest last. A folder's path
    /// ends in '/', so that it sorts as its keys do. Links to folders are not followed.
    Status add_children(const std::string& folder, const std::string& after,
                        std::vector<std::string>& waiting) const {
        const int opened = ::openat(root_.descriptor(), (folder + ".").c_str(), kFolderFlags);
        if (opened < 0) return errno == ENOENT || errno == ENOTDIR ? Status() : checked(opened);
        const std::unique_ptr<DIR, int (*)(DIR*)> stream(::fdopendir(opened), &::closedir);
        if (stream == nullptr) {
            const LocalFile unused(opened);
            return system_failure(errno);
        }
        const auto first = static_cast<std::ptrdiff_t>(waiting.size());
        const dirent* entry = nullptr;
        for (errno = 0; (entry = ::readdir(stream.get())) != nullptr; errno = 0) {
            const std::string_view name = entry->d_name;
            if (name == "." || name == "..") continue;
            const bool unfinished = name.starts_with(kUnfinishedPrefix);
            struct stat info {};
            const bool known = (unfinished || entry->d_type == DT_UNKNOWN) &&
                               ::fstatat(opened, entry->d_name, &info, AT_SYMLINK_NOFOLLOW) == 0;
            if (unfinished) {
                if (known && info.st_mtime < ::time(nullptr) - kUnfinishedSecondsMax) {
                    ::unlinkat(opened, entry->d_name, 0);
                }
                continue;
            }
            const bool is_folder = entry->d_type == DT_DIR || (known && S_ISDIR(info.st_mode));
            std::string path = fmt::format("{}{}{}", folder, name, is_folder ? "/" : "");
            if (path.starts_with(request_.key) && !(is_folder && request_.shallow) &&
                (path > after || (is_folder && after.starts_with(path)))) {
                waiting.push_back(std::move(path));
            }
        }
        if (errno != 0 && errno != ENOENT) return system_failure(errno);
        std::sort(waiting.begin() + first, waiting.end(), std::greater<>());
        return {};
    }

    /// A page's token is its last key.
    Status list() {
        const std::string& after = std::max(request_.start_after, request_.page);
        const size_t limit = std::clamp(request_.page_entries, 1U, env::kObjectPageEntriesMax);
        std::vector<std::string> waiting;
        MILLRACE_TRY(add_children(folder_of(request_.key), after, waiting));
        while (!waiting.empty() && response_.entries.size() < limit) {
            MILLRACE_TRY(go_on());
            std::string path = std::move(waiting.back());
            waiting.pop_back();
            struct stat info {};
            if (path.ends_with('/')) {
                MILLRACE_TRY(add_children(path, after, waiting));
            } else if (::fstatat(root_.descriptor(), path.c_str(), &info, 0) < 0) {
                if (errno != ENOENT) return system_failure(errno);
            } else if (S_ISREG(info.st_mode)) {
                response_.entries.push_back(
                    {std::move(path), static_cast<uint64_t>(info.st_size), modified_of(info)});
            }
        }
        if (!waiting.empty()) response_.next_page = response_.entries.back().key;
        return {};
    }

    const objects::StoreUrl& url_;
    const env::ObjectRequest& request_;
    ObjectTransfer& transfer_;
    const std::atomic<bool>& cancelled_;
    LocalFile root_{-1};
    env::ObjectResponse response_;
    const char* action_ = "read";
    bool missing_ = false;
    bool unreadable_ = false;
    bool may_be_applied_ = false;
};

class DirectoryStore final : public TransferStore {
  public:
    explicit DirectoryStore(objects::StoreUrl url)
        : url_(std::move(url)), prefix_(std::exchange(url_.prefix, {})) {}

    env::ObjectResponse transfer(const env::ObjectRequest& request,
                                 ObjectTransfer& transfer) override {
        if (prefix_.empty()) return run(request, transfer);
        env::ObjectRequest whole = request;
        whole.key.insert(0, prefix_);
        if (!whole.start_after.empty()) whole.start_after.insert(0, prefix_);
        env::ObjectResponse response = run(whole, transfer);
        for (env::ObjectEntry& entry : response.entries)
            entry.key.erase(0, prefix_.size());
        return response;
    }

    void cancel() override { cancelled_ = true; }

  private:
    env::ObjectResponse run(const env::ObjectRequest& request, ObjectTransfer& transfer) const {
        if (auto refusal = objects::refusal_of(request)) return std::move(*refusal);
        return DirectoryCall(url_, request, transfer, cancelled_).run();
    }

    objects::StoreUrl url_;  // without the prefix
    const std::string prefix_;
    std::atomic<bool> cancelled_ = false;
};

}  // namespace

std::unique_ptr<TransferStore> open_directory_store(const objects::StoreUrl& url) {
    return std::make_unique<DirectoryStore>(url);
}

}  // namespace millrace::transport
