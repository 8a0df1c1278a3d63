// include/millrace/base/encoding.h: bytes as hexadecimal digits, Base64 and percent escapes. Pure.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "millrace/base/bytes.h"

namespace millrace {

/// In lower case.
std::string hex_text(ByteView bytes);
/// 0 to 15, or -1 if it is no hexadecimal digit.
int hex_value(char c);
/// hex_text() in groups of 8, 4, 4, 4 and 12 digits, as a GUID is written.
std::string guid_text(ByteView bytes);

/// The Base64 of RFC 4648, with padding.
std::string encode_base64(ByteView bytes);
/// Padding may be missing; nothing when there are other characters than those of Base64.
std::optional<std::vector<uint8_t>> decode_base64(std::string_view text);
/// With the alphabet for URLs, and without padding (RFC 7515, 2).
std::string encode_url_base64(ByteView bytes);
std::optional<std::vector<uint8_t>> decode_url_base64(std::string_view text);

/// Keeps letters, digits and the characters of `kept`.
std::string percent_encoded(std::string_view text, std::string_view kept = "-._~");
/// A '%' without two hexadecimal digits stays as it is.
std::string percent_decoded(std::string_view text);
/// Whether every '%' has two hexadecimal digits.
bool is_percent_encoded(std::string_view text);

}  // namespace millrace
