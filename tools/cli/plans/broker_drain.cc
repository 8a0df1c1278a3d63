// tools/cli/plans/broker_drain.cc: `broker drain`, `undrain` and `decommission`.
//
// Draining is cordoning and a plan like every other that moves all replicas away, into domains of
// their own: status, pause, resume, cancel, throttle and rollback work on it. A broker that is down
// is taken for absent for now, and not emptied, unless the operator says that it is gone (--dead);
// it cannot be cordoned then and need not be, because nothing is placed on it.
#include <fmt/core.h>
#include <poll.h>

#include <algorithm>
#include <iostream>
#include <set>

#include "cli/advice.h"
#include "cli/client/visibility.h"
#include "cli/cluster/broker_status.h"
#include "cli/cluster/cluster_state.h"
#include "cli/cluster/doctor_rules.h"
#include "cli/plans/cordon.h"
#include "cli/plans/plan_advice.h"
#include "cli/plans/plan_checks.h"
#include "cli/plans/plan_output.h"
#include "cli/plans/plan_topic.h"
#include "cli/plans/rebalance.h"
#include "cli/text/output.h"
#include "millrace/wire/gen/unregister_broker_request.h"
#include "millrace/wire/gen/unregister_broker_response.h"

namespace millrace::cli {
namespace {

constexpr int kPatientMs = 30'000;
constexpr int kLooks = 10;
/// Where the controller said that all has moved: a broker's metadata waits for its disk, which may stall.
constexpr int kLooksWhenDone = 150;
constexpr int kLookPauseMs = 100;

struct DrainOptions {
    int32_t id = 0;
    bool dead = false;
    bool dry_run = false;
    bool additional = false;
    bool heal_others = false;
    Following following;
    std::string throttle;
    PlanOptions plan;
};

int64_t replicas_on(Client& client, int32_t id) {
    int64_t left = 0;
    const auto metadata = client.metadata(std::nullopt);
    for (const auto& topic : metadata.topics) {
        for (const auto& partition : topic.partitions) {
            left += std::count(partition.replica_nodes.begin(), partition.replica_nodes.end(), id);
        }
    }
    return left;
}

/// --dead also takes a broker that was unregistered and still has replicas.
ClusterBroker broker_to_drain(Client& client, const DrainOptions& options) {
    ClusterState state = read_cluster(client);
    if (options.dead && std::ranges::count(state.brokers, options.id, &ClusterBroker::id) == 0) {
        ClusterBroker gone;
        gone.id = options.id;
        gone.fenced = true;
        gone.replicas = replicas_on(client, gone.id);
        if (gone.replicas > 0) return gone;
    }
    ClusterBroker broker = state.broker(options.id);
    if (broker.fenced && !options.dead) {
        read_broker_status(client, state);
        throw Failure{kConflict,
                      fmt::format("broker {} is down and still has {}", broker.id,
                                  counted(broker.replicas, "replica")),
                      remedy_for_down_broker(state, broker.id)};
    }
    if (!broker.fenced && options.dead)
        throw Failure{kConflict, fmt::format("broker {} is running, but --dead is for a permanently lost broker",
                                             broker.id),
                      fmt::format("Omit --dead: millrace broker drain {}", broker.id)};
    return broker;
}

/// The broker's replicas that the plan skips, or cannot copy because they have no leader.
std::vector<TopicPartition> replicas_staying(const LivePlan& live, int32_t id) {
    std::set<placement::PartitionName> skipped;
    for (const placement::Skipped& one : live.plan.skipped)
        skipped.insert(one.name);
    std::vector<TopicPartition> staying;
    for (const placement::Topic& topic : live.snapshot.topics) {
        for (const placement::Partition& partition : topic.partitions) {
            if (std::ranges::count(partition.replicas, id) == 0) continue;
            const bool offline = partition.leader.value_or(0) < 0 && topic.name != kPlansTopic;
            if (offline || skipped.contains({topic.name, partition.partition}))
                staying.push_back({topic.name, partition.partition});
        }
    }
    return staying;
}

/// The broker that is asked may hear of the last move a moment after the controller.
int64_t replicas_left(Client& client, int32_t id, int64_t expected, int looks) {
    int64_t left = replicas_on(client, id);
    for (int i = 0; left > expected && i < looks; ++i) {
        ::poll(nullptr, 0, kLookPauseMs);
        client.renew();
        left = replicas_on(client, id);
    }
    return left;
}

void print_drain(const Context& context, Client& client, const DrainOptions& options, const LivePlan& live,
                 const std::optional<StoredPlan>& plan, int64_t left) {
    client.renew();
    const bool sees_all = sees_all_topics(client);
    if (context.json()) {
        Json item = {{"broker", options.id},
                     {"dryRun", options.dry_run},
                     {"replicas", left},
                     {"id", plan ? Json(plan->id) : Json()},
                     {"state", plan ? Json(phase_name(plan->phase)) : Json()},
                     {"unknown", Unknowns{!sees_all}.keys()},
                     {"plan", Json::parse(live_plan_json(live))}};
        print_items("Drain", Json::array({std::move(item)}));
    } else if (options.dry_run) {
        std::cout << fmt::format("would move {} away from broker {}\n",
                                 counted(left - std::ssize(replicas_staying(live, options.id)), "replica"), options.id);
    } else if (left == 0 && !sees_all) {
        std::cout << fmt::format("broker {} may not be empty: it has no replicas of the topics that the user may "
                                 "describe, but others may be hidden\n", options.id);
    } else if (left == 0 && std::ranges::count(cluster_nodes(client, true), options.id, &ClusterNode::id) == 0) {
        std::cout << fmt::format("broker {} is empty and not registered\n", options.id);
    } else if (left == 0) {
        std::cout << advised(fmt::format("broker {0} is empty; to remove it, {1}run: millrace broker decommission {0}\n",
                                         options.id, options.dead ? "" : "stop it, then "));
    } else {
        std::cout << advised(
            fmt::format("broker {} is not empty, {} left; see: millrace reassign-partitions status {}\n", options.id,
                        counted(left, "replica"), plan->id));
    }
}

int exit_code_of_drain(const DrainOptions& options, const StoredPlan& plan, int64_t left) {
    if (left == 0 || (options.following.detach && runs_in_cluster(plan))) return kDone;
    switch (plan.phase) {
        case PlanPhase::Running: return kNoConnection;  // the time was over
        case PlanPhase::Pausing:
        case PlanPhase::Paused: return kDone;
        case PlanPhase::Cancelled:
        case PlanPhase::Failed:
        case PlanPhase::Done: break;
    }
    if (!plan.note.empty()) std::cerr << "error: " << plan.note << '\n';
    return kFailed;
}

LivePlan plan_drain(Client& client, const DrainOptions& options) {
    return plan_live(client, options.plan, {}, 0, options.id);
}

/// The planner sees the replicas from before a reassignment. One that adds a replica to the drained
/// broker is therefore taken back here.
std::vector<PlannedMove> moves_of_drain(Client& client, const LivePlan& live, int32_t id) {
    std::vector<PlannedMove> moves = moves_of(live.plan);
    client.renew();
    for (const auto& [partition, ongoing] : list_reassignments(client)) {
        if (std::ranges::count(ongoing.adding, id) == 0 ||
            std::ranges::count(moves, partition, &PlannedMove::partition) > 0)
            continue;
        PlannedMove& back = moves.emplace_back();
        back.partition = partition;
        back.from = back.to = ongoing.replicas;
        for (const int32_t added : ongoing.adding)
            std::erase(back.to, added);
    }
    return moves;
}

/// A drain does what it says; what else is wrong is only told.
std::string others_text(const LivePlan& live, const DrainOptions& options) {
    const int64_t left = live.plan.summary.violations_after;
    if (left == 0) return "";
    return advised(fmt::format("{} still not rack-safe after this drain; {}run later: millrace rebalance-rackaware\n",
                               left == 1 ? "1 partition is" : grouped(left) + " partitions are",
                               options.heal_others ? "" : "add --heal-others, or "));
}

void drain(Context& context, DrainOptions options) {
    const int64_t throttle =
        options.throttle.empty() ? 0 : rate_option("--throttle", options.throttle);
    Context patient = context;
    patient.timeout_ms = std::max(context.timeout_ms, kPatientMs);
    Client client(options.dry_run ? context : patient);
    const ClusterBroker broker = broker_to_drain(client, options);
    (options.dead ? options.plan.dead : options.plan.away_from).assign(1, std::to_string(broker.id));
    options.plan.only_leaving = !options.heal_others;
    options.plan.by_load = true;
    LivePlan live = plan_drain(client, options);
    check_plan_topic(client, live.snapshot, broker.id, options.dry_run);
    if (!context.json()) std::cout << live_plan_text(live, throttle) << others_text(live, options) << std::flush;
    check_start(client, live.snapshot, moves_of_drain(client, live, broker.id), {throttle, options.additional, !broker.fenced});
    if (options.dry_run) {
        print_drain(context, client, options, live, std::nullopt, broker.replicas);
        const std::vector<TopicPartition> staying = replicas_staying(live, broker.id);
        if (staying.empty()) return;
        throw Failure{kFailed, fmt::format("broker {} would not be empty: {} cannot move now", broker.id,
                                           some_names(staying)),
                      "These partitions need a leader, and a broker with disk space. See: millrace health"};
    }
    confirm(context, fmt::format("move {} away from broker {}?",
                                 counted(broker.replicas, "replica"), broker.id));
    client.renew();
    free_plan_topic(client, live.snapshot, live.plan, broker.id);
    create_plan_topic_without(client, live.snapshot, broker.id);
    Execution how;
    how.throttle = throttle;
    how.additional = options.additional;
    how.following = options.following;
    how.replan = [&] {
        live = plan_drain(client, options);
        return moves_of_drain(client, live, broker.id);
    };
    if (!broker.fenced) how.cordon = broker.id;
    const StoredPlan plan = run_moves(context, client, moves_of_drain(client, live, broker.id), how);
    check_complete(plan);
    client.renew();
    const int looks = plan.phase == PlanPhase::Done ? kLooksWhenDone : runs_in_cluster(plan) ? 0 : kLooks;
    const int64_t left = replicas_left(client, broker.id, std::ssize(replicas_staying(live, broker.id)), looks);
    print_drain(context, client, options, live, plan, left);
    context.exit_code = exit_code_of_drain(options, plan, left);
}

void undrain(const Context& context, int32_t id) {
    Client client(context);
    const ClusterBroker broker = read_cluster(client).broker(id);
    if (broker.fenced)
        throw Failure{kConflict, fmt::format("broker {} is down", id),
                      "Start the broker. Its configs cannot be changed while it is down."};
    PlanStore store(client);
    store.refresh();
    Cordon cordon{id, std::nullopt};
    if (const StoredPlan* found = plan_of_cordon(store.plans(), id); found != nullptr) {
        const StoredPlan plan = *found;
        if (is_driven(plan) && !is_over(plan.phase))
            throw Failure{kConflict, fmt::format("broker {} is being drained by plan {}", id, plan.id),
                          "Cancel the plan first: millrace reassign-partitions cancel " + plan.id};
        cordon = plan.cordon;
        take_back_cordon(client, cordon);
        forget_cordon(store, id);
    } else {
        take_back_cordon(client, cordon);
    }
    const std::string own = cordon.before.value_or("");
    if (context.json()) {
        print_items("Drain", Json::array({{{"broker", id},
                                           {"cordoned", false},
                                           {"cordonedLogDirs", own.empty() ? Json() : Json(own)}}}));
        return;
    }
    client.renew();
    if (read_racks(client).broker(id).cordoned()) {
        std::cout << advised(fmt::format(
            "broker {} still accepts no new replicas: it is full or has a cordon of its own; see: millrace doctor\n", id));
        return;
    }
    const bool in_maintenance = read_maintenance(client).value_or(std::set<int32_t>()).contains(id);
    const bool has_racks = !broker.rack.empty();
    std::cout << advised(fmt::format(
        "broker {} accepts new replicas again{}\nto move replicas to it{}: millrace rebalance-rackaware --balance{}\n",
        id, own.empty() ? "" : fmt::format(", cordoned.log.dirs={} as before", own),
        in_maintenance ? " after its maintenance" : "", has_racks ? "" : " --soft rack"));
}

/// The cordon of a drain would meet the next broker of that id. Nobody but the cluster can take it
/// away from a broker that is gone: it is left to it, like a throttle.
void leave_cordon(Client& client, int32_t id) {
    PlanStore store(client);
    store.refresh();
    const StoredPlan* found = plan_of_cordon(store.plans(), id);
    if (found == nullptr) return;
    StoredPlan plan = *found;
    plan.throttles.push_back({kBrokerResource, std::to_string(id), kCordoned, kEveryDir});
    store.note_throttles(plan);
    forget_cordon(store, id);
}

void decommission(const Context& context, int32_t id) {
    Client client(context);
    ClusterState state = read_cluster(client);
    const ClusterBroker& broker = state.broker(id);
    if (broker.replicas > 0) {
        read_broker_status(client, state);
        throw Failure{kConflict,
                      fmt::format("broker {} still has {}", id, counted(broker.replicas, "replica")),
                      broker.fenced ? remedy_for_down_broker(state, id)
                      : broker.drain == Drain::Running
                          ? "Wait for its drain: millrace reassign-partitions status"
                          : fmt::format("Drain it first: millrace broker drain {}", id)};
    }
    if (!broker.fenced) {
        throw Failure{kConflict, fmt::format("broker {} is still running", id),
                      "Stop the broker first. A running broker registers again."};
    }
    if (state.topics_hidden)
        std::cerr << fmt::format("warning: broker {} may have replicas of topics on which the user lacks DESCRIBE\n", id);
    confirm(context, fmt::format("remove broker {} from the cluster?", id));
    client.renew();
    wire::UnregisterBrokerRequest request;
    request.broker_id = id;
    const auto response = client.ask<wire::UnregisterBrokerResponse>(request);
    check_error(response.error_code, response.error_message, fmt::format("broker {}", id));
    leave_cordon(client, id);
    if (context.json())
        print_items("Broker", Json::array({{{"id", id}, {"registered", false}}}));
    else
        std::cout << fmt::format("broker {} is no longer part of the cluster\n", id);
}

}  // namespace

void add_broker_drain(Command broker, Context& context) {
    Command command = broker.add_subcommand("drain", "Cordon a broker and reassign all its replicas to other brokers");
    auto options = std::make_shared<DrainOptions>();
    command->add_option("id", options->id, "Broker id")->required();
    command->add_flag("--dead", options->dead, "Treat the broker as permanently lost; it must be down");
    command->add_option("--soft", options->plan.soft,
                        "Placement axis (such as rack, fd or ud) on which separation is preferred but not required")
        ->allow_extra_args(false);
    command->add_option("--disk-high-water", options->plan.high_water,
                        "Maximum used fraction of a log directory's disk (default: 0.90)");
    command->add_flag("--heal-others", options->heal_others,
                      "Also reassign other partitions that are not rack-safe");
    command->add_option("--throttle", options->throttle,
                        "Replication throttle per broker, such as 50MB/s (default: none)");
    command
        ->add_option("--max-moves-per-broker", options->plan.max_moves,
                     "Maximum number of new replicas per broker in one wave (default: 5)")
        ->between(1, 1'000'000);
    command->add_flag("--additional", options->additional, "Start even if other reassignments are in progress");
    command->add_flag("--dry-run", options->dry_run, "Show the plan without running it");
    add_announce(*command);
    add_detach(*command, options->following.detach);
    command->add_flag("-y,--yes", context.yes, "Do not ask for confirmation");
    add_duration_option(*command, "--wait", options->following.wait_ms,
                        "Stop waiting after TIME. The cluster continues the plan. With Apache Kafka, later waves "
                        "need reassign-partitions resume.");
    add_connection_options(*command, context);
    command->callback([&context, options] { drain(context, *options); });

    Command back = broker.add_subcommand("undrain", "Let a drained broker accept new replicas again");
    auto id = std::make_shared<int32_t>(0);
    back->add_option("id", *id, "Broker id")->required();
    add_connection_options(*back, context);
    back->callback([&context, id] { undrain(context, *id); });

    Command remove = broker.add_subcommand("decommission", "Unregister a broker that is drained and stopped");
    remove->add_option("id", *id, "Broker id")->required();
    remove->add_flag("-y,--yes", context.yes, "Do not ask for confirmation");
    add_connection_options(*remove, context);
    remove->callback([&context, id] { decommission(context, *id); });
}

}  // namespace millrace::cli
