// src/columns/inference.h: finds the types of JSON values that fit no column yet.
#pragma once

#include <cstddef>
#include <cstdint>
#include <span>
#include <vector>

#include "millrace/columns/rows.h"
#include "millrace/columns/schema.h"
#include "millrace/columns/value.h"

namespace millrace::columns {

/// Of keys with equal text, keeps the last. The order stays that of the document.
void keep_last_keys(std::vector<const Node*>& keys);
/// The keys of an object that count. A key's value is the node after it.
std::vector<const Node*> last_keys(const Node& object);

enum class Content : uint8_t {
    Empty,         // only nulls, {} and []
    BeyondLimits,  // every other value lies too deep, or under too long a name
    Typed,         // it could have a column
};
/// `level` is that of the column which the member would have.
Content value_content(const Node& value, size_t level);
Content member_content(const Node& key, size_t level);

/// The fields to add to the schema for these records. Values that are not JSON objects are skipped.
/// A declared field gets no column of another type.
std::vector<Field> infer_columns(const Schema& schema, const std::vector<Field>& declared,
                                 std::span<const Record> records, Mode mode);

}  // namespace millrace::columns
