// src/services/lake/table_book.cc: a report counts only for the table name and leader epochs of
// now.
#include "services/lake/table_book.h"

#include <algorithm>
#include <utility>

namespace millrace::services {

namespace {

using worker_link::PartitionProgress;
using worker_link::TableStatus;

const PartitionProgress* find_progress(const TableStatus& table, const PartitionProgress& like) {
    const auto found =
        std::ranges::lower_bound(table.partitions, like.index, {}, &PartitionProgress::index);
    const bool same = found != table.partitions.end() && found->index == like.index &&
                      found->leader_epoch == like.leader_epoch;
    return same ? &*found : nullptr;
}

/// A restarted worker knows less than the one before it.
void advance_progress(PartitionProgress& known, const PartitionProgress& reported) {
    const bool has_moved = reported.captured >= 0 && reported.captured != known.captured;
    const bool is_complete = reported.captured >= 0 && reported.stable >= 0;
    if (has_moved || known.waiting_since_ms < 0 || (is_complete && reported.waiting_since_ms < 0)) {
        known.waiting_since_ms = reported.waiting_since_ms;
    }
    if (has_moved) known.captured = reported.captured;
    if (reported.stable >= 0) known.stable = reported.stable;
}

}  // namespace

bool TableBook::assign(worker_link::Assignments assignments) {
    if (assignments == assignments_) return false;
    std::map<std::string, TableStatus> tables;
    for (const worker_link::TableAssignment& assigned : assignments.tables) {
        TableStatus& table = tables[assigned.topic];
        const auto old = tables_.find(assigned.topic);
        if (old != tables_.end() && old->second.topic_id == assigned.topic_id &&
            old->second.name == assigned.name) {
            table = std::move(old->second);
        }
        table.topic = assigned.topic;
        table.topic_id = assigned.topic_id;
        table.name = assigned.name;
        table.format = assigned.format;
        table.commit_interval_ms = assigned.commit_interval_ms;
        std::vector<PartitionProgress> partitions;
        for (const worker_link::LedPartition& led : assigned.partitions) {
            const PartitionProgress fresh{led.index, led.leader_epoch};
            const PartitionProgress* known = find_progress(table, fresh);
            partitions.push_back(known != nullptr ? *known : fresh);
        }
        table.partitions = std::move(partitions);
    }
    tables_ = std::move(tables);
    assignments_ = std::move(assignments);
    return true;
}

const TableStatus* TableBook::take(TableStatus reported) {
    const auto found = tables_.find(reported.topic);
    if (found == tables_.end()) return nullptr;
    TableStatus& table = found->second;
    if (table.topic_id != reported.topic_id || table.name != reported.name ||
        table.format != reported.format) {
        return nullptr;
    }
    bool has_moved = false;
    for (PartitionProgress& known : table.partitions) {
        const int64_t before = known.captured;
        if (const auto* said = find_progress(reported, known)) advance_progress(known, *said);
        has_moved |= known.captured != before;
    }
    reported.partitions = std::move(table.partitions);
    reported.commit_interval_ms = table.commit_interval_ms;
    table = std::move(reported);
    return has_moved ? &table : nullptr;
}

void TableBook::pause_all(const std::string& cause, const std::string& fix) {
    for (auto& [topic, table] : tables_) {
        table.pause_cause = cause;
        table.pause_fix = fix;
    }
}

void TableBook::add_metrics(int64_t now_ms, std::vector<broker::ServiceMetric>& out) const {
    constexpr double kMsPerSecond = 1000;
    for (const auto& [topic, table] : tables_) {
        const std::vector<std::pair<const char*, std::string>> labels{{"topic", topic}};
        const auto gauge = [&](const char* name, const char* help, auto value) {
            out.push_back({name, help, static_cast<double>(value), labels, false});
        };
        const auto counter = [&](const char* name, const char* help, int64_t value) {
            out.push_back({name, help, static_cast<double>(value), labels, true});
        };
        gauge("millrace_table_paused", "1 while this broker cannot write the topic's table.",
              !table.pause_cause.empty());
        gauge("millrace_table_lag_records",
              "Offsets of the partitions led here that are not in the table yet.",
              lag_records(table));
        gauge("millrace_table_lag_seconds",
              "How long the oldest record led here has waited for the table.",
              static_cast<double>(lag_ms(table, now_ms)) / kMsPerSecond);
        gauge("millrace_table_commit_interval_seconds", "The topic's table.commit.interval.ms.",
              static_cast<double>(table.commit_interval_ms) / kMsPerSecond);
        gauge("millrace_table_keeper_failing",
              "1 while merging, checkpoints, expiry or Iceberg metadata fail.",
              !table.keeper_problem.empty());
        if (table.differences) {
            gauge(
                "millrace_table_differences",
                "Reasons why the table may differ from its source, which no operator has accepted.",
                open_differences(table));
        }
        if (table.version >= 0) {
            gauge("millrace_table_version", "The newest Delta version that this broker has read.",
                  table.version);
            gauge("millrace_table_rows", "Rows of the whole table at that version.", table.rows);
            gauge("millrace_table_files", "Data files of the whole table at that version.",
                  table.files);
            gauge("millrace_table_dead_letter_rows", "Rows of the whole table of rejected records.",
                  table.dead_letters);
        }
        if (table.current.version >= 0) {
            gauge("millrace_table_fold_lag_seconds",
                  "How long the oldest captured change has waited for the current rows.",
                  static_cast<double>(table.current.lag_ms(now_ms)) / kMsPerSecond);
            gauge("millrace_table_current_rows", "Rows of the table of current rows.",
                  table.current.rows);
            counter("millrace_table_rows_rewritten_total",
                    "Current rows that this broker's folds wrote.", table.current.rows_rewritten);
        }
        counter("millrace_table_commits_total", "Commits of records by this broker.",
                table.commits);
        counter("millrace_table_rows_written_total", "Rows that this broker committed.",
                table.rows_written);
        counter("millrace_table_dead_letters_total", "Rejected records that this broker committed.",
                table.dead_letters_written);
        int64_t misfits = 0;
        for (const auto& [column, count] : table.misfits)
            misfits += count;
        counter("millrace_table_misfits_total",
                "Values that this broker put into kafka_extra instead of their column.", misfits);
        counter("millrace_table_turns_given_up_total",
                "Commits not made because the table's offsets had changed.", table.turns_given_up);
        counter("millrace_table_log_gap_offsets_total",
                "Offsets deleted before their capture, or lost by the log after it.",
                table.log_gaps);
        counter("millrace_table_merges_total", "Merges of small files by this broker.",
                table.merges);
    }
}

}  // namespace millrace::services
