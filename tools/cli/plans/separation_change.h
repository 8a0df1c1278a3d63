// tools/cli/plans/separation_change.h: what `rebalance-rackaware --check` finds before and after
// some moves. Pure.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "cli/plans/plan_state.h"
#include "cli/text/output.h"
#include "millrace/placement/snapshot.h"

namespace millrace::cli {

/// What a command changes besides the replicas, and how separation is judged.
struct SeparationTerms {
    int32_t cordoned = -1;    // a broker that the command cordons
    int32_t uncordoned = -1;  // a broker whose cordon it takes back
    std::vector<std::string> soft_axes{};
};

struct SeparationChange {
    /// Partitions that are not rack-safe. Nothing where the planner cannot tell.
    std::optional<int64_t> before;
    std::optional<int64_t> after;
    std::vector<TopicPartition> lost;  // rack-safe before, and not after
    std::string unknown;               // why a count is missing
    bool has_racks = false;

    /// Lines for people; none on a cluster without racks.
    std::string text() const;
    /// The fields "violations_before", "violations_after" and "loses_separation".
    Json json() const;
};

SeparationChange separation_change(const placement::Snapshot& cluster,
                                   const std::vector<PlannedMove>& moves,
                                   const SeparationTerms& terms = {});

}  // namespace millrace::cli
