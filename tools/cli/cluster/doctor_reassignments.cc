// tools/cli/cluster/doctor_reassignments.cc: `doctor` on reassignments and their throttles.
#include "cli/client/reassign_client.h"
#include "cli/cluster/doctor_checks.h"
#include "millrace/wire/gen/describe_configs_response.h"

namespace millrace::cli {
namespace {

std::vector<std::string> throttled(Client& client, const ClusterState& state) {
    std::vector<std::string> topics;
    for (const placement::Topic& topic : state.snapshot.topics)
        topics.push_back(topic.name);
    std::vector<std::string> names;
    const auto collect = [&](const wire::DescribeConfigsResponse& response, const char* kind) {
        for (const auto& result : response.results) {
            for (const auto& entry : result.configs) {
                constexpr int8_t kOwnTopic = 1;
                constexpr int8_t kOwnBroker = 2;
                if (entry.config_source != kOwnTopic && entry.config_source != kOwnBroker) continue;
                if (entry.value.value_or("").empty()) continue;
                names.push_back(kind + result.resource_name);
                break;
            }
        }
    };
    if (!topics.empty()) {
        collect(client.ask<wire::DescribeConfigsResponse>(
                    configs_request(kTopicResource, std::move(topics),
                                    {"leader.replication.throttled.replicas",
                                     "follower.replication.throttled.replicas"})),
                "topic ");
    }
    for (const ClusterBroker& broker : state.brokers) {
        if (!broker.answers) continue;
        const auto request = configs_request(
            kBrokerResource, {std::to_string(broker.id)},
            {"leader.replication.throttled.rate", "follower.replication.throttled.rate",
             "replica.alter.log.dirs.io.max.bytes.per.second"});
        collect(client.ask_node<wire::DescribeConfigsResponse>(broker.id, request), "broker ");
    }
    return names;
}

}  // namespace

void check_reassignments(Client& client, const ClusterState& state, Findings& findings) {
    if (state.quorum.leaderless()) return;
    const auto count = static_cast<int64_t>(list_reassignments(client).size());
    if (count > 0)
        findings.push_back({Grade::Fine, counted(count, "partition") + " being reassigned"});
}

void check_throttles(Client& client, const ClusterState& state, Findings& findings) {
    if (state.quorum.leaderless() || !list_reassignments(client).empty()) return;
    const std::vector<std::string> names = throttled(client, state);
    if (names.empty()) {
        findings.push_back({Grade::Fine, "none"});
        return;
    }
    std::string text;
    for (const std::string& name : names)
        text += (text.empty() ? "" : ", ") + name;
    findings.push_back({Grade::Warning, text + ": set, and nothing is moving",
                        "millrace config unset topic NAME leader.replication.throttled.replicas "
                        "follower.replication.throttled.replicas; config unset broker ID "
                        "leader.replication.throttled.rate follower.replication.throttled.rate"});
}

}  // namespace millrace::cli
