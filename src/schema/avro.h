// src/schema/avro.h: an Avro schema as a graph of types. Source: the Avro specification, 1.12.
#pragma once

#include <array>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "millrace/columns/logical.h"
#include "schema/formats.h"
#include "schema/json_nodes.h"

namespace millrace::schema {

enum class AvroKind : uint8_t {
    Null,
    Boolean,
    Int,
    Long,
    Float,
    Double,
    Bytes,
    String,  // the last primitive
    Array,
    Map,
    Union,
    Record,  // the first named one
    Enum,
    Fixed,
};

inline constexpr std::array<std::string_view, 14> kAvroKindNames = {
    "null",   "boolean", "int", "long",  "float",  "double", "bytes",
    "string", "array",   "map", "union", "record", "enum",   "fixed"};

/// Logical types that change a column. An invalid one is ignored, as the specification demands.
enum class AvroLogical : uint8_t { None, Decimal, Uuid, Date, Timestamp };

struct AvroType;

/// A record's field, or a union's branch with the name of its column.
struct AvroField {
    std::string_view name;
    const AvroType* type = nullptr;
    const Node* json = nullptr;  // of a record's field
};

struct AvroType {
    AvroKind kind = AvroKind::Null;
    AvroLogical logical = AvroLogical::None;
    size_t index = 0;            // among the types of the schema
    bool referenced = false;     // defined by a reference
    const Node* json = nullptr;  // the object that defines it, if any
    std::string full_name;       // for a type without a name, that of its kind
    std::vector<AvroField> fields;
    const AvroType* items = nullptr;  // of an array or a map
    std::vector<std::string_view> symbols;
    size_t size = 0;  // of a fixed; of a union, the number of branches other than null
    int precision = 0;
    int scale = 0;
    int64_t ticks = 0;         // of a timestamp, in a second
    columns::Logical meaning;  // in a table; also by the names of Kafka Connect

    bool named() const { return kind >= AvroKind::Record; }
    std::string_view name() const {
        return std::string_view(full_name).substr(full_name.rfind('.') + 1);
    }
    std::string_view space() const {
        const size_t dot = full_name.rfind('.');
        return std::string_view(full_name).substr(0, dot == std::string::npos ? 0 : dot);
    }
};

/// `name` with its namespace, if it stands in namespace `space`.
std::string avro_full_name(std::string_view name, std::string_view space);
/// In the member order of Avro's Java library, which other registries store.
std::string avro_text(const AvroType& root, bool sorted);
/// What Avro's libraries refuse in this one type: malformed names, and defaults of another type.
std::string avro_objection(const AvroType& type);
std::vector<std::string> avro_cannot_read(const AvroType& reader, const AvroType& writer);
/// `json` is a value as Decoder::json() prints it, or in Avro's JSON encoding.
Result<std::string> avro_encode(const AvroType& root, const Node& json);
/// `types` is above the index of every type.
std::unique_ptr<Decoder> make_avro_decoder(const AvroType& root, size_t types);

}  // namespace millrace::schema
