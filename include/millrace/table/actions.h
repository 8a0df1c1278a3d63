// include/millrace/table/actions.h: the actions of a Delta log, their text, and the state they
// make.
//
// Source: the Delta Lake protocol. A log entry has one JSON
// action a line. A checkpoint has the same actions as rows, and crosses the driver as such lines.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "millrace/base/result.h"
#include "millrace/base/time.h"

namespace millrace::table {

/// The operation of a commit that only adds rows.
inline constexpr const char* kAppendOperation = "STREAMING UPDATE";

struct Protocol {
    int64_t reader = 1;
    int64_t writer = 2;
    std::vector<std::string> reader_features{};  // of reader version 3
    std::vector<std::string> writer_features{};  // of writer version 7
    bool operator==(const Protocol&) const = default;
};

struct Metadata {
    std::string id;
    std::string name;  // this and the description only if another writer set them
    std::string description;
    std::string schema_string;
    std::vector<std::string> partition_columns;
    std::map<std::string, std::string> configuration;
    WallMs created;
    bool operator==(const Metadata&) const = default;
};

struct AddFile {
    std::string path;  // as in the log: a URI reference, relative to the table's folder
    int64_t size = 0;
    WallMs modified;
    bool data_change = true;
    std::string stats;                 // JSON text, or empty
    bool has_deletion_vector = false;  // only read
    std::map<std::string, std::string> tags{};
    bool operator==(const AddFile&) const = default;
};

struct RemoveFile {
    std::string path;
    WallMs deleted;
    bool data_change = false;
    std::optional<int64_t> size{};  // which readers of the change data feed need
    bool operator==(const RemoveFile&) const = default;
};

struct Txn {
    std::string app_id;
    int64_t version = 0;
    WallMs updated;
    bool operator==(const Txn&) const = default;
};

struct CommitInfo {
    WallMs timestamp;                     // DeltaLog::commit sets this and the id
    std::string id;                       // txnId: makes the text of every entry unique
    std::string operation;                // "STREAMING UPDATE", "OPTIMIZE", "DELETE"
    std::vector<std::string> notes;       // millraceNotes: records that the topic lost
    std::optional<AddFile> dead_letters;  // millraceErrors
    bool by_other_engine = false;         // this and the next are only read
    bool by_delta_rs = false;
    bool operator==(const CommitInfo&) const = default;
};

struct Actions {
    std::optional<CommitInfo> info;
    std::optional<Protocol> protocol;
    std::optional<Metadata> metadata;
    std::vector<RemoveFile> removes;
    std::vector<AddFile> adds;
    std::vector<Txn> txns;
    bool operator==(const Actions&) const = default;
};

/// Unknown actions and fields are passed over; null counts as absent. Corrupt names the line.
Result<Actions> parse_actions(std::string_view lines);
std::string action_lines(const Actions& actions);

/// A table at one version.
struct Snapshot {
    int64_t version = -1;  // -1: there is no table
    Protocol protocol;
    Metadata metadata;
    std::map<std::string, AddFile> files;       // live, by path
    std::map<std::string, RemoveFile> removed;  // by path
    std::map<std::string, Txn> txns;            // by id
    int64_t rows = 0;                           // of the live files that have statistics

    /// Leaves `version` to the caller.
    void apply(const Actions& actions);
    std::optional<int64_t> txn(const std::string& app_id) const;
    /// The rows of a checkpoint. Files that were removed before `removed_since` are left out.
    Actions checkpoint(WallMs removed_since) const;
};

/// `numRecords` of an add's statistics.
std::optional<int64_t> record_count(const AddFile& file);
/// The version in the text of `_last_checkpoint`.
std::optional<int64_t> parse_last_checkpoint(std::string_view text);

}  // namespace millrace::table
