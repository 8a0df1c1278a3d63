// src/worker/committed_records.h: the committed records in one partition's part of a Fetch.
#pragma once

#include <compare>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <memory>
#include <optional>
#include <set>
#include <vector>

#include "millrace/base/bytes.h"
#include "millrace/base/error_code.h"
#include "millrace/columns/rows.h"
#include "millrace/record/batch_iterator.h"
#include "millrace/record/record_reader.h"
#include "millrace/table/table.h"

namespace millrace::worker {

struct Fetched {
    struct Aborted {
        int64_t first_offset = 0;
        int64_t producer_id = 0;
        friend auto operator<=>(const Aborted&, const Aborted&) = default;
    };
    int32_t partition = 0;
    ErrorCode error = ErrorCode::None;
    Buffer batches;  // the last one may be cut off
    std::vector<Aborted> aborted;
};

/// Records that are at hand together.
struct RecordChunk {
    static constexpr size_t kRecordsMax = 16'384;
    static constexpr size_t kBytesMax = size_t{8} << 20;

    std::vector<columns::Record> records;
    size_t bytes = 0;  // uncompressed, and as stored for batches without rows
    bool full() const { return records.size() >= kRecordsMax || bytes >= kBytesMax; }
};

class CommittedRecords {
  public:
    /// A batch that decompresses to more is read as a stream, and its records are copied.
    static constexpr size_t kWholeBatchBytesMax = size_t{16} << 20;

    /// Gives the records from `from` to before `to`.
    CommittedRecords(Fetched fetched, table::Position from, int64_t to);
    CommittedRecords(const CommittedRecords&) = delete;
    CommittedRecords& operator=(const CommittedRecords&) = delete;

    /// Appends records until the chunk is full or done(). They live until the next call. Corrupt:
    /// the batch at position() cannot be read; LimitExceeded: because of its size. The records
    /// before it were appended.
    Status read(RecordChunk& chunk);
    bool done() const { return done_; }
    int32_t partition() const { return fetched_.partition; }
    /// Every committed record below it was given, and no other.
    table::Position position() const { return position_; }

  private:
    struct OpenBatch {
        record::BatchView batch;
        std::optional<record::BatchRecords> records;  // nothing: `stream_` reads them
        Buffer converted;  // the batch's bytes, if it is stored in an old format
    };
    Status open_next(RecordChunk& chunk);
    Status read_open(RecordChunk& chunk);
    void keep_copy(record::RecordView& view);
    Status end_status(const OpenBatch& open) const;
    bool is_aborted(const record::BatchView& batch);
    void pass(const record::BatchView& batch);

    Fetched fetched_;
    table::Position position_;
    int64_t to_;
    record::BatchIterator batches_;
    std::deque<OpenBatch> held_;  // those that the last chunk points into
    bool is_open_ = false;        // the last of them has more records
    std::unique_ptr<record::RecordReader> stream_;
    std::vector<Buffer> copies_;  // of the streamed records in the last chunk
    size_t aborted_seen_ = 0;
    std::set<int64_t> aborting_;  // producers whose open transaction was aborted
    bool done_ = false;
};

}  // namespace millrace::worker
