// tools/cli/plans/plan_topic.cc: keeps the plan topic from blocking a drain.
#include "cli/plans/plan_topic.h"

#include <fmt/format.h>
#include <poll.h>

#include <algorithm>
#include <iostream>
#include <utility>

#include "cli/plans/plan_loop.h"
#include "millrace/placement/selected_topics.h"
#include "millrace/plans/plan_topic.h"
#include "millrace/wire/gen/create_topics_response.h"
#include "millrace/wire/gen/delete_topics_request.h"
#include "millrace/wire/gen/delete_topics_response.h"

namespace millrace::cli {
namespace {

constexpr int kPlanTopicLooks = 300;
constexpr int kPlanTopicLookMs = 100;
constexpr const char* kPlanTopicName = "topic __millrace_plans";

const placement::Partition* plan_partition_in(const placement::Snapshot& snapshot) {
    for (const placement::Topic& topic : snapshot.topics) {
        if (topic.name == kPlansTopic && !topic.partitions.empty())
            return &topic.partitions.front();
    }
    return nullptr;
}

bool has_broker(const std::vector<int32_t>& ids, int32_t id) {
    return std::ranges::count(ids, id) > 0;
}

bool is_up(const placement::Snapshot& snapshot, int32_t id) {
    return std::ranges::any_of(snapshot.brokers, [id](const placement::Broker& broker) {
        return broker.id == id && (broker.state == placement::BrokerState::Up ||
                                   broker.state == placement::BrokerState::Cordoned);
    });
}

std::vector<int32_t> brokers_down(const placement::Snapshot& snapshot, std::vector<int32_t> ids) {
    std::erase_if(ids, [&](int32_t id) { return is_up(snapshot, id); });
    return ids;
}

bool is_leaderless(const placement::Partition& partition) {
    return partition.leader && *partition.leader < 0;
}

bool holds_plan_topic_back(const placement::Outcome& outcome) {
    const placement::PartitionName name{kPlansTopic, 0};
    if (outcome.refusal) return std::ranges::count(outcome.refusal->blocking, name) > 0;
    return std::ranges::count(outcome.plan.skipped, name, &placement::Skipped::name) > 0;
}

std::vector<placement::Broker> brokers_except(std::vector<placement::Broker> brokers,
                                              const std::vector<int32_t>& leaving) {
    std::erase_if(brokers, [&](const auto& broker) { return has_broker(leaving, broker.id); });
    return brokers;
}

/// The change is part of the first wave.
void add_plan_topic_change(placement::Plan& plan, const placement::Partition& partition,
                           std::vector<int32_t> to) {
    const PlannedMove move{{kPlansTopic, 0}, partition.replicas, std::move(to), {}, 0, 0};
    placement::Change change;
    change.name = {kPlansTopic, 0};
    change.from = move.from;
    change.to = move.to;
    change.adding = move.adding();
    change.removing = move.removing();
    change.bytes = partition.size_bytes * std::ssize(change.adding);
    change.reason = "the plan topic stays on the remaining brokers";
    ++plan.partitions_looked_at;
    plan.summary.replica_moves += std::ssize(change.adding);
    plan.summary.bytes_moved += change.bytes;
    for (placement::BrokerLine& line : plan.brokers) {
        line.replicas.before += std::ranges::count(change.from, line.id);
        line.replicas.after += std::ranges::count(change.to, line.id);
        line.leaders.before += change.from.front() == line.id ? 1 : 0;
        line.leaders.after += change.to.front() == line.id ? 1 : 0;
    }
    if (plan.waves.empty()) plan.waves.emplace_back();
    plan.waves.front().push_back(change.name);
    const auto place =
        std::ranges::lower_bound(plan.changes, change.name, {}, &placement::Change::name);
    plan.changes.insert(place, std::move(change));
}

/// The replicas by the metadata of any broker; none if the topic does not exist.
std::vector<int32_t> plan_topic_replicas_now(Client& client) {
    client.renew();
    const auto metadata = client.metadata(std::vector<std::string>{kPlansTopic});
    for (const auto& topic : metadata.topics) {
        if (!topic.partitions.empty()) return topic.partitions.front().replica_nodes;
    }
    return {};
}

void delete_plan_topic(Client& client) {
    constexpr int16_t kLastVersionWithNames = 5;
    wire::DeleteTopicsRequest request;
    request.topic_names.emplace_back(kPlansTopic);
    request.timeout_ms = client.timeout_ms();
    Connection& broker = client.any();
    const auto response = broker.ask<wire::DeleteTopicsResponse>(
        request, broker.version_of<wire::DeleteTopicsRequest>(kLastVersionWithNames),
        client.deadline());
    for (const auto& result : response.responses)
        check_error(result.error_code, result.error_message, kPlanTopicName);
}

/// Records that only the lost broker had are lost. A new leader reads the others.
void elect_any_plan_leader(Client& client) {
    constexpr int8_t kUncleanElection = 1;
    wire::ElectLeadersRequest request;
    request.election_type = kUncleanElection;
    request.timeout_ms = client.timeout_ms();
    auto& topic = request.topic_partitions->emplace_back();
    topic.topic = kPlansTopic;
    topic.partitions = {0};
    const auto response = client.ask<wire::ElectLeadersResponse>(request);
    check_error(response.error_code, std::nullopt, kPlanTopicName);
    for (const auto& results : response.replica_election_results) {
        for (const auto& result : results.partition_result) {
            if (error_code_from(result.error_code) != ErrorCode::ElectionNotNeeded)
                check_error(result.error_code, result.error_message, kPlanTopicName);
        }
    }
}

}  // namespace

placement::Outcome plan_with_plan_topic(const placement::Snapshot& snapshot,
                                        const placement::Request& request) {
    placement::Outcome outcome = placement::plan_selected_topics(snapshot, request);
    const placement::Partition* partition = plan_partition_in(snapshot);
    if (partition == nullptr) return outcome;
    // A drain creates the topic again, on the brokers that are chosen here.
    const bool is_lost = request.dead.size() == 1 && partition->replicas == request.dead &&
                         request.topics.empty() && !request.exclude_internal;
    // A plan that moves the topic also takes it off the brokers that are down.
    const bool lacks_broker =
        request.dead.empty() && !outcome.refusal &&
        !brokers_down(snapshot, partition->replicas).empty() &&
        std::ranges::count(outcome.plan.changes, placement::PartitionName{kPlansTopic, 0},
                           &placement::Change::name) > 0;
    if (!is_lost && !lacks_broker && !holds_plan_topic_back(outcome)) return outcome;
    std::vector<int32_t> leaving = request.away_from;
    leaving.insert(leaving.end(), request.dead.begin(), request.dead.end());
    std::vector<int32_t> kept = partition->replicas;
    if (std::erase_if(kept, [&](int32_t id) { return has_broker(leaving, id); }) == 0)
        return outcome;
    // A reassignment that lowers the replication factor waits for every replica that stays.
    std::erase_if(kept, [&](int32_t id) { return !is_up(snapshot, id); });
    std::vector<int32_t> to =
        plans::plan_topic_replicas(std::move(kept), brokers_except(snapshot.brokers, leaving));
    if (to.empty()) return outcome;
    if (!is_lost) to.resize(std::min(to.size(), partition->replicas.size()));

    placement::Snapshot others = snapshot;
    for (placement::Topic& topic : others.topics) {
        if (topic.name == kPlansTopic) topic.partitions.clear();
    }
    outcome = placement::plan_selected_topics(others, request);
    if (!outcome.refusal) add_plan_topic_change(outcome.plan, *partition, std::move(to));
    return outcome;
}

void check_plan_topic(Client& client, const placement::Snapshot& snapshot, int32_t drained,
                      bool dry_run) {
    const placement::Partition* partition = plan_partition_in(snapshot);
    if (partition == nullptr) return;
    const std::vector<int32_t>& replicas = partition->replicas;
    const std::vector<int32_t> down = brokers_down(snapshot, replicas);
    const std::string fix = fmt::format(
        "Start its brokers ({}). If they are permanently lost, delete the stored plans: millrace "
        "topic delete {} --internal",
        fmt::join(down.empty() ? replicas : down, ", "), kPlansTopic);
    if (is_leaderless(*partition) && down != std::vector{drained})
        throw Failure{kNoConnection, fmt::format("the topic {} has no leader", kPlansTopic), fix};
    const bool is_freed = has_broker(replicas, drained) && !down.empty();
    if (!dry_run || is_freed || !partition->isr || partition->isr->size() >= replicas.size())
        return;
    plans::ViewScope scope;
    scope.topics.insert(kPlansTopic);
    if (std::ssize(*partition->isr) >= read_view(client, scope).min_isr[kPlansTopic]) return;
    throw Failure{
        kFailed,
        fmt::format("the topic {} has too few in-sync replicas to store a plan", kPlansTopic), fix};
}

void free_plan_topic(Client& client, const placement::Snapshot& snapshot,
                     const placement::Plan& plan, int32_t drained) {
    const placement::Partition* partition = plan_partition_in(snapshot);
    const auto change = std::ranges::find(plan.changes, placement::PartitionName{kPlansTopic, 0},
                                          &placement::Change::name);
    if (partition == nullptr || change == plan.changes.end() ||
        !has_broker(change->removing, drained) || brokers_down(snapshot, change->removing).empty())
        return;
    if (partition->replicas.size() == 1) {
        std::cerr << fmt::format(
            "broker {} had the only replica of {}; creating the topic again, without the earlier "
            "plans\n",
            drained, kPlansTopic);
        delete_plan_topic(client);
    } else {
        if (is_leaderless(*partition)) {
            std::cerr << fmt::format(
                "broker {} had the only in-sync replica of {}; electing another, which may lack "
                "the latest plans\n",
                drained, kPlansTopic);
            elect_any_plan_leader(client);
        }
        for (const auto& [name, refusal] :
             alter_reassignments(client, {{{kPlansTopic, 0}, change->to}}))
            check_error(refusal.error_code, refusal.message, kPlanTopicName);
    }
    for (int i = 0; i < kPlanTopicLooks; ++i) {
        if (!has_broker(plan_topic_replicas_now(client), drained)) return;
        ::poll(nullptr, 0, kPlanTopicLookMs);
    }
}

void create_plan_topic_without(Client& client, const placement::Snapshot& snapshot,
                               int32_t drained) {
    if (!plan_topic_replicas_now(client).empty()) return;
    std::vector<int32_t> replicas =
        plans::plan_topic_replicas({}, brokers_except(snapshot.brokers, {drained}));
    if (replicas.empty()) return;
    const auto response = client.ask<wire::CreateTopicsResponse>(
        plans::plan_topic_request(std::move(replicas), client.timeout_ms()));
    for (const auto& topic : response.topics) {
        if (error_code_from(topic.error_code) != ErrorCode::TopicAlreadyExists)
            check_error(topic.error_code, topic.error_message, kPlanTopicName);
    }
}

}  // namespace millrace::cli
