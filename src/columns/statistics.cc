// src/columns/statistics.cc: the bounds of a file's columns, by which readers skip files.
#include "millrace/columns/statistics.h"

#include "columns/column_edits.h"
#include "columns/scalars.h"
#include "millrace/base/dates.h"
#include "millrace/columns/value.h"

namespace millrace::columns {
namespace {

bool has_bounds(Kind kind) {
    return (kind >= Kind::Byte && kind <= Kind::Long) || kind == Kind::Date ||
           kind == Kind::Timestamp;
}

/// As JSON, or "" if readers could not parse it. Timestamps are rounded outwards to milliseconds.
std::string bound_text(Kind kind, int64_t value, bool upper) {
    if (kind == Kind::Date)
        return value < kFirstDay || value > kLastDay ? "" : '"' + date_text(value) + '"';
    if (kind != Kind::Timestamp) return std::to_string(value);
    if (value < kFirstMicros || value > kLastMicros) return "";
    const int64_t below = (value - kFirstMicros) % 1000;
    value += upper && below > 0 ? 1000 - below : -below;
    return value > kLastMicros ? "" : '"' + timestamp_text(value) + '"';
}

void append_statistic(std::string& members, const std::string& name, const std::string& json) {
    if (json.empty()) return;
    if (!members.empty()) members += ',';
    append_json_string(members, name);
    members.append(":").append(json);
}

}  // namespace

Statistics::Statistics(const Schema& schema) {
    for (size_t i = 0; i < schema.fields.size() && bounds.size() < kBoundedColumnsMax; ++i) {
        const Field& field = schema.fields[i];
        if (has_bounds(field.type.kind))
            bounds.push_back({.column = i, .name = field.name, .kind = field.type.kind});
    }
}

void Statistics::add(const Batch& batch) {
    rows += batch.rows;
    for (Bounds& one : bounds) {
        const Column& column = batch.columns[one.column];
        for (size_t row = 0; row < batch.rows; ++row) {
            if (column.valid(row))
                one.observe(integer_at(column, one.kind, row));
            else
                ++one.nulls;
        }
    }
}

std::string Statistics::to_json() const {
    std::string lower;
    std::string upper;
    std::string nulls;
    for (const Bounds& one : bounds) {
        append_statistic(nulls, one.name, std::to_string(one.nulls));
        if (one.min > one.max) continue;
        append_statistic(lower, one.name, bound_text(one.kind, one.min, false));
        append_statistic(upper, one.name, bound_text(one.kind, one.max, true));
    }
    return R"({"numRecords":)" + std::to_string(rows) + R"(,"minValues":{)" + lower +
           R"(},"maxValues":{)" + upper + R"(},"nullCount":{)" + nulls + "}}";
}

}  // namespace millrace::columns
