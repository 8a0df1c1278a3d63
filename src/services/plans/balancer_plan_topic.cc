// src/services/plans/balancer_plan_topic.cc: more replicas for the plan topic, and its own repair.
#include "services/plans/balancer_plan_topic.h"

#include <fmt/core.h>

#include <algorithm>
#include <utility>

#include "millrace/broker/cluster_client.h"
#include "millrace/broker/shard.h"
#include "millrace/control/controller_link.h"
#include "millrace/placement/throttle_note.h"
#include "millrace/plans/plan_topic.h"
#include "millrace/services/plan_view.h"
#include "millrace/wire/expected_assignment.h"
#include "millrace/wire/gen/alter_partition_reassignments_request.h"
#include "millrace/wire/gen/alter_partition_reassignments_response.h"
#include "millrace/wire/gen/alter_replica_log_dirs_request.h"
#include "millrace/wire/gen/alter_replica_log_dirs_response.h"

namespace millrace::services {
namespace {

constexpr size_t kMovesWithoutPlanMax = 100;
constexpr Duration kDirectoryCallTimeout = seconds(5);

void ask_for_directory(broker::ClusterClient& cluster, const plans::PlannedMove& move,
                       NodeId broker, const std::string& path) {
    using Request = wire::AlterReplicaLogDirsRequest;
    using Response = wire::AlterReplicaLogDirsResponse;
    Request request;
    auto& dir = request.dirs.emplace_back();
    dir.path = path;
    auto& topic = dir.topics.emplace_back();
    topic.name = move.partition.topic;
    topic.partitions = {move.partition.partition};
    topic.unknown_tags.add(wire::encode_expected_topic(move.topic_id));
    cluster.call<Response>(broker, std::move(request),
                           {{Request::kMinVersion, Request::kMaxVersion}, kDirectoryCallTimeout},
                           [](const Result<Response>&) {});
}

bool can_take_plan_topic(const balancer::Broker& broker, int32_t high_water_percent) {
    const auto has_space = [&](const balancer::Directory& dir) {
        return !dir.cordoned && (dir.capacity_bytes < 0 ||
                                 dir.used_bytes * 100 <= dir.capacity_bytes * high_water_percent);
    };
    return broker.up && !broker.cordoned && std::ranges::any_of(broker.dirs, has_space);
}

std::vector<placement::Broker> plan_topic_candidates(const balancer::Input& input) {
    std::vector<placement::Broker> brokers;
    for (const balancer::Broker& one : input.cluster.brokers) {
        placement::Broker& broker = brokers.emplace_back();
        broker.id = one.id;
        broker.labels = placement::labels_of_rack(one.rack);
        if (!can_take_plan_topic(one, input.settings.high_water_percent))
            broker.state = placement::BrokerState::Cordoned;
    }
    return brokers;
}

}  // namespace

void grow_plan_topic(const balancer::Input& input, balancer::Decision& decision) {
    if (decision.verdict != balancer::Verdict::Balanced) return;
    const auto topic = std::ranges::find_if(
        input.cluster.topics, [](const auto& one) { return one.name == placement::kPlansTopic; });
    if (topic == input.cluster.topics.end() || topic->partitions.empty()) return;
    const balancer::Partition& partition = topic->partitions.front();
    const std::vector<int32_t>& from = partition.replicas;
    if (partition.isr.size() < from.size() || input.memory.pins(topic->name, partition)) return;
    std::vector<int32_t> to = plans::plan_topic_replicas(from, plan_topic_candidates(input));
    if (to.size() == from.size()) return;

    const bool advises = input.settings.mode == balancer::Mode::Advise;
    decision.verdict = advises ? balancer::Verdict::Advice : balancer::Verdict::Start;
    // A plan with the goal Repair is cancelled while no broker is lost.
    decision.goal = balancer::Goal::Separation;
    decision.reason =
        fmt::format("{}: raise the replication factor of {} from {} to {}",
                    balancer::goal_name(decision.goal), topic->name, from.size(), to.size());
    decision.bytes = partition.size_bytes * (std::ssize(to) - std::ssize(from));
    decision.moves = {
        {{topic->name, partition.index}, from, std::move(to), {}, partition.size_bytes, 0}};
}

std::set<NodeId> full_plan_replicas(const LoadReports& reports) {
    std::set<NodeId> brokers;
    for (const auto& [id, report] : reports) {
        const ReplicaLoad* replica = report->find(placement::kPlansTopic, 0);
        if (replica == nullptr || replica->dir < 0) continue;
        if (report->dirs[static_cast<size_t>(replica->dir)].full) brokers.insert(NodeId(id));
    }
    return brokers;
}

std::vector<plans::PlannedMove> moves_without_plan(const std::vector<plans::PlannedMove>& repair) {
    const auto own = std::ranges::find_if(
        repair, [](const auto& one) { return one.partition.topic == placement::kPlansTopic; });
    if (own != repair.end()) return {*own};
    std::vector<plans::PlannedMove> moves;
    for (const plans::PlannedMove& move : repair) {
        if (move.wave == 0 && moves.size() < kMovesWithoutPlanMax) moves.push_back(move);
    }
    return moves;
}

void start_without_plan(const ServiceContext& context, const plans::PlannedMove& move) {
    const metadata::PartitionImage& state = *context.shard.image().topics.partition(
        move.topic_id, PartitionIndex(move.partition.partition));
    for (const auto& [broker, path] : move.wanted_dirs())
        ask_for_directory(context.cluster, move, NodeId(broker), path);
    if (move.to == move.from) return;
    using Response = wire::AlterPartitionReassignmentsResponse;
    wire::AlterPartitionReassignmentsRequest request;
    auto& topic = request.topics.emplace_back();
    topic.name = move.partition.topic;
    topic.unknown_tags.add(wire::encode_expected_topic(move.topic_id));
    auto& partition = topic.partitions.emplace_back();
    partition.partition_index = move.partition.partition;
    partition.replicas = move.to;
    partition.unknown_tags.add(wire::encode_expected_replicas(
        {move.from, plain_ids(state.adding), plain_ids(state.removing)}));
    control::call_controller(context.shard.controller(), std::move(request), {},
                             Reply<Response>([](const Response&) {}));
}

}  // namespace millrace::services
