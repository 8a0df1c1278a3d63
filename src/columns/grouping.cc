// src/columns/grouping.cc: parses table.partition.by, and maps values to their groups.
#include "millrace/columns/grouping.h"

#include <algorithm>

#include "millrace/base/text.h"
#include "millrace/columns/statistics.h"

namespace millrace::columns {

const Field* Grouping::field_in(const Schema& schema) const {
    const auto named = std::ranges::find_if(
        schema.fields, [this](const Field& one) { return same_but_case(one.name, column); });
    if (named == schema.fields.end()) return nullptr;
    if (suits(named->type.kind)) return &*named;
    const auto further = std::ranges::find_if(schema.fields, [&](const Field& one) {
        return one.source == named->source && suits(one.type.kind);
    });
    return further == schema.fields.end() ? &*named : &*further;
}

bool Grouping::suits(Kind kind) const {
    if (unit == Unit::Value) return has_bounds(kind) && kind != Kind::Timestamp;
    return kind == Kind::Timestamp || (kind == Kind::Date && unit == Unit::Day);
}

int64_t Grouping::group_of(Kind kind, int64_t value) const {
    constexpr int64_t kHourMicros = 3'600'000'000;
    if (kind != Kind::Timestamp) return value;
    const int64_t width = unit == Unit::Day ? 24 * kHourMicros : kHourMicros;
    return value / width - (value % width < 0 ? 1 : 0);
}

Schema Grouping::bounded(Schema schema) const {
    if (const Field* field = field_in(schema)) schema.bounded_id = field->id;
    return schema;
}

Result<Grouping> parse_grouping(std::string_view text) {
    Grouping grouping;
    text = trimmed(text);
    if (text.empty()) return grouping;
    if (const size_t open = text.find('('); open != std::string_view::npos && text.ends_with(')')) {
        const std::string function = lower_case(trimmed(text.substr(0, open)));
        if (function != "day" && function != "hour")
            return {Errc::InvalidInput, "its only functions are day and hour"};
        grouping.unit = function == "day" ? Grouping::Unit::Day : Grouping::Unit::Hour;
        text = trimmed(text.substr(open + 1, text.size() - open - 2));
    }
    const auto is_of_a_name = [](char c) {
        return c == '_' || is_digit(c) || ((c | 0x20) >= 'a' && (c | 0x20) <= 'z') ||
               (c & 0x80) != 0;
    };
    if (text.empty() || text.size() > kSourceNameBytesMax ||
        !std::ranges::all_of(text, is_of_a_name))
        return {Errc::InvalidInput,
                "it must name one top-level column, with letters, digits and _"};
    grouping.column = text;
    return grouping;
}

Grouping stored_grouping(std::string_view text) {
    const Result<Grouping> grouping = parse_grouping(text);
    return grouping.ok() ? *grouping : Grouping();
}

}  // namespace millrace::columns
