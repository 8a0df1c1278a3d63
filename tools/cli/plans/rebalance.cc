// tools/cli/plans/rebalance.cc: `rebalance-rackaware plan`: a plan from a snapshot, without a
// cluster.
#include <fmt/core.h>

#include <iostream>

#include "cli/plans/plan_output.h"
#include "cli/plans/plan_request.h"
#include "cli/plans/rebalance.h"
#include "cli/text/text_file.h"
#include "millrace/placement/selected_topics.h"

namespace millrace::cli {
namespace {

constexpr size_t kMaxSnapshotBytes = size_t{2} << 30;

std::string read_all(const std::string& path) {
    LoadedText loaded = load_text(path, kMaxSnapshotBytes);
    if (loaded.problem.empty()) return std::move(loaded.text);
    throw bad_plan_input("no-file", loaded.problem,
                         "Pass a snapshot file to --cluster. Create one: millrace cluster snapshot");
}

void plan(Context& context, const std::string& cluster, const PlanOptions& options) {
    const placement::Request request = request_of(options);
    const placement::Snapshot snapshot = snapshot_of(read_all(cluster), cluster);
    placement::Outcome outcome = placement::plan_selected_topics(snapshot, request);
    if (outcome.refusal) throw failure_of(*outcome.refusal);
    const PlanVerdict verdict = judge_plan(snapshot, request, outcome.plan);
    std::cout << (context.json() ? verdict.separation.with_warnings(plan_json(outcome.plan))
                                 : plan_text(outcome.plan) + verdict.separation.warnings_text());
    if (options.check && verdict.pending) context.exit_code = kPending;
}

}  // namespace

std::string rebalance_usage_json(const std::string& message) {
    return refusal_json({true, "usage", message, {}, 0});
}

void add_rebalance(Command root, Context& context) {
    Command group = root.add_subcommand(
        "rebalance-rackaware", "Spread replicas across fault and update domains, or change the replication factor");
    group->require_subcommand(-1);
    add_rebalance_live(*group, context);
    Command command = group->add_subcommand("plan",
                                            "Create a plan from a snapshot file, without connecting to a cluster");
    auto options = std::make_shared<PlanOptions>();
    auto cluster = std::make_shared<std::string>();
    command->add_option("--cluster", *cluster, "JSON file from millrace cluster snapshot, or - for standard input")
        ->required();
    add_plan_options(*command, *options);
    add_output_option(*command, context);
    command->callback([&context, options, cluster] { plan(context, *cluster, *options); });
}

}  // namespace millrace::cli
