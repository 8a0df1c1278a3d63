// src/metadata/placement.cc: which brokers take part, and the refusals.
#include "metadata/placement.h"

#include <fmt/core.h>

#include <algorithm>
#include <utility>

#include "metadata/wire_nodes.h"
#include "millrace/base/internal_topics.h"

namespace millrace::metadata {

bool fully_cordoned(const BrokerImage& broker) {
    if (!broker.cordoned_directories || broker.directories.empty()) return false;
    const auto& cordoned = *broker.cordoned_directories;
    return std::all_of(broker.directories.begin(), broker.directories.end(), [&](const Uuid& d) {
        return std::find(cordoned.begin(), cordoned.end(), d) != cordoned.end();
    });
}

ReplicaPlacer::ReplicaPlacer(const ClusterImage& cluster, const PartitionIndexes& loads, Rng& rng)
    : cluster_(cluster), rng_(rng) {
    for (const auto& [id, broker] : cluster.brokers) {
        if (fully_cordoned(*broker)) continue;
        if (broker->active()) ++active_;
        sites_.push_back({id.value, placement::labels_of_rack(broker->rack.value_or("")),
                          !broker->active(), loads.replicas_of(id), loads.preferred_by(id)});
    }
    two_axes_ = placement::have_two_axes(sites_);
}

std::string ReplicaPlacer::refusal(int16_t replication_factor) const {
    if (replication_factor <= 0) {
        return fmt::format("Invalid replication factor {}: the replication factor must be positive.",
                           replication_factor);
    }
    if (active_ == 0) {
        return "All brokers are currently fenced, or have all their log directories cordoned.";
    }
    if (static_cast<size_t>(replication_factor) > sites_.size()) {
        return fmt::format(
            "The target replication factor of {} cannot be reached because only {} broker(s) are "
            "registered or some brokers have all their log directories cordoned.",
            replication_factor, sites_.size());
    }
    return "";
}

/// In turn, and last in each list: they lead only where no other replica can.
void ReplicaPlacer::add_cordoned(Placement& placement, size_t replicas) const {
    std::vector<NodeId> cordoned;
    for (const auto& [id, broker] : cluster_.brokers) {
        if (fully_cordoned(*broker)) cordoned.push_back(id);
    }
    size_t next = 0;
    for (std::vector<NodeId>& brokers : placement) {
        while (brokers.size() < replicas) brokers.push_back(cordoned[next++ % cordoned.size()]);
    }
}

std::variant<Placement, PlacementError> ReplicaPlacer::place(std::string_view topic, int32_t first,
                                                             int32_t partitions,
                                                             int16_t replication_factor,
                                                             const placement::ReplicaLists& earlier) {
    const auto wanted = static_cast<size_t>(std::max<int16_t>(replication_factor, 0));
    const bool of_coordinator = internal_topics::is_of_coordinator(topic);
    if (of_coordinator && active_ > 0 && wanted > sites_.size() && wanted <= cluster_.brokers.size()) {
        auto placed = place(topic, first, partitions, static_cast<int16_t>(sites_.size()), earlier);
        if (auto* short_of_replicas = std::get_if<Placement>(&placed)) add_cordoned(*short_of_replicas, wanted);
        return placed;
    }
    if (std::string why = refusal(replication_factor); !why.empty())
        return PlacementError{std::move(why)};
    // The command line previews the placement on two axes, and so needs to know the seed.
    Rng rng(two_axes_ ? placement::placement_seed(topic, first) : rng_.next());
    Placement placement;
    placement.reserve(static_cast<size_t>(partitions));
    for (const auto& ids : placement::place_new(sites_, partitions, replication_factor, rng, earlier))
        placement.push_back(to_nodes(ids));
    return placement;
}

}  // namespace millrace::metadata
