// src/broker/repair/replica_comparer.h: compares logs whose gaps no file explains with the other
// replicas, and reports a difference as unconfirmed offsets.
//
// It drives one storage::LogComparison at a time, at the scrubber's pace. It changes no record,
// because either replica may be the right one. Owner: the LogRepair of the control shard.
#pragma once

#include <deque>
#include <map>
#include <memory>
#include <optional>
#include <set>

#include "broker/repair/comparison_duty.h"
#include "millrace/base/lifetime.h"
#include "millrace/broker/log_health.h"
#include "millrace/env/timer.h"
#include "millrace/storage/log_comparison.h"

namespace millrace::broker {

class ClusterClient;
struct ReplicaBatches;
struct ReplicaRead;

class ReplicaComparer {
  public:
    using Key = std::pair<Uuid, PartitionIndex>;

    ReplicaComparer(Shard& control, ClusterClient& client, LogHealth& health);
    ~ReplicaComparer();
    ReplicaComparer(const ReplicaComparer&) = delete;
    ReplicaComparer& operator=(const ReplicaComparer&) = delete;

    /// For a log that storage::awaits_comparison(). If a new replica waits for a copy, that log is
    /// next, and the reads make no pauses until it is done.
    void add(const Key& key, bool is_copy_waiting);
    /// After add(), for a log that takes batches from a replica that is not compared either.
    void begin_anew(const Key& key);

  private:
    struct Work {
        ComparisonDuty duty;
        Instant due{};
        bool is_urgent = false;  // in `urgent_`
        bool has_held_copy = false;
        bool has_warned = false;
    };
    struct Job {
        Key key;
        bool is_urgent = false;
        bool pauses = false;  // for the scrubber's pace
        TopicPartition name{};
        storage::LogComparison::Goal goal{};
        bool is_tiered = false;
        bool has_read_other = false;
        bool is_outdated = false;  // the log has been patched since it began
        NodeId other = kNoNode;
        Instant began{};
        Instant progressed{};
        Offset other_end{0};
        std::optional<Offset> end{};  // of the next pass, until it is committed
        std::shared_ptr<storage::LogComparison> machine{};
    };
    struct OwnLog;
    using Step = void (ReplicaComparer::*)();

    void schedule();
    void begin();
    bool are_in_sync(const Key& key, NodeId other) const;
    void proceed();
    ReplicaRead read_at(Offset offset) const;
    void ask_for_end();
    void await_commit();
    void on_own_log(const std::optional<OwnLog>& log);
    void on_batches(const ReplicaBatches& answer);
    void report();
    void conclude(bool is_unconfirmed);
    void retry(Step step, std::string_view reason);
    void fail(std::string_view reason);
    void forget();
    void end_job(Duration pause);
    void wait(Duration time, Step step);

    Shard& shard_;
    ClusterClient& client_;
    LogHealth& health_;
    int64_t bytes_per_second_;
    std::map<Key, Work> work_;
    std::set<std::pair<Instant, Key>> due_;  // all of `work_` but the job's
    std::deque<Key> urgent_;                 // of `due_`, each once
    size_t warned_ = 0;                      // of `work_`
    std::optional<Job> job_;
    env::Timer timer_;
    Lifetime alive_;
};

}  // namespace millrace::broker
