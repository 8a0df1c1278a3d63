// src/worker/parquet_marks.h: Debezium's marks in the current rows, and what else those rows lack.
//
// For parquet_*.cc only.
#pragma once

#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "worker/parquet_sort.h"
#include "worker/parquet_widening.h"

namespace millrace::worker {

/// The schema is that of the current rows, and must outlive this object.
class MarkedFields {
  public:
    explicit MarkedFields(const columns::Schema& schema);

    /// `change` as the row that replaces `previous`, which may be no row. A field with a mark keeps
    /// its value. If it had none, the mark stays, and is counted.
    MixedRow merged(const MixedRow& previous, const RowRef& change, int64_t& unavailable) const;
    void find_flaws(const arrow::RecordBatch& batch, columns::Evidence& flaws) const;

  private:
    struct Markable {
        int column = 0;
        std::string_view field;
    };

    std::vector<Markable> markable_;
    std::map<std::string_view, std::vector<int>> columns_;  // by field
    int extra_ = -1;                                        // kafka_extra
    /// The row inside whole events of Debezium, in table.mode=upsert.
    const columns::Type* after_ = nullptr;
    int after_column_ = -1;
    ColumnWidener widener_;
};

}  // namespace millrace::worker
