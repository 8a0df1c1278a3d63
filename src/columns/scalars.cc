// src/columns/scalars.cc: exact decimal numbers, ISO 8601, UTF-8 and strict Base64.
#include "columns/scalars.h"

#include <algorithm>
#include <charconv>

#include "millrace/base/dates.h"
#include "millrace/base/encoding.h"
#include "millrace/base/text.h"
#include "millrace/base/utf8.h"

namespace millrace::columns {
namespace {

/// Saturates far beyond the length of any value.
int64_t read_exponent(std::string_view text) {
    constexpr int64_t kFar = int64_t{1} << 40;
    int64_t value = 0;
    for (const char c : text)
        if (is_digit(c)) value = std::min(kFar, value * 10 + (c - '0'));
    return text.front() == '-' ? -value : value;
}

}  // namespace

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

std::optional<int64_t> parse_written_time(std::string_view text) {
    constexpr size_t kMinuteEnd = 16;
    constexpr size_t kTimeBytesMax = 100;
    if (const std::optional<int64_t> micros = parse_timestamp(text)) return micros;
    if (text.size() < kMinuteEnd || text.size() > kTimeBytesMax) return {};
    const size_t zone_at =
        std::min(text.find_first_not_of("0123456789:.,", kMinuteEnd), text.size());
    std::string strict(text.substr(0, zone_at));
    std::ranges::replace(strict, ',', '.');
    if (zone_at == kMinuteEnd) strict += ":00";
    std::string_view zone = trimmed(text.substr(zone_at));
    // Java and Go write the zone's name after the offset.
    if (const size_t name = zone.find_first_of("[ "); name != 0) zone = zone.substr(0, name);
    if (zone.empty() || zone == "UTC") return parse_timestamp(strict + "Z");
    strict += zone;
    if (zone.size() == 3) strict += ":00";
    if (zone.size() == 5) strict.insert(strict.size() - 2, ":");
    return parse_timestamp(strict);
}

char32_t take_character(std::string_view& text) {
    const auto first = static_cast<uint8_t>(text.front());
    const Utf8Piece piece = first < 0x80 ? Utf8Piece{1, true} : utf8_piece(text);
    char32_t code = first & (piece.bytes == 1 ? 0x7FU : 0x7FU >> piece.bytes);
    for (const char more : text.substr(1, piece.bytes - 1))
        code = code << 6 | (static_cast<uint8_t>(more) & 63U);
    text.remove_prefix(piece.bytes);
    return piece.character ? code : 0xFFFD;
}

void append_character(std::string& text, char32_t code) {
    static constexpr uint32_t kFirstByte[] = {0x00, 0xC0, 0xE0, 0xF0};
    int more = code < 0x80 ? 0 : code < 0x800 ? 1 : code < 0x10000 ? 2 : 3;
    text += static_cast<char>(kFirstByte[more] | code >> (6 * more));
    while (more-- > 0)
        text += static_cast<char>(0x80 | (code >> (6 * more) & 63));
}

std::optional<std::string> parse_base64(std::string_view text) {
    const auto bytes = decode_base64(text);
    if (!bytes || encode_base64({bytes->data(), bytes->size()}) != text) return {};
    return std::string(bytes->begin(), bytes->end());
}

}  // namespace millrace::columns
