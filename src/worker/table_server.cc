// src/worker/table_server.cc: the main thread takes assignments and watches offsets. Each other
// thread runs the job that has been due for longest.
#include "worker/table_server.h"

#include <malloc.h>

#include <algorithm>
#include <chrono>
#include <condition_variable>
#include <cstdlib>
#include <map>
#include <memory>
#include <mutex>
#include <random>
#include <thread>
#include <utility>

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

class TableScheduler {
  public:
    explicit TableScheduler(const Lake& lake) : lake_(lake) {}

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
        changed_.notify_all();
    }

    [[noreturn]] void work(int socket) {
        NodeClient node(socket);
        std::random_device entropy;
        Instant trim_at = Instant::never();
        std::unique_lock lock(mutex_);
        for (;;) {
            const Next next = next_job();
            const Instant now = steady_now();
            if (next.due <= now) {
                Job job = next.work->begin(next.kind);
                lock.unlock();
                Rng rng(uint64_t{entropy()} << 32 | entropy());
                next.work->run(job, node, rng);
                lock.lock();
                next.work->end(job);
                report(*next.work);
                changed_.notify_all();
                trim_at = std::min(trim_at, steady_now() + kTrimAfter);
            } else if (trim_at <= now) {
                ::malloc_trim(0);
                trim_at = Instant::never();
            } else {
                const Instant until = std::min({next.due, trim_at, now + seconds(60)});
                changed_.wait_for(lock, std::chrono::nanoseconds((until - now).nanos));
            }
        }
    }

  private:
    struct Next {
        Instant due = Instant::never();
        std::shared_ptr<TableWork> work;
        JobKind kind = JobKind::Turn;
    };

    Next next_job() const {
        Next next;
        for (const auto& [topic, work] : tables_) {
            for (const JobKind kind : {JobKind::Turn, JobKind::Keep}) {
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
    std::mutex mutex_;
    std::condition_variable changed_;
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
    TableScheduler scheduler(lake);
    for (int i = 1; i <= setup.threads; ++i) {
        const int socket = worker_link::kFirstKafkaDescriptor + i;
        std::thread([&scheduler, socket] { scheduler.work(socket); }).detach();
    }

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
