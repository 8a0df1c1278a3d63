// src/balancer/leaders.cc: evens out leader traffic by reordering replicas.
//
// The load belongs to the elected leader. A plan makes the new leader the preferred one too, so the
// controller's preferred leader election does not work against it.
#include <cmath>

#include "balancer/evening.h"
#include "balancer/goals.h"

namespace millrace::balancer {
namespace {

/// A broker takes part if at most one in this many of its leaders is not measured.
constexpr int64_t kUnmeasuredOneIn = 10;
/// Bytes per second. Less is not worth a change of leader.
constexpr double kLeaderTrafficMin = 16;

std::optional<size_t> leader_of(const Layout& layout, const Part& part) {
    for (const size_t n : layout.set(part)) {
        if (layout.nodes[n].id == part.source->leader) return n;
    }
    return std::nullopt;
}

}  // namespace

Load leader_load(const Layout& layout, bool& incomplete) {
    const size_t count = layout.nodes.size();
    Load load;
    load.of.resize(count);
    load.noise.resize(count);
    std::vector<TrafficNoise> noise(count);
    std::vector<int64_t> led(count);
    std::vector<int64_t> unmeasured(count);
    const bool idle = is_idle(layout);
    for (const Part& part : layout.parts) {
        const std::optional<size_t> leader = leader_of(layout, part);
        if (!leader) continue;
        load.of[*leader] += idle ? 0 : part.traffic;
        noise[*leader].add(part);
        if (part.internal) continue;
        ++led[*leader];
        unmeasured[*leader] += part.measured ? 0 : 1;
    }
    incomplete = false;
    for (const size_t n : layout.targets) {
        load.noise[n] = noise[n].value();
        if (unmeasured[n] * kUnmeasuredOneIn > led[n])
            incomplete = true;
        else if (layout.nodes[n].user_replicas > 0)
            load.brokers.push_back(n);
    }
    load.measure(layout.settings, kLeaderTrafficBandMin);
    return load;
}

void even_leaders(Layout& layout) {
    bool incomplete = false;
    Load load = leader_load(layout, incomplete);
    std::vector<std::vector<Part*>> led(layout.nodes.size());
    for (Part& part : layout.parts) {
        // Leaders of internal topics stay, because a change makes coordinators reload their state.
        if (!part.evens() || part.internal || part.traffic < kLeaderTrafficMin) continue;
        if (const std::optional<size_t> leader = leader_of(layout, part))
            led[*leader].push_back(&part);
    }
    level_measured(layout, load, [&](const Shift& shift) {
        const auto miss = [&](const Part& part) { return std::abs(part.traffic - shift.wanted); };
        Part* best = nullptr;
        for (Part* part : led[shift.from]) {
            if (!layout.step()) return 0.0;
            if (part->moved || part->traffic >= shift.limit) continue;
            if (!has(layout.set(*part), shift.to)) continue;
            if (best == nullptr || miss(*part) < miss(*best)) best = part;
        }
        if (best == nullptr) return 0.0;
        Set to(layout.set(*best).begin(), layout.set(*best).end());
        const auto leader = std::find(to.begin(), to.end(), shift.to);
        std::rotate(to.begin(), leader, leader + 1);
        return layout.move(*best, to, layout.fill_percent()) ? best->traffic : 0.0;
    });
}

}  // namespace millrace::balancer
