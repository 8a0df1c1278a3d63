// tests/unit/columns/capture_kit.h: records in, rows out. Rows are read back from the buffers.
#pragma once

#include <gtest/gtest.h>

#include <nlohmann/json.hpp>
#include <string>
#include <utility>
#include <vector>

#include "columns/column_edits.h"
#include "columns/scalars.h"
#include "millrace/columns/rows.h"

namespace millrace::columns {

using Json = nlohmann::json;

/// By the names of the columns. Nulls are left out of objects.
inline Json cell(const Column& column, const Type& type, size_t index) {
    if (!column.valid(index)) return nullptr;
    const auto offset = [&](size_t i) {
        return static_cast<size_t>(column.offsets.at<int32_t>(i));
    };
    const auto child = [&](size_t which, size_t i) {
        return cell(column.children[which], type.children[which].type, i);
    };
    Json nested = type.kind == Kind::Array ? Json::array() : Json::object();
    switch (type.kind) {
        case Kind::Boolean: return (column.values.data()[index / 8] >> (index % 8) & 1) != 0;
        case Kind::Float: return column.values.at<float>(index);
        case Kind::Double: return column.values.at<double>(index);
        case Kind::Decimal: return decimal_text(column.values.at<Int128>(index), type.scale);
        case Kind::String:
        case Kind::Binary:
            return std::string(column.values.data() + offset(index),
                               column.values.data() + offset(index + 1));
        case Kind::Struct:
            for (size_t i = 0; i < type.children.size(); ++i)
                if (column.children[i].valid(index))
                    nested[type.children[i].name] = child(i, index);
            return nested;
        case Kind::Array:
            for (size_t i = offset(index); i < offset(index + 1); ++i)
                nested.push_back(child(0, i));
            return nested;
        case Kind::Map:
            for (size_t i = offset(index); i < offset(index + 1); ++i)
                nested[child(0, i).get<std::string>()] = child(1, i);
            return nested;
        default: return integer_at(column, type.kind, index);
    }
}

inline Record record_of(std::string_view value, int64_t offset = 0) {
    Record record;
    record.offset = offset;
    record.value = ByteView(value);
    return record;
}

/// The caller's loop of rows.h.
struct Capture {
    explicit Capture(RowOptions options)
        : schema(initial_schema(options.format)), builder(std::move(options), schema) {}
    explicit Capture(const char* declared = "")
        : Capture({Format::Json, *parse_declared(declared), nullptr}) {}

    void add_records(std::span<const Record> records) {
        while (!records.empty()) {
            const Added added = builder.add(records);
            records = records.subspan(added.taken);
            read(builder.rows(), schema, rows);
            read(builder.dead_letters(), dead_letter_schema(), dead_letters);
            builder.clear();
            ASSERT_NE(added.stop, Stop::Unavailable);
            if (added.stop != Stop::NeedsColumns) continue;
            ASSERT_TRUE(add_columns(schema, builder.wanted()));
            ++commits;
            builder.use_schema(schema);
        }
    }

    void add(const std::vector<std::string>& values) {
        std::vector<Record> records;
        records.reserve(values.size());
        for (const std::string& value : values)
            records.push_back(record_of(value));
        add_records(records);
    }

    static void read(const Batch& batch, const Schema& of, std::vector<Json>& to) {
        for (const Column& column : batch.columns)
            ASSERT_EQ(column.length, batch.rows);
        for (size_t row = 0; row < batch.rows; ++row) {
            Json& object = to.emplace_back(Json::object());
            for (size_t i = 0; i < of.fields.size(); ++i)
                if (batch.columns[i].valid(row))
                    object[of.fields[i].name] = cell(batch.columns[i], of.fields[i].type, row);
        }
    }

    /// A row's value columns, and kafka_extra parsed.
    Json fields(size_t row) const {
        Json object = rows.at(row);
        for (const char* fixed :
             {"kafka_partition", "kafka_offset", "kafka_timestamp", "kafka_headers"})
            object.erase(fixed);
        if (object.contains("kafka_extra"))
            object["kafka_extra"] = Json::parse(object["kafka_extra"].get<std::string>());
        return object;
    }

    std::string one(const std::string& value) {
        add({value});
        return fields(rows.size() - 1).dump();
    }

    std::string types() const {
        return type_name(Type::struct_of({schema.fields.begin() + 7, schema.fields.end()}));
    }

    Schema schema;
    RowBuilder builder;
    std::vector<Json> rows;
    std::vector<Json> dead_letters;
    int commits = 0;
};

/// The values that are not null, by their paths.
inline Json leaves_of(const Json& value, const std::string& path = "") {
    Json leaves = Json::object();
    if (!value.is_structured() && !value.is_null()) leaves[path] = value;
    if (!value.is_structured()) return leaves;
    for (const auto& item : value.items())
        leaves.update(leaves_of(item.value(), path + "/" + item.key()));
    return leaves;
}

}  // namespace millrace::columns
