// src/columns/batch.cc: the buffers of each type of column.
#include "millrace/columns/batch.h"

#include <algorithm>
#include <utility>

#include "columns/column_edits.h"

namespace millrace::columns {
namespace {

constexpr size_t kBufferBytesMin = 64;
constexpr size_t kBufferBytesAlwaysKept = 4096;

/// Bytes of each value, or 0 if the values are bits or have no fixed size.
size_t value_width(Kind kind) {
    switch (kind) {
        case Kind::Byte: return 1;
        case Kind::Short: return 2;
        case Kind::Integer:
        case Kind::Float:
        case Kind::Date: return 4;
        case Kind::Long:
        case Kind::Double:
        case Kind::Timestamp: return 8;
        case Kind::Decimal: return 16;
        default: return 0;
    }
}

bool has_offsets(Kind kind) {
    return kind == Kind::String || kind == Kind::Binary || kind == Kind::Array || kind == Kind::Map;
}

void reset_columns(std::vector<Column>& columns, const std::vector<Field>& fields) {
    columns.resize(fields.size());
    for (size_t i = 0; i < fields.size(); ++i) {
        Column& column = columns[i];
        column.length = 0;
        column.validity.clear();
        column.offsets.clear();
        column.values.clear();
        if (has_offsets(fields[i].type.kind)) column.offsets.push<int32_t>(0);
        reset_columns(column.children, fields[i].type.children);
    }
}

}  // namespace

void ColumnBuffer::grow(size_t count) {
    capacity_ = std::max({size_ + count, capacity_ * 2, kBufferBytesMin});
    auto larger = std::make_unique_for_overwrite<uint8_t[]>(capacity_);
    if (size_ > 0) std::memcpy(larger.get(), data_.get(), size_);
    data_ = std::move(larger);
}

void ColumnBuffer::clear() {
    if (capacity_ > kBufferBytesAlwaysKept && capacity_ / 4 > size_) {
        data_.reset();
        capacity_ = 0;
    }
    size_ = 0;
}

void push_null(Column& column, const Type& type) {
    static constexpr uint8_t kZeros[16] = {};
    switch (type.kind) {
        case Kind::Array:
        case Kind::Map: return end_entries(column, false);
        case Kind::Boolean: push_bit(column.values, column.length, false); break;
        case Kind::Long:
        case Kind::Double:
        case Kind::Timestamp: column.values.push<int64_t>(0); break;
        case Kind::String:
        case Kind::Binary: column.offsets.push(static_cast<int32_t>(column.values.size())); break;
        case Kind::Struct:
            for (size_t i = 0; i < type.children.size(); ++i)
                push_null(column.children[i], type.children[i].type);
            break;
        default: column.values.append(kZeros, value_width(type.kind));
    }
    end_value(column, false);
}

void truncate_column(Column& column, const Type& type, size_t length) {
    column.length = length;
    column.validity.truncate((length + 7) / 8);
    size_t inner = length;
    if (has_offsets(type.kind)) {
        column.offsets.truncate((length + 1) * sizeof(int32_t));
        inner = static_cast<size_t>(column.offsets.at<int32_t>(length));
        if (!type.nested()) column.values.truncate(inner);
    } else {
        column.values.truncate(type.kind == Kind::Boolean ? (length + 7) / 8
                                                          : length * value_width(type.kind));
    }
    for (size_t i = 0; i < type.children.size(); ++i)
        truncate_column(column.children[i], type.children[i].type, inner);
}

void reset_batch(Batch& batch, const Schema& schema) {
    reset_columns(batch.columns, schema.fields);
    batch.rows = 0;
    batch.bytes = 0;
}

int64_t integer_at(const Column& column, Kind kind, size_t index) {
    switch (value_width(kind)) {
        case 1: return int64_t{column.values.at<uint8_t>(index) ^ 0x80} - 0x80;
        case 2: return column.values.at<int16_t>(index);
        case 4: return column.values.at<int32_t>(index);
        default: return column.values.at<int64_t>(index);
    }
}

}  // namespace millrace::columns
