// include/millrace/tiering/presence.h: which segments a replica looks for in the store, and what
// follows if one is missing.
//
// A record says that a segment was uploaded, not that it is still there. A missing segment is not
// dependable, so the chain ends before it: local copies stay, and are uploaded again.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <set>
#include <utility>
#include <vector>

#include "millrace/tiering/leader_view.h"

namespace millrace::tiering {

/// The offsets [from, until).
struct OffsetRange {
    Offset from{0};
    Offset until{INT64_MAX};
    friend bool operator==(const OffsetRange&, const OffsetRange&) = default;
};

/// Visits the finished segments that overlap a range once each, while the catalog changes.
class SegmentWalk {
  public:
    /// Null after the last one. The call after that begins again.
    const RemoteSegment* next(const Catalog& catalog, OffsetRange range, bool only_missing);
    /// The next segment that is neither missing nor in `intact`. Null only if the range has none,
    /// so one that was uploaded behind the walk is visited too.
    const RemoteSegment* next_unproven(const Catalog& catalog, OffsetRange range,
                                       const std::set<Uuid>& intact);

  private:
    std::pair<Offset, Uuid> last_{kNoOffset, Uuid()};
};

/// Whether a missing segment has any of the replica's records in [from, until).
bool has_missing_segment(const LeaderView& view, Offset from, Offset until);
/// The log's offsets that only missing segments have, ascending. Linear in the catalog.
std::vector<OffsetRange> missing_offsets(const LeaderView& view);

/// The log start, or the later offset that it is about to move to because segments have expired.
Offset first_unexpired(const LeaderView& view, bool mounted);

struct UnreadableRange {
    OffsetRange range;
    bool has_segment = false;  // a missing one
};
/// The first offsets below the local start that no segment has, or only a missing one. Linear in
/// the catalog.
std::optional<UnreadableRange> first_unreadable(const LeaderView& view, bool mounted);
/// Whether the catalog has no segment for one of these offsets that the local log lacks too.
bool has_unrecorded_offsets(const LeaderView& view, OffsetRange range);
/// Whether a segment that was found in the store has the log's own records at such an offset.
bool is_needed(const LeaderView& view, const RemoteSegment& found);

/// The same for a log that awaits the store. The segment is ahead of the log, or a recorded one is.
bool is_needed_to_continue(const LeaderView& view, const RemoteSegment& found);

}  // namespace millrace::tiering
