// src/net/sync_threads.cc: threads that wait for the device.
#include "net/sync_threads.h"

#include <utility>

namespace millrace::net {
namespace {

constexpr size_t kSmallWriteBytesMax = 8U << 10;

}  // namespace

SyncThreads::SyncThreads(uint32_t threads, EventLoop& fallback)
    : fallback_(fallback), threads_max_(threads), threads_("sync", threads),
      readers_("read", threads, TaskThreads::Precedence::BehindShards) {}

void SyncThreads::stop() {
    for (auto& [device, writers] : writers_) {
        writers.large.stop();
        writers.small.stop();
    }
    threads_.stop();
    readers_.stop();
}

EventLoop& SyncThreads::caller() const {
    EventLoop* const loop = EventLoop::current();
    return loop == nullptr ? fallback_ : *loop;
}

void SyncThreads::run(std::shared_ptr<void> file, Status (*sync)(void*),
                      MoveFunction<void(Status)> done) {
    EventLoop* const loop = &caller();
    const void* key = file.get();
    {
        const std::lock_guard<std::mutex> lock(mutex_);
        Job& job = waiting_[key];
        job.waiters.push_back({loop, std::move(done)});
        if (job.file != nullptr) return;
        job.file = std::move(file);
        job.sync = sync;
    }
    threads_.run([this, key] { run_job(key); });
}

void SyncThreads::read(MoveFunction<Status()> read, MoveFunction<void(Status)> done) {
    run_on(readers_, std::move(read), std::move(done));
}

void SyncThreads::write(uint64_t device, size_t bytes, MoveFunction<Status()> write,
                        MoveFunction<void(Status)> done) {
    std::unique_lock<std::mutex> lock(mutex_);
    Writers& writers = writers_.try_emplace(device, threads_max_).first->second;
    lock.unlock();
    run_on(bytes <= kSmallWriteBytesMax ? writers.small : writers.large, std::move(write), std::move(done));
}

void SyncThreads::run_on(TaskThreads& threads, MoveFunction<Status()> work, MoveFunction<void(Status)> done) {
    threads.run([loop = &caller(), job = std::move(work), after = std::move(done)]() mutable {
        Status status = job();
        job = nullptr;
        if (!after) return;
        loop->post_from_any_thread([after = std::move(after), status = std::move(status)]() mutable {
            after(std::move(status));
        });
    });
}

void SyncThreads::run_job(const void* key) {
    Job job;
    {
        const std::lock_guard<std::mutex> lock(mutex_);
        const auto found = waiting_.find(key);
        job = std::move(found->second);
        waiting_.erase(found);
    }
    const Status status = job.sync(job.file.get());
    complete(std::move(job), status);
}

// One message per loop; nearly always there is only one loop.
void SyncThreads::complete(Job job, const Status& status) {
    std::vector<Waiter> waiters = std::move(job.waiters);
    while (!waiters.empty()) {
        EventLoop* loop = waiters.front().loop;
        std::vector<MoveFunction<void(Status)>> here;
        std::vector<Waiter> others;
        for (Waiter& waiter : waiters) {
            if (waiter.loop == loop) {
                here.push_back(std::move(waiter.done));
            } else {
                others.push_back(std::move(waiter));
            }
        }
        // The file travels along, so that it is closed on a shard and not here.
        loop->post_from_any_thread([dones = std::move(here), status, file = job.file]() mutable {
            for (MoveFunction<void(Status)>& done : dones) done(status);
        });
        waiters = std::move(others);
    }
}

}  // namespace millrace::net
