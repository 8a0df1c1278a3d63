// src/plans/move_safety.cc: whether a move keeps the ISR size and the separation.
#include <fmt/core.h>

#include <algorithm>

#include "millrace/placement/snapshot.h"
#include "millrace/plans/cluster_view.h"
#include "plans/replica_lists.h"

namespace millrace::plans {
namespace {

/// The separation of some replicas on one axis.
struct Spread {
    int domains = 0;
    int survivors = 0;  // of the loss of the fullest domain
};

/// By axis. Replicas on brokers that are down do not count.
std::map<std::string, Spread> spread_of(const std::vector<int32_t>& brokers,
                                        const ClusterView& view) {
    std::map<std::string, std::map<std::string, int>> counts;
    for (const int32_t id : brokers) {
        const auto found = view.living.find(id);
        if (found == view.living.end()) continue;
        for (const auto& [axis, domain] : placement::labels_of_rack(found->second))
            ++counts[axis][domain];
    }
    std::map<std::string, Spread> spreads;
    for (const auto& [axis, domains] : counts) {
        Spread& spread = spreads[axis];
        int fullest = 0;
        for (const auto& [domain, count] : domains) {
            ++spread.domains;
            spread.survivors += count;
            fullest = std::max(fullest, count);
        }
        spread.survivors -= fullest;
    }
    return spreads;
}

std::optional<std::string> lowered_axis(const std::vector<int32_t>& before,
                                        const std::vector<int32_t>& after,
                                        const ClusterView& view) {
    std::map<std::string, Spread> later = spread_of(after, view);
    for (const auto& [axis, now] : spread_of(before, view)) {
        if (later[axis].domains < now.domains || later[axis].survivors < now.survivors) return axis;
    }
    return std::nullopt;
}

}  // namespace

// The controller adds the new replicas first. It removes the old ones in the same change that puts
// the last new one into the ISR. So only the states before and after the move have to be compared.
std::optional<std::string> unsafe_reason(const PlannedMove& move, const ClusterView& view) {
    const auto replicas = view.replicas.find(move.partition);
    if (replicas == view.replicas.end()) return "the partition does not exist";
    if (same_brokers(replicas->second, move.to)) return std::nullopt;
    const auto found = view.isr.find(move.partition);
    const std::vector<int32_t>& isr = found == view.isr.end() ? replicas->second : found->second;
    for (const int32_t id : without(move.to, replicas->second)) {
        if (!view.living.contains(id)) return fmt::format("broker {} is down", id);
    }
    std::vector<int32_t> lagging = without(replicas->second, isr);
    // A replica that is still being added joins the ISR before the move ends.
    if (const auto old = view.ongoing.find(move.partition); old != view.ongoing.end())
        lagging = without(lagging, old->second.adding);
    const std::vector<int32_t> isr_after = without(move.to, lagging);
    std::vector<int32_t> before = replicas->second;
    size_t needed = isr.size();
    size_t least = isr_after.size();
    if (const auto old = view.ongoing.find(move.partition);
        move.replaces && old != view.ongoing.end()) {
        // The whole list is longer than any replication factor. The original replicas are the
        // measure, unless the replaced reassignment lowered their number and this move does too.
        const OngoingReassignment& replaced = old->second;
        before = without(replaced.replicas, replaced.adding);
        if (move.to.size() < before.size()) before = without(replaced.replicas, replaced.removing);
        needed = std::min(needed, before.size());
        // The controller drops the adding replicas that the move does not want when it starts.
        least = std::min(least, without(isr, without(replaced.adding, move.to)).size());
    }
    if (least < needed)
        return fmt::format("the move would shrink the ISR from {} to {}", isr.size(), least);
    if (const auto axis = lowered_axis(without(before, without(lagging, move.to)), move.to, view))
        return fmt::format("the move would lower the separation on axis {}", *axis);
    if (const auto axis = lowered_axis(without(before, lagging), isr_after, view))
        return fmt::format("the move would lower the separation of the ISR on axis {}", *axis);
    return std::nullopt;
}

}  // namespace millrace::plans
