// src/storage/log_markers.h: a log's marker files, and the values that mirror them in memory.
//
// Nothing else reads or writes these files. Owner: Log::State.
#pragma once

#include <algorithm>
#include <memory>
#include <optional>
#include <utility>

#include "millrace/storage/log_damage.h"
#include "millrace/storage/marker_files.h"
#include "millrace/storage/unconfirmed_offsets.h"
#include "storage/file_cache.h"
#include "storage/marker_values.h"
#include "storage/sync_state.h"
#include "storage/tier_mark.h"

namespace millrace::storage {

/// The markers that a load has seen in the directory's listing.
class FoundMarkers {
  public:
    /// Also removes what a crash left of a marker's replacement.
    Status note(const FileHome& home, std::string_view file_name);
    bool has(Marker marker) const { return (present_ >> static_cast<uint32_t>(marker) & 1U) != 0; }

  private:
    friend class LogMarkers;
    uint32_t present_ = 0;
    std::optional<StartMark> start_;
    std::optional<TierMark> tier_;
    Offset producers_lost_from_ = kOffsetMax;
};

class LogMarkers {
  public:
    /// Takes over the markers without contents.
    void adopt(const FoundMarkers& found) {
        tier_ = found.tier_;
        start_ = found.start_;
        producers_lost_from_ = found.producers_lost_from_;
        awaits_comparison_ = found.has(Marker::Uncompared);
        has_synced_acks_ = found.has(Marker::Synced);
    }

    // --- synced acknowledgements (synced_acks.h)

    bool has_synced_acks() const { return has_synced_acks_; }
    Status begin_synced_acks(const FileHome& home, SyncState& sync);
    Status end_synced_acks(const FileHome& home, bool is_durable);

    // --- the lowered recovery point; SyncState knows whether the file exists

    static Result<std::optional<Offset>> read_lowered_point(const FileHome& home);
    /// Before bytes below `former`, a recovery point, go: makes the lower point durable.
    static Status lower_point(const FileHome& home, SyncState& sync, Offset offset, Offset former);
    static Status forget_lowered_point(const FileHome& home, SyncState& sync);

    // --- gaps between segments

    /// Nothing: there is no file, so every gap passes for the cleaner's.
    const std::optional<Offset>& gaps_below() const { return gaps_below_; }
    /// Compaction has removed no offset from here on.
    Offset dense_from() const { return gaps_below_.value_or(gaps_unknown_below_); }
    /// Whether segments may have gaps anywhere, also above gaps_below().
    bool may_have_gaps() const { return copied_with_gaps_ || cleaned_unlisted_; }
    /// This replica's cleaner may have changed the batches below it.
    Offset cleaned_below() const { return std::max(gaps_below_.value_or(Offset(0)), cleaned_to_); }
    /// Whether a file tells of compaction, here or on another replica, from `start` on.
    bool was_compacted(Offset start) const {
        return copied_with_gaps_ || (cleaned_unlisted_ && !is_moved_) || cleaned_below() > start;
    }
    Result<std::optional<GapsBelow>> load_gaps(const FileHome& home);
    /// For a log that is not loaded.
    static Result<std::optional<GapsBelow>> read_gaps(env::FileSystem& files,
                                                      const std::string& folder);
    /// After a repair: these segments take the place of those that the cleaner has left.
    Status list_cleaned(const FileHome& home, std::vector<CleanedSegment> sealed);
    /// Before a log gets its second segment: none of its gaps are the cleaner's.
    Status begin_gaps(const FileHome& home);
    /// There may be gaps below it that are neither the cleaner's nor lost bytes.
    Status give_up_gaps(const FileHome& home, Offset below);
    /// Before a truncation: what comes above `end` from now on was not synced.
    Status lower_gaps(const FileHome& home, Offset end);
    /// What the file must say before a cleaning up to `end` swaps; nothing: there is to be none.
    std::optional<Offset> gaps_below_for(Offset end, Offset recovery_point) const;
    /// Off the shard: makes the next file durable under a name of its own.
    static Status prepare_gaps(const FileHome& home, const GapsBelow& next);
    Status take_prepared_gaps(const FileHome& home, Offset below);

    // --- the leader epochs below a tiered log's first segment

    /// The file has every epoch that starts below it.
    Offset epochs_kept_below() const { return epochs_kept_below_; }
    static Result<std::optional<LeaderEpochs>> read_remote_epochs(const FileHome& home);
    /// Renames leader-epoch-checkpoint, which is synced and has to be written again.
    Status keep_epochs_below(const FileHome& home, Offset end);
    Status write_remote_epochs(const FileHome& home, const LeaderEpochs& epochs, Offset end);
    static Status remove_remote_epochs(const FileHome& home);

    // --- leader epochs that may have begun in a gap

    bool was_copied_with_gaps() const { return copied_with_gaps_; }
    Offset epochs_unsure_to() const { return epochs_unsure_to_; }
    Status load_unsure_epochs(const FileHome& home);
    Status doubt_epochs_to(const FileHome& home, Offset offset);
    /// The log may have gaps that its own cleaner has not made. Waits for the device.
    Status allow_gaps(const FileHome& home);

    // --- damage

