// src/schema/formats.h: the three schema languages, and what their parts share.
#pragma once

#include <cstddef>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "millrace/schema/schema.h"

namespace millrace::schema {

/// Of every recursion over a schema or a payload.
inline constexpr size_t kDepthMax = 200;
/// A named type may be used many times, so a small schema can stand for very many fields.
inline constexpr size_t kTypeFieldsMax = 10'000;
/// Pairs of types that one comparison looks at.
inline constexpr size_t kCompareStepsMax = 2'000'000;
/// Of a name with those around it. Each type or field keeps a copy.
inline constexpr size_t kFullNameBytesMax = 1024;
inline constexpr size_t kFindingsMax = 20;
inline constexpr std::string_view kTooComplex = "the schemas are too complex to compare";

Result<std::unique_ptr<Schema>> parse_avro(const SchemaSource& source);
Result<std::unique_ptr<Schema>> parse_protobuf(const SchemaSource& source);
Result<std::unique_ptr<Schema>> parse_json_schema(const SchemaSource& source);

/// A name from a schema, in quotes and shortened, for a message.
std::string quoted_name(std::string_view name);

/// The incompatibilities that a comparison has found.
struct Findings {
    std::vector<std::string> sentences;
    size_t steps = 0;

    void add(std::string sentence);
    /// Counts a step. False if the comparison must end; there is a sentence then.
    bool may_go_on(size_t depth);
};

}  // namespace millrace::schema
