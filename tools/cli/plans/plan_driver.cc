// tools/cli/plans/plan_driver.cc: runs a stored plan in this process, with plans::Executor.
#include "cli/plans/plan_driver.h"

#include <fmt/core.h>

#include <algorithm>
#include <iostream>
#include <utility>

#include "cli/advice.h"
#include "cli/interrupt.h"
#include "cli/plans/plan_checks.h"
#include "cli/plans/plan_cure.h"
#include "cli/plans/plan_loop.h"
#include "cli/report.h"
#include "cli/text/output.h"
#include "millrace/plans/plan_grant.h"

namespace millrace::cli {
namespace {

/// One process, one plan.
bool announces = false;

class Driver {
  public:
    Driver(Client& client, PlanStore& store, const StoredPlan& plan, int wait_ms)
        : client_(client),
          store_(store),
          executor_(make_executor(
              plan, plan.driver == driver_name() ? plans::Claim::Own : plans::Claim::Resume)) {
        if (wait_ms > 0) end_ms_ = now_ms() + wait_ms;
    }

    StoredPlan run() {
        const InterruptGuard guard;
        LoopOptions options;
        options.each_turn = [this] { each_turn(); };
        options.say = [this](const std::string& line) { printer_.say(line); };
        plans::Ending ending = plans::Ending::Failed;
        try {
            ending = run_to_end(client_, store_, executor_, options);
        } catch (const Failure& failure) {
            printer_.end();
            give_up(failure);
            throw;
        }
        printer_.end();
        report(ending);
        return executor_.plan();
    }

  private:
    void each_turn() {
        if (interrupted() && !std::exchange(stopping_, true))
            executor_.stop(PlanPhase::Paused, "interrupted by " + who_am_i(), false);
        if (!executor_.claimed()) return;
        if (!std::exchange(announced_, true)) announce(executor_.plan());
        if (stopping_) return;
        if (end_ms_ && now_ms() >= *end_ms_) executor_.leave();
        printer_.show(client_, executor_.plan());
    }

    void report(plans::Ending ending) {
        const StoredPlan& plan = executor_.plan();
        const auto& refusal = executor_.refusal();
        if (refusal && ending != plans::Ending::Failed) print_missing_acl(refusal->error_code);
        switch (ending) {
            case plans::Ending::Finished:
                if (plan.phase != PlanPhase::Paused || plan.incomplete) return;
                std::cerr << advised(fmt::format(
                    "{}; to continue: millrace reassign-partitions resume {}\n", plan.note,
                    plan.id));
                return;
            case plans::Ending::Stopped:
                check_stopped(plan, executor_.stopped());
                throw Failure{kInterrupted,
                              "interrupted: reassignments in progress were cancelled, " +
                                  throttles_text(plan),
                              "Resume the plan: millrace reassign-partitions resume " + plan.id};
            case plans::Ending::Left:
                std::cerr << advised(fmt::format(
                    "stopped waiting; reassignments in progress continue. To finish the plan: "
                    "millrace reassign-partitions resume {}\n",
                    plan.id));
                return;
            case plans::Ending::Failed: throw failure_of(executor_);
            case plans::Ending::TakenAway:
                std::cerr << fmt::format("stopped: {} by {}\n", phase_name(plan.phase), plan.by);
                return;
            case plans::Ending::NotClaimed: break;
        }
        refuse_over(plan);
        refuse_driven(plan);
        throw Failure{kConflict, fmt::format("plan {} is being changed by other commands", plan.id),
                      "Try again."};
    }

    /// Pauses the plan if the cluster still responds.
    void give_up(const Failure& failure) {
        if (!executor_.claimed() && executor_.plan().driver != driver_name()) return;
        try {
            client_.forget_connections();
            executor_.fail(failure.error);
            LoopOptions once;
            once.patient = false;
            run_to_end(client_, store_, executor_, once);
        } catch (const Failure&) {
            std::cerr << advised(fmt::format(
                "the cluster does not respond; it will remove the throttles of {0} automatically. "
                "To continue: millrace reassign-partitions resume {0}\n",
                executor_.plan().id));
        }
    }

    Client& client_;
    PlanStore& store_;
    plans::Executor executor_;
    ProgressPrinter printer_;
    std::optional<int64_t> end_ms_;
    bool announced_ = false;
    bool stopping_ = false;
};

}  // namespace

void check_nothing_runs(Client& client, PlanStore& store, bool additional) {
    store.refresh();
    // A user's plan runs beside a repair.
    auto conflict =
        start_conflict(store.plans(), list_reassignments(client), additional, plans::is_repair);
    if (conflict) throw *std::move(conflict);
}

StoredPlan drive(Client& client, PlanStore& store, StoredPlan plan, int wait_ms) {
    plan = Driver(client, store, plan, wait_ms).run();
    return plan;
}

void check_complete(const StoredPlan& plan) {
    if (!plan.incomplete || plan.skipped.count == 0) return;
    const std::string cure = cure_of(plan.skipped, is_over(plan.phase) ? "" : plan.id);
    const bool all_changed = std::ranges::all_of(plan.skipped.named, [](const auto& one) {
        return one.second.starts_with("somebody else has reassigned") ||
               one.second.starts_with("the topic was deleted");
    });
    if (all_changed) {
        throw Failure{
            kConflict,
            fmt::format("skipped {}; {}", plan.skipped.text(), throttles_text(plan)),
            is_over(plan.phase)
                ? cure
                : fmt::format("Keep the new replicas and end the plan: millrace reassign-partitions "
                              "cancel {0}; or move them as planned: millrace reassign-partitions "
                              "resume {0} --force",
                              plan.id)};
    }
    throw Failure{
        kFailed,
        fmt::format("cannot reassign {}; these reassignments were cancelled, {}",
                    plan.skipped.text(), throttles_text(plan)),
        is_over(plan.phase)
            ? cure
            : cure_and_then(cure, fmt::format("run: millrace reassign-partitions resume {0}; or: "
                                              "millrace reassign-partitions cancel {0}",
                                              plan.id))};
}

void announce(const StoredPlan& plan) {
    if (announces) std::cout << plan_state_json(plan, "ReassignmentBegun") << std::endl;
}

std::string plan_state_json(const StoredPlan& plan, const char* kind) {
    const Json json = {{"apiVersion", "v1"},
                       {"kind", kind},
                       {"id", plan.id},
                       {"state", phase_name(plan.phase)},
                       {"throttle", plan.throttle}};
    return json.dump();
}

void add_announce(Command command) {
    command.add_flag("--announce", announces, "Also print the plan's state as JSON when it starts");
}

}  // namespace millrace::cli
