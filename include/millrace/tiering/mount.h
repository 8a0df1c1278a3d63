// include/millrace/tiering/mount.h: a read-only log made of the manifests of another cluster.
//
// The two clusters count leader epochs independently. Every record of a mounted topic therefore
// has the epoch kMountedEpoch, whatever its segment says.
#pragma once

#include <optional>
#include <vector>

#include "millrace/tiering/catalog.h"

namespace millrace::tiering {

inline constexpr LeaderEpoch kMountedEpoch{0};

/// The segments of the branch with the highest leader epoch, without duplicates. There may be gaps.
/// REQUIRES: all are well formed and finished.
Catalog mounted_catalog(std::vector<RemoteSegment> segments);

struct MountedRange {
    Offset start;
    Offset end;  // exclusive
    /// The catalog goes on at this offset, after a gap that begins at `end`.
    std::optional<Offset> resumes_at{};
    friend bool operator==(const MountedRange&, const MountedRange&) = default;
};

/// What a log that has [start, end) grows to. Neither bound goes back, and the end passes no gap.
/// A new log takes the longest range without a gap.
MountedRange advance_mounted(const Catalog& catalog, Offset start, Offset end);

}  // namespace millrace::tiering
