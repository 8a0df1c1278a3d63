// tools/cli/cluster/doctor_reassignments.cc: `doctor` on reassignments and their throttles.
#include <fmt/core.h>

#include <algorithm>

#include "cli/client/reassign_client.h"
#include "cli/cluster/doctor_checks.h"
#include "cli/plans/plan_cure.h"
#include "cli/plans/plan_loop.h"
#include "cli/plans/plan_store.h"
#include "millrace/wire/gen/describe_configs_response.h"
#include "millrace/wire/gen/describe_log_dirs_request.h"
#include "millrace/wire/gen/describe_log_dirs_response.h"

namespace millrace::cli {
namespace {

constexpr size_t kThrottlesNamedMax = 5;
constexpr const char* kLogDirThrottle = "replica.alter.log.dirs.io.max.bytes.per.second";

struct SetThrottles {
    struct Resource {
        std::string name;  // "topic orders", "broker 1"
        std::string keys;  // each with a blank in front
    };
    std::vector<Resource> resources;
    bool some_denied = false;

    void add(const wire::DescribeConfigsResponse& response, const std::string& kind) {
        constexpr int8_t kSetOnTopic = 1;
        constexpr int8_t kSetOnBroker = 2;
        for (const auto& result : response.results) {
            some_denied = some_denied || (result.error_code != 0 &&
                                          failure_of(result.error_code, {}).exit_code == kDenied);
            std::string keys;
            for (const auto& entry : result.configs) {
                const bool own =
                    entry.config_source == kSetOnTopic || entry.config_source == kSetOnBroker;
                if (own && !entry.value.value_or("").empty()) keys += " " + entry.name;
            }
            if (!keys.empty()) resources.push_back({kind + " " + result.resource_name, keys});
        }
    }
};

SetThrottles read_set_throttles(Client& client, const ClusterState& state) {
    SetThrottles found;
    std::vector<std::string> topics;
    topics.reserve(state.snapshot.topics.size());
    for (const placement::Topic& topic : state.snapshot.topics)
        topics.push_back(topic.name);
    if (!topics.empty()) {
        found.add(client.ask<wire::DescribeConfigsResponse>(
                      configs_request(kTopicResource, std::move(topics),
                                      {"leader.replication.throttled.replicas",
                                       "follower.replication.throttled.replicas"})),
                  "topic");
    }
    for (const ClusterBroker& broker : state.brokers) {
        if (!broker.answers) continue;
        const auto request =
            configs_request(kBrokerResource, {std::to_string(broker.id)},
                            {"leader.replication.throttled.rate",
                             "follower.replication.throttled.rate", kLogDirThrottle});
        found.add(client.ask_node<wire::DescribeConfigsResponse>(broker.id, request), "broker");
    }
    return found;
}

/// ListPartitionReassignments does not list replicas that move between the directories of a broker.
bool moves_between_dirs(Client& client, const ClusterState& state) {
    wire::DescribeLogDirsRequest request;
    request.topics.reset();
    for (const ClusterBroker& broker : state.brokers) {
        if (broker.dirs.size() < 2) continue;
        for (const auto& dir :
             client.ask_node<wire::DescribeLogDirsResponse>(broker.id, request).results) {
            for (const auto& topic : dir.topics) {
                if (std::any_of(topic.partitions.begin(), topic.partitions.end(),
                                [](const auto& p) { return p.is_future_key; }))
                    return true;
            }
        }
    }
    return false;
}

/// A plan keeps its throttles between its waves and while it is paused.
std::optional<Finding> throttles_of_a_plan(Client& client) {
    PlanStore store(client);
    store.refresh();
    for (const auto& [id, plan] : store.plans()) {
        if (is_over(plan.phase) || plan.throttles.empty()) continue;
        if (is_driven(plan))
            return Finding{Grade::Fine, "none; plan " + id + " is using the current throttles"};
        return Finding{
            Grade::Warning, "set by plan " + id + ", which is unfinished and not running",
            fmt::format(
                "Resume the plan: millrace reassign-partitions resume {0}; or cancel it: millrace "
                "reassign-partitions cancel {0}",
                id)};
    }
    return std::nullopt;
}

/// The plans that have not ended. None if the plan topic cannot be read now.
std::vector<StoredPlan> unfinished_plans(Client& client, const ClusterState& state) {
    const bool led = std::ranges::any_of(state.snapshot.topics, [](const placement::Topic& topic) {
        return topic.name == kPlansTopic && !topic.partitions.empty() &&
               topic.partitions[0].leader.value_or(-1) >= 0;
    });
    if (!led) return {};
    PlanStore store(client);
    try {
        store.refresh();
    } catch (const Failure& failure) {
        if (failure.exit_code == kInterrupted) throw;
        client.forget_connections();
        return {};
    }
    std::vector<StoredPlan> found;
    for (const auto& [id, plan] : store.plans()) {
        if (plan.is_whole() && !is_over(plan.phase)) found.push_back(plan);
    }
    return found;
}

}  // namespace

void check_reassignments(Client& client, const ClusterState& state, Findings& findings) {
    if (state.quorum.leaderless()) return;
    auto ongoing = list_reassignments(client);
    if (!ongoing.empty())
        findings.push_back(
            {Grade::Fine, counted(std::ssize(ongoing), "partition") + " being reassigned"});
    for (const StoredPlan& plan : unfinished_plans(client, state)) {
        if (plan.skipped.count > 0) {
            findings.push_back(
                {Grade::Warning, fmt::format("plan {} skipped {}", plan.id, plan.skipped.text()),
                 cure_and_then(cure_of(plan.skipped, plan.id),
                               "see the plan: millrace reassign-partitions status " + plan.id)});
        }
        if (!is_driven(plan)) continue;
        // Its driver has watched its moves for longer than this command can.
        if (const plans::Reasons stalled = without_pace(plan.stalled); stalled.count > 0) {
            findings.push_back(
                {Grade::Warning,
                 fmt::format("plan {} makes no progress on {}", plan.id, stalled.text()),
                 cure_of(stalled, plan.id)});
        }
        PlanView view;
        view.ongoing = ongoing;
        for (const auto& [partition, one] : ongoing)
            view.replicas[partition] = one.replicas;
        for (const PlannedMove& move : plan.moves) {
            if (state_of(move, view) == MoveState::Moving) ongoing.erase(move.partition);
        }
    }
    if (const plans::Reasons stalled = survey_stalls(client, ongoing); stalled.count > 0)
        findings.push_back(
            {Grade::Warning, "no progress on " + stalled.text(), cure_of(stalled, "")});
}

void check_throttles(Client& client, const ClusterState& state, Findings& findings) {
    if (state.quorum.leaderless() || !list_reassignments(client).empty()) return;
    const SetThrottles set = read_set_throttles(client, state);
    if (set.resources.empty()) {
        findings.push_back(
            set.some_denied
                ? Finding{Grade::Unknown,
                          "not checked: the user is not authorized to read all configs",
                          "Grant the user DESCRIBE_CONFIGS on the cluster and the topics."}
                : Finding{Grade::Fine, "none"});
        return;
    }
    if (moves_between_dirs(client, state)) return;
    if (const auto of_plan = throttles_of_a_plan(client)) return findings.push_back(*of_plan);
    std::string names;
    std::string commands;
    for (size_t i = 0; i < std::min(set.resources.size(), kThrottlesNamedMax); ++i) {
        names += (i == 0 ? "" : ", ") + set.resources[i].name;
        commands += fmt::format("{}millrace config unset {}{}", i == 0 ? "" : "; ",
                                set.resources[i].name, set.resources[i].keys);
    }
    if (set.resources.size() > kThrottlesNamedMax)
        names += fmt::format(" and {} more", set.resources.size() - kThrottlesNamedMax);
    findings.push_back(
        {Grade::Warning, names + ": throttled, but no reassignment is running", commands});
}

}  // namespace millrace::cli
