// tools/cli/plans/rebalance.h: planning and carrying out against a live cluster, shared by two
// commands.
#pragma once

#include <functional>

#include "cli/plans/plan_driver.h"
#include "cli/plans/plan_file.h"
#include "cli/plans/plan_follow.h"
#include "cli/plans/plan_request.h"
#include "cli/plans/separation_change.h"

namespace millrace::cli {

/// `reassign-partitions` and its commands.
void add_reassign(Command root, Context& context);
/// `rebalance-rackaware` without a command behind it.
void add_rebalance_live(Command group, Context& context);

/// The cluster as the planner sees it. A Failure when a broker that is up does not answer: a plan
/// from half the sizes would be wrong. With a window of seconds the write rates are measured.
placement::Snapshot live_snapshot(Client& client, int32_t rate_window = 0, MinIsrByTopic* min_isr = nullptr);

/// Copies that are being added do not count yet: one that never arrives must not raise the number
/// of copies.
void leave_out_adding(placement::Snapshot& snapshot,
                      const std::map<TopicPartition, OngoingReassignment>& ongoing);

/// What is left to do of a file's rows, including moves between the log directories of a broker.
/// Reassignments of the balancer that are in progress count as reverted.
std::vector<PlannedMove> live_moves(Client& client, const std::vector<FileMove>& rows, const MoveRules& rules);

inline constexpr const char* kCheckSavesNoPlan = "\nto save this plan, run the same command without --check\n";

struct LivePlan {
    placement::Snapshot snapshot;
    placement::Plan plan;
    std::string notes;  // for people: brokers that are down, cordoned or in maintenance; hidden topics
    PlanVerdict verdict;
};
/// The cluster as it is, planned. `dead_hosts` are looked up among the brokers.
/// `cordoned` is a broker that the command cordons.
LivePlan plan_live(Client& client, const PlanOptions& options,
                   const std::vector<std::string>& dead_hosts, int32_t rate_window = 0, int32_t cordoned = -1);
/// The plan with its warnings, for -o json.
std::string live_plan_json(const LivePlan& live);
/// The plan for people, with the time it takes at that rate; for programs the plan itself.
std::string live_plan_text(const LivePlan& live, int64_t bytes_per_second);
/// What the commands that only plan print behind it: why it could not start now, or would not last.
void print_plan_warnings(Client& client, const LivePlan& live, const PlanOptions& options);
/// " --allow-fewer-replicas" if the plan needs that option to start; else empty.
std::string options_to_start(const placement::Plan& plan);

struct Execution {
    int64_t throttle = 0;  // bytes per second and broker; 0 for none
    bool additional = false;
    std::string undo_of;
    std::string undo_file;  // where to write `undo`; empty for nowhere
    std::string undo;
    int32_t cordon = -1;    // a broker that is to take no new copies from now on
    Following following;
    /// Gives the moves again, after a plan of the balancer was stopped for them.
    std::function<std::vector<PlannedMove>()> replan;
};
/// Keeps the moves in the cluster as a plan and carries it out; returns it as it ended. Prints the
/// sentence that wrappers of Kafka's tool look for, always in the plural.
/// REQUIRES: check_start() of plan_checks.h has passed.
StoredPlan run_moves(const Context& context, Client& client, std::vector<PlannedMove> moves,
                     const Execution& how);
/// The same where there is something to move, and how it ended. Returns the exit code.
int execute_moves(const Context& context, Client& client, std::vector<PlannedMove> moves,
                  const Execution& how);
/// Says how a plan ended; the exit code that goes with it.
int report_end(const Context& context, Client& client, const StoredPlan& plan);
/// Continues a plan that is paused or interrupted, or follows one that the cluster runs.
StoredPlan resume_plan(Client& client, PlanStore& store, const std::string& id, const Following& how);

/// "50MB/s" or a Failure that names the option.
int64_t rate_option(const char* option, const std::string& text);
/// What producers write to these partitions per second, by two looks at their leaders.
std::map<TopicPartition, int64_t> measure_write_rates(Client& client,
                                                      const std::vector<PlannedMove>& moves);
/// A Failure with the figure that would do when moves could never catch up.
void check_throttle(const std::vector<PlannedMove>& moves, int64_t throttle,
                    const std::map<TopicPartition, int64_t>& write_rates);

/// The state of moves in Kafka's words, violations left, and throttles that a dead driver left
/// behind cleared. kUnhealthy when something is not as planned; violations that cannot be told, as
/// without racks, count as none.
int verify_moves(const Context& context, Client& client, const std::vector<PlannedMove>& moves);

}  // namespace millrace::cli
