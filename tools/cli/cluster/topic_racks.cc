// tools/cli/cluster/topic_racks.cc: domains counted; whether there is a better place, the planner
// knows.
#include "cli/cluster/topic_racks.h"

#include <fmt/core.h>

#include <algorithm>
#include <cctype>
#include <set>

#include "millrace/placement/planner.h"

namespace millrace::cli {
namespace {

placement::Snapshot snapshot_of(const std::vector<ClusterNode>& nodes,
                                const std::map<int32_t, std::vector<int32_t>>& replicas) {
    placement::Snapshot snapshot;
    for (const ClusterNode& node : nodes) {
        placement::Broker& broker = snapshot.brokers.emplace_back();
        broker.id = node.id;
        broker.labels = placement::labels_of_rack(node.rack.value_or(""));
        if (node.fenced) broker.state = placement::BrokerState::Down;
    }
    snapshot.axes = placement::axes_of_labels(snapshot.brokers);
    placement::Topic& topic = snapshot.topics.emplace_back();
    topic.name = "t";
    for (const auto& [number, ids] : replicas) {
        placement::Partition& partition = topic.partitions.emplace_back();
        partition.partition = number;
        partition.replicas = ids;
    }
    return snapshot;
}

/// The values of one axis, by broker.
std::map<int32_t, std::string> values_of(const placement::Snapshot& snapshot,
                                         const std::string& axis) {
    std::map<int32_t, std::string> values;
    for (const placement::Broker& broker : snapshot.brokers) {
        for (const placement::Label& label : broker.labels) {
            if (label.first == axis) values[broker.id] = label.second;
        }
    }
    return values;
}

}  // namespace

TopicRacks racks_of_topic(const std::vector<ClusterNode>& nodes,
                          const std::map<int32_t, std::vector<int32_t>>& replicas,
                          const std::set<int32_t>& cordoned) {
    TopicRacks racks;
    placement::Snapshot snapshot = snapshot_of(nodes, replicas);
    for (placement::Broker& broker : snapshot.brokers) {
        if (cordoned.contains(broker.id)) broker.state = placement::BrokerState::Cordoned;
    }
    placement::Request request;
    request.leaders = placement::Leaders::Keep;
    const placement::Outcome outcome = placement::make_plan(snapshot, request);
    if (outcome.refusal) return racks;  // a broker without a rack, or one that is forgotten
    for (const std::string& axis : snapshot.axes) {
        std::string& name = racks.axes.emplace_back(axis);
        std::transform(name.begin(), name.end(), name.begin(),
                       [](unsigned char c) { return static_cast<char>(std::toupper(c)); });
        const std::map<int32_t, std::string> values = values_of(snapshot, axis);
        std::set<std::string> all;
        for (const auto& [id, value] : values)
            all.insert(value);
        for (const auto& [number, ids] : replicas) {
            std::set<std::string> own;
            for (const int32_t id : ids)
                own.insert(values.at(id));
            racks.partitions[number].spread.push_back(
                fmt::format("{}/{}", own.size(), std::min(ids.size(), all.size())));
        }
    }
    for (const placement::Change& change : outcome.plan.changes)
        racks.partitions[change.name.partition].safe = false;
    racks.unsafe = outcome.plan.summary.violations_before;
    return racks;
}

}  // namespace millrace::cli
