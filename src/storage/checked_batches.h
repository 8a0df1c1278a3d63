// src/storage/checked_batches.h: walks the intact batches of a segment, and steps over the rest.
//
// The checksum does not cover a batch's base offset. A wrong one shows in the order of the batches.
#pragma once

#include <algorithm>
#include <optional>

#include "millrace/record/control_record.h"
#include "millrace/record/legacy_message.h"
#include "millrace/storage/leader_epochs.h"
#include "millrace/storage/offset_ranges.h"
#include "storage/batch_scanner.h"
#include "storage/batch_search.h"

namespace millrace::storage {

class CheckedBatches {
  public:
    struct Options {
        uint64_t from = 0;
        uint64_t size = 0;  // of the segment
        /// The batches lie in it. It ends at kOffsetMax if the last batch says where the log ends.
        OffsetRange offsets;
        /// The walk ends before a batch that reaches beyond this position.
        uint64_t stop = UINT64_MAX;
        Offset stored_end = kNoOffset;  // where a checkpoint says that the log ends
        bool checksums = true;
        size_t chunk_bytes = BatchScanner::kRecoveryChunkBytes;
    };
    /// The fields of a batch that its checksum does not cover.
    struct Head {
        Offset base;
        LeaderEpoch epoch;
    };

    CheckedBatches(FileSource& file, const Options& options);
    /// False at the end, or with problem(). A failure is that of a read.
    Result<bool> next();
    /// Null, or why no intact batch begins at position().
    const char* problem() const { return problem_; }
    /// Both are behind the last intact batch.
    uint64_t position() const { return position_; }
    Offset next_offset() const { return expected_; }
    /// At the current batch.
    BatchScanner& batch() { return *scanner_; }
    Result<std::optional<Head>> successor();

    /// Moves position() to the next intact batch, or to the end. With `unless_torn` it returns
    /// false instead, if a crash in a write can have left the damaged bytes. REQUIRES: problem().
    Result<bool> skip_damage(bool unless_torn, const BatchEvidence& evidence);
    /// See NextBatch::certain_from.
    bool is_batch_certain() const { return scanner_->position() >= certain_from_; }

  private:
    void restart(uint64_t position);
    Result<const char*> judge();
    Result<bool> has_unwritten_sector(uint64_t end);

    FileSource& file_;
    Options options_;
    std::optional<BatchScanner> scanner_;
    uint64_t position_ = 0;
    uint64_t certain_from_ = 0;
    Offset expected_;
    const char* problem_ = nullptr;
    bool blames_successor_ = false;  // either of two batches has the wrong offset
    bool skipped_ = false;           // damage lies directly before position_
};

/// The one bit of so many bytes whose flip changes their CRC-32C by `difference`.
std::optional<uint64_t> flipped_bit(uint32_t difference, uint64_t bytes);

/// The marker in the scanner's current batch, if that ends a transaction.
Result<std::optional<record::EndTxnMarker>> end_marker_of(BatchScanner& batch);

/// Whether offsets are absent between `expected` and the batch, at or above `dense_from`. From
/// there on, no compaction has removed any.
inline bool leaves_hole(const record::BatchView& header, Offset expected, Offset dense_from) {
    // The header of an old message has only its last offset.
    return header.base_offset() > std::max(expected, dense_from) && !record::is_legacy(header);
}
inline constexpr const char* kHoleProblem = "offsets are missing, and the log was never compacted";

/// The offset at which the leader epochs know the batch. They begin at the log start, which may lie
/// inside it.
Offset epoch_offset(const LeaderEpochs& epochs, const record::BatchView& header);
bool contradicts(const LeaderEpochs& epochs, const record::BatchView& header);
/// For a batch before the first of the leader epochs: the highest epoch that it can have.
std::optional<LeaderEpoch> deleted_epoch_max(const LeaderEpochs& epochs,
                                             const record::BatchView& header,
                                             LeaderEpoch partition_epoch);
/// Whether the leader epochs of the log say something else than the batch.
bool contradicts(const LeaderEpochs& epochs, Offset base, LeaderEpoch epoch);

}  // namespace millrace::storage
