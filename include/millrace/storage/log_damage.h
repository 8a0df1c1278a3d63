// include/millrace/storage/log_damage.h: what a log lacks, and the steps that restore it.
//
// A check that fails makes its segment a suspect. A rewrite of that segment keeps every intact
// batch, and notes the offsets of the others as missing. Reads stop at missing offsets. Another
// rewrite puts in the batches of other replicas. No step removes an intact batch without its
// replacement, so replicas that are damaged in different places restore each other.
// Everything here runs on the log's shard, except the methods called run().
#pragma once

#include <memory>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "millrace/storage/log.h"
#include "millrace/storage/offset_ranges.h"

namespace millrace::storage {

struct LogDamage {
    OffsetRanges missing;
    /// The part of `missing` that may be a legitimate gap. It is one if no replica has records
    /// there.
    OffsetRanges presumed;
    /// Readable, but to be replaced by the batches of an in-sync replica.
    OffsetRanges doubted;
    /// Where transaction indexes must be rebuilt; up to kOffsetMax, also the producer state.
    OffsetRanges unreplayed;
    /// The log is shorter than it was, and the controller may not know that yet.
    bool lost_end = false;
    /// Records below it were committed and synced, and the log now ends earlier.
    Offset committed_end = kNoOffset;
    /// Base offsets of segments. They are not stored.
    std::set<Offset> suspects;
    /// The part of `doubted` that may have deleted keys, and is not read. The digests store it.
    OffsetRanges outdated;
    /// Some batches below it are from another replica, and others are still doubted. In a compacted
    /// log, a transaction may then lack its marker. It is not stored: a start assumes the worst.
    Offset mixed_end = kNoOffset;

    bool is_mixed() const { return mixed_end != kNoOffset; }
    /// Whether some reads or appends fail.
    bool impairs() const {
        return !missing.empty() || !unreplayed.empty() || !suspects.empty() || !outdated.empty();
    }
    bool needs_repair() const { return impairs() || !doubted.empty(); }
    /// The text of the file damaged-offsets, both ways.
    std::string to_text() const;
    static std::optional<LogDamage> from_text(std::string_view text);
    friend bool operator==(const LogDamage&, const LogDamage&) = default;
};

/// A planted fault, for the test of what the comparison of replicas finds alone. The product never
/// calls it. REQUIRES: the process has one thread.
void switch_off_file_checks();
bool are_files_checked();

const LogDamage& damage_of(const Log& log);
/// The log was not loaded, because it has lost what it knew of its remote segments.
bool needs_new_copy(const Log& log);
/// Switches the checks of reads on. `listener` is called inside a call that finds damage, and may
/// only take a note.
void watch_for_damage(Log& log, MoveFunction<void()> listener);
void suspect_segment(Log& log, Offset offset, std::string_view reason);
/// For a failed read or load of the log's bytes: the segment becomes a suspect. False: the failure
/// is not one segment's, and the caller takes the directory offline.
bool note_failed_read(Log& log, const Status& failure);
/// Stores a changed copy of damage_of(). Waits for the device.
Status store_damage(Log& log, const LogDamage& damage);
/// For a replica that is to lead: the offsets up to LogDamage::committed_end become missing, so
/// that they are not used again.
Status reserve_lost_offsets(Log& log, WallMs now);
/// Whether a cleaner may have removed records, here or on the replica that they were copied from.
/// That outlasts a change of cleanup.policy.
bool may_be_compacted(const Log& log);
/// This replica's own cleaner may have changed the batches below it.
Offset cleaned_below(const Log& log);
/// Whether read_committed fetches of the doubted offsets wait, because the log is mixed.
bool withholds_transactions(const Log& log);
/// For a log that withholds transactions, and whose copy cannot set them right any more: its
/// offsets are reported as unconfirmed. Does nothing for another log. Waits for the device.
Status report_mixed(Log& log);
/// Works off LogDamage::unreplayed, or finds a suspect. Waits for the device.
/// REQUIRES: no missing offsets, no suspects and no deferred bytes.
Status replay_repaired(Log& log, WallMs now);
/// Whether the batches on both sides of `end` agree that a leader epoch ends there. If not, their
/// segment is a suspect. May wait for the device.
Result<bool> confirm_epoch_end(Log& log, Offset end);
/// A copy of a compacted log does not know where in a gap an epoch ended. For an epoch that is said
/// to end at `offset`, this is the earliest possible end.
Result<Offset> certain_epoch_end(Log& log, Offset offset);
/// Syncs the leader epochs, which confirm the log start offset at a start. `done` runs on this
/// shard.
void sync_leader_epochs(Log& log, MoveFunction<void(Status)> done);

/// Replaces all batches of a range.
struct Patch {
    OffsetRange range;
    std::vector<Buffer> batches{};  // each buffer has whole, checked batches
    size_t bytes = 0;
    /// What the device refuses to read becomes missing, and the old file is set aside.
    bool drops_unreadable = false;
    /// No replica has the offsets, so the patch says nothing about another replica's cleaner.
    bool is_gap = false;
    /// The cleaner of its source has seen these batches, even if this replica's never ran.
    bool is_compacted = false;
    /// No replica can confirm the batches after damaged bytes, so uncertain ones are reported.
    bool is_only_copy = false;

    /// Extends the range to `end` with a batch without records.
    void pad_to(Offset end, const LeaderEpochs& epochs);
    void append(Buffer batch, Offset end);
};

/// Where a patch that begins at `begin` must end at the latest.
Offset patch_limit(const Log& log, Offset begin);

/// Writes one segment anew.
class SegmentRewrite {
  public:
    /// For the segment at the patch's begin. An empty patch only removes damaged bytes. Rolls the
    /// log if that is the active segment. REQUIRES: no deferred bytes; the patch lies in the log.
    static Result<std::shared_ptr<SegmentRewrite>> plan(Log& log, Patch patch, WallMs now);
    virtual ~SegmentRewrite() = default;
    /// The disk space that it needs.
    virtual uint64_t bytes() const = 0;
    /// Blocking, on any thread.
    virtual void run() = 0;
    /// Cancelled: the log has changed. NoSpace: there was none for the new files. Busy: the device
    /// refuses to read the segment. None of these harms the log.
    virtual Status install() = 0;
};

/// Checks one segment against the device, a part at a time.
class SegmentScrub {
  public:
    /// For the first segment that has batches at or after `from`; null if there is none.
    static std::shared_ptr<SegmentScrub> plan(Log& log, Offset from);
    virtual ~SegmentScrub() = default;
    /// Blocking, on any thread. Returns the bytes read, which exceed `bytes` by one batch at most.
    virtual uint64_t run(uint64_t bytes) = 0;
    virtual bool done() const = 0;
    /// Notes the findings in the log, and returns the offset at which the next scrub begins.
    /// A failure is that of a read. REQUIRES: done().
    virtual Result<Offset> finish() = 0;
    virtual Offset end() const = 0;
};

}  // namespace millrace::storage
