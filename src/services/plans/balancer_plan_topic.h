// src/services/plans/balancer_plan_topic.h: keeps the plan topic usable when brokers are lost.
//
// No plan runs without that topic, so it is the one partition that a plan cannot always repair.
#pragma once

#include <set>
#include <vector>

#include "millrace/balancer/balancer.h"
#include "millrace/services/service.h"
#include "services/plans/balancer_report.h"

namespace millrace::services {

/// Turns a balanced decision into a plan that adds replicas to the plan topic, if the topic was
/// created in a smaller cluster. Pure.
void grow_plan_topic(const balancer::Input& input, balancer::Decision& decision);

/// The brokers whose replica of the plan topic is in a full directory. Such a replica stays in the
/// ISR while min.insync.replicas needs it, and then no write to the topic succeeds.
std::set<NodeId> full_plan_replicas(const LoadReports& reports);

/// What a repair starts while the plan topic takes no writes: that topic's own move, so that a
/// throttled plan can do the rest. If the topic cannot be repaired, the first wave. Pure.
std::vector<plans::PlannedMove> moves_without_plan(const std::vector<plans::PlannedMove>& repair);

/// Sends the move's requests once. The next decision sees the result, and repeats what failed.
/// REQUIRES: the move starts from the shard's image.
void start_without_plan(const ServiceContext& context, const plans::PlannedMove& move);

}  // namespace millrace::services
