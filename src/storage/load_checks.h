// src/storage/load_checks.h: how a start notices damage, without reading all records.
//
// Owner: load_log(), for all its attempts. Without LogLoadJob::Input::heals, nothing is noticed.
#pragma once

#include <map>
#include <set>

#include "millrace/storage/log_store.h"
#include "storage/batch_scanner.h"
#include "storage/log_state.h"
#include "storage/segment_recovery.h"
#include "storage/segment_rewrite.h"

namespace millrace::storage {

struct DigestFindings;

/// An unreadable block ends the walk like any other damage, which a later check repairs.
Result<bool> next_readable(BatchScanner& scanner);
/// The epoch and offset of a segment's first batch; nothing if it has no readable one.
Result<std::optional<EpochEntry>> first_epoch(Segment& segment);

class LoadChecks {
  public:
    struct CheckpointedStart {
        Offset confirmed;
        Offset unconfirmed = kNoOffset;  // no other file could have it
    };

    explicit LoadChecks(const LogLoadJob::Input& input) : input_(input) {}

    /// Begins an attempt, when the segments are listed and the small files are read.
    Status begin(Log::State& log, Offset durable_below, const std::optional<GapsBelow>& gaps,
                 const std::optional<SegmentDigests>& digests, bool epochs_were_lost);
    /// Whether the attempt failed only because files were changed, and another one is to follow.
    bool wants_another_attempt() {
        log_ = nullptr;
        return std::exchange(again_, false);
    }

    /// Removes the segment's damaged bytes and fails the attempt. Does nothing the second time.
    Status mend(size_t index, std::string_view reason);
    /// The same for a file with an unreadable block. An index is removed, and so built again.
    Status replace(Log::State& log, const SegmentFileName& file, std::string_view reason);
    /// mend() for a recovered segment, unless a crash explains where its recovery stopped.
    Status mend_unless_torn(size_t index, const SegmentRecovery::Outcome& found);
    /// Before a recovery, which empties the index that a repair may need.
    Status keep_evidence(const Segment& segment);
    /// Makes a recovery stop at a batch with a wrong leader epoch.
    void expect_epochs(size_t index, SegmentRecovery::Options& options) const;
    /// For a sealed segment that is not recovered.
    Status check_sealed(size_t index);
    /// Whether the cleaner may have worked on the offsets after a segment that ends at `end`.
    bool may_be_cleaned(Offset end) const;
    /// Notes the gap after a segment whose batches end at `end`, if records were lost there.
    Status check_gap(size_t index, Offset end);
    /// When the log end is known.
    Status check_end();
    /// The checkpoint's, as far as the leader epochs confirm it. Rebuilt ones confirm nothing.
    Result<CheckpointedStart> log_start(bool epochs_rebuilt) const;
    /// The start mark's, as far as another file confirms it.
    Offset marked_start() const;
    /// When the confirmed log start is known. The only replica raises it to `start`.
    Status note_unconfirmed(Offset start);
    /// When the log start is known. `epochs_began_later`: than the batches that it has now.
    Status check_lone_start(bool epochs_began_later, bool epochs_rebuilt);
    Status finish();
    /// Last: compares the segments with their digests. `rebuilt`: bases of those with new indexes.
    Status check_witnesses(std::vector<Offset> rebuilt);
    /// Before the snapshots above an offset are removed. The last one below the log start may be
    /// all that is left of its producers.
    Status keep_start_snapshot(Offset above);
    /// After the producer state is loaded.
    Status check_earlier_producers();

  private:
    std::optional<Offset> listed_first_base() const;
    std::optional<Offset> uploaded_end() const;
    Offset confirmed_by_epochs(Offset start) const;
    Result<std::optional<LeaderEpoch>> epoch_of_first_batch() const;
    Status check_start(bool epochs_were_lost);
    Status check_last_batches();
    Status note_uncommitted_gaps();
    Status find_holes(size_t index, OffsetRanges& found) const;
    Status find_forgotten_damage();
    Status report_unknown_end();
    Status check_cleaner_lists(const OffsetRanges& changed);
    bool was_recorded_segment(const SegmentDigest& before) const;
    OffsetRanges unknown_mended() const;
    OffsetRanges without_mended(OffsetRanges offsets) const;
    Status note_outdated(const DigestFindings& found);
    Status doubt_log(const OffsetRanges& outdated);
    Status note_missing(OffsetRange range, bool presumed);
    Status lose_end();

    const LogLoadJob::Input& input_;
    Log::State* log_ = nullptr;
    LoadBounds bounds_;
    Offset recovery_point_;
    LeaderEpochs stored_epochs_;
    std::optional<GapsBelow> gaps_;
    std::optional<SegmentDigests> digests_;
    bool epochs_were_lost_ = false;
    bool damage_is_whole_ = true;
    std::optional<Offset> mixed_end_;         // by the doubts from before this load
    OffsetRanges skipped_;                    // for UnconfirmedOffsets
    std::map<Offset, SegmentDigest> mended_;  // what each segment was before that
    std::set<std::string> removed_;
    Offset start_snapshot_at_ = kNoOffset;
    bool is_start_snapshot_complete_ = false;
    std::string start_snapshot_;
    bool again_ = false;
};

}  // namespace millrace::storage
