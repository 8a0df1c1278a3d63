// src/net/page_keeper.cc: written bytes reach the device early, and leave the page cache in time.
#include "net/page_keeper.h"

#include <fcntl.h>
#include <unistd.h>

#include <algorithm>
#include <utility>

namespace millrace::net {
namespace {

constexpr uint64_t kStretchBytesMin = 1U << 20;
constexpr uint64_t kStretchBytesMax = 8U << 20;
constexpr uint64_t kStretchesMin = 256;  // that fit the bound
constexpr uint64_t kNearPart = 8;        // of the bound: how far before a stretch its readers may be
constexpr int kWaitingMax = 1024;        // stretches that the thread has not seen yet
constexpr int kWaitingFilesMax = 16;     // each holds a descriptor
constexpr size_t kLeavingMax = 1024;     // stretches whose pages stayed; older ones are left to the kernel
constexpr int kLeavingTriesMax = 64;     // of one of them: pages that a socket holds stay, too
constexpr int64_t kAskKernelEveryMs = 1000;          // its threshold follows the available memory
constexpr uint64_t kKernelBytesAssumed = 256U << 20;  // where /proc/vmstat does not tell

uint64_t stretch_for(uint64_t bytes_max) {
    if (bytes_max == 0) return kStretchBytesMax;
    return std::clamp(bytes_max / kStretchesMin, kStretchBytesMin, kStretchBytesMax);
}

/// By name: the file may be closed by now, and one that was deleted is nobody's concern. Nothing here may
/// wait with sync_file_range: that would take note of a write that failed, and whoever opens the file
/// to sync it would not hear of it.
template <class Work>
void with_file(const PageKeeper::Stretch& stretch, Work&& work) {
    const int fd = ::open(stretch.path.c_str(), O_RDONLY | O_CLOEXEC);
    if (fd < 0) return;
    work(fd);
    ::close(fd);
}

void begin_writing(const PageKeeper::Stretch& stretch) {
    const std::shared_ptr<FilePages> pages = stretch.pages.lock();
    if (pages) pages->on_write_out_due();
    with_file(stretch, [&](int fd) {
        static_cast<void>(::sync_file_range(fd, static_cast<off64_t>(stretch.range.from),
                                            static_cast<off64_t>(stretch.range.size()), SYNC_FILE_RANGE_WRITE));
    });
    if (pages) pages->on_write_out_over();
}

/// False while the device has not got all of it. Nothing where that is not known and pages stayed: the kernel
/// has begun to write those that were dirty.
std::optional<bool> let_go(const PageKeeper::Stretch& stretch) {
    std::optional<bool> written = true;
    with_file(stretch, [&](int fd) {
        written = are_on_device(fd, stretch.range);
        static_cast<void>(::posix_fadvise(fd, static_cast<off_t>(stretch.range.from),
                                          static_cast<off_t>(stretch.range.size()), POSIX_FADV_DONTNEED));
        if (!written && have_left_memory(fd, stretch.range)) written = true;
    });
    return written;
}

}  // namespace

PageKeeper::PageKeeper(uint64_t bytes_max)
    : bytes_max_(bytes_max), stretch_bytes_(stretch_for(bytes_max)),
      thread_("pages", 1, TaskThreads::Precedence::BehindShards) {}

void PageKeeper::on_written(Stretch stretch) {
    if (is_far_behind()) return;
    run([this, written = std::move(stretch)]() mutable {
        for (const Stretch& due : unwritten_.on_written(written, bytes_allowed())) begin_writing(due);
        keep(std::move(written));
    });
}

uint64_t PageKeeper::bytes_allowed() {
    if (const int64_t now_ms = coarse_ms(); now_ms - kernel_asked_ms_ >= kAskKernelEveryMs) {
        kernel_asked_ms_ = now_ms;
        kernel_bytes_ = background_write_bytes().value_or(kKernelBytesAssumed);
    }
    return unwritten_bytes_allowed(kernel_bytes_, bytes_max_);
}

void PageKeeper::on_loaded(Stretch stretch) {
    if (bytes_max_ == 0 || is_far_behind()) return;
    run([this, loaded = std::move(stretch)]() mutable { keep(std::move(loaded)); });
}

void PageKeeper::release(std::shared_ptr<void> file) {
    if (waiting_.load(std::memory_order_relaxed) >= kWaitingFilesMax) return;
    run([held = std::move(file)]() mutable { held.reset(); });
}

bool PageKeeper::is_far_behind() const { return waiting_.load(std::memory_order_relaxed) >= kWaitingMax; }

void PageKeeper::run(MoveFunction<void()> work) {
    waiting_.fetch_add(1, std::memory_order_relaxed);
    thread_.run([this, job = std::move(work)]() mutable {
        job();
        waiting_.fetch_sub(1, std::memory_order_relaxed);
    });
}

void PageKeeper::keep(Stretch stretch) {
    if (bytes_max_ == 0) return;
    kept_bytes_ += stretch.range.size();
    kept_.push_back(std::move(stretch));
    retry_leaving();
    // Where all are read, the oldest goes nevertheless.
    for (size_t spared = 0; kept_bytes_ > bytes_max_;) {
        Stretch oldest = std::move(kept_.front());
        kept_.pop_front();
        if (spared < kept_.size() && is_read(oldest)) {
            ++spared;
            kept_.push_back(std::move(oldest));
            continue;
        }
        const std::optional<bool> written = let_go(oldest);
        if (written == false) {
            kept_.push_front(std::move(oldest));  // with the next one
            return;
        }
        kept_bytes_ -= oldest.range.size();
        if (!written) leaving_.push_back(std::move(oldest));
    }
}

void PageKeeper::retry_leaving() {
    while (!leaving_.empty()) {
        const bool left = let_go(leaving_.front()).value_or(false);
        if (!left && ++leaving_tries_ < kLeavingTriesMax && leaving_.size() < kLeavingMax) return;
        leaving_.pop_front();
        leaving_tries_ = 0;
    }
}

bool PageKeeper::is_read(const Stretch& stretch) const {
    const std::shared_ptr<const FilePages> pages = stretch.pages.lock();
    const uint64_t before = std::min(stretch.range.from, bytes_max_ / kNearPart);
    return pages && pages->has_reader({stretch.range.from - before, stretch.range.end});
}

}  // namespace millrace::net
