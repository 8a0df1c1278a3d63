// src/columns/scalars.cc: exact decimal numbers, and strict Base64.
#include "columns/scalars.h"

#include <algorithm>
#include <charconv>

#include "millrace/base/encoding.h"
#include "millrace/base/text.h"

namespace millrace::columns {
namespace {

const char* skip_digits(const char* at, const char* end) {
    const char* const start = at;
    while (at != end && is_digit(*at))
        ++at;
    return at == start ? nullptr : at;
}

/// Saturates far beyond the length of any value.
int64_t read_exponent(std::string_view text) {
    constexpr int64_t kFar = int64_t{1} << 40;
    int64_t value = 0;
    for (const char c : text)
        if (is_digit(c)) value = std::min(kFar, value * 10 + (c - '0'));
    return text.front() == '-' ? -value : value;
}

}  // namespace

const char* skip_number(const char* at, const char* end) {
    if (at != end && *at == '-') ++at;
    at = at != end && *at == '0' ? at + 1 : skip_digits(at, end);
    if (at != nullptr && at != end && *at == '.') at = skip_digits(at + 1, end);
    if (at != nullptr && at != end && (*at == 'e' || *at == 'E')) {
        ++at;
        if (at != end && (*at == '+' || *at == '-')) ++at;
        at = skip_digits(at, end);
    }
    return at;
}

bool is_number(std::string_view text) {
    const char* const end = text.data() + text.size();
    return !text.empty() && skip_number(text.data(), end) == end;
}

bool is_plain_integer(std::string_view number) {
    return std::all_of(number.begin(), number.end(),
                       [](char c) { return is_digit(c) || c == '-'; });
}

std::optional<Int128> scaled(std::string_view number, int precision, int scale) {
    Int128 value = 0;
    int64_t digits = 0;  // of value
    int64_t zeros = 0;   // read after those, and not yet in value
    int64_t exponent = scale;
    bool fraction = false;
    for (size_t i = 0; i < number.size(); ++i) {
        const char c = number[i];
        if (c == 'e' || c == 'E') {
            exponent += read_exponent(number.substr(i + 1));
            break;
        }
        fraction |= c == '.';
        if (!is_digit(c)) continue;
        if (fraction) --exponent;
        if (c == '0') {
            if (digits > 0) ++zeros;
            continue;
        }
        digits += zeros + 1;
        if (digits > precision) return {};
        for (; zeros > 0; --zeros)
            value *= 10;
        value = value * 10 + (c - '0');
    }
    if (digits == 0) return 0;
    exponent += zeros;
    if (exponent < 0 || digits + exponent > precision) return {};
    for (; exponent > 0; --exponent)
        value *= 10;
    return number.front() == '-' ? -value : value;
}

std::optional<int64_t> whole(std::string_view number) {
    int64_t plain = 0;
    const char* const end = number.data() + number.size();
    const auto read = std::from_chars(number.data(), end, plain);
    if (read.ec == std::errc() && read.ptr == end) return plain;
    const std::optional<Int128> wide = scaled(number, 19, 0);
    if (!wide || *wide < INT64_MIN || *wide > INT64_MAX) return {};
    return static_cast<int64_t>(*wide);
}

std::string decimal_text(Int128 unscaled, int scale) {
    const bool negative = unscaled < 0;
    std::string text;
    for (int place = 0; unscaled != 0 || place <= scale; ++place, unscaled /= 10) {
        if (place == scale && scale > 0) text += '.';
        const int digit = static_cast<int>(unscaled % 10);
        text += static_cast<char>('0' + (negative ? -digit : digit));
    }
    if (negative) text += '-';
    std::reverse(text.begin(), text.end());
    return text;
}

std::optional<std::string> parse_base64(std::string_view text) {
    const auto bytes = decode_base64(text);
    if (!bytes || encode_base64({bytes->data(), bytes->size()}) != text) return {};
    return std::string(bytes->begin(), bytes->end());
}

}  // namespace millrace::columns
