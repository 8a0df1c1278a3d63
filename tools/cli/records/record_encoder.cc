// tools/cli/records/record_encoder.cc: the worker program encodes, and the schema id goes in front.
#include "cli/records/record_encoder.h"

#include <fmt/core.h>

#include "cli/schemas/registry_client.h"
#include "cli/text/output.h"
#include "millrace/base/utf8.h"

namespace millrace::cli {

RecordEncoder::RecordEncoder(const Context& context, const EncodeOptions& options) {
    load(context, options.registry, options.key_subject, key_);
    load(context, options.registry, options.value_subject, value_);
}

void RecordEncoder::load(const Context& context, const std::string& url, std::string subject,
                         Loaded& schema) {
    if (subject.empty()) return;
    RegistryClient registry(context, url);
    auto resolved = registry.resolve(registry::Lookup::by_subject(subject));
    // A subject may have colons of its own.
    if (const size_t colon = subject.rfind(':');
        !resolved.ok() && colon != std::string::npos && colon > 0) {
        schema.message = subject.substr(colon + 1);
        subject.resize(colon);
        resolved = registry.resolve(registry::Lookup::by_subject(subject));
    }
    auto source = resolved.ok() ? registry::source_of(*resolved) : resolved.status();
    if (!source.ok()) {
        throw Failure{source.status().errc() == Errc::NotFound ? kNotFound : kFailed,
                      fmt::format("cannot get the schema of subject {}: {}", subject,
                                  source.status().message()),
                      "List the subjects: millrace schema list"};
    }
    worker_link::SchemaQuestion question;
    question.kind = worker_link::SchemaQuestion::Kind::Load;
    question.slot = schema.slot;
    question.schema = std::move(*source);
    if (const std::string error = process_.ask(question).error; !error.empty()) {
        throw Failure{kFailed,
                      fmt::format("the schema of subject {} is invalid: {}", subject, error),
                      "Register a corrected version: millrace schema register"};
    }
    schema.subject = std::move(subject);
    schema.id = resolved->id;
}

void RecordEncoder::encode(OutgoingRecord& record) {
    encode(key_, record.key);
    encode(value_, record.value);
}

void RecordEncoder::encode(const Loaded& schema, std::optional<std::string>& text) {
    if (schema.id == 0 || !text) return;
    worker_link::SchemaQuestion question;
    question.kind = worker_link::SchemaQuestion::Kind::Encode;
    question.slot = schema.slot;
    question.message = schema.message;
    question.payloads.push_back(*text);
    // `consume` prints a string without its quotes.
    if (is_utf8(*text)) question.payloads.push_back(Json(*text).dump());
    if (text->starts_with('{') || text->starts_with('[')) question.payloads.resize(1);
    const worker_link::SchemaAnswer answer = process_.ask(question);
    for (const worker_link::DecodedPayload& encoded : answer.decoded) {
        if (!encoded.ok) continue;
        text->assign(1, '\0');
        for (int shift = 24; shift >= 0; shift -= 8)
            *text += static_cast<char>(schema.id >> shift);
        *text += encoded.text;
        return;
    }
    throw Failure{kUsage,
                  fmt::format("the {} does not match subject {}: {}", schema.part, schema.subject,
                              answer.decoded.empty() ? answer.error : answer.decoded[0].text),
                  "Compare it with the schema: millrace schema show " + schema.subject};
}

}  // namespace millrace::cli
