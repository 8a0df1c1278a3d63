// tools/cli/plans/rebalance_live.cc: `rebalance-rackaware` against a cluster, with the flags of
// the tool in the runbooks.
#include <fmt/core.h>
#include <fmt/format.h>

#include <algorithm>
#include <filesystem>
#include <iostream>

#include "cli/advice.h"
#include "cli/cluster/broker_status.h"
#include "cli/cluster/cluster_state.h"
#include "cli/plans/dead_hosts.h"
#include "cli/plans/plan_advice.h"
#include "cli/plans/plan_checks.h"
#include "cli/plans/plan_output.h"
#include "cli/plans/plan_topic.h"
#include "cli/plans/rebalance.h"
#include "cli/text/output.h"
#include "cli/text/text_file.h"

namespace millrace::cli {
namespace {

constexpr const char* kUsualThrottle = "50000000";  // the old tool's
constexpr int kTimeoutMs = 30'000;

struct LiveOptions {
    PlanOptions plan;
    std::vector<std::string> dead_hosts;
    std::string directory = ".";
    std::string throttle;
    std::string username, password;
    int32_t rate_window = 0;
    bool execute = false;
    bool verify = false;
    bool force = false;
    bool storage_cost = false;
    bool additional = false;
    bool fewer_copies = false;
    bool detach = false;
};

std::string path_in(const LiveOptions& options, const char* name) {
    return (std::filesystem::path(options.directory) / name).string();
}

/// What the old tool needed and this one does not.
void say_what_is_ignored(const LiveOptions& options) {
    if (!options.username.empty() || !options.password.empty())
        std::cerr << "--username and --password are ignored: this command does not use SSH. Other users of this "
                     "machine can read a password on the command line.\n";
    if (options.storage_cost)
        std::cerr << "--computeStorageCost is ignored: plans always use the partition sizes that brokers report\n";
    if (options.force && !options.execute)
        std::cerr << "--force is ignored without --execute: topics of any replication factor are planned, and "
                     "correctly placed partitions are not moved\n";
}

std::string live_asked_for(const LiveOptions& options, bool waves) {
    std::string text = asked_for(options.plan, waves);
    std::vector<std::string> dead = words_of("--deadhosts", options.dead_hosts);
    std::sort(dead.begin(), dead.end());
    if (!dead.empty())
        text += fmt::format("{}--deadhosts {}", text.empty() ? "" : " ", fmt::join(dead, ","));
    return text;
}

void make_files(const LiveOptions& options, const LivePlan& live) {
    std::error_code error;
    std::filesystem::create_directories(options.directory, error);
    if (error)
        throw Failure{kFailed,
                      fmt::format("cannot create directory {}: {}", options.directory, error.message()), ""};
    write_text_file(path_in(options, kPlanFileName),
                    with_origin(plan_json(live.plan),
                                {who_am_i(), rfc3339(now_ms()), live_asked_for(options, true)}));
}

/// How the write rate compares, where somebody asked for a throttle.
std::string rate_line(Client& client, const std::vector<PlannedMove>& moves, int64_t throttle) {
    const auto rates = measure_write_rates(client, moves);
    check_throttle(moves, throttle, rates);
    int64_t sum = 0;
    for (const auto& [partition, rate] : rates)
        sum += rate;
    const int64_t enough = rate_floor(moves, rates).enough;
    if (throttle > 0 && throttle < enough)
        return fmt::format("the write rate of these partitions is {}; to be sure that the plan finishes, use "
                           "--throttle {}\n", rate_text(sum), enough);
    return fmt::format("the write rate of these partitions is {}, so the throttle is high enough\n",
                       rate_text(sum));
}

void plan(Context& context, const LiveOptions& options, Client& client) {
    const int64_t throttle =
        rate_option("--throttle", options.throttle.empty() ? kUsualThrottle : options.throttle);
    const LivePlan live = plan_live(client, options.plan, options.dead_hosts, options.rate_window);
    if (!options.plan.check) make_files(options, live);
    if (options.plan.check && live.verdict.pending) context.exit_code = kPending;
    if (context.json()) {
        std::cout << with_hidden_topics(client, live_plan_json(live));
        return;
    }
    std::cout << live_plan_text(live, throttle);
    if (live.plan.changes.empty()) return;
    if (!options.throttle.empty()) std::cout << rate_line(client, moves_of(live.plan), throttle);
    print_plan_warnings(client, live, options.plan);
    if (options.plan.check) {
        std::cout << kCheckSavesNoPlan;
        return;
    }
    const std::string where =
        options.directory == "." ? "" : " --rebalancePlanDir " + shell_word(options.directory);
    // Without it, --execute has its own throttle and `apply` has none.
    const std::string more =
        options_to_start(live.plan) + (options.throttle.empty() ? "" : " --throttle " + shell_word(options.throttle));
    std::cout << advised(fmt::format(
        "\nplan      {}          also readable by kafka-reassign-partitions.sh\n"
        "undo      {}     written when the plan is executed\n"
        "run it    millrace rebalance-rackaware{} --execute{}        or: millrace reassign-partitions apply {}{}\n",
        path_in(options, kPlanFileName), path_in(options, kUndoFileName), where, more,
        shell_word(path_in(options, kPlanFileName)), more));
}

/// A topic that the cluster lacks is "not found", as in other commands.
Failure live_failure(const placement::Refusal& refusal, std::string fix) {
    Failure failure = failure_of(refusal, std::move(fix));
    if (refusal.rule == "unknown-topic") failure.exit_code = kNotFound;
    return failure;
}

std::string planned_text(const LiveOptions& options) {
    const std::string path = path_in(options, kPlanFileName);
    if (!std::filesystem::exists(path))
        throw Failure{kUsage, fmt::format("plan file {} does not exist", path),
                      "Create it by running the same command without --execute and --verify."};
    return read_text_file(path);
}

std::vector<FileMove> rows_of(const LiveOptions& options, const std::string& text) {
    if (text.empty()) return {};  // how the old tool says that nothing is to do
    return read_plan_file(path_in(options, kPlanFileName), text);
}

/// Whether the plan of the folder is what these options ask for. None ask for whatever is there.
bool is_asked_for(const LiveOptions& options, const PlanOrigin& origin) {
    if (live_asked_for(options, true).empty()) return true;
    // A file of others can still be split into other waves.
    if (origin.by.empty()) return live_asked_for(options, false).empty();
    return live_asked_for(options, true) == origin.asked;
}

/// The plan of the folder; where the options ask for another, that one, made now.
std::string text_to_execute(const Context& context, const LiveOptions& options, Client& client) {
    const std::string path = path_in(options, kPlanFileName);
    const std::string text = planned_text(options);
    const PlanOrigin origin = read_plan_origin(text);
    if (is_asked_for(options, origin)) {
        std::cerr << fmt::format("executing {} ({})\n", origin.text(), path);
        return text;
    }
    std::cerr << fmt::format("{} ({}) does not match {}; creating a new plan\n", origin.text(), path,
                             live_asked_for(options, true));
    const LivePlan live = plan_live(client, options.plan, options.dead_hosts, options.rate_window);
    client.renew();
    make_files(options, live);
    if (!context.json()) std::cout << live_plan_text(live, 0);
    return read_text_file(path);
}

/// A file with an origin was planned with these limits. Any other file is split by those that were changed.
MoveRules rules_for_file(const LiveOptions& options, const PlanOrigin& origin) {
    MoveRules rules{options.force, options.fewer_copies};
    if (!origin.by.empty()) return rules;
    const PlanOptions defaults;
    if (options.plan.max_moves != defaults.max_moves) rules.max_moves_per_broker = options.plan.max_moves;
    if (options.plan.max_bytes != defaults.max_bytes) rules.max_bytes_in_flight = options.plan.max_bytes;
    return rules;
}

void execute(Context& context, const LiveOptions& options, Client& client) {
    const std::string text = text_to_execute(context, options, client);
    const auto rows = rows_of(options, text);
    if (rows.empty() && !context.json()) {
        std::cout << "nothing to move: the plan is empty, possibly already balanced\n";
        return;
    }
    Execution how;
    how.throttle =
        rate_option("--throttle", options.throttle.empty() ? kUsualThrottle : options.throttle);
    how.additional = options.additional;
    how.undo_file = path_in(options, kUndoFileName);
    how.following.detach = options.detach;
    how.replan = [&] { return live_moves(client, rows, rules_for_file(options, read_plan_origin(text))); };
    auto moves = how.replan();
    if (moves.empty() && !context.json()) {
        std::cout << fmt::format("nothing to move: all partitions already match {}\n"
                                 "to create a new plan, run the same command without --execute\n",
                                 read_plan_origin(text).text());
        return;
    }
    if (!moves.empty()) check_start(client, live_snapshot(client), moves, {how.throttle, how.additional});
    how.undo = undo_json(rows, moves);
    context.exit_code = execute_moves(context, client, std::move(moves), how);
}

void verify(Context& context, const LiveOptions& options, Client& client) {
    std::vector<PlannedMove> moves;
    for (const FileMove& row : rows_of(options, planned_text(options)))
        moves.push_back({row.partition, row.from.value_or(row.to), row.to, {}, 0, 0});
    context.exit_code = verify_moves(context, client, moves);
}

void run(Context& context, const LiveOptions& options) {
    if (options.execute && options.verify)
        throw bad_plan_input("usage", "--execute and --verify cannot be used together",
                             "Run --execute first, then --verify.");
    say_what_is_ignored(options);
    Context patient = context;
    patient.timeout_ms = std::max(context.timeout_ms, kTimeoutMs);
    Client client(patient);
    if (options.execute)
        execute(context, options, client);
    else if (options.verify)
        verify(context, options, client);
    else
        plan(context, options, client);
}

/// Only a log directory that is online and not cordoned can take a replica.
void close_unusable_dirs(const ClusterBroker& broker, placement::Broker& planned) {
    if (planned.state != placement::BrokerState::Up || broker.dirs.empty()) return;
    const auto is_open = [](const BrokerDir& dir) { return !dir.offline && !dir.cordoned; };
    if (std::ranges::none_of(broker.dirs, is_open)) {
        planned.state = placement::BrokerState::Cordoned;
        return;
    }
    for (const BrokerDir& dir : broker.dirs) {
        if (!is_open(dir)) std::erase_if(planned.log_dirs, [&](const auto& one) { return one.path == dir.path; });
    }
}

/// With `past_silent`, a broker that does not respond keeps its replicas and gets no new ones.
placement::Snapshot read_snapshot_of(Client& client, int32_t rate_window, bool past_silent, MinIsrByTopic* min_isr) {
    ClusterState state = read_cluster(client);
    if (min_isr != nullptr) *min_isr = state.min_isr;
    if (rate_window > 0) measure_leader_growth(client, state, rate_window);
    std::set<int32_t> known;
    for (const ClusterBroker& broker : state.brokers) {
        known.insert(broker.id);
        placement::Broker& planned = *std::ranges::find(state.snapshot.brokers, broker.id, &placement::Broker::id);
        close_unusable_dirs(broker, planned);
        if (broker.fenced || broker.answers) continue;
        if (!past_silent)
            throw Failure{kNoConnection, fmt::format("broker {} does not respond", broker.id),
                          "Wait until the broker responds or is fenced, then try again."};
        std::cerr << fmt::format("broker {} does not respond: it gets no new replicas\n", broker.id);
        planned.state = placement::BrokerState::Cordoned;
    }
    // Copies on brokers that were unregistered: absent like those that are down.
    for (const placement::Topic& topic : state.snapshot.topics) {
        for (const placement::Partition& partition : topic.partitions) {
            for (const int32_t id : partition.replicas) {
                if (!known.insert(id).second) continue;
                auto& gone = state.snapshot.brokers.emplace_back();
                gone.id = id;
                gone.state = placement::BrokerState::Down;
            }
        }
    }
    return std::move(state.snapshot);
}

}  // namespace

placement::Snapshot live_snapshot(Client& client, int32_t rate_window, MinIsrByTopic* min_isr) {
    return read_snapshot_of(client, rate_window, false, min_isr);
}

void leave_out_adding(placement::Snapshot& snapshot,
                      const std::map<TopicPartition, OngoingReassignment>& ongoing) {
    if (ongoing.empty()) return;
    for (placement::Topic& topic : snapshot.topics) {
        for (placement::Partition& partition : topic.partitions) {
            const auto found = ongoing.find({topic.name, partition.partition});
            if (found == ongoing.end()) continue;
            const auto& adding = found->second.adding;
            const auto comes = [&adding](int32_t id) {
                return std::find(adding.begin(), adding.end(), id) != adding.end();
            };
            std::erase_if(partition.replicas, comes);
            if (partition.isr) std::erase_if(*partition.isr, comes);
        }
    }
}

namespace {

bool has_racks(const placement::Snapshot& snapshot) {
    return std::any_of(snapshot.brokers.begin(), snapshot.brokers.end(),
                       [](const auto& broker) { return !broker.labels.empty(); });
}

/// A user's plan stops the balancer's, which reverts its reassignments in progress.
void revert_balancer_moves(Client& client, placement::Snapshot& snapshot,
                           const std::map<TopicPartition, OngoingReassignment>& ongoing) {
    if (ongoing.empty()) return;
    PlanStore store(client);
    try {
        store.refresh();
    } catch (const Failure&) {
        client.renew();
        return;  // planning does not need the plan topic
    }
    std::map<TopicPartition, std::vector<int32_t>> before;
    for (const auto& [id, plan] : store.plans()) {
        if (plan.origin != plans::PlanOrigin::Balancer || !runs_in_cluster(plan)) continue;
        for (const PlannedMove& move : plan.moves) {
            if (ongoing.contains(move.partition)) before[move.partition] = move.from;
        }
    }
    for (placement::Topic& topic : snapshot.topics) {
        for (placement::Partition& partition : topic.partitions) {
            const auto found = before.find({topic.name, partition.partition});
            if (found == before.end()) continue;
            const auto is_new = [&](int32_t id) { return std::ranges::count(found->second, id) == 0; };
            partition.replicas = found->second;
            if (partition.isr) std::erase_if(*partition.isr, is_new);
            if (partition.leader && *partition.leader >= 0 && is_new(*partition.leader)) partition.leader.reset();
        }
    }
}

/// Rows that have their replicas already, but not in the log directories that they name.
void add_dir_moves(Client& client, const std::vector<FileMove>& rows, const placement::Snapshot& snapshot,
                   std::vector<PlannedMove>& moves) {
    std::set<TopicPartition> moving;
    int32_t wave = 0;
    for (const PlannedMove& move : moves) {
        moving.insert(move.partition);
        wave = std::max(wave, move.wave);
    }
    std::set<int32_t> down;
    for (const placement::Broker& broker : snapshot.brokers) {
        if (broker.state == placement::BrokerState::Down) down.insert(broker.id);
    }
    std::vector<PlannedMove> candidates;
    std::set<PartitionReplica> replicas;
    for (const FileMove& row : rows) {
        if (row.log_dirs.empty() || moving.contains(row.partition)) continue;
        candidates.push_back({row.partition, row.to, row.to, row.log_dirs, 0, wave});
        for (const auto& [id, dir] : candidates.back().wanted_dirs()) {
            if (!down.contains(id)) replicas.insert({id, row.partition});
        }
    }
    if (replicas.empty()) return;
    const auto dirs = replica_dirs(client, replicas);
    for (PlannedMove& move : candidates) {
        const auto wanted = move.wanted_dirs();
        bool differs = false;
        for (const int32_t id : move.from) {
            const auto found = dirs.find({id, move.partition});
            const bool known = found != dirs.end() && found->second.current;
            move.from_dirs.push_back(known ? *found->second.current : "any");
            // A replica in an offline directory is in none that is listed.
            if (found == dirs.end() || found->second.current == wanted.at(id)) continue;
            differs = true;
            move.bytes = found->second.current_bytes;
        }
        if (differs) moves.push_back(std::move(move));
    }
}

}  // namespace

std::vector<PlannedMove> live_moves(Client& client, const std::vector<FileMove>& rows, const MoveRules& rules) {
    client.renew();
    placement::Snapshot snapshot = live_snapshot(client);
    const auto ongoing = list_reassignments(client);
    revert_balancer_moves(client, snapshot, ongoing);
    std::vector<PlannedMove> moves = moves_to_do(rows, snapshot, rules, ongoing);
    add_dir_moves(client, rows, snapshot, moves);
    plans::bind_topics(moves, look_at(client, moves));
    return moves;
}

LivePlan plan_live(Client& client, const PlanOptions& options,
                   const std::vector<std::string>& dead_hosts, int32_t rate_window, int32_t cordoned) {
    placement::Request request = request_of(options);
    for (const std::string& host : words_of("--deadhosts", dead_hosts)) {
        for (const int32_t id : brokers_named(host, cluster_nodes(client, true)))
            request.dead.push_back(id);
    }
    LivePlan live;
    const bool empties = !request.away_from.empty() || !request.dead.empty();
    request.move_what_can = empties;
    MinIsrByTopic min_isr;
    live.snapshot = read_snapshot_of(client, rate_window, empties, &min_isr);
    const auto ongoing = list_reassignments(client);
    revert_balancer_moves(client, live.snapshot, ongoing);
    leave_out_adding(live.snapshot, ongoing);
    // Emptying a broker needs no racks; where there are none, no copies are kept apart.
    if (empties && !has_racks(live.snapshot)) request.soft_axes = live.snapshot.axes;
    placement::Outcome outcome = plan_with_plan_topic(live.snapshot, request);
    if (outcome.refusal) {
        throw live_failure(*outcome.refusal, fix_of_refusal(*outcome.refusal, live.snapshot, request));
    }
    live.plan = std::move(outcome.plan);
    live.verdict = judge_plan(live.snapshot, request, live.plan, std::move(min_isr), cordoned);
    live.notes = broker_notes(live.snapshot, live.plan, request, read_maintenance(client).value_or(std::set<int32_t>()));
    live.notes += hidden_topics_note(client);
    return live;
}

std::string live_plan_text(const LivePlan& live, int64_t bytes_per_second) {
    std::string text = advised(live.notes);
    text += plan_text(live.plan, live.plan.changes.empty() ? 0 : bytes_per_second, &live.snapshot);
    const Eta eta = eta_of(moves_of(live.plan), bytes_per_second);
    if (eta.broker >= 0 && eta.seconds > 0)
        text += fmt::format("about {} at {} per broker (broker {} receives the most)\n",
                            duration_text(eta.seconds), rate_text(bytes_per_second), eta.broker);
    return text + live.verdict.separation.warnings_text();
}

std::string live_plan_json(const LivePlan& live) {
    return live.verdict.separation.with_warnings(plan_json(live.plan));
}

void print_plan_warnings(Client& client, const LivePlan& live, const PlanOptions& options) {
    std::cout << advised(refill_note(live.snapshot, request_of(options))) << std::flush;
    if (!options.check) warn_of_refused_start(client, live.snapshot, moves_of(live.plan));
}

std::string options_to_start(const placement::Plan& plan) {
    const bool fewer = std::ranges::any_of(plan.changes, [](const placement::Change& change) {
        return change.to.size() < change.from.size() && change.name.topic != kPlansTopic;
    });
    return fewer ? " --allow-fewer-replicas" : "";
}

void add_rebalance_live(Command group, Context& context) {
    auto options = std::make_shared<LiveOptions>();
    add_plan_options(group, options->plan);
    group.add_flag("--execute", options->execute, "Run the plan and wait for it to finish");
    add_detach(group, options->detach);
    group.add_flag("--verify", options->verify, "Check that partitions match the plan and are rack-safe");
    group.add_flag("--force", options->force,
                   "With --execute, proceed even if replica assignments have changed since the plan was created");
    group.add_option("--throttle", options->throttle,
                     "Replication throttle per broker, such as 50MB/s (default: 50000000 bytes per second)");
    group.add_option("--rebalancePlanDir", options->directory,
                     "Directory for the plan file and the undo file (default: current directory)");
    group.add_option("--deadhosts", options->dead_hosts,
                     "Permanently lost brokers, as host names, addresses, host:port or ids")
        ->allow_extra_args(false);
    group
        .add_option("--rate-window", options->rate_window,
                    "Measure write rates for N seconds and also balance leaders by traffic")
        ->between(1, 3'600);
    group.add_flag("--computeStorageCost", options->storage_cost, "Ignored; plans always use partition sizes");
    group.add_option("--username", options->username, "Ignored; accepted for compatibility");
    group.add_option("--password", options->password, "Ignored; accepted for compatibility");
    group.add_flag("--additional", options->additional, "Start even if other reassignments are in progress");
    group.add_flag("--allow-fewer-replicas,--allow-fewer-copies", options->fewer_copies,
                   "Allow the plan to lower a replication factor");
    add_connection_options(group, context);
    group.callback([group, &context, options] {
        if (!group.has_subcommand()) run(context, *options);
    });
}

}  // namespace millrace::cli
