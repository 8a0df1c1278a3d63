// src/net/write_behind.h: which written bytes go to the device early, and when.
//
// The newest bytes stay in the page cache, so a burst that fits there runs at the speed of memory.
// Older ones are written out at the pace at which new ones arrive. The device is therefore idle
// whenever producers are slower than it, and the kernel collects no backlog for which it would stop
// writers. Pure. Owner: the thread of net/page_keeper.
#pragma once

#include <algorithm>
#include <cstdint>
#include <deque>
#include <utility>
#include <vector>

namespace millrace::net {

/// How many bytes may stay unwritten. `kernel_bytes`: where the kernel starts its own write-back.
/// `cache_bytes_max`: the bound of the page cache, 0 without one.
constexpr uint64_t unwritten_bytes_allowed(uint64_t kernel_bytes, uint64_t cache_bytes_max) {
    // Only clean pages can leave the cache. A tenth is also the kernel's default within a control
    // group.
    constexpr uint64_t kPartOfCache = 10;
    return cache_bytes_max == 0 ? kernel_bytes
                                : std::min(kernel_bytes, cache_bytes_max / kPartOfCache);
}

/// `Stretch` has a `range` with a size().
template <class Stretch>
class WriteBehind {
  public:
    /// When the allowance shrinks, the excess is written at most this many times as fast as new
    /// bytes arrive.
    static constexpr uint64_t kCatchUpFactor = 2;

    /// Returns the stretches to write out now, oldest first. The kernel may have written some
    /// already.
    std::vector<Stretch> on_written(Stretch stretch, uint64_t bytes_allowed) {
        const uint64_t most = kCatchUpFactor * stretch.range.size();
        bytes_ += stretch.range.size();
        stretches_.push_back(std::move(stretch));
        std::vector<Stretch> due;
        for (uint64_t taken = 0; bytes_ > bytes_allowed && taken < most; stretches_.pop_front()) {
            taken += stretches_.front().range.size();
            bytes_ -= stretches_.front().range.size();
            due.push_back(std::move(stretches_.front()));
        }
        return due;
    }

  private:
    std::deque<Stretch> stretches_;  // no more bytes than the largest allowance so far
    uint64_t bytes_ = 0;
};

}  // namespace millrace::net
