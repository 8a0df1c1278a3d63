// include/millrace/table/table.h: a topic's table as one node writes it, turn by turn.
//
// The driver's loop for one table, on one thread at a time:
//
//     if (table.next_turn(led, interval) <= now) table.turn(io, led, source);
//     report table.progress(led)
//
// Nothing here depends on a lease or a clock for its safety. Offsets are committed together with
// their rows, and only on top of the offsets that the turn began with.
#pragma once

#include <map>
#include <optional>
#include <string>
#include <vector>

#include "millrace/base/bytes.h"
#include "millrace/base/uuid.h"
#include "millrace/columns/evidence.h"
#include "millrace/table/delta_log.h"

namespace millrace::table {

/// With this much waiting, a turn does not wait for the interval.
inline constexpr int64_t kWaitingBytesMax = int64_t{256} << 20;
/// For the Source: a file ends at this size, and a turn after reading this much.
inline constexpr int64_t kFileBytesMax = int64_t{128} << 20;
inline constexpr int64_t kTurnBytesMax = int64_t{1} << 30;
/// Calls of Source::read in one turn.
inline constexpr int kTurnPiecesMax = 4400;
/// A paused table is looked at again after its interval, or after this time if that is shorter.
inline constexpr Duration kPausedLookMax = seconds(10);

/// A change of any of these needs a new Table.
struct TableSettings {
    std::string name;  // table.name
    Owner owner;
    Uuid topic_id;
    columns::Schema first_columns;  // of version 0
    columns::Schema dead_letter_columns;
    std::string cluster_marker{};  // empty: the cluster has none
    /// Records go to NAME__changes, and a Fold writes NAME.
    bool is_keyed = false;
};

/// Both with the owner's ids of `txn` actions.
DeltaLog captured_log(const TableSettings& settings);
DeltaLog current_rows_log(const TableSettings& settings);
/// Catches up with the table of current rows, and makes it unless it exists.
Status create_current_rows(Io& io, DeltaLog& log, const TableSettings& settings);

/// A partition that this node leads, as last seen.
struct LedPartition {
    int32_t partition = 0;
    int32_t leader_epoch = 0;
    int64_t log_start = 0;
    int64_t stable = 0;         // the last stable offset
    int64_t waiting_bytes = 0;  // above the captured offset; 0 if unknown
    bool is_compacted = false;
};

/// How far a partition has been read.
struct Position {
    int64_t offset = 0;  // the next one
    int32_t epoch = -1;  // the leader epoch of the last batch
    bool operator==(const Position&) const = default;
};

struct Range {
    int32_t partition = 0;
    int32_t leader_epoch = 0;  // for Fetch: a read under another epoch must fail
    int64_t from = 0;
    int64_t to = 0;  // exclusive
    /// A `clear` row comes first. Such a range may be empty.
    bool clears = false;
};

/// A finished Parquet file that is not uploaded yet.
struct SpooledFile {
    FileSlice bytes;
    std::string stats;  // the JSON text for its `add`
};

/// What one call of Source::read made.
struct Piece {
    std::optional<SpooledFile> rows;
    std::vector<SpooledFile> grouped_rows;  // further files, with table.partition.by
    /// Columns that the next rows need. They are committed before the next call; another writer
    /// may have given them other types.
    std::vector<columns::Field> wanted;
    bool last = false;

    // Only in the last piece:
    std::optional<SpooledFile> dead_letters;
    /// Every record of a range below this position is in a file of the turn, and no other record.
    /// A partition that could not be read, or only in part, is absent or ends early.
    std::map<int32_t, Position> reached;
    /// By partition: the first offset at which compaction may have removed a tombstone.
    std::map<int32_t, int64_t> first_gaps;
    columns::Evidence evidence;  // of the turn's records
    bool more = false;           // ended at a limit: the next turn begins at once
};

/// The topic's records as Parquet files. Every call is an effect and may block. A failure pauses
/// the table; make it with `failure` to name a cure.
class Source {
  public:
    virtual ~Source() = default;
    /// OffsetForLeaderEpoch: where `epoch` ends in the log, or -1 if the node does not know the
    /// epoch or no longer leads the partition.
    virtual Result<int64_t> end_of_epoch(const LedPartition& partition, int32_t epoch) = 0;
    /// Before begin(): the evidence that the table has.
    virtual void recall(const columns::Evidence& /*evidence*/) {}
    /// Begins a turn. Drops whatever is left of the one before.
    virtual Status begin(const std::vector<Range>& ranges) = 0;
    /// Reads on, with read_committed, until a file is full, columns are missing or the turn ends.
    virtual Result<Piece> read(const columns::Schema& schema) = 0;
};

struct Progress {
    int64_t version = -1;
    int64_t rows = 0;
    int64_t files = 0;
    int64_t dead_letters = 0;
    /// By led partition, for the retention hold. Absent: not known yet, so hold everything.
    std::map<int32_t, int64_t> captured;
    std::optional<Paused> paused;

