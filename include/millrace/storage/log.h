// include/millrace/storage/log.h: one partition's log on disk.
#pragma once

#include <memory>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "millrace/base/move_function.h"
#include "millrace/base/result.h"
#include "millrace/base/uuid.h"
#include "millrace/storage/leader_epochs.h"
#include "millrace/storage/log_config.h"
#include "millrace/storage/log_tier.h"
#include "millrace/storage/log_types.h"

namespace millrace::record {
class BatchView;
}

namespace millrace::storage {

/// How far a log's records are on their way to the device.
struct WriteState {
    Offset end;
    Offset written_end;
    Offset durable_end;
    size_t deferred_bytes = 0;
    bool is_writing = false;
    bool flush_due = false;  // flush.messages or flush.ms ask for a flush of what is written
};

/// A partition's log: segments, their indexes, producer state and leader epochs, in Kafka's files.
///
/// Owned by the LogStore of one shard and touched on that shard only. It promises: batch offsets
/// strictly increase; what it serves passed its checks when it was written; an append is one
/// buffered write and becomes durable with a flush; a reopened log is a prefix of what was appended
/// and holds at least everything below the recovery point. log start <= LSO <= HW <= log end.
///
/// Two kinds of failure: an ErrorCode in an outcome is a protocol answer and changes nothing; a
/// failed Status means the disk refused, the log is dead (every later call fails at once) and the
/// caller takes the directory offline. Nothing is retried.
///
/// Look-ups that take `missing` do not wait for the device when it is given: they fail with Busy, which
/// harms nothing, and it says what to load first (env::File::load_async). Who had loads_max() loads for one
/// look-up had better wait: what is loaded may be gone again.
///
/// Sources: UnifiedLog, LocalLog, LogSegment, ProducerStateManager of Kafka 4.3.1.
class Log {
  public:
    struct State;  // src/storage/log_state.h
    explicit Log(std::unique_ptr<State> state);
    ~Log();
    Log(const Log&) = delete;
    Log& operator=(const Log&) = delete;

    // --- identity
    const TopicPartition& partition() const;
    Uuid topic_id() const;  // zero when partition.metadata is missing
    /// Writes partition.metadata. REQUIRES: no topic id yet, or the same.
    Status set_topic_id(Uuid topic_id);
    const std::string& directory() const;
    bool failed() const;  // a Status was returned by some operation; see class comment
    /// Its files are damaged where they were durable: it answers nothing, and nothing touches them.
    bool damaged() const;

    /// Its topic was deleted and its folder is about to go: checkpoints have no line of it from now on.
    void leave_checkpoints();

    // --- settings
    /// A log that is tiered no more starts at its local start.
    void set_config(std::shared_ptr<const LogConfig> config);
    const LogConfig& config() const;

    // --- offsets
    Offset log_start_offset() const;
    Offset log_end_offset() const;  // exclusive: offset of the next record
    Offset written_end_offset() const;  // the same without what is deferred
    Offset recovery_point() const;  // everything below is synced in the log's own files
    /// Everything below survives a crash, perhaps only in a journal. Recovery point <= durable end <= written end.
    Offset durable_end() const;
    Offset high_watermark() const;
    /// The partition's replication machine tells its watermark; it bounds LSO, retention and
    /// DeleteRecords. Values outside [log start, log end] are clamped.
    void set_high_watermark(Offset offset);
    /// Retention and compaction keep every segment that has this offset or a later one. Segments below the
    /// log start offset are still deleted.
    void hold_from(std::optional<Offset> offset);
    Offset last_stable_offset() const;
    std::optional<Offset> first_unstable_offset() const;
    uint64_t size_bytes() const;
    size_t segment_count() const;
    size_t loads_max() const;
    Offset active_segment_base() const;
    /// Position of the log end; with position_of it tells how many bytes lie between two offsets.
    OffsetPosition end_position() const;
    /// Position of the batch that holds `offset` (or the next one). REQUIRES: offset in the log.
    Result<OffsetPosition> position_of(Offset offset, MissingBytes* missing = nullptr);

