// src/worker/parquet_output.h: writes gathered rows as spooled Parquet files, one after the other.
//
// For parquet_*.cc only.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <utility>

#include "millrace/table/table.h"
#include "worker/parquet_sort.h"
#include "worker/parquet_writer.h"

namespace millrace::worker {

class RowOutput {
  public:
    /// `own_column` is RowGatherer's.
    RowOutput(columns::Schema schema, Spool spool, int own_column = -1);

    /// Call write_if_full() after appending.
    RowGatherer& gatherer() { return gatherer_; }
    arrow::Status write_if_full();
    /// Both of the open file.
    int64_t rows() const { return static_cast<int64_t>(statistics_.rows) + gatherer_.rows(); }
    bool is_at_size_limit() const { return bytes_ >= uint64_t{table::kFileBytesMax}; }
    /// REQUIRES: it has rows. The next ones go to a new file.
    arrow::Result<table::SpooledFile> finish();

    /// Called with each batch before it is written. May be empty.
    std::function<void(const arrow::RecordBatch&)> on_batch;

  private:
    arrow::Status write();

    columns::Schema schema_;
    Spool spool_;
    RowGatherer gatherer_;
    columns::Statistics statistics_;
    std::shared_ptr<transport::SpoolFile> file_;
    std::unique_ptr<ParquetWriter> writer_;
    uint64_t bytes_ = 0;
};

}  // namespace millrace::worker
