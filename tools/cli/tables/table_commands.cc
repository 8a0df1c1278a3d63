// tools/cli/tables/table_commands.cc: `table status` and `table accept`.
#include <fmt/core.h>
#include <fmt/format.h>

#include <algorithm>
#include <iostream>
#include <memory>

#include "cli/client/alter_configs.h"
#include "cli/client/config_request.h"
#include "cli/tables/table_survey.h"
#include "cli/text/output.h"
#include "cli/text/shown_text.h"
#include "millrace/plans/plan_state.h"

namespace millrace::cli {
namespace {

Json unless_negative(int64_t number) { return number < 0 ? Json() : Json(number); }

using worker_link::TableDifference;

std::vector<TableDifference> differences_of(const SurveyedTable& table) {
    return table.status.differences.value_or(std::vector<TableDifference>());
}

Json difference_json(const TableDifference& one) {
    return {{"id", one.id},
            {"kind", one.kind},
            {"cause", one.cause},
            {"fix", one.fix},
            {"accepted", one.is_accepted}};
}

/// Power BI's Direct Lake takes neither nested nor binary columns.
std::vector<std::string> not_for_direct_lake(const SurveyedTable& table) {
    std::vector<std::string> names;
    for (const worker_link::ShownColumn& column : table.status.columns) {
        if (column.type == "binary" || column.type.find('<') != std::string::npos)
            names.push_back(column.name);
    }
    return names;
}

Json table_json(const SurveyedTable& table) {
    const worker_link::TableStatus& status = table.status;
    Json item;
    item["topic"] = status.topic;
    item["name"] = status.name;
    item["format"] = table.format();
    item["mode"] = table.mode();
    item["location"] = status.location;
    item["state"] = table.state();
    item["version"] = unless_negative(status.version);
    item["rows"] = status.rows;
    item["files"] = status.files;
    item["icebergVersion"] = unless_negative(status.iceberg_version);
    item["current"] = nullptr;
    if (table.is_keyed()) {
        item["current"] = {{"version", unless_negative(status.current.version)},
                           {"rows", status.current.rows},
                           {"files", status.current.files},
                           {"lagMs", table.fold_lag_ms},
                           {"unavailableValues", status.current.unavailable_values}};
    }
    item["deadLetters"] = status.dead_letters;
    item["lagRecords"] = worker_link::lag_records(status);
    item["lagMs"] = table.lag_ms;
    item["commitIntervalMs"] = status.commit_interval_ms;
    item["lastCommit"] = status.last_commit_ms < 0 ? Json() : Json(rfc3339(status.last_commit_ms));
    item["logGaps"] = status.log_gaps;
    item["misfits"] = Json::array();
    for (const auto& [column, count] : status.misfits) {
        item["misfits"].push_back({{"column", column}, {"count", count}});
    }
    item["columns"] = Json::array();
    for (const worker_link::ShownColumn& column : status.columns)
        item["columns"].push_back({{"name", column.name}, {"type", column.type}});
    item["widened"] = Json::array();
    for (const auto& [narrow, wide] : status.widened)
        item["widened"].push_back({{"column", narrow}, {"widest", wide}});
    item["notForDirectLake"] = status.columns.empty() ? Json() : Json(not_for_direct_lake(table));
    item["differences"] = status.differences ? Json::array() : Json();
    for (const TableDifference& one : differences_of(table))
        item["differences"].push_back(difference_json(one));
    item["latestRejected"] = Json::array();
    for (const worker_link::RejectedRecord& record : status.rejections) {
        item["latestRejected"].push_back(
            {{"partition", record.partition}, {"offset", record.offset}, {"cause", record.cause}});
    }
    item["pause"] = nullptr;
    if (!status.pause_cause.empty()) {
        item["pause"] = {{"cause", status.pause_cause}, {"fix", status.pause_fix}};
    }
    item["upkeepProblem"] = status.keeper_problem.empty() ? Json() : Json(status.keeper_problem);
    item["unknownPartitions"] = table.unknown;
    item["partitions"] = Json::array();
    for (const auto& partition : status.partitions) {
        item["partitions"].push_back({{"partition", partition.index},
                                      {"capturedOffset", unless_negative(partition.captured)},
                                      {"lastStableOffset", unless_negative(partition.stable)}});
    }
    return item;
}

std::string table_line(const char* name, const std::string& value) {
    return fmt::format("{:<14}{}\n", name, printable(value));
}

std::string table_lag_text(const SurveyedTable& table) {
    return (table.unknown.empty() ? "" : ">=") + grouped(worker_link::lag_records(table.status));
}

std::string table_age_text(const SurveyedTable& table) {
    return plans::duration_text(std::max(table.lag_ms, table.fold_lag_ms) / 1'000);
}

std::string table_version_text(const SurveyedTable& table) {
    const int64_t version = table.is_keyed() ? table.status.current.version : table.status.version;
    return version < 0 ? "-" : std::to_string(version);
}

std::string one_table_text(const SurveyedTable& table) {
    const worker_link::TableStatus& status = table.status;
    std::string text = table_line("topic", status.topic) + table_line("state", table.state());
    if (!status.pause_cause.empty()) text += table_line("cause", status.pause_cause);
    if (!status.pause_fix.empty()) text += table_line("fix", status.pause_fix);
    for (const TableDifference& one : differences_of(table)) {
        text += table_line(one.is_accepted ? "accepted" : "difference",
                           fmt::format("{} {}: {}", one.id, one.kind, one.cause));
        if (!one.is_accepted) text += table_line("fix", one.fix);
    }
    if (!status.differences && status.version >= 0) text += table_line("differences", "not known");
    text += table_line("location", status.location.empty() ? "-" : status.location);
    text += table_line("format", table.format());
    if (table.is_keyed()) text += table_line("mode", table.mode());
    text += table_line("version", table_version_text(table));
    const auto rows_line = [](const char* name, int64_t rows, int64_t files) {
        return table_line(name, fmt::format("{} in {}", grouped(rows), counted(files, "file")));
    };
    if (table.is_keyed()) {
        text += rows_line("rows", status.current.rows, status.current.files);
        text += table_line("fold lag", plans::duration_text(table.fold_lag_ms / 1'000));
    }
    text += rows_line(table.is_keyed() ? "changes" : "rows", status.rows, status.files);
    text += table_line("rejected", grouped(status.dead_letters));
    if (!status.rejections.empty()) {
        const worker_link::RejectedRecord& last = status.rejections.back();
        text += table_line("last rejected", fmt::format("partition {}, offset {}: {}",
                                                        last.partition, last.offset, last.cause));
    }
    text += table_line("lag",
                       fmt::format("{} records, {}", table_lag_text(table), table_age_text(table)));
    if (status.last_commit_ms >= 0) {
        text += table_line("last commit", time_text(status.last_commit_ms) + " UTC");
    }
    for (const auto& [column, count] : status.misfits) {
        text += table_line("kafka_extra", fmt::format("{} of {}", grouped(count), column));
    }
    for (const auto& [narrow, wide] : status.widened)
        text += table_line("widened", fmt::format("query {} instead of {}", wide, narrow));
    if (const std::vector<std::string> names = not_for_direct_lake(table); !names.empty())
        text += table_line("Direct Lake", fmt::format("cannot take {}", fmt::join(names, ", ")));
    if (status.log_gaps > 0) {
        text +=
            table_line("log gaps", counted(status.log_gaps, "offset") + "; see the brokers' logs");
    }
    if (!status.keeper_problem.empty()) text += table_line("maintenance", status.keeper_problem);
    if (!table.unknown.empty()) {
        text += table_line("unknown", fmt::format("no leader has reported partitions {}",
                                                  fmt::join(table.unknown, ",")));
    }
    return text;
}

std::string all_tables_text(const std::vector<SurveyedTable>& tables) {
    if (tables.empty()) {
        return "No topic has a table. To add one: millrace topic alter TOPIC -c "
               "table.enable=true\n";
    }
    Table listing({"TOPIC", "STATE", ">VERSION", ">ROWS", ">REJECTED", ">IN KAFKA_EXTRA", ">LAG",
                   ">LAG TIME", "LOCATION"});
    listing.stack_last();
    std::string pauses;
    for (const SurveyedTable& table : tables) {
        const worker_link::TableStatus& status = table.status;
        int64_t misfits = 0;
        for (const auto& [column, count] : status.misfits)
            misfits += count;
        listing.add({status.topic, table.state(), table_version_text(table),
                     grouped(table.is_keyed() ? status.current.rows : status.rows),
                     grouped(status.dead_letters), grouped(misfits), table_lag_text(table),
                     table_age_text(table), status.location});
        for (const TableDifference& one : differences_of(table)) {
            if (one.is_accepted) continue;
            pauses +=
                fmt::format("\n{} may differ from its source: {}\nfix: {}\n",
                            printable(status.topic), printable(one.cause), printable(one.fix));
        }
        if (status.pause_cause.empty()) continue;
        pauses += fmt::format("\n{} is paused: {}\nfix: {}\n", printable(status.topic),
                              printable(status.pause_cause), printable(status.pause_fix));
    }
    return listing.to_string() + pauses;
}

TableSurvey checked_survey(Client& client, const std::optional<std::string>& topic) {
    TableSurvey survey = survey_tables(client, topic);
    if (!survey.has_tables && !survey.silent_brokers.empty()) {
        throw Failure{kNoConnection, "no broker reported the status of its tables",
                      "Check the brokers: millrace health"};
    }
    if (topic && survey.tables.empty()) {
        throw Failure{kNotFound, fmt::format("the topic {} has no table", *topic),
                      survey.has_tables
                          ? fmt::format("millrace topic alter {} -c table.enable=true", *topic)
                          : "Tables need brokers of a Millrace release that supports them."};
    }
    if (!survey.silent_brokers.empty()) {
        std::cerr << fmt::format("warning: these brokers did not respond: {}\n",
                                 fmt::join(survey.silent_brokers, ","));
    }
    return survey;
}

void accept_differences(const Context& context, const std::string& topic,
                        const std::vector<std::string>& ids) {
    Client client(context);
    const SurveyedTable table = checked_survey(client, topic).tables.front();
    const std::string look = "millrace table status " + topic;
    if (!table.status.differences) {
        throw Failure{kFailed, fmt::format("no broker has reported the differences of {}", topic),
                      "The leader of partition 0 must run a release after 1.0.0. See: " + look};
    }
    const std::vector<TableDifference> all = differences_of(table);
    for (const std::string& id : ids) {
        if (std::ranges::count(all, id, &TableDifference::id) == 0)
            throw Failure{kNotFound,
                          fmt::format("the table of {} has no difference {}", topic, printable(id)),
                          look};
    }
    // Differences that have ended are left out, so the list stays short.
    std::vector<std::string> accepted;
    Json items = Json::array();
    std::string text;
    for (TableDifference one : all) {
        const bool is_named = std::ranges::count(ids, one.id) > 0;
        one.is_accepted |= is_named;
        if (one.is_accepted) accepted.push_back(one.id);
        if (!is_named) continue;
        items.push_back(difference_json(one));
        text += fmt::format("Accepted {} {}: {}\n", one.id, one.kind, printable(one.cause));
    }
    alter_configs(client, kTopicResource, topic,
                  {{"table.accepted", 0, fmt::format("{}", fmt::join(accepted, ","))}}, false);
    if (context.json()) return print_items("TableDifference", std::move(items));
    std::cout << text;
}

void show_table_status(const Context& context, const std::optional<std::string>& topic) {
    Client client(context);
    const TableSurvey survey = checked_survey(client, topic);
    if (context.json()) {
        Json items = Json::array();
        for (const SurveyedTable& table : survey.tables)
            items.push_back(table_json(table));
        print_items("TableStatus", std::move(items));
    } else if (context.output == "name") {
        for (const SurveyedTable& table : survey.tables)
            std::cout << name_line(table.status.topic);
    } else {
        std::cout << (topic ? one_table_text(survey.tables.front())
                            : all_tables_text(survey.tables));
    }
}

}  // namespace

void add_table_commands(Command root, Context& context) {
    Command table = root.add_subcommand("table", "Show the data lake tables of topics");
    table->require_subcommand(1);
    Command status = table->add_subcommand(
        "status",
        "Show location, rows, lag and rejected records, and why a table is paused or differs");
    auto topic = std::make_shared<std::string>();
    status->add_option("topic", *topic, "Show only this topic's table, in detail");
    add_connection_options(*status, context);
    status->callback([&context, topic] {
        show_table_status(context, topic->empty() ? std::nullopt : std::optional(*topic));
    });

    Command accept = table->add_subcommand(
        "accept", "Stop reporting a difference between a table and its source");
    auto ids = std::make_shared<std::vector<std::string>>();
    accept->add_option("topic", *topic, "The table's topic")->required();
    accept->add_option("ids", *ids, "The differences, as `table status` shows them")->required();
    add_connection_options(*accept, context);
    accept->callback([&context, topic, ids] { accept_differences(context, *topic, *ids); });
}

}  // namespace millrace::cli
