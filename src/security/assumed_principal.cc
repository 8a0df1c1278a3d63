// src/security/assumed_principal.cc: the tagged field that names a connection's principal.
#include "millrace/security/assumed_principal.h"

#include <algorithm>
#include <cstdint>

#include "millrace/base/utf8.h"
#include "millrace/wire/text_tags.h"

namespace millrace::security {
namespace {

/// Far from the tags that Kafka numbers from zero.
constexpr uint32_t kAssumedPrincipalTag = 19'795;

}  // namespace

bool is_assumable_principal(std::string_view principal) {
    constexpr std::string_view kType = "User:";
    const auto is_control = [](char c) { return static_cast<uint8_t>(c) < ' ' || c == '\x7f'; };
    return principal.starts_with(kType) && principal.size() > kType.size() &&
           principal.size() <= kAssumedPrincipalBytesMax && is_utf8(principal) &&
           std::none_of(principal.begin(), principal.end(), is_control);
}

void add_principal_tag(wire::UnknownTags& tags, std::string_view principal) {
    wire::add_text_tag(tags, kAssumedPrincipalTag, principal);
}

std::optional<std::string> find_principal_tag(const wire::UnknownTags& tags) {
    return wire::find_text_tag(tags, kAssumedPrincipalTag);
}

}  // namespace millrace::security
