// src/metadata/acl_host.cc: which hosts an ACL may name.
#include "metadata/acl_host.h"

#include <algorithm>
#include <charconv>
#include <cstdint>
#include <vector>

#include "millrace/base/text.h"

namespace millrace::metadata {

namespace {

/// A number of at most `digits` digits in `base`, all of the text, not above `max`.
bool is_number(std::string_view text, int base, size_t digits, uint32_t max) {
    uint32_t number = 0;
    const char* end = text.data() + text.size();
    const auto [at, error] = std::from_chars(text.data(), end, number, base);
    return !text.empty() && text.size() <= digits && error == std::errc() && at == end &&
           number <= max;
}

bool is_ipv4(std::string_view address) {
    const auto parts = split_all(address, '.');
    return parts.size() == 4 && std::all_of(parts.begin(), parts.end(), [](std::string_view part) {
               return is_number(part, 10, 3, 255);
           });
}

/// Groups of hex digits; "::" stands for as many as are missing.
bool is_ipv6(std::string_view address) {
    const size_t gap = address.find("::");
    const auto groups_in = [](std::string_view text) -> std::optional<size_t> {
        if (text.empty()) return 0;
        const auto parts = split_all(text, ':');
        const bool fine = std::all_of(parts.begin(), parts.end(), [](std::string_view part) {
            return is_number(part, 16, 4, 0xffff);
        });
        return fine ? std::optional(parts.size()) : std::nullopt;
    };
    if (gap == std::string_view::npos) return groups_in(address) == 8u;
    const auto before = groups_in(address.substr(0, gap));
    const auto after = groups_in(address.substr(gap + 2));
    return before && after && *before + *after < 8;
}

}  // namespace

bool is_host_range(std::string_view text) {
    const size_t slash = text.find('/');
    if (slash == std::string_view::npos) return false;
    const std::string_view address = text.substr(0, slash);
    const std::string_view bits = text.substr(slash + 1);
    return address.find(':') == std::string_view::npos
               ? is_ipv4(address) && is_number(bits, 10, 2, 32)
               : is_ipv6(address) && is_number(bits, 10, 3, 128);
}

}  // namespace millrace::metadata
