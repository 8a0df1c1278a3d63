// src/worker/parquet_output.cc: from the gatherer to the writer, with the file's statistics.
#include "worker/parquet_output.h"

#include <arrow/util/byte_size.h>

#include "millrace/columns/rows.h"
#include "worker/parquet_arrow.h"

namespace millrace::worker {

RowOutput::RowOutput(columns::Schema schema, Spool spool, int own_column)
    : schema_(std::move(schema)),
      spool_(std::move(spool)),
      gatherer_(arrow_schema(schema_), own_column),
      statistics_(schema_) {}

arrow::Status RowOutput::write_if_full() {
    return gatherer_.is_full(int64_t{columns::kBatchBytesMax}) ? write() : arrow::Status::OK();
}

arrow::Status RowOutput::write() {
    ARROW_ASSIGN_OR_RAISE(const BatchPointer batch, gatherer_.take());
    if (batch == nullptr) return {};
    if (!writer_) {
        auto file = spool_.make_file();
        ARROW_RETURN_NOT_OK(to_arrow(file.status()));
        file_ = *std::move(file);
        auto writer = ParquetWriter::create(schema_, file_);
        ARROW_RETURN_NOT_OK(to_arrow(writer.status()));
        writer_ = *std::move(writer);
    }
    observe_batch(*batch, statistics_);
    if (on_batch) on_batch(*batch);
    const Status written =
        writer_->write_arrow(*batch, static_cast<uint64_t>(arrow::util::TotalBufferSize(*batch)));
    bytes_ = writer_->bytes();
    return to_arrow(written);
}

arrow::Result<table::SpooledFile> RowOutput::finish() {
    ARROW_RETURN_NOT_OK(write());
    const Result<WrittenParquet> written = std::exchange(writer_, nullptr)->finish();
    ARROW_RETURN_NOT_OK(to_arrow(written.status()));
    bytes_ = 0;
    return table::SpooledFile{{std::exchange(file_, nullptr), 0, written->bytes},
                              std::exchange(statistics_, columns::Statistics(schema_)).to_json()};
}

}  // namespace millrace::worker
