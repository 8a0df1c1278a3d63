// src/net/write_stalls.h: whether the kernel makes those wait who write to one device.
//
// A buffered write sleeps when more is dirty than the device takes, or when a memory limit leaves no page
// for it; no call asks beforehand. So writes are timed. A long one may only have lost its core: for a
// while the next ones also count whether their thread slept, and one that did is a stall.
// Owner: the file system of net/posix_disk.cc. Any thread.
#pragma once

#include <atomic>
#include <cstdint>

namespace millrace::net {

class WriteStalls {
  public:
    /// The shortest pause of balance_dirty_pages is 10 ms, and the clock ticks every 4.
    static constexpr int64_t kStallMs = 8;
    /// So long a long write, or a stall, is remembered.
    static constexpr int64_t kMemoryMs = 5000;

    /// Whether a write that begins now has to count its thread's sleeps.
    bool are_suspected(int64_t now_ms) const { return now_ms < suspected_until_ms_.load(std::memory_order_relaxed); }
    /// `slept`: false also where nobody counted.
    void on_written(int64_t began_ms, int64_t now_ms, bool slept) {
        if (now_ms - began_ms < kStallMs) return forget_before(now_ms);
        suspected_until_ms_.store(now_ms + kMemoryMs, std::memory_order_relaxed);
        if (slept) likely_until_ms_.store(now_ms + kMemoryMs, std::memory_order_relaxed);
    }
    /// As of the last write: it is asked for each append, and reads no clock.
    bool are_likely() const { return likely_until_ms_.load(std::memory_order_relaxed) != 0; }

  private:
    void forget_before(int64_t now_ms) {
        int64_t until = likely_until_ms_.load(std::memory_order_relaxed);
        if (until != 0 && until <= now_ms) likely_until_ms_.compare_exchange_strong(until, 0);
    }

    std::atomic<int64_t> suspected_until_ms_{0};
    std::atomic<int64_t> likely_until_ms_{0};
};

}  // namespace millrace::net
