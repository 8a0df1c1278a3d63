// src/net/space_reserves.h: preallocated files whose blocks are given back when a device is full.
//
// A threshold on free space does not hold against other processes: one fallocate of a neighbour takes
// all there is. Blocks of a file of ours nobody takes. Given out in pieces, each to the write that
// needs it, so that a neighbour who goes on writing gets little of it.
// Inodes are set aside in the same way, as open files without a name: closing one frees its inode.
// Owner: the file system of net/posix_disk.cc. Any thread.
#pragma once

#include <atomic>
#include <cerrno>
#include <cstdint>
#include <functional>
#include <memory>
#include <mutex>
#include <string>
#include <vector>

#include "millrace/env/disk.h"

namespace millrace::net {

/// Ours, ignored by Kafka. Named in docs/formats.md.
inline constexpr const char* kSpaceReserveFile = "space-reserve";

class SpaceReserves {
  public:
    std::unique_ptr<env::SpaceReserve> open(const std::string& directory);
    /// An operation on `path` found no space for `bytes`. True: there is room now, do it again.
    /// `error`: ENOSPC or EDQUOT.
    bool give(const std::string& path, uint64_t bytes, int error = ENOSPC);
    /// with_room() for a call that creates a file or directory, and so may lack an inode.
    int with_inode(const std::string& path, const std::function<int()>& call);
    /// Runs a system call, and once more where the reserve made room for it. Keeps errno.
    template <class Call>
    int with_room(const std::string& path, Call&& call) {
        const int result = call();
        const int error = errno;
        if (result >= 0 || (error != ENOSPC && error != EDQUOT)) return result;
        if (give(path, 0, error)) return call();
        errno = error;
        return result;
    }

  private:
    struct Reserve {
        std::string directory;
        std::mutex mutex;  // of the descriptor's size
        int fd = -1;
        std::atomic<uint64_t> bytes{0};
        std::vector<int> spare_files;
        size_t spare_files_max = 0;
        uint64_t bytes_before_quota = 0;  // not 0: a quota refused bytes, and these are not back yet
        std::atomic<bool> in_debt{false};
        ~Reserve();
        Status fill(uint64_t wanted);
        bool give(uint64_t wanted, int error);
        env::ReserveDebt recover();
        // With the mutex held.
        Status resize(uint64_t wanted);
        void open_spare_files();
    };
    class Handle;
    std::shared_ptr<Reserve> find(const std::string& path);

    std::mutex mutex_;
    std::vector<std::weak_ptr<Reserve>> reserves_;
};

}  // namespace millrace::net
