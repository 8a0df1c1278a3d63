// tools/cli/plans/plan_checks.cc: ACLs, other plans, the throttle, and partitions that cannot move.
#include "cli/plans/plan_checks.h"

#include <fmt/core.h>

#include <algorithm>
#include <iostream>
#include <limits>
#include <set>

#include "cli/advice.h"
#include "cli/cluster/broker_status.h"
#include "cli/plans/rebalance.h"
#include "cli/report.h"
#include "cli/security/acl_check.h"
#include "millrace/plans/plan_topic.h"
#include "millrace/wire/gen/create_topics_response.h"
#include "millrace/wire/gen/describe_cluster_request.h"
#include "millrace/wire/gen/describe_cluster_response.h"
#include "millrace/wire/gen/metadata_request.h"
#include "millrace/wire/gen/produce_request.h"
#include "millrace/wire/gen/produce_response.h"

namespace millrace::cli {
namespace {

using security::Operation;

/// `bits` are the authorized operations that a broker reported, if it did.
bool lacks_operation(int32_t bits, Operation operation) {
    return bits != std::numeric_limits<int32_t>::min() &&
           (static_cast<uint32_t>(bits) >> static_cast<int>(operation) & 1U) == 0;
}

/// Fails as `request` would, so that the fix names the missing ACL. An empty topic is the cluster.
[[noreturn]] void deny_start(const char* request, const char* action, const std::string& topic) {
    const int16_t code = wire_error(topic.empty() ? ErrorCode::ClusterAuthorizationFailed
                                                  : ErrorCode::TopicAuthorizationFailed);
    note_denial(request, code, {topic, "", ""});
    throw Failure{kDenied, fmt::format("the user is not authorized to {}", action), "", code};
}

void check_cluster_rights(Client& client, const StartRequest& start) {
    wire::DescribeClusterRequest request;
    request.include_cluster_authorized_operations = true;
    const auto response = client.ask<wire::DescribeClusterResponse>(request);
    check_error(response.error_code, response.error_message, "the cluster");
    const int32_t bits = response.cluster_authorized_operations;
    if (lacks_operation(bits, Operation::Alter))
        deny_start("AlterPartitionReassignmentsRequest", "reassign partitions", "");
    if (!lacks_operation(bits, Operation::AlterConfigs)) return;
    if (start.changes_cordon) deny_start("IncrementalAlterConfigsRequest", "change a cordon", "");
    if (start.throttle > 0) deny_start("IncrementalAlterConfigsRequest", "set a throttle", "");
}

/// Metadata reports no operations for a topic that does not exist. A broker checks the ACLs of a
/// Produce request first, and this one has no records and no valid partition.
bool may_write_plan_topic(Client& client) {
    constexpr int16_t kLastVersionWithNames = 12;
    wire::ProduceRequest request;
    request.acks = 1;
    auto& topic = request.topic_data.emplace_back();
    topic.name = kPlansTopic;
    auto& partition = topic.partition_data.emplace_back();
    partition.index = -1;
    partition.records.emplace();
    Connection& broker = client.any();
    const auto response = broker.ask<wire::ProduceResponse>(
        request, broker.version_of<wire::ProduceRequest>(kLastVersionWithNames), client.deadline());
    for (const auto& answered : response.responses) {
        for (const auto& one : answered.partition_responses) {
            if (one.error_code == wire_error(ErrorCode::TopicAuthorizationFailed)) return false;
        }
    }
    return true;
}

void check_plan_topic_creation(Client& client) {
    if (!may_write_plan_topic(client)) deny_start("ProduceRequest", "store a plan", kPlansTopic);
    wire::CreateTopicsRequest request = plans::plan_topic_request({}, client.timeout_ms());
    request.validate_only = true;
    for (const auto& topic : client.ask<wire::CreateTopicsResponse>(request).topics) {
        if (topic.error_code == wire_error(ErrorCode::TopicAuthorizationFailed))
            deny_start("CreateTopicsRequest", "create the plan topic", kPlansTopic);
    }
}

void check_topic_rights(Client& client, const std::vector<PlannedMove>& moves, bool throttled) {
    std::set<std::string> moved;
    for (const PlannedMove& move : moves) {
        if (throttled) moved.insert(move.partition.topic);
    }
    wire::MetadataRequest request;
    request.allow_auto_topic_creation = false;
    request.include_topic_authorized_operations = true;
    if (!moved.contains(kPlansTopic)) request.topics->emplace_back().name = kPlansTopic;
    for (const std::string& name : moved)
        request.topics->emplace_back().name = name;
    for (const auto& topic : client.ask<wire::MetadataResponse>(request).topics) {
        const std::string name = topic.name.value_or("");
        const bool hidden = topic.error_code == wire_error(ErrorCode::TopicAuthorizationFailed);
        const auto lacks = [&](Operation operation) {
            return hidden || (topic.error_code == 0 &&
                              lacks_operation(topic.topic_authorized_operations, operation));
        };
        if (moved.contains(name) && lacks(Operation::AlterConfigs))
            deny_start("IncrementalAlterConfigsRequest", "set a throttle", name);
        if (name != kPlansTopic) continue;
        if (lacks(Operation::Read)) deny_start("FetchRequest", "read the stored plans", name);
        if (lacks(Operation::Write)) deny_start("ProduceRequest", "store a plan", name);
        if (topic.error_code == wire_error(ErrorCode::UnknownTopicOrPartition))
            check_plan_topic_creation(client);
    }
}

std::set<TopicPartition> leaderless_partitions(const placement::Snapshot& cluster) {
    std::set<TopicPartition> names;
    for (const placement::Topic& topic : cluster.topics) {
        for (const placement::Partition& partition : topic.partitions) {
            if (partition.leader.value_or(0) < 0) names.insert({topic.name, partition.partition});
        }
    }
    return names;
}

void warn_of_maintenance(Client& client, const std::vector<PlannedMove>& moves) {
    for (const int32_t id : read_maintenance(client).value_or(std::set<int32_t>())) {
        const auto count = std::ranges::count_if(moves, [id](const PlannedMove& move) {
            return std::ranges::count(move.adding(), id) > 0;
        });
        if (count == 0) continue;
        std::cerr << fmt::format(
            "warning: the plan adds {} to broker {}, which is in maintenance and may be stopped\n",
            counted(count, "replica"), id);
    }
}

/// Why the broker takes no replica of this move, and the fix; empty if it does.
std::pair<std::string, std::string> target_obstacle(const placement::Broker& broker,
                                                    const PlannedMove& move, bool uncordoned) {
    const bool is_new = std::ranges::count(move.from, broker.id) == 0;
    if (is_new && broker.state == placement::BrokerState::Cordoned && !uncordoned)
        return {fmt::format("broker {} is cordoned or has no usable disk", broker.id),
                "Choose other brokers, or see why it accepts no replicas: millrace doctor"};
    const auto wanted = move.wanted_dirs();
    const auto dir = wanted.find(broker.id);
    // A replica may stay in a directory that takes no new ones.
    const bool arrives = is_new || (dir != wanted.end() && !move.from_dirs.empty() &&
                                    std::ranges::count(move.from_dirs, dir->second) == 0);
    if (!arrives || dir == wanted.end() || broker.log_dirs.empty() ||
        std::ranges::count(broker.log_dirs, dir->second, &placement::LogDir::path) > 0)
        return {};
    return {fmt::format("broker {} has no usable log directory {}", broker.id, dir->second),
            fmt::format("List its log directories: millrace broker describe {}", broker.id)};
}

}  // namespace

bool is_balancer_plan(const StoredPlan& plan) { return plan.origin == plans::PlanOrigin::Balancer; }

std::optional<Failure> start_conflict(const std::map<std::string, StoredPlan>& plans,
                                      std::map<TopicPartition, OngoingReassignment> ongoing,
                                      bool additional, bool (*ignored)(const StoredPlan&)) {
    for (const auto& [id, plan] : plans) {
        if (is_over(plan.phase) || !is_driven(plan)) continue;
        if (!ignored(plan)) {
            return Failure{
                kConflict, fmt::format("plan {} is already being run by {}", id, plan.driver),
                "Wait for it to finish, or cancel it: millrace reassign-partitions cancel " + id};
        }
        for (const PlannedMove& move : plan.moves)
            ongoing.erase(move.partition);
    }
    if (ongoing.empty() || additional) return std::nullopt;
    return Failure{
        kConflict,
        fmt::format("{} {} already being reassigned, including {}",
                    counted(std::ssize(ongoing), "partition"), ongoing.size() == 1 ? "is" : "are",
                    ongoing.begin()->first.to_string()),
        "Wait, or add --additional to start anyway. See the replicas that are being added: "
        "millrace topic describe " +
            ongoing.begin()->first.topic};
}

std::optional<Failure> blocked_moves(const placement::Snapshot& cluster,
                                     const std::vector<PlannedMove>& moves, int32_t uncordoned) {
    const std::set<TopicPartition> leaderless = leaderless_partitions(cluster);
    std::map<int32_t, const placement::Broker*> brokers;
    for (const placement::Broker& broker : cluster.brokers)
        brokers[broker.id] = &broker;
    plans::Reasons reasons;
    std::string fix;
    for (const PlannedMove& move : moves) {
        std::pair<std::string, std::string> obstacle;
        if (leaderless.contains(move.partition) && !move.adding().empty())
            obstacle = {"it has no leader", "Start its brokers. Find them: millrace doctor"};
        for (const int32_t id : move.to) {
            if (obstacle.first.empty() && brokers.contains(id))
                obstacle = target_obstacle(*brokers[id], move, id == uncordoned);
        }
        if (obstacle.first.empty()) continue;
        reasons.add(move.partition, obstacle.first);
        if (fix.empty()) fix = obstacle.second;
    }
    if (reasons.count == 0) return std::nullopt;
    return Failure{kFailed, "the plan cannot reassign " + reasons.text(), fix};
}

void check_start(Client& client, const placement::Snapshot& cluster,
                 const std::vector<PlannedMove>& moves, const StartRequest& request) {
    client.renew();
    check_cluster_rights(client, request);
    check_topic_rights(client, moves, request.throttle > 0);
    PlanStore store(client);
    // A drain may first give the plan topic a leader. No plan runs without one.
    if (!leaderless_partitions(cluster).contains({kPlansTopic, 0})) store.refresh();
    if (auto conflict =
            start_conflict(store.plans(), list_reassignments(client), request.additional))
        throw *std::move(conflict);
    warn_of_maintenance(client, moves);
    if (request.throttle > 0 && !moves.empty())
        check_throttle(moves, request.throttle, measure_write_rates(client, moves));
    client.renew();
}

void warn_of_refused_start(Client& client, const placement::Snapshot& cluster,
                           const std::vector<PlannedMove>& moves) {
    try {
        check_start(client, cluster, moves, {});
    } catch (const Failure& failure) {
        if (failure.exit_code == kInterrupted) throw;
        std::cerr << fmt::format(
            "warning: the plan cannot start now: {}\n  fix: {}\n", failure.error,
            advised(failure.fix.empty() ? usual_fix(failure, "") : failure.fix));
    }
}

}  // namespace millrace::cli
