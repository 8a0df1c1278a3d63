// include/millrace/wire/text_tags.h: tagged fields of Millrace that hold one text. Kafka ignores
// them.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "millrace/wire/tags.h"

namespace millrace::wire {

/// In ApiVersions. An empty field in the request asks for the node's version_with_commit().
inline constexpr uint32_t kNodeVersionTag = 19'798;
/// In ApiVersions and Envelope: the numeric address of the HTTP client for which a command runs.
/// Only the audit log uses it.
inline constexpr uint32_t kHttpCallerTag = 19'799;

inline void add_text_tag(UnknownTags& tags, uint32_t tag, std::string_view text) {
    tags.add({tag, Buffer::copy_of(ByteView(text))});
}

inline std::optional<std::string> find_text_tag(const UnknownTags& tags, uint32_t tag) {
    for (uint32_t i = 0; i < tags.count(); ++i) {
        if (tags[i].tag == tag) return std::string(tags[i].data.view().text());
    }
    return std::nullopt;
}

}  // namespace millrace::wire
