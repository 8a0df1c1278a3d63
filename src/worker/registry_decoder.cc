// src/worker/registry_decoder.cc: finds each value's schema in the registry, and decodes by it.
#include "worker/registry_decoder.h"

#include <algorithm>
#include <map>
#include <optional>
#include <utility>
#include <vector>

#include "millrace/columns/value.h"
#include "millrace/registry/lookup.h"
#include "millrace/schema/schema.h"
#include "millrace/worker_link/schema_envelope.h"

namespace millrace::worker {
namespace {

/// At either limit the decoder forgets its schemas and asks again.
constexpr size_t kHeldSchemasMax = 1024;
constexpr size_t kHeldSchemaTextBytesMax = size_t{8} << 20;

/// Other binary keys may start with byte 0, so few look-ups for keys may find nothing.
constexpr int kKeyMissesMax = 64;

struct HeldSchema {
    Status failure;  // final: the registry denies the schema, or it cannot be parsed
    std::unique_ptr<schema::Schema> parsed;
    std::map<const schema::Decoder*, std::shared_ptr<const std::vector<columns::Field>>> fields;
};

Result<std::unique_ptr<schema::Schema>> parse_resolved(registry::ResolvedSchema resolved) {
    const auto type = worker_link::schema_type_named(resolved.type);
    if (!type) return Status(Errc::InvalidInput, "unknown schema type " + resolved.type);
    schema::SchemaSource source{*type, std::move(resolved.text), {}};
    source.references.reserve(resolved.references.size());
    for (registry::ReferencedSchema& reference : resolved.references)
        source.references.push_back({std::move(reference.name), std::move(reference.text)});
    return schema::parse_schema(source);
}

class RegistryValueDecoder final : public columns::RecordDecoder {
  public:
    RegistryValueDecoder(RegistryGet get, std::string subject)
        : get_(std::move(get)), subject_(std::move(subject)) {
        // A subject in a context, ":.context:name", has colons of its own.
        const size_t context_end = subject_.starts_with(":.") ? subject_.find(':', 1) : 0;
        const size_t colon = subject_.rfind(':');
        if (colon == std::string::npos || colon <= context_end) return;
        message_ = subject_.substr(colon + 1);
        subject_.resize(colon);
    }

    Decoded decode(const columns::Record& record, columns::ValueSink& sink) override {
        const std::string_view value = record.value->text();
        const std::optional<std::string_view> header =
            record::last_header(record.headers, worker_link::kValueSchemaHeader);
        if (subject_.empty() || header) return decode_by_id(value, header, sink);
        if (const Status found = find_subject(); !found.ok()) return {found, nullptr};
        // Avro without an id may begin with byte 0 too, so the subject's schema is tried first.
        if (value.starts_with('\0')) {
            trial_.clear();
            if (!subject_decoder_->decode(value, trial_).ok())
                return decode_by_id(value, header, sink);
        }
        Decoded decoded = decode_with(subject_schema_, *subject_decoder_, value, sink);
        if (decoded.status.ok()) return decoded;
        return dead_letter("subject " + subject_, decoded.status);
    }

    Decoded decode_key(const columns::Record& record, columns::ValueSink& sink) override {
        const std::string_view key = record.key->text();
        const auto header = record::last_header(record.headers, worker_link::kKeySchemaHeader);
        Decoded plain{Status(Errc::Corrupt, {}), nullptr};
        if (!header && !key.starts_with('\0')) return plain;
        auto envelope = worker_link::open_schema_envelope(key, header);
        if (!envelope || envelope->id == 0) return plain;
        const bool is_held = held_.contains({envelope->id, envelope->guid});
        if (!is_held && key_misses_ == kKeyMissesMax) return plain;
        const Result<HeldSchema*> held = find_id(*envelope);
        if (!held) return {held.status(), nullptr};
        if (!is_held && !(*held)->parsed) ++key_misses_;
        Decoded decoded = decode_payload(**held, *envelope, sink);
        return decoded.status.ok() ? decoded : plain;
    }

  private:
    static Decoded dead_letter(const std::string& schema_name, const Status& cause) {
        return {Status(Errc::Corrupt, schema_name + ": " + cause.message()), nullptr};
    }

    static Decoded decode_with(HeldSchema& held, schema::Decoder& decoder, std::string_view payload,
                               columns::ValueSink& sink) {
        auto& fields = held.fields[&decoder];
        if (!fields)
            fields = std::make_shared<const std::vector<columns::Field>>(decoder.type().children);
        return {decoder.decode(payload, sink), fields, decoder.is_of_connect()};
    }

