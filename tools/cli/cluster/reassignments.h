// tools/cli/cluster/reassignments.h: tells replicas that a reassignment is adding from replicas
// that fell behind.
//
// Metadata lists both outside the ISR. As in KIP-352, a partition is under-replicated when its ISR
// is smaller than its replication factor, and the replication factor does not count adding
// replicas.
#pragma once

#include <functional>
#include <map>
#include <string>
#include <vector>

#include "cli/client/reassign_client.h"

namespace millrace::cli {

struct Reassignments {
    /// False when replicas are outside the ISR and the controller did not list reassignments. They
    /// then count as under-replicated.
    bool known = true;
    std::map<TopicPartition, OngoingReassignment> ongoing;

    /// Null for a partition that is not being reassigned.
    const OngoingReassignment* find(const std::string& topic, int32_t partition) const;
    bool is_adding(const std::string& topic, int32_t partition, int32_t broker) const;
    std::vector<int32_t> without_adding(const std::string& topic, int32_t partition,
                                        std::vector<int32_t> replicas) const;
    size_t replication_factor(const std::string& topic, int32_t partition,
                              const std::vector<int32_t>& replicas) const;
};

using MetadataTopics = std::vector<wire::MetadataResponse::MetadataResponseTopic>;

/// Asks the controller only when a replica of `topics` is outside the ISR. A reassignment may have
/// ended since `topics` was read: where none explains such a replica, `topics` is replaced once by
/// `read_again`.
Reassignments reassignments_of(Client& client, MetadataTopics& topics,
                               const std::function<MetadataTopics()>& read_again);

int64_t count_under_replicated(const MetadataTopics& topics, const Reassignments& reassignments);

}  // namespace millrace::cli
