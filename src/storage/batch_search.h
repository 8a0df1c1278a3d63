// src/storage/batch_search.h: where the batches of a segment continue after damaged bytes.
//
// A record's value may hold whole batches, so a checksum that fits does not make bytes a batch of
// the log. A position is certain if the lengths of the batches before it lead there, or if the
// offset index names it. Other batches count only if their lengths lead to such a position.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "millrace/env/disk.h"
#include "millrace/storage/offset_ranges.h"

namespace millrace::storage {

/// What other files say about a segment.
struct BatchEvidence {
    static constexpr uint64_t kUsualBatchBytesMax = (1U << 20U) + 12;
    std::vector<uint32_t> indexed{};  // positions, ascending
    uint64_t batch_bytes_max = kUsualBatchBytesMax;
};
/// A missing or unreadable index gives no positions.
Result<BatchEvidence> read_batch_evidence(env::FileSystem& files, const std::string& folder,
                                          Offset base, int64_t max_message_bytes);

struct DamagedBatch {
    uint64_t position = 0;
    uint64_t segment_bytes = 0;
    OffsetRange offsets;            // of this batch and all later ones
    Offset stored_end = kNoOffset;  // where a checkpoint says that a batch ends
    bool includes_successor = false;
    bool stops_at_zeros = false;  // as in a preallocated file
};

struct NextBatch {
    uint64_t position = 0;  // the segment's size if there is none
    /// The batches before it may be the last bytes of a record whose batch has lost its header.
    uint64_t certain_from = 0;
};

/// A failure is that of a read.
Result<NextBatch> find_next_batch(FileSource& file, const DamagedBatch& damaged,
                                  const BatchEvidence& evidence);

}  // namespace millrace::storage
