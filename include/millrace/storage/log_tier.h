// include/millrace/storage/log_tier.h: the values that a tiered log exchanges with its store.
#pragma once

#include <cstdint>
#include <optional>
#include <vector>

#include "millrace/base/bytes.h"
#include "millrace/base/ids.h"
#include "millrace/base/time.h"
#include "millrace/storage/leader_epochs.h"

namespace millrace::storage {

struct ClosedSegment {
    Offset base;
    Offset end;  // exclusive: the base of the next segment
    uint64_t size_bytes = 0;
    WallMs max_timestamp = kNoTimestamp;  // the file's time if no record has one
};

/// A closed segment with everything that is uploaded with it. Files stay readable after the segment
/// is deleted. Reading them waits for the device, so flatten the chains off the shard.
struct SegmentSource {
    ClosedSegment segment;
    FileSlice records;
    BufferChain offset_index;
    BufferChain time_index;
    BufferChain producer_snapshot;   // at segment.end
    BufferChain epoch_checkpoint;    // the text, with all epochs from the log start to segment.end
    BufferChain txn_index;           // empty: no aborted transactions
    std::vector<EpochEntry> epochs;  // of this segment; none starts below its base
    Offset dense_from{0};            // compaction has removed no offset from here on
};

struct LocalRetention {
    WallMs now;
    Offset uploaded_end = kNoOffset;  // the store has every local record below it
    bool short_of_space = false;      // all uploaded segments go, and their files at once
    bool may_roll = true;
    Offset confirmed_end{INT64_MAX};  // no record at or above it is deleted
    Offset* due_end = nullptr;        // gets the end of the segments that are due, if any is
};

/// What an empty log needs to continue a log whose earlier records are in the store.
struct LogBeginning {
    Offset log_start;
    Offset offset;                   // the next record gets it; at least log_start
    std::vector<EpochEntry> epochs;  // entries outside [log_start, offset) are trimmed
    Buffer producer_snapshot;        // at `offset`; empty: they are unknown
};

}  // namespace millrace::storage
