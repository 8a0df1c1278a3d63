// src/services/balancer_plan_topic.h: keeps the plan topic usable when brokers are lost.
//
// No plan runs without that topic, so it is the one partition that a plan cannot always repair.
#pragma once

#include <set>
#include <vector>

#include "millrace/balancer/balancer.h"
#include "services/balancer_report.h"

namespace millrace::control {
class ControllerLink;
}

namespace millrace::services {

/// Turns a balanced decision into a plan that adds replicas to the plan topic, if the topic was
/// created in a smaller cluster. Pure.
void grow_plan_topic(const balancer::Input& input, balancer::Decision& decision);

/// The brokers whose replica of the plan topic is in a full directory. Such a replica stays in the
/// ISR while min.insync.replicas needs it, and then no write to the topic succeeds.
std::set<NodeId> full_plan_replicas(const LoadReports& reports);

/// Sends the move of the plan topic to the controller, without a plan. False if there is none.
bool reassign_plan_topic(control::ControllerLink& controller,
                         const std::vector<plans::PlannedMove>& moves);

}  // namespace millrace::services
