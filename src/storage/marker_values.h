// src/storage/marker_values.h: the values of the marker files that only this library reads.
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "millrace/base/ids.h"
#include "millrace/storage/marker_files.h"
#include "millrace/storage/offset_ranges.h"

namespace millrace::storage {

/// The recovery point that a truncation left, while the directory's checkpoint may still name a
/// higher one.
struct LoweredPoint {
    Offset offset{0};
    std::string to_text() const;
    static std::optional<LoweredPoint> from_text(std::string_view text);
};

/// The log was copied with gaps, so leader epochs up to this offset may have begun earlier.
struct UnsureEpochs {
    Offset to = kNoOffset;
    std::string to_text() const;
    static std::optional<UnsureEpochs> from_text(std::string_view text);
};

/// What a segment and its transaction index were when the log last wrote them down.
struct SegmentDigest {
    static constexpr int64_t kUnchecked = -1;
    Offset base;
    int64_t size_bytes = 0;
    Offset next_offset;           // after its last batch
    int64_t aborts = kUnchecked;  // entries of the index
    int64_t aborts_crc = 0;
    friend bool operator==(const SegmentDigest&, const SegmentDigest&) = default;
};

struct SegmentDigests {
    /// The cleaner has seen all records below it in these segments.
    Offset cleaned_to{0};
    bool has_transactions = false;
    bool is_damaged = false;                // Marker::Damage has offsets
    std::vector<SegmentDigest> segments{};  // by base
    bool awaits_comparison = false;         // Marker::Uncompared exists
    /// LogDamage::outdated. Release 1.0.0 would refuse such lines in Marker::Damage.
    OffsetRanges outdated{};

    const SegmentDigest* find(Offset base) const;
    /// Whether the segment had this size, and no other began before its `next_base`.
    bool had_gap_after(const CleanedSegment& segment) const;
    std::string to_text() const;
    static std::optional<SegmentDigests> from_text(std::string_view text);
};

/// A copy of the producer snapshot at a tiered log's first segment. No local batch tells of the
/// transactions that were open there.
struct RemoteProducers {
    Offset base;
    std::string snapshot{};
    std::string to_text() const;
    static std::optional<RemoteProducers> from_text(std::string_view text);
    friend bool operator==(const RemoteProducers&, const RemoteProducers&) = default;
};

/// The log start offset, as the name of an empty file.
struct StartMark {
    Offset log_start;
    /// Of the last deleted record. It tells a mark of this log from one that an earlier release has
    /// left behind when it cut the log.
    LeaderEpoch epoch = kNoLeaderEpoch;
    /// No leader epoch follows this log start, so nothing would tell that another release has moved
    /// it. The file then has a name that Millrace 1.0.0 and earlier remove too.
    bool is_exclusive = false;
    /// A leader had this start, so it is not only from this replica's retention.
    bool is_ordered = false;
    std::string file_name() const;
    static std::optional<StartMark> parse(std::string_view file_name);
    friend bool operator==(const StartMark&, const StartMark&) = default;
};

/// The snapshots may lack the producers of batches from this offset on. It is the name of an empty
/// file.
struct LostProducersMark {
    Offset from;
    std::string file_name() const;
    static std::optional<LostProducersMark> parse(std::string_view file_name);
};

}  // namespace millrace::storage
