// src/worker/table_server.cc: the main thread takes assignments and watches offsets. Each other
// thread runs the job that has been due for longest. Threads are started when jobs overlap.
#include "worker/table_server.h"

#include <malloc.h>

#include <algorithm>
#include <chrono>
#include <condition_variable>
#include <cstdlib>
#include <map>
#include <memory>
#include <mutex>
#include <numeric>
#include <random>
#include <system_error>
#include <thread>
#include <utility>
#include <vector>

#include "millrace/transport/object_client.h"
#include "millrace/transport/worker_program.h"
#include "worker/node_link.h"
#include "worker/table_work.h"

namespace millrace::worker {
namespace {

/// Offsets are read twice in the shortest commit interval, within these bounds.
constexpr Duration kWatchPauseMin = milliseconds(50);
constexpr Duration kWatchPauseMax = milliseconds(500);
/// Free memory goes back to the system this long after a job, once no job is due.
constexpr Duration kTrimAfter = seconds(2);

/// Jobs that may wait for the store, beside those that have a slot and the one fold.
constexpr size_t kWaitingJobsMax = 15;

class TableScheduler {
  public:
    TableScheduler(const Lake& lake, std::vector<int> sockets)
        : lake_(lake),
          threads_max_(sockets.size() + kWaitingJobsMax + 1),
          slots_(std::move(sockets)) {
        const std::lock_guard lock(mutex_);
        start_thread();
        if (threads_ == 0) exit_with("millrace-table cannot start a thread");
    }

    void assign(const worker_link::Assignments& assignments) {
        const std::lock_guard lock(mutex_);
        std::map<std::string, std::shared_ptr<TableWork>> tables;
        for (const worker_link::TableAssignment& assignment : assignments.tables) {
            const auto old = tables_.find(assignment.topic);
            if (old != tables_.end() && old->second->continues(assignment)) {
                old->second->assign(assignment);
                tables.insert(tables_.extract(old));
            } else {
                tables[assignment.topic] = std::make_shared<TableWork>(lake_, assignment);
            }
        }
        for (const auto& [topic, work] : tables_)
            work->cancel();
        tables_ = std::move(tables);
    }

    void observe(std::map<std::string, std::vector<table::LedPartition>> offsets) {
        const std::lock_guard lock(mutex_);
        for (const auto& [topic, work] : tables_) {
            work->observe(offsets[topic]);
            report(*work);
        }
        changed_.notify_one();
    }

  private:
    struct Next {
        Instant due = Instant::never();
        std::shared_ptr<TableWork> work;
        JobKind kind = JobKind::Turn;
    };

    /// If the system gives no further thread, those that run do the work.
    void start_thread() {
        try {
            std::thread([this] { work(); }).detach();
            ++threads_;
        } catch (const std::system_error&) {
            threads_max_ = threads_;
        }
    }

    /// One idle thread looks for the next job. The others wait until it has found one.
    [[noreturn]] void work() {
        std::random_device entropy;
        std::unique_lock lock(mutex_);
        for (;;) {
            may_look_.wait(lock, [this] { return !is_looking_; });
            is_looking_ = true;
            const Next next = await_job(lock);
            is_looking_ = false;
            if (++running_ == threads_ && threads_ < threads_max_) start_thread();
            may_look_.notify_one();
            Job job = next.work->begin(next.kind);
            if (job.kind == JobKind::Fold) is_folding_ = true;
            lock.unlock();
            Rng rng(uint64_t{entropy()} << 32 | entropy());
            next.work->run(job, slots_, rng);
            lock.lock();
            --running_;
            if (job.kind == JobKind::Fold) is_folding_ = false;
            next.work->end(job);
            report(*next.work);
            trim_at_ = std::min(trim_at_, steady_now() + kTrimAfter);
            changed_.notify_one();
        }
    }

    Next await_job(std::unique_lock<std::mutex>& lock) {
        for (;;) {
            Next next = next_job();
            const Instant now = steady_now();
            if (next.due <= now) return next;
            if (trim_at_ <= now) {
                if (running_ == 0) ::malloc_trim(0);
                trim_at_ = Instant::never();
                continue;
            }
            const Instant until = std::min({next.due, trim_at_, now + seconds(60)});
            next.work.reset();
            changed_.wait_for(lock, std::chrono::nanoseconds((until - now).nanos));
        }
    }

    Next next_job() const {
        Next next;
        for (const auto& [topic, work] : tables_) {
            for (const JobKind kind : {JobKind::Turn, JobKind::Keep, JobKind::Fold}) {
                if (kind == JobKind::Fold && is_folding_) continue;
                const Instant due = work->due(kind);
                if (due < next.due) next = {due, work, kind};
            }
        }
        return next;
    }

    /// Under the lock, so that the node gets the statuses of a table in their order.
    static void report(TableWork& work) {
        if (const auto status = work.changed_status()) send_to_node(worker_link::encode(*status));
    }

    const Lake& lake_;
    size_t threads_max_;
    JobSlots slots_;
    std::mutex mutex_;
    std::condition_variable changed_;
    std::condition_variable may_look_;
    size_t threads_ = 0;
    size_t running_ = 0;
    bool is_looking_ = false;
    bool is_folding_ = false;
    Instant trim_at_ = Instant::never();
    std::map<std::string, std::shared_ptr<TableWork>> tables_;  // by topic
};

template <class Value>
Value value_or_exit(Result<Value> result) {
    if (result.status().errc() == Errc::Disconnected) std::_Exit(EXIT_SUCCESS);
    if (!result.ok()) exit_with(result.status().message());
    return *std::move(result);
}

Duration watch_pause(const worker_link::Assignments& assignments) {
    Duration pause = kWatchPauseMax;
    for (const worker_link::TableAssignment& table : assignments.tables) {
        pause = std::min(pause, milliseconds(table.commit_interval_ms / 2));
    }
    return std::max(pause, kWatchPauseMin);
}

}  // namespace

void serve_tables() {
    log_to_node();
    transport::FrameSocket link(worker_link::kLinkDescriptor);
    const auto setup =
        value_or_exit(worker_link::decode_worker_setup(value_or_exit(link.receive())));
    const auto url = value_or_exit(objects::parse_store_url(setup.url));
    const auto store = transport::open_object_store(url);
    const Lake lake{setup, url, *store};
    std::vector<int> sockets(static_cast<size_t>(setup.threads));
    std::iota(sockets.begin(), sockets.end(), worker_link::kFirstKafkaDescriptor + 1);
    TableScheduler scheduler(lake, std::move(sockets));

    NodeClient node(worker_link::kFirstKafkaDescriptor);
    worker_link::Assignments assignments;
    for (;;) {
        Result<std::string> message = link.receive(watch_pause(assignments));
        if (message.status().errc() != Errc::TimedOut) {
            assignments =
                value_or_exit(worker_link::decode_assignments(value_or_exit(std::move(message))));
            scheduler.assign(assignments);
        }
        scheduler.observe(node.offsets(assignments.tables));
    }
}

}  // namespace millrace::worker
