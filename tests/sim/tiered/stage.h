// tests/sim/tiered/stage.h: one cluster on the bucket. A restore makes a second one.
#pragma once

#include <string>

#include "sim/cluster_nemesis.h"
#include "sim/tiered/watch.h"

namespace millrace::sim::tiered {

struct Stage {
    Stage(World& of, History& past, Store& objects, Coverage& counters,
          const ClusterOptions& options, const ClusterFaults& faults, uint64_t seed)
        : world(of),
          history(past),
          store(objects),
          coverage(counters),
          cluster(world, options, seed),
          model(world),
          nodes(world, cluster),
          nemesis(world, cluster, nodes, model, faults),
          watch(world, cluster, nodes, history, store, coverage) {}

    /// By the newest metadata; null if the partition has none.
    Process* leader_of(std::string_view topic, int32_t partition) {
        const metadata::PartitionImage* image =
            nodes.newest_image()->topics.partition(topic, PartitionIndex(partition));
        return image != nullptr && image->has_leader() ? &cluster.node(image->leader.value)
                                                       : nullptr;
    }

    World& world;
    History& history;
    Store& store;
    Coverage& coverage;
    Cluster cluster;
    Model model;  // only for the nemesis, which notes flipped bits in it
    ClusterWatch nodes;
    ClusterNemesis nemesis;
    Watch watch;
};

/// One of `choices`, which is not empty.
template <class Choices>
auto& pick(Rng& rng, Choices& choices) {
    return choices[rng.below(std::size(choices))];
}

}  // namespace millrace::sim::tiered
