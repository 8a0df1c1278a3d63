// src/balancer/planning.cc: a layout as a snapshot, and a plan as replica sets.
#include "balancer/planning.h"

#include <iterator>

#include "millrace/placement/planner.h"

namespace millrace::balancer {
namespace {

placement::BrokerState planner_state(const Node& node) {
    if (node.lost) return placement::BrokerState::Dead;
    if (!node.up) return placement::BrokerState::Down;
    return node.target ? placement::BrokerState::Up : placement::BrokerState::Cordoned;
}

// In the snapshot, brokers and partitions are numbered by their position in the layout. The planner
// chooses whole topics, so the partitions that stay form one topic of their own.
void add_sets(const Layout& layout, const std::vector<size_t>& chosen, bool balance,
              bool with_internal, Proposal& proposal) {
    if (chosen.empty()) return;
    placement::Snapshot snapshot;
    snapshot.axes = layout.axes;
    for (size_t n = 0; n < layout.nodes.size(); ++n) {
        placement::Broker& broker = snapshot.brokers.emplace_back();
        broker.id = static_cast<int32_t>(n);
        broker.state = planner_state(layout.nodes[n]);
        for (size_t axis = 0; axis < layout.axes.size(); ++axis)
            broker.labels.emplace_back(layout.axes[axis], std::to_string(layout.domain(n, axis)));
    }

    placement::Request request;
    request.balance = balance;
    if (layout.unlabelled) request.soft_axes = layout.axes;
    std::vector<bool> is_chosen(layout.parts.size());
    for (const size_t at : chosen)
        is_chosen[at] = true;
    snapshot.topics.push_back({"fixed", {}});
    const Topic* topic = nullptr;
    for (size_t at = 0; at < layout.parts.size(); ++at) {
        const Part& part = layout.parts[at];
        if (part.internal && !with_internal) continue;
        if (is_chosen[at] && part.topic != topic) {
            topic = part.topic;
            request.topics.push_back(std::to_string(at));
            snapshot.topics.push_back({request.topics.back(), {}});
        }
        placement::Topic& into = is_chosen[at] ? snapshot.topics.back() : snapshot.topics.front();
        placement::Partition& partition = into.partitions.emplace_back();
        partition.partition = static_cast<int32_t>(at);
        partition.size_bytes = part.size;
        partition.replicas.reserve(part.copies);
        const auto proposed = proposal.sets.find(at);
        const bool moves = proposed != proposal.sets.end();
        for (const size_t n : moves ? SetView(proposed->second) : layout.set(part))
            partition.replicas.push_back(static_cast<int32_t>(n));
    }

    const placement::Outcome outcome = placement::make_plan(snapshot, request);
    proposal.violations += outcome.plan.summary.violations_before;
    for (const placement::Change& change : outcome.plan.changes) {
        if (change.adding.empty()) continue;
        Set& to = proposal.sets[static_cast<size_t>(change.name.partition)];
        for (const int32_t n : change.to)
            to.push_back(static_cast<size_t>(n));
    }
}

}  // namespace

// User topics are evened first, as in the model of load. If a repair evened only the total, the
// next plan would move the same partitions again.
Proposal propose(const Layout& layout, const std::vector<size_t>& chosen, Ask ask) {
    Proposal proposal;
    for (const bool internal : {false, true}) {
        std::vector<size_t> some;
        std::copy_if(chosen.begin(), chosen.end(), std::back_inserter(some),
                     [&](size_t at) { return layout.parts[at].internal == internal; });
        add_sets(layout, some, ask == Ask::Even, internal, proposal);
    }
    return proposal;
}

}  // namespace millrace::balancer
