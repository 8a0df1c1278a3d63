// include/millrace/worker_link/schema_envelope.h: how a record names the schema of its key or
// value.
//
// Confluent's serializers write byte 0 and a four-byte id before the payload, or byte 1 and a GUID
// into a header. For Protobuf the path to the message follows the id or the GUID.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "millrace/base/result.h"

namespace millrace::worker_link {

inline constexpr std::string_view kKeySchemaHeader = "__key_schema_id";
inline constexpr std::string_view kValueSchemaHeader = "__value_schema_id";

struct SchemaEnvelope {
    int32_t id = -1;   // or
    std::string guid;  // as in /schemas/guids/GUID
    std::string_view payload;
    /// What follows the id or GUID in the header, if the header named the schema.
    std::optional<std::string_view> header_rest;
    /// Filled by take_message_path: indexes of messages, the outermost first.
    std::vector<int32_t> message_path;
};

/// `header` is the value of the record's last header of the name above. The result views both.
Result<SchemaEnvelope> open_schema_envelope(std::string_view bytes,
                                            std::optional<std::string_view> header);

/// Call it once if the schema turns out to be Protobuf. It takes the path off the payload or
/// header.
Status take_message_path(SchemaEnvelope& envelope);

}  // namespace millrace::worker_link
