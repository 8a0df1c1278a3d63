// src/admin/health.h: verdicts about this node and its cluster, from the metadata image.
#pragma once

#include <cstdint>
#include <set>
#include <string>
#include <vector>

#include "millrace/broker/shard.h"

namespace millrace::admin {

/// The replicas without those that a reassignment is adding (KIP-352).
inline size_t replication_factor(const metadata::PartitionImage& partition) {
    return partition.replicas.size() - partition.adding.size();
}
inline bool is_under_replicated(const metadata::PartitionImage& partition) {
    return partition.isr.size() < replication_factor(partition);
}

/// Partitions in each state; a partition may be in several.
struct PartitionHealth {
    uint64_t total = 0;
    uint64_t offline = 0;           // nobody leads them
    uint64_t under_replicated = 0;  // fewer in sync than the replication factor
    uint64_t under_min_isr = 0;     // acks=all is refused
    uint64_t reassigning = 0;
};
PartitionHealth partition_health(broker::Shard& control);

/// What `millrace health` looks at, as this node knows it.
struct ClusterHealth {
    PartitionHealth partitions;
    NodeId controller = kNoNode;  // that leads, with a majority behind it
    std::vector<int32_t> controllers_away;
    size_t brokers = 0;
    size_t brokers_down = 0;
    bool disk_full = false;  // of this node
    size_t incomplete = 0;   // partitions that this node leads, and cannot serve all records of
    size_t unconfirmed = 0;  // its replicas with unconfirmed offsets

    bool healthy() const;
    /// "HEALTHY", or "DEGRADED" and why.
    std::string headline() const;
};
/// `silent`, here and below: the controllers that missed a roll call (roll_call.h).
ClusterHealth cluster_health(broker::Shard& control, const std::set<NodeId>& silent);

/// Why stopping this node now would stop others' work; empty when it would not.
std::vector<std::string> stop_obstacles(broker::Shard& control, const std::set<NodeId>& silent);

}  // namespace millrace::admin
