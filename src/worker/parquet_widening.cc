// src/worker/parquet_widening.cc: walks Arrow's arrays to the two columns, and joins them.
#include "worker/parquet_widening.h"

#include <arrow/builder.h>

#include <algorithm>
#include <list>
#include <span>
#include <utility>

#include "worker/parquet_arrow.h"

namespace millrace::worker {
namespace {

/// Arrow has a struct of the key and the value inside a map, which a columns::Type does not have.
template <class Data>
auto& inner_arrays(Data& data) {
    return (data.type->id() == arrow::Type::MAP ? *data.child_data[0] : data).child_data;
}

DataPointer copy_for_change(const arrow::ArrayData& data) {
    DataPointer copy = data.Copy();
    if (data.type->id() == arrow::Type::MAP) copy->child_data[0] = data.child_data[0]->Copy();
    return copy;
}

/// The result points into a batch that is added to `kept`.
DataPointer as_wide(const arrow::ArrayData& data, const columns::Type& narrow,
                    const columns::Type& wide, const arrow::ArrayData& like,
                    std::list<columns::Batch>& kept) {
    if (narrow.nested()) {
        const DataPointer copy = copy_for_change(data);
        copy->type = like.type;
        if (narrow.kind == columns::Kind::Map) copy->child_data[0]->type = like.child_data[0]->type;
        DataPointer& inner = inner_arrays(*copy).back();
        inner = as_wide(*inner, narrow.children.back().type, wide.children.back().type,
                        *inner_arrays(like).back(), kept);
        return copy;
    }
    columns::Batch& batch = kept.emplace_back();
    batch.rows = static_cast<size_t>(data.length);
    batch.columns.push_back(
        columns::widened_values(narrow, wide,
                                {data.GetValues<uint8_t>(1, 0), data.GetValues<uint8_t>(0, 0),
                                 static_cast<size_t>(data.offset), batch.rows}));
    return borrow_batch(batch, arrow::schema({arrow::field("", like.type)}))->column_data(0);
}

arrow::Status fill_pair(arrow::ArrayDataVector& columns, const columns::Widening& pair) {
    const arrow::ArrayData& narrow = *columns[pair.narrow_index];
    DataPointer& wide = columns[pair.wide_index];
    const int64_t length = std::min(narrow.length, wide->length);
    const auto is_missing = [&](int64_t row) {
        return row < length && narrow.IsValid(row) && wide->IsNull(row);
    };
    int64_t first = 0;
    while (first < length && !is_missing(first))
        ++first;
    if (first == length) return {};

    std::list<columns::Batch> kept;
    const DataPointer converted = as_wide(narrow, pair.narrow->type, pair.wide->type, *wide, kept);
    const arrow::ArraySpan sources[] = {arrow::ArraySpan(*wide), arrow::ArraySpan(*converted)};
    ARROW_ASSIGN_OR_RAISE(const auto builder, arrow::MakeBuilder(wide->type, arrow_pool()));
    for (int64_t row = 0, end = 0; row < wide->length; row = end) {
        const bool takes_narrow = is_missing(row);
        while (end < wide->length && is_missing(end) == takes_narrow)
            ++end;
        ARROW_RETURN_NOT_OK(
            builder->AppendArraySlice(sources[takes_narrow ? 1 : 0], row, end - row));
    }
    ARROW_ASSIGN_OR_RAISE(const ArrayPointer filled, builder->Finish());
    ARROW_ASSIGN_OR_RAISE(DataPointer typed, conform(filled->data(), wide->type));
    wide = std::move(typed);
    return {};
}

arrow::Status fill_below(arrow::ArrayDataVector& columns, std::span<const size_t> path,
                         const columns::Widening& pair) {
    if (path.empty()) return fill_pair(columns, pair);
    DataPointer& parent = columns[path.front()];
    parent = copy_for_change(*parent);
    return fill_below(inner_arrays(*parent), path.subspan(1), pair);
}

bool lacks_value(const arrow::ArrayData& narrow, int64_t row, const arrow::ArrayData& wide,
                 int64_t wide_row) {
    if (narrow.IsNull(row)) return false;
    if (wide.IsNull(wide_row)) return true;
    if (narrow.child_data.empty()) return false;
    const auto* const from = narrow.GetValues<int32_t>(1) + row;
    const auto* const to = wide.GetValues<int32_t>(1) + wide_row;
    for (int32_t i = 0; i < std::min(from[1] - from[0], to[1] - to[0]); ++i) {
        if (lacks_value(*inner_arrays(narrow).back(), from[0] + i, *inner_arrays(wide).back(),
                        to[0] + i))
            return true;
    }
    return false;
}

}  // namespace

arrow::Result<BatchPointer> ColumnWidener::fill(BatchPointer batch) const {
    if (batch == nullptr || widenings_.pairs.empty()) return batch;
    arrow::ArrayDataVector columns = batch->column_data();
    for (const columns::Widening& pair : widenings_.pairs)
        ARROW_RETURN_NOT_OK(fill_below(columns, pair.parent, pair));
    return arrow::RecordBatch::Make(batch->schema(), batch->num_rows(), std::move(columns));
}

void ColumnWidener::find_split(const arrow::RecordBatch& batch, columns::Evidence& found) const {
    for (const columns::Widening& pair : widenings_.pairs) {
        const arrow::ArrayDataVector* columns = &batch.column_data();
        for (const size_t index : pair.parent)
            columns = &inner_arrays(*(*columns)[index]);
        const arrow::ArrayData& narrow = *(*columns)[pair.narrow_index];
        const arrow::ArrayData& wide = *(*columns)[pair.wide_index];
        for (int64_t row = 0; row < std::min(narrow.length, wide.length); ++row) {
            if (!lacks_value(narrow, row, wide, row)) continue;
            found.note(columns::Sign::Split, pair.prefix + pair.narrow->name, 0);
            break;
        }
    }
}

}  // namespace millrace::worker
