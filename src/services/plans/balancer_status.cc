// src/services/plans/balancer_status.cc: renders the balancer's status.
#include "services/plans/balancer_status.h"

#include <algorithm>
#include <nlohmann/json.hpp>
#include <utility>

namespace millrace::services {
namespace {

using StatusJson = nlohmann::ordered_json;

constexpr int kStatusVersion = 1;
constexpr size_t kPlanLabelBytesMax = 200;
/// In the order of BalancerState.
constexpr const char* kBalancerStateNames[] = {"off",      "paused", "deciding", "waiting",
                                               "balanced", "advice", "moving",   "blocked"};

const char* balancer_state_name(BalancerState state) {
    return kBalancerStateNames[static_cast<size_t>(state)];
}

const char* hold_cause_name(balancer::Hold::Cause cause) {
    switch (cause) {
        case balancer::Hold::Cause::Paused: return "paused";
        case balancer::Hold::Cause::Cancelled: return "cancelled";
        case balancer::Hold::Cause::Undone: return "undone";
        case balancer::Hold::Cause::Placed: return "placed";
        case balancer::Hold::Cause::Emptied: return "emptied";
    }
    return "";
}

StatusJson goal_json(balancer::Goal goal) {
    return goal == balancer::Goal::None ? StatusJson() : StatusJson(balancer::goal_name(goal));
}

/// A move between the log directories of a broker adds no replica, and copies one.
double bytes_copied_by(const plans::StoredPlan& plan) {
    if (balancer::goal_of(plan.reason) == balancer::Goal::Leaders) return 0;
    double bytes = 0;
    for (const plans::PlannedMove& move : plan.moves) {
        const size_t copies = std::max<size_t>(move.adding().size(), move.log_dirs.empty() ? 0 : 1);
        bytes += static_cast<double>(move.bytes) * static_cast<double>(copies);
    }
    return std::clamp(bytes, 0.0, 1e18);
}

StatusJson running_plan_json(const BalancerStatus& status) {
    if (status.plan == nullptr) return nullptr;
    const plans::StoredPlan& plan = *status.plan;
    return {{"id", plan.id},
            {"state", plans::phase_name(plan.phase)},
            {"reason", plan.reason},
            {"wave", std::min<int64_t>(int64_t{plan.wave} + 1, plan.waves())},
            {"waves", plan.waves()},
            {"moves", plan.moves.size()},
            {"bytes", static_cast<int64_t>(bytes_copied_by(plan))},
            {"throttle", plan.throttle},
            {"throttleReason", status.throttle_reason}};
}

StatusJson advice_json(const BalancerStatus& status) {
    if (status.state != BalancerState::Advice) return nullptr;
    const balancer::Decision& decision = *status.decision;
    StatusJson moves = StatusJson::array();
    for (const plans::PlannedMove& move : decision.moves) {
        if (moves.size() == BalancerStatus::kAdvisedMovesMax) break;
        moves.push_back({{"topic", move.partition.topic},
                         {"partition", move.partition.partition},
                         {"from", move.from},
                         {"to", move.to},
                         {"logDirs", move.log_dirs},
                         {"bytes", move.bytes}});
    }
    return {{"count", decision.moves.size()}, {"bytes", decision.bytes}, {"moves", moves}};
}

StatusJson findings_json(const BalancerStatus& status) {
    if (status.decision == nullptr) return nullptr;
    const balancer::Findings& found = status.decision->findings;
    return {{"brokersDown", found.brokers_down},
            {"underReplicated", found.under_replicated},
            {"notSeparated", found.not_separated},
            {"fullDirs", found.full_dirs},
            {"replicasOnBadDisks", found.on_bad_disks},
            {"replicaSpread", found.replica_spread},
            {"bytesImbalancePercent", found.bytes_imbalance_percent},
            {"leaderImbalancePercent", found.leader_imbalance_percent}};
}

/// Any plan of a user places partitions. That is no objection to the balancer, and has a list of
/// its own.
StatusJson holds_json(const BalancerStatus& status, bool placed) {
    StatusJson holds = StatusJson::array();
    if (status.holds == nullptr) return holds;
    for (const balancer::Hold& hold : *status.holds) {
        if ((hold.cause == balancer::Hold::Cause::Placed) != placed) continue;
        holds.push_back({{"plan", hold.plan},
                         {"cause", hold_cause_name(hold.cause)},
                         {"goal", goal_json(hold.goal)},
                         {"text", hold.text()}});
    }
    return holds;
}

/// Everybody who may write to the plan topic can choose a plan's id and reason.
std::string plan_label(const std::string& text) {
    std::string label = text.substr(0, kPlanLabelBytesMax);
    std::replace_if(
        label.begin(), label.end(), [](char c) { return c < ' ' || c > '~'; }, '?');
    return label;
}

void add_plan_series(const std::map<std::string, plans::StoredPlan>& plans,
                     std::vector<ServiceMetric>& out) {
    size_t left = BalancerStatus::kPlanSeriesMax;
    for (auto at = plans.rbegin(); at != plans.rend() && left > 0; ++at) {
        const plans::StoredPlan& plan = at->second;
        if (plan.origin != plans::PlanOrigin::Balancer || !plan.is_whole()) continue;
        --left;
        out.push_back({"millrace_balancer_plan_bytes",
                       "Bytes that one of the balancer's latest plans copies in all.",
                       bytes_copied_by(plan),
                       {{"plan", plan_label(plan.id)},
                        {"goal", balancer::goal_name(balancer::goal_of(plan.reason))},
                        {"state", plans::phase_name(plan.phase)},
                        {"reason", plan_label(plan.reason)}}});
    }
}

void add_decision_series(const BalancerStatus& status, std::vector<ServiceMetric>& out) {
    const balancer::Findings& found = status.decision->findings;
    const auto add = [&](const char* name, const char* help, int64_t value) {
        out.push_back({name, help, static_cast<double>(value)});
    };
    add("millrace_balancer_full_directories", "Log directories above the high-water mark.",
        found.full_dirs);
    add("millrace_balancer_replica_spread",
        "Replicas of the broker with the most, minus those of the broker with the fewest.",
        found.replica_spread);
    add("millrace_balancer_bytes_imbalance_percent",
        "Largest deviation of a broker's bytes from the average.", found.bytes_imbalance_percent);
    add("millrace_balancer_leader_imbalance_percent",
        "Largest deviation of a broker's leader traffic from the average.",
        found.leader_imbalance_percent);
    out.push_back({"millrace_balancer_decision_seconds", "Time that the last decision took.",
                   static_cast<double>(status.decision_time.nanos) / 1e9});
}

}  // namespace

std::string balancer_status_json(const BalancerStatus& status) {
    const bool known = status.responsible != kNoNode;
    const StatusJson json = {
        {"version", kStatusVersion},
        {"answeredBy", status.self.value},
        {"broker", known ? StatusJson(status.responsible.value) : StatusJson()},
        {"mode", balancer::mode_name(status.mode)},
        {"paused", status.paused},
        {"state", balancer_state_name(status.state)},
        {"goal", goal_json(status.goal)},
        {"reason", status.reason},
        {"retryAfterMs",
         status.retry_after ? StatusJson(status.retry_after->millis()) : StatusJson()},
        {"stableForMs", status.stable_for.millis()},
        {"lastChange", status.last_change},
        {"bytesToday", status.bytes_today},
        {"plan", running_plan_json(status)},
        {"advice", advice_json(status)},
        {"findings", findings_json(status)},
        {"holds", holds_json(status, false)},
        {"placed", holds_json(status, true)}};
    return json.dump(-1, ' ', false, StatusJson::error_handler_t::replace);
}

void add_balancer_metrics(const BalancerStatus& status, std::vector<ServiceMetric>& out) {
    const bool responsible = status.responsible == status.self;
    out.push_back({"millrace_balancer_responsible",
                   "1 on the broker that runs the balancer, 0 on the others.",
                   responsible ? 1.0 : 0.0,
                   {{"mode", balancer::mode_name(status.mode)}}});
    if (!responsible) return;
    for (const char* state : kBalancerStateNames) {
        const bool current = std::string_view(state) == balancer_state_name(status.state);
        out.push_back({"millrace_balancer_state",
                       "1 for the state that the balancer is in.",
                       current ? 1.0 : 0.0,
                       {{"state", state}}});
    }
    out.push_back({"millrace_balancer_maintenance_brokers",
                   "Brokers in maintenance. No plan starts while there is one.",
                   static_cast<double>(status.in_maintenance)});
    out.push_back({"millrace_balancer_throttle_bytes_per_second",
                   "Replication throttle of the balancer's running plan, for each broker.",
                   status.plan == nullptr ? 0.0 : static_cast<double>(status.plan->throttle)});
    for (const auto& [goal, started] : status.started) {
        out.push_back({"millrace_balancer_plans_total",
                       "Plans that the balancer has started on this node.",
                       static_cast<double>(started.count),
                       {{"goal", balancer::goal_name(goal)}},
                       true});
    }
    for (const auto& [goal, started] : status.started) {
        out.push_back({"millrace_balancer_planned_bytes_total",
                       "Bytes to copy in the plans that the balancer has started on this node.",
                       static_cast<double>(started.bytes),
                       {{"goal", balancer::goal_name(goal)}},
                       true});
    }
    if (status.plans != nullptr) add_plan_series(*status.plans, out);
    if (status.decision != nullptr) add_decision_series(status, out);
}

}  // namespace millrace::services
