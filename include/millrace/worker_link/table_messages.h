// include/millrace/worker_link/table_messages.h: what a node and `millrace-table --tables` say.
//
// The node sends one WorkerSetup, then Assignments whenever they change. The worker sends the
// TableStatus of a table whenever that changes, and its log lines. The service call `table.status`
// uses the same encoding.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "millrace/base/result.h"
#include "millrace/base/uuid.h"

namespace millrace::worker_link {

enum class TableMessage : uint8_t { Setup = 1, Assignments, Status, Log, StatusReport };

struct WorkerSetup {
    std::string cluster_id;
    std::string url;  // table.url; credentials come from the environment
    std::string spool_directory;
    int32_t threads = 1;          // the worker has one Kafka connection more than this
    int64_t min_free_bytes = -1;  // log.dir.min.free.bytes
    friend bool operator==(const WorkerSetup&, const WorkerSetup&) = default;
};

struct LedPartition {
    int32_t index = 0;
    int32_t leader_epoch = 0;
    friend bool operator==(const LedPartition&, const LedPartition&) = default;
};

/// A table topic of which the node leads at least one partition.
struct TableAssignment {
    std::string topic;
    Uuid topic_id;
    std::string name;    // table.name, or the topic's
    std::string format;  // columns::format_with_mode()
    std::string schema;  // table.schema
    int64_t commit_interval_ms = 0;
    int64_t retention_ms = -1;
    int64_t history_ms = 0;
    std::vector<LedPartition> partitions;  // ascending
    std::string cluster_marker{};          // empty: the cluster has none
    std::string partition_by{};
    int64_t rewrite_bytes_per_second = 1;
    int64_t current_history_ms = 0;  // of the current rows
    int32_t topic_partitions = 0;
    bool is_compacted = false;
    std::string accepted{};   // table.accepted
    bool may_decode = false;  // every broker can write a table with columns::Schema::is_decoding
    std::vector<std::string> spool_directories{};  // the log directories that are online
    friend bool operator==(const TableAssignment&, const TableAssignment&) = default;
};

struct Assignments {
    std::vector<TableAssignment> tables;
    friend bool operator==(const Assignments&, const Assignments&) = default;
};

struct PartitionProgress {
    int32_t index = 0;
    int32_t leader_epoch = 0;
    int64_t captured = -1;  // the first offset that the table lacks; -1: not known yet
    int64_t stable = -1;    // the last stable offset; -1: not known yet
    /// Since when, by the node's clock, the oldest record that the table lacks has waited; or -1.
    int64_t waiting_since_ms = -1;
    friend bool operator==(const PartitionProgress&, const PartitionProgress&) = default;
};

struct ShownColumn {
    std::string name;
    std::string type;  // a long one is cut
    friend bool operator==(const ShownColumn&, const ShownColumn&) = default;
};

struct RejectedRecord {
    int32_t partition = 0;
    int64_t offset = 0;
    std::string cause;
    friend bool operator==(const RejectedRecord&, const RejectedRecord&) = default;
};

/// The current rows of a keyed table. Only the leader of partition 0 knows them.
struct CurrentRows {
    int64_t version = -1;
    int64_t rows = 0;
    int64_t files = 0;
    int64_t waiting_since_ms = -1;  // when the oldest change that is not folded was committed
    int64_t rows_rewritten = 0;     // both since the worker began with the table
    int64_t unavailable_values = 0;
    int64_t lag_ms(int64_t now_ms) const {
        return waiting_since_ms < 0 || waiting_since_ms > now_ms ? 0 : now_ms - waiting_since_ms;
    }
    friend bool operator==(const CurrentRows&, const CurrentRows&) = default;
};

/// As table::Difference.
struct TableDifference {
    std::string id;
    std::string kind;
    std::string cause;
    std::string fix;
    bool is_accepted = false;
    friend bool operator==(const TableDifference&, const TableDifference&) = default;
};

/// What one node knows of one table. For a keyed one, that is the table of changes.
struct TableStatus {
    std::string topic;
    Uuid topic_id;
    std::string name;
    std::string format;
    std::string location;  // as readers spell it; never has a secret
    int64_t commit_interval_ms = 0;

    // Of the whole table, at `version`. Where nodes differ, the highest version is right.
    int64_t version = -1;  // -1: not loaded or not created yet
    int64_t rows = 0;
    int64_t files = 0;
    int64_t dead_letters = 0;      // rows of the dead-letter table
    int64_t iceberg_version = -1;  // what Iceberg readers see; only partition 0's leader knows it

    // Of this node's work, since its worker began with the table. They add up over nodes.
    int64_t commits = 0;
    int64_t rows_written = 0;
    int64_t dead_letters_written = 0;
    int64_t turns_given_up = 0;
    int64_t log_gaps = 0;  // offsets deleted before their capture, or lost by the log after it
    int64_t merges = 0;
    std::map<std::string, int64_t> misfits;  // by column
    int64_t last_commit_ms = -1;

    std::string pause_cause;  // empty: not paused
    std::string pause_fix;
    std::string keeper_problem;  // why merging, checkpoints or Iceberg metadata are behind

    std::vector<PartitionProgress> partitions;  // those that the node leads, ascending

    // Only for a caller who names the topic:
    std::vector<ShownColumn> columns;        // the top-level ones
    std::vector<RejectedRecord> rejections;  // the latest, of this node's work

    CurrentRows current{};
    /// Only the leader of partition 0 knows them, and release 1.0.0 does not.
    std::optional<std::vector<TableDifference>> differences{};
    /// From a column to the one that has all values of its field. Like `columns`.
    std::map<std::string, std::string> widened{};
    friend bool operator==(const TableStatus&, const TableStatus&) = default;
};

/// Offsets between captured and stable, over the partitions where both are known.
int64_t lag_records(const TableStatus& table);
/// How long the oldest record that the table lacks has waited at `now_ms`; 0 if none waits.
int64_t lag_ms(const TableStatus& table, int64_t now_ms);
/// Those that no operator has accepted.
int64_t open_differences(const TableStatus& table);
/// Adds another node's status of the same table. A partition's highest leader epoch counts.
void merge_status(TableStatus& into, const TableStatus& other);

struct WorkerLog {
    bool is_warning = false;
    std::string text;
    friend bool operator==(const WorkerLog&, const WorkerLog&) = default;
};

/// The request's body is a topic name, or empty for all. The response's is a StatusReport with the
/// topics that the caller may DESCRIBE and of which this broker leads a partition.
inline constexpr std::string_view kTableStatusCall = "table.status";

struct StatusReport {
    int64_t now_ms = 0;  // the node's clock
    std::vector<TableStatus> tables;
    friend bool operator==(const StatusReport&, const StatusReport&) = default;
};

std::string encode(const WorkerSetup& setup);
std::string encode(const Assignments& assignments);
std::string encode(const TableStatus& table);
std::string encode(const WorkerLog& line);
std::string encode(const StatusReport& report);

Result<WorkerSetup> decode_worker_setup(std::string_view message);
Result<Assignments> decode_assignments(std::string_view message);
Result<TableStatus> decode_table_status(std::string_view message);
Result<WorkerLog> decode_worker_log(std::string_view message);
Result<StatusReport> decode_status_report(std::string_view message);

}  // namespace millrace::worker_link
