// src/objects/text.h: the parts of URLs, keys and headers.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace millrace::objects {

/// Not encoded, and sorted as both clouds sign it.
using Query = std::map<std::string, std::string>;

/// "a=1&b=2".
std::string query_text(const Query& query);

/// Whether the text has 1 to `size_max` characters, all letters, digits or in `others`.
bool is_word(std::string_view text, std::string_view others, size_t size_max);
/// Whether all characters are ASCII from ' ' to '~'.
bool is_printable(std::string_view text);
/// Whether the parts between '/' are names: UTF-8 without control characters or '\', and not
/// empty, "." or "..".
bool is_key(std::string_view text);
/// Digits only.
std::optional<uint64_t> whole_number(std::string_view text);

/// A server's message for a log line: its first line, in ASCII, of a limited length, and without
/// the words that repeat a part of a secret.
std::string quoted_message(std::string_view message, const std::vector<std::string>& secrets);

/// An http or https URL without user, query or fragment.
struct WebAddress {
    bool tls = false;
    std::string authority;  // the host and any port
    std::string host;
    std::string path;  // as written; empty, or begins with '/'

    std::string origin() const { return (tls ? "https://" : "http://") + authority; }
    bool loopback() const;
};
std::optional<WebAddress> parse_web_address(std::string_view text);

}  // namespace millrace::objects
