// include/millrace/worker_link/schema_messages.h: the questions that `millrace-table --schemas`
// answers, so that `millrace` links no schema parser.
//
// One frame carries one question. Each gets one frame as its answer, in the order of the questions.
// Only Decode and Encode depend on an earlier question. The others may be asked again of a new
// process.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "millrace/base/result.h"

namespace millrace::worker_link {

inline constexpr size_t kSchemaBytesMax = size_t{1} << 20;  // of one text
inline constexpr size_t kSchemaReferencesMax = 256;         // of one schema, with indirect ones
inline constexpr uint32_t kSchemaSlots = 64;                // schemas that stay loaded for Decode

enum class SchemaType : uint8_t { Avro, Protobuf, Json };

/// "AVRO", "PROTOBUF" or "JSON", as a registry spells them.
std::string_view schema_type_name(SchemaType type);
/// The reverse. The empty name is Avro.
std::optional<SchemaType> schema_type_named(std::string_view name);

struct ReferencedSchema {
    std::string name;  // of the reference: an Avro name, an import's path, or the target of a $ref
    std::string text;
    bool operator==(const ReferencedSchema&) const = default;
};

/// A schema with all that it refers to, also indirectly, in any order. A Protobuf text is a .proto
/// file, or a FileDescriptorProto in base64. google/protobuf/*.proto need no reference.
struct SchemaSource {
    SchemaType type = SchemaType::Avro;
    std::string text;
    std::vector<ReferencedSchema> references;
    bool operator==(const SchemaSource&) const = default;
};

struct SchemaQuestion {
    enum class Kind : uint8_t {
        Parse,    // is `schema` valid, and what are its canonical forms?
        Compare,  // may `schema` follow each of `earlier`?
        Load,     // keep `schema` in `slot`
        Decode,   // `payloads` as JSON, by the schema in `slot`
        Encode,   // `payloads` from JSON, by the schema in `slot`
    };
    Kind kind = Kind::Parse;
    SchemaSource schema;
    std::vector<SchemaSource> earlier;
    bool backward = false;              // Compare: `schema` must read the data of each earlier one
    bool forward = false;               // Compare: each earlier one must read the data of `schema`
    uint32_t slot = 0;                  // below kSchemaSlots
    std::vector<std::string> payloads;  // SchemaEnvelope::payload
    std::vector<int32_t> message_path;  // Decode, Protobuf: SchemaEnvelope::message_path
    std::string message;                // Encode, Protobuf: its name; empty: the first one
    bool operator==(const SchemaQuestion&) const = default;
};

struct DecodedPayload {
    bool ok = false;
    std::string text;  // JSON on one line, or encoded bytes, or what is wrong with the payload
    bool operator==(const DecodedPayload&) const = default;
};

struct SchemaAnswer {
    /// Why `schema` is invalid (a registry's 42201) or the question has no answer. Else empty.
    /// Parse gives the three texts even so if the schema is good enough to decode with.
    std::string error;
    /// Parse: the text to store and to serve. It is its own canonical form. It does not depend on
    /// white space, nor on whether a Protobuf schema came as text or in base64.
    std::string canonical;
    /// Parse: for `?normalize=true`. It does not depend on the order of JSON members either.
    std::string normalized;
    /// Parse, Protobuf: the FileDescriptorProto in base64, for `?format=serialized`.
    std::string serialized;
    /// Compare: one sentence for each incompatibility. Empty: compatible.
    std::vector<std::string> incompatibilities;
    /// Decode and Encode: one for each payload.
    std::vector<DecodedPayload> decoded;
    bool operator==(const SchemaAnswer&) const = default;
};

/// Messages of frames.h.
std::string encode_schema_question(const SchemaQuestion& question);
std::string encode_schema_answer(const SchemaAnswer& answer);
Result<SchemaQuestion> decode_schema_question(std::string_view body);
Result<SchemaAnswer> decode_schema_answer(std::string_view body);

}  // namespace millrace::worker_link
