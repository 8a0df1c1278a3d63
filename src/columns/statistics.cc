// src/columns/statistics.cc: the bounds of a file's columns, by which readers skip files.
#include "millrace/columns/statistics.h"

#include "columns/field_ids.h"
#include "columns/scalars.h"
#include "millrace/base/dates.h"
#include "millrace/base/utf8.h"
#include "millrace/columns/value.h"

namespace millrace::columns {
namespace {

/// As JSON, or "" if readers could not parse it. Timestamps are exact, and always have six
/// decimals.
std::string bound_text(Kind kind, int64_t value) {
    if (kind == Kind::Date)
        return value < kFirstDay || value > kLastDay ? "" : '"' + date_text(value) + '"';
    if (kind != Kind::Timestamp) return std::to_string(value);
    if (value < kFirstMicros || value > kLastMicros) return "";
    std::string text = timestamp_text(value);
    if (value % 1000 == 0) text.insert(text.size() - 1, "000");
    return '"' + text + '"';
}

/// As JSON, or "" if there is none. The last character of an upper bound that is cut is raised.
std::string string_bound(std::string_view value, bool upper) {
    constexpr char32_t kLastCharacter = 0x10FFFF;
    std::u32string kept;
    std::string_view rest = value;
    while (!rest.empty() && kept.size() < kBoundCharactersMax)
        kept += take_character(rest);
    if (!is_utf8(value.substr(0, value.size() - rest.size()))) return "";
    if (upper && !rest.empty()) {
        while (kept.ends_with(kLastCharacter))
            kept.pop_back();
        if (kept.empty()) return "";
        kept.back() = kept.back() == 0xD7FF ? 0xE000 : kept.back() + 1;  // no surrogate
    }
    std::string text;
    for (const char32_t code : kept)
        append_character(text, code);
    std::string json;
    append_json_string(json, text);
    return json;
}

template <class Number>
void observe_numbers(const Column& column, size_t rows, Bounds& bounds) {
    for (size_t row = 0; row < rows; ++row) {
        if (column.valid(row))
            bounds.observe(column.values.at<Number>(row));
        else
            ++bounds.nulls;
    }
}

void observe_strings(const Column& column, size_t rows, Bounds& bounds) {
    const auto* const bytes = reinterpret_cast<const char*>(column.values.data());
    for (size_t row = 0; row < rows; ++row) {
        const int32_t begin = column.offsets.at<int32_t>(row);
        const auto size = static_cast<size_t>(column.offsets.at<int32_t>(row + 1) - begin);
        if (column.valid(row))
            bounds.observe_text({bytes + begin, size});
        else
            ++bounds.nulls;
    }
}

void append_statistic(std::string& members, const std::string& name, const std::string& json) {
    if (json.empty()) return;
    if (!members.empty()) members += ',';
    append_json_string(members, name);
    members.append(":").append(json);
}

}  // namespace

bool has_bounds(Kind kind) {
    return (kind >= Kind::Byte && kind <= Kind::Long) || kind == Kind::Date ||
           kind == Kind::Timestamp || kind == Kind::String;
}

void Bounds::observe_text(std::string_view value) {
    constexpr size_t kCharacterBytesMax = 4;
    value = value.substr(0, kBoundCharactersMax * kCharacterBytesMax + 1);
    if (!has_text || value < min_text) min_text = value;
    if (!has_text || value > max_text) max_text = value;
    has_text = true;
}

Statistics::Statistics(const Schema& schema) {
    for (size_t i = 0; i < schema.fields.size(); ++i) {
        const Field& field = schema.fields[i];
        if (bounds.size() >= kBoundedColumnsMax && field.id != schema.bounded_id) continue;
        if (!has_bounds(field.type.kind) || (is_fixed(field) && field.id == kValueOrExtraId))
            continue;
        Bounds& added = bounds.emplace_back();
        added.column = i;
        added.name = field.name;
        added.kind = field.type.kind;
    }
}

void Statistics::add(const Batch& batch) {
    rows += batch.rows;
    for (Bounds& one : bounds) {
        const Column& column = batch.columns[one.column];
        switch (one.kind) {
            case Kind::String: observe_strings(column, batch.rows, one); break;
            case Kind::Byte: observe_numbers<int8_t>(column, batch.rows, one); break;
            case Kind::Short: observe_numbers<int16_t>(column, batch.rows, one); break;
            case Kind::Integer:
            case Kind::Date: observe_numbers<int32_t>(column, batch.rows, one); break;
            default: observe_numbers<int64_t>(column, batch.rows, one);
        }
    }
}

std::string Statistics::to_json() const {
    std::string lower;
    std::string upper;
    std::string nulls;
    for (const Bounds& one : bounds) {
        append_statistic(nulls, one.name, std::to_string(one.nulls));
        if (one.min > one.max && !one.has_text) continue;
        const std::string min =
            one.has_text ? string_bound(one.min_text, false) : bound_text(one.kind, one.min);
        const std::string max =
            one.has_text ? string_bound(one.max_text, true) : bound_text(one.kind, one.max);
        if (min.empty() || max.empty()) continue;
        append_statistic(lower, one.name, min);
        append_statistic(upper, one.name, max);
    }
    return R"({"numRecords":)" + std::to_string(rows) + R"(,"minValues":{)" + lower +
           R"(},"maxValues":{)" + upper + R"(},"nullCount":{)" + nulls + "}" +
           (has_large_rows ? std::string(",\"") + kLargeRowsStatistic + "\":true}" : "}");
}

}  // namespace millrace::columns
