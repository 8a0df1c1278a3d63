// tools/cli/cluster/maintenance_client.cc: the config requests of `millrace maintenance`.
#include "cli/cluster/maintenance_client.h"

#include <string>
#include <utility>
#include <vector>

#include "cli/client/config_request.h"
#include "cli/client/service_call.h"
#include "cli/text/number_text.h"
#include "millrace/wire/gen/describe_configs_response.h"
#include "millrace/wire/gen/incremental_alter_configs_request.h"
#include "millrace/wire/gen/incremental_alter_configs_response.h"

namespace millrace::cli {
namespace {

constexpr const char* kMaintenanceKey = "maintenance.brokers";
constexpr const char* kMaintenanceReturningKey = "maintenance.returning.brokers";
/// A precondition that the controller checks and does not store.
constexpr const char* kMaintenanceExpectedKey = "maintenance.expected.brokers";
/// After this time the next broker is asked.
constexpr int kMaintenanceAnswerMs = 2'000;

enum MaintenanceOperation : int8_t {
    ListSet = 0,
    ListDelete = 1,
    ListAppend = 2,
    ListSubtract = 3
};

BrokerIds parse_broker_ids(std::string text) {
    std::erase(text, ' ');
    BrokerIds ids;
    for (const std::string& word : split(text, ',')) {
        if (const auto id = number_of<int32_t>(word)) ids.insert(*id);
    }
    return ids;
}

/// How a controller that does not know the key refuses APPEND and SUBTRACT.
bool is_from_older_controller(const Failure& refusal) {
    return refusal.kafka_error == wire_error(ErrorCode::InvalidConfig) &&
           refusal.kafka_message.find("its type is not LIST") != std::string::npos;
}

Failure maintenance_unsupported(const std::string& error) {
    return {kFailed, error,
            "Restart one node at a time instead, and run `millrace health --wait 2m` after each. "
            "Maintenance works when the controllers run this version of Millrace."};
}

Failure explained_refusal(const Failure& refusal) {
    if (!is_from_older_controller(refusal)) return refusal;
    return maintenance_unsupported(
        "the active controller does not support maintenance: it is Apache Kafka or an older "
        "Millrace");
}

}  // namespace

std::optional<MaintenanceLists> MaintenanceClient::read_from(int32_t broker) {
    // The keys are listed only when they are set. A broker that has a balancer knows them, and a
    // refusal for lack of an ACL shows that too.
    if (!call_service(client_, broker, {"balancer.status", R"({"version":1})"})) return {};
    const auto response = client_.ask_node<wire::DescribeConfigsResponse>(
        broker,
        configs_request(kBrokerResource, {""}, {kMaintenanceKey, kMaintenanceReturningKey}));
    MaintenanceLists lists;
    for (const auto& result : response.results) {
        check_error(result.error_code, result.error_message, "the cluster's configs");
        for (const auto& entry : result.configs) {
            (entry.name == kMaintenanceKey ? lists.listed : lists.returning) =
                parse_broker_ids(entry.value.value_or(""));
        }
    }
    return lists;
}

MaintenanceLists MaintenanceClient::read() {
    client_.renew();
    // The same broker as before comes first, so that the lists do not go back in time.
    std::vector<int32_t> brokers;
    for (const auto& broker : client_.metadata(std::vector<std::string>()).brokers)
        brokers.insert(broker.node_id == broker_ ? brokers.begin() : brokers.end(), broker.node_id);
    std::optional<Failure> unreachable;
    if (brokers.empty()) unreachable = Failure{kNoConnection, "no broker is up", ""};
    for (const int32_t broker : brokers) {
        try {
            client_.renew(kMaintenanceAnswerMs);
            std::optional<MaintenanceLists> lists = read_from(broker);
            client_.renew();
            if (!lists) continue;
            broker_ = broker;
            return *std::move(lists);
        } catch (const Failure& failure) {
            // Not found: it was fenced since the first answer.
            if (failure.exit_code != kNoConnection && failure.exit_code != kNotFound) throw;
            unreachable = Failure{kNoConnection, failure.error, failure.fix};
            client_.forget_connections();
        }
    }
    if (unreachable) throw std::move(*unreachable);
    throw maintenance_unsupported(
        "this cluster does not support maintenance: its brokers are Apache Kafka or an older "
        "Millrace");
}

BrokerIds MaintenanceClient::read_listed() {
    const auto response = client_.ask<wire::DescribeConfigsResponse>(
        configs_request(kBrokerResource, {""}, {kMaintenanceKey}));
    for (const auto& result : response.results) {
        check_error(result.error_code, result.error_message, "the cluster's configs");
        for (const auto& entry : result.configs) {
            if (entry.name != kMaintenanceKey) continue;
            return entry.value ? parse_broker_ids(*entry.value) : read().listed;
        }
    }
    return {};
}

std::optional<Failure> MaintenanceClient::alter(const std::vector<ConfigChange>& changes,
                                                bool validate_only) {
    wire::IncrementalAlterConfigsRequest request;
    request.validate_only = validate_only;
    auto& resource = request.resources.emplace_back();
    resource.resource_type = kBrokerResource;
    for (const ConfigChange& change : changes) {
        auto& config = resource.configs.emplace_back();
        config.name = change.key;
        config.config_operation = change.operation;
        config.value = change.operation == ListDelete ? std::nullopt : std::optional(change.value);
    }
    client_.renew();
    const auto response = client_.ask_node<wire::IncrementalAlterConfigsResponse>(broker_, request);
    for (const auto& result : response.responses) {
        if (result.error_code != 0) return failure_of(result.error_code, result.error_message);
    }
    return std::nullopt;
}

void MaintenanceClient::validate(const BrokerIds& wanted) {
    const auto refusal = alter({{kMaintenanceKey, ListAppend, broker_id_list(wanted)}}, true);
    if (refusal) throw explained_refusal(*refusal);
}

bool MaintenanceClient::add(const BrokerIds& wanted, const BrokerIds& known) {
    BrokerIds expected = known;
    expected.insert(wanted.begin(), wanted.end());
    const auto refusal = alter({{kMaintenanceKey, ListAppend, broker_id_list(wanted)},
                                {kMaintenanceExpectedKey, ListSet, broker_id_list(expected)}},
                               false);
    if (!refusal) return true;
    if (refusal->kafka_error == wire_error(ErrorCode::InvalidUpdateVersion)) return false;
    throw explained_refusal(*refusal);
}

bool MaintenanceClient::remove(const BrokerIds& wanted, const BrokerIds& listed) {
    auto refusal = alter({{kMaintenanceKey, ListSubtract, broker_id_list(wanted)}}, false);
    if (!refusal) return true;
    if (!is_from_older_controller(*refusal)) throw std::move(*refusal);
    // An older node became the controller during the maintenance. It stores any key.
    BrokerIds rest = listed;
    std::erase_if(rest, [&wanted](int32_t id) { return wanted.contains(id); });
    const MaintenanceOperation operation = rest.empty() ? ListDelete : ListSet;
    refusal = alter({{kMaintenanceKey, operation, broker_id_list(rest)}}, false);
    if (refusal) throw std::move(*refusal);
    return false;
}

}  // namespace millrace::cli
