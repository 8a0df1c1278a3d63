// include/millrace/table/keeper.h: merges, checkpoints, expiry and Iceberg metadata of a table.
//
// The leader of partition 0 runs it between turns, for the table and its dead letters:
//
//     if (keeper.next_round(table, settings) <= now) keeper.round(io, table, files, settings);
//
// Two keepers at once are harmless: each step is a conditional put or can be repeated.
#pragma once

#include <array>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "millrace/columns/grouping.h"
#include "millrace/table/differences.h"
#include "millrace/table/table.h"

namespace millrace::table {

inline constexpr int64_t kHourMs = 3'600'000;
inline constexpr int64_t kDayMs = 24 * kHourMs;

/// Only tests and the simulator change these.
struct KeeperLimits {
    /// A file belongs to the first class whose size it stays below.
    std::array<int64_t, 3> class_bytes = {1 << 20, 8 << 20, 64 << 20};
    size_t class_files = 16;  // a class with this many files is merged
    int64_t merged_bytes = int64_t{256} << 20;
    size_t merged_files = 256;
    int64_t checkpoint_versions = 20;
    size_t manifests = 32;
    size_t snapshots = 250;  // before the latest so many, one of each hour is kept
    size_t deletions = 500;  // about this many objects of one kind in a round
    int64_t expiry_every_ms = kHourMs;
    int64_t vacuum_every_ms = kDayMs;
    int64_t superseded_ms = kDayMs;  // how long replaced Iceberg metadata stays
};

/// May change between rounds.
struct KeeperSettings {
    std::string store_location;  // StoreUrl::location() of table.url
    Duration interval = seconds(60);
    int64_t retention_ms = -1;
    int64_t history_ms = 7 * kDayMs;  // far above kUncommittedAgeMaxMs
    KeeperLimits limits;
    columns::Grouping grouping{};
    /// For a table of changes: no change that is not folded yet was committed earlier. Its history
    /// is longer by that lag. kNoTimestamp: unknown, so nothing is deleted.
    std::optional<WallMs> unfolded_since{};
    std::string accepted{};  // table.accepted
};

struct MergeSource {
    std::string key;
    std::optional<int64_t> rows;  // by the log's statistics
    /// Leave out the records that such a source has given already: by partition, offset and time.
    bool may_repeat = false;
};

struct Merged {
    Status status;
    /// With a failure: the source that is missing, damaged or has columns of other types.
    std::optional<size_t> bad_source;
    int64_t size = 0;
    std::string stats;  // for the `add`, with numRecords
    columns::Evidence evidence{};
};

/// The keeper's Parquet work. Every call is an effect and may block.
class KeeperFiles {
  public:
    virtual ~KeeperFiles() = default;
    /// The inverse of Io::read_checkpoint.
    virtual Result<std::string> write_checkpoint(std::string_view lines) = 0;
    /// Stores all rows of the sources, in their order, as the object `target`. The widest column of
    /// each field gets the values of its others.
    virtual Merged merge(const std::vector<MergeSource>& sources, const columns::Schema& schema,
                         const std::string& target) = 0;
    /// Whether the file's footer asks Arrow for view types. False for a missing or damaged file.
    virtual Result<bool> has_view_types(const std::string& key, int64_t size) = 0;
};

struct KeeperProgress {
    int64_t iceberg_version = -1;            // the Delta version that Iceberg readers see
    std::optional<Paused> problem;           // of the last round; capture goes on
    std::optional<Differences> differences;  // unknown for a keyed table, whose Fold has them

    // Since this Keeper was made, for both tables:
    int64_t merges = 0;
    int64_t checkpoints = 0;
    int64_t files_expired = 0;  // by table.retention.ms
    int64_t objects_deleted = 0;
};

class Keeper {
  public:
    Keeper();
    Keeper(Keeper&&) noexcept;
    Keeper& operator=(Keeper&&) noexcept;
    ~Keeper();

    /// Possibly in the past. Ask again after each turn.
    Instant next_round(Table& table, const KeeperSettings& settings) const;
    /// Returns the first failure. Steps that do not depend on the failed one are still taken.
    Status round(Io& io, Table& table, KeeperFiles& files, const KeeperSettings& settings);
    /// The steps for a table of current rows, whose files only its Fold replaces.
    /// REQUIRES: the log has just caught up, and round() is never called.
    Status keep_current_rows(Io& io, DeltaLog& log, KeeperFiles& files,
                             const KeeperSettings& settings);
    const KeeperProgress& progress() const { return progress_; }

  private:
    class Folder;

    bool only_looks(Table& table, const KeeperSettings& settings) const;
    Status keep_both(Io& io, Table& table, KeeperFiles& files, const KeeperSettings& settings);

    std::unique_ptr<Folder> rows_;
    std::unique_ptr<Folder> dead_letters_;
    std::optional<Instant> last_began_;
    int64_t version_seen_ = -1;
    std::optional<Instant> changed_at_;  // when a round last saw a new version
    std::string accepted_;               // in the last round that took all steps
    std::optional<Instant> last_whole_;  // the last round that took all steps
    KeeperProgress progress_;
};

}  // namespace millrace::table
