// tools/cli/cluster/cluster_state.cc: the requests that a picture of the cluster takes.
#include "cli/cluster/cluster_state.h"

#include <fmt/core.h>

#include <algorithm>
#include <iostream>

#include "cli/client/reassign_client.h"
#include "cli/client/visibility.h"
#include "cli/cluster/broker_status.h"
#include "cli/plans/plan_store.h"
#include "cli/text/progress.h"
#include "millrace/base/escaped_text.h"
#include "millrace/wire/gen/describe_cluster_request.h"
#include "millrace/wire/gen/describe_cluster_response.h"
#include "millrace/wire/gen/describe_configs_response.h"
#include "millrace/wire/gen/describe_log_dirs_request.h"
#include "millrace/wire/gen/describe_log_dirs_response.h"
#include "millrace/wire/gen/metadata_request.h"

namespace millrace::cli {
namespace {

constexpr int kSilentMs = 2'000;
constexpr size_t kVersionBytesMax = 64;
constexpr const char* kMinIsr = "min.insync.replicas";

/// Bytes of partitions, by topic and index: the largest copy of each.
using PartitionBytes = std::map<std::string, std::vector<int64_t>>;

/// Without `sizes` no partition is asked for.
void read_dirs(Client& client, ClusterBroker& broker, placement::Broker& planned, PartitionBytes* sizes) {
    wire::DescribeLogDirsRequest request;
    if (sizes != nullptr) request.topics.reset();
    const auto response = client.ask_node<wire::DescribeLogDirsResponse>(broker.id, request);
    broker.version = with_controls_escaped(client.node(broker.id).node_version().substr(0, kVersionBytesMax));
    // Before version 3 a refusal is an empty list.
    broker.dirs_denied = response.error_code != 0 || response.results.empty();
    for (const auto& result : response.results) {
        BrokerDir& dir = broker.dirs.emplace_back();
        dir.path = result.log_dir;
        dir.offline = result.error_code != 0;
        dir.cordoned = result.is_cordoned;
        if (dir.offline) continue;  // nothing can be placed there
        for (const auto& topic : result.topics) {
            if (sizes == nullptr) break;  // of an older broker, which tells all
            auto& largest = (*sizes)[topic.name];
            for (const auto& partition : topic.partitions) {
                dir.bytes += partition.partition_size;
                const auto index = static_cast<size_t>(partition.partition_index);
                if (partition.is_future_key || index >= placement::kMaxPartitions) continue;
                if (index >= largest.size()) largest.resize(std::max(index + 1, topic.partitions.size()));
                largest[index] = std::max(largest[index], partition.partition_size);
            }
        }
        placement::LogDir& planned_dir = planned.log_dirs.emplace_back();
        planned_dir.path = dir.path;
        if (result.total_bytes < 0 || result.usable_bytes < 0) continue;
        planned_dir.capacity_bytes = result.total_bytes;
        planned_dir.used_bytes = result.total_bytes - result.usable_bytes;
        broker.disk_total += result.total_bytes;
        broker.disk_used += planned_dir.used_bytes;
    }
}

void read_brokers(Client& client, ClusterState& state, PartitionBytes* sizes) {
    constexpr int16_t kListsFenced = 2;
    client.any().version_of<wire::MetadataRequest>();  // fails on a controller listener, and says so
    wire::DescribeClusterRequest request;
    request.include_fenced_brokers = client.any().version_of<wire::DescribeClusterRequest>() >= kListsFenced;
    const auto response = client.ask<wire::DescribeClusterResponse>(request);
    check_error(response.error_code, response.error_message, "the cluster");
    state.cluster_id = response.cluster_id;
    for (const auto& found : response.brokers) {
        ClusterBroker& broker = state.brokers.emplace_back();
        broker.id = found.broker_id;
        broker.host = found.host;
        broker.port = found.port;
        broker.rack = found.rack.value_or("");
        broker.fenced = found.is_fenced;
    }
    std::sort(state.brokers.begin(), state.brokers.end(),
              [](const ClusterBroker& a, const ClusterBroker& b) { return a.id < b.id; });
    for (ClusterBroker& broker : state.brokers) {
        placement::Broker& planned = state.snapshot.brokers.emplace_back();
        planned.id = broker.id;
        planned.labels = placement::labels_of_rack(broker.rack);
        if (broker.fenced) {
            broker.answers = false;
            planned.state = placement::BrokerState::Down;
            continue;
        }
        try {
            client.renew(kSilentMs);
            read_dirs(client, broker, planned, sizes);
        } catch (const Failure& failure) {
            // Not found: it was fenced since the first answer.
            if (failure.exit_code != kNoConnection && failure.exit_code != kNotFound) throw;
            broker.answers = false;
            client.forget_connections();
        }
        client.renew();
        const auto is_closed = [](const BrokerDir& dir) { return dir.cordoned || dir.offline; };
        if (!broker.dirs.empty() && std::ranges::all_of(broker.dirs, is_closed))
            planned.state = placement::BrokerState::Cordoned;
    }
    state.snapshot.axes = placement::axes_of_labels(state.snapshot.brokers);
}

void read_topics(Client& client, ClusterState& state, const PartitionBytes& sizes) {
    const auto read = [&client] { return client.metadata(std::nullopt).topics; };
    MetadataTopics topics = read();
    if (!state.quorum.leaderless()) state.reassignments = reassignments_of(client, topics, read);
    state.topics_hidden = !sees_all_topics(client);
    std::map<int32_t, ClusterBroker*> by_id;
    for (ClusterBroker& broker : state.brokers)
        by_id[broker.id] = &broker;
    state.snapshot.topics.reserve(topics.size());
    const std::vector<int64_t> unknown;
    for (auto& found : topics) {
        placement::Topic& topic = state.snapshot.topics.emplace_back();
        topic.name = found.name.value_or("");
        check_error(found.error_code, std::nullopt, "topic '" + topic.name + "'");
        state.topic_ids.emplace(topic.name, found.topic_id);
        const auto measured = sizes.find(topic.name);
        const auto& largest = measured == sizes.end() ? unknown : measured->second;
        topic.partitions.reserve(found.partitions.size());
        for (auto& from : found.partitions) {
            placement::Partition& partition = topic.partitions.emplace_back();
            partition.partition = from.partition_index;
            partition.leader = from.leader_id;
            const auto index = static_cast<size_t>(from.partition_index);
            if (index < largest.size()) partition.size_bytes = largest[index];
            for (const int32_t id : from.replica_nodes) {
                const auto broker = by_id.find(id);
                if (broker == by_id.end()) continue;
                ++broker->second->replicas;
                const auto& isr = from.isr_nodes;
                if (std::find(isr.begin(), isr.end(), id) == isr.end() &&
                    !state.reassignments.is_adding(topic.name, from.partition_index, id))
                    ++broker->second->out_of_sync;
            }
            const auto leader = by_id.find(from.leader_id);
            if (leader != by_id.end()) ++leader->second->leaders;
            partition.replicas = std::move(from.replica_nodes);
            partition.isr = std::move(from.isr_nodes);
        }
    }
    std::sort(state.snapshot.topics.begin(), state.snapshot.topics.end(),
              [](const auto& a, const auto& b) { return a.name < b.name; });
}

void read_min_isr(Client& client, ClusterState& state) {
    std::vector<std::string> topics;
    for (const placement::Topic& topic : state.snapshot.topics)
        topics.push_back(topic.name);
    if (topics.empty()) return;
    const auto response = client.ask<wire::DescribeConfigsResponse>(
        configs_request(kTopicResource, std::move(topics), {kMinIsr}));
    for (const auto& result : response.results) {
        if (result.error_code == wire_error(ErrorCode::TopicAuthorizationFailed))
            state.min_isr_unknown.insert(result.resource_name);
        for (const auto& entry : result.configs) {
            if (entry.value) state.min_isr[result.resource_name] = std::atoi(entry.value->c_str());
        }
    }
}

void read_replicas_into(Client& client, ClusterState& state, Sizes sizes) {
    PartitionBytes bytes;
    read_brokers(client, state, sizes == Sizes::Asked ? &bytes : nullptr);
    read_topics(client, state, bytes);
}

}  // namespace

bool ClusterState::dirs_denied() const {
    return std::any_of(brokers.begin(), brokers.end(), [](const ClusterBroker& b) { return b.dirs_denied; });
}

Unknowns ClusterState::unknowns() const {
    return {topics_hidden, !quorum.known, dirs_denied(), !reassignments.known, !min_isr_unknown.empty()};
}

bool ClusterBroker::cordoned() const {
    return !dirs.empty() &&
           std::all_of(dirs.begin(), dirs.end(), [](const BrokerDir& d) { return d.cordoned; });
}

std::string ClusterBroker::cordon_word() const {
    if (drain != Drain::None) return drain == Drain::Running ? "draining" : "drained";
    return cordoned() ? "cordoned" : "";
}

std::string ClusterBroker::shown_state() const {
    std::string text = fenced ? "down" : answers ? "" : "silent";
    for (const std::string& word : {std::string(in_maintenance() ? "maintenance" : ""), cordon_word()}) {
        if (!word.empty()) text += (text.empty() ? "" : ", ") + word;
    }
    return text.empty() ? "up" : text;
}

const ClusterBroker& ClusterState::broker(int32_t id) const {
    std::string known;
    for (const ClusterBroker& broker : brokers) {
        if (broker.id == id) return broker;
        known += fmt::format("{}{}", known.empty() ? "" : ", ", broker.id);
    }
    throw Failure{kNotFound, fmt::format("broker {} is not registered", id),
                  "Use one of these broker ids: " + known + "."};
}

const placement::Broker& ClusterState::labels_of(int32_t id) const {
    return *std::find_if(snapshot.brokers.begin(), snapshot.brokers.end(),
                         [id](const placement::Broker& b) { return b.id == id; });
}

void note_hidden_topics(const ClusterState& state) {
    if (state.topics_hidden)
        std::cerr << "note: the counts omit topics on which the user lacks DESCRIBE\n";
}

void note_uncertain_placement(const ClusterState& state) {
    if (state.topics_hidden || state.dirs_denied())
        std::cerr << "note: the real placement may differ, because ACLs may hide topics or cordons from the user\n";
}

Json broker_json(const ClusterBroker& broker) {
    Json entry = {{"id", broker.id},
                  {"host", broker.host},
                  {"port", broker.port},
                  {"rack", broker.rack.empty() ? Json(nullptr) : Json(broker.rack)},
                  {"state", broker.state()},
                  {"version", broker.version.empty() ? Json(nullptr) : Json(broker.version)},
                  {"answers", broker.answers},
                  {"leaders", broker.leaders},
                  {"replicas", broker.replicas},
                  {"replicasOutOfSync", broker.out_of_sync}};
    entry.update(broker_status_json(broker));
    if (broker.disk_total > 0) {
        entry["diskBytes"] = broker.disk_total;
        entry["diskUsedBytes"] = broker.disk_used;
    }
    Json dirs = Json::array();
    for (const BrokerDir& dir : broker.dirs) {
        dirs.push_back({{"path", dir.path},
                        {"offline", dir.offline},
                        {"cordoned", dir.cordoned},
                        {"bytes", dir.bytes}});
    }
    entry["logDirs"] = broker.dirs_denied ? Json(nullptr) : std::move(dirs);
    return entry;
}

ClusterState read_racks(Client& client) {
    ClusterState state;
    read_brokers(client, state, nullptr);
    return state;
}

ClusterState read_replicas(Client& client, Sizes sizes) {
    ClusterState state;
    read_replicas_into(client, state, sizes);
    return state;
}

ClusterState read_cluster(Client& client, Sizes sizes) {
    ClusterState state;
    state.quorum = read_quorum(client);  // first: what follows is not older
    read_replicas_into(client, state, sizes);
    if (state.quorum.high_watermark >= 0) state.snapshot.metadata_offset = state.quorum.high_watermark;
    read_min_isr(client, state);
    return state;
}

void measure_leader_growth(Client& client, ClusterState& state, int32_t seconds) {
    std::set<PartitionReplica> leaders;
    for (const placement::Topic& topic : state.snapshot.topics) {
        for (const placement::Partition& partition : topic.partitions) {
            if (partition.leader.value_or(-1) >= 0)
                leaders.insert({*partition.leader, {topic.name, partition.partition}});
        }
    }
    const auto before = replica_dirs(client, leaders);
    const int64_t from = now_ms();
    wait_with_progress(seconds * int64_t{1'000}, "measuring write rates");
    client.renew();
    const auto after = replica_dirs(client, leaders);
    const int64_t elapsed = std::max<int64_t>(1, now_ms() - from);
    for (placement::Topic& topic : state.snapshot.topics) {
        for (placement::Partition& partition : topic.partitions) {
            const PartitionReplica leader{partition.leader.value_or(-1),
                                          {topic.name, partition.partition}};
            const auto was = before.find(leader);
            const auto is = after.find(leader);
            if (was == before.end() || is == after.end() || !was->second.current ||
                !is->second.current || is->second.current_bytes < was->second.current_bytes)
                continue;
            const int64_t grown = is->second.current_bytes - was->second.current_bytes;
            partition.bytes_in_rate = grown * 1'000 / elapsed;
            state.write_rates[leader.partition] = partition.bytes_in_rate;
        }
    }
}

}  // namespace millrace::cli
