// include/millrace/table/fold.h: folds a table of changes into the table of current rows.
//
// The leader of partition 0 runs it beside the turns, on another thread:
//
//     if (fold.next_round(settings, version_of_changes) <= now) fold.round(io, ...);
//
// The rows and the last folded version are in one commit, which is given up if the table has
// changed. So two folds at once are harmless.
#pragma once

#include <optional>
#include <string>
#include <tuple>
#include <vector>

#include "millrace/table/keeper.h"

namespace millrace::table {

/// Only tests change these.
struct FoldLimits {
    int64_t changes_bytes = int64_t{4} << 30;  // a fold ends with the version that reaches this
    int64_t versions = 10'000;
    int64_t file_bytes = int64_t{8} << 20;  // at twice this a file is split, below a quarter joined
    /// Files grow so that there are at most half as many, and above this number small ones are
    /// joined. Power BI's Direct Lake takes 1,000 at its smaller sizes.
    int64_t files = 800;
    int64_t overdue_bytes = int64_t{1} << 30;  // of files that one fold rewrites without a change
    int64_t run_bytes = int64_t{64} << 20;     // rows that are sorted in memory
    int64_t deleted_ms = 7 * kDayMs;           // how long a deleted key is remembered
};

/// May change between rounds.
struct FoldSettings {
    KeeperSettings keeper;  // of the table of current rows
    int64_t bytes_per_second = 1;
    FoldLimits limits;
    bool has_rejected = false;  // TableFacts
};

/// A live file, whose rows are sorted by key.
struct KeyedFile {
    AddFile file;
    std::string first_key;
    std::string last_key;
    bool is_due = false;  // it is rewritten even if no change concerns it
};

struct ChangeFile {
    std::string key;  // in the store
    std::optional<int64_t> rows;
    int64_t version = 0;
};

struct FoldPlan {
    std::string folder;
    columns::Schema schema;  // of the current rows
    std::vector<ChangeFile> changes;
    std::vector<KeyedFile> files;  // ascending, and their ranges do not overlap
    std::vector<AddFile> loose;    // of other writers, in any order; all are rewritten
    std::string deleted;           // the path of the deleted keys, or empty
    WallMs now;
    FoldLimits limits;   // with the file size for this table
    bool joins = false;  // there are too many files, so each new one is filled up
};

struct Folded {
    std::vector<size_t> replaced;  // indexes into FoldPlan::files
    std::vector<KeyedFile> added;  // each with tag_flaws()
    std::string deleted;           // as in the plan, unless the keys have changed
    int64_t deleted_bytes = 0;     // that were written
    int64_t rows_written = 0;
    int64_t unavailable_values = 0;  // of Debezium, for which the key had no previous row
};

/// The fold's Parquet work. The call is an effect and may block. It stores its files.
class FoldFiles {
  public:
    virtual ~FoldFiles() = default;
    virtual Result<Folded> fold(const FoldPlan& plan) = 0;
};

struct FoldProgress {
    int64_t version = -1;  // this and the next three: of the table of current rows
    int64_t iceberg_version = -1;
    int64_t rows = 0;
    int64_t files = 0;
    /// When the oldest change that waits was committed.
    std::optional<WallMs> waiting_since;
    WallMs unfolded_since = kNoTimestamp;  // for KeeperSettings
    std::optional<Paused> paused;
    std::optional<Paused> keeper_problem;
    std::optional<Differences> differences;
    int64_t rows_rewritten = 0;  // both since this Fold was made
    int64_t unavailable_values = 0;
};

/// The folder of the files of deleted keys, below that of the table.
inline constexpr std::string_view kDeletedKeysFolder = "_deleted/";

class Fold {
  public:
    explicit Fold(TableSettings settings);

    /// Possibly in the past. `changes_version` is the newest one that this node knows.
    Instant next_round(const FoldSettings& settings, int64_t changes_version) const;
    Status round(Io& io, FoldFiles& rows, KeeperFiles& files, const FoldSettings& settings);
    const FoldProgress& progress() const { return progress_; }

  private:
    struct Unfolded;

    /// Catches up with both tables, and notes whether a change waits.
    Status look(Io& io);
    Result<int64_t> folded_version() const;
    Result<Actions> read_version(Io& io, int64_t version) const;
    Result<Unfolded> read_unfolded(Io& io, const FoldLimits& limits);
    Result<FoldPlan> plan(Io& io, const FoldLimits& limits, int64_t changes_bytes) const;
    Differences differences_in(const Snapshot& rows, const columns::Schema& schema,
                               const FoldSettings& settings) const;
    Status name_differences(Io& io, const FoldSettings& settings);
    Status fold(Io& io, FoldFiles& rows, const FoldSettings& settings);
    Status keep(Io& io, KeeperFiles& files, const FoldSettings& settings);
    Status expire_deleted_keys(Io& io, const KeeperSettings& settings);
    bool has_work() const;
    Instant fold_due(const FoldSettings& settings) const;

    TableSettings settings_;
    DeltaLog changes_;
    DeltaLog current_;
    Keeper keeper_;
    std::optional<Instant> looked_;
    Instant worked_;  // when a round last found work
    std::optional<Instant> fold_began_;
    int64_t removed_bytes_ = 0;  // by that fold
    Status failure_;             // of the last fold
    Instant retry_at_;
    std::optional<Instant> kept_;
    int64_t kept_version_ = -1;
    std::optional<Instant> expired_;
    columns::WidenedIds widened_;  // of the columns of the current rows
    /// The versions of both tables and the settings from which the differences were last derived.
    std::tuple<int64_t, int64_t, std::string, bool> named_;
    FoldProgress progress_;
};

}  // namespace millrace::table
