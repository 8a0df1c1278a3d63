// tools/cli/plans/separation_change.h: what `rebalance-rackaware --check` finds before and after
// some moves. Pure.
#pragma once

#include <map>
#include <optional>
#include <string>
#include <vector>

#include "cli/plans/plan_state.h"
#include "cli/text/output.h"
#include "millrace/placement/planner.h"

namespace millrace::cli {

/// min.insync.replicas by topic. It is unknown for a topic that is missing.
using MinIsrByTopic = std::map<std::string, int32_t>;

/// What a command changes besides the replicas, and how separation is judged.
struct SeparationTerms {
    int32_t cordoned = -1;    // a broker that the command cordons
    int32_t uncordoned = -1;  // a broker whose cordon it takes back
    std::vector<std::string> soft_axes{};
    MinIsrByTopic min_isr{};
    std::vector<std::string> topics{};  // those that are counted; empty: all
    bool exclude_internal = false;
};

struct SeparationChange {
    /// Partitions that are not rack-safe. Nothing where the planner cannot tell.
    std::optional<int64_t> before;
    std::optional<int64_t> after;
    std::vector<TopicPartition> lost;  // rack-safe before, and not after
    std::string unknown;               // why a count is missing
    bool has_racks = false;
    /// Sentences on `lost`, and on partitions to which the loss of a domain would do more harm than
    /// before. Such a partition is still rack-safe if its last other domain is drained.
    std::vector<std::string> warnings;

    std::string warnings_text() const;
    /// Adds the field "warnings" to a JSON object, if there are any.
    std::string with_warnings(std::string json) const;
    /// Lines for people; none on a cluster without racks.
    std::string text() const;
    /// The fields "violations_before", "violations_after", "loses_separation" and "warnings".
    Json json() const;
};

SeparationChange separation_change(const placement::Snapshot& cluster,
                                   const std::vector<PlannedMove>& moves,
                                   const SeparationTerms& terms = {});

struct PlanVerdict {
    SeparationChange separation;
    /// For --check: a partition is to move, or is skipped although it needs to.
    bool pending = false;
};

/// The planner counts what is left to do for its request, as if the brokers that it empties were
/// gone. This puts the counts of a plain --check into the summary. The planner's count remains
/// where
/// --check has none, because a broker's domain is unknown.
PlanVerdict judge_plan(const placement::Snapshot& cluster, const placement::Request& request,
                       placement::Plan& plan, MinIsrByTopic min_isr = {}, int32_t cordoned = -1);

}  // namespace millrace::cli
