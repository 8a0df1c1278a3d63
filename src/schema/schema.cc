// src/schema/schema.cc: checks the limits of a schema and chooses its parser.
#include <fmt/core.h>

#include <algorithm>

#include "millrace/base/escaped_text.h"
#include "schema/formats.h"

namespace millrace::schema {

std::string quoted_name(std::string_view name) {
    constexpr size_t kShownBytesMax = 200;
    return fmt::format("'{}{}'", with_controls_escaped(name.substr(0, kShownBytesMax)),
                       name.size() > kShownBytesMax ? "..." : "");
}

void Findings::add(std::string sentence) {
    if (sentences.size() < kFindingsMax && std::ranges::count(sentences, sentence) == 0)
        sentences.push_back(std::move(sentence));
}

bool Findings::may_go_on(size_t depth) {
    if (++steps <= kCompareStepsMax && depth <= kDepthMax) return sentences.size() < kFindingsMax;
    add(std::string(kTooComplex));
    return false;
}

Result<std::unique_ptr<Schema>> parse_schema(const SchemaSource& source) {
    using worker_link::kSchemaBytesMax;
    using worker_link::kSchemaReferencesMax;
    if (source.references.size() > kSchemaReferencesMax) {
        return {Errc::InvalidInput,
                fmt::format("the schema has more than {} references", kSchemaReferencesMax)};
    }
    const auto too_large = [](const auto& one) { return one.text.size() > kSchemaBytesMax; };
    if (too_large(source) || std::ranges::any_of(source.references, too_large)) {
        return {Errc::InvalidInput,
                fmt::format("the schema or a reference is larger than {} bytes", kSchemaBytesMax)};
    }
    switch (source.type) {
        case SchemaType::Avro: return parse_avro(source);
        case SchemaType::Protobuf: return parse_protobuf(source);
        case SchemaType::Json: return parse_json_schema(source);
    }
    MILLRACE_UNREACHABLE("every schema type has a parser");
}

}  // namespace millrace::schema
