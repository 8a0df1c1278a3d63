// src/net/file_pages.h: which bytes of an open file are in the page cache, and how others get there.
//
// sendfile and pread wait for the device where a page is missing, and with them everybody whom the
// thread serves. So shards ask first, and let another thread do the waiting.
//
// The question has to cost nearly nothing beside the send. Measured on Linux 6.18 for 1 MiB that is
// cached: cachestat 0.5 to 5 us, mincore on a mapping 30 to 110 us, one byte of each 64 KiB read with
// RWF_NOWAIT 26 to 52 us, the send itself 150 us and more. cachestat counts pages whose bytes are still
// on their way, so the last byte is tried as well.
#pragma once

#include <array>
#include <atomic>
#include <cstddef>
#include <cstdint>
#include <optional>

namespace millrace::net {

struct ByteRange {
    uint64_t from = 0;
    uint64_t end = 0;
    uint64_t size() const { return end - from; }
};

/// Monotonic, in ticks of up to 4 ms; cheaper than any other clock.
int64_t coarse_ms();
/// Whether readers would find them without waiting. True where the file system cannot tell.
bool are_in_memory(int fd, ByteRange range);
/// The same where a load may be under way, whose pages are_in_memory() counts already. Slower.
bool have_arrived(int fd, ByteRange range);
/// Whether nothing of them is left to be written. Nothing where cachestat is missing or sees no page, as in
/// an overlay.
std::optional<bool> are_on_device(int fd, ByteRange range);
/// Whether no page of them is cached. Slow, but works on any file system that can map a file.
bool have_left_memory(int fd, ByteRange range);
/// The dirty bytes of the whole machine above which the kernel writes in the background (vm.dirty_background_*).
std::optional<uint64_t> background_write_bytes();
/// Asks the device for them and returns; may wait for its queue.
void begin_loading(int fd, ByteRange range);
/// Waits until they are in memory, or the file ends; an errno, or 0. Copies nothing.
int wait_for_pages(int fd, ByteRange range);

/// What is known of one file's pages without asking the kernel. Any thread, but for on_written.
class FilePages {
  public:
    /// Read ahead of somebody who goes on where bytes had to be loaded.
    static constexpr uint64_t kAheadBytes = 2U << 20;
    /// Stretches end at multiples of it: a folio of the page cache leaves as a whole or not at all.
    static constexpr uint64_t kStretchAlignBytes = 1U << 20;

    /// By one writer at a time. Returns the bytes since the last time when they fill a stretch,
    /// else an empty range.
    ByteRange on_written(ByteRange written, uint64_t stretch_bytes, int64_t now_ms);
    /// Pages are to be handed to the device, and have been. Meanwhile the file system finds blocks for them,
    /// with the file locked against its writer (ext4: i_data_sem), which lasts where the device is behind.
    void on_write_out_due() { write_outs_.fetch_add(1, std::memory_order_relaxed); }
    void on_write_out_over() { write_outs_.fetch_sub(1, std::memory_order_relaxed); }
    bool is_written_out() const { return write_outs_.load(std::memory_order_relaxed) > 0; }
    /// A reader comes. True: the bytes were written, or found in memory, a moment ago.
    bool on_wanted(ByteRange wanted);
    /// The reader found them in memory. What it uses up of what was read ahead is to be read next; mostly
    /// an empty range.
    ByteRange on_found(ByteRange found);
    /// They have to be loaded for the reader, and what is returned after them.
    ByteRange on_missed(ByteRange missed);
    /// The device is asked for pages. Nobody learns when a read-ahead ends.
    void on_loading() { loading_until_ms_.store(coarse_ms() + kLoadMsMax, std::memory_order_relaxed); }
    bool may_be_loading() const { return coarse_ms() < loading_until_ms_.load(std::memory_order_relaxed); }
    /// What would be read ahead is in memory anyway.
    void stop_reading_ahead() { ahead_end_.store(0, std::memory_order_relaxed); }
    /// Whether somebody read there within the last seconds.
    bool has_reader(ByteRange range) const;

  private:
    static constexpr uint64_t kNowhere = UINT64_MAX;
    static constexpr int64_t kLoadMsMax = 2000;

    uint64_t stretch_from_ = kNowhere;
    std::atomic<int> write_outs_{0};
    uint64_t span_from_ = kNowhere;  // the first write of the present span of time
    int64_t span_began_ms_ = 0;
    std::atomic<uint64_t> fresh_from_{0};  // the first write of the span before
    std::atomic<uint64_t> written_end_{0};
    std::atomic<int64_t> written_ms_{0};
    std::atomic<uint64_t> found_from_{0};
    std::atomic<uint64_t> found_end_{0};
    std::atomic<int64_t> found_ms_{0};
    std::atomic<int64_t> loading_until_ms_{0};
    std::atomic<uint64_t> ahead_end_{0};            // 0: nobody reads what has to be loaded
    std::array<std::atomic<uint64_t>, 4> readers_{};  // the second, and the MiB where it was
};

}  // namespace millrace::net
