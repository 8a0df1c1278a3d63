// tools/cli/records/record_schemas.h: decodes keys and values that name a schema of the registry.
//
// The registry is asked, and `millrace-table --schemas` started, only when such a record comes.
#pragma once

#include <chrono>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "cli/client/fetcher.h"
#include "cli/schemas/registry_client.h"
#include "cli/schemas/schema_process.h"
#include "millrace/worker_link/schema_envelope.h"
#include "millrace/worker_link/schema_messages.h"

namespace millrace::cli {

struct DecodeOptions {
    std::string mode = "auto";
    std::string registry;
};
/// Adds --decode and --registry.
void add_decode_options(Command command, DecodeOptions& options);

/// A key or a value. All is empty if it is not taken for data with a schema.
struct DecodedPart {
    std::optional<std::string> json;
    std::string error;
    int32_t schema_id = 0;  // 0 if it is not known
    std::string shown;      // `json`, but a string without its quotes
};

struct DecodedParts {
    DecodedPart key;
    DecodedPart value;

    /// With the decoded texts in place of the bytes. It views both this and `record`.
    record::RecordView applied_to(const record::RecordView& record) const;
};

class RecordSchemas {
  public:
    /// `exact_bytes`: the output is for a program, so the mode auto decodes nothing.
    RecordSchemas(Context context, const DecodeOptions& options, bool exact_bytes);
    RecordSchemas(const RecordSchemas&) = delete;
    RecordSchemas& operator=(const RecordSchemas&) = delete;

    void use_brokers_of(const Client& reader) { registry_.use_brokers_of(reader); }
    /// Inside a node. It then prints no warnings.
    void use_service(RegistryClient::CallService call) {
        registry_.use_service(std::move(call));
        is_quiet_ = true;
    }
    /// False if the mode auto surely decodes nothing of the record.
    static bool may_have_schema(const record::RecordView& record);
    /// In the mode always it throws Failure if the registry or the program cannot be used.
    DecodedParts decode(const FetchedRecord& found);

  private:
    using Clock = std::chrono::steady_clock;
    using SchemaName = std::pair<int32_t, std::string>;  // an id or a GUID

    struct Loaded {
        uint32_t slot = 0;
        int32_t id = 0;
        bool is_protobuf = false;
        std::string error;  // why it cannot be used
        uint64_t last_use = 0;
    };
    /// Other binary data may start with byte 0, so few look-ups in a row may find nothing.
    struct Misses {
        int count = 0;
        Clock::time_point last;
    };

    DecodedPart decode_part(const FetchedRecord& found, bool is_key);
    DecodedPart decode_with(const Loaded& schema, worker_link::SchemaEnvelope envelope);
    /// Null if the registry does not have it.
    const Loaded* find_schema(const SchemaName& name, Misses& misses);
    const Loaded* load(const SchemaName& name, const registry::ResolvedSchema& resolved);
    worker_link::SchemaAnswer ask(const worker_link::SchemaQuestion& question);
    void note_outage(const Failure& failure);

    Context context_;
    RegistryClient registry_;
    bool always_;
    bool off_;
    SchemaProcess process_{"Use --decode never to see the bytes."};
    std::map<SchemaName, Loaded> loaded_;  // one for each slot in use
    std::map<SchemaName, Clock::time_point> unknown_;
    Misses key_misses_;
    Misses value_misses_;
    uint64_t uses_ = 0;
    std::string outage_;  // why look-ups are suspended
    Clock::time_point outage_since_;
    bool has_warned_ = false;
    bool is_quiet_ = false;
};

}  // namespace millrace::cli
