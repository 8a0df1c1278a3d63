// include/millrace/table/differences.h: why a table may not equal its source.
//
// Capture stores its evidence as `txn` actions, and a fold tags each file with what its rows lack.
// The leader of partition 0 derives the differences from both, so each lasts as long as its cause.
// It writes those that no operator has accepted into a property of the table, for readers.
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "millrace/columns/evidence.h"
#include "millrace/columns/widening.h"
#include "millrace/table/delta_log.h"

namespace millrace::table {

inline constexpr const char* kDifferencesProperty = "millrace.differences";

struct Difference {
    /// Eight hexadecimal digits. They stay while the cause does, and another cause has others.
    std::string id;
    std::string kind;
    std::string cause;
    std::string fix;
    bool is_accepted = false;
    bool operator==(const Difference&) const = default;
};
using Differences = std::vector<Difference>;

columns::Evidence stored_evidence(const Snapshot& snapshot);
/// Adds the `txn` actions for what the snapshot lacks.
void store_evidence(const columns::Evidence& seen, const Snapshot& snapshot, WallMs now,
                    Actions& actions);

/// Notes that the file's rows have their values in the widest columns of the schema whose highest
/// id is `last_id`. Release 1.0.0 wrote no such tag.
void tag_as_widened(AddFile& file, int32_t last_id);
bool is_tagged_as_widened(const AddFile& file);
/// Not if the file is older than the narrow column too.
bool needs_widening(const AddFile& file, const columns::WidenedIds& ids);
/// For a file of an append-only table. It gets no tag if `seen` has no Sign::Split.
void tag_splits(AddFile& file, const columns::Evidence& seen);
/// Notes what the rows of a file lack. The times are not stored.
void tag_flaws(AddFile& file, const columns::Evidence& flaws);
/// Whether a fold has yet to look at the file's rows, or to widen them.
bool needs_folding(const AddFile& file, const columns::WidenedIds& ids);

struct TableFacts {
    std::string_view name;
    const Snapshot& rows;           // of the table that readers query
    const columns::Schema& schema;  // the same
    const Snapshot& captured;       // of a keyed table: that of its changes
    std::string_view accepted;      // table.accepted
    bool is_keyed = false;
    bool has_rejected = false;  // records of a keyed table that no operator has dealt with
};
Differences find_differences(const TableFacts& facts);

/// Sets or removes kDifferencesProperty. False: it was up to date.
bool put_differences(Metadata& metadata, const Differences& differences);
/// Commits put_differences() unless that changes nothing. `find` is asked for each attempt.
Status commit_differences(Io& io, DeltaLog& log, const std::function<Differences()>& find);

}  // namespace millrace::table
