// src/net/file_pages.cc: which bytes of an open file are in the page cache, and how others get there.
#include "net/file_pages.h"

#include <fcntl.h>
#include <sys/mman.h>
#include <sys/sendfile.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/uio.h>
#include <time.h>
#include <unistd.h>

#include <algorithm>
#include <bit>
#include <cerrno>
#include <fstream>
#include <optional>
#include <string>
#include <vector>

namespace millrace::net {
namespace {

/// 4 KiB on x86-64; arm64 kernels also use 16 KiB and 64 KiB.
const int page_shift = std::countr_zero(static_cast<uint64_t>(::sysconf(_SC_PAGESIZE)));
/// Where cachestat is missing (before Linux 6.5): how far apart single bytes are tried.
constexpr uint64_t kTryEveryBytes = 256U << 10;
/// Of one call: a kernel that is not preemptible keeps the core for all of it, a millisecond for 2 MiB.
constexpr uint64_t kLoadStepBytes = 256U << 10;
/// What was written or found so lately is still there; of what was written, this much.
constexpr int64_t kLatelyMs = 1000;
constexpr uint64_t kTailBytes = 8U << 20;
/// Of those, only what was written in the last two spans of this length. The tail of a quiet log may be days old.
constexpr int64_t kFreshSpanMs = 5000;
/// A reader who was seen so lately reads on.
constexpr uint64_t kReaderSeconds = 10;
constexpr uint64_t kReaderPlaceBytes = 1U << 20;

#ifdef SYS_cachestat
constexpr long kCachestat = SYS_cachestat;
#else
constexpr long kCachestat = 451;  // the same number on all architectures
#endif
struct CachestatRange {
    uint64_t offset;
    uint64_t bytes;
};
struct CachestatPages {
    uint64_t cached;
    uint64_t dirty;
    uint64_t written_back;
    uint64_t evicted;
    uint64_t recently_evicted;
};

std::optional<CachestatPages> count_pages(int fd, ByteRange range) {
    static std::atomic<bool> unknown_call{false};
    if (unknown_call.load(std::memory_order_relaxed)) return std::nullopt;
    CachestatRange asked{range.from, range.size()};
    CachestatPages pages{};
    if (::syscall(kCachestat, fd, &asked, &pages, 0) == 0) return pages;
    if (errno == ENOSYS || errno == EPERM) unknown_call.store(true, std::memory_order_relaxed);
    return std::nullopt;
}

uint64_t pages_of(ByteRange range) { return ((range.end - 1) >> page_shift) - (range.from >> page_shift) + 1; }

/// By mincore, which is slower than cachestat but sees through an overlay. Nothing where the file cannot be mapped.
std::optional<uint64_t> count_resident(int fd, ByteRange range) {
    const uint64_t page_bytes = uint64_t{1} << page_shift;
    const uint64_t from = range.from / page_bytes * page_bytes;
    const uint64_t bytes = range.end - from;
    void* const mapped = ::mmap(nullptr, bytes, PROT_READ, MAP_SHARED, fd, static_cast<off_t>(from));
    if (mapped == MAP_FAILED) return std::nullopt;
    std::vector<unsigned char> pages((bytes + page_bytes - 1) / page_bytes);
    const bool known = ::mincore(mapped, bytes, pages.data()) == 0;
    ::munmap(mapped, bytes);
    if (!known) return std::nullopt;
    const auto resident = std::ranges::count_if(pages, [](unsigned char page) { return (page & 1) != 0; });
    return static_cast<uint64_t>(resident);
}

/// False where a reader would have to wait; nothing where the file system refuses RWF_NOWAIT.
std::optional<bool> has_byte(int fd, uint64_t offset) {
    char byte = 0;
    const iovec room{&byte, 1};
    const ssize_t read = ::preadv2(fd, &room, 1, static_cast<off_t>(offset), RWF_NOWAIT);
    if (read > 0) return true;
    if (read < 0) return errno == EAGAIN ? std::optional(false) : std::nullopt;
    // Linux 5.9 and 5.10 also return 0 for a page that is missing.
    struct stat file {};
    return ::fstat(fd, &file) != 0 || offset >= static_cast<uint64_t>(file.st_size);
}

}  // namespace

int64_t coarse_ms() {
    timespec now{};
    ::clock_gettime(CLOCK_MONOTONIC_COARSE, &now);
    return int64_t{now.tv_sec} * 1000 + now.tv_nsec / 1'000'000;
}

bool are_in_memory(int fd, ByteRange range) {
    if (range.size() == 0) return true;
    const uint64_t last = range.end - 1;
    const uint64_t pages = pages_of(range);
    // One page is known by one byte.
    std::optional<CachestatPages> counted = pages > 1 ? count_pages(fd, range) : std::nullopt;
    if (counted && counted->cached > 0 && counted->cached < pages) return false;
    const std::optional<bool> has_last = has_byte(fd, last);
    if (has_last == false) return false;
    if (!has_last && pages == 1) counted = count_pages(fd, range);
    // Of a file in an overlay cachestat sees no page at all.
    if (counted && counted->cached > 0) return true;
    if (!has_last) return count_resident(fd, range).value_or(pages) >= pages;
    for (uint64_t at = range.from; pages > 1 && at < last; at += kTryEveryBytes) {
        if (has_byte(fd, at) == false) return false;
    }
    return true;
}

bool have_arrived(int fd, ByteRange range) {
    return range.size() == 0 || count_resident(fd, range).value_or(UINT64_MAX) >= pages_of(range);
}

std::optional<bool> are_on_device(int fd, ByteRange range) {
    const std::optional<CachestatPages> counted = count_pages(fd, range);
    if (!counted || counted->cached == 0) return std::nullopt;
    return counted->dirty + counted->written_back == 0;
}

bool have_left_memory(int fd, ByteRange range) { return count_resident(fd, range).value_or(0) == 0; }

std::optional<uint64_t> background_write_bytes() {
    std::ifstream counters("/proc/vmstat");
    std::string name;
    for (uint64_t pages = 0; counters >> name >> pages;) {
        if (name == "nr_dirty_background_threshold") return pages * static_cast<uint64_t>(::sysconf(_SC_PAGESIZE));
    }
    return std::nullopt;
}

void begin_loading(int fd, ByteRange range) {
    // Not for sure: wait_for_pages loads what is missing then.
    for (uint64_t at = range.from; at < range.end; at += kLoadStepBytes) {
        static_cast<void>(::readahead(fd, static_cast<off64_t>(at), std::min(kLoadStepBytes, range.end - at)));
    }
}

int wait_for_pages(int fd, ByteRange range) {
    static const int nowhere = ::open("/dev/null", O_WRONLY | O_CLOEXEC);
    if (nowhere < 0) return 0;  // then the reader itself waits
    auto at = static_cast<off_t>(range.from);
    const auto end = static_cast<off_t>(range.end);
    while (at < end) {
        const ssize_t n = ::sendfile(nowhere, fd, &at, static_cast<size_t>(end - at));
        if (n == 0) break;
        if (n > 0 || errno == EINTR) continue;
        return errno == EINVAL ? 0 : errno;  // a file system without splice
    }
    return 0;
}

ByteRange FilePages::on_written(ByteRange written, uint64_t stretch_bytes, int64_t now_ms) {
    if (now_ms - span_began_ms_ >= kFreshSpanMs || written.from < span_from_) [[unlikely]] {
        const bool follows = now_ms - span_began_ms_ < 2 * kFreshSpanMs && written.from >= span_from_;
        fresh_from_.store(follows ? span_from_ : written.from, std::memory_order_relaxed);
        span_from_ = written.from;
        span_began_ms_ = now_ms;
    }
    written_end_.store(written.end, std::memory_order_relaxed);
    written_ms_.store(now_ms, std::memory_order_relaxed);
    if (written.from < stretch_from_) stretch_from_ = written.from;  // the first, or after a cut
    if (written.end - stretch_from_ < stretch_bytes) return {};
    const ByteRange full{stretch_from_, written.end / kStretchAlignBytes * kStretchAlignBytes};
    stretch_from_ = full.end;
    return full;
}

bool FilePages::on_wanted(ByteRange wanted) {
    const int64_t now = coarse_ms();
    const uint64_t place = wanted.from / kReaderPlaceBytes;
    readers_[place / 8 % readers_.size()].store(static_cast<uint64_t>(now / 1000) << 32 | place,
                                                std::memory_order_relaxed);
    if (now - written_ms_.load(std::memory_order_relaxed) < kLatelyMs &&
        wanted.from >= fresh_from_.load(std::memory_order_relaxed) &&
        wanted.from + kTailBytes >= written_end_.load(std::memory_order_relaxed)) {
        return true;
    }
    return now - found_ms_.load(std::memory_order_relaxed) < kLatelyMs &&
           wanted.from >= found_from_.load(std::memory_order_relaxed) &&
           wanted.end <= found_end_.load(std::memory_order_relaxed);
}

ByteRange FilePages::on_found(ByteRange found) {
    found_from_.store(found.from, std::memory_order_relaxed);
    found_end_.store(found.end, std::memory_order_relaxed);
    found_ms_.store(coarse_ms(), std::memory_order_relaxed);
    const uint64_t ahead = ahead_end_.load(std::memory_order_relaxed);
    if (found.end > ahead || ahead - found.end > kAheadBytes / 2) return {};
    ahead_end_.store(found.end + kAheadBytes, std::memory_order_relaxed);
    return {ahead, found.end + kAheadBytes};
}

ByteRange FilePages::on_missed(ByteRange missed) {
    ahead_end_.store(missed.end + kAheadBytes, std::memory_order_relaxed);
    return {missed.end, missed.end + kAheadBytes};
}

bool FilePages::has_reader(ByteRange range) const {
    const auto now = static_cast<uint64_t>(coarse_ms() / 1000);
    for (const std::atomic<uint64_t>& reader : readers_) {
        const uint64_t seen = reader.load(std::memory_order_relaxed);
        const uint64_t at = (seen & UINT32_MAX) * kReaderPlaceBytes;
        if (seen != 0 && now - (seen >> 32) <= kReaderSeconds && at + kReaderPlaceBytes > range.from &&
            at < range.end) {
            return true;
        }
    }
    return false;
}

}  // namespace millrace::net
