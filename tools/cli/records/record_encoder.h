// tools/cli/records/record_encoder.h: turns JSON into keys and values with a schema of the
// registry.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "cli/records/record_sender.h"
#include "cli/schemas/schema_process.h"

namespace millrace::cli {

/// Each subject is SUBJECT or SUBJECT:MESSAGE, or empty.
struct EncodeOptions {
    std::string key_subject;
    std::string value_subject;
    std::string registry;
};

class RecordEncoder {
  public:
    /// Fetches the latest version of each subject. Without subjects it does nothing.
    RecordEncoder(const Context& context, const EncodeOptions& options);

    /// A null stays null. Throws Failure if the key or the value does not match its schema.
    void encode(OutgoingRecord& record);

  private:
    struct Loaded {
        const char* part;
        uint32_t slot;
        std::string subject{};
        std::string message{};
        int32_t id = 0;  // 0: this part has no schema
    };

    void load(const Context& context, const std::string& url, std::string subject, Loaded& schema);
    void encode(const Loaded& schema, std::optional<std::string>& text);

    SchemaProcess process_{"Check the size of the record."};
    Loaded key_{"key", 0};
    Loaded value_{"value", 1};
};

}  // namespace millrace::cli
