// src/worker/parquet_groups.h: writes a turn's rows as one file for each value of
// table.partition.by.
#pragma once

#include <cstddef>
#include <memory>
#include <vector>

#include "millrace/columns/batch.h"
#include "millrace/columns/grouping.h"
#include "millrace/table/table.h"
#include "worker/spool.h"

namespace millrace::worker {

/// The largest groups get files of their own. The others share sorted files.
inline constexpr size_t kOwnGroupsMax = 64;

class GroupedWriter {
  public:
    /// Null if the schema has no column that suits, so that all rows form one group.
    static std::unique_ptr<GroupedWriter> create(const columns::Schema& schema,
                                                 const columns::Grouping& grouping,
                                                 const Spool& spool);
    virtual ~GroupedWriter() = default;

    /// The batch may be cleared afterwards.
    virtual Status write(const columns::Batch& batch) = 0;
    virtual Result<std::vector<table::SpooledFile>> finish() = 0;
};

}  // namespace millrace::worker
