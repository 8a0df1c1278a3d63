// include/millrace/tiering/catalog.h: the remote segments of one partition, and which of them
// belong to a replica's log.
//
// Segments of successive leaders overlap, and after an unclean election the store has records that
// are not the replica's. The replica's leader epochs decide. Pointers into a catalog are valid
// until its next change.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <optional>
#include <span>
#include <vector>

#include "millrace/tiering/records.h"
#include "millrace/tiering/segment.h"

namespace millrace::tiering {

/// A view of a replica's leader epochs. The last one ends at `log_end`.
struct Lineage {
    std::span<const EpochEntry> epochs;
    Offset log_end;
};

/// The first offset at or above `from` that is not both in the segment and, in the same epoch, in
/// the replica. It is `from` if the segment does not have the replica's record at `from`.
Offset agreed_until(const RemoteSegment& segment, const Lineage& lineage, Offset from);
/// Whether the segment reaches the replica's first epoch, and all its records from there on are
/// the replica's. The state is not looked at.
bool is_valid(const RemoteSegment& segment, const Lineage& lineage);

/// The last offset of an unbroken chain of segments, and its leader epoch.
struct TieredEnd {
    Offset offset = kNoOffset;  // inclusive; kNoOffset: there is no chain
    LeaderEpoch epoch = kNoLeaderEpoch;
    friend bool operator==(const TieredEnd&, const TieredEnd&) = default;
};

class Catalog {
  public:
    enum class Applied : uint8_t {
        Changed,
        Repeated,  // the segment is in that state already
        Dropped,   // an unknown id, or a change of state that is not allowed
    };
    Applied apply(const SegmentRecord& record);
    /// `at` is the offset of the step's record. Mark covers all segments whose deletion has not
    /// begun. Confirm is dropped unless it names the last Mark, and no Release came between them.
    Applied apply(const SweepStep& step, Offset at);
    /// Adds a segment in the state that it has: from a manifest or a saved catalog. False if its id
    /// is known at that start offset. REQUIRES: well_formed(), and not DeleteFinished.
    bool insert(RemoteSegment segment);
    /// Forgets the segment, whatever its state.
    void erase(const Uuid& id);
    /// The only change that no record causes. It is not saved.
    void set_missing(const Uuid& id, bool missing);

    /// In all states, ordered by start offset, then by arrival.
    const std::deque<RemoteSegment>& segments() const { return segments_; }
    bool empty() const { return segments_.empty(); }
    /// Fast for segments near either end.
    const RemoteSegment* find(const Uuid& id) const;
    /// No segment before this position of segments() ends at or above `offset`.
    size_t first_reaching(Offset offset) const;

    /// The finished segment that has `offset` in `epoch`. Of several, the one that ends last.
    const RemoteSegment* holding(Offset offset, LeaderEpoch epoch) const;
    /// The finished segment that has the replica's record at `offset`. Of several, one that is not
    /// missing, then a valid one, then the one that agrees longest. Reads must stop at
    /// agreed_until().
    const RemoteSegment* holding(Offset offset, const Lineage& lineage) const;
    /// For a replica that has lost `offset` and its epoch: a finished segment with that offset
    /// whose last epoch goes on, perhaps through further segments, in later records of the replica.
    const RemoteSegment* preceding(Offset offset, const Lineage& lineage) const;
    /// The lowest offset from `from` on that a finished segment covers, valid or not; else
    /// INT64_MAX.
    Offset next_stored(Offset from) const;
    /// The first valid finished segment that ends at or above `from` and whose largest timestamp
    /// is at or above `time`. Linear in the segments that it passes.
    const RemoteSegment* first_at_time(WallMs time, Offset from, const Lineage& lineage) const;

    /// The end of the unbroken chain of valid dependable segments that has `local_start`, or else
    /// ends just below it. Linear in the segments above `local_start`.
    TieredEnd chain_end(Offset local_start, const Lineage& lineage) const;

    /// Sums over finished segments, valid or not.
    size_t finished_count() const { return finished_count_; }
    int64_t finished_bytes() const { return finished_bytes_; }
    size_t missing_count() const { return missing_count_; }
    /// The offset of the Mark record that waits for Confirm or Release.
    std::optional<Offset> open_mark() const {
        return marked_count_ > 0 ? std::optional(mark_) : std::nullopt;
    }
    /// Some segment is in a SweepStage other than None.
    bool is_in_sweep() const { return marked_count_ + confirmed_count_ > 0; }
    /// Rises with every change.
    uint64_t revision() const { return revision_; }

    /// For each last epoch of finished segments whose deletion has begun, their highest end. Only
    /// the kDeletedEndsMax highest epochs are kept. A deleted duplicate counts, too.
    const std::vector<TieredEnd>& deleted_ends() const { return deleted_ends_; }
    static constexpr size_t kDeletedEndsMax = 16;
    void note_deleted(TieredEnd end);

  private:
    size_t position_of(const Uuid& id) const;
    void mark_superseded_by(const RemoteSegment& newer);
    void count(const RemoteSegment& segment, int sign);

    std::deque<RemoteSegment> segments_;
    int64_t widest_ = 0;  // the largest `end - start` so far
    size_t finished_count_ = 0;
    int64_t finished_bytes_ = 0;
    size_t missing_count_ = 0;
    size_t marked_count_ = 0;
    size_t confirmed_count_ = 0;
    Offset mark_ = kNoOffset;  // of the last Mark record
    uint64_t revision_ = 0;
    std::vector<TieredEnd> deleted_ends_;
};

}  // namespace millrace::tiering
