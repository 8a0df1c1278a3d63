// src/storage/log_state.h: what a Log is made of; shared by the files that implement it.
#pragma once

#include <algorithm>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "millrace/base/rng.h"
#include "millrace/env/background.h"
#include "millrace/storage/log.h"
#include "millrace/storage/log_damage.h"
#include "storage/log_markers.h"
#include "storage/producers_gap.h"
#include "storage/producer_state.h"
#include "storage/segment_list.h"
#include "storage/sync_state.h"

namespace millrace::storage {

class JournalWriter;
struct TxnIndexCheck;

/// What a log needs from its store. Absent while a load job works on it.
class LogKeeper {
  public:
    virtual ~LogKeeper() = default;
    /// Removes files (already renamed) after the delay.
    virtual void remove_later(std::vector<std::string> paths, int64_t delay_ms) = 0;
    /// A failure that no caller waits for.
    virtual void on_failure(const Status& status) = 0;
    /// The device has refused to read another file.
    virtual void on_unreadable(std::string_view reason) = 0;
};

/// Work of one flush, free of the log's state so that it may run on another thread.
struct FlushWork {
    env::FileSystem* files = nullptr;
    std::vector<std::shared_ptr<env::File>> open_files;
    std::vector<std::string> paths;        // opened, synced, closed
    std::vector<std::string> directories;  // after the files
    SyncState::Flush flush;
    std::vector<Offset> sealed;            // bases of sealed segments it covers
    Status run() const;
    bool single_file() const {
        return open_files.size() == 1 && paths.empty() && directories.empty();
    }
};

struct Log::State {
    State(TopicPartition partition_in, std::string directory, env::FileSystem& files,
          FileCache& cache, std::shared_ptr<const LogConfig> config_in, uint64_t seed);
    ~State();

    TopicPartition partition;
    Uuid topic_id;
    std::shared_ptr<const LogConfig> config;
    FileHome home;
    env::Background* background = nullptr;
    LogKeeper* keeper = nullptr;
    JournalWriter* journal = nullptr;  // null: its store has none
    Rng rng;

    SegmentList segments;
    SyncState sync;
    LogMarkers markers;
    Offset log_start{0};
    Offset local_start{0};  // above log_start only in a tiered log; see note_starts
    Offset log_end{0};
    Offset batches_end{0};  // of the last batch; below log_end after a truncation into a gap
    Offset high_watermark{0};
    Offset held_from{INT64_MAX};
    LeaderEpochs epochs;

    std::unique_ptr<ProducerState> producers;  // null until a producer id is seen
    Offset producers_end{0};                   // state contains everything below
    ProducersGap producers_gap;
    std::vector<Offset> snapshots;             // offsets of the .snapshot files, rising

    uint32_t writes_begun = 0;  // beside the shard
    bool out_of_space = false;  // the last write of what is deferred found none
    bool failed = false;
    bool damaged = false;  // and failed: see LogStore::adopt_damaged
    bool lacks_remote_state = false;  // why it is damaged
    bool heals = false;    // reads check batches, and damage is noted
    MoveFunction<void()> damage_listener;
    /// A batch that it has written, or checked for a reader, is of a transaction.
    bool met_transactions = false;
    bool checkpointed = true;  // has lines in the directory's checkpoints
    uint32_t told_damage = 0;  // its checksum: a reader comes again and again, one line is enough
    bool epochs_unwritten = false; // an epoch began, its file waits for the first batch of it
    bool flush_awaited = false;    // by local retention
    MoveFunction<void()> tier_listener;
    MoveFunction<void()> start_listener;
    WallMs last_flush;
    std::unique_ptr<TxnIndexCheck> txn_check;
    /// Lowest log end that a truncation left since the cleaner asked last.
    std::optional<Offset> lowest_truncation;
    std::shared_ptr<State*> token;  // what a flush under way holds; emptied by the destructor

    Segment& active() { return *segments.back(); }
    const Segment& active() const { return *segments.back(); }
    /// Index of the last segment with base <= offset (the first one when there is none).
    size_t segment_index(Offset offset) const;

