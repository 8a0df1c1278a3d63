// src/worker/committed_records.h: the committed records in one partition's part of a Fetch.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <vector>

#include "millrace/base/bytes.h"
#include "millrace/base/error_code.h"
#include "millrace/columns/rows.h"
#include "millrace/record/abort_filter.h"
#include "millrace/record/batch_iterator.h"
#include "millrace/record/record_reader.h"
#include "millrace/table/table.h"

namespace millrace::worker {

struct Fetched {
    int32_t partition = 0;
    ErrorCode error = ErrorCode::None;
    Buffer batches;  // the last one may be cut off
    std::vector<record::AbortedFrom> aborted;
};

/// Records that are at hand together.
struct RecordChunk {
    static constexpr size_t kRecordsMax = 16'384;
    static constexpr size_t kBytesMax = size_t{8} << 20;

    std::vector<columns::Record> records;
    size_t bytes = 0;  // uncompressed, and as stored for batches without rows
    size_t last_record_bytes = 0;
    bool full() const { return records.size() >= kRecordsMax || bytes >= kBytesMax; }
};

class CommittedRecords {
  public:
    /// Gives the records from `from` to before `to`.
    CommittedRecords(Fetched fetched, table::Position from, int64_t to);
    CommittedRecords(const CommittedRecords&) = delete;
    CommittedRecords& operator=(const CommittedRecords&) = delete;

    /// Appends records until the chunk is full or done(). They live until the next call. Corrupt:
    /// the batch at position() cannot be read; LimitExceeded: because of its size. The records
    /// before it were appended.
    Status read(RecordChunk& chunk);
    void drop_records() { kept_.clear(); }
    bool done() const { return done_; }
    int32_t partition() const { return fetched_.partition; }
    /// Every committed record below it was given, and no other.
    table::Position position() const { return position_; }
    /// Of the batches so far: where compaction may first have removed a tombstone.
    std::optional<int64_t> first_gap() const { return first_gap_; }

  private:
    Status open_next(RecordChunk& chunk);
    Status read_open(RecordChunk& chunk);
    void pass(const record::BatchView& batch);

    Fetched fetched_;
    table::Position position_;
    int64_t to_;
    std::optional<int64_t> first_gap_;
    record::BatchIterator batches_;
    record::AbortFilter aborts_;
    record::RecordReader reader_;
    std::optional<record::BatchView> open_;  // it has more records
    Buffer converted_;                       // its bytes, if it is stored in an old format
    std::vector<Buffer> kept_;               // what the last chunk points into
    bool done_ = false;
};

}  // namespace millrace::worker
