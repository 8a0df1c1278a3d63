// tests/sim/step_watch.cc: each move against the stored steps with its target.
#include "sim/step_watch.h"

#include <algorithm>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "sim/plan_client.h"

namespace millrace::sim {

void StepWatch::on_move(const plans::TopicPartition& name, const metadata::PartitionImage& before,
                        const std::vector<int32_t>& origin, const std::vector<int32_t>& to) {
    steps_.push_back({name,
                      world_.wall(),
                      created_[name.topic],
                      {origin, target_replicas(before), broker_ids(before.replicas)},
                      to});
}

void StepWatch::check(const plans::PlanBook& book) const {
    for (const Step& step : steps_) {
        std::string stale;
        bool explained = false;
        for (const auto& [id, plan] : book.plans()) {
            if (!plan.is_whole() || plan.created_ms > step.at.value) continue;
            for (const plans::PlannedMove& move : plan.moves) {
                if (move.partition != step.name || move.to != step.to) continue;
                const bool same_topic = plan.created_ms >= step.topic_created.value;
                // Another tool may have chosen the step's own brokers. The plan then sets the
                // order.
                explained |= same_topic && std::ranges::is_permutation(step.found[1], move.to);
                explained |= same_topic && std::ranges::any_of(step.found, [&](const auto& found) {
                                 return std::ranges::is_permutation(found, move.from);
                             });
                stale = same_topic ? fmt::format("{} expected {}", id, fmt::join(move.from, ","))
                                   : id + " is older than the topic";
            }
        }
        if (explained || stale.empty()) continue;
        world_.fail(
            kExitSafety, "P5",
            fmt::format("{} was moved from {} to {}, but {}", step.name.to_string(),
                        fmt::join(step.found.front(), ","), fmt::join(step.to, ","), stale));
    }
}

}  // namespace millrace::sim