    Status fail(Status status);
    Status dead() const;
    Status alive() const { return failed ? dead() : Status{}; }
    /// Fails when the log is dead; else what was deferred is in the file afterwards. May wait for the device.
    Status ready();
    Offset written_end() const { return home.unwritten.empty() ? log_end : home.unwritten.begin().offset; }
    uint64_t written_position() const {
        return home.unwritten.empty() ? active().size_bytes() : home.unwritten.begin().position;
    }
    OffsetPosition written_place() const { return {written_end(), active().base(), written_position()}; }
    template <class T>
    Result<T> settle(Result<T> result) {
        if (!result.ok()) return fail(result.status());
        return result;
    }
    /// Damaged or missing bytes spoil one look-up. Any other failure is the device's.
    Status settle_look_up(Status status, const MissingBytes* missing);
    template <class T>
    Result<T> settle_look_up(Result<T> result, const MissingBytes* missing) {
        if (!result.ok()) return settle_look_up(result.status(), missing);
        return result;
    }

    // log_append.cc
    Result<AppendOutcome> append_as_leader(AppendInput& input);
    /// `to_defer`: the owner of `bytes`, where they are not to be written now.
    Result<FollowerAppendOutcome> append_verbatim(ByteView bytes, LeaderEpoch leader_epoch,
                                                  WallMs now, const Buffer* to_defer = nullptr);
    /// False: no space, and nothing of the run is in the log.
    Result<bool> write_run(ByteView run, const Buffer* to_defer);
    /// Without space they stay deferred, and out_of_space says so.
    Status write_deferred();
    Status note_space(Status written);
    bool write_may_wait();
    Status finish_write();
    Status write_or_drop(WallMs now);
    Status finish_batch(const record::BatchView& batch, uint64_t position,
                        const ProducerChange* change);
    Status assign_epoch(LeaderEpoch epoch, Offset start);
    Status write_epochs();
    /// Where a new segment for `batch` begins.
    Offset base_for(const record::BatchView& batch) const;
    Status roll_to(Offset base, WallMs now);
    int64_t draw_jitter();
    Offset last_snapshot() const { return snapshots.empty() ? kNoOffset : snapshots.back(); }
    Status take_snapshot();
    /// At any offset, and synced.
    Status write_snapshot(Offset at, ByteView bytes);
    ProducerState& producer_state();
    /// A replay continues at that offset. The producer state lacks what it passes over.
    void replay_from(Offset offset) {
        if (offset > producers_end) note_unreplayed({producers_end, offset});
        producers_end = offset;
    }
    /// A batch read back from disk or replicated: producer state takes it without judging.
    Status replay_batch(const record::BatchView& batch,
                        std::optional<record::EndTxnMarker> marker, Segment* index_into);

    // earlier_producers.cc
    /// Nothing if the file is missing or unreadable.
    Result<std::optional<std::string>> read_snapshot(Offset at) const;
    void note_unreplayed(OffsetRange offsets);
    /// Before a snapshot is written, so that a start does not take it for complete.
    Status mark_lost_producers();
    /// After the snapshots that lacked producers have been completed or removed.
    Status unmark_restored_producers();
    Status adopt_producers(Offset below, ByteView snapshot, bool is_complete);
    /// After a replay. A marker may have been among the deleted batches that it did not find.
    Status end_deleted_transactions();

    // log_read.cc
    struct Located {
        size_t segment = 0;
        uint64_t position = 0;
    };
    Result<Located> locate(Offset offset);
    Result<ReadOutcome> read(const ReadInput& input);
    Status read_into(ReadOutcome& outcome, const ReadInput& input);
    Status collect_aborted(size_t segment, uint64_t end_position, Offset fetch_offset,
                           std::vector<AbortedTransaction>& out);

    // log_truncate.cc
    Result<bool> truncate(Offset offset, WallMs now);
    Status truncate_fully(Offset offset, WallMs now);
    /// If they are all, an empty one follows them.
    Status delete_oldest_segments(size_t count, WallMs now);
    /// Flushes under way and cleanings of what lay above `end` say nothing any more.
    void note_truncation(Offset end);
    /// Files that have been renamed for their removal.
    Status remove_later(std::vector<std::string> paths, bool at_once = false);
    Status remove_snapshots_if(MoveFunction<bool(Offset)> condition);
    enum class LaterSnapshots { Keep, Remove };
    /// State as of `end`, from the newest snapshot not behind it and the batches since.
    Status rebuild_producers(Offset end, WallMs now, LaterSnapshots later);
    Result<size_t> apply_retention(WallMs now, MissingBytes* missing, bool keep_active);
    /// While the leader epochs still have the offsets below it.
    Status mark_start(Offset offset, bool is_ordered = false);
    /// As for a message of an old format.
    bool lacks_epoch_at(Offset offset) const;
    Status raise_log_start(Offset offset, bool is_ordered = false);

