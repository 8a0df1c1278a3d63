// src/services/tier/tier_leading.cc: from a hosted replica to the view of the machines.
#include "services/tier/tier_leading.h"

#include <fmt/core.h>

#include "millrace/broker/topic_settings.h"

namespace millrace::services {

bool leads_tiered(const TierReplica& replica) {
    return replica.state.is_leader && replica.state.tiered && !replica.mounted;
}

tiering::LeaderView leader_view(const TierReplica& replica, const broker::ReplicaState& state) {
    const config::TopicConfig& topic = replica.settings->topic;
    const auto lag = [](int64_t own, int64_t local_retention, int64_t retention) {
        if (own != -1) return own;
        return local_retention == -2 ? retention : local_retention;
    };
    return {.catalog = *replica.catalog,
            .catalog_ready = replica.ready,
            .leader_epoch = state.leader_epoch,
            .generation = state.generation,
            .log_start = state.log_start,
            .local_start = state.local_start,
            .last_stable = state.last_stable,
            .high_watermark = state.high_watermark,
            .log_end = state.log_end,
            .held_from = state.held_from,
            .epochs = state.epochs,
            .closed = state.closed,
            .local_bytes = state.local_bytes,
            .policy = {topic.retention_ms, topic.retention_bytes,
                       lag(topic.remote_copy_lag_ms, topic.local_retention_ms, topic.retention_ms),
                       lag(topic.remote_copy_lag_bytes, topic.local_retention_bytes,
                           topic.retention_bytes),
                       topic.remote_log_copy_disable},
            .follows = !state.is_leader,
            .is_start_inherited = state.is_start_inherited};
}

Duration tier_task_interval(TierContext& context) {
    return milliseconds(context.shard().config().remote_log_manager_task_interval_ms);
}

tiering::StepOutcome step_outcome(WriteOutcome outcome) {
    if (outcome == WriteOutcome::Accepted) return {};
    if (outcome == WriteOutcome::Dropped) {
        return {tiering::StepResult::Refused, "another broker has deleted the segment"};
    }
    return {tiering::StepResult::Failed, fmt::format("cannot write to {}", tiering::kMetadataTopic),
            "Check that each partition of that topic has a leader and enough in-sync replicas, and "
            "that the brokers may read and write it."};
}

void add_topic_metric(std::vector<ServiceMetric>& out, const char* name, const char* help,
                      const std::string& topic, uint64_t count) {
    out.push_back({name, help, static_cast<double>(count), {{"topic", topic}}, true, true});
}

tiering::PartitionId TurnQueue::take() {
    const tiering::PartitionId id = order_.front();
    order_.pop_front();
    members_.erase(id);
    return id;
}

}  // namespace millrace::services