    // --- append
    /// Leader: checks producer state, rolls, stamps, writes (api/KAFKA.md B.2, rows 11-19).
    /// REQUIRES: the batch passed record validation (length, CRC, magic).
    Result<AppendOutcome> append(AppendInput input);
    /// Writes the appends that were deferred (AppendInput::may_defer), in one call; waits for one under way.
    Status write_out();
    size_t deferred_bytes() const;
    /// Whether write_out(), or an append that is not deferred, is likely to wait for the device now.
    bool write_may_wait() const;
    /// write_out() beside the shard; `done` runs on it, inside this call only with a failure. Cancelled: the log
    /// was closed meanwhile. REQUIRES: deferred bytes, and not is_writing().
    void write_out_async(MoveFunction<void(Status)> done);
    bool is_writing() const;
    /// The last of these writes found no space, which is no failure: the appends are still deferred, and others
    /// are refused. write_out_async() tries again; so does write_out_again(), here, and with the reserve.
    bool is_out_of_space() const;
    Status write_out_again();
    /// write_out(); out of space it cuts the log back to its written end. Truncations and close() do so first.
    Status write_out_or_drop(WallMs now);
    /// True: this batch had better come when what is deferred is written.
    bool append_would_wait(const record::BatchView& batch, WallMs now) const;
    /// Whole batches from the written end on; until the next call that changes the log.
    std::span<const Buffer> deferred_batches() const;
    /// Follower: whole batches verbatim, in order, checked (length, CRC, offsets). Stops at a batch
    /// cut short or of an epoch above `leader_epoch` (pass the fetch's epoch; -1: no limit).
    Result<FollowerAppendOutcome> append_as_follower(ByteView batches, LeaderEpoch leader_epoch,
                                                     WallMs now);
    /// The same, deferred; of batches that belong into several segments it takes those of the first.
    Result<FollowerAppendOutcome> defer_as_follower(const Buffer& batches, LeaderEpoch leader_epoch, WallMs now);
    /// Leader start: (epoch, log end) enters the epoch cache; its file, with the first batch.
    Status assign_leader_epoch(LeaderEpoch epoch, Offset start);
    /// Starts a new segment at the log end; nothing happens when the active one is empty.
    Status roll(WallMs now);

    // --- read
    /// A zero-copy slice of one segment, below the written end; sequential readers cost no index lookup.
    Result<ReadOutcome> read(const ReadInput& input);
    /// What reading whole batches from there on would wait for the device for; without a file: nothing.
    MissingBytes missing_from(Offset offset, size_t bytes_max);
    /// First record with timestamp >= target at or after the log start.
    Result<std::optional<TimestampOffset>> offset_for_timestamp(WallMs target,
                                                                 MissingBytes* missing = nullptr);
    /// First record that carries the largest timestamp; when none has one the first record of all,
    /// with the time -1.
    Result<std::optional<TimestampOffset>> max_timestamp(MissingBytes* missing = nullptr);

    // --- leader epochs
    const LeaderEpochs& leader_epochs() const;
    LeaderEpoch latest_epoch() const;  // -1 when none
    EpochEnd end_offset_for(LeaderEpoch epoch) const;
    EpochEnd end_offset_for_copy(LeaderEpoch epoch) const;

    // --- producers
    /// Guard for the first batch of a transaction; zero when a transaction of this epoch is open.
    /// error is InvalidProducerEpoch when the epoch is older than the stored one.
    struct GuardOutcome {
        ErrorCode error = ErrorCode::None;
        VerificationGuard guard;
    };
    GuardOutcome start_verification(ProducerId id, ProducerEpoch epoch, int32_t sequence,
                                    bool supports_epoch_bump, WallMs now);
    bool has_ongoing_transaction(ProducerId id, ProducerEpoch epoch) const;
    std::optional<ProducerView> producer(ProducerId id) const;
    std::vector<ActiveProducer> active_producers() const;
    void expire_producers(WallMs now);

