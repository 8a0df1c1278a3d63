// tools/cli/schemas/doctor_registry.cc: `doctor` on a registry whose producers may delete schemas.
#include <fmt/core.h>

#include <map>

#include "cli/client/config_request.h"
#include "cli/cluster/doctor_checks.h"
#include "millrace/base/text.h"
#include "millrace/wire/gen/describe_configs_response.h"

namespace millrace::cli {
namespace {

/// Empty for a broker that other checks report, and without the right to describe its configs.
std::map<std::string, std::string> registry_keys_of(Client& client, const ClusterBroker& broker) {
    std::map<std::string, std::string> values;
    if (broker.fenced || !broker.answers) return values;
    try {
        const auto response = client.ask_node<wire::DescribeConfigsResponse>(
            broker.id, configs_request(kBrokerResource, {std::to_string(broker.id)},
                                       {"authorizer.class.name", "schema.registry.enable",
                                        "schema.registry.acl.strict"}));
        for (const auto& result : response.results) {
            for (const auto& config : result.configs)
                values[config.name] = config.value.value_or("");
        }
    } catch (const Failure& failure) {
        if (failure.exit_code != kNoConnection) throw;
        client.forget_connections();
        client.renew();
    }
    return values;
}

}  // namespace

void check_registry(Client& client, const ClusterState& state, Findings& findings) {
    for (const ClusterBroker& broker : state.brokers) {
        auto keys = registry_keys_of(client, broker);
        if (keys["authorizer.class.name"].empty() || !says_true(keys["schema.registry.enable"]) ||
            says_true(keys["schema.registry.acl.strict"])) {
            continue;
        }
        findings.push_back(
            {Grade::Warning,
             fmt::format("on broker {}, Write on a topic is enough to delete its schemas",
                         broker.id),
             "Set schema.registry.acl.strict=true in the config file of every broker, and restart "
             "them."});
        return;
    }
}

}  // namespace millrace::cli