    // Since this Table was made:
    int64_t commits = 0;
    int64_t turns_given_up = 0;
    int64_t rows_written = 0;
    int64_t bytes_written = 0;
    int64_t offsets_skipped = 0;   // deleted from the topic before they were captured
    int64_t offsets_repeated = 0;  // captured, and then lost by the topic
    WallMs last_commit = kNoTimestamp;
};

class Table {
  public:
    explicit Table(TableSettings settings);

    /// When the next turn is due: possibly in the past, or never while nothing waits. Ask again
    /// when `led` changes. A newly led partition is due at once, to learn its captured offset.
    Instant next_turn(const std::vector<LedPartition>& led, Duration interval) const;
    /// A failure has paused the table. A turn that was given up is no failure.
    Status turn(Io& io, const std::vector<LedPartition>& led, Source& source);
    Progress progress(const std::vector<LedPartition>& led) const;
    /// Lines for the node's log, each once.
    std::vector<std::string> take_notes();

    // For the keeper, between turns:
    DeltaLog& log() { return log_; }
    DeltaLog& dead_letter_log() { return errors_; }
    /// Catches up with log(), and commits pending dead letters to their table. After success none
    /// are pending up to log()'s version.
    Status settle_dead_letters(Io& io);

  private:
    /// A stored position that was compared with the partition's log.
    struct Checked {
        int32_t leader_epoch = 0;
        std::optional<Position> stored;
        std::optional<int64_t> from;  // where to go on; none: the log does not know the epoch
        Instant since;
        /// Of a keyed table: the records below it were not held back from compaction. At a gap in
        /// them the partition is captured again, after a `clear` row.
        int64_t unheld_below = 0;
        bool clears = false;
        int64_t log_start = 0;  // when the table last learned what it has missed
    };
    /// When records that wait after a turn get the next one.
    enum class Pace : uint8_t { Interval, Soon, AtOnce };
    struct Turn;
    struct Missed;

    Status capture(Io& io, const std::vector<LedPartition>& led, Source& source);
    Status plan(Io& io, const std::vector<LedPartition>& led, Source& source, Turn& turn);
    Status check_topic_id();
    std::optional<Missed> find_missed(const LedPartition& partition, const Checked& next) const;
    Status commit_missed(Io& io, const std::vector<Missed>& all);
    Status plan_keyed(const LedPartition& partition, Checked& next);
    /// True: the turn is given up.
    bool restarts_at_gaps(const std::vector<LedPartition>& led, const Turn& turn);
    Status prepare_columns(Io& io, const std::vector<columns::Field>& wanted, Turn& turn);
    Result<AddFile> upload(Io& io, const DeltaLog& to, SpooledFile file, Turn* last_of);
    Status write_files(Io& io, Source& source, Turn& turn);
    bool still_follows(const Snapshot& snapshot, const Turn& turn) const;
    Status commit_turn(Io& io, Turn& turn);
    Status forward_dead_letters(Io& io);
    bool lacks_marker(const Snapshot& snapshot) const;
    Status adopt(Io& io);
    Result<std::optional<AddFile>> dead_letters_of(Io& io, int64_t version) const;
    std::string offset_txn(int32_t partition) const;
    std::optional<Position> stored(const Snapshot& snapshot, int32_t partition) const;
    const Checked* checked(const LedPartition& partition) const;
    void note(std::string text);
    void check_invariants() const;

    TableSettings settings_;
    DeltaLog log_;
    DeltaLog errors_;
    std::map<int32_t, Checked> checked_;
    std::string settled_;  // the table id and version of the last dead letters known as forwarded
    Instant last_turn_;    // when it began, or when it failed
    Pace pace_ = Pace::Interval;
    std::string prepared_id_;              // of the change table that check_topic_id() has passed
    bool has_committed_ = false;           // in the last turn
    std::optional<Instant> committed_at_;  // until the keeper has looked
    Progress progress_;
    std::vector<std::string> notes_;
};

}  // namespace millrace::table
