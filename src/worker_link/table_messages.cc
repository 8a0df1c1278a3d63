// src/worker_link/table_messages.cc: fields in the order of their declaration.
//
// A table within a list is a message of its own, so that a later release can append fields to it.
#include "millrace/worker_link/table_messages.h"

#include <algorithm>
#include <limits>

#include "millrace/worker_link/frames.h"

namespace millrace::worker_link {
namespace {

/// Keeps sums over partitions and nodes far from an overflow.
constexpr int64_t kTableFigureMax = std::numeric_limits<int64_t>::max() / 4;

MessageWriter table_writer(TableMessage kind) { return MessageWriter(static_cast<uint8_t>(kind)); }

MessageReader table_reader(std::string_view message, TableMessage kind) {
    return {message, static_cast<uint8_t>(kind)};
}

int64_t table_figure(MessageReader& in) { return in.number(-1, kTableFigureMax); }

void add_figure(int64_t& sum, int64_t more) { sum = std::min(sum + more, kTableFigureMax); }

std::string encode_assignment(const TableAssignment& table) {
    MessageWriter out = table_writer(TableMessage::Assignments);
    out.text(table.topic).uuid(table.topic_id).text(table.name).text(table.format);
    out.text(table.schema).number(table.commit_interval_ms).number(table.retention_ms);
    out.number(table.history_ms).number(std::ssize(table.partitions));
    for (const LedPartition& led : table.partitions)
        out.number(led.index).number(led.leader_epoch);
    out.text(table.cluster_marker).text(table.partition_by).number(table.rewrite_bytes_per_second);
    out.number(table.current_history_ms).number(table.topic_partitions);
    out.number(table.is_compacted ? 1 : 0).text(table.accepted).number(table.may_decode ? 1 : 0);
    out.number(std::ssize(table.spool_directories));
    for (const std::string& directory : table.spool_directories)
        out.text(directory);
    return out.take();
}

Status decode_assignment(std::string_view message, TableAssignment& table) {
    MessageReader in = table_reader(message, TableMessage::Assignments);
    table.topic = in.text();
    table.topic_id = in.uuid();
    table.name = in.text();
    table.format = in.text();
    table.schema = in.text();
    table.commit_interval_ms = in.number();
    table.retention_ms = in.number();
    table.history_ms = in.number();
    table.partitions.resize(in.count());
    for (LedPartition& led : table.partitions) {
        led.index = in.int32();
        led.leader_epoch = in.int32();
    }
    if (!in.at_end()) table.cluster_marker = in.text();
    if (in.at_end()) return in.status();
    table.partition_by = in.text();
    table.rewrite_bytes_per_second = in.number(1, std::numeric_limits<int64_t>::max());
    table.current_history_ms = in.number();
    table.topic_partitions = in.int32();
    table.is_compacted = in.flag();
    if (in.at_end()) return in.status();
    table.accepted = in.text();
    table.may_decode = in.flag();
    table.spool_directories.resize(in.count());
    for (std::string& directory : table.spool_directories)
        directory = in.text();
    return in.status();
}

}  // namespace

int64_t lag_records(const TableStatus& table) {
    int64_t lag = 0;
    for (const PartitionProgress& partition : table.partitions) {
        if (partition.captured < 0 || partition.stable <= partition.captured) continue;
        add_figure(lag, partition.stable - partition.captured);
    }
    return lag;
}

int64_t lag_ms(const TableStatus& table, int64_t now_ms) {
    int64_t oldest = now_ms;
    for (const PartitionProgress& partition : table.partitions) {
        if (partition.waiting_since_ms >= 0) oldest = std::min(oldest, partition.waiting_since_ms);
    }
    return now_ms - oldest;
}

int64_t open_differences(const TableStatus& table) {
    return table.differences
               ? std::ranges::count(*table.differences, false, &TableDifference::is_accepted)
               : 0;
}

void merge_status(TableStatus& into, const TableStatus& other) {
    if (into.location.empty()) into.location = other.location;
    // Two nodes know them only while one has yet to learn that it no longer leads.
    if (other.differences &&
        (!into.differences || open_differences(other) > open_differences(into)))
        into.differences = other.differences;
    if (other.version > into.version || into.widened.empty()) into.widened = other.widened;
    if (other.version > into.version) {
        into.version = other.version;
        into.rows = other.rows;
        into.files = other.files;
        if (!other.columns.empty()) into.columns = other.columns;
    }
    if (other.current.version > into.current.version) into.current = other.current;
    if (into.columns.empty()) into.columns = other.columns;
    into.rejections.insert(into.rejections.end(), other.rejections.begin(), other.rejections.end());
    into.dead_letters = std::max(into.dead_letters, other.dead_letters);
    into.iceberg_version = std::max(into.iceberg_version, other.iceberg_version);
    add_figure(into.merges, other.merges);
    add_figure(into.commits, other.commits);
    add_figure(into.rows_written, other.rows_written);
    add_figure(into.dead_letters_written, other.dead_letters_written);
    add_figure(into.turns_given_up, other.turns_given_up);
    add_figure(into.log_gaps, other.log_gaps);
    for (const auto& [column, count] : other.misfits)
        add_figure(into.misfits[column], count);
    into.last_commit_ms = std::max(into.last_commit_ms, other.last_commit_ms);
    if (into.pause_cause.empty()) {
        into.pause_cause = other.pause_cause;
        into.pause_fix = other.pause_fix;
    }
    if (into.keeper_problem.empty()) into.keeper_problem = other.keeper_problem;
    for (const PartitionProgress& partition : other.partitions) {
        const auto at = std::ranges::lower_bound(into.partitions, partition.index, {},
                                                 &PartitionProgress::index);
        if (at == into.partitions.end() || at->index != partition.index) {
            into.partitions.insert(at, partition);
        } else if (partition.leader_epoch > at->leader_epoch) {
            *at = partition;
        }
    }
}

std::string encode(const WorkerSetup& setup) {
    MessageWriter out = table_writer(TableMessage::Setup);
    out.text(setup.cluster_id).text(setup.url);
    return out.text(setup.spool_directory)
        .number(setup.threads)
        .number(setup.min_free_bytes)
        .take();
}

Result<WorkerSetup> decode_worker_setup(std::string_view message) {
    MessageReader in = table_reader(message, TableMessage::Setup);
    WorkerSetup setup;
    setup.cluster_id = in.text();
    setup.url = in.text();
    setup.spool_directory = in.text();
    setup.threads = in.int32();
    if (!in.at_end()) setup.min_free_bytes = in.number();
    MILLRACE_TRY(in.status());
    return setup;
}

std::string encode(const Assignments& assignments) {
    MessageWriter out = table_writer(TableMessage::Assignments);
    out.number(std::ssize(assignments.tables));
    for (const TableAssignment& table : assignments.tables)
        out.text(encode_assignment(table));
    return out.take();
}

Result<Assignments> decode_assignments(std::string_view message) {
    MessageReader in = table_reader(message, TableMessage::Assignments);
    Assignments assignments;
    for (size_t left = in.count(); left > 0; --left) {
        MILLRACE_TRY(decode_assignment(in.text(), assignments.tables.emplace_back()));
    }
    MILLRACE_TRY(in.status());
    return assignments;
}

std::string encode(const TableStatus& table) {
    MessageWriter out = table_writer(TableMessage::Status);
    out.text(table.topic).uuid(table.topic_id).text(table.name).text(table.format);
    out.text(table.location).number(table.commit_interval_ms);
    out.number(table.version).number(table.rows).number(table.files);
    out.number(table.dead_letters).number(table.commits).number(table.rows_written);
    out.number(table.dead_letters_written).number(table.turns_given_up).number(table.log_gaps);
    out.number(table.iceberg_version).number(table.merges).number(std::ssize(table.misfits));
    for (const auto& [column, count] : table.misfits)
        out.text(column).number(count);
    out.number(table.last_commit_ms).text(table.pause_cause).text(table.pause_fix);
    out.text(table.keeper_problem).number(std::ssize(table.partitions));
    for (const PartitionProgress& partition : table.partitions) {
        out.number(partition.index).number(partition.leader_epoch).number(partition.captured);
        out.number(partition.stable).number(partition.waiting_since_ms);
    }
    out.number(std::ssize(table.columns));
    for (const ShownColumn& column : table.columns)
        out.text(column.name).text(column.type);
    out.number(std::ssize(table.rejections));
    for (const RejectedRecord& record : table.rejections)
        out.number(record.partition).number(record.offset).text(record.cause);
    out.number(table.current.version).number(table.current.rows).number(table.current.files);
    out.number(table.current.waiting_since_ms).number(table.current.rows_rewritten);
    out.number(table.current.unavailable_values).number(table.differences ? 1 : 0);
    if (table.differences) {
        out.number(std::ssize(*table.differences));
        for (const TableDifference& one : *table.differences)
            out.text(one.id).text(one.kind).text(one.cause).text(one.fix).number(
                one.is_accepted ? 1 : 0);
    }
    out.number(std::ssize(table.widened));
    for (const auto& [narrow, wide] : table.widened)
        out.text(narrow).text(wide);
    return out.take();
}

Result<TableStatus> decode_table_status(std::string_view message) {
    MessageReader in = table_reader(message, TableMessage::Status);
    TableStatus table;
    table.topic = in.text();
    table.topic_id = in.uuid();
    table.name = in.text();
    table.format = in.text();
    table.location = in.text();
    table.commit_interval_ms = in.number();
    // Other writers and damaged logs can put any number into a table.
    for (int64_t* figure :
         {&table.version, &table.rows, &table.files, &table.dead_letters, &table.commits,
          &table.rows_written, &table.dead_letters_written, &table.turns_given_up, &table.log_gaps,
          &table.iceberg_version, &table.merges}) {
        *figure = std::clamp<int64_t>(in.number(), -1, kTableFigureMax);
    }
    for (size_t left = in.count(); left > 0; --left) {
        const std::string column = in.text();
        table.misfits[column] = table_figure(in);
    }
    table.last_commit_ms = table_figure(in);
    table.pause_cause = in.text();
    table.pause_fix = in.text();
    table.keeper_problem = in.text();
    table.partitions.resize(in.count());
    for (PartitionProgress& partition : table.partitions) {
        partition.index = in.int32();
        partition.leader_epoch = in.int32();
        for (int64_t* figure :
             {&partition.captured, &partition.stable, &partition.waiting_since_ms}) {
            *figure = std::clamp<int64_t>(in.number(), -1, kTableFigureMax);
        }
    }
    table.columns.resize(in.at_end() ? 0 : in.count());
    for (ShownColumn& column : table.columns)
        column = {in.text(), in.text()};
    table.rejections.resize(in.at_end() ? 0 : in.count());
    for (RejectedRecord& record : table.rejections)
        record = {in.int32(), in.number(), in.text()};
    CurrentRows& current = table.current;
    for (int64_t* figure :
         {&current.version, &current.rows, &current.files, &current.waiting_since_ms,
          &current.rows_rewritten, &current.unavailable_values}) {
        if (!in.at_end()) *figure = std::clamp<int64_t>(in.number(), -1, kTableFigureMax);
    }
    if (!in.at_end() && in.flag()) {
        for (TableDifference& one : table.differences.emplace(in.count()))
            one = {in.text(), in.text(), in.text(), in.text(), in.flag()};
    }
    for (size_t left = in.at_end() ? 0 : in.count(); left > 0; --left) {
        const std::string narrow = in.text();
        table.widened[narrow] = in.text();
    }
    MILLRACE_TRY(in.status());
    return table;
}

std::string encode(const WorkerLog& line) {
    return table_writer(TableMessage::Log).number(line.is_warning ? 1 : 0).text(line.text).take();
}

Result<WorkerLog> decode_worker_log(std::string_view message) {
    MessageReader in = table_reader(message, TableMessage::Log);
    WorkerLog line;
    line.is_warning = in.flag();
    line.text = in.text();
    MILLRACE_TRY(in.status());
    return line;
}

std::string encode(const StatusReport& report) {
    MessageWriter out = table_writer(TableMessage::StatusReport);
    out.number(report.now_ms).number(std::ssize(report.tables));
    for (const TableStatus& table : report.tables)
        out.text(encode(table));
    return out.take();
}

Result<StatusReport> decode_status_report(std::string_view message) {
    MessageReader in = table_reader(message, TableMessage::StatusReport);
    StatusReport report;
    report.now_ms = table_figure(in);
    for (size_t left = in.count(); left > 0; --left) {
        MILLRACE_TRY_ASSIGN(report.tables.emplace_back(), decode_table_status(in.text()));
    }
    MILLRACE_TRY(in.status());
    return report;
}

}  // namespace millrace::worker_link
