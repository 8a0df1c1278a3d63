// include/millrace/placement/placer.h: where the replicas of new partitions go.
//
// What: the controller's side of the engine, for CreateTopics and CreatePartitions. Promises, the
// earlier before the later:
// - No partition is below the separation that the brokers allow. With two axes that is the score of
//   src/placement/README.md. Otherwise the whole rack is the only axis, and racks take turns.
// - Fenced brokers never lead. With two axes they are used only if there are too few others; with
//   one, also if their rack's turn needs them, as in Kafka.
// - The topic's replicas are as even as possible, then its leaders, then the replicas and the
//   leaders of all topics. The README says what of this is exact.
// The same seed gives the same places. Cost: two shortest paths per replica, over the domains.
#pragma once

#include <cstdint>
#include <string_view>
#include <vector>

#include "millrace/base/rng.h"
#include "millrace/placement/snapshot.h"

namespace millrace::placement {

/// A broker that may take new replicas, and what it has.
struct Site {
    int32_t id = 0;
    std::vector<Label> labels;
    bool fenced = false;
    int64_t replicas = 0;
    int64_t leaders = 0;  // preferred ones
};

/// Broker ids for each partition of a topic, the preferred leader first.
using ReplicaLists = std::vector<std::vector<int32_t>>;

/// Whether each has a label on the same two axes.
bool have_two_axes(const std::vector<Site>& sites);

/// The seed for new partitions of a topic, from number `first` on: a function of the name, so that
/// the command line can say what the controller will do.
uint64_t placement_seed(std::string_view topic, int32_t first);

/// The new partitions of a topic that has the `earlier` ones. Adds them to the sites' counts.
/// REQUIRES: 1 <= replication_factor <= sites; one of them is not fenced.
ReplicaLists place_new(std::vector<Site>& sites, int32_t partitions, int32_t replication_factor,
                       Rng& rng, const ReplicaLists& earlier = {});

}  // namespace millrace::placement
