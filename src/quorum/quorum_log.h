// src/quorum/quorum_log.h: __cluster_metadata-0 on disk: the log, its snapshots, their retention.
//
// Owned by the quorum driver. Answers the quorum's questions (raft::LogView), appends and reads
// batches, makes and removes snapshots. Source: org.apache.kafka.raft.internals.KafkaRaftLog.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "millrace/quorum/quorum_driver.h"
#include "millrace/quorum/quorum_records.h"
#include "millrace/raft/log_view.h"
#include "millrace/storage/log_store.h"
#include "millrace/storage/metadata_snapshot.h"
#include "quorum/synced_mark.h"

namespace millrace::quorum {

/// A batch read back, with the bytes it was read from.
struct StoredBatch {
    record::BatchView view;
    Buffer bytes;
};

class QuorumLog : public raft::LogView {
  public:
    /// Opens the log, removes what a crash left of snapshots, moves an empty or lagging log behind
    /// its newest snapshot. Blocking. `on_failure`: a disk failure that no call reports.
    static Result<std::unique_ptr<QuorumLog>> open(env::Env& env, const QuorumDriverConfig& config,
                                                   MoveFunction<void(Status)> on_failure);

    Offset log_start_offset() const override {
        return log_ == nullptr ? Offset(0) : log_->log_start_offset();
    }
    Offset log_end_offset() const override { return log_->log_end_offset(); }
    LeaderEpoch last_epoch() const override;
    raft::EpochEndOffset end_offset_for_epoch(LeaderEpoch epoch) const override;
    std::optional<raft::SnapshotId> latest_snapshot() const override;
    std::optional<raft::SnapshotId> earliest_snapshot() const override;
    std::optional<int64_t> snapshot_size_bytes(const raft::SnapshotId& id) const override;

    const std::string& directory() const { return directory_; }
    Status append(const raft::AppendBatch& batch, WallMs now);
    /// Batches of a leader, byte for byte.
    Status append_replicated(ByteView batches, LeaderEpoch epoch, WallMs now);
    /// Drops the end of the log, or all of it behind a snapshot that has been stored.
    Status truncate(const raft::Truncation& truncation, WallMs now);
    /// Also marks what was synced, so that a later start takes no damage there for a torn tail.
    /// A node that can be a voter syncs the mark before `done`; others write it now and then.
    void sync_async(MoveFunction<void(Status)> done);
    void set_high_watermark(Offset offset) { log_->set_high_watermark(offset); }
    /// Whole batches from `from` (a batch boundary) up to `end`, about `bytes_max` bytes.
    /// They end before a batch with a wrong checksum, offset or epoch. Corrupt: that is the first.
    Result<std::vector<StoredBatch>> read(Offset from, Offset end, size_t bytes_max);
    /// The batch that holds `offset`; nothing when the log does not reach back or on to it.
    Result<std::optional<StoredBatch>> read_batch_at(Offset offset);

    /// Opens a complete snapshot and reads its first batch.
    struct OpenSnapshot {
        SnapshotHeader header;
        std::unique_ptr<storage::MetadataSnapshotReader> reader;  // behind the first batch
    };
    Result<OpenSnapshot> open_snapshot(const raft::SnapshotId& id);
    Result<std::unique_ptr<storage::MetadataSnapshotWriter>> new_snapshot(
        const raft::SnapshotId& id);
    /// Part of a stored snapshot, for a node that fetches it. Corrupt when the file is shorter.
    Result<Buffer> read_snapshot(const raft::SnapshotId& id, int64_t position, int32_t bytes);
    /// What these reads would wait for the device for; without a file: nothing.
    storage::MissingBytes missing_from(Offset from, size_t bytes_max) { return log_->missing_from(from, bytes_max); }
    storage::MissingBytes missing_of_snapshot(const raft::SnapshotId& id, int64_t position, int32_t bytes);
    std::string snapshot_path(const raft::SnapshotId& id) const;
    /// Closes the active segment, so that a later snapshot can cover all of it.
    Status roll(WallMs now) { return log_->roll(now); }
    /// Drops the log and the snapshots before `id`, so that no start meets them again.
    Status drop_damaged_before(const raft::SnapshotId& id, WallMs now);
    /// After a writer finished.
    Status refresh_snapshots();
    /// Drops old snapshots by size and age, never the newest, and the log below the oldest left.
    /// True when something went.
    Result<bool> clean(WallMs now);

    Status close(WallMs now);

  private:
    Status no_space() const;
    /// What is wrong with a stored batch that should begin at `base`; null if nothing.
    const char* fault_of(const record::BatchView& batch, Offset base) const;
    QuorumLog(env::Env& env, const QuorumDriverConfig& config);
    Status load(MoveFunction<void(Status)> on_failure);
    Status load_log(MoveFunction<void(Status)> on_failure);
    /// Snapshots that a power cut or a copy left empty, full of zeros or short, from the newest
    /// down to the first good one. Corrupt: the log does not reach back without it.
    Status put_unreadable_aside();
    Status skip_to_newest_snapshot();
    /// The mark for a log that is synced up to `end`.
    storage::EpochEnd mark_at(Offset end) const;
    Status write_mark(const storage::EpochEnd& mark, MarkDurability durability);
    /// Before the log is cut: what comes there next would count as synced.
    Status lower_mark(Offset end);
    Status drop_before(const raft::SnapshotId& id, WallMs now);

    env::Env& env_;
    const QuorumDriverConfig& config_;
    std::string directory_;
    std::unique_ptr<storage::LogStore> store_;
    storage::Log* log_ = nullptr;
    std::vector<storage::MetadataSnapshotInfo> snapshots_;  // oldest first
    uint64_t next_unique_ = 1;
    std::optional<storage::EpochEnd> mark_;  // as the file has it
    Instant mark_due_;
};

}  // namespace millrace::quorum
