// include/millrace/net/posix_disk.h: env::FileSystem on POSIX calls.
#pragma once

#include <cstdint>
#include <memory>

#include "millrace/base/move_function.h"
#include "millrace/base/result.h"
#include "millrace/env/disk.h"

namespace millrace::net {

/// Who waits for the device in the place of shards; the Runtime owns one with threads.
class SyncPool {
  public:
    virtual ~SyncPool() = default;
    /// Runs sync(file) away from the shard and `done` with its result on the calling shard. Calls
    /// for one file that wait together are merged into one run.
    virtual void run(std::shared_ptr<void> file, Status (*sync)(void*),
                     MoveFunction<void(Status)> done) = 0;
    /// Runs `read` away from the shard, many at a time, and `done` (if any) with its result on the
    /// calling shard.
    virtual void read(MoveFunction<Status()> read, MoveFunction<void(Status)> done) = 0;
    /// The same for a write of so many bytes; those to one device do not wait for those to another.
    virtual void write(uint64_t device, size_t bytes, MoveFunction<Status()> write,
                       MoveFunction<void(Status)> done) = 0;
};

/// Files are opened with O_CLOEXEC. A sync that failed once fails for ever on that File. `syncs`
/// may be null (tools, tests): then sync_async syncs on the spot and calls back at once,
/// everything counts as in memory, no write as one that may wait, and write_async must not be called.
/// `cache_bytes_max` bounds what stays of the files in the page cache; 0: the kernel's business.
std::unique_ptr<env::FileSystem> make_posix_file_system(SyncPool* syncs, uint64_t cache_bytes_max = 0);

}  // namespace millrace::net
