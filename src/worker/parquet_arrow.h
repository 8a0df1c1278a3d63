// src/worker/parquet_arrow.h: what all Parquet files of a table share, in Arrow's terms.
//
// For parquet_*.cc only. Arrow's types are declared here, not included.
#pragma once

#include <memory>

#include "millrace/base/result.h"
#include "millrace/columns/batch.h"
#include "millrace/columns/schema.h"
#include "millrace/env/object_store.h"

namespace arrow {
class RecordBatch;
class Schema;
class Status;
namespace io {
class OutputStream;
}  // namespace io
}  // namespace arrow

namespace millrace::worker {

/// With field ids. Lists name their child "element"; timestamps are microseconds in UTC.
std::shared_ptr<::arrow::Schema> arrow_schema(const columns::Schema& schema);

/// Points into the batch's buffers.
std::shared_ptr<::arrow::RecordBatch> borrow_batch(const columns::Batch& batch,
                                                   const std::shared_ptr<::arrow::Schema>& schema);
/// Writes from the file's start.
std::shared_ptr<::arrow::io::OutputStream> spool_output(std::shared_ptr<env::ObjectSink> file);

/// Ok, or a failure that begins with `doing`.
Status from_arrow(const ::arrow::Status& status, const char* doing);

}  // namespace millrace::worker
