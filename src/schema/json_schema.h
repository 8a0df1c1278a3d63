// src/schema/json_schema.h: a JSON Schema of any draft from 4 to 2020-12, with its $refs resolved.
#pragma once

#include <array>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "millrace/base/re2_pattern.h"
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

/// What a keyword's value is. Either: a schema or a list of them. Named: an object of schemas.
enum class KeywordShape : uint8_t { Schema, Schemas, Either, Named, Number, Text, List, Other };
KeywordShape keyword_shape(std::string_view keyword);

/// The schemas of an array's first elements, and last that of all others, which may be null.
std::vector<const Node*> item_schemas_of(const Node* schema);

/// Regular expressions of `pattern` and `patternProperties`, each compiled once.
class JsonPatterns {
  public:
    /// Nothing if RE2 does not support the pattern, or there are too many.
    std::optional<bool> is_found(std::string_view pattern, std::string_view text);

  private:
    std::map<std::string, std::optional<Re2Pattern>, std::less<>> compiled_;
};

/// Whether two schemas are equal apart from annotations, also behind their $refs.
class JsonSameness {
  public:
    /// `steps` counts the work.
    JsonSameness(const JsonSchemaGraph& one, const JsonSchemaGraph& other, size_t& steps)
        : one_(one), other_(other), steps_(steps) {}
    bool holds(const Node* of_one, const Node* of_other);

  private:
    using Pair = std::pair<const Node*, const Node*>;
    /// False if they differ at this level. Otherwise `inner` has the schemas below it.
    bool split(const Pair& pair, std::vector<Pair>& inner);

    const JsonSchemaGraph& one_;
    const JsonSchemaGraph& other_;
    size_t& steps_;
    std::map<Pair, bool> known_;
};

Status validate_json(const JsonSchemaGraph& graph, JsonPatterns& patterns, const Node& value);
std::vector<std::string> json_schema_cannot_read(const JsonSchemaGraph& reader,
                                                 const JsonSchemaGraph& writer);
std::unique_ptr<Decoder> make_json_schema_decoder(const JsonSchemaGraph& graph);

}  // namespace millrace::schema
