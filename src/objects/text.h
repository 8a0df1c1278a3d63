// src/objects/text.h: the encodings, numbers and dates of URLs and headers.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>

#include "millrace/base/bytes.h"
#include "millrace/base/time.h"

namespace millrace::objects {

/// Not encoded, and sorted as both clouds sign it.
using Query = std::map<std::string, std::string>;

/// Keeps letters, digits, "-._~" and the characters of `also_kept`.
std::string percent_encoded(std::string_view text, std::string_view also_kept = {});
/// A '%' without two hex digits stays as it is.
std::string percent_decoded(std::string_view text);
/// "a=1&b=2".
std::string query_text(const Query& query);
std::string hex_text(ByteView bytes);
std::string_view trimmed(std::string_view text);
/// Takes the text up to the first `separator` from `rest`, and drops the separator.
std::string_view take_until(std::string_view& rest, char separator);

/// Whether the text has 1 to `size_max` characters, all letters, digits or in `others`.
bool is_word(std::string_view text, std::string_view others, size_t size_max);
/// Whether all characters are ASCII from ' ' to '~'.
bool is_printable(std::string_view text);
/// Whether the parts between '/' are names: UTF-8 without control characters or '\', and not
/// empty, "." or "..".
bool is_key(std::string_view text);
/// Digits only.
std::optional<uint64_t> whole_number(std::string_view text);

/// "20260101T000000Z".
std::string compact_time(WallMs time);
/// "Thu, 01 Jan 2026 00:00:00 GMT".
std::string http_time(WallMs time);
std::optional<WallMs> parse_http_time(std::string_view text);
/// "2026-01-01T00:00:00Z", also with a fraction or with "+00:00".
std::optional<WallMs> parse_iso_time(std::string_view text);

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