    /// Null while there is none.
    const LogDamage* damage() const { return damage_.get(); }
    /// False: the file may have had more than it has now.
    Result<bool> load_damage(const FileHome& home, bool was_damaged);
    Status store_damage(const FileHome& home, LogDamage next, bool log_is_new);
    /// False: it was one already.
    bool add_suspect(Offset base);
    /// Sets LogDamage::mixed_end, which no file has, if offsets are doubted.
    void assume_mixed(Offset end);
    /// Sets LogDamage::lost_end for a log that is not loaded.
    static Status note_lost_end(env::FileSystem& files, const std::string& folder);

    // --- decisions without a second witness

    const UnconfirmedOffsets& unconfirmed() const;
    /// If the file is unreadable, all offsets count as served without a witness.
    Status load_unconfirmed(const FileHome& home);
    /// On a full disk only the value in memory changes, and the next call tries again.
    Status store_unconfirmed(const FileHome& home, UnconfirmedOffsets next);
    bool is_unconfirmed_saved() const { return !unconfirmed_unsaved_; }

    // --- the comparison with other replicas

    bool awaits_comparison() const { return awaits_comparison_; }
    /// The same as cleaned_below(), but also by the word of the cleaner's checkpoint alone.
    Offset may_be_cleaned_below() const { return std::max(cleaned_below(), checkpointed_clean_); }
    /// On a full disk only the value in memory changes, and store_digests() tries again.
    Status require_comparison(const FileHome& home);
    Status end_comparison(const FileHome& home);

    // --- digests of the segments

    /// The cleaner has seen all records below it, whatever its checkpoint says.
    Offset cleaned_to() const { return cleaned_to_; }
    /// Only the cleaner's checkpoint says that no key is repeated below it.
    Offset claimed_clean() const { return claimed_clean_; }
    bool has_digests() const { return digests_crc_ != 0; }
    Result<std::optional<SegmentDigests>> load_digests(const FileHome& home);
    /// Writes nothing if the file has them already.
    Status store_digests(const FileHome& home, SyncState& sync, const SegmentDigests& digests);

    // --- the producers at a tiered log's first segment

    static Result<std::optional<RemoteProducers>> read_remote_producers(const FileHome& home);
    static Status write_remote_producers(const FileHome& home, const RemoteProducers& copy);

    // --- the marks, whose values are in their names

    const std::optional<StartMark>& start() const { return start_; }
    Status set_start(const FileHome& home, SyncState& sync, const std::optional<StartMark>& next);
    const std::optional<TierMark>& tier() const { return tier_; }
    Status set_tier(const FileHome& home, const std::optional<TierMark>& next);
    /// kOffsetMax: there is no such mark.
    Offset producers_lost_from() const { return producers_lost_from_; }
    Status set_producers_lost_from(const FileHome& home, SyncState& sync, Offset next);

    // --- events of the log

    void on_bytes_changing(Offset from) {
        epochs_kept_below_ = Offset(0);
        claimed_clean_ = std::min(claimed_clean_, from);
        on_not_cleaned(from);
    }
    void on_end_known(Offset log_end) {
        if (epochs_unsure_to_ == kOffsetMax) epochs_unsure_to_ = log_end - 1;
    }
    void on_cleaned(Offset end) { cleaned_to_ = end; }
    void on_not_cleaned(Offset from) { cleaned_to_ = std::min(cleaned_to_, from); }
    /// A cleaner has had the log, and has left no word of its gaps.
    /// That is only assumed of a log that `is_moved` here from another log directory.
    void on_cleaned_unlisted(bool is_moved) {
        cleaned_unlisted_ = true;
        is_moved_ = is_moved;
    }
    void on_checkpoint_found(Offset offset) { checkpointed_clean_ = offset; }
    /// No file lists the segments that the cleaner has left, as after Apache Kafka.
    void on_lists_absent() { awaits_claim_ = true; }
    /// Later checkpoints are those of this replica's own cleaner.
    void on_checkpoint_used(Offset offset) {
        if (std::exchange(awaits_claim_, false)) claimed_clean_ = offset;
    }
    void on_claim_refuted() { claimed_clean_ = Offset(0); }
    void on_emptied() { gaps_unknown_below_ = Offset(0); }

  private:
    std::optional<Offset> gaps_below_;
    Offset gaps_unknown_below_{0};  // without the file; 0: the log has no gaps
    Offset epochs_kept_below_{0};
    Offset epochs_unsure_to_ = kNoOffset;
    std::unique_ptr<LogDamage> damage_;
    std::unique_ptr<UnconfirmedOffsets> unconfirmed_;
    std::optional<TierMark> tier_;
    std::optional<StartMark> start_;
    Offset producers_lost_from_ = kOffsetMax;
    Offset cleaned_to_{0};
    Offset claimed_clean_{0};
    Offset checkpointed_clean_{0};
    uint32_t digests_crc_ = 0;  // of the file; 0: there is none
    bool copied_with_gaps_ = false;
    bool cleaned_unlisted_ = false;
    bool is_moved_ = false;
    bool awaits_claim_ = false;
    bool has_synced_acks_ = false;
    bool awaits_comparison_ = false;
    bool comparison_unsaved_ = false;
    bool unconfirmed_unsaved_ = false;
    bool addition_unsaved_ = false;  // the file lacks some reported offsets
};

}  // namespace millrace::storage
