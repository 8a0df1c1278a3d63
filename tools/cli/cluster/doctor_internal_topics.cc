// tools/cli/cluster/doctor_internal_topics.cc: `doctor` on the topics of groups and transactions.
#include <algorithm>

#include "cli/client/config_request.h"
#include "cli/cluster/coordinator_topics.h"
#include "cli/cluster/doctor_checks.h"
#include "cli/text/number_text.h"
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
        {"__consumer_offsets", "consumer group", "offsets.topic.replication.factor", 0},
        {"__transaction_state", "transaction", "transaction.state.log.replication.factor", 0}};
    // Config files of small clusters that use no share groups often lack this key.
    if (has_share_groups(client, state)) {
        topics.push_back({"__share_group_state", "share group",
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

}  // namespace millrace::cli
