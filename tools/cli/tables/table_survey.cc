// tools/cli/tables/table_survey.cc: asks all brokers about their tables, and joins the responses.
#include "cli/tables/table_survey.h"

#include <algorithm>
#include <chrono>
#include <map>
#include <set>

#include "cli/client/config_request.h"
#include "cli/client/service_call.h"
#include "millrace/columns/keyed.h"
#include "millrace/wire/gen/describe_configs_response.h"

namespace millrace::cli {
namespace {

constexpr int64_t kBehindIntervals = 10;
/// A commit itself takes time, so a short interval must not make a table count as behind.
constexpr int64_t kBehindMsMin = 10'000;
/// For each broker. A hung one must not use up the time of the others.
constexpr int kTableStatusWaitMs = 2'000;

using TablesByTopic = std::map<std::string, SurveyedTable>;

void add_table_report(const wire::ServiceResponse& response, TablesByTopic& tables) {
    check_error(wire_error(response.error), response.body, "the status of tables");
    const auto report = worker_link::decode_status_report(response.body);
    if (!report.ok()) {
        throw Failure{kFailed, "a broker's table status cannot be read",
                      "Use the millrace command of the brokers' release."};
    }
    for (const worker_link::TableStatus& status : report->tables) {
        const auto [place, is_new] = tables.try_emplace(status.topic, SurveyedTable{status});
        SurveyedTable& table = place->second;
        if (!is_new) worker_link::merge_status(table.status, status);
        table.lag_ms = std::max(table.lag_ms, worker_link::lag_ms(status, report->now_ms));
        table.fold_lag_ms = std::max(table.fold_lag_ms, status.current.lag_ms(report->now_ms));
    }
}

/// Returns a broker that responded, if there is one.
std::optional<int32_t> ask_brokers_for_tables(Client& client, const wire::MetadataResponse& cluster,
                                              const std::string& topic, TablesByTopic& tables,
                                              TableSurvey& survey) {
    std::optional<int32_t> responded;
    const int limit_ms = client.timeout_ms();
    for (const auto& broker : cluster.brokers) {
        client.renew(client.broker_timeout_ms(std::min(limit_ms, kTableStatusWaitMs)));
        try {
            const auto response = call_service(client, broker.node_id,
                                               {std::string(worker_link::kTableStatusCall), topic});
            if (!response) {
                survey.foreign_brokers.push_back(broker.node_id);
            } else if (response->error == ErrorCode::BrokerNotAvailable) {
                survey.silent_brokers.push_back(broker.node_id);
            } else {
                add_table_report(*response, tables);
                responded = broker.node_id;
            }
        } catch (const Failure& failure) {
            if (failure.exit_code != kNoConnection) throw;
            client.forget_connections();
            survey.silent_brokers.push_back(broker.node_id);
        }
    }
    client.renew();
    return responded;
}

/// The configs also name the tables that have no working leader. Apache Kafka may drop these keys,
/// so `broker` is a Millrace broker.
void add_configured_tables(Client& client, int32_t broker, std::vector<std::string> topics,
                           TablesByTopic& tables, TableSurvey& survey) {
    const auto response = client.ask_node<wire::DescribeConfigsResponse>(
        broker, configs_request(
                    kTopicResource, std::move(topics),
                    {"dedup.header", "table.enable", "table.format", "table.mode", "table.name"}));
    for (const auto& result : response.results) {
        std::map<std::string, std::string> set;
        for (const auto& entry : result.configs)
            set[entry.name] = entry.value.value_or("");
        const std::string& topic = result.resource_name;
        if (!set["dedup.header"].empty()) survey.dedup_topics.push_back(topic);
        if (set["table.enable"] != "true" || tables.contains(topic)) continue;
        worker_link::TableStatus& status = tables[topic].status;
        status.topic = topic;
        status.name = set["table.name"].empty() ? topic : set["table.name"];
        status.format = columns::format_with_mode(
            set["table.format"].empty() ? "raw" : set["table.format"], set["table.mode"]);
    }
}

void find_unknown_partitions(SurveyedTable& table) {
    std::set<int32_t> known;
    for (const auto& partition : table.status.partitions) {
        if (partition.captured >= 0 && partition.stable >= 0) known.insert(partition.index);
    }
    for (int32_t index = 0; index < table.partitions; ++index) {
        if (!known.contains(index)) table.unknown.push_back(index);
    }
}

}  // namespace

bool SurveyedTable::is_behind() const {
    return lag_ms > kBehindMsMin && lag_ms / kBehindIntervals > status.commit_interval_ms;
}

std::string SurveyedTable::format() const {
    return status.format.substr(0, status.format.find('+'));
}

std::string SurveyedTable::mode() const {
    const size_t plus = status.format.find('+');
    return plus == std::string::npos ? "append" : status.format.substr(plus + 1);
}

bool SurveyedTable::is_fold_behind() const {
    return fold_lag_ms > kBehindMsMin && fold_lag_ms / kBehindIntervals > status.commit_interval_ms;
}

const char* SurveyedTable::state() const {
    if (!status.pause_cause.empty()) return "paused";
    if (worker_link::open_differences(status) > 0) return "differs";
    if (is_behind() || is_fold_behind()) return "behind";
    return unknown.empty() && !awaits_differences() ? "ok" : "unknown";
}

TableSurvey survey_tables(Client& client, const std::optional<std::string>& topic) {
    if (topic) client.topic(*topic);  // fails with the names of similar topics
    const wire::MetadataResponse cluster =
        client.metadata(topic ? std::optional(std::vector{*topic}) : std::nullopt);
    std::map<std::string, int64_t> partitions;
    std::vector<std::string> names;
    for (const auto& one : cluster.topics) {
        if (!one.name) continue;
        names.push_back(*one.name);
        partitions[names.back()] = static_cast<int64_t>(one.partitions.size());
    }

    TableSurvey survey;
    TablesByTopic tables;
    const auto broker = ask_brokers_for_tables(client, cluster, topic.value_or(""), tables, survey);
    survey.has_tables = broker.has_value();
    if (broker && !names.empty()) {
        add_configured_tables(client, *broker, std::move(names), tables, survey);
    }
    for (auto& [name, table] : tables) {
        table.partitions = partitions[name];
        find_unknown_partitions(table);
        survey.tables.push_back(std::move(table));
    }
    return survey;
}

}  // namespace millrace::cli
