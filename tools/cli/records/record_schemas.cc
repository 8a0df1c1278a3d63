// tools/cli/records/record_schemas.cc: fetches each schema once, and has the worker program decode.
#include "cli/records/record_schemas.h"

#include <fmt/core.h>

#include <algorithm>
#include <iostream>

#include "cli/text/json_text.h"
#include "millrace/base/escaped_text.h"

namespace millrace::cli {
namespace {

constexpr int kSchemaLookupMs = 5'000;
/// After an outage, and for an id that the registry did not have.
constexpr std::chrono::seconds kSchemaRetryPause(10);
constexpr int kSchemaMissesMax = 64;
constexpr size_t kUnknownSchemasMax = 1024;

DecodedPart undecodable(std::string error) { return {std::nullopt, std::move(error), 0, ""}; }

}  // namespace

void add_decode_options(Command command, DecodeOptions& options) {
    command
        ->add_option("--decode", options.mode,
                     "Show Avro, Protobuf and JSON Schema records as JSON, by the schema registry; "
                     "always reports every failure")
        ->one_of({"auto", "always", "never"});
    add_registry_option(command, options.registry);
}

record::RecordView DecodedParts::applied_to(const record::RecordView& record) const {
    record::RecordView view = record;
    if (key.json) view.key = ByteView(key.shown);
    if (value.json) view.value = ByteView(value.shown);
    return view;
}

RecordSchemas::RecordSchemas(Context context, const DecodeOptions& options, bool exact_bytes)
    : context_(std::move(context)),
      registry_(context_, options.registry),
      always_(options.mode == "always"),
      off_(options.mode == "never" || (exact_bytes && !always_)) {
    context_.timeout_ms = kSchemaLookupMs;  // the command's --timeout may mean something else
}

bool RecordSchemas::may_have_schema(const record::RecordView& record) {
    const auto is_marked = [&record](const std::optional<ByteView>& bytes,
                                     std::string_view header) {
        return bytes &&
               (bytes->text().starts_with('\0') || record::last_header(record.headers(), header));
    };
    return is_marked(record.key, worker_link::kKeySchemaHeader) ||
           is_marked(record.value, worker_link::kValueSchemaHeader);
}

DecodedParts RecordSchemas::decode(const FetchedRecord& found) {
    if (off_) return {};
    DecodedParts parts{decode_part(found, true), decode_part(found, false)};
    const bool is_key = parts.value.error.empty();
    const std::string& error = (is_key ? parts.key : parts.value).error;
    if (!error.empty() && !is_quiet_ && (always_ || !has_warned_)) {
        has_warned_ = true;
        std::cerr << fmt::format("warning: cannot decode the {} of {} at offset {}: {}\n",
                                 is_key ? "key" : "value", found.partition.to_string(),
                                 found.offset, with_controls_escaped(error));
    }
    return parts;
}

DecodedPart RecordSchemas::decode_part(const FetchedRecord& found, bool is_key) {
    const std::optional<ByteView>& bytes = is_key ? found.record.key : found.record.value;
    if (!bytes || off_) return {};
    const auto header =
        record::last_header(found.record.headers(), is_key ? worker_link::kKeySchemaHeader
                                                           : worker_link::kValueSchemaHeader);
    // Keys are often plain text or numbers beside values with a schema.
    const bool is_expected = always_ && (!is_key || header);
    if (!is_expected && !header && !bytes->text().starts_with('\0')) return {};
    auto envelope = worker_link::open_schema_envelope(bytes->text(), header);
    if (!envelope) return is_expected ? undecodable(envelope.status().message()) : DecodedPart();
    const SchemaName name(envelope->id, envelope->guid);
    try {
        Misses unlimited;
        const Loaded* schema = find_schema(name, is_expected ? unlimited
                                                 : is_key    ? key_misses_
                                                             : value_misses_);
        if (schema != nullptr) return decode_with(*schema, std::move(*envelope));
    } catch (const Failure& failure) {
        if (always_ || failure.exit_code == kInterrupted) throw;
        note_outage(failure);
    }
    if (!outage_.empty() && name.first != 0) return undecodable(outage_);
    if (!is_expected) return {};
    return undecodable("the registry has no schema " +
                       (name.second.empty() ? std::to_string(name.first) : name.second));
}

void RecordSchemas::note_outage(const Failure& failure) {
    // Without a registry, a record that starts with byte 0 is just bytes.
    off_ = failure.kafka_error == static_cast<int16_t>(ErrorCode::InvalidConfig);
    if (off_) return;
    outage_ = failure.error;
    outage_since_ = Clock::now();
}

const RecordSchemas::Loaded* RecordSchemas::find_schema(const SchemaName& name, Misses& misses) {
    if (const auto found = loaded_.find(name); found != loaded_.end()) {
        found->second.last_use = ++uses_;
        return &found->second;
    }
    if (name.first == 0) return nullptr;  // ids start at 1; small big-endian numbers look like this
    const Clock::time_point now = Clock::now();
    const auto is_recent = [&](Clock::time_point then) { return now - then < kSchemaRetryPause; };
    if (!outage_.empty() && is_recent(outage_since_)) return nullptr;
    outage_.clear();
    if (!is_recent(misses.last)) misses.count = 0;
    const auto unknown = unknown_.find(name);
    if (misses.count >= kSchemaMissesMax ||
        (unknown != unknown_.end() && is_recent(unknown->second)))
        return nullptr;
    const auto resolved =
        registry_.resolve(name.second.empty() ? registry::Lookup::by_id(name.first)
                                              : registry::Lookup::by_guid(name.second));
    if (resolved.ok()) {
        misses.count = 0;
        return load(name, *resolved);
    }
    if (resolved.status().errc() != Errc::NotFound) {
        throw Failure{kFailed, resolved.status().message(),
                      "Check the schema registry, or use --decode never."};
    }
    if (unknown_.size() == kUnknownSchemasMax) unknown_.clear();
    unknown_[name] = now;
    misses = {misses.count + 1, now};
    return nullptr;
}

const RecordSchemas::Loaded* RecordSchemas::load(const SchemaName& name,
                                                 const registry::ResolvedSchema& resolved) {
    worker_link::SchemaQuestion question;
    question.kind = worker_link::SchemaQuestion::Kind::Load;
    question.slot = static_cast<uint32_t>(loaded_.size());
    if (question.slot == worker_link::kSchemaSlots) {
        const auto oldest = std::ranges::min_element(
            loaded_, {}, [](const auto& one) { return one.second.last_use; });
        question.slot = oldest->second.slot;
        loaded_.erase(oldest);
    }
    auto source = registry::source_of(resolved);
    if (source.ok()) question.schema = std::move(*source);
    const std::string error = source.ok() ? ask(question).error : source.status().message();
    return &(loaded_[name] = {question.slot, resolved.id,
                              question.schema.type == worker_link::SchemaType::Protobuf,
                              error.empty() ? error : "its schema is invalid: " + error, ++uses_});
}

DecodedPart RecordSchemas::decode_with(const Loaded& schema, worker_link::SchemaEnvelope envelope) {
    DecodedPart part{std::nullopt, schema.error, schema.id, ""};
    if (part.error.empty() && schema.is_protobuf)
        part.error = worker_link::take_message_path(envelope).message();
    if (part.error.empty() && envelope.payload.size() > worker_link::kMessageBytesMax / 2)
        part.error = "it is too large";
    if (!part.error.empty()) return part;
    worker_link::SchemaQuestion question;
    question.kind = worker_link::SchemaQuestion::Kind::Decode;
    question.slot = schema.slot;
    question.payloads.emplace_back(envelope.payload);
    question.message_path = std::move(envelope.message_path);
    worker_link::SchemaAnswer answer = ask(question);
    if (answer.decoded.empty() || !answer.decoded[0].ok) {
        part.error = answer.decoded.empty() ? answer.error : answer.decoded[0].text;
        return part;
    }
    part.json = std::move(answer.decoded[0].text);
    const auto text = part.json->starts_with('"') ? JsonText::of(*part.json) : std::nullopt;
    part.shown = text ? text->to_string() : *part.json;
    return part;
}

worker_link::SchemaAnswer RecordSchemas::ask(const worker_link::SchemaQuestion& question) {
    try {
        return process_.ask(question);
    } catch (const Failure&) {
        loaded_.clear();
        throw;
    }
}

}  // namespace millrace::cli
