// src/columns/field_ids.h: which ids a field takes, and which fields are fixed.
#pragma once

#include <cstddef>
#include <cstdint>

#include "millrace/columns/keyed.h"
#include "millrace/columns/schema.h"

namespace millrace::columns {

/// Both for a top-level field of a table of records. A record's field with the source of kafka_op
/// gets another name.
inline bool is_op(const Field& field) {
    return field.id == kOpId && field.source == kOpSource && field.name == kOpColumn;
}
inline bool is_fixed(const Field& field) {
    return (field.id > 0 && field.id <= kValueOrExtraId) || is_op(field);
}
/// The same for a table of current rows too.
inline bool holds_values(const Field& field) {
    return !is_fixed(field) && (field.id != kOpId || field.name != kKeyTimestampColumn);
}

/// Gives the field this id, and the following ones to its elements, keys and values. Delta's schema
/// has no place for those. Members of structs are left alone. Returns the last id used.
int32_t number_field(Field& field, int32_t id);

/// Gives ids to the field, and to all fields inside it, that have none.
void number_new_fields(Field& field, int32_t& last_id);

size_t count_leaves(const Type& type);
/// How many more leaf columns the table may get.
size_t leaves_left(const Schema& schema);

}  // namespace millrace::columns
