// tools/cli/cluster/topic_describe.cc: `topic describe`: partitions, sizes, offsets, own configs.
#include <fmt/core.h>

#include <algorithm>
#include <iostream>
#include <optional>
#include <set>

#include "cli/advice.h"
#include "cli/client/client.h"
#include "cli/client/config_request.h"
#include "cli/client/offsets.h"
#include "cli/cluster/cluster_state.h"
#include "cli/cluster/reassignments.h"
#include "cli/cluster/topic_racks.h"
#include "cli/text/output.h"
#include "millrace/wire/gen/describe_configs_response.h"
#include "millrace/wire/gen/describe_log_dirs_request.h"
#include "millrace/wire/gen/describe_log_dirs_response.h"

namespace millrace::cli {
namespace {

using Topic = wire::MetadataResponse::MetadataResponseTopic;
constexpr int8_t kTopicSource = 1;

std::string joined(const std::vector<int32_t>& ids) {
    std::string text;
    for (const int32_t id : ids)
        text += (text.empty() ? "" : " ") + std::to_string(id);
    return text;
}

struct OwnConfig {
    std::string key;
    std::string value;
    bool set_here;
};

/// Nothing for who may see the topic but not its configs: that is a right of its own.
std::optional<std::vector<OwnConfig>> configs_of(Client& client, const std::string& name) {
    const auto response =
        client.ask<wire::DescribeConfigsResponse>(configs_request(kTopicResource, {name}));
    std::vector<OwnConfig> configs;
    for (const auto& result : response.results) {
        if (result.error_code == wire_error(ErrorCode::TopicAuthorizationFailed)) return std::nullopt;
        check_error(result.error_code, result.error_message, "configs of '" + name + "'");
        for (const auto& entry : result.configs) {
            configs.push_back(
                {entry.name, entry.value.value_or(""), entry.config_source == kTopicSource});
        }
    }
    return configs;
}

/// Bytes of each partition on its leader; brokers that do not answer are left out.
std::map<int32_t, int64_t> sizes_of(Client& client, const Topic& topic) {
    wire::DescribeLogDirsRequest request;
    auto& wanted = request.topics->emplace_back();
    wanted.topic = topic.name.value_or("");
    std::map<int32_t, int32_t> leaders;
    std::set<int32_t> nodes;
    for (const auto& partition : topic.partitions) {
        wanted.partitions.push_back(partition.partition_index);
        leaders[partition.partition_index] = partition.leader_id;
        if (partition.leader_id >= 0) nodes.insert(partition.leader_id);
    }
    std::map<int32_t, int64_t> sizes;
    for (const int32_t node : nodes) {
        wire::DescribeLogDirsResponse response;
        try {
            response = client.ask_node<wire::DescribeLogDirsResponse>(node, request);
        } catch (const Failure&) {
            continue;
        }
        for (const auto& dir : response.results) {
            for (const auto& found : dir.topics) {
                for (const auto& p : found.partitions) {
                    if (leaders[p.partition_index] == node && !p.is_future_key) {
                        sizes[p.partition_index] = p.partition_size;
                    }
                }
            }
        }
    }
    return sizes;
}

std::string state_of(const wire::MetadataResponse::MetadataResponsePartition& partition, size_t factor) {
    if (partition.leader_id < 0) return "offline";
    if (partition.isr_nodes.size() < factor) return "under-replicated";
    return "ok";
}

std::string state_cell(const std::string& state, bool reassigning, bool reassignments_known, bool rack_safe) {
    std::string text = state == "ok" ? "" : state;
    if (state == "under-replicated" && !reassignments_known) text += " or reassigning";
    if (reassigning) text += text.empty() ? "reassigning" : ", reassigning";
    if (!rack_safe) text += text.empty() ? "not rack-safe" : ", not rack-safe";
    return text.empty() ? state : text;
}

std::string value_of(const std::vector<OwnConfig>& configs, const std::string& key) {
    for (const OwnConfig& config : configs) {
        if (config.key == key) return config.value;
    }
    return "";
}

void print_topic(const Topic& topic, const std::optional<std::vector<OwnConfig>>& known, const Table& table,
                 const std::map<int32_t, int64_t>& sizes, size_t replicas) {
    const std::vector<OwnConfig> configs = known.value_or(std::vector<OwnConfig>());
    int64_t bytes = 0;
    for (const auto& [index, size] : sizes)
        bytes += size;
    const std::string on_disk = sizes.empty() ? "size unknown"
                                : sizes.size() < topic.partitions.size() ? "at least " + bytes_text(bytes) + " on disk"
                                                                         : bytes_text(bytes) + " on disk";
    std::cout << facts(fmt::format(
        "{}   id {}   {}   RF {}   min.insync.replicas {}   {}", topic.name.value_or(""),
        topic.topic_id.to_string(),
        counted(static_cast<int64_t>(topic.partitions.size()), "partition"), replicas,
        known ? value_of(configs, "min.insync.replicas") : "unknown", on_disk));
    std::string own;
    for (const OwnConfig& config : configs) {
        if (config.set_here) own += fmt::format("  {}={}", config.key, config.value);
    }
    if (!own.empty()) std::cout << paragraph("configs:" + own.substr(1), 9);
    std::cout << '\n' << table.to_string();
}

/// Read once, and only if a topic is not rack-safe without them: it takes a request to each broker.
using CordonedBrokers = std::optional<std::set<int32_t>>;

/// Nothing from a cluster that does not tell its racks.
TopicRacks racks_of(Client& client, const Topic& topic, const Reassignments& reassignments,
                    CordonedBrokers& cordoned) {
    std::map<int32_t, std::vector<int32_t>> replicas;
    for (const auto& p : topic.partitions) {
        replicas[p.partition_index] =
            reassignments.without_adding(topic.name.value_or(""), p.partition_index, p.replica_nodes);
    }
    try {
        const std::vector<ClusterNode> nodes = cluster_nodes(client, true);
        if (!cordoned) {
            TopicRacks racks = racks_of_topic(nodes, replicas);
            if (racks.unsafe == 0) return racks;
            cordoned.emplace();
            const ClusterState state = read_racks(client);
            for (const placement::Broker& broker : state.snapshot.brokers) {
                if (broker.state == placement::BrokerState::Cordoned) cordoned->insert(broker.id);
            }
        }
        return racks_of_topic(nodes, replicas, *cordoned);
    } catch (const Failure&) {
        return {};
    }
}

Json describe(Client& client, const Context& context, const std::string& name, CordonedBrokers& cordoned) {
    const auto read = [&] { return MetadataTopics{client.topic(name)}; };
    MetadataTopics topics = read();
    const Reassignments reassignments = reassignments_of(client, topics, read);
    Topic& topic = topics.front();
    std::sort(topic.partitions.begin(), topic.partitions.end(),
              [](const auto& a, const auto& b) { return a.partition_index < b.partition_index; });
    const std::optional<std::vector<OwnConfig>> configs = configs_of(client, name);
    const auto sizes = sizes_of(client, topic);
    const auto starts = list_offsets(client, topic, kEarliestTimestamp);
    const auto ends = list_offsets(client, topic, kLatestTimestamp);

    Json item{{"name", name},
              {"id", topic.topic_id.to_string()},
              {"internal", topic.is_internal},
              {"configs", configs ? Json::object() : Json(nullptr)},
              {"partitions", Json::array()}};
    for (const OwnConfig& config : configs.value_or(std::vector<OwnConfig>())) {
        if (config.set_here) item["configs"][config.key] = config.value;
    }
    TopicRacks racks = racks_of(client, topic, reassignments, cordoned);
    std::vector<std::string> headings{">PART", ">LEADER", "REPLICAS", "ISR",
                                      ">SIZE", ">START",  ">END"};
    headings.insert(headings.end(), racks.axes.begin(), racks.axes.end());
    headings.emplace_back("STATE");
    Table table(std::move(headings));
    size_t largest_factor = 0;
    for (const auto& p : topic.partitions) {
        const auto number = [&](const std::map<int32_t, int64_t>& map) {
            const auto found = map.find(p.partition_index);
            return found != map.end() ? found->second : -1;
        };
        const auto shown = [](int64_t n, std::string text) { return n < 0 ? "-" : text; };
        std::vector<std::string> cells{std::to_string(p.partition_index),
                                       std::to_string(p.leader_id),
                                       joined(p.replica_nodes),
                                       joined(p.isr_nodes),
                                       shown(number(sizes), bytes_text(number(sizes))),
                                       shown(number(starts), grouped(number(starts))),
                                       shown(number(ends), grouped(number(ends)))};
        const TopicRacks::Row& row = racks.partitions[p.partition_index];
        cells.insert(cells.end(), row.spread.begin(), row.spread.end());
        const size_t factor = reassignments.replication_factor(name, p.partition_index, p.replica_nodes);
        largest_factor = std::max(largest_factor, factor);
        const OngoingReassignment* ongoing = reassignments.find(name, p.partition_index);
        const std::string state = state_of(p, factor);
        cells.push_back(state_cell(state, ongoing != nullptr, reassignments.known, row.safe));
        table.add(std::move(cells));
        item["partitions"].push_back({{"partition", p.partition_index},
                                      {"leader", p.leader_id},
                                      {"leaderEpoch", p.leader_epoch},
                                      {"replicas", p.replica_nodes},
                                      {"isr", p.isr_nodes},
                                      {"sizeBytes", number(sizes)},
                                      {"startOffset", number(starts)},
                                      {"endOffset", number(ends)},
                                      {"state", state}});
        if (!racks.axes.empty()) item["partitions"].back()["rackSafe"] = row.safe;
        if (ongoing == nullptr) continue;
        item["partitions"].back()["addingReplicas"] = ongoing->adding;
        item["partitions"].back()["removingReplicas"] = ongoing->removing;
    }
    if (!context.json()) print_topic(topic, configs, table, sizes, largest_factor);
    if (!context.json() && racks.unsafe > 0 && reassignments.ongoing.empty())
        std::cout << advised(fmt::format(
            "\n{} can be made rack-safe: millrace rebalance-rackaware --topics {}\n",
            counted(racks.unsafe, "partition"), name));
    return item;
}

}  // namespace

void add_topic_describe(Command topic, Context& context) {
    Command command = topic.add_subcommand("describe",
                                           "Show the partitions, sizes, offsets and config overrides of topics");
    auto names = std::make_shared<std::vector<std::string>>();
    command->add_option("name", *names, "Topic names (default: all except internal topics)");
    add_connection_options(*command, context);
    command->callback([&context, names] {
        Client client(context);
        CordonedBrokers cordoned;
        Json items = Json::array();
        if (names->empty()) {
            for (const auto& found : client.metadata(std::nullopt).topics) {
                if (!found.is_internal) names->push_back(found.name.value_or(""));
            }
            std::sort(names->begin(), names->end());
        }
        for (const std::string& name : *names) {
            client.renew();
            if (!items.empty() && !context.json()) std::cout << '\n';
            items.push_back(describe(client, context, name, cordoned));
        }
        if (context.json()) print_items("Topic", std::move(items));
    });
}

}  // namespace millrace::cli
