// src/net/page_keeper.h: written bytes reach the device early, and leave the page cache in time.
//
// Left alone, the kernel collects seconds of writes and then writes all at once; who writes meanwhile is
// made to wait, and so is every sync. And where a control group limits memory, whoever needs a page has
// to free one first, on the shard's thread. So a thread of its own hands stretches of files to the
// device when net/write_behind says so, and above a bound lets go of the oldest ones that nobody reads.
// Owner: the file system of net/posix_disk.cc. Any thread.
#pragma once

#include <atomic>
#include <cstdint>
#include <deque>
#include <memory>
#include <string>

#include "millrace/base/move_function.h"
#include "net/file_pages.h"
#include "net/task_threads.h"
#include "net/write_behind.h"

namespace millrace::net {

class PageKeeper {
  public:
    /// `bytes_max`: what stays in memory of the files; 0: as much as the kernel likes.
    explicit PageKeeper(uint64_t bytes_max);
    PageKeeper(const PageKeeper&) = delete;
    PageKeeper& operator=(const PageKeeper&) = delete;

    /// Written at a time. Small where little may stay, since many files may have one unfinished.
    uint64_t stretch_bytes() const { return stretch_bytes_; }
    struct Stretch {
        std::string path;
        std::weak_ptr<FilePages> pages;
        ByteRange range;
    };
    /// While they are handed to the device, now or later, the file's pages say is_written_out().
    void on_written(Stretch stretch);
    /// Bytes came from the device.
    void on_loaded(Stretch stretch);
    /// Destroys it on the thread, or here if that is busy.
    void release(std::shared_ptr<void> file);
    /// Waits for what is being done; the rest stays the kernel's.
    void stop() { thread_.stop(); }

  private:
    /// A device that far behind has the kernel's own pace.
    bool is_far_behind() const;
    void run(MoveFunction<void()> work);
    uint64_t bytes_allowed();
    void keep(Stretch stretch);
    void retry_leaving();
    bool is_read(const Stretch& stretch) const;

    uint64_t bytes_max_;
    uint64_t stretch_bytes_;
    std::atomic<int> waiting_{0};
    // On the thread only.
    WriteBehind<Stretch> unwritten_;
    uint64_t kernel_bytes_ = 0;  // dirty bytes at which the kernel starts its write-back
    int64_t kernel_asked_ms_ = 0;
    std::deque<Stretch> kept_;
    uint64_t kept_bytes_ = 0;
    std::deque<Stretch> leaving_;  // beyond the bound, but their pages were still in memory
    int leaving_tries_ = 0;        // of the first of them
    TaskThreads thread_;
};

}  // namespace millrace::net