    // log_damage.cc
    const LogDamage& known_damage() const;
    Status note_epoch_after_gap(LeaderEpoch epoch, Offset base);
    Offset end_of_segment(size_t index) const;
    uint64_t written_bytes(size_t index) const;
    /// From there on, a gap means lost records.
    Offset dense_from() const;
    /// From there on, a gap in this segment means lost records that nobody has noted.
    Offset dense_from(size_t index) const;
    /// So many ranges of this segment are missing that further gaps are not noted.
    bool has_many_gaps(size_t index) const;
    bool may_be_compacted() const;
    Status store_damage(LogDamage next);
    Status store_unconfirmed(UnconfirmedOffsets next);
    /// Forgets the damage outside the log.
    Status trim_damage();
    void suspect(size_t index, std::string_view reason);
    /// Begins the repair of the file that the failure names. False: it names none of this log.
    bool blame(const Status& damage);
    /// The producer state lacks batches from there on.
    Status replay_later(Offset from);
    /// Both REQUIRE markers.damage().
    bool lacks_producers() const;
    Offset readable_end(const ReadInput& input) const;
    /// Corrupt if the batches from an offset to the position `stop` are not intact.
    Status check_batches(size_t index, Offset from, uint64_t stop);
    Status check_read(Offset start, const Located& from, uint64_t bytes);
    /// Replays a segment from producers_end on; with `indexes`, also into its transaction index.
    Status replay_checked(size_t index, Offset end, bool indexes);

    // log_tier.cc
    /// After every change of the log start, the first segment or LogConfig::tiered.
    void note_starts();
    void note_tier_change() {
        if (tier_listener) tier_listener();
    }
    /// During the load of a log that starts in the store: the snapshot at its first segment and the copy of
    /// it restore each other. False: both are lost, and a transaction may have been open there.
    Result<bool> confirm_first_snapshot(bool has_copy);
    Status forget_remote_epochs();

    // tier_mark.cc
    /// Before the first segment changes, and after the epochs were written as `epochs_text`.
    Status mark_tier(std::optional<Offset> first_segment, const std::string* epochs_text = nullptr);
    std::optional<Offset> first_base() const {
        return segments.empty() ? std::nullopt : std::optional(segments.front()->base());
    }

    // log_flush.cc
    Result<FlushWork> plan_flush(bool closing);
    Status flushed(const FlushWork& work);
    /// After a failed sync, the page cache has bytes that no later sync writes. This makes those from `offset` on dirty.
    Status write_again(Offset offset);
    void flush_async(MoveFunction<void(Status)> done);
    /// Of what is written. Waits for the device.
    Status flush_now();
    /// Clean stop: writes what is in memory only; what must be synced then, if anything.
    Result<std::optional<FlushWork>> begin_close(WallMs now);
    Status end_close(const std::optional<FlushWork>& work, Status synced);
    void flush_in_background();
    /// Waits for the device; records and the recovery point stay as they are.
    Status sync_last_snapshot() const;
    std::shared_ptr<State*> share_token();

    void update_high_watermark(Offset offset);
    Offset stable_offset() const;
    /// Touches no file.
    void check_invariants() const;
};

/// Checks a log's invariants at the end of a call that changes it, while is_verifying().
class CheckedChange {
  public:
    explicit CheckedChange(const Log::State& log) : log_(log) {}
    ~CheckedChange() {
        if (is_verifying() && !log_.failed) log_.check_invariants();
    }
    CheckedChange(const CheckedChange&) = delete;
    CheckedChange& operator=(const CheckedChange&) = delete;

  private:
    const Log::State& log_;
};

}  // namespace millrace::storage
