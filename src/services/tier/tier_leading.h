// src/services/tier/tier_leading.h: what the parts that upload and delete segments share.
#pragma once

#include <deque>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "millrace/base/lifetime.h"
#include "millrace/base/log.h"
#include "millrace/broker/shard.h"
#include "millrace/env/timers.h"
#include "millrace/tiering/leader_view.h"
#include "services/tier/tier_context.h"

namespace millrace::services {

inline constexpr LogChannel kLeadingLog{"tier"};

/// This node leads the partition, and the objects are its own.
bool leads_tiered(const TierReplica& replica);
/// `state` is the replica's own, or a later inspection.
tiering::LeaderView leader_view(const TierReplica& replica, const broker::ReplicaState& state);
Duration tier_task_interval(TierContext& context);
tiering::StepOutcome step_outcome(WriteOutcome outcome);
/// A counter of Kafka's BrokerTopicMetrics.
void add_topic_metric(std::vector<ServiceMetric>& out, const char* name, const char* help,
                      const std::string& topic, uint64_t count);

/// Partitions that wait for their turn, each at most once.
class TurnQueue {
  public:
    void add(const tiering::PartitionId& id) {
        if (members_.insert(id).second) order_.push_back(id);
    }
    bool empty() const { return order_.empty(); }
    tiering::PartitionId take();

  private:
    std::deque<tiering::PartitionId> order_;
    std::set<tiering::PartitionId> members_;
};

/// Asks partitions. `done` gets the parts in a later event, unless `alive` has ended.
template <class Kind>
void ask_partitions_later(broker::Shard& shard, Lifetime& alive,
                          std::vector<typename Kind::Part> parts,
                          MoveFunction<void(std::vector<typename Kind::Part>&)> done) {
    struct Request final : broker::PartitionRequest<Kind>, std::enable_shared_from_this<Request> {
        Request(env::Timers& shard_timers, Lifetime::Watch owner)
            : timers(shard_timers), watch(std::move(owner)) {}
        void on_answered() override {
            if (!watch) return;
            timers.post([self = this->shared_from_this()] {
                if (self->watch) self->then(self->parts);
            });
        }
        env::Timers& timers;
        Lifetime::Watch watch;
        MoveFunction<void(std::vector<typename Kind::Part>&)> then;
    };
    const auto request = std::make_shared<Request>(shard.env().timers, alive.watch());
    request->parts = std::move(parts);
    request->then = std::move(done);
    broker::ask_partitions<Kind>(shard, request);
}

template <class Kind>
typename Kind::Part& add_tier_part(std::vector<typename Kind::Part>& parts,
                                   const tiering::PartitionId& id) {
    auto& part = parts.emplace_back();
    part.topic_id = id.topic_id;
    part.partition = id.index;
    return part;
}

}  // namespace millrace::services
