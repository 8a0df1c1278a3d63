// src/net/task_threads.cc: a fixed number of threads that run tasks in the order given.
#include "net/task_threads.h"

#include <pthread.h>
#include <sched.h>
#include <signal.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <system_error>
#include <utility>

#include "millrace/base/log.h"

#include "millrace/transport/portable_wait.h"

namespace millrace::net {
namespace {

const LogChannel kLog{"net"};

/// sched_attr of sched_setattr(2), which Debian 12's C library has not.
struct SchedulingAttributes {
    uint32_t size = sizeof(SchedulingAttributes);
    uint32_t policy = 0;
    uint64_t flags = 0;
    int32_t nice = 0;
    uint32_t priority = 0;
    uint64_t slice_nanos = 0;
    uint64_t deadline_nanos = 0;
    uint64_t period_nanos = 0;
};
constexpr uint64_t kLongSliceNanos = 10'000'000;  // the kernel's own is at most 3 ms

/// A batch thread does not take the core from the shard that wakes it, and from Linux 6.12 on a shard that wakes
/// takes it from one with a longer slice. An operator's choice of policy stays; where it is refused, all does.
void stand_behind_shards() {
    SchedulingAttributes attributes;
    if (::syscall(SYS_sched_getattr, 0, &attributes, sizeof attributes, 0) != 0) return;
    if (attributes.policy != SCHED_OTHER) return;
    attributes.policy = SCHED_BATCH;
    attributes.slice_nanos = kLongSliceNanos;
    static_cast<void>(::syscall(SYS_sched_setattr, 0, &attributes, 0));
}

}  // namespace

TaskThreads::TaskThreads(const char* name, uint32_t count, Precedence precedence)
    : name_(name), count_(count == 0 ? 1 : count), precedence_(precedence) {}

TaskThreads::~TaskThreads() { stop(); }

void TaskThreads::run(MoveFunction<void()> task) {
    {
        std::unique_lock<std::mutex> lock(mutex_);
        if (stopping_) return;
        tasks_.push_back(std::move(task));
        if (threads_.size() < count_ && idle_ < tasks_.size()) start_thread();
        if (!threads_.empty()) {
            lock.unlock();  // the thread that wakes may take this core, and other shards would wait for the lock
            changed_.notify_one();
            return;
        }
        task = std::move(tasks_.back());
        tasks_.pop_back();
    }
    task();
}

// Without one more the others do the work, or, while there is none, whoever brings it.
void TaskThreads::start_thread() {
    try {
        threads_.emplace_back([this] { work(); });
    } catch (const std::system_error& error) {
        if (std::exchange(refused_, true)) return;
        log_error(kLog, "cannot start a thread for \"{}\" ({}); the node continues with fewer threads; raise the "
                        "process limit (ulimit -u, pids.max, TasksMax)", name_, error.what());
    }
}

void TaskThreads::stop() {
    std::deque<MoveFunction<void()>> dropped;
    std::vector<std::thread> threads;
    {
        const std::lock_guard<std::mutex> lock(mutex_);
        stopping_ = true;
        dropped.swap(tasks_);
        threads.swap(threads_);
    }
    changed_.notify_all();
    for (std::thread& thread : threads) thread.join();
}

void TaskThreads::work() {
    ::pthread_setname_np(::pthread_self(), name_);
    if (precedence_ == Precedence::BehindShards) stand_behind_shards();
    sigset_t all;  // signals are the main thread's business
    ::sigfillset(&all);
    ::pthread_sigmask(SIG_BLOCK, &all, nullptr);
    std::unique_lock<std::mutex> lock(mutex_);
    for (;;) {
        idle_ += 1;
        changed_.wait(lock, [this] { return stopping_ || !tasks_.empty(); });
        idle_ -= 1;
        if (stopping_) return;
        MoveFunction<void()> task = std::move(tasks_.front());
        tasks_.pop_front();
        lock.unlock();
        task();
        task = nullptr;
        lock.lock();
    }
}

}  // namespace millrace::net