    // --- shrink
    /// Follower: drops offsets >= `offset`. False when the log already ends there or before. A tiered log that
    /// is cut below its first segment becomes empty at its log start.
    Result<bool> truncate_to(Offset offset, WallMs now);
    /// Follower or observer: empties the log and goes on at `offset`.
    Status truncate_fully_and_start_at(Offset offset, WallMs now);
    /// Follower: the log starts at its end, and no crash brings its records back. Producers are remembered.
    Status delete_all_records(WallMs now);
    /// DeleteRecords and the leader's log start. Error OffsetOutOfRange above the high watermark;
    /// at or below the log start nothing happens.
    Result<ErrorCode> advance_start(Offset offset);
    /// Retention by log start, size and time; returns the number of segments taken away.
    /// `keep_active`: no file can be created, so the active segment stays.
    Result<size_t> delete_old_segments(WallMs now, MissingBytes* missing = nullptr, bool keep_active = false);

    // --- tiered storage (log_tier.cc)
    /// Where read() begins. Records between the log start and this offset are only in the store.
    Offset local_start_offset() const;
    std::optional<Offset> held_from() const;
    /// Rises with every truncation.
    uint32_t generation() const;
    /// Called inside each call that changes a tiered log's segments, log start or generation, and after a flush
    /// that delete_uploaded_segments waits for. It may only take a note.
    void set_tier_listener(MoveFunction<void()> listener);
    /// Local retention: deletes uploaded segments, and rolls an active segment that breaches it. Returns the number
    /// deleted. REQUIRES: a tiered log.
    Result<size_t> delete_uploaded_segments(const LocalRetention& rules, MissingBytes* missing = nullptr);
    Result<std::vector<ClosedSegment>> closed_segments(MissingBytes* missing = nullptr);
    /// InvalidInput: no closed segment has this base. Corrupt: damaged bytes. Neither harms the log.
    Result<SegmentSource> open_segment(Offset base, WallMs now, MissingBytes* missing = nullptr);
    /// Aborted transactions that overlap [from, upper) and whose markers are local. `from` may be below the
    /// local start.
    Result<std::vector<AbortedTransaction>> aborted_transactions(Offset from, Offset upper,
                                                                 MissingBytes* missing = nullptr);
    /// Empties the log and continues as `beginning` says; durable on return. After a crash inside, the log is
    /// empty or a part of what it was. Corrupt: `beginning` is invalid, and nothing changed.
    Status begin_at(const LogBeginning& beginning, WallMs now);
    /// What begin_at needs to make another log continue at this one's first segment.
    /// REQUIRES: local start > log start.
    Result<LogBeginning> local_beginning(WallMs now);

    // --- durability
    /// Syncs up to the present written end; `done` runs on this shard with the recovery point moved,
    /// inside this call when nothing is to be done. Cancelled: the log was closed meanwhile.
    void flush_async(MoveFunction<void(Status)> done);
    /// Raises the durable end to the present written end: through the store's journal, or else as flush_async.
    void make_durable(MoveFunction<void(Status)> done);
    /// flush_async, waiting for the device. For stop and tools.
    Status flush_blocking();
    WriteState write_state(WallMs now) const;
    /// flush.ms counts from now.
    void restart_flush_interval(WallMs now);
    /// Clean stop: flushes all, trims indexes, writes the producer snapshot, closes the files. No
    /// call but the destructor may follow.
    Status close(WallMs now);

    /// For the store, recovery, cleaner and tests of this floor.
    State& state() { return *state_; }
    const State& state() const { return *state_; }

  private:
    std::unique_ptr<State> state_;
};

}  // namespace millrace::storage
