// src/schema/json_schema.h: a JSON Schema of any draft from 4 to 2020-12, with its $refs resolved.
#pragma once

#include <array>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "schema/formats.h"
#include "schema/json_nodes.h"

namespace millrace::schema {

struct JsonSchemaGraph {
    const Node* root = nullptr;
    std::map<const Node*, const Node*> targets;  // by the object that has the $ref

    /// Null if `schema` has no $ref, or its target is unknown.
    const Node* target(const Node* schema) const {
        const auto found = targets.find(schema);
        return found == targets.end() ? nullptr : found->second;
    }
};

/// Every value is of exactly one. The type "number" is Integer and Fraction.
enum class JsonKind : uint8_t { Null, Boolean, Integer, Fraction, String, Array, Object };
inline constexpr std::array<std::string_view, 7> kJsonKindNames = {
    "null", "boolean", "integer", "number", "string", "array", "object"};

constexpr unsigned kind_bit(JsonKind kind) { return 1U << static_cast<unsigned>(kind); }
JsonKind kind_of_value(const Node* value);
/// The kinds that the schema's own "type", "enum" and "const" allow, as bits.
unsigned allowed_kinds(const Node* schema);

std::vector<std::string> json_schema_cannot_read(const JsonSchemaGraph& reader,
                                                 const JsonSchemaGraph& writer);
std::unique_ptr<Decoder> make_json_schema_decoder(const JsonSchemaGraph& graph);

}  // namespace millrace::schema
