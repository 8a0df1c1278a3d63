// tools/cli/plans/reassign_commands.cc: `reassign-partitions plan, apply, list, status, verify,
// pause, resume, cancel, throttle, rollback`.
#include <fmt/core.h>
#include <poll.h>
#include <unistd.h>

#include <iostream>
#include <limits>

#include "cli/advice.h"
#include "cli/cluster/cluster_state.h"
#include "cli/interrupt.h"
#include "cli/plans/cordon.h"
#include "cli/plans/plan_advice.h"
#include "cli/plans/plan_calls.h"
#include "cli/plans/plan_checks.h"
#include "cli/plans/plan_list.h"
#include "cli/plans/plan_output.h"
#include "cli/plans/plan_throttle.h"
#include "cli/plans/plan_topic.h"
#include "cli/plans/rebalance.h"
#include "cli/plans/separation_change.h"
#include "cli/scripts/shim_reassign_text.h"
#include "cli/text/output.h"
#include "cli/text/progress.h"
#include "cli/text/standard_output.h"
#include "cli/text/text_file.h"

namespace millrace::cli {
namespace {

struct Options {
    PlanOptions plan;
    std::string id;  // of a plan, or the file to apply
    std::string file;  // empty: no --out
    std::string throttle;
    bool watch = false;
    int watch_ms = 2'000;
    int32_t wave = -1;  // all
    MoveRules rules;
    bool additional = false;
    bool dry_run = false;
    Following following;
};

// A living driver looks for orders every second; by then a dead one is known as such.
constexpr int64_t kRateMs = StoredPlan::kStaleMs + 10'000;
constexpr int kRatePollMs = 200;

Command add_command(Command group, Context& context, const char* name, const char* help) {
    Command command = group.add_subcommand(name, help);
    add_connection_options(*command, context);
    return command;
}

void add_id(Command command, Options& options, const char* otherwise) {
    command.add_option("id", options.id, fmt::format("Plan id (default: {})", otherwise));
}
constexpr const char* kNewest = "the newest plan";
constexpr const char* kUnfinished = "the newest unfinished plan";

void plan(Context& context, const Options& options) {
    Client client(context);
    const int64_t throttle =
        options.throttle.empty() ? 0 : rate_option("--throttle", options.throttle);
    const LivePlan live = plan_live(client, options.plan, {});
    if (options.plan.check && live.verdict.pending) context.exit_code = kPending;
    const bool saves = !options.plan.check || !options.file.empty();
    const std::string file = options.file.empty() ? kPlanFileName : options.file;
    if (saves) write_text_file(file, plan_json(live.plan));
    if (context.json()) {
        std::cout << with_hidden_topics(client, live_plan_json(live));
        return;
    }
    std::cout << live_plan_text(live, throttle);
    if (live.plan.changes.empty()) return;
    print_plan_warnings(client, live, options.plan);
    if (!saves) {
        std::cout << kCheckSavesNoPlan;
        return;
    }
    std::cout << advised(fmt::format("\nrun it    millrace reassign-partitions apply {}{}{}\n",
                                     shell_word(file), options_to_start(live.plan),
                                     throttle == 0 ? "" : " --throttle " + shell_word(options.throttle)));
}

/// All that `apply` and `rollback` do before they ask: the checks, and what the moves mean for the
/// separation. A dry run prints the moves, and fails where the real run would.
/// `uncordoned` is a broker whose cordon the command takes back.
void review_moves(const Context& context, Client& client, const Options& options,
                  const std::vector<PlannedMove>& moves, const StartRequest& start, int32_t uncordoned = -1) {
    SeparationTerms terms{-1, uncordoned};
    placement::Snapshot cluster = live_snapshot(client, 0, &terms.min_isr);
    leave_out_adding(cluster, list_reassignments(client));
    const SeparationChange separation = separation_change(cluster, moves, terms);
    const std::string remarks = separation.text() + (separation.has_racks ? hidden_topics_note(client) : "");
    if (options.dry_run && !context.json()) {
        std::cout << (moves.empty() ? "nothing to move: all partitions already match the plan\n" : moves_text(moves))
                  << remarks << std::flush;
    }
    if (!moves.empty()) {
        check_start(client, cluster, moves, start);
        check_plan_topic(client, cluster, -1, options.dry_run);
    }
    const std::optional<Failure> blocked = blocked_moves(cluster, moves, uncordoned);
    if (options.dry_run && context.json()) {
        Json json = Json::parse(moves_json(moves));
        json.update(separation.json());
        std::cout << with_hidden_topics(client, json.dump()) << '\n';
    }
    if (options.dry_run && blocked) throw Failure(*blocked);
    if (options.dry_run || context.json() || moves.empty()) return;
    std::cerr << remarks << (blocked ? "warning: " + blocked->error + "\n" : "");
}

void apply(Context& context, const Options& options) {
    const int64_t throttle =
        options.throttle.empty() ? 0 : rate_option("--throttle", options.throttle);
    const auto rows = read_plan_file(options.id, read_text_file(options.id));
    Client client(context);
    Execution how;
    how.replan = [&] { return live_moves(client, rows, options.rules); };
    auto moves = how.replan();
    int64_t copies = 0;
    int64_t bytes = 0;
    for (const PlannedMove& move : moves) {
        copies += static_cast<int64_t>(move.adding().size());
        bytes += move.bytes * static_cast<int64_t>(move.adding().size());
    }
    review_moves(context, client, options, moves, {throttle, options.additional});
    if (options.dry_run) return;
    if (!moves.empty())
        confirm(context,
                fmt::format("reassign {} ({} new replicas, {} to copy, {})?",
                            counted(static_cast<int64_t>(moves.size()), "partition"),
                            grouped(copies), bytes == 0 ? "0 bytes" : bytes_text(bytes),
                            throttle == 0 ? "no throttle" : "throttle " + rate_text(throttle)));
    how.throttle = throttle;
    how.following = options.following;
    how.additional = options.additional;
    context.exit_code = execute_moves(context, client, std::move(moves), how);
}

std::string status_of(const Context& context, Client& client, const StoredPlan& plan,
                      StallWatch& stalls) {
    const PlanView view = look_at(client, plan.moves);
    PlanProgress progress = progress_of(plan, view, copied_bytes(client, plan, view));
    stalls.mark(progress, now_ms());
    return context.json() ? progress_json(plan, progress, now_ms()) + "\n"
                          : advised(progress_text(plan, progress, now_ms()));
}

/// Redraws on a terminal, prints what changed elsewhere, until the plan is over.
void watch(const Context& context, Client& client, PlanStore& store, StoredPlan plan,
           int pause_ms) {
    InterruptGuard guard;
    const bool terminal = isatty(STDOUT_FILENO) != 0 && !context.json();
    StallWatch stalls;
    size_t lines = 0;
    std::string last;
    while (!interrupted()) {
        look_for_reader();
        client.renew();
        const std::string text = status_of(context, client, plan, stalls);
        if (terminal && lines > 0) write_unescaped(std::cout, fmt::format("\033[{}A\033[J", lines));
        if (text != last) std::cout << text << std::flush;
        lines = static_cast<size_t>(std::count(text.begin(), text.end(), '\n'));
        if (!terminal) last = text;
        if (is_over(plan.phase) || plan.phase == PlanPhase::Paused) return;
        ::poll(nullptr, 0, pause_ms);
        client.renew();
        plan = store.find(plan.id);
    }
}

void status(Context& context, const Options& options) {
    Client client(context);
    PlanStore store(client);
    store.refresh();
    if (choose_plan(store.plans(), "") == nullptr && options.id.empty()) {
        // Nothing of ours; what others started is worth a word.
        std::cout << (context.json() ? R"({"apiVersion":"v1","kind":"Reassignment","items":[]})"
                                     : ongoing_text(list_reassignments(client)))
                  << '\n';
        return;
    }
    const StoredPlan plan = store.find(options.id);
    if (options.id.empty()) std::cerr << advised(others_text(store.plans(), plan));
    if (!options.watch) {
        StallWatch once;
        std::cout << status_of(context, client, plan, once);
        return;
    }
    watch(context, client, store, plan, options.watch_ms);
}

void list(Context& context, const Options&) {
    Client client(context);
    PlanStore store(client);
    store.refresh();
    if (context.json())
        print_items("ReassignmentList", plans_json(store.plans(), now_ms()));
    else if (choose_plan(store.plans(), "") != nullptr)
        std::cout << plans_text(store.plans(), now_ms());
    else
        std::cout << "this cluster has no reassignment plans\n"
                  << ongoing_text(list_reassignments(client)) << '\n';
}

void verify(Context& context, const Options& options) {
    Client client(context);
    PlanStore store(client);
    auto moves = store.find(options.id).moves;
    if (options.wave >= 0)
        std::erase_if(moves, [&](const PlannedMove& move) { return move.wave != options.wave; });
    context.exit_code = verify_moves(context, client, moves);
    if (!context.json()) std::cerr << hidden_topics_note(client);
}

StoredPlan unfinished(PlanStore& store, const std::string& id) {
    StoredPlan plan = store.find_unfinished(id);
    refuse_over(plan);
    return plan;
}

/// What a command did to a plan: a sentence, or its new state.
void say(const Context& context, const StoredPlan& plan, const std::string& text) {
    std::cout << (context.json() ? plan_state_json(plan) : advised(text)) << '\n';
}

void pause(Context& context, const Options& options) {
    Client client(context);
    PlanStore store(client);
    StoredPlan plan = unfinished(store, options.id);
    const std::string user = acting_user(client);
    if (plan.phase == PlanPhase::Running && is_driven(plan)) {
        plan = store.update(plan.id, [&user](StoredPlan& now) {
            refuse_over(now);
            if (now.phase != PlanPhase::Running) return;
            now.phase = PlanPhase::Pausing;
            now.by = user;
        });
    }
    if (plan.phase == PlanPhase::Paused) {
        say(context, plan, plan.id + " is already paused");
    } else if (is_driven(plan)) {
        const char* when = plan.wave_started_ms == 0 ? "before wave {} of {} begins"
                                                     : "when wave {} of {} is done";
        say(context, plan,
            plan.id + " pauses " + fmt::format(fmt::runtime(when), plan.wave + 1, plan.waves()));
    } else {
        plan = take_over(store, plan.id, user);
        const Stopped stopped = stop_plan(client, store, plan, PlanPhase::Paused, "paused by " + user, false);
        say(context, plan,
            plan.id + " is paused; no command was running it, so its reassignments in progress were cancelled");
        check_stopped(plan, stopped);
    }
}

void resume(Context& context, const Options& options) {
    Client client(context);
    PlanStore store(client);
    const StoredPlan plan = unfinished(store, options.id);
    Following following = options.following;
    following.force = options.rules.force;
    context.exit_code = report_end(context, client, resume_plan(client, store, plan.id, following));
}

std::string names_or_none(const std::vector<TopicPartition>& partitions) {
    return partitions.empty() ? "nothing" : some_names(partitions);
}

void show_stop(const Context& context, const StoredPlan& plan, const Stopped& would) {
    if (context.json()) {
        Json json = {{"apiVersion", "v1"}, {"kind", "Reassignment"}, {"id", plan.id},
                     {"dryRun", true},     {"back", Json::array()},  {"goes_on", Json::array()}};
        for (const TopicPartition& one : would.back)
            json["back"].push_back(one.to_string());
        for (const TopicPartition& one : would.bound)
            json["goes_on"].push_back(one.to_string());
        std::cout << json.dump() << '\n';
        return;
    }
    std::cout << fmt::format("would cancel {}\n", names_or_none(would.back));
    if (!would.bound.empty())
        std::cout << fmt::format("would continue, because too few of the original replicas are in sync: {}\n",
                                 some_names(would.bound));
}

void cancel(Context& context, const Options& options) {
    Client client(context);
    PlanStore store(client);
    StoredPlan plan = unfinished(store, options.id);
    if (options.dry_run) {
        show_stop(context, plan, judge_stop(client, plan, options.rules.force));
        return;
    }
    plan = take_over(store, plan.id, acting_user(client));
    const Stopped stopped = stop_plan(client, store, plan, PlanPhase::Cancelled,
                                      "cancelled by " + plan.by, options.rules.force);
    if (stopped.bound.empty()) {
        say(context, plan,
            fmt::format("{} is cancelled: reassignments in progress are reverted, {}\n"
                        "completed reassignments remain; to undo them: millrace reassign-partitions rollback {}{}",
                        plan.id, throttles_text(plan), plan.id,
                        plan.cordon.broker < 0
                            ? ""
                            : fmt::format("\nbroker {} is still cordoned; to let it accept new replicas: millrace "
                                          "broker undrain {}",
                                          plan.cordon.broker, plan.cordon.broker)));
    } else if (context.json()) {
        say(context, plan, "");
    }
    check_stopped(plan, stopped);
}

/// Whoever works on the plan sets its rate; where nobody does, this command.
void apply_rate(Client& client, PlanStore& store, StoredPlan& plan) {
    const int64_t begin = now_ms();
    const int64_t until = begin + kRateMs;
    ProgressLine progress;
    while (is_driven(plan) && !is_over(plan.phase) && plan.throttle_set != plan.throttle &&
           now_ms() < until) {
        progress.show(fmt::format("waiting for {} to apply the throttle ({} s)",
                                  plan.driver, (now_ms() - begin) / 1'000));
        ::poll(nullptr, 0, kRatePollMs);
        client.renew();
        plan = store.find(plan.id);
    }
    progress.clear();
    if (is_over(plan.phase)) return;
    if (is_driven(plan)) {
        if (plan.throttle_set == plan.throttle) return;
        throw Failure{kNoConnection,
                      fmt::format("{} is running plan {} and has not applied the new throttle yet",
                                  plan.driver, plan.id),
                      "Wait; the new throttle is saved in the plan. Check it: millrace reassign-partitions "
                      "status " + plan.id};
    }
    plan = take_over(store, plan.id, acting_user(client));
    apply_throttle(client, store, plan);
}

void refuse_ungranted_throttle(Client& client, const StoredPlan& plan) {
    const auto report = runs_in_cluster(plan) ? read_run_report(client, plan.id) : std::nullopt;
    if (!report || report->may_throttle) return;
    throw Failure{kDenied,
                  fmt::format("plan {} cannot be throttled: its submitter {} lacks AlterConfigs on the cluster or "
                              "the topics", plan.id, plan.principal),
                  "Pause the plan, set the throttle, and resume it as a user with these ACLs."};
}

void throttle(Context& context, const Options& options) {
    const int64_t rate = rate_option("throttle", options.throttle);
    Client client(context);
    PlanStore store(client);
    StoredPlan plan = unfinished(store, options.id);
    if (rate > 0) {
        refuse_ungranted_throttle(client, plan);
        const PlanView view = look_at(client, plan.moves);
        std::vector<PlannedMove> left;
        for (const PlannedMove& move : plan.moves) {
            if (state_of(move, view) != MoveState::Done) left.push_back(move);
        }
        const auto rates = measure_write_rates(client, left);
        try {
            check_throttle(left, rate, rates);
        } catch (Failure& failure) {  // its fix names an option that this command lacks
            failure.fix = fmt::format("Use a higher throttle: millrace reassign-partitions throttle {} {}",
                                      rate_floor(left, rates).enough, plan.id);
            throw;
        }
    }
    client.renew();
    plan = store.update(plan.id, [rate](StoredPlan& now) {
        refuse_over(now);
        now.throttle = rate;
    });
    apply_rate(client, store, plan);
    say(context, plan,
        is_over(plan.phase) ? fmt::format("{} has already ended ({})", plan.id, phase_name(plan.phase))
        : rate == 0         ? plan.id + ": throttle removed"
                            : fmt::format("{}: throttle {} per broker", plan.id, rate_text(rate)));
}

/// A drain undone: the broker takes copies again, those that come back first of all.
void give_back_cordon(Client& client, PlanStore& store, const StoredPlan& plan) {
    if (plan.cordon.broker < 0) return;
    client.renew();
    take_back_cordon(client, plan.cordon);
    forget_cordon(store, plan.cordon.broker);
}

/// The broker that accepts new replicas again after give_back_cordon(); -1 for none.
int32_t broker_uncordoned_by(Client& client, const Cordon& cordon) {
    if (cordon.broker < 0 || cordoned_dirs(client, cordon.broker) != kEveryDir) return -1;
    const std::vector<std::string> own = split(cordon.before.value_or(""), ',');
    if (own.empty()) return cordon.broker;
    const std::vector<BrokerDir> dirs = read_racks(client).broker(cordon.broker).dirs;
    return cordon.before == kEveryDir || own.size() >= dirs.size() ? -1 : cordon.broker;
}

/// The rows that undo a plan. Partitions in `kept` stay as they are.
std::vector<FileMove> undo_rows(const StoredPlan& plan, const PlanView& view, const std::set<TopicPartition>& kept,
                                bool force) {
    std::vector<FileMove> rows;
    for (const PlannedMove& move : plan.moves) {
        const std::string name = move.partition.to_string();
        if (move.replaces) {  // its `from` also has the replicas that the other one was adding
            std::cerr << fmt::format("skipped {}: it replaced another reassignment\n", name);
            continue;
        }
        if (kept.contains(move.partition)) continue;
        switch (state_of(move, view)) {
            case MoveState::Moving:
                throw Failure{
                    kConflict, fmt::format("partition {} of plan {} is still being reassigned", name, plan.id),
                    is_over(plan.phase)
                        ? "Wait for the reassignment. See its state: millrace topic describe " + move.partition.topic
                        : "Cancel the plan first: millrace reassign-partitions cancel " + plan.id};
            case MoveState::Gone:
                std::cerr << fmt::format("skipped {}: {}\n", name,
                                         plans::is_recreated(move, view) ? "its topic was deleted and created again"
                                                                         : "it no longer exists");
                break;
            case MoveState::Pending:
            case MoveState::Done:
            case MoveState::Drifted:
                rows.push_back({move.partition, move.from, move.from_dirs, std::nullopt, std::nullopt});
                // A change from now on is noticed too.
                if (!force) rows.back().from = view.replicas.at(move.partition);
        }
    }
    return rows;
}

void rollback(Context& context, const Options& options) {
    Client client(context);
    PlanStore store(client);
    const StoredPlan plan = store.find(options.id);
    if (!is_over(plan.phase) && is_driven(plan))
        throw Failure{kConflict, fmt::format("plan {} is still running", plan.id),
                      "Cancel the plan first: millrace reassign-partitions cancel " + plan.id};
    const PlanView view = look_at(client, plan.moves);
    std::vector<TopicPartition> drifted;
    std::vector<PlannedMove> undone = plan.moves;
    std::erase_if(undone, [](const PlannedMove& move) { return move.replaces; });
    if (!options.rules.force) drifted = drifted_moves(undone, 0, view);
    const std::vector<FileMove> rows = undo_rows(plan, view, {drifted.begin(), drifted.end()}, options.rules.force);
    MoveRules rules = options.rules;
    rules.allow_fewer_copies = true;  // as it was before
    Execution how;
    how.replan = [&] { return live_moves(client, rows, rules); };
    auto moves = how.replan();
    how.throttle =
        options.throttle.empty() ? plan.throttle : rate_option("--throttle", options.throttle);
    how.additional = options.additional;
    how.following = options.following;
    how.undo_of = plan.id;
    const auto refuse_drift = [&] {
        if (drifted.empty()) return;
        throw Failure{kConflict,
                      fmt::format("replica assignments have changed since the plan was created, so the rollback "
                                  "skips: {}", some_names(drifted)),
                      fmt::format("To restore them too: millrace reassign-partitions rollback {} --force", plan.id)};
    };
    if (moves.empty()) refuse_drift();
    review_moves(context, client, options, moves, {how.throttle, how.additional, plan.cordon.broker >= 0},
                 broker_uncordoned_by(client, plan.cordon));
    if (options.dry_run) return refuse_drift();
    if (!moves.empty())
        confirm(context, fmt::format("restore the original assignment of {} of plan {}{}?",
                                     counted(static_cast<int64_t>(moves.size()), "partition"), plan.id,
                                     drifted.empty() ? "" : ", but not of " + some_names(drifted)));
    give_back_cordon(client, store, plan);
    context.exit_code = execute_moves(context, client, std::move(moves), how);
    refuse_drift();
}

void add_force(Command command, Options& options) {
    command.add_flag("--force", options.rules.force,
                     "Proceed even if replica assignments have changed since the plan was created");
}

void add_dry_run(Command command, Options& options) {
    command.add_flag("--dry-run", options.dry_run, "Show what would be done without changing anything");
}

void add_starting_options(Command command, Context& context, Options& options, const std::string& default_throttle,
                          const std::string& default_waves) {
    add_dry_run(command, options);
    command.add_option("--throttle", options.throttle,
                       "Replication throttle per broker, such as 50MB/s (default: " + default_throttle + ")");
    command.add_flag("-y,--yes", context.yes, "Do not ask for confirmation");
    command.add_flag("--additional", options.additional, "Start even if other reassignments are in progress");
    add_announce(command);
    add_detach(command, options.following.detach);
    command
        .add_option("--max-moves-per-broker", options.rules.max_moves_per_broker,
                    "Maximum number of new replicas per broker in one wave (default: " + default_waves + ")")
        ->between(1, 1'000'000);
}

}  // namespace

void add_reassign(Command root, Context& context) {
    Command group = root.add_subcommand(
        "reassign-partitions",
        "Reassign partitions or change the replication factor. Also accepts the flags of "
        "kafka-reassign-partitions.sh.");
    group->require_subcommand(1);
    auto options = std::make_shared<Options>();
    const auto add = [&](const char* name, const char* help,
                         void (*run)(Context&, const Options&)) {
        Command command = add_command(*group, context, name, help);
        command->callback([&context, options, run] { run(context, *options); });
        return command;
    };
    Command planned = add("plan",
                          "Write a plan to make partitions rack-safe, balance them or change the replication factor",
                          plan);
    add_plan_options(*planned, options->plan);
    planned->add_option("--out", options->file, "File to write the plan to (default: kafkaRebalancePlan.json)");
    planned->add_option("--throttle", options->throttle,
                        "Estimate the duration at this throttle per broker, such as 50MB/s");
    Command applied = add("apply", "Run a Millrace plan file or a Kafka reassignment JSON file", apply);
    applied->add_option("file", options->id, "Plan file, or - for standard input")->required();
    add_starting_options(*applied, context, *options, "none", "the waves in the file, or 5 if it has none");
    add_force(*applied, *options);
    applied->add_flag("--allow-fewer-replicas,--allow-fewer-copies", options->rules.allow_fewer_copies,
                      "Allow the plan to lower a replication factor");
    add("list", "List the plans stored in the cluster, newest first", list);
    Command shown = add("status", "Show the progress of a plan", status);
    add_id(*shown, *options, kNewest);
    shown->add_flag("--watch", options->watch, "Refresh until the plan ends or is paused");
    add_duration_option(*shown, "--every", options->watch_ms, "Refresh interval of --watch (default: 2s)");
    Command verified = add("verify", "Check that partitions match the plan and are rack-safe", verify);
    add_id(*verified, *options, kNewest);
    verified->add_option("--wave", options->wave, "Check only this wave; the first wave is 0")
        ->between(0, std::numeric_limits<int32_t>::max());
    add_id(*add("pause", "Pause a plan after its current wave", pause), *options, kUnfinished);
    Command resumed = add("resume", "Resume a paused or interrupted plan, from any machine", resume);
    add_id(*resumed, *options, kUnfinished);
    add_force(*resumed, *options);
    add_announce(*resumed);
    add_detach(*resumed, options->following.detach);
    Command cancelled = add("cancel", "Cancel a plan and revert its reassignments in progress", cancel);
    add_id(*cancelled, *options, kUnfinished);
    cancelled->add_flag("--force", options->rules.force,
                        "Cancel even if fewer than min.insync.replicas replicas would remain in sync");
    add_dry_run(*cancelled, *options);
    Command limited = add("throttle", "Change the replication throttle of an unfinished plan", throttle);
    limited->add_option("rate", options->throttle,
                        "Bytes per second per broker, such as 50MB/s or 50000000; 0 removes the throttle")->required();
    add_id(*limited, *options, kUnfinished);
    Command undone = add("rollback", "Restore the replica assignments from before a plan", rollback);
    add_id(*undone, *options, kNewest);
    add_force(*undone, *options);
    add_starting_options(*undone, context, *options, "the plan's throttle", "5");
}

}  // namespace millrace::cli
