// src/storage/segment_digests.h: the second witness of transaction indexes, of the cleaner's
// checkpoint, and of what the cleaner has made of each segment.
//
// Only a log with transactions, compaction or tiering has the file. A load believes a line only if
// the segment still has that size and end, so a stale or lost file beside intact segments only
// costs time.
#pragma once

#include <optional>
#include <vector>

#include "millrace/storage/log.h"
#include "millrace/storage/log_damage.h"
#include "millrace/storage/marker_files.h"
#include "millrace/storage/offset_ranges.h"
#include "storage/marker_values.h"

namespace millrace::storage {

enum class DigestsAt : uint8_t {
    Change,  // does nothing during a load
    LoadEnd,
    RepairEnd,  // before the file of damaged offsets loses its last ones
};

/// After a roll, a swap, a check or a repair, and before a clean stop. The next flush syncs the
/// file.
Status store_digests(Log::State& log, DigestsAt at = DigestsAt::Change);

inline bool has_stored_offsets(const LogDamage& damage) {
    return !damage.missing.empty() || !damage.unreplayed.empty() || !damage.doubted.empty();
}

std::vector<CleanedSegment> sealed_segments(const Log::State& log);

/// Whether the segment last had that size. The cleaner's list counts only if it has no digest.
bool is_recorded_size(const std::optional<SegmentDigests>& digests,
                      const std::optional<GapsBelow>& gaps, Offset base, uint64_t size_bytes);

struct DigestFindings {
    /// Segments whose transaction index has another size than it had.
    std::vector<Offset> wrong_indexes;
    /// Segments that are not what the cleaner has left, so they may have keys that it has deleted.
    OffsetRanges outdated;
    /// Those of them that the log has written down while it was damaged.
    OffsetRanges repaired;
    /// Other segments that have changed since they were sealed.
    OffsetRanges changed;
    /// Those of them that are smaller now. The last segment is in both if it has lost inner
    /// batches.
    OffsetRanges shrunk;
};

/// During a load, when the segments and the log end are known. Vouches for the transaction indexes
/// of unchanged segments, and lowers the cleaned offset to the first changed one.
Result<DigestFindings> compare_with_digests(Log::State& log,
                                            const std::optional<SegmentDigests>& digests,
                                            const std::optional<GapsBelow>& gaps);

/// The cleaner has found keys repeated below LogMarkers::claimed_clean(), so these segments are
/// older copies. Readers may have got them, so they are reported, and the log is copied again.
Status doubt_uncleaned(Log::State& log, const OffsetRanges& segments);

}  // namespace millrace::storage
