// tools/cli/plans/rebalance_execute.cc: carrying moves out, and looking at what became of them.
#include <fmt/core.h>

#include <algorithm>
#include <iostream>

#include "cli/advice.h"
#include "cli/plans/cordon.h"
#include "cli/plans/plan_calls.h"
#include "cli/plans/plan_throttle.h"
#include "cli/plans/rebalance.h"
#include "cli/scripts/shim_reassign_text.h"
#include "cli/text/output.h"
#include "cli/text/progress.h"
#include "millrace/balancer/memory.h"

namespace millrace::cli {
namespace {

constexpr int kMeasureMs = 2'000;

/// Bytes of each partition at its leader, or at its first copy where there is none.
std::map<TopicPartition, int64_t> sizes_of(Client& client, const std::vector<PlannedMove>& moves) {
    std::set<PartitionReplica> replicas;
    std::set<int32_t> living;
    for (const ClusterNode& node : cluster_nodes(client))
        living.insert(node.id);
    for (const PlannedMove& move : moves) {
        const auto up = std::find_if(move.from.begin(), move.from.end(),
                                     [&](int32_t id) { return living.contains(id); });
        if (up != move.from.end()) replicas.insert({*up, move.partition});
    }
    std::map<TopicPartition, int64_t> sizes;
    for (const auto& [replica, dirs] : replica_dirs(client, replicas))
        sizes[replica.partition] = dirs.current_bytes;
    return sizes;
}

/// Plans that nobody works on any more, with nothing of theirs under way: their throttles go, and
/// they end where all is done. Where `another` begins, none is left that says it runs.
void settle_left_plans(Client& client, bool another) {
    PlanStore store(client);
    store.refresh();
    const auto plans = store.plans();
    for (auto [id, plan] : plans) {
        if (is_driven(plan) || (is_over(plan.phase) && plan.throttles.empty())) continue;
        const PlanView view = look_at(client, plan.moves);
        if (any_moving(plan, view)) continue;
        const auto before = plan.throttles;
        remove_throttles(client, store, plan);
        if (plan.throttles != before)
            std::cerr << fmt::format("removed leftover throttles of plan {}\n", plan.id);
        const auto phase = phase_left_behind(plan, view);
        if (!phase || (phase != PlanPhase::Done && !another)) continue;
        plan.phase = *phase;
        plan.driver.clear();
        if (phase != PlanPhase::Done) plan.note = "the command running this plan had exited when another plan started";
        store.try_save(plan);  // else somebody has taken it up
    }
}

/// How many partitions are not rack-safe, or why that cannot be said.
struct Violations {
    std::optional<int64_t> count;
    std::string unknown;
};

Violations violations_now(Client& client, const std::vector<PlannedMove>& moves) {
    placement::Request request;
    std::set<std::string> topics;
    for (const PlannedMove& move : moves)
        topics.insert(move.partition.topic);
    request.topics.assign(topics.begin(), topics.end());
    if (topics.empty()) return {0, ""};
    try {
        const auto outcome = placement::make_plan(live_snapshot(client), request);
        if (outcome.refusal) return {std::nullopt, outcome.refusal->message};
        return {outcome.plan.summary.violations_before, ""};
    } catch (const Failure& failure) {
        return {std::nullopt, failure.error};
    }
}

}  // namespace

int64_t rate_option(const char* option, const std::string& text) {
    const auto rate = parse_rate(text);
    if (rate) return *rate;
    throw Failure{kUsage, fmt::format("{}: '{}' is not a valid rate", option, text),
                  fmt::format("Give bytes per second, such as {} 50000000 or {} 50MB/s.", option, option)};
}

std::map<TopicPartition, int64_t> measure_write_rates(Client& client,
                                                      const std::vector<PlannedMove>& moves) {
    const auto before = sizes_of(client, moves);
    const int64_t from = now_ms();
    wait_with_progress(kMeasureMs, "measuring write rates");
    client.renew();
    const auto after = sizes_of(client, moves);
    const int64_t elapsed = std::max<int64_t>(1, now_ms() - from);
    std::map<TopicPartition, int64_t> rates;
    for (const auto& [partition, bytes] : after) {
        const auto old = before.find(partition);
        // Retention may make a partition smaller meanwhile.
        if (old != before.end() && bytes > old->second)
            rates[partition] = (bytes - old->second) * 1000 / elapsed;
    }
    return rates;
}

void check_throttle(const std::vector<PlannedMove>& moves, int64_t throttle,
                    const std::map<TopicPartition, int64_t>& write_rates) {
    if (throttle <= 0) return;
    const RateFloor floor = rate_floor(moves, write_rates);
    // The advice is twice the worst case.
    if (floor.bytes_per_second == 0 || throttle > floor.enough / 2) return;
    if (throttle > floor.bytes_per_second) {
        std::cerr << fmt::format("warning: a throttle of {} may not keep up with the producers; {} is enough\n",
                                 rate_text(throttle), rate_text(floor.enough));
        return;
    }
    throw Failure{kUsage,
                  fmt::format("the reassignment would never finish with a throttle of {}: broker {} must replicate {} "
                              "of new records",
                              rate_text(throttle), floor.broker, rate_text(floor.bytes_per_second)),
                  fmt::format("Use a higher throttle, such as --throttle {}", floor.enough)};
}

StoredPlan run_moves(const Context& context, Client& client, std::vector<PlannedMove> moves,
                     const Execution& how) {
    PlanStore store(client);
    if (stop_balancer_plan(client, store, moves, how.cordon) && how.replan) moves = how.replan();
    client.renew();
    // Another command may have begun while this one measured and asked.
    check_nothing_runs(client, store, how.additional);
    // Else the rate that a killed command left would be taken for the operator's own.
    settle_left_plans(client, true);
    if (!how.undo_file.empty()) write_undo_file(how.undo_file, how.undo);
    StoredPlan plan;
    plan.id = new_plan_id(store);
    plan.by = acting_user(client);
    plan.driver = driver_name();
    plan.created_ms = plan.beat_ms = now_ms();
    plan.throttle = how.throttle;
    plan.undo_of = how.undo_of;
    plan.moves = std::move(moves);
    client.renew();
    if (how.cordon >= 0) {
        plan.cordon = cordon_to_note(cordoned_dirs(client, how.cordon), store.plans(), how.cordon);
        plan.reason = fmt::format("{}{}", balancer::kDrainReason, how.cordon);
    }
    store.add(plan);
    if (how.cordon >= 0) set_cordon(client, how.cordon);
    constexpr size_t kNamedPartitionsMax = 10;
    std::set<TopicPartition> names;
    for (const PlannedMove& move : plan.moves)
        names.insert(move.partition);
    const size_t unnamed = names.size() - std::min(names.size(), kNamedPartitionsMax);
    names.erase(std::prev(names.end(), static_cast<std::ptrdiff_t>(unnamed)), names.end());
    if (!context.json() && !names.empty())
        std::cout << paragraph("Successfully started partition reassignments for " + names_of(names) +
                                   (unnamed == 0 ? "" : fmt::format(" and {} more", unnamed)),
                               2)
                  << std::flush;
    Following following = how.following;
    // Whoever has read the id may kill the command.
    following.started = [id = plan.id] {
        std::cerr << facts(advised(fmt::format("plan {0}   millrace reassign-partitions status {0} --watch", id)),
                           error_columns());
    };
    return run_stored_plan(client, store, std::move(plan), following);
}

StoredPlan resume_plan(Client& client, PlanStore& store, const std::string& id, const Following& how) {
    const StoredPlan found = store.find(id);
    if (found.phase == PlanPhase::Running && runs_in_cluster(found) && is_driven(found))
        return run_stored_plan(client, store, found, how);
    if (found.phase != PlanPhase::Paused) refuse_driven(found);
    stop_balancer_plan(client, store, found.moves, found.cordon.broker);
    client.renew();
    check_nothing_runs(client, store, true);
    StoredPlan plan = store.update(id, [](StoredPlan& now) {
        refuse_over(now);
        if (now.phase != PlanPhase::Paused) refuse_driven(now);
        plans::reopen(now);
        now.driver = driver_name();
        now.beat_ms = now_ms();
    });
    return run_stored_plan(client, store, std::move(plan), how);
}

int execute_moves(const Context& context, Client& client, std::vector<PlannedMove> moves,
                  const Execution& how) {
    if (moves.empty()) {
        std::cout << (context.json() ? R"({"apiVersion":"v1","kind":"Reassignment","items":[]})"
                                     : "nothing to move: all partitions already match the plan")
                  << '\n';
        return kDone;
    }
    return report_end(context, client, run_moves(context, client, std::move(moves), how));
}

int report_end(const Context& context, Client& client, const StoredPlan& plan) {
    if (runs_in_cluster(plan)) {
        std::cout << (context.json() ? plan_state_json(plan) : plan.id + " is running in the cluster") << '\n';
        return kDone;
    }
    check_complete(plan);
    client.renew();
    const PlanProgress progress = progress_of(plan, look_at(client, plan.moves), {});
    if (context.json()) {
        std::cout << progress_json(plan, progress, now_ms()) << '\n';
    } else {
        std::cout << fmt::format(
            "{} {}: {} of {} in place, {} copied in {}\n", plan.id, phase_name(plan.phase),
            grouped(progress.moves_in(MoveState::Done)),
            counted(static_cast<int64_t>(progress.moves.size()), "partition"),
            progress.done_bytes == 0 ? "0 bytes" : bytes_text(progress.done_bytes),
            duration_text((now_ms() - plan.created_ms) / 1000));
    }
    if (plan.phase == PlanPhase::Done || plan.phase == PlanPhase::Paused) return kDone;
    if (!plan.note.empty()) std::cerr << "error: " << plan.note << '\n';
    return kFailed;
}

int verify_moves(const Context& context, Client& client, const std::vector<PlannedMove>& moves) {
    const PlanView view = look_at(client, moves);
    std::map<TopicPartition, ShimReassignmentState> states;
    std::vector<TopicPartition> gone;
    bool all = true;
    for (const PlannedMove& move : moves) {
        const auto replicas = view.replicas.find(move.partition);
        if (replicas == view.replicas.end() || plans::is_recreated(move, view)) {
            gone.push_back(move.partition);
            continue;
        }
        const bool moving = view.ongoing.contains(move.partition);
        const std::vector<int32_t>& now = replicas->second;
        states[move.partition] = {now, move.to, !moving};
        all = all && !moving && now == move.to;
    }
    if (!context.json()) {
        std::cout << states_text(states) << "\n";
        for (const TopicPartition& one : gone)
            std::cout << fmt::format("Partition {} does not exist any more.\n", one.to_string());
        std::cout << '\n' << std::flush;
    }
    settle_left_plans(client, false);
    const Violations violations = violations_now(client, moves);
    if (context.json()) {
        Json items = Json::array();
        for (const auto& [partition, state] : states)
            items.push_back({{"topic", partition.topic},
                             {"partition", partition.partition},
                             {"replicas", state.current},
                             {"target", state.target},
                             {"in_progress", !state.done}});
        for (const TopicPartition& one : gone)
            items.push_back(
                {{"topic", one.topic}, {"partition", one.partition}, {"gone", true}});
        Json json = {{"apiVersion", "v1"},
                     {"kind", "Verification"},
                     {"complete", all},
                     {"violations", nullptr},
                     {"items", std::move(items)}};
        if (violations.count)
            json["violations"] = *violations.count;
        else
            json["violations_unknown"] = violations.unknown;
        std::cout << json.dump() << '\n';
    } else if (violations.count) {
        std::cout << fmt::format("not rack-safe: {}\n", counted(*violations.count, "partition"));
    } else {
        std::cout << fmt::format("not rack-safe: unknown, {}\n", violations.unknown);
    }
    return all && violations.count.value_or(0) == 0 ? kDone : kUnhealthy;
}

}  // namespace millrace::cli
