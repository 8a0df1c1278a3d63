// tools/cli/plans/separation_change.cc: asks the planner about each distinct set of replicas.
#include "cli/plans/separation_change.h"

#include <fmt/core.h>

#include <algorithm>
#include <iterator>
#include <map>
#include <set>

#include "cli/plans/plan_file.h"
#include "millrace/placement/planner.h"

namespace millrace::cli {
namespace {

/// The partitions that have each list of replicas.
using ReplicaLists = std::map<std::vector<int32_t>, std::vector<TopicPartition>>;

ReplicaLists replica_lists(const placement::Snapshot& cluster,
                           const std::vector<PlannedMove>& moves) {
    std::map<TopicPartition, const PlannedMove*> moved;
    for (const PlannedMove& move : moves)
        moved[move.partition] = &move;
    ReplicaLists lists;
    for (const placement::Topic& topic : cluster.topics) {
        for (const placement::Partition& partition : topic.partitions) {
            TopicPartition name{topic.name, partition.partition};
            const auto move = moved.find(name);
            lists[move == moved.end() ? partition.replicas : move->second->to].push_back(
                std::move(name));
        }
    }
    return lists;
}

/// Separation depends only on the brokers and the replicas, so the planner gets no sizes and no
/// ISR. It then changes exactly the lists that are in violation. Nothing if it refuses.
std::optional<std::set<TopicPartition>> not_rack_safe(const placement::Snapshot& cluster,
                                                      const ReplicaLists& lists,
                                                      const SeparationTerms& terms,
                                                      std::string& refusal) {
    placement::Snapshot sample;
    sample.axes = cluster.axes;
    placement::Topic& topic = sample.topics.emplace_back();
    topic.name = "sample";
    std::set<int32_t> hosts;
    for (const auto& [replicas, names] : lists) {
        placement::Partition& partition = topic.partitions.emplace_back();
        partition.partition = static_cast<int32_t>(topic.partitions.size() - 1);
        partition.replicas = replicas;
        hosts.insert(replicas.begin(), replicas.end());
    }
    for (const placement::Broker& broker : cluster.brokers) {
        const bool down = broker.state == placement::BrokerState::Down;
        // An unregistered broker is known only by its replicas.
        if (down && broker.labels.empty() && !hosts.contains(broker.id)) continue;
        placement::Broker& copy = sample.brokers.emplace_back();
        copy.id = broker.id;
        copy.labels = broker.labels;
        copy.state = broker.state;
        if (!down && broker.id == terms.cordoned) copy.state = placement::BrokerState::Cordoned;
        if (!down && broker.id == terms.uncordoned) copy.state = placement::BrokerState::Up;
    }
    placement::Request request;
    request.leaders = placement::Leaders::Keep;
    request.soft_axes = terms.soft_axes;
    const placement::Outcome outcome = placement::make_plan(sample, request);
    if (outcome.refusal) {
        refusal = outcome.refusal->message.substr(0, outcome.refusal->message.find(';'));
        return std::nullopt;
    }
    std::set<TopicPartition> found;
    for (const placement::Change& change : outcome.plan.changes) {
        const std::vector<TopicPartition>& names = lists.at(change.from);
        found.insert(names.begin(), names.end());
    }
    return found;
}

}  // namespace

SeparationChange separation_change(const placement::Snapshot& cluster,
                                   const std::vector<PlannedMove>& moves,
                                   const SeparationTerms& terms) {
    SeparationChange change;
    change.has_racks = std::ranges::any_of(
        cluster.brokers, [](const placement::Broker& broker) { return !broker.labels.empty(); });
    const auto before = not_rack_safe(cluster, replica_lists(cluster, {}),
                                      {-1, -1, terms.soft_axes}, change.unknown);
    const auto after = not_rack_safe(cluster, replica_lists(cluster, moves), terms, change.unknown);
    if (before) change.before = std::ssize(*before);
    if (after) change.after = std::ssize(*after);
    if (before && after)
        std::set_difference(after->begin(), after->end(), before->begin(), before->end(),
                            std::back_inserter(change.lost));
    return change;
}

std::string SeparationChange::text() const {
    if (!has_racks) return "";
    const auto count = [](std::optional<int64_t> n) { return n ? grouped(*n) : "unknown"; };
    std::string lines = fmt::format("not rack-safe   {} → {}{}\n", count(before), count(after),
                                    unknown.empty() ? "" : " (" + unknown + ")");
    if (!lost.empty())
        lines += fmt::format("warning: {} would no longer be rack-safe: {}\n",
                             counted(std::ssize(lost), "partition"), some_names(lost));
    return lines;
}

Json SeparationChange::json() const {
    Json names = Json::array();
    for (const TopicPartition& one : lost)
        names.push_back({{"topic", one.topic}, {"partition", one.partition}});
    return {{"violations_before", before ? Json(*before) : Json(nullptr)},
            {"violations_after", after ? Json(*after) : Json(nullptr)},
            {"loses_separation", std::move(names)}};
}

}  // namespace millrace::cli
