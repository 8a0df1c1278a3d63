// tools/cli/plans/plan_calls.cc: the command line's side of the calls in plans/plan_grant.h.
#include "cli/plans/plan_calls.h"

#include <fmt/core.h>
#include <poll.h>

#include <algorithm>
#include <chrono>
#include <iostream>

#include "cli/client/service_call.h"
#include "cli/plans/plan_progress.h"

namespace millrace::cli {
namespace {

constexpr int kPlanCallMs = 10'000;  // the broker responds within five seconds
constexpr int kReportCallMs = 2'000;
constexpr int kPlanCallPauseMs = 100;
constexpr std::chrono::seconds kPlanCallsTime{30};
constexpr int kLooksAfterYield = 30;

/// One attempt. A leader that is missing or does not respond gives NOT_LEADER_OR_FOLLOWER.
std::optional<wire::ServiceResponse> call_plan_leader(Client& client, const char* name,
                                                      const std::string& body, int timeout_ms) {
    std::optional<wire::ServiceResponse> response =
        wire::ServiceResponse{ErrorCode::NotLeaderOrFollower, "the plan topic has no leader"};
    try {
        client.renew(std::max(timeout_ms, client.broker_timeout_ms(timeout_ms)));
        const auto metadata = client.metadata(std::vector<std::string>{kPlansTopic});
        for (const auto& topic : metadata.topics) {
            if (topic.partitions.empty() || topic.partitions.front().leader_id < 0) continue;
            response = call_service(client, topic.partitions.front().leader_id, {name, body});
        }
    } catch (const Failure& failure) {
        if (failure.exit_code != kNoConnection && failure.exit_code != kNotFound) throw;
        client.forget_connections();
        response->body = failure.error;
    }
    client.renew();
    return response;
}

/// The broker that is asked may see the reverted reassignments later than the controller.
void wait_for_reverted_moves(Client& client, const StoredPlan& plan) {
    for (int i = 0; i < kLooksAfterYield; ++i) {
        client.renew();
        if (drifted_moves(plan.moves, 0, look_at(client, plan.moves)).empty()) return;
        ::poll(nullptr, 0, kPlanCallPauseMs);
    }
}

bool is_repair_in_the_way(const PlanStore& store, const std::vector<PlannedMove>& moves,
                          int32_t drained) {
    std::set<TopicPartition> names;
    for (const PlannedMove& move : moves)
        names.insert(move.partition);
    const auto overlaps = [&](const PlannedMove& move) {
        return names.contains(move.partition) || std::ranges::count(move.to, drained) > 0;
    };
    return std::ranges::any_of(store.plans(), [&](const auto& entry) {
        const StoredPlan& plan = entry.second;
        return plans::is_repair(plan) && !is_over(plan.phase) && plan.phase != PlanPhase::Paused &&
               std::ranges::any_of(plan.moves, overlaps);
    });
}

}  // namespace

std::string acting_user(Client& client) {
    client.renew();
    const auto response =
        call_service(client.any(), {plans::kPrincipalCall, plans::empty_body()}, client.deadline());
    const bool known =
        response && response->error == ErrorCode::None && response->body != "User:ANONYMOUS";
    return known ? response->body : who_am_i();
}

bool stop_balancer_plan(Client& client, PlanStore& store, const std::vector<PlannedMove>& moves,
                        int32_t drained) {
    client.renew();
    store.refresh();
    if (store.plans().empty()) return false;
    const std::string request = plans::prepare_json(!is_repair_in_the_way(store, moves, drained));
    std::string stopped;
    const auto until = std::chrono::steady_clock::now() + kPlanCallsTime;
    while (std::chrono::steady_clock::now() < until) {
        const auto response = call_plan_leader(client, plans::kPrepareCall, request, kPlanCallMs);
        if (!response) break;
        if (!plans::should_submit_again(response->error)) {
            // After an error, the caller finds the running plan by itself.
            const auto prepared = plans::read_prepared(response->body);
            if (!prepared || prepared->stopping.empty()) break;
            if (stopped != prepared->stopping)
                std::cerr << fmt::format("stopping the balancer's plan {}\n", prepared->stopping);
            stopped = prepared->stopping;
        }
        ::poll(nullptr, 0, kPlanCallPauseMs);
    }
    if (stopped.empty()) return false;
    store.refresh();
    if (const StoredPlan* plan = store.book().find(stopped)) wait_for_reverted_moves(client, *plan);
    return true;
}

std::optional<wire::ServiceResponse> submit_plan(Client& client, const StoredPlan& plan) {
    const std::string body = plans::submission_json(plans::submission_of(plan));
    const auto until = std::chrono::steady_clock::now() + kPlanCallsTime;
    for (;;) {
        auto response = call_plan_leader(client, plans::kSubmitCall, body, kPlanCallMs);
        if (!response || !plans::should_submit_again(response->error)) return response;
        if (std::chrono::steady_clock::now() > until)
            return wire::ServiceResponse{ErrorCode::RequestTimedOut, response->body};
        ::poll(nullptr, 0, kPlanCallPauseMs);
    }
}

std::optional<plans::RunReport> read_run_report(Client& client, const std::string& id) {
    const auto response =
        call_plan_leader(client, plans::kReportCall, plans::report_query_json({id}), kReportCallMs);
    if (!response || response->error != ErrorCode::None) return std::nullopt;
    auto report = plans::read_report(response->body);
    if (report && report->run.empty()) report.reset();
    return report;
}

}  // namespace millrace::cli
