// src/admin/health.cc: verdicts about this node and its cluster, from the metadata image.
#include "admin/health.h"

#include <fmt/core.h>

#include <algorithm>

#include "millrace/broker/log_dirs.h"
#include "millrace/broker/log_health.h"
#include "millrace/broker/tier_port.h"
#include "millrace/env/clock.h"
#include "millrace/quorum/quorum_driver.h"

namespace millrace::admin {
namespace {

constexpr size_t kNamedMax = 20;  // partitions in one answer
constexpr int64_t kAwayMs = 5'000;  // voters fetch at least twice a second

size_t min_insync(broker::Shard& control, const std::string& topic) {
    return static_cast<size_t>(control.settings_for(topic)->topic.min_insync_replicas);
}

/// Who does not answer; the leader also knows who answers but does not keep up with it.
std::set<NodeId> voters_away(broker::Shard& control, const quorum::QuorumStatus& status, std::set<NodeId> away) {
    std::erase_if(away, [&](NodeId id) { return status.voter_set.find(id) == nullptr; });
    if (status.role != raft::QuorumRole::Leader) return away;
    const int64_t now_ms = control.env().clock.wall().value;
    for (const quorum::QuorumReplica& voter : status.voters) {
        if (now_ms - voter.last_caught_up.value > kAwayMs) away.insert(voter.key.id);
    }
    return away;
}

NodeId active_controller(const quorum::QuorumStatus& status, const std::set<NodeId>& away) {
    const bool settled = status.role == raft::QuorumRole::Leader || status.role == raft::QuorumRole::Follower;
    const bool has_majority = status.voter_set.size() - away.size() >= status.voter_set.majority();
    return settled && has_majority && !away.contains(status.leader_id) ? status.leader_id : kNoNode;
}

size_t incomplete_partitions(broker::Shard& control) {
    std::set<TopicPartition> found;
    for (const auto& [key, replica] : broker::log_health(control).damaged) {
        const auto* state = control.image().topics.partition(key.first, key.second);
        if (replica.impaired && state != nullptr && state->leader == control.config().node_id)
            found.insert(replica.partition);
    }
    if (control.tier != nullptr) {
        for (const auto& one : control.tier->unreadable_partitions()) found.insert(one.partition);
    }
    return found.size();
}

}  // namespace

PartitionHealth partition_health(broker::Shard& control) {
    PartitionHealth health;
    for (const auto& [id, topic] : control.image().topics.by_id) {
        const size_t needed = min_insync(control, topic->name);
        for (const auto& [index, partition] : topic->partitions) {
            health.total += 1;
            health.offline += partition->has_leader() ? 0 : 1;
            health.under_replicated += is_under_replicated(*partition) ? 1 : 0;
            health.under_min_isr += partition->isr.size() < needed ? 1 : 0;
            health.reassigning += partition->is_reassigning() ? 1 : 0;
        }
    }
    return health;
}

bool ClusterHealth::healthy() const {
    return controller != kNoNode && controllers_away.empty() && brokers_down < brokers && partitions.offline == 0 &&
           partitions.under_replicated == 0 && !disk_full && incomplete == 0 && unconfirmed == 0;
}

std::string ClusterHealth::headline() const {
    std::string text = healthy() ? "HEALTHY" : "DEGRADED";
    if (controller == kNoNode) text += " · no active controller";
    for (const int32_t id : controllers_away) text += fmt::format(" · controller {} is unreachable", id);
    if (brokers_down > 0) text += fmt::format(" · {} of {} brokers down", brokers_down, brokers);
    if (partitions.under_replicated > 0) text += fmt::format(" · {} under-replicated", partitions.under_replicated);
    if (partitions.offline > 0) text += fmt::format(" · {} offline", partitions.offline);
    if (incomplete > 0) text += fmt::format(" · {} with unavailable records", incomplete);
    if (unconfirmed > 0) text += fmt::format(" · {} with unconfirmed offsets", unconfirmed);
    return disk_full ? text + " · a log directory of this node is full" : text;
}

ClusterHealth cluster_health(broker::Shard& control, const std::set<NodeId>& silent) {
    ClusterHealth health;
    health.partitions = partition_health(control);
    health.incomplete = incomplete_partitions(control);
    health.unconfirmed = broker::unconfirmed_replicas(control).size();
    health.disk_full = control.log_dirs().any_full();
    for (const auto& [id, broker] : control.image().cluster.brokers) {
        health.brokers += 1;
        health.brokers_down += broker->fenced || silent.contains(id) ? 1 : 0;
    }
    if (control.quorum == nullptr) return health;
    const quorum::QuorumStatus status = control.quorum->status();
    const std::set<NodeId> away = voters_away(control, status, silent);
    health.controller = active_controller(status, away);
    for (const NodeId id : away) health.controllers_away.push_back(id.value);
    return health;
}

std::vector<std::string> stop_obstacles(broker::Shard& control, const std::set<NodeId>& silent) {
    std::vector<std::string> obstacles;
    const NodeId self = control.config().node_id;
    uint64_t unnamed = 0;
    for (const auto& [id, topic] : control.image().topics.by_id) {
        const size_t needed = min_insync(control, topic->name);
        for (const auto& [index, partition] : topic->partitions) {
            if (!partition->in_isr(self) || partition->isr.size() > needed) continue;
            if (obstacles.size() == kNamedMax) {
                unnamed += 1;
                continue;
            }
            obstacles.push_back(fmt::format("{}-{} would have {} in-sync replicas and needs {}", topic->name,
                                            index.value, partition->isr.size() - 1, needed));
        }
    }
    if (unnamed > 0) obstacles.push_back(fmt::format("{} more partitions", unnamed));
    if (control.quorum != nullptr) {
        const quorum::QuorumStatus status = control.quorum->status();
        const std::set<NodeId> away = voters_away(control, status, silent);
        if (active_controller(status, away) == kNoNode) obstacles.push_back("there is no active controller");
        const raft::VoterSet& voters = status.voter_set;
        const auto others = static_cast<size_t>(
            std::count_if(voters.voters().begin(), voters.voters().end(), [&](const raft::Voter& voter) {
                return voter.key.id != self && !away.contains(voter.key.id);
            }));
        if (voters.find(self) != nullptr && others < voters.majority()) {
            obstacles.push_back(
                fmt::format("only {} of {} controllers would be left, which is not a majority", others, voters.size()));
        }
    }
    return obstacles;
}

}  // namespace millrace::admin
