// src/balancer/setbacks.cc: reads the skipped partitions of the stored plans.
#include "millrace/balancer/setbacks.h"

#include <algorithm>

namespace millrace::balancer {

Setbacks Setbacks::of(const std::map<std::string, plans::StoredPlan>& plans, int64_t after_ms,
                      WallMs now) {
    Setbacks found;
    for (const auto& [id, plan] : plans) {  // ids sort by time
        const int64_t ended = std::max(plan.created_ms, plan.beat_ms);
        if (plan.origin != plans::PlanOrigin::Balancer || !plan.is_whole() ||
            !plans::is_over(plan.phase) || ended <= std::max(after_ms, now.value - kKeptMs))
            continue;
        const auto& named = plan.skipped.named;
        if (plan.phase == plans::PlanPhase::Failed)
            found.explain_last_failure = plan.incomplete && plan.skipped.count == std::ssize(named);
        // Another clock, or a forged record, must not stop a partition for ever.
        if (named.empty() || ended > now.value + kKeptMs) continue;
        for (const plans::PlannedMove& move : plan.moves) {
            const auto skipped = named.find(move.partition);
            if (skipped == named.end()) continue;
            Setback& setback = found.partitions[move.partition];
            ++setback.count;
            setback.last_ms = ended;
            setback.reason = skipped->second;
            for (const int32_t target : move.adding())
                setback.targets.insert(target);
        }
    }
    return found;
}

}  // namespace millrace::balancer
