// src/balancer/evening.cc: a layout as a LoadModel, and the result as moves.
#include "balancer/evening.h"

#include <cmath>

namespace millrace::balancer {
namespace {

/// A size that grows and drops by s has a standard deviation of 0.29 s. This is about five of them.
constexpr double kSwingNoise = 1.5;
/// Of independent errors, in standard errors.
constexpr double kTrafficDeviations = 4;
/// Traffic counts if at most one in this many partitions is not measured.
constexpr int64_t kUnmeasuredPartsOneIn = 10;
constexpr double kPartTrafficMax = 1e12;
/// A decision makes up to three searches.
constexpr int64_t kEveningStepsMax = 40'000'000;
/// Bytes per second that a leader counts for besides its traffic, so that idle ones are spread too.
constexpr double kIdleLeaderTraffic = 4'096;

bool traffic_counts(const Layout& layout) {
    const int64_t unmeasured = std::ranges::count(layout.parts, false, &Part::measured);
    return unmeasured * kUnmeasuredPartsOneIn <= std::ssize(layout.parts) && !is_idle(layout);
}

void add_load_parts(const Layout& layout, const Proposal& start, placement::LoadModel& model) {
    const bool with_traffic = traffic_counts(layout);
    std::vector<int32_t> now;
    std::vector<int32_t> planned;
    int32_t topic = 0;
    for (size_t at = 0; at < layout.parts.size(); ++at) {
        const Part& part = layout.parts[at];
        topic += at > 0 && part.topic != layout.parts[at - 1].topic ? 1 : 0;
        now.assign(layout.set(part).begin(), layout.set(part).end());
        const auto proposed = start.sets.find(at);
        if (proposed != start.sets.end())
            planned.assign(proposed->second.begin(), proposed->second.end());
        const int64_t traffic =
            with_traffic ? std::llround(std::min(part.traffic, kPartTrafficMax)) : 0;
        model.add({topic, part.evens(), part.size, traffic, part.size_swing, part.internal}, now,
                  proposed == start.sets.end() ? now : planned);
    }
}

void add_load_brokers(const Layout& layout, placement::LoadModel& model) {
    int64_t largest = 0;
    std::vector<TrafficNoise> traffic(layout.nodes.size());
    for (const Part& part : layout.parts) {
        if (part.evens()) largest = std::max(largest, part.size);
        for (const size_t n : layout.set(part))
            traffic[n].add(part);
    }
    const std::vector<double> bytes = bytes_noise(layout);
    for (size_t n = 0; n < layout.nodes.size(); ++n) {
        placement::LoadBroker& broker = model.brokers.emplace_back();
        broker.target = layout.nodes[n].target;
        broker.noise = {bytes[n], traffic[n].value()};
        for (size_t axis = 0; axis < layout.axes.size(); ++axis) {
            const size_t domain = layout.domain(n, axis);
            broker.domains.push_back(domain == Layout::kNoDomain ? placement::kNoLabel
                                                                 : static_cast<int32_t>(domain));
        }
        std::vector<int64_t> free;
        for (const Dir& dir : layout.nodes[n].dirs) {
            if (!dir.source->cordoned) free.push_back(dir.usable(layout.fill_percent()));
        }
        broker.space = layout.nodes[n].unready ? -1 : placement::space_in_dirs(free, largest);
    }
}

}  // namespace

bool is_idle(const Layout& layout) {
    double sum = 0;
    for (const Part& part : layout.parts)
        sum += part.source->traffic >= 0 ? static_cast<double>(part.source->traffic) : part.traffic;
    return sum <= kLeaderTrafficBandMin;
}

std::vector<double> bytes_noise(const Layout& layout) {
    std::vector<double> noise(layout.nodes.size());
    for (const Part& part : layout.parts) {
        for (const size_t n : layout.set(part))
            noise[n] += part.size_swing * part.size_swing;
    }
    for (double& squares : noise)
        squares = kSwingNoise * std::sqrt(squares);
    return noise;
}

void TrafficNoise::add(const Part& part) {
    errors_ += part.traffic_error;  // the partitions of a topic vary together
    variance_ += part.traffic_error * part.traffic_error;
}

double TrafficNoise::value() const { return errors_ + kTrafficDeviations * std::sqrt(variance_); }

Evened even_from(Layout& layout, const Proposal& start, StartFor start_for) {
    placement::LoadModel model;
    add_load_brokers(layout, model);
    add_load_parts(layout, start, model);
    placement::LoadRules rules;
    rules.tolerance_percent = layout.settings.imbalance_percent;
    rules.least_deviation = {kBytesBandMin, kReplicaTrafficBandMin};
    rules.tolerate_topics =
        start.sets.empty();  // a start has chosen its replicas without regard to topics
    rules.start_for_counts = start_for == StartFor::Counts;
    rules.bytes_max = layout.budget;
    rules.moves_max = kMovesMax;
    rules.steps_max = kEveningStepsMax;
    Evened evened{{}, placement::level_load(model, rules)};
    for (const int32_t broker : evened.search.lacked_space) {
        const auto n = static_cast<size_t>(broker);
        if (layout.nodes[n].unready)
            layout.lacked_readiness = n;
        else
            layout.lacked_space = true;
    }
    layout.lacked_budget = layout.lacked_budget || evened.search.lacked_budget;
    for (size_t at = 0; at < model.size(); ++at) {
        const auto planned = model.planned(at);
        if (std::ranges::is_permutation(planned, model.now(at))) continue;
        evened.proposal.sets[at] =
            layout.in_order(layout.parts[at], Set(planned.begin(), planned.end()));
    }
    return evened;
}

void plan_evened(Layout& layout, const Proposal& proposal) {
    const auto weight = [](const Part& part) { return part.traffic + kIdleLeaderTraffic; };
    std::vector<double> led(layout.nodes.size());
    for (const Part& part : layout.parts)
        led[layout.set(part).front()] += part.internal ? 0 : weight(part);
    for (auto [at, to] : proposal.sets) {
        Part& part = layout.parts[at];
        const SetView now = layout.set(part);
        if (!part.internal) {
            led[now.front()] -= weight(part);
            auto leader = to.begin();
            for (auto other = to.begin(); other != to.end(); ++other) {
                const bool may_lead =
                    layout.nodes[*other].target && (!has(now, *other) || to.front() != now.front());
                if (may_lead && led[*other] < led[*leader]) leader = other;
            }
            std::rotate(to.begin(), leader, leader + 1);
            led[to.front()] += weight(part);
        }
        layout.move(part, to, layout.fill_percent());
    }
}

}  // namespace millrace::balancer
