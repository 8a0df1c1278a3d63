// include/millrace/tiering/expiry.h: what a leader deletes from the store.
//
// Retention only raises the log start. Segments are deleted after the partition has reported the
// new log start, so no reader is sent to an object that is gone.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <vector>

#include "millrace/tiering/deleter.h"
#include "millrace/tiering/leader_view.h"

namespace millrace::tiering {

/// The log start that an earlier leader must have had: it began to delete the segments below it.
/// Missing metadata alone raises nothing. Never below `view.log_start`.
Offset inherited_log_start(const LeaderView& view);
/// The log start by retention.ms and retention.bytes, at least the inherited one. Records that are
/// in several segments, local or remote, count once. Linear in the catalog.
Offset retained_log_start(const LeaderView& view, WallMs now);

/// The first offset of the segments below the log start that neither retention nor an order
/// explains. They stay, because the replica may have lost the files that knew of them.
std::optional<Offset> first_disowned(const LeaderView& view, WallMs now);

struct Garbage {
    static constexpr size_t kSegmentsMax = 1'024;

    std::vector<Doomed> segments;  // oldest first
    int64_t more_segments = 0;     // beyond kSegmentsMax
    int64_t more_bytes = 0;

    void add(const RemoteSegment& segment, WallMs now, Duration settle);
    /// Counts `segments` among the rest.
    void leave_all();
};

/// The segments that no replica needs, except those for which `in_hand` is true: this node is
/// uploading or deleting them. A deposed leader finds none that the new one needs.
Garbage find_garbage(const LeaderView& view, WallMs now, Duration settle,
                     const std::function<bool(const Uuid&)>& in_hand);

}  // namespace millrace::tiering
