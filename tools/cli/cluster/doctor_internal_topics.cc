// tools/cli/cluster/doctor_internal_topics.cc: `doctor` on the topics of groups and transactions.
#include <algorithm>

#include "cli/client/config_request.h"
#include "cli/cluster/coordinator_topics.h"
#include "cli/cluster/doctor_checks.h"
#include "cli/text/number_text.h"
#include "millrace/wire/gen/describe_configs_response.h"

namespace millrace::cli {
namespace {

/// Of the first broker that answers: key to value.
std::map<std::string, std::string> coordinator_settings(Client& client, const ClusterState& state) {
    for (const ClusterBroker& broker : state.brokers) {
        if (!broker.answers) continue;
        const auto request = configs_request(
            kBrokerResource, {std::to_string(broker.id)},
            {"offsets.topic.replication.factor", "transaction.state.log.replication.factor",
             "transaction.state.log.min.isr"});
        std::map<std::string, std::string> found;
        for (const auto& result :
             client.ask_node<wire::DescribeConfigsResponse>(broker.id, request).results) {
            for (const auto& entry : result.configs)
                found[entry.name] = entry.value.value_or("");
        }
        return found;
    }
    return {};
}

}  // namespace

/// Those that are not there yet are made when a client needs them, if the cluster can.
void check_coordinator_topics(Client& client, const ClusterState& state, Findings& findings) {
    const auto settings = coordinator_settings(client, state);
    if (settings.empty()) return;  // no broker answers; that is a finding of its own
    const auto number = [&](const std::string& key) {
        const auto found = settings.find(key);
        return found == settings.end() ? 1 : number_of<int64_t>(found->second).value_or(1);
    };
    const std::string offsets = "offsets.topic.replication.factor";
    const std::string transactions = "transaction.state.log.replication.factor";
    const CoordinatorTopic topics[] = {
        {"__consumer_offsets", "consumer group", offsets, number(offsets), 1},
        {"__transaction_state", "transaction", transactions, number(transactions),
         number("transaction.state.log.min.isr")}};
    bool fine = true;
    for (const CoordinatorTopic& topic : topics) {
        const auto& known = state.snapshot.topics;
        if (std::any_of(known.begin(), known.end(),
                        [&](const placement::Topic& t) { return t.name == topic.name; }))
            continue;
        const auto cordoned =
            std::count_if(state.brokers.begin(), state.brokers.end(),
                          [](const ClusterBroker& broker) { return broker.cordoned(); });
        const auto trouble =
            trouble_of(topic, static_cast<int64_t>(state.brokers.size()), cordoned);
        if (!trouble) continue;
        fine = false;
        findings.push_back({Grade::Problem, trouble->found, trouble->remedy});
    }
    if (fine) findings.push_back({Grade::Fine, "their topics are there or can be made"});
}

}  // namespace millrace::cli
