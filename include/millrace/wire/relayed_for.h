// include/millrace/wire/relayed_for.h: the client for which a broker sends a Produce request, in a
// tagged field.
//
// The leader charges that client's quota instead of the sender's, if the sender may act as a
// broker. Apache Kafka and older Millrace ignore the field.
//
// Request: int8 version, int8 refuses above the quota, the principal as the remaining bytes.
//
// Response, only if nothing was written: int8 version, int32 milliseconds to wait.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "millrace/wire/reader.h"
#include "millrace/wire/tags.h"
#include "millrace/wire/writer.h"

namespace millrace::wire {

inline constexpr uint32_t kRelayedForTag = 19'821;
inline constexpr int8_t kRelayedForVersion = 1;

struct RelayedFor {
    std::string principal;
    bool refuses_above_quota = false;
};

inline RawTag encode_relayed_for(const RelayedFor& client) {
    const std::string bytes = std::string{static_cast<char>(kRelayedForVersion),
                                          static_cast<char>(client.refuses_above_quota)} +
                              client.principal;
    return {kRelayedForTag, Buffer::copy_of(ByteView(bytes))};
}

inline std::optional<RelayedFor> find_relayed_for(const UnknownTags& tags) {
    for (uint32_t i = 0; i < tags.count(); ++i) {
        const std::string_view bytes = tags[i].data.view().text();
        if (tags[i].tag != kRelayedForTag || bytes.size() < 2 || bytes[0] != kRelayedForVersion)
            continue;
        return RelayedFor{std::string(bytes.substr(2)), bytes[1] != 0};
    }
    return std::nullopt;
}

inline RawTag encode_relay_refusal(int32_t wait_ms) {
    Writer writer;
    writer.i8(kRelayedForVersion);
    writer.i32(wait_ms);
    return {kRelayedForTag, writer.finish_flat()};
}

inline std::optional<int32_t> find_relay_refusal(const UnknownTags& tags) {
    for (uint32_t i = 0; i < tags.count(); ++i) {
        Reader reader(tags[i].data.view());
        if (tags[i].tag == kRelayedForTag && reader.i8() == kRelayedForVersion) return reader.i32();
    }
    return std::nullopt;
}

}  // namespace millrace::wire
