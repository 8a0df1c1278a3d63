// include/millrace/columns/schema.h: the columns of a table, their ids, and how columns are added.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "millrace/base/result.h"

namespace millrace::columns {

/// No column is added beyond these. A top-level column is at level 1; a struct's members, an
/// array's element and a map's value are one level further down. The fixed columns do not count.
inline constexpr size_t kLeafColumnsMax = 2000;
inline constexpr size_t kLevelsMax = 16;
inline constexpr size_t kSourceNameBytesMax = 1024;
inline constexpr int kDecimalDigitsMax = 38;

/// Ids of the fixed columns. 7 to 9 lie inside kafka_headers.
inline constexpr int32_t kPartitionId = 1;
inline constexpr int32_t kOffsetId = 2;
inline constexpr int32_t kTimestampId = 3;
inline constexpr int32_t kKeyId = 4;
inline constexpr int32_t kKeyBytesId = 5;
inline constexpr int32_t kHeadersId = 6;
inline constexpr int32_t kValueOrExtraId = 10;  // value, or kafka_extra
inline constexpr int32_t kErrorId = 11;         // dead letters only

/// The source of the column kafka_key_fields. No Avro or Protobuf field can have this name.
inline constexpr std::string_view kKeySource = "millrace:key";

enum class Format : uint8_t { Raw, Json, Registry };
/// "raw", "json", "registry".
std::optional<Format> parse_format(std::string_view name);

/// Delta's types. Byte, Short, Integer and Float come only from table.schema and other writers.
enum class Kind : uint8_t {
    Boolean,
    Byte,
    Short,
    Integer,
    Long,
    Float,
    Double,
    Decimal,
    String,
    Binary,
    Date,       // days since 1970
    Timestamp,  // microseconds since 1970, UTC
    Struct,
    Array,
    Map,
};

/// What a column holds, beyond its type.
enum class Form : uint8_t {
    Unknown,  // declared, or made by an older release or another writer
    Plain,    // a date, timestamp or decimal is not parsed from text or counted from a number
    /// A string has JSON text. A struct has a member for each branch of a union. A boolean is true
    /// for a record or message, which had no fields when the column was added.
    Wrapped,
    Digits,  // a string has a decimal that no decimal column can hold
    /// An integer is a time of day in this unit. In table.schema, the records count a timestamp so.
    Millis,
    Micros,
    Nanos,
};
/// 3, 6 or 9 for a unit, and otherwise 0.
constexpr int unit_digits(Form form) {
    return form < Form::Millis ? 0 : 3 * (static_cast<int>(form) - static_cast<int>(Form::Digits));
}
/// The coarsest unit that has so many decimals of a second.
constexpr Form unit_form(int digits) {
    return digits <= 3 ? Form::Millis : digits <= 6 ? Form::Micros : Form::Nanos;
}

struct Field;

struct Type {
    Kind kind = Kind::String;
    uint8_t precision = 0;  // Decimal
    uint8_t scale = 0;
    Form form = Form::Unknown;
    /// Struct: its members. Array: "element". Map: "key" and "value". All have ids in a Schema.
    std::vector<Field> children;
    /// What a record's schema calls the type, where several share this column type. No table stores
    /// it, and == ignores it.
    std::string source_name{};

    static Type of(Kind kind);
    static Type decimal(int precision, int scale);
    static Type struct_of(std::vector<Field> members);
    static Type array_of(Type element);
    static Type map_of(Type value);  // the keys are strings
    static Type wrapped(Type type);
    /// Below all arrays and maps.
    Type& innermost();
    const Type& innermost() const;
    bool nested() const { return kind >= Kind::Struct; }
    bool operator==(const Type& other) const;
};

/// Every field is nullable, except a map's key.
struct Field {
    std::string name;    // in the table
    std::string source;  // in the records
    Type type;
    int32_t id = 0;  // 0: not in a table yet
    /// Metadata of other writers, as members of a JSON object without the braces.
    std::string other_metadata;

    /// A field to ask add_columns for.
    static Field wanted(std::string source, Type type);
    bool operator==(const Field& other) const = default;
};

struct Schema {
    std::vector<Field> fields;
    int32_t last_id = 0;  // millrace.lastColumnId
    /// A column that has statistics even if it is not among the first. It is not stored.
    int32_t bounded_id = 0;
    /// table.mode=upsert decodes keys and unwraps Kafka Connect's records. Tables of release 1.0.0
    /// do not. The property millrace.format stores it.
    bool is_decoding = false;
    bool operator==(const Schema& other) const = default;
};

/// The fixed columns, with which a table begins.
Schema initial_schema(Format format);
Schema dead_letter_schema();

/// Adds those of `wanted` that the schema lacks, also inside structs, and gives them names and ids.
/// Fields are matched by source. A column keeps its type, so a field whose columns cannot hold the
/// wanted type gets another one. An integer of an older release takes the unit of a time of day.
/// Fields beyond the limits, and structs without members, are left out. Returns whether the schema
/// changed. After a lost race, call it again on the winner's schema.
bool add_columns(Schema& schema, const std::vector<Field>& wanted);

/// Unsupported, naming the column, unless `found` has each column of `expected` with its id and
/// type. `expected` is the initial schema, or an earlier one of the same table.
Status check_columns(const Schema& expected, const Schema& found);

/// Delta's schemaString.
std::string to_schema_string(const Schema& schema);

/// Fields without an id, which other writers added, get the ids after `last_id`. The result's
/// last_id is then higher than the argument, and the schema must be committed before it is used.
/// Corrupt: no schema. Unsupported: an unknown type, or a column that is NOT NULL, generated or
/// has an invariant.
Result<Schema> parse_schema_string(std::string_view text, int32_t last_id);

/// table.schema of format json: "price double, at timestamp, tags array<string>". InvalidInput.
Result<std::vector<Field>> parse_declared(std::string_view text);

/// "long", "decimal(20,0)", "array<struct<a:long>>". Delta's name for a type that is not nested.
std::string type_name(const Type& type);

}  // namespace millrace::columns
