// include/millrace/mirroring/batches.h: turns a source's bytes into batches for the target's log.
//
// The bytes are input: nothing in them reaches an assertion.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "millrace/base/bytes.h"
#include "millrace/base/ids.h"
#include "millrace/base/result.h"
#include "millrace/base/time.h"

namespace millrace::mirroring {

inline constexpr Offset kSourceOffsetMax{int64_t{1} << 62};
/// What one message of format 0 or 1 may decompress to.
inline constexpr uint64_t kLegacyInflatedBytesMax = uint64_t{64} << 20;

/// The first of the producer ids that ProducerIdMap gives to the source's producers.
inline constexpr int64_t kMappedIds = int64_t{1} << 62;

/// Keeps the source's producer ids apart from the target's, without state. The target's own ids
/// come back unchanged from a mirror in the other direction.
class ProducerIdMap {
  public:
    ProducerIdMap(std::string_view source_cluster_id, std::string_view target_cluster_id);
    ProducerId operator()(ProducerId id) const;

  private:
    int64_t source_key_;
    int64_t target_key_;
};

struct OpenTransaction {
    ProducerId producer;
    ProducerEpoch epoch;
    int32_t coordinator_epoch = 0;
    Offset first_offset;
};

struct BatchRules {
    const ProducerIdMap& producer_ids;
    LeaderEpoch epoch;
    Offset log_end;                // earlier records are dropped
    Offset source_high_watermark;  // later batches are left for the next fetch
    /// A gap gets a batch without records. A log that is not compacted then has no gaps, and the
    /// checks of logs need not know mirrors.
    bool fills_gaps = true;
    /// Their markers were deleted at the source. They are aborted before the first batch.
    std::vector<OpenTransaction> lost_transactions{};
    WallMs now{};
};

/// What is remembered of a copy's last batch, in case retention deletes it.
struct LastBatch {
    Offset end{0};
    WallMs max_timestamp = kNoTimestamp;
};

struct PreparedBatches {
    BufferChain batches;
    LastBatch last;
    bool is_transactional = false;        // some batch is
    std::optional<Offset> first_missing;  // the first offset without a record, or its batch's
    Status fault;                         // of the bytes that follow `batches`
};

/// Changes `records` in place. Only batches of format 0 or 1, and one that `log_end` divides, are
/// compressed again.
PreparedBatches prepare_batches(const Buffer& records, const BatchRules& rules);

/// Takes a log from `rules.log_end` to `end` without records: aborts `rules.lost_transactions`, as
/// far as there are offsets, and adds an empty batch.
BufferChain skip_to(Offset end, const BatchRules& rules);

/// An abort marker for each transaction, from `log_end` on.
BufferChain abort_markers(const std::vector<OpenTransaction>& open, Offset log_end,
                          LeaderEpoch epoch, WallMs now);
/// A batch without records that ends before `end`. REQUIRES: `begin` < `end`.
Buffer empty_batch(Offset begin, Offset end, LeaderEpoch epoch);

struct Overlap {
    int64_t equal_records = 0;
    std::optional<Offset> differs_at;
};

/// Compares offsets, timestamps, keys and values from `from` to the end of `local`. Records that
/// the source lacks do not count, nor do those that a compacted `local` lacks. Corrupt: the
/// source's bytes cannot be read.
Result<Overlap> compare_overlap(ByteView local, ByteView source, Offset from, bool is_compacted);
/// Whether the source's record before `mark.end` is later than the copied one can have been.
bool contradicts_mark(ByteView source, const LastBatch& mark);

}  // namespace millrace::mirroring
