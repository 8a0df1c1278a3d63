// src/schema/answerer.cc: parsing, comparing and decoding on behalf of another process.
#include "millrace/schema/answerer.h"

#include <fmt/core.h>

#include "millrace/base/utf8.h"

namespace millrace::schema {
namespace {

using worker_link::SchemaAnswer;
using worker_link::SchemaQuestion;

void answer_parse(const Schema& schema, const SchemaSource& source, SchemaAnswer& answer) {
    answer.error = schema.objection();
    answer.canonical = schema.canonical();
    answer.normalized = schema.normalized();
    answer.serialized = schema.serialized();
    if (!answer.error.empty() || answer.canonical == source.text) return;
    // The canonical text is what gets stored, so it must be readable, and within the limits.
    const auto again = parse_schema({source.type, answer.canonical, source.references});
    if (!again.ok()) answer.error = "in its canonical form, " + again.status().message();
}

void answer_compare(const Schema& schema, const SchemaQuestion& question, SchemaAnswer& answer) {
    std::vector<std::string>& found = answer.incompatibilities;
    const auto add = [&](std::string_view who, const std::vector<std::string>& reasons) {
        for (const std::string& reason : reasons)
            found.push_back(utf8_repaired(fmt::format("{}: {}", who, reason)));
    };
    if (!question.backward && !question.forward) return;
    for (const SchemaSource& source : question.earlier) {
        if (source.type != schema.type()) {
            found.push_back(fmt::format("the schema type changes from {} to {}",
                                        worker_link::schema_type_name(source.type),
                                        worker_link::schema_type_name(schema.type())));
            continue;
        }
        const auto earlier = parse_schema(source);
        if (!earlier.ok()) {
            add("the old schema is invalid", {earlier.status().message()});
            continue;
        }
        if (question.backward)
            add("the new schema cannot read data of the old one", schema.cannot_read(**earlier));
        if (question.forward)
            add("the old schema cannot read data of the new one", (*earlier)->cannot_read(schema));
    }
}

void answer_payloads(Schema& schema, const SchemaQuestion& question, SchemaAnswer& answer) {
    const auto convert = [&](const std::string& payload) -> Result<std::string> {
        if (question.kind == SchemaQuestion::Kind::Encode)
            return schema.encode(payload, question.message);
        MILLRACE_TRY_ASSIGN(Decoder * decoder, schema.decoder(question.message_path));
        return decoder->json(payload);
    };
    for (const std::string& payload : question.payloads) {
        auto converted = convert(payload);
        if (converted.ok()) {
            answer.decoded.push_back({true, std::move(*converted)});
        } else {
            answer.decoded.push_back({false, utf8_repaired(converted.status().message())});
        }
    }
}

}  // namespace

SchemaAnswer Answerer::answer(const SchemaQuestion& question) {
    MILLRACE_ASSERT(question.slot < slots_.size(), "decode_schema_question checks the slot");
    std::unique_ptr<Schema>& slot = slots_[question.slot];
    SchemaAnswer answer;
    if (question.kind >= SchemaQuestion::Kind::Decode) {
        if (slot) {
            answer_payloads(*slot, question, answer);
        } else {
            answer.error = "no schema is loaded";
        }
        return answer;
    }
    auto schema = parse_schema(question.schema);
    if (question.kind == SchemaQuestion::Kind::Load) slot.reset();
    if (!schema.ok()) {
        answer.error = schema.status().message();
    } else if (question.kind == SchemaQuestion::Kind::Load) {
        slot = std::move(*schema);
    } else if (question.kind == SchemaQuestion::Kind::Parse) {
        answer_parse(**schema, question.schema, answer);
    } else {
        answer_compare(**schema, question, answer);
    }
    answer.error = utf8_repaired(answer.error);
    return answer;
}

}  // namespace millrace::schema
