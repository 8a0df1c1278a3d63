// tools/cli/tables/doctor_tables.cc: `doctor` on tables, and on brokers that cannot write them.
#include <fmt/core.h>
#include <fmt/format.h>

#include "cli/cluster/doctor_checks.h"
#include "cli/tables/table_survey.h"
#include "millrace/plans/plan_state.h"

namespace millrace::cli {
namespace {

constexpr size_t kNamesInAFindingMax = 10;

std::string first_names_text(std::vector<std::string> names) {
    const size_t all = names.size();
    if (all > kNamesInAFindingMax) {
        names.resize(kNamesInAFindingMax);
        names.push_back(fmt::format("{} more", all - kNamesInAFindingMax));
    }
    return fmt::format("{}", fmt::join(names, ", "));
}

void check_foreign_brokers(const TableSurvey& survey, Findings& findings) {
    std::set<std::string> topics(survey.dedup_topics.begin(), survey.dedup_topics.end());
    for (const SurveyedTable& table : survey.tables)
        topics.insert(table.status.topic);
    if (topics.empty()) return;
    for (const int32_t broker : survey.foreign_brokers) {
        findings.push_back(
            {Grade::Problem,
             fmt::format("broker {} is Apache Kafka or Millrace 0.1.0, and ignores table.enable "
                         "and dedup.header of {}",
                         broker, first_names_text({topics.begin(), topics.end()})),
             "Upgrade the broker, or remove these configs from the topics."});
    }
}

void check_one_table(const SurveyedTable& table, Findings& findings) {
    const worker_link::TableStatus& status = table.status;
    const std::string& topic = status.topic;
    const std::string look = "millrace table status " + topic;
    if (!status.pause_cause.empty()) {
        findings.push_back(
            {Grade::Problem,
             fmt::format("{} is paused, and retention {} for it: {}", topic,
                         table.is_keyed() ? "may wait" : "waits", status.pause_cause),
             status.pause_fix});
    } else if (table.is_behind()) {
        findings.push_back({Grade::Warning,
                            fmt::format("{} is {} behind, with {}", topic,
                                        plans::duration_text(table.lag_ms / 1'000),
                                        counted(worker_link::lag_records(status), "record")),
                            "Check the store's speed and table.threads: " + look});
    } else if (table.is_fold_behind()) {
        findings.push_back(
            {Grade::Warning,
             fmt::format("the current rows of {} are {} behind", topic,
                         plans::duration_text(table.fold_lag_ms / 1'000)),
             "Raise the topic's table.rewrite.bytes.per.second or table.commit.interval.ms."});
    } else if (!table.unknown.empty()) {
        findings.push_back(
            {Grade::Warning,
             fmt::format("no leader has reported {} of {}",
                         counted(static_cast<int64_t>(table.unknown.size()), "partition"), topic),
             look});
    } else if (table.awaits_differences()) {
        findings.push_back({Grade::Warning,
                            fmt::format("no leader has reported the current rows of {}", topic),
                            look});
    }
    for (const auto& one :
         status.differences.value_or(std::vector<worker_link::TableDifference>())) {
        if (one.is_accepted) continue;
        findings.push_back(
            {Grade::Warning,
             fmt::format("the table of {} may differ from its source: {}", topic, one.cause),
             fmt::format("{} To accept the difference: millrace table accept {} {}", one.fix, topic,
                         one.id)});
    }
    // The differences of a keyed table include the next three, except on release 1.0.0.
    const bool is_covered = table.is_keyed() && status.differences;
    if (!is_covered && table.is_keyed() && status.dead_letters > 0) {
        findings.push_back(
            {Grade::Warning,
             fmt::format("{} has {}, so some keys may have an old row", topic,
                         counted(status.dead_letters, "rejected record")),
             fmt::format(
                 "Produce them again correctly, and delete their rows from the table {}__errors.",
                 status.name)});
    }
    if (!is_covered && status.current.unavailable_values > 0) {
        findings.push_back(
            {Grade::Warning,
             fmt::format("{} got {} without a previous row", topic,
                         counted(status.current.unavailable_values, "unavailable value")),
             "Give the source table REPLICA IDENTITY FULL, and update the rows that have "
             "__debezium_unavailable_value."});
    }
    if (!is_covered && !status.misfits.empty()) {
        std::vector<std::string> columns;
        columns.reserve(status.misfits.size());
        for (const auto& [column, count] : status.misfits)
            columns.push_back(column);
        findings.push_back(
            {Grade::Warning,
             fmt::format("{} has values in kafka_extra that do not fit: {}", topic,
                         first_names_text(std::move(columns))),
             "Correct the producer, or declare the field's other type in table.schema."});
    }
    if (!status.keeper_problem.empty()) {
        findings.push_back(
            {Grade::Warning,
             fmt::format("the maintenance of {} fails: {}", topic, status.keeper_problem), look});
    }
}

}  // namespace

void check_tables(Client& client, const ClusterState& /*state*/, Findings& findings) {
    const TableSurvey survey = survey_tables(client, std::nullopt);
    const size_t before = findings.size();
    check_foreign_brokers(survey, findings);
    for (const SurveyedTable& table : survey.tables)
        check_one_table(table, findings);
    if (findings.size() == before && !survey.tables.empty()) {
        const auto count = static_cast<int64_t>(survey.tables.size());
        findings.push_back({Grade::Fine, counted(count, "table") + ", none paused or behind"});
    }
}

}  // namespace millrace::cli
