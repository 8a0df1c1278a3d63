// tests/unit/schema/schema_kit.h: schemas, payloads and results as short texts.
#pragma once

#include <gtest/gtest.h>

#include <string>
#include <vector>

#include "millrace/base/varint.h"
#include "millrace/columns/value.h"
#include "millrace/schema/answerer.h"

namespace millrace::schema {

inline std::unique_ptr<Schema> parsed(const SchemaSource& source) {
    auto schema = parse_schema(source);
    EXPECT_TRUE(schema.ok()) << schema.status().message() << " in " << source.text;
    return std::move(*schema);
}

/// Why a registry refuses it.
inline std::string refusal_of(const SchemaSource& source) {
    worker_link::SchemaQuestion question;
    question.schema = source;
    return Answerer().answer(question).error;
}

/// The first reason, or "".
inline std::string obstacle(const SchemaSource& reader, const SchemaSource& writer) {
    const std::vector<std::string> reasons = parsed(reader)->cannot_read(*parsed(writer));
    return reasons.empty() ? "" : reasons.front();
}

inline std::string spelled(const columns::Type& type) {
    if (!type.nested()) return columns::type_name(type);
    if (type.kind != columns::Kind::Struct) {
        return (type.kind == columns::Kind::Map ? "map " : "array ") +
               spelled(type.children.back().type);
    }
    std::string text;
    for (const columns::Field& field : type.children)
        text.append(text.empty() ? "" : ", ")
            .append(field.source + " ")
            .append(spelled(field.type));
    return "{" + text + "}";
}

inline std::string columns_of(const SchemaSource& source) {
    return spelled((*parsed(source)->decoder({}))->type());
}

/// What a table gets, or the error.
inline std::string row_of(const SchemaSource& source, const std::string& payload) {
    columns::Value value;
    const Status status = (*parsed(source)->decoder({}))->decode(payload, value);
    return status.ok() ? value.to_json() : status.message();
}

/// What `consume` shows, or the error.
inline std::string shown(const SchemaSource& source, const std::string& payload) {
    const auto json = (*parsed(source)->decoder({}))->json(payload);
    return json.ok() ? *json : json.status().message();
}

inline std::string varint(uint64_t number) {
    uint8_t bytes[kVarlongBytesMax];
    return {bytes, write_unsigned_varlong(bytes, number)};
}

inline testing::AssertionResult says(const std::string& text, const std::string& part) {
    if (part.empty() ? text.empty() : text.find(part) != std::string::npos)
        return testing::AssertionSuccess();
    return testing::AssertionFailure() << '"' << text << "\" instead of \"" << part << '"';
}

}  // namespace millrace::schema
