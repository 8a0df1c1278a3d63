// src/worker/parquet_widening.h: gives the widest column of each field the values of its others.
//
// For parquet_*.cc only.
#pragma once

#include "millrace/columns/evidence.h"
#include "millrace/columns/widening.h"
#include "worker/parquet_rows.h"

namespace millrace::worker {

/// The schema's columns are the first ones of each batch. The schema must outlive this object.
class ColumnWidener {
  public:
    explicit ColumnWidener(const columns::Schema& schema)
        : widenings_(columns::find_widenings(schema)) {}

    /// Replaces only nulls. A null batch stays null.
    arrow::Result<BatchPointer> fill(BatchPointer batch) const;
    /// Notes Sign::Split for each column that has a value which its widest column lacks.
    void find_split(const arrow::RecordBatch& batch, columns::Evidence& found) const;

  private:
    columns::Widenings widenings_;
};

}  // namespace millrace::worker
