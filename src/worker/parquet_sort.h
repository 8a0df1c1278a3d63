// src/worker/parquet_sort.h: sorts any number of rows in bounded memory, and gathers rows.
//
// For parquet_*.cc only. Arrow's sort kernels are in a library that the package does not have, and
// they sort only in memory. Arrow copies the values, and stores the runs.
#pragma once

#include <arrow/array/builder_base.h>
#include <arrow/array/data.h>

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <tuple>
#include <utility>
#include <vector>

#include "worker/parquet_rows.h"
#include "worker/spool.h"

namespace millrace::worker {

arrow::Status to_arrow(const Status& status);

/// Columns by their indexes; -1: none. Rows that are equal in them keep their order.
struct RowOrder {
    int key = -1;        // of strings or bytes
    int other_key = -1;  // the same, where `key` is null
    int major = -1;      // this and the next: 64-bit integers
    int minor = -1;
};

/// Of strings or bytes. Empty for a null.
inline std::string_view text_in(const arrow::ArraySpan& cells, int64_t row) {
    if (!cells.IsValid(row)) return {};
    const auto* const offsets = cells.GetValues<int32_t>(1) + row;
    return {reinterpret_cast<const char*>(cells.buffers[2].data) + offsets[0],
            static_cast<size_t>(offsets[1] - offsets[0])};
}

/// A batch whose cells are cheap to reach.
class RowChunk {
  public:
    RowChunk(BatchPointer batch, const RowOrder& order);

    int64_t rows() const { return batch_->num_rows(); }
    int64_t row_bytes() const { return row_bytes_; }
    const arrow::ArraySpan& column(int index) const { return columns_[static_cast<size_t>(index)]; }
    bool has(int index, int64_t row) const { return index >= 0 && column(index).IsValid(row); }
    template <class Number>
    Number number(int index, int64_t row, Number if_null) const {
        return has(index, row) ? column(index).GetValues<Number>(1)[row] : if_null;
    }
    /// Empty for a null.
    std::string_view text(int index, int64_t row) const {
        return index < 0 ? std::string_view() : text_in(column(index), row);
    }
    bool has_key(int64_t row) const { return has(order_.key, row) || has(order_.other_key, row); }
    std::string_view key(int64_t row) const {
        return text(has(order_.key, row) ? order_.key : order_.other_key, row);
    }
    std::pair<int64_t, int64_t> rank(int64_t row) const {
        return {number<int64_t>(order_.major, row, 0), number<int64_t>(order_.minor, row, 0)};
    }

  private:
    BatchPointer batch_;
    RowOrder order_;
    std::vector<arrow::ArraySpan> columns_;
    int64_t row_bytes_;
};
using ChunkPointer = std::shared_ptr<const RowChunk>;

struct RowRef {
    ChunkPointer chunk;  // null: no row
    int64_t row = 0;
    explicit operator bool() const { return chunk != nullptr; }
    std::string_view key() const { return chunk->key(row); }
};

/// A row with some cells of other rows.
struct MixedRow {
    RowRef row;
    std::vector<std::pair<int, RowRef>> cells{};  // by column
    /// Replaces the cell of that column of strings. The empty text is a null.
    std::optional<std::string> text{};
    int text_column = -1;
};

/// Null at the end.
using BatchSource = std::function<arrow::Result<BatchPointer>()>;

/// Walks the rows of a source. It stands before the first one until advance(0).
class RowCursor {
  public:
    RowCursor(BatchSource source, const RowOrder& order)
        : source_(std::move(source)), order_(order) {}
    /// No row at the end.
    const RowRef& at() const { return at_; }
    /// REQUIRES: the chunk has so many rows from at() on.
    arrow::Status advance(int64_t rows = 1) {
        at_.row += rows;
        return at_ && at_.row < at_.chunk->rows() ? arrow::Status::OK() : next_chunk();
    }

  private:
    arrow::Status next_chunk();

    BatchSource source_;
    RowOrder order_;
    RowRef at_;
};

/// Copies rows into new batches. The schema's columns are the first ones of the rows.
class RowGatherer {
  public:
    /// `own_column` is not copied: the caller appends to its builder.
    explicit RowGatherer(std::shared_ptr<arrow::Schema> schema, int own_column = -1)
        : schema_(std::move(schema)), own_column_(own_column) {}

    arrow::Status append(const ChunkPointer& chunk, int64_t row, int64_t count = 1);
    arrow::Status append_mixed(const MixedRow& mixed);
    /// REQUIRES: a row was appended.
    arrow::ArrayBuilder& own_builder() { return *builders_[static_cast<size_t>(own_column_)]; }
    int64_t rows() const { return rows_; }
    bool is_full(int64_t bytes_max) const;
    /// Null without rows.
    arrow::Result<BatchPointer> take();

  private:
    arrow::Status copy_pending();

    std::shared_ptr<arrow::Schema> schema_;
    int own_column_;
    std::vector<std::unique_ptr<arrow::ArrayBuilder>> builders_;
    RowRef pending_;  // neighbours are copied together
    int64_t pending_rows_ = 0;
    int64_t rows_ = 0;
    int64_t bytes_ = 0;
};

class RowSorter {
  public:
    /// Runs that are read at once. Each holds a batch of about kRunBatchBytes.
    static constexpr size_t kMergedRunsMax = 24;
    static constexpr int64_t kRunBatchBytes = int64_t{1} << 20;

    RowSorter(std::shared_ptr<arrow::Schema> schema, const RowOrder& order, Spool spool,
              int64_t run_bytes)
        : schema_(std::move(schema)),
          order_(order),
          spool_(std::move(spool)),
          run_bytes_(run_bytes) {}

    arrow::Status add(BatchPointer batch);
    /// All rows in their order. The sorter is empty afterwards.
    arrow::Result<BatchSource> sorted();

  private:
    struct Run {
        std::shared_ptr<transport::SpoolFile> file;
        int level = 0;  // how often its rows were merged
    };

    BatchSource sort_held();
    arrow::Status spill(const BatchSource& rows, int level);
    /// Takes the last runs.
    arrow::Result<BatchSource> merge_runs(size_t count);

    std::shared_ptr<arrow::Schema> schema_;
    RowOrder order_;
    Spool spool_;
    int64_t run_bytes_;
    std::vector<ChunkPointer> held_;
    int64_t held_bytes_ = 0;
    std::vector<Run> runs_;  // the oldest first
};

}  // namespace millrace::worker