    Decoded decode_by_id(std::string_view value, std::optional<std::string_view> header,
                         columns::ValueSink& sink) {
        Result<worker_link::SchemaEnvelope> envelope =
            worker_link::open_schema_envelope(value, header);
        if (!envelope) return {Status(Errc::Corrupt, envelope.status().message()), nullptr};
        const Result<HeldSchema*> held = find_id(*envelope);
        if (!held) return {held.status(), nullptr};
        Decoded decoded = decode_payload(**held, *envelope, sink);
        if (decoded.status.ok()) return decoded;
        const std::string& guid = envelope->guid;
        return dead_letter("schema " + (guid.empty() ? std::to_string(envelope->id) : guid),
                           decoded.status);
    }

    static Decoded decode_payload(HeldSchema& held, worker_link::SchemaEnvelope& envelope,
                                  columns::ValueSink& sink) {
        if (!held.failure.ok()) return {held.failure, nullptr};
        if (held.parsed->type() == schema::SchemaType::Protobuf) {
            const Status taken = worker_link::take_message_path(envelope);
            if (!taken.ok()) return {taken, nullptr};
        }
        const Result<schema::Decoder*> decoder = held.parsed->decoder(envelope.message_path);
        if (!decoder) return {decoder.status(), nullptr};
        return decode_with(held, **decoder, envelope.payload, sink);
    }

    Result<HeldSchema*> find_id(const worker_link::SchemaEnvelope& envelope) {
        std::pair<int32_t, std::string> key(envelope.id, envelope.guid);
        if (const auto found = held_.find(key); found != held_.end()) return &found->second;
        if (held_.size() == kHeldSchemasMax || held_text_bytes_ > kHeldSchemaTextBytesMax) {
            held_.clear();
            held_text_bytes_ = 0;
        }
        MILLRACE_TRY_ASSIGN(
            HeldSchema fetched,
            fetch(envelope.guid.empty() ? registry::Lookup::by_id(envelope.id)
                                        : registry::Lookup::by_guid(envelope.guid)));
        return &held_.emplace(std::move(key), std::move(fetched)).first->second;
    }

    /// A wrong table.schema pauses the table: it would make a dead letter of every record.
    Status find_subject() {
        if (subject_decoder_ != nullptr) return {};
        MILLRACE_TRY_ASSIGN(subject_schema_, fetch(registry::Lookup::by_subject(subject_)));
        const Result<schema::Decoder*> decoder =
            subject_schema_.parsed ? subject_schema_.parsed->decoder_named(message_)
                                   : Result<schema::Decoder*>(subject_schema_.failure);
        if (!decoder)
            return {Errc::InvalidInput,
                    "table.schema names subject " + subject_ + ": " + decoder.status().message()};
        subject_decoder_ = *decoder;
        return {};
    }

    /// Fails, never with Corrupt, if a later attempt may give another result.
    Result<HeldSchema> fetch(registry::Lookup lookup) {
        const auto unavailable = [](const Status& cause) {
            return Status(cause.errc() == Errc::Corrupt ? Errc::IoError : cause.errc(),
                          cause.message());
        };
        while (!lookup.done()) {
            Result<RegistryAnswer> answer = get_(lookup.request().path);
            if (!answer) return unavailable(answer.status());
            lookup.on_response({answer->status, std::move(answer->body)});
        }
        HeldSchema held;
        Result<registry::ResolvedSchema> resolved = lookup.result();
        if (!resolved) {
            const Errc errc = resolved.status().errc();
            if (errc != Errc::NotFound && errc != Errc::LimitExceeded)
                return unavailable(resolved.status());
            held.failure = resolved.status();
            return held;
        }
        held_text_bytes_ += resolved->text.size();
        for (const registry::ReferencedSchema& reference : resolved->references)
            held_text_bytes_ += reference.text.size();
        Result<std::unique_ptr<schema::Schema>> parsed = parse_resolved(std::move(*resolved));
        if (parsed)
            held.parsed = std::move(*parsed);
        else
            held.failure = parsed.status();
        return held;
    }

    RegistryGet get_;
    std::map<std::pair<int32_t, std::string>, HeldSchema> held_;  // by id or GUID
    size_t held_text_bytes_ = 0;
    int key_misses_ = 0;

    std::string subject_;
    std::string message_;
    HeldSchema subject_schema_;
    schema::Decoder* subject_decoder_ = nullptr;
    columns::Value trial_;
};

}  // namespace

std::unique_ptr<columns::RecordDecoder> make_registry_decoder(RegistryGet get,
                                                              const std::string& subject) {
    return std::make_unique<RegistryValueDecoder>(std::move(get), subject);
}

}  // namespace millrace::worker
