// tools/cli/plans/plan_stop.cc: what is under way goes back, and what must not go back goes on.
#include "cli/plans/plan_stop.h"

#include <fmt/core.h>

#include <algorithm>

#include "cli/plans/plan_file.h"
#include "cli/plans/plan_loop.h"
#include "cli/report.h"
#include "cli/text/output.h"

namespace millrace::cli {

Stopped judge_stop(Client& client, const StoredPlan& plan, bool force) {
    plans::ViewScope scope;
    for (const PlannedMove& move : plan.moves) {
        scope.partitions.insert(move.partition);
        scope.topics.insert(move.partition.topic);
    }
    return plans::judge_stop(plan, read_view(client, scope), force);
}

void refuse_over(const StoredPlan& plan) {
    if (!is_over(plan.phase)) return;
    throw Failure{kConflict, fmt::format("plan {} has already ended ({})", plan.id, phase_name(plan.phase)),
                  "Check its state: millrace reassign-partitions status " + plan.id};
}

void refuse_driven(const StoredPlan& plan) {
    if (!is_driven(plan)) return;
    throw Failure{kConflict, fmt::format("plan {} is already being run by {}", plan.id, plan.driver),
                  "Follow its progress: millrace reassign-partitions status --watch"};
}

StoredPlan take_over(PlanStore& store, const std::string& id, const std::string& user) {
    return store.update(id, [&user](StoredPlan& plan) {
        refuse_over(plan);
        plan.driver = driver_name();
        plan.by = user;
        plan.beat_ms = now_ms();
    });
}

Stopped stop_plan(Client& client, PlanStore& store, StoredPlan& plan, PlanPhase phase,
                  const std::string& note, bool force) {
    plans::Executor executor = make_executor(plan, plans::Claim::Own);
    executor.stop(phase, note, force);
    const plans::Ending ending = run_to_end(client, store, executor);
    if (ending == plans::Ending::Failed) throw failure_of(executor);
    if (ending != plans::Ending::Stopped)
        throw Failure{kConflict, fmt::format("another command has taken over {}", plan.id),
                      "Check its state: millrace reassign-partitions status " + plan.id};
    if (executor.refusal()) print_missing_acl(executor.refusal()->error_code);
    plan = executor.plan();
    return executor.stopped();
}

std::string throttles_text(const StoredPlan& plan) {
    if (plan.throttles.empty()) return "throttles are removed";
    std::set<std::string> names;
    for (const OwnThrottle& one : plan.throttles) {
        if (one.type == kBrokerResource) names.insert(one.name);
    }
    std::string brokers;
    for (const std::string& name : names)
        brokers += (brokers.empty() ? "" : ", ") + name;
    return fmt::format("throttles remain on {} until the cluster removes them",
                       names.empty() ? "topics" : counted(static_cast<int64_t>(names.size()),
                                                          "broker") + " (" + brokers + ")");
}

void check_stopped(const StoredPlan& plan, const Stopped& stopped) {
    if (stopped.bound.empty()) return;
    const auto is_bound_repair = [&](const PlannedMove& move) {
        return move.replaces && std::ranges::count(stopped.bound, move.partition) > 0;
    };
    if (plan.origin == plans::PlanOrigin::Balancer && std::ranges::any_of(plan.moves, is_bound_repair)) {
        throw Failure{kFailed,
                      fmt::format("cannot cancel the repair of {}: that would remove an in-sync replica or leave "
                                  "another replication factor", some_names(stopped.bound)),
                      "Wait for it to finish. Check it: millrace reassign-partitions status " + plan.id};
    }
    throw Failure{
        kFailed,
        fmt::format("cannot cancel {} of {}: too few of the original replicas are in sync; {}: {}",
                    counted(static_cast<int64_t>(stopped.bound.size()), "reassignment"), plan.id,
                    stopped.bound.size() == 1 ? "it continues" : "they continue", some_names(stopped.bound)),
        fmt::format("Start the brokers that are down. If one original replica is in sync, you can cancel anyway: "
                    "millrace reassign-partitions cancel {} --force",
                    plan.id)};
}

}  // namespace millrace::cli
