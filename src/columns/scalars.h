// src/columns/scalars.h: numbers, times, characters and bytes to and from text, without rounding.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "millrace/columns/value_sink.h"

namespace millrace::columns {

inline constexpr int64_t kMicrosPerDay = 86'400'000'000;
/// 0001-01-01 and 9999-12-31. Readers cannot show times outside them.
inline constexpr int64_t kFirstDay = -719'162;
inline constexpr int64_t kLastDay = 2'932'896;
inline constexpr int64_t kFirstMicros = kFirstDay * kMicrosPerDay;
inline constexpr int64_t kLastMicros = (kLastDay + 1) * kMicrosPerDay - 1;

/// The end of the JSON number that begins at `at`, or nullptr.
[[gnu::always_inline]] inline const char* skip_number(const char* at, const char* end) {
    const auto skip_digits = [end](const char* const start) -> const char* {
        const char* after = start;
        while (after != end && *after >= '0' && *after <= '9')
            ++after;
        return after == start ? nullptr : after;
    };
    if (at != end && *at == '-') ++at;
    at = at != end && *at == '0' ? at + 1 : skip_digits(at);
    if (at != nullptr && at != end && *at == '.') at = skip_digits(at + 1);
    if (at != nullptr && at != end && (*at == 'e' || *at == 'E')) {
        ++at;
        if (at != end && (*at == '+' || *at == '-')) ++at;
        at = skip_digits(at);
    }
    return at;
}

bool is_number(std::string_view text);
/// Whether a JSON number has neither fraction nor exponent.
bool is_plain_integer(std::string_view number);

/// number * 10^scale, if that is whole and has at most `precision` digits. REQUIRES: is_number.
std::optional<Int128> scaled(std::string_view number, int precision, int scale);
/// If the number is whole and within 64 bits. REQUIRES: is_number.
std::optional<int64_t> whole(std::string_view number);
std::string decimal_text(Int128 unscaled, int scale);

/// ISO 8601 as programs write it, in microseconds. A time without a zone counts as UTC.
std::optional<int64_t> parse_written_time(std::string_view text);

/// Takes one character off UTF-8 text that is not empty. Other bytes give U+FFFD.
char32_t take_character(std::string_view& text);
void append_character(std::string& text, char32_t code);

/// Only what encode_base64() writes, so that no two texts give the same bytes.
std::optional<std::string> parse_base64(std::string_view text);

}  // namespace millrace::columns
