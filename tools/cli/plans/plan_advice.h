// tools/cli/plans/plan_advice.h: what to do about a plan that is refused or leaves work undone.
//
// `broker drain`, `rebalance-rackaware` and `reassign-partitions plan` all print these texts. So a
// text names a whole command, or an option that all of them have.
#pragma once

#include <set>
#include <string>

#include "cli/client/client.h"
#include "millrace/placement/planner.h"

namespace millrace::cli {

/// Pure. Empty where the cluster's state adds nothing to the fix of the rule.
std::string fix_of_refusal(const placement::Refusal& refusal, const placement::Snapshot& cluster,
                           const placement::Request& request);

/// Pure. A line for each broker that is down and keeps replicas, is in maintenance or is cordoned.
std::string broker_notes(const placement::Snapshot& cluster, const placement::Plan& plan,
                         const placement::Request& request, const std::set<int32_t>& maintenance);

/// Pure. A line for each broker that --away-from empties and that has no cordon.
std::string refill_note(const placement::Snapshot& cluster, const placement::Request& request);

/// A line that says so if ACLs may hide topics from the user; else empty.
std::string hidden_topics_note(Client& client);
/// Adds "unknown":["topics"] to a JSON object in that case.
std::string with_hidden_topics(Client& client, std::string json);

}  // namespace millrace::cli
