// src/share/log_batches.cc: walks batch headers in memory or in a file.
#include "millrace/share/log_batches.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "millrace/record/batch.h"
#include "millrace/record/batch_iterator.h"

namespace millrace::share {

namespace {

/// After a batch below this size, one larger read is cheaper than one for each header.
constexpr size_t kSmallBatchBytes = 4096;
constexpr size_t kHeaderChunkBytes = size_t{32} << 10;

class PieceReader {
  public:
    explicit PieceReader(const ChainPiece& piece) : piece_(piece), held_(piece.memory) {}

    /// Valid until the next call. REQUIRES: the range is inside the piece.
    Result<ByteView> view(size_t position, size_t bytes, size_t ahead) {
        if (position < from_ || position + bytes > from_ + held_.size()) {
            BufferChain part;
            append_part(part, piece_, position,
                        std::min(std::max(bytes, ahead), piece_.size() - position));
            MILLRACE_TRY_ASSIGN(held_, part.flatten());
            from_ = position;
        }
        return held_.view().sub(position - from_, bytes);
    }

  private:
    const ChainPiece& piece_;
    Buffer held_;
    size_t from_ = 0;
};

std::optional<LogBatch> describe_batch(const record::BatchView& batch,
                                       record::AbortFilter& filter) {
    const int64_t first = batch.base_offset().value;
    const int32_t delta = batch.last_offset_delta();
    if (first < 0 || delta < 0 || first >= INT64_MAX - delta) return std::nullopt;
    return LogBatch{first, first + delta, 0, 0,
                    !filter.is_aborted(batch) && batch.record_count() > 0};
}

}  // namespace

Result<std::vector<LogBatch>> list_batches(const ChainPiece& records,
                                           std::vector<record::AbortedFrom> aborted) {
    PieceReader reader(records);
    record::AbortFilter filter(std::move(aborted));
    std::vector<LogBatch> batches;
    size_t position = 0;
    while (batches.size() < kListedBatchesMax && records.size() - position > record::kMagicAt) {
        const size_t left = records.size() - position;
        const bool small = !batches.empty() && batches.back().bytes < kSmallBatchBytes;
        MILLRACE_TRY_ASSIGN(const ByteView head,
                            reader.view(position, std::min(left, record::kBatchHeaderBytes),
                                        small ? kHeaderChunkBytes : 0));
        const size_t bytes =
            record::kLogOverheadBytes + load_big<uint32_t>(head.data + record::kLengthAt);
        if (bytes > left) break;
        std::optional<LogBatch> batch;
        if (head[record::kMagicAt] != record::kMagicV2) {
            // The first offset of a compressed message of format 0 or 1 is inside its payload.
            MILLRACE_TRY_ASSIGN(const ByteView whole, reader.view(position, bytes, 0));
            record::BatchIterator walk(whole);
            if (walk.next()) batch = describe_batch(walk.batch(), filter);
            if (batch) batch->deliverable = true;
        } else if (bytes >= record::kBatchHeaderBytes) {
            batch = describe_batch(record::BatchView(head), filter);
        }
        if (!batch || (!batches.empty() && batch->first <= batches.back().last)) break;
        batch->position = static_cast<uint32_t>(position);
        batch->bytes = static_cast<uint32_t>(bytes);
        batches.push_back(*batch);
        position += bytes;
    }
    if (batches.empty()) return Status(Errc::Corrupt, "the header of a record batch is not valid");
    return batches;
}

void append_part(BufferChain& to, const ChainPiece& records, size_t position, size_t bytes) {
    if (records.is_file()) {
        to.append(FileSlice{records.file.file, records.file.offset + position, bytes});
    } else {
        to.append(records.memory.slice(position, bytes));
    }
}

}  // namespace millrace::share
