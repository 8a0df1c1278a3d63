// src/plans/move_watch.cc: why a move cannot go on, or does not.
#include "plans/move_watch.h"

#include <fmt/core.h>

#include "plans/replica_lists.h"

namespace millrace::plans {
namespace {

constexpr Duration kRestartPatience = seconds(120);
/// The balancer makes a new plan when the broker is back, and its next plan may be urgent.
constexpr Duration kBalancerRestartPatience = seconds(30);
constexpr Duration kAbsentPatience = seconds(5);
constexpr Duration kDiskPatience = seconds(10);  // a directory comes back only with its broker
constexpr Duration kUnsafePatience = seconds(10);

Duration patience_with(bool absent, const StoredPlan& plan) {
    if (absent) return kAbsentPatience;
    return plan.origin == PlanOrigin::Balancer ? kBalancerRestartPatience : kRestartPatience;
}

std::optional<Obstacle> down_obstacle(int32_t broker, const Surroundings& around) {
    if (around.view.living.contains(broker)) return std::nullopt;
    return Obstacle{fmt::format("broker {} is down", broker),
                    patience_with(around.plan.absent.contains(broker), around.plan), broker};
}

std::optional<Obstacle> leader_obstacle(const PlannedMove& move, const Surroundings& around) {
    if (leader_in(around.view, move.partition) >= 0) return std::nullopt;
    size_t down = 0;
    size_t absent = 0;
    std::optional<std::string> cause;
    for (const int32_t id : move.from) {
        if (around.plan.absent.contains(id)) ++absent;
        if (const auto obstacle = down_obstacle(id, around)) {
            ++down;
            if (!cause) cause = obstacle->reason;
        }
        const ReplicaDirs* dirs = around.dirs.find(id, move.partition);
        if (dirs == nullptr || dirs->current) continue;
        if (auto offline = around.dirs.offline_obstacle(id)) cause = std::move(offline);
    }
    const Duration patience = patience_with(down > 0 && absent == down, around.plan);
    if (down == move.from.size()) return Obstacle{"no replica is online", patience};
    return Obstacle{"the partition has no leader" + (cause ? " and " + *cause : ""), patience};
}

}  // namespace

std::vector<int32_t> awaited_brokers(const PlannedMove& move, const ClusterView& view) {
    std::vector<int32_t> original = view.replicas.at(move.partition);
    if (const auto found = view.ongoing.find(move.partition); found != view.ongoing.end())
        original = without(found->second.replicas, found->second.adding);
    // A replica that stays is awaited only if the number of replicas falls.
    std::vector<int32_t> awaited =
        move.to.size() < original.size() ? move.to : without(move.to, original);
    if (move.keeps_brokers() && awaited.empty()) awaited = rebuilt_brokers(move);
    const auto isr = view.isr.find(move.partition);
    return isr == view.isr.end() ? awaited : without(awaited, isr->second);
}

void add_watched(const PlannedMove& move, const ClusterView& view,
                 std::set<PartitionReplica>& watched) {
    for (const int32_t id : awaited_brokers(move, view))
        watched.insert({id, move.partition});
    const int32_t leader = leader_in(view, move.partition);
    for (const int32_t id : leader < 0 ? move.from : std::vector{leader})
        watched.insert({id, move.partition});
}

std::optional<Obstacle> reassignment_obstacle(const PlannedMove& move, bool in_progress,
                                              const Surroundings& around) {
    const std::vector<int32_t>& replicas = around.view.replicas.at(move.partition);
    // The controller changes the order of replicas at once.
    if (!around.view.ongoing.contains(move.partition) && same_brokers(replicas, move.to))
        return std::nullopt;
    if (auto obstacle = leader_obstacle(move, around)) return obstacle;
    const std::vector<int32_t> awaited = awaited_brokers(move, around.view);
    for (const int32_t id : awaited) {
        if (auto obstacle = down_obstacle(id, around)) return obstacle;
    }
    for (const int32_t id : awaited) {
        const ReplicaDirs* dirs = in_progress ? around.dirs.find(id, move.partition) : nullptr;
        auto reason = around.dirs.obstacle(id, dirs ? dirs->current : std::nullopt, around.view);
        if (!reason && dirs != nullptr && !dirs->current) reason = around.dirs.offline_obstacle(id);
        if (reason) return Obstacle{*reason, kDiskPatience};
    }
    if (in_progress || around.plan.origin != PlanOrigin::Balancer) return std::nullopt;
    if (auto reason = unsafe_reason(move, around.view)) return Obstacle{*reason, kUnsafePatience};
    return std::nullopt;
}

std::optional<Obstacle> directory_obstacle(int32_t broker, const std::string& path,
                                           const Surroundings& around) {
    if (auto obstacle = down_obstacle(broker, around)) return obstacle;
    if (auto reason = around.dirs.obstacle(broker, path, around.view))
        return Obstacle{*reason, kDiskPatience};
    return std::nullopt;
}

}  // namespace millrace::plans
