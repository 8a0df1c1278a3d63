// include/millrace/env/disk.h: files and directories, as storage and the quorum driver see them.
//
// Production: POSIX calls in net/posix_disk. Simulator: a disk that loses unsynced bytes, tears
// writes, flips bits and fills up. Paths are absolute or relative to the process; '/' separates.
// Every failure carries the path in its Status. A failed write_at or sync means the state of the
// file is unknown: the caller takes the log directory offline and never retries (storage rule).
// The exception is write_at with NoSpace: nothing that was there is lost, and of the new bytes any
// prefix may stand in the file. A caller that cuts it off has the file as it was.
// Calls marked blocking run on the shard's thread and may wait for the device; steady-state code
// uses only write_at where write_may_wait says no, write_async, sync_async, and read_at where in_memory
// says yes or load_async is done.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "millrace/base/bytes.h"
#include "millrace/base/move_function.h"
#include "millrace/base/result.h"
#include "millrace/base/time.h"

namespace millrace::env {

enum class OpenMode {
    ReadOnly,       // NotFound when missing
    ReadWrite,      // NotFound when missing
    CreateOrOpen,   // read and write
    CreateNew,      // AlreadyExists when present; read and write
};

/// Of the position, size and memory of File::write_durably.
inline constexpr size_t kDurableWriteAlignment = 4096;

/// A write beside the shard. It goes on when nobody holds this.
class PendingWrite {
  public:
    virtual ~PendingWrite() = default;
    /// What became of it, as of write_parts_at. Blocking until its `done` has come.
    virtual Status finish() = 0;
};

/// An open file. Closed when the last shared_ptr goes. Not for use from two shards at once, except
/// for reading.
class File : public FileSource {
  public:
    virtual Result<uint64_t> size() = 0;
    /// read_at from the device, which neither uses nor fills the page cache. Blocking.
    /// REQUIRES: the file is used for nothing else.
    virtual Result<size_t> read_uncached(uint64_t offset, MutableByteView out) { return read_at(offset, out); }
    /// Writes all of `bytes` or fails. Extends the file; a gap reads as zeros.
    virtual Status write_at(uint64_t offset, ByteView bytes) = 0;
    /// Writes the parts one after the other (pwritev).
    virtual Status write_parts_at(uint64_t offset, std::span<const ByteView> parts) = 0;
    /// Whether a write is likely to wait for the device now. A few loads: may be asked for each append.
    virtual bool write_may_wait() = 0;
    /// write_parts_at without blocking; `done` runs on the calling shard, after this call. Until it is finished
    /// nothing else may change the file. It takes nothing of a SpaceReserve: many may be under way.
    virtual std::shared_ptr<PendingWrite> write_async(uint64_t offset, std::vector<Buffer> parts,
                                                      MoveFunction<void()> done) = 0;
    /// write_at and sync in one step, past the page cache where that is possible. It takes nothing of a
    /// SpaceReserve. Blocking. REQUIRES: kDurableWriteAlignment, and the file is used for nothing else.
    virtual Status write_durably(uint64_t offset, ByteView bytes) = 0;
    /// The same without blocking, as write_async.
    virtual std::shared_ptr<PendingWrite> write_durably_async(uint64_t offset, Buffer bytes,
                                                              MoveFunction<void()> done) = 0;
    virtual Status truncate(uint64_t size) = 0;
    /// Makes the contents durable (fdatasync). Blocking.
    virtual Status sync() = 0;
    /// The same without blocking; `done` runs on the calling shard, possibly merged with others.
    virtual void sync_async(MoveFunction<void(Status)> done) = 0;
    /// Whether read_at or sendfile would find these bytes without waiting for the device, as far as can
    /// be told cheaply. Of a reader who goes on from what was loaded for him the next bytes are read ahead.
    virtual bool in_memory(uint64_t offset, size_t bytes) = 0;
    /// Brings them there without blocking; `done` runs on the calling shard. A failure is the read's:
    /// nobody tries again. Afterwards read what was loaded without asking again, or it may never end.
    virtual void load_async(uint64_t offset, size_t bytes, MoveFunction<void(Status)> done) = 0;
};

struct DirectoryEntry {
    std::string name;
    bool is_directory = false;
};

struct FileInfo {
    bool is_directory = false;
    uint64_t size_bytes = 0;
    WallMs modified;
};

struct SpaceInfo {
    uint64_t total_bytes = 0;
    uint64_t usable_bytes = 0;
    uint64_t total_files = 0;  // inodes; 0 where the file system has no fixed number
    uint64_t usable_files = 0;
    /// Overwriting a file's bytes reaches a device and needs no space: no copy-on-write, and not only memory.
    bool overwrites_on_device = true;
};

/// What a SpaceReserve gave to operations and could not get back. It shows limits that SpaceInfo does not.
struct ReserveDebt {
    uint32_t files = 0;
    uint32_t files_max = 0;   // all that it sets aside
    bool over_quota = false;  // a quota refused bytes
    bool any() const { return files > 0 || over_quota; }
    bool most_files() const { return files > files_max / 2; }
};

/// Held until destroyed.
class FileLock {
  public:
    virtual ~FileLock() = default;
};

/// Room of a directory's device that is set aside for writes which must go on when it is full: an
/// operation below the directory that finds no space takes a piece of it and goes on, if what is
/// left is enough. Outlives the process; goes on to be used until destroyed.
class SpaceReserve {
  public:
    virtual ~SpaceReserve() = default;
    /// What is left; 0 while it has a debt. A load: may be asked for each append.
    virtual uint64_t bytes() const = 0;
    /// Sets aside up to `bytes` in all. NoSpace: the device has not so much; Unsupported: it cannot.
    /// Blocking; for env::Background.
    virtual Status fill(uint64_t bytes) = 0;
    /// Takes back the inodes and quota that it gave away, as far as they are free. Blocking only in debt.
    virtual ReserveDebt recover() { return {}; }
};

class FileSystem {
  public:
    virtual ~FileSystem() = default;
    virtual Result<std::shared_ptr<File>> open(const std::string& path, OpenMode mode) = 0;
    /// Replaces `to` atomically.
    virtual Status rename(const std::string& from, const std::string& to) = 0;
    /// Removes a file or an empty directory; NotFound when there is none.
    virtual Status remove(const std::string& path) = 0;
    /// Creates the directory and its parents; fine when it exists.
    virtual Status make_directories(const std::string& path) = 0;
    /// Entries sorted by name, without "." and "..".
    virtual Result<std::vector<DirectoryEntry>> list(const std::string& directory) = 0;
    /// Nothing when there is no such path.
    virtual Result<std::optional<FileInfo>> stat(const std::string& path) = 0;
    virtual Status set_modified(const std::string& path, WallMs modified) = 0;
    /// Takes the write permission away from everybody (a finished metadata snapshot). Without
    /// permissions, as in the simulator, nothing happens.
    virtual Status make_read_only(const std::string& path) {
        static_cast<void>(path);
        return {};
    }
    /// Makes creations, renames and removals inside the directory durable. Blocking.
    virtual Status sync_directory(const std::string& directory) = 0;
    /// File::sync of each, side by side where that is possible. Returns the first failure. Blocking.
    virtual Status sync_all(const std::vector<std::shared_ptr<File>>& files) {
        for (const std::shared_ptr<File>& file : files) MILLRACE_TRY(file->sync());
        return {};
    }
    virtual Result<SpaceInfo> space(const std::string& path) = 0;
    /// Takes over what an earlier run set aside in the directory; null: no such thing here.
    virtual std::unique_ptr<SpaceReserve> reserve(const std::string& directory) {
        static_cast<void>(directory);
        return nullptr;
    }
    /// Creates and locks `path` for this process; Busy when another process holds it.
    virtual Result<std::unique_ptr<FileLock>> lock(const std::string& path) = 0;
};

}  // namespace millrace::env
