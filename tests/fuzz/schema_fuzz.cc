// tests/fuzz/schema_fuzz.cc: any bytes as schemas and as a payload.
//
// Input: "SCHEMA|OTHER|PAYLOAD" after a byte that chooses the language. OTHER is compared with the
// schema, and is also its reference "r". The whole input is tried as a message and an envelope.
#include <algorithm>
#include <cstdint>
#include <cstdlib>
#include <string>
#include <string_view>

#include "millrace/columns/value.h"
#include "millrace/schema/answerer.h"
#include "millrace/worker_link/schema_envelope.h"
#include "schema/formats.h"

namespace {

using namespace millrace;          // NOLINT(google-build-using-namespace)
using namespace millrace::schema;  // NOLINT(google-build-using-namespace)

void require(bool holds) {
    if (!holds) std::abort();
}

std::string take_part(std::string_view& text) {
    const std::string_view part = text.substr(0, text.find('|'));
    text.remove_prefix(std::min(text.size(), part.size() + 1));
    return std::string(part);
}

void check_decoder(Decoder& decoder, std::string_view payload) {
    require(decoder.type().kind == columns::Kind::Struct);
    columns::Value value;
    if (decoder.decode(payload, value).ok() && !value.overflowed())
        require(value.complete() && value.root().tag == columns::Tag::Object);
    const auto json = decoder.json(payload);
    if (json.ok()) require(value.parse_json(*json).errc() != Errc::Corrupt);
}

void check_schema(const SchemaSource& source, const std::string& other, std::string_view payload) {
    const auto parsed = parse_schema(source);
    if (!parsed.ok()) return;
    Schema& schema = **parsed;
    if (const auto decoder = schema.decoder({}); decoder.ok()) {
        // Most changes of an input fall into its schemas, so each suffix is tried as a payload.
        for (size_t from = 0; from <= std::min<size_t>(payload.size(), 16); ++from)
            check_decoder(**decoder, payload.substr(from));
    }
    // What was encoded can be decoded.
    if (const auto bytes = schema.encode(std::string(payload), ""); bytes.ok()) {
        const auto json =
            (*schema.decoder({}))->json(bytes->substr(source.type == SchemaType::Protobuf ? 1 : 0));
        require(json.ok() || json.status().message().find(" than ") != std::string::npos);
    }
    if (const auto second = parse_schema({source.type, other, {}}); second.ok()) {
        require(schema.cannot_read(**second).size() <= kFindingsMax);
        require((*second)->cannot_read(schema).size() <= kFindingsMax);
    }
    const auto again = parse_schema({source.type, schema.canonical(), source.references});
    if (!again.ok() || !schema.objection().empty()) return;  // a registry refuses it
    require((*again)->canonical() == schema.canonical());
    require((*again)->normalized() == schema.normalized());
    for (const std::string& reason : schema.cannot_read(**again))
        require(reason == kTooComplex);
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
    std::string_view text(reinterpret_cast<const char*>(data), size);
    if (const auto question = worker_link::decode_schema_question(text); question.ok()) {
        const auto answer = Answerer().answer(*question);
        require(*worker_link::decode_schema_answer(encode_schema_answer(answer)) == answer);
    }
    for (const auto header : {std::optional<std::string_view>(), std::optional(text)}) {
        auto envelope = worker_link::open_schema_envelope(text, header);
        if (envelope.ok() && take_message_path(*envelope).ok())
            require(text.ends_with(envelope->payload));
    }
    if (text.empty()) return 0;
    const auto type = static_cast<SchemaType>(data[0] % 3);
    text.remove_prefix(1);
    const std::string schema = take_part(text);
    const std::string other = take_part(text);
    check_schema({type, schema, {}}, other, text);
    check_schema({type, schema, {{"r", other}}}, other, text);
    return 0;
}
