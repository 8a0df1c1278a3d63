// src/worker/parquet_rows.h: reads Parquet of any writer as Arrow's batches in a given schema.
//
// For parquet_*.cc only.
#pragma once

#include <arrow/array.h>
#include <arrow/io/interfaces.h>
#include <arrow/record_batch.h>
#include <parquet/arrow/reader.h>

#include <exception>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "millrace/columns/statistics.h"
#include "millrace/transport/object_client.h"

namespace millrace::worker {

using ArrayPointer = std::shared_ptr<arrow::Array>;
using BatchPointer = std::shared_ptr<arrow::RecordBatch>;
using DataPointer = std::shared_ptr<arrow::ArrayData>;
using TypePointer = std::shared_ptr<arrow::DataType>;
using ParquetReader = std::unique_ptr<parquet::arrow::FileReader>;

inline constexpr int64_t kColumnBufferBytes = int64_t{64} << 10;

/// Arrow's own allocator would keep what a merge has freed.
inline arrow::MemoryPool* arrow_pool() { return arrow::system_memory_pool(); }

/// Parquet's classes throw where Arrow's return a status.
template <class Work>
auto without_exceptions(const Work& work) -> decltype(work()) {
    try {
        return work();
    } catch (const std::exception& error) {
        return arrow::Status::Invalid(error.what());
    }
}

std::shared_ptr<arrow::io::RandomAccessFile> spool_input(
    std::shared_ptr<transport::SpoolFile> file);
/// Reads page by page, on the calling thread.
arrow::Result<ParquetReader> open_parquet(std::shared_ptr<arrow::io::RandomAccessFile> file);
/// Delta matches columns by name, whatever the case. -1: there is none.
int field_named(const arrow::FieldVector& fields, const std::string& name);
/// The same values with exactly this type. Members that the file does not have yet are null.
arrow::Result<DataPointer> conform(DataPointer data, const TypePointer& type);
void observe_batch(const arrow::RecordBatch& batch, columns::Statistics& statistics);

/// A data file's rows in the table's schema, in batches of about columns::kBatchBytesMax.
/// Both calls may throw.
class SourceRows {
  public:
    explicit SourceRows(std::shared_ptr<arrow::Schema> schema) : schema_(std::move(schema)) {}

    arrow::Status open(std::shared_ptr<transport::SpoolFile> file, std::optional<int64_t> rows);
    /// Null at the end.
    arrow::Result<BatchPointer> next();

  private:
    std::shared_ptr<arrow::Schema> schema_;
    ParquetReader reader_;
    std::vector<std::unique_ptr<parquet::arrow::ColumnReader>> columns_;  // null: not in the file
    int64_t left_ = 0;
    int64_t left_in_group_ = 0;
    int next_group_ = 0;
    int64_t batch_rows_ = 4;
};

}  // namespace millrace::worker
