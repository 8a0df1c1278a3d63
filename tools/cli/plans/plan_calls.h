// tools/cli/plans/plan_calls.h: the command line's side of the calls in plans/plan_grant.h.
#pragma once

#include <optional>
#include <string>

#include "cli/plans/plan_store.h"
#include "millrace/plans/plan_grant.h"
#include "millrace/wire/service_call.h"

namespace millrace::cli {

/// For StoredPlan::by: the Kafka principal of an authenticated user, or else "user@host".
std::string acting_user(Client& client);

/// Waits until the balancer runs no plan that is in the way of these moves. A repair of other
/// partitions goes on, unless it adds replicas to the broker `drained`. True if a plan was stopped.
bool stop_balancer_plan(Client& client, PlanStore& store, const std::vector<PlannedMove>& moves,
                        int32_t drained = -1);

/// Nothing if the leader of the plan topic does not have the call. REQUEST_TIMED_OUT if no leader
/// has decided in time.
std::optional<wire::ServiceResponse> submit_plan(Client& client, const StoredPlan& plan);

/// Nothing if the leader of the plan topic does not respond or has not run this plan.
std::optional<plans::RunReport> read_run_report(Client& client, const std::string& id);

}  // namespace millrace::cli
