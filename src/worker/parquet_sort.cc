// src/worker/parquet_sort.cc: an external merge sort, whose runs are Arrow's IPC streams.
#include "worker/parquet_sort.h"

#include <arrow/builder.h>
#include <arrow/ipc/reader.h>
#include <arrow/ipc/writer.h>
#include <arrow/util/byte_size.h>
#include <arrow/util/compression.h>

#include <algorithm>

#include "millrace/columns/rows.h"
#include "worker/parquet_arrow.h"

namespace millrace::worker {
namespace {

/// Levels of nesting in a run. Arrow's default is below what other writers may add to a table.
constexpr int kRunDepthMax = 128;

struct SortedRow {
    std::string_view key;
    uint32_t chunk = 0;
    uint32_t row = 0;
};

struct HeldRows {
    std::vector<ChunkPointer> chunks;
    std::vector<SortedRow> rows;
    size_t next = 0;
};

class RunMerge {
  public:
    RunMerge(std::shared_ptr<arrow::Schema> schema, std::vector<RowCursor> runs)
        : runs_(std::move(runs)), out_(std::move(schema)) {
        for (size_t run = 0; run < runs_.size(); ++run) {
            if (runs_[run].at()) heap_.push_back(run);
        }
        std::ranges::make_heap(heap_, Later{runs_});
    }

    arrow::Result<BatchPointer> next() {
        while (!heap_.empty() && !out_.is_full(RowSorter::kRunBatchBytes)) {
            std::ranges::pop_heap(heap_, Later{runs_});
            RowCursor& run = runs_[heap_.back()];
            ARROW_RETURN_NOT_OK(out_.append(run.at().chunk, run.at().row));
            ARROW_RETURN_NOT_OK(run.advance());
            if (run.at()) {
                std::ranges::push_heap(heap_, Later{runs_});
            } else {
                heap_.pop_back();
            }
        }
        return out_.take();
    }

  private:
    struct Later {
        const std::vector<RowCursor>& runs;
        bool operator()(size_t one, size_t other) const {
            const RowRef& a = runs[one].at();
            const RowRef& b = runs[other].at();
            if (const int order = a.key().compare(b.key()); order != 0) return order > 0;
            return std::pair(a.chunk->rank(a.row), one) > std::pair(b.chunk->rank(b.row), other);
        }
    };

