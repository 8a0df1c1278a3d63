// src/broker/client/topic_appends.h: the appends of a cluster client, in one queue per partition.
//
// Only the first append of a queue is sent, so a retry cannot overtake a later one.
// Owner: ClusterClient.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <vector>

#include "broker/client/leader_route.h"
#include "millrace/base/lifetime.h"
#include "millrace/broker/cluster_client.h"
#include "millrace/env/timer.h"

namespace millrace::broker {

class TopicAppends {
  public:
    TopicAppends(Shard& shard, ClusterClient& cluster) : shard_(shard), cluster_(cluster) {}
    ~TopicAppends() { stop(); }
    TopicAppends(const TopicAppends&) = delete;
    TopicAppends& operator=(const TopicAppends&) = delete;

    void add(const TopicPartition& partition, const std::vector<TopicRecord>& records,
             AppendOptions options, MoveFunction<void(Appended)> done);
    /// Drops the appends without a callback.
    void stop();

  private:
    struct Append {
        TopicPartition partition;
        Buffer batch;
        std::optional<LeaderEpoch> as_leader_in;
        std::optional<Offset> expected_offset;
        MoveFunction<void(Appended)> done;
        Instant deadline;
        Backoff delay = kRetryDelay;
        env::Timer deadline_timer{};
        env::Timer attempt_timer{};
    };

    void attempt_at(uint64_t id, Instant when);
    void attempt(uint64_t id);
    void append_here(uint64_t id, const LeaderRoute& route);
    void produce(uint64_t id, const LeaderRoute& route);
    void on_outcome(uint64_t id, Appended outcome);
    void finish(uint64_t id, Appended outcome);

    Shard& shard_;
    ClusterClient& cluster_;
    std::map<uint64_t, Append> appends_;
    std::map<TopicPartition, std::set<uint64_t>> queues_;  // ids rise with each call
    size_t bytes_ = 0;
    uint64_t next_id_ = 1;
    Lifetime alive_;
};

}  // namespace millrace::broker
