// tools/cli/cluster/doctor_internal_topics.cc: `doctor` on the internal topics.
#include <fmt/core.h>

#include <algorithm>

#include "cli/client/config_request.h"
#include "cli/cluster/coordinator_topics.h"
#include "cli/cluster/doctor_checks.h"
#include "cli/text/number_text.h"
#include "millrace/base/internal_topics.h"
#include "millrace/wire/gen/describe_configs_response.h"
#include "millrace/wire/gen/list_groups_request.h"
#include "millrace/wire/gen/list_groups_response.h"
#include "millrace/wire/gen/share_group_heartbeat_request.h"

namespace millrace::cli {
namespace {

int64_t replication_factor_setting(Client& client, int32_t broker, const std::string& key) {
    const auto request = configs_request(kBrokerResource, {std::to_string(broker)}, {key});
    for (const auto& result :
         client.ask_node<wire::DescribeConfigsResponse>(broker, request).results) {
        check_error(result.error_code, result.error_message,
                    "configs of broker " + std::to_string(broker));
        for (const auto& entry : result.configs) {
            if (const auto number = number_of<int64_t>(entry.value.value_or(""))) return *number;
        }
    }
    throw Failure{kFailed, "broker " + std::to_string(broker) + " does not report " + key, ""};
}

bool has_share_groups(Client& client, const ClusterState& state) {
    wire::ListGroupsRequest request;
    request.types_filter = {"share"};
    return std::any_of(state.brokers.begin(), state.brokers.end(), [&](const ClusterBroker& b) {
        return b.answers && client.node(b.id).speaks<wire::ShareGroupHeartbeatRequest>() &&
               !client.ask_node<wire::ListGroupsResponse>(b.id, request).groups.empty();
    });
}

void check_internal_replicas(const ClusterState& state, Findings& findings) {
    constexpr int64_t kInternalReplicas = 3;
    const int64_t wanted = std::min<int64_t>(
        kInternalReplicas, std::ranges::count_if(state.brokers, [](const ClusterBroker& b) {
            return !b.fenced && !b.cordoned();
        }));
    const bool has_racks =
        std::ranges::any_of(state.brokers, [](const ClusterBroker& b) { return !b.rack.empty(); });
    for (const placement::Topic& topic : state.snapshot.topics) {
        const internal_topics::Topic* internal = internal_topics::find(topic.name);
        if (internal == nullptr) continue;
        int64_t fewest = wanted;
        for (const placement::Partition& partition : topic.partitions)
            fewest = std::min<int64_t>(fewest, std::ssize(partition.replicas));
        if (fewest == wanted) continue;
        findings.push_back(
            {Grade::Warning,
             fmt::format("{} holds {}, but its replication factor is only {}", topic.name,
                         internal->holds, fewest),
             fmt::format("millrace rebalance-rackaware --topics {} --replication-factor {}{}",
                         topic.name, wanted, has_racks ? "" : " --soft rack")});
    }
}

/// Brokers of this release ignore a harmful retention. Apache Kafka and older releases obey it.
void check_internal_config(const internal_topics::Topic& topic, const std::string& key,
                           const std::string& value, Findings& findings) {
    const auto report = [&](Grade grade, const char* right) {
        findings.push_back(
            {grade,
             fmt::format("{} has {}={}, which can lose {}", topic.name, key, value, topic.holds),
             fmt::format("millrace topic alter {} -c {}={}", topic.name, key, right)});
    };
    if (key == "unclean.leader.election.enable" && value == "true") report(Grade::Warning, "false");
    for (const internal_topics::Config& required : topic.required_configs()) {
        if (key == required.name && value != required.value) report(Grade::Problem, required.value);
    }
}

/// Retention may have deleted records before the config was corrected.
void check_remote_metadata_start(Client& client, Findings& findings) {
    const auto starts =
        list_offsets(client, client.topic(internal_topics::kRemoteMetadata), kEarliestTimestamp);
    if (std::ranges::none_of(starts, [](const auto& start) { return start.second > 0; })) return;
    findings.push_back(
        {Grade::Warning,
         fmt::format("records of {} were deleted, so remote segments may be unreadable",
                     internal_topics::kRemoteMetadata),
         "Unless that was done since: millrace tier verify --repair"});
}

}  // namespace

/// Those that do not exist yet are created when a client needs them, if the cluster can.
void check_coordinator_topics(Client& client, const ClusterState& state, Findings& findings) {
    const auto& brokers = state.brokers;
    const auto asked = std::find_if(brokers.begin(), brokers.end(),
                                    [](const ClusterBroker& b) { return b.answers; });
    if (asked == brokers.end()) return;  // that is a finding of its own
    const auto cordoned = std::count_if(brokers.begin(), brokers.end(),
                                        [](const ClusterBroker& b) { return b.cordoned(); });
    std::vector<CoordinatorTopic> topics = {
        {internal_topics::kOffsets, "consumer group", "offsets.topic.replication.factor", 0},
        {internal_topics::kTransactions, "transaction", "transaction.state.log.replication.factor",
         0}};
    // Config files of small clusters that use no share groups often lack this key.
    if (has_share_groups(client, state)) {
        topics.push_back({internal_topics::kShareState, "share group",
                          "share.coordinator.state.topic.replication.factor", 0});
    }
    for (CoordinatorTopic& topic : topics) {
        if (state.topic_ids.contains(topic.name)) continue;
        topic.replicas = replication_factor_setting(client, asked->id, topic.replicas_key);
        const auto trouble = trouble_of(topic, static_cast<int64_t>(brokers.size()), cordoned);
        if (!trouble) continue;
        if (state.topics_hidden) {
            findings.push_back({Grade::Unknown,
                                topic.name + " cannot be created now, and the user is not "
                                             "authorized to see whether it exists",
                                "Grant the user DESCRIBE on topic " + topic.name + "."});
        } else {
            findings.push_back({Grade::Problem, trouble->found, trouble->remedy});
        }
    }
    if (findings.empty())
        findings.push_back({Grade::Fine, "the internal topics exist or can be created"});
}

void check_internal_topics(Client& client, const ClusterState& state, Findings& findings) {
    std::vector<std::string> names;
    for (const internal_topics::Topic& topic : internal_topics::kAll) {
        if (state.topic_ids.contains(topic.name)) names.emplace_back(topic.name);
    }
    const auto asked = std::ranges::find(state.brokers, true, &ClusterBroker::answers);
    if (names.empty() || asked == state.brokers.end()) return;
    check_internal_replicas(state, findings);
    const auto response = client.ask_node<wire::DescribeConfigsResponse>(
        asked->id, configs_request(kTopicResource, std::move(names)));
    for (const auto& result : response.results) {
        check_error(result.error_code, result.error_message, "configs of " + result.resource_name);
        const internal_topics::Topic* topic = internal_topics::find(result.resource_name);
        if (topic == nullptr) continue;
        for (const auto& entry : result.configs)
            check_internal_config(*topic, entry.name, entry.value.value_or(""), findings);
    }
    if (state.topic_ids.contains(internal_topics::kRemoteMetadata))
        check_remote_metadata_start(client, findings);
}

}  // namespace millrace::cli
