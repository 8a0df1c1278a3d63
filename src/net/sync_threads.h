// src/net/sync_threads.h: threads that wait for the device: fdatasync, one run for all that wait for
// one file; reads of what is not in memory; writes that the kernel may hold back.
#pragma once

#include <map>
#include <memory>
#include <mutex>
#include <vector>

#include "millrace/net/posix_disk.h"
#include "net/event_loop.h"
#include "net/task_threads.h"

namespace millrace::net {

/// Calls that come while a file waits for its turn join it; calls that come while its sync runs
/// make one more run, since the running one may not cover their bytes.
class SyncThreads final : public SyncPool {
  public:
    /// `fallback` gets the completions of calls from threads without a loop (start-up).
    SyncThreads(uint32_t threads, EventLoop& fallback);
    void run(std::shared_ptr<void> file, Status (*sync)(void*),
             MoveFunction<void(Status)> done) override;
    void read(MoveFunction<Status()> read, MoveFunction<void(Status)> done) override;
    void write(uint64_t device, size_t bytes, MoveFunction<Status()> write,
               MoveFunction<void(Status)> done) override;
    /// REQUIRES: no shard runs.
    void stop();

  private:
    struct Waiter {
        EventLoop* loop;
        MoveFunction<void(Status)> done;
    };
    struct Job {
        std::shared_ptr<void> file;
        Status (*sync)(void*) = nullptr;
        std::vector<Waiter> waiters;
    };
    /// The kernel holds each thread back by how much it writes: who writes little does not queue behind the others.
    struct Writers {
        explicit Writers(uint32_t threads)
            : large("write", threads, TaskThreads::Precedence::BehindShards), small("write", threads) {}
        TaskThreads large;
        TaskThreads small;
    };
    void run_on(TaskThreads& threads, MoveFunction<Status()> work, MoveFunction<void(Status)> done);
    void run_job(const void* key);
    static void complete(Job job, const Status& status);
    EventLoop& caller() const;

    EventLoop& fallback_;
    uint32_t threads_max_;  // of each kind
    std::mutex mutex_;
    std::map<const void*, Job> waiting_;  // by file; not started yet
    TaskThreads threads_;
    TaskThreads readers_;
    std::map<uint64_t, Writers> writers_;  // by device; none is taken out
};

}  // namespace millrace::net
