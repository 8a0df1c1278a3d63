// src/worker/parquet_arrow.h: what all Parquet files of a table share, in Arrow's terms.
//
// For parquet_*.cc only. Arrow's types are declared here, not included.
#pragma once

#include <memory>

#include "millrace/base/result.h"
#include "millrace/columns/schema.h"

namespace arrow {
class Schema;
class Status;
}  // namespace arrow

namespace millrace::worker {

/// With field ids. Lists name their child "element"; timestamps are microseconds in UTC.
std::shared_ptr<::arrow::Schema> arrow_schema(const columns::Schema& schema);

/// Ok, or a failure that begins with `doing`.
Status from_arrow(const ::arrow::Status& status, const char* doing);

}  // namespace millrace::worker
