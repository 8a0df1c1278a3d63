// tools/cli/plans/plan_checks.h: the checks before a plan starts.
//
// They change nothing. A command makes them before it asks for confirmation, and its dry run ends
// there. A new check belongs here, so that both have it.
#pragma once

#include <map>
#include <optional>
#include <string>
#include <vector>

#include "cli/plans/plan_store.h"
#include "millrace/placement/snapshot.h"

namespace millrace::cli {

struct StartRequest {
    int64_t throttle = 0;
    bool additional = false;
    bool changes_cordon = false;
};

/// A Failure if the user lacks an ACL, another plan or reassignment is in the way, or the throttle
/// is too low for the write rates, which takes two seconds to measure. Warns on standard error
/// about new replicas on brokers in maintenance.
void check_start(Client& client, const placement::Snapshot& cluster,
                 const std::vector<PlannedMove>& moves, const StartRequest& request);
/// For commands that only plan: prints what check_start() would refuse as a warning.
void warn_of_refused_start(Client& client, const placement::Snapshot& cluster,
                           const std::vector<PlannedMove>& moves);

bool is_balancer_plan(const StoredPlan& plan);
/// Why a user's plan cannot start. An `ignored` plan and its reassignments are no reason: a plan of
/// the balancer yields, or runs beside it.
std::optional<Failure> start_conflict(const std::map<std::string, StoredPlan>& plans,
                                      std::map<TopicPartition, OngoingReassignment> ongoing,
                                      bool additional,
                                      bool (*ignored)(const StoredPlan&) = is_balancer_plan);

/// Pure. The failure with which a plan would end, because some of its partitions cannot move now.
/// The plan still moves the others. `uncordoned` is a broker whose cordon the command takes back.
std::optional<Failure> blocked_moves(const placement::Snapshot& cluster,
                                     const std::vector<PlannedMove>& moves,
                                     int32_t uncordoned = -1);

}  // namespace millrace::cli
