// include/millrace/columns/grouping.h: table.partition.by, which says what rows share a file.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "millrace/base/result.h"
#include "millrace/columns/schema.h"

namespace millrace::columns {

struct Grouping {
    enum class Unit : uint8_t { Value, Day, Hour };
    std::string column;  // empty: rows are not grouped
    Unit unit = Unit::Value;

    explicit operator bool() const { return !column.empty(); }
    /// Null if the schema has no such column. If it does not suit, a further column of its field
    /// may.
    const Field* field_in(const Schema& schema) const;
    bool suits(Kind kind) const;
    /// The group of an integer, a date or a timestamp. REQUIRES: its kind suits.
    int64_t group_of(Kind kind, int64_t value) const;
    /// The schema, whose files have bounds for the column.
    Schema bounded(Schema schema) const;
};

/// "", "COLUMN", "day(COLUMN)" or "hour(COLUMN)". InvalidInput.
Result<Grouping> parse_grouping(std::string_view text);
/// The controller has checked the text. Rows are not grouped by one that a later release took.
Grouping stored_grouping(std::string_view text);

}  // namespace millrace::columns
