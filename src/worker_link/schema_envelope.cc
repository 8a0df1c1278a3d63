// src/worker_link/schema_envelope.cc: reads the schema id before a payload, or in a header.
#include "millrace/worker_link/schema_envelope.h"

#include "millrace/base/encoding.h"
#include "millrace/base/varint.h"

namespace millrace::worker_link {
namespace {

constexpr size_t kEnvelopeIdBytes = 4;
constexpr size_t kEnvelopeGuidBytes = 16;
constexpr int32_t kMessagePathMax = 32;  // Protobuf nests messages no deeper

/// Takes the first byte and the id or GUID off `bytes`.
bool take_schema_name(std::string_view& bytes, bool may_be_guid, SchemaEnvelope& envelope) {
    if (bytes.size() > kEnvelopeIdBytes && bytes[0] == 0) {
        uint32_t id = 0;
        for (const char byte : bytes.substr(1, kEnvelopeIdBytes))
            id = id << 8 | static_cast<uint8_t>(byte);
        envelope.id = static_cast<int32_t>(id);
        bytes.remove_prefix(1 + kEnvelopeIdBytes);
        return envelope.id >= 0;
    }
    if (!may_be_guid || bytes.size() <= kEnvelopeGuidBytes || bytes[0] != 1) return false;
    envelope.guid = guid_text(ByteView(bytes.substr(1, kEnvelopeGuidBytes)));
    bytes.remove_prefix(1 + kEnvelopeGuidBytes);
    return true;
}

}  // namespace

Result<SchemaEnvelope> open_schema_envelope(std::string_view bytes,
                                            std::optional<std::string_view> header) {
    SchemaEnvelope envelope;
    envelope.payload = bytes;
    envelope.header_rest = header;
    if (take_schema_name(header ? *envelope.header_rest : envelope.payload, header.has_value(),
                         envelope)) {
        return envelope;
    }
    return {Errc::Corrupt, header ? "the schema header holds neither an id nor a GUID"
                                  : "the bytes do not start with byte 0 and a schema id"};
}

Status take_message_path(SchemaEnvelope& envelope) {
    envelope.message_path.clear();
    std::string_view& from = envelope.header_rest ? *envelope.header_rest : envelope.payload;
    if (envelope.header_rest && from.empty()) return {};
    const auto* begin = reinterpret_cast<const uint8_t*>(from.data());
    const uint8_t* end = begin + from.size();
    int32_t count = 0;
    const uint8_t* at = read_varint(begin, end, count);
    bool valid = at != nullptr && count >= 0 && count <= kMessagePathMax;
    for (; valid && count > 0; --count) {
        int32_t& index = envelope.message_path.emplace_back();
        at = read_varint(at, end, index);
        valid = at != nullptr && index >= 0;
    }
    if (!valid) return {Errc::Corrupt, "the Protobuf message indexes are malformed"};
    from.remove_prefix(static_cast<size_t>(at - begin));
    return {};
}

}  // namespace millrace::worker_link
