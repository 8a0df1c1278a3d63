// src/worker/parquet_marks.cc: finds marks in cells and in kafka_extra.
#include "worker/parquet_marks.h"

#include <arrow/array/array_nested.h>

#include <algorithm>
#include <set>

#include "millrace/columns/keyed.h"
#include "millrace/columns/unchanged.h"

namespace millrace::worker {
namespace {

bool can_hold_mark(const columns::Type& type) {
    using columns::Kind;
    const bool is_array = type.kind == Kind::Array;
    const Kind kind = is_array ? type.children[0].type.kind : type.kind;
    return kind == Kind::String || kind == Kind::Binary ||
           (is_array && (kind == Kind::Integer || kind == Kind::Long));
}

template <class Number>
bool has_mark_numbers(const arrow::ArraySpan& elements, int32_t first) {
    return std::ranges::equal(
        std::span(elements.GetValues<Number>(1) + first, columns::kUnchangedMark.size()),
        columns::kUnchangedMark);
}

/// Release 1.0.0 also left the mark of an array of integers in its column.
bool is_mark_cell(const arrow::ArraySpan& cells, int64_t row) {
    const auto* const offsets = cells.GetValues<int32_t>(1) + row;
    const auto size = static_cast<size_t>(offsets[1] - offsets[0]);
    if (cells.child_data.empty())
        return size >= columns::kUnchangedMark.size() && columns::is_mark_text(text_in(cells, row));
    if (!cells.IsValid(row)) return false;
    const arrow::ArraySpan& elements = cells.child_data[0];
    if (!arrow::is_integer(elements.type->id()))
        return size == 1 && columns::is_mark_text(text_in(elements, offsets[0]));
    return size == columns::kUnchangedMark.size() &&
           (elements.type->id() == arrow::Type::INT32
                ? has_mark_numbers<int32_t>(elements, offsets[0])
                : has_mark_numbers<int64_t>(elements, offsets[0]));
}

bool has_mark_cell(const arrow::ArrayData& data) {
    const arrow::ArraySpan cells(data);
    for (int64_t row = 0; row < cells.length; ++row)
        if (is_mark_cell(cells, row)) return true;
    return false;
}

const RowRef& row_with_cell(const MixedRow& row, int column) {
    const auto other = std::ranges::find(row.cells, column, &std::pair<int, RowRef>::first);
    return other == row.cells.end() ? row.row : other->second;
}

}  // namespace

MarkedFields::MarkedFields(const columns::Schema& schema) : widener_(schema) {
    for (int i = 0; i < std::ssize(schema.fields); ++i) {
        const columns::Field& field = schema.fields[static_cast<size_t>(i)];
        if (field.id == columns::kValueOrExtraId && field.type.kind == columns::Kind::String)
            extra_ = i;
        if (field.id <= columns::kOpId || extra_ < 0) continue;
        columns_[field.source].push_back(i);
        if (can_hold_mark(field.type)) markable_.push_back({i, field.source});
        if (field.source == "after" && field.type.kind == columns::Kind::Struct) {
            after_ = &field.type;
            after_column_ = i;
        }
    }
}

MixedRow MarkedFields::merged(const MixedRow& previous, const RowRef& change,
                              int64_t& unavailable) const {
    MixedRow next{change};
    std::vector<std::string> marked;
    std::vector<int> marked_columns;
    for (const Markable& one : markable_) {
        if (!is_mark_cell(change.chunk->column(one.column), change.row)) continue;
        marked.emplace_back(one.field);
        marked_columns.push_back(one.column);
    }
    if (marked.empty() && !change.chunk->has(extra_, change.row)) [[likely]]
        return next;

    columns::ExtraMembers extra = columns::extra_members(change.chunk->text(extra_, change.row));
    for (const auto& [field, json] : extra)
        if (columns::is_mark_json(json)) marked.push_back(field);
    if (marked.empty()) return next;
    columns::ExtraMembers earlier;
    if (previous.row)
        earlier = columns::extra_members(
            previous.text ? *previous.text : previous.row.chunk->text(extra_, previous.row.row));
    static const std::vector<int> no_columns;
    for (const std::string& field : std::set(marked.begin(), marked.end())) {
        const auto found = columns_.find(field);
        const std::vector<int>& own = found == columns_.end() ? no_columns : found->second;
        const auto has_cell = [&](int column) {
            const RowRef& row = row_with_cell(previous, column);
            return row && row.chunk->has(column, row.row);
        };
        // An unchanged large value is never null. The field may have had another name.
        if (!earlier.contains(field) && std::ranges::none_of(own, has_cell)) {
            ++unavailable;
            continue;
        }
        for (const int column : own) {
            // The source has converted the value to this column's type, and has not sent it.
            if (std::ranges::count(marked_columns, column) > 0 && !has_cell(column) &&
                !earlier.contains(field)) {
                ++unavailable;
                continue;
            }
            next.cells.emplace_back(column, row_with_cell(previous, column));
        }
        extra.erase(field);
        extra.insert(earlier.extract(field));
    }
    next.text_column = extra_;
    next.text = columns::extra_text(extra);
    return next;
}

void MarkedFields::find_flaws(const arrow::RecordBatch& batch, columns::Evidence& flaws) const {
    using columns::Sign;
    widener_.find_split(batch, flaws);
    for (const Markable& one : markable_)
        if (has_mark_cell(*batch.column_data(one.column)))
            flaws.note(Sign::Unavailable, one.field, 0);
    if (after_ != nullptr) {
        const auto& event = static_cast<const arrow::StructArray&>(*batch.column(after_column_));
        for (int i = 0; i < event.num_fields(); ++i) {
            const columns::Field& field = after_->children[static_cast<size_t>(i)];
            if (can_hold_mark(field.type) && has_mark_cell(*event.field(i)->data()))
                flaws.note(Sign::Unavailable, "after." + field.source, 0);
        }
    }
    if (extra_ < 0 || batch.column_data(extra_)->GetNullCount() == batch.num_rows()) return;
    const arrow::ArraySpan cells(*batch.column_data(extra_));
    std::string_view last;
    for (int64_t row = 0; row < cells.length; ++row) {
        const std::string_view text = text_in(cells, row);
        if (text.empty() || std::exchange(last, text) == text) continue;
        for (const auto& [field, json] : columns::extra_members(text)) {
            flaws.note(columns::is_mark_json(json)            ? Sign::Unavailable
                       : columns::has_only_empty_values(json) ? Sign::Empty
                                                              : Sign::Misfit,
                       field, 0);
        }
    }
}

}  // namespace millrace::worker
