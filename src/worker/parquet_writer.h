// src/worker/parquet_writer.h: writes batches of rows as one Parquet file.
#pragma once

#include <cstdint>
#include <memory>
#include <string>

#include "millrace/base/result.h"
#include "millrace/columns/batch.h"
#include "millrace/columns/schema.h"
#include "millrace/env/object_store.h"

namespace arrow {
class RecordBatch;
}  // namespace arrow

namespace millrace::worker {

/// A row group is held in memory, compressed, until it reaches one of these.
inline constexpr int64_t kRowGroupRowsMax = 1'000'000;
inline constexpr uint64_t kRowGroupValueBytesMax = uint64_t{128} << 20;
inline constexpr uint64_t kRowGroupHeldBytesMax = uint64_t{48} << 20;

struct WrittenParquet {
    uint64_t bytes = 0;
    uint64_t rows = 0;
    std::string stats;  // for Delta's add action
};

class ParquetWriter {
  public:
    /// Writes from the file's start. With `for_large_rows` it makes no dictionaries and no bounds
    /// of pages, each of which would copy a value.
    static Result<std::unique_ptr<ParquetWriter>> create(const columns::Schema& schema,
                                                         std::shared_ptr<env::ObjectSink> file,
                                                         bool for_large_rows = false);
    virtual ~ParquetWriter() = default;

    /// The batch may be cleared afterwards. An empty one is ignored. After a failure the file is
    /// useless. REQUIRES: the batch has the writer's schema.
    virtual Status write(const columns::Batch& batch) = 0;
    /// The same for rows in arrow_schema(), whose buffers hold about `value_bytes`. They do not
    /// count in rows() and in the statistics.
    virtual Status write_arrow(const ::arrow::RecordBatch& batch, uint64_t value_bytes) = 0;
    /// Ends the row group, and notes in the statistics that the file must not be merged.
    virtual Status end_large_row() = 0;
    /// About the size that the file would have if it were finished now.
    virtual uint64_t bytes() const = 0;
    virtual uint64_t rows() const = 0;
    virtual Result<WrittenParquet> finish() = 0;
};

}  // namespace millrace::worker
