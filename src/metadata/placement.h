// src/metadata/placement.h: which brokers get the replicas of new partitions.
//
// placement/placer.h chooses them. Where any rack is plain or absent, a partition is spread over the
// racks as by Kafka's StripedReplicaPlacer (KAFKA.md 2.6), but the counts are even. A broker that
// is in controlled shutdown counts as fenced already (Kafka leaves it out until it is gone: a topic
// that needs all brokers cannot be made in that time), brokers whose every online log directory is cordoned
// (KIP-1066) get nothing new, and refusals are Kafka's. The exception: a full disk counts as cordoned, and
// must not stop every group and transaction, so cordoned brokers fill up the topics of the coordinators.
#pragma once

#include <string>
#include <variant>
#include <vector>

#include "metadata/partition_indexes.h"
#include "millrace/base/rng.h"
#include "millrace/metadata/image.h"
#include "millrace/placement/placer.h"

namespace millrace::metadata {

struct PlacementError {
    std::string message;  // INVALID_REPLICATION_FACTOR's text
};
using Placement = std::vector<std::vector<NodeId>>;  // replicas per new partition, leader first

/// Every online log directory is cordoned.
bool fully_cordoned(const BrokerImage& broker);

/// The placements of one command: a topic sees what the ones before it were given.
class ReplicaPlacer {
  public:
    ReplicaPlacer(const ClusterImage& cluster, const PartitionIndexes& loads, Rng& rng);

    /// For the new partitions of one topic, from number `first` on, which follow the `earlier` ones.
    std::variant<Placement, PlacementError> place(std::string_view topic, int32_t first,
                                                  int32_t partitions, int16_t replication_factor,
                                                  const placement::ReplicaLists& earlier = {});

  private:
    std::string refusal(int16_t replication_factor) const;
    void add_cordoned(Placement& placement, size_t replicas) const;

    const ClusterImage& cluster_;
    Rng& rng_;
    size_t active_ = 0;
    std::vector<placement::Site> sites_;  // in id order
    bool two_axes_ = false;
};

}  // namespace millrace::metadata