    std::vector<RowCursor> runs_;
    std::vector<size_t> heap_;
    RowGatherer out_;
};

}  // namespace

arrow::Status to_arrow(const Status& status) {
    if (status.ok()) return {};
    return {
        status.errc() == Errc::Corrupt ? arrow::StatusCode::Invalid : arrow::StatusCode::IOError,
        status.message()};
}

RowChunk::RowChunk(BatchPointer batch, const RowOrder& order)
    : batch_(std::move(batch)),
      order_(order),
      row_bytes_(arrow::util::TotalBufferSize(*batch_) / std::max<int64_t>(rows(), 1) + 1) {
    columns_.reserve(batch_->column_data().size());
    for (const DataPointer& data : batch_->column_data())
        columns_.emplace_back(*data);
}

arrow::Status RowCursor::next_chunk() {
    at_ = {};
    while (source_) {
        ARROW_ASSIGN_OR_RAISE(BatchPointer batch, source_());
        if (batch == nullptr) {
            source_ = nullptr;
        } else if (batch->num_rows() > 0) {
            at_.chunk = std::make_shared<RowChunk>(std::move(batch), order_);
            break;
        }
    }
    return {};
}

arrow::Status RowGatherer::append(const ChunkPointer& chunk, int64_t row, int64_t count) {
    for (auto i = static_cast<int>(builders_.size()); i < schema_->num_fields(); ++i) {
        ARROW_ASSIGN_OR_RAISE(builders_.emplace_back(),
                              arrow::MakeBuilder(schema_->field(i)->type(), arrow_pool()));
    }
    if (pending_.chunk != chunk || pending_.row + pending_rows_ != row) {
        ARROW_RETURN_NOT_OK(copy_pending());
        if (pending_.chunk != chunk) pending_.chunk = chunk;
        pending_.row = row;
    }
    pending_rows_ += count;
    rows_ += count;
    bytes_ += count * chunk->row_bytes();
    return {};
}

arrow::Status RowGatherer::append_mixed(const MixedRow& mixed) {
    const auto& [row, cells, text, text_column] = mixed;
    if (cells.empty() && !text) return append(row.chunk, row.row);
    ARROW_RETURN_NOT_OK(append(row.chunk, row.row, 0));
    ARROW_RETURN_NOT_OK(copy_pending());
    for (int i = 0; i < schema_->num_fields(); ++i) {
        if (i == own_column_) continue;
        if (text && i == text_column) {
            auto& strings = static_cast<arrow::StringBuilder&>(*builders_[static_cast<size_t>(i)]);
            ARROW_RETURN_NOT_OK(text->empty() ? strings.AppendNull() : strings.Append(*text));
            bytes_ += std::ssize(*text);
            continue;
        }
        const auto other = std::ranges::find(cells, i, &std::pair<int, RowRef>::first);
        const RowRef& from = other == cells.end() ? row : other->second;
        if (other != cells.end()) bytes_ += from.chunk->row_bytes();
        ARROW_RETURN_NOT_OK(builders_[static_cast<size_t>(i)]->AppendArraySlice(
            from.chunk->column(i), from.row, 1));
    }
    ++rows_;
    bytes_ += row.chunk->row_bytes();
    return {};
}

arrow::Status RowGatherer::copy_pending() {
    for (int i = 0; pending_rows_ > 0 && i < schema_->num_fields(); ++i) {
        if (i == own_column_) continue;
        ARROW_RETURN_NOT_OK(builders_[static_cast<size_t>(i)]->AppendArraySlice(
            pending_.chunk->column(i), pending_.row, pending_rows_));
    }
    pending_.row += std::exchange(pending_rows_, 0);
    return {};
}

bool RowGatherer::is_full(int64_t bytes_max) const {
    return bytes_ >= bytes_max || rows_ >= int64_t{columns::kBatchRowsMax};
}

arrow::Result<BatchPointer> RowGatherer::take() {
    if (rows_ == 0) return nullptr;
    ARROW_RETURN_NOT_OK(copy_pending());
    pending_ = {};
    bytes_ = 0;
    std::vector<DataPointer> arrays;
    for (const auto& builder : builders_) {
        ARROW_ASSIGN_OR_RAISE(const ArrayPointer array, builder->Finish());
        // A builder's type lacks the field ids of the members.
        ARROW_ASSIGN_OR_RAISE(
            DataPointer typed,
            conform(array->data(), schema_->field(static_cast<int>(arrays.size()))->type()));
        arrays.push_back(std::move(typed));
    }
    return arrow::RecordBatch::Make(schema_, std::exchange(rows_, 0), std::move(arrays));
}

arrow::Status RowSorter::add(BatchPointer batch) {
    if (batch->num_rows() == 0) return {};
    const RowChunk& chunk =
        *held_.emplace_back(std::make_shared<RowChunk>(std::move(batch), order_));
    // A small batch costs mostly its arrays' own objects.
    constexpr int64_t kArrayBytes = 512;
    held_bytes_ += chunk.rows() * (chunk.row_bytes() + int64_t{sizeof(SortedRow)}) +
                   kArrayBytes * schema_->num_fields();
    if (held_bytes_ < run_bytes_) return {};
    ARROW_RETURN_NOT_OK(spill(sort_held(), 0));
    while (runs_.size() >= kMergedRunsMax &&
           runs_[runs_.size() - kMergedRunsMax].level == runs_.back().level) {
        const int level = runs_.back().level + 1;
        ARROW_ASSIGN_OR_RAISE(const BatchSource merged, merge_runs(kMergedRunsMax));
        ARROW_RETURN_NOT_OK(spill(merged, level));
    }
    return {};
}

BatchSource RowSorter::sort_held() {
    const auto held = std::make_shared<HeldRows>(HeldRows{std::exchange(held_, {}), {}});
    held_bytes_ = 0;
    int64_t count = 0;
    for (const ChunkPointer& chunk : held->chunks)
        count += chunk->rows();
    held->rows.reserve(static_cast<size_t>(count));
    for (uint32_t chunk = 0; chunk < held->chunks.size(); ++chunk) {
        for (uint32_t row = 0; row < held->chunks[chunk]->rows(); ++row)
            held->rows.push_back({held->chunks[chunk]->key(row), chunk, row});
    }
    std::ranges::sort(held->rows, [&chunks = held->chunks](const SortedRow& a, const SortedRow& b) {
        if (const int order = a.key.compare(b.key); order != 0) return order < 0;
        return std::tuple(chunks[a.chunk]->rank(a.row), a.chunk, a.row) <
               std::tuple(chunks[b.chunk]->rank(b.row), b.chunk, b.row);
    });
    return [held, out = std::make_shared<RowGatherer>(schema_)]() -> arrow::Result<BatchPointer> {
        for (; held->next < held->rows.size() && !out->is_full(kRunBatchBytes); ++held->next) {
            const SortedRow& one = held->rows[held->next];
            ARROW_RETURN_NOT_OK(out->append(held->chunks[one.chunk], one.row));
        }
        return out->take();
    };
}

arrow::Status RowSorter::spill(const BatchSource& rows, int level) {
    const auto file = spool_.make_file();
    ARROW_RETURN_NOT_OK(to_arrow(file.status()));
    auto options = arrow::ipc::IpcWriteOptions::Defaults();
    options.memory_pool = arrow_pool();
    options.use_threads = false;
    options.max_recursion_depth = kRunDepthMax;
    ARROW_ASSIGN_OR_RAISE(options.codec, arrow::util::Codec::Create(arrow::Compression::ZSTD, -1));
    ARROW_ASSIGN_OR_RAISE(const auto writer,
                          arrow::ipc::MakeStreamWriter(spool_output(*file), schema_, options));
    while (true) {
        ARROW_ASSIGN_OR_RAISE(const BatchPointer batch, rows());
        if (batch == nullptr) break;
        ARROW_RETURN_NOT_OK(writer->WriteRecordBatch(*batch));
    }
    runs_.push_back({*file, level});
    return writer->Close();
}

arrow::Result<BatchSource> RowSorter::merge_runs(size_t count) {
    auto options = arrow::ipc::IpcReadOptions::Defaults();
    options.memory_pool = arrow_pool();
    options.use_threads = false;
    options.max_recursion_depth = kRunDepthMax;
    std::vector<RowCursor> cursors;
    for (size_t run = runs_.size() - count; run < runs_.size(); ++run) {
        ARROW_ASSIGN_OR_RAISE(auto reader, arrow::ipc::RecordBatchStreamReader::Open(
                                               spool_input(runs_[run].file), options));
        cursors.emplace_back([stream = std::move(reader)] { return stream->Next(); }, order_);
        ARROW_RETURN_NOT_OK(cursors.back().advance(0));
    }
    runs_.resize(runs_.size() - count);
    return BatchSource([merge = std::make_shared<RunMerge>(schema_, std::move(cursors))] {
        return merge->next();
    });
}

arrow::Result<BatchSource> RowSorter::sorted() {
    if (runs_.empty()) return sort_held();
    if (!held_.empty()) ARROW_RETURN_NOT_OK(spill(sort_held(), 0));
    while (runs_.size() > kMergedRunsMax) {
        const size_t count = std::min(kMergedRunsMax, runs_.size() - kMergedRunsMax + 1);
        ARROW_ASSIGN_OR_RAISE(const BatchSource merged, merge_runs(count));
        ARROW_RETURN_NOT_OK(spill(merged, 0));
    }
    return merge_runs(runs_.size());
}

}  // namespace millrace::worker
