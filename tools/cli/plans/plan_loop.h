// tools/cli/plans/plan_loop.h: the blocking driver of plans::Executor.
//
// It reads the plan topic and the cluster, and sends what the executor asks for. It decides nothing
// about the plan.
#pragma once

#include <functional>

#include "cli/plans/plan_store.h"
#include "millrace/plans/executor.h"

namespace millrace::cli {

/// An executor with the name and the patience of this process.
plans::Executor make_executor(const StoredPlan& plan, plans::Claim claim);
/// What `scope` asks for. A broker that does not respond is not `configurable`.
plans::ClusterView read_view(Client& client, const plans::ViewScope& scope);

struct LoopOptions {
    /// Whether to try again when no broker responds. Ctrl-C ends the attempts.
    bool patient = true;
    /// Runs before every step. It may give the executor an order.
    std::function<void()> each_turn{};
    /// Prints a line of the executor. Without it, the line goes to standard error.
    std::function<void(const std::string&)> say{};
};
/// Steps the executor until it has ended. Throws when the cluster cannot be read or written.
plans::Ending run_to_end(Client& client, PlanStore& store, plans::Executor& executor,
                         const LoopOptions& options = {});
/// Watches these reassignments for a few seconds. Returns those that make no progress.
plans::Reasons survey_stalls(Client& client,
                             const std::map<TopicPartition, OngoingReassignment>& ongoing);
/// The error of an executor that has ended as Failed.
Failure failure_of(const plans::Executor& executor);

}  // namespace millrace::cli
