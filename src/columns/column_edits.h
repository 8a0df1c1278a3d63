// src/columns/column_edits.h: appends values to a Column and takes them back.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string_view>

#include "millrace/columns/batch.h"
#include "millrace/columns/schema.h"

namespace millrace::columns {

[[gnu::always_inline]] inline void push_bit(ColumnBuffer& bits, size_t index, bool set) {
    if (index % 8 == 0) return bits.push<uint8_t>(set ? 1 : 0);
    uint8_t& byte = bits.data()[index / 8];
    const unsigned bit = 1U << (index % 8);
    byte = static_cast<uint8_t>((byte & (bit - 1)) | (set ? bit : 0));
}

/// Ends a value whose contents are in place. A struct needs nothing else.
[[gnu::always_inline]] inline void end_value(Column& column, bool valid = true) {
    push_bit(column.validity, column.length++, valid);
}

template <class T>
[[gnu::always_inline]] inline void push_number(Column& column, T value) {
    column.values.push(value);
    end_value(column);
}

inline void push_bytes(Column& column, std::string_view bytes) {
    column.values.append(bytes.data(), bytes.size());
    column.offsets.push(static_cast<int32_t>(column.values.size()));
    end_value(column);
}

/// Ends an array or a map whose entries have been appended to the children.
inline void end_entries(Column& column, bool valid = true) {
    column.offsets.push(static_cast<int32_t>(column.children[0].length));
    end_value(column, valid);
}

void push_null(Column& column, const Type& type);
/// Keeps the first `length` values. Also removes a value that was begun and not ended.
void truncate_column(Column& column, const Type& type, size_t length);
/// Makes the batch empty, with these columns. References to columns stay valid if they are the
/// same as before.
void reset_batch(Batch& batch, const Schema& schema);
/// REQUIRES: an integer, date or timestamp column.
int64_t integer_at(const Column& column, Kind kind, size_t index);

}  // namespace millrace::columns
