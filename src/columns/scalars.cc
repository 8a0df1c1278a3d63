// src/columns/scalars.cc: exact decimal numbers, the Gregorian calendar, and Base64.
#include "columns/scalars.h"

#include <algorithm>
#include <charconv>

namespace millrace::columns {
namespace {

constexpr std::string_view kBase64Letters =
    "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/";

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

/// The digits text[at, at + count), or -1.
int64_t fixed_digits(std::string_view text, size_t at, size_t count) {
    if (text.size() < at + count) return -1;
    int64_t value = 0;
    for (const char c : text.substr(at, count)) {
        if (!is_digit(c)) return -1;
        value = value * 10 + (c - '0');
    }
    return value;
}

void append_digits(std::string& out, int64_t value, size_t count) {
    out.append(count, '0');
    for (size_t i = 1; i <= count; ++i, value /= 10)
        out[out.size() - i] = static_cast<char>('0' + value % 10);
}

/// Days from 1970 to the first of the month. Month 13 is the next January.
int64_t month_start(int64_t year, int64_t month) {
    static constexpr int kBefore[] = {0, 31, 59, 90, 120, 151, 181, 212, 243, 273, 304, 334, 365};
    const int64_t leap_years_up_to = month > 2 ? year : year - 1;
    const int64_t leap_days =
        leap_years_up_to / 4 - leap_years_up_to / 100 + leap_years_up_to / 400;
    return kFirstDay + (year - 1) * 365 + leap_days + kBefore[month - 1];
}

/// "Z" or "+02:00" as minutes.
std::optional<int64_t> zone_minutes(std::string_view text) {
    if (text == "Z" || text == "z") return 0;
    if (text.size() != 6 || (text[0] != '+' && text[0] != '-') || text[3] != ':') return {};
    const int64_t hours = fixed_digits(text, 1, 2);
    const int64_t minutes = fixed_digits(text, 4, 2);
    if (hours < 0 || hours > 23 || minutes < 0 || minutes > 59) return {};
    return (hours * 60 + minutes) * (text[0] == '-' ? -1 : 1);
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

std::optional<int64_t> parse_date(std::string_view text) {
    if (text.size() != 10 || text[4] != '-' || text[7] != '-') return {};
    const int64_t year = fixed_digits(text, 0, 4);
    const int64_t month = fixed_digits(text, 5, 2);
    const int64_t day = fixed_digits(text, 8, 2);
    if (year < 1 || month < 1 || month > 12 || day < 1) return {};
    const int64_t days = month_start(year, month) + day - 1;
    if (days >= month_start(year, month + 1)) return {};
    return days;
}

std::optional<int64_t> parse_timestamp(std::string_view text) {
    if (text.size() < 20 || text[13] != ':' || text[16] != ':') return {};
    if (text[10] != 'T' && text[10] != 't' && text[10] != ' ') return {};
    const std::optional<int64_t> days = parse_date(text.substr(0, 10));
    const int64_t hour = fixed_digits(text, 11, 2);
    const int64_t minute = fixed_digits(text, 14, 2);
    const int64_t second = fixed_digits(text, 17, 2);
    if (!days || hour < 0 || hour > 23 || minute < 0 || minute > 59) return {};
    if (second < 0 || second > 59) return {};
    size_t at = 19;
    int64_t micros = 0;
    if (text[at] == '.') {
        int64_t unit = 100'000;
        for (++at; at < text.size() && is_digit(text[at]); ++at, unit /= 10)
            micros += unit * (text[at] - '0');
        if (at == 20) return {};
    }
    const std::optional<int64_t> zone = zone_minutes(text.substr(at));
    if (!zone) return {};
    return *days * kMicrosPerDay + ((hour * 60 + minute - *zone) * 60 + second) * 1'000'000 +
           micros;
}

std::string date_text(int64_t days) {
    int64_t year = (days - kFirstDay) / 366 + 1;
    while (month_start(year + 1, 1) <= days)
        ++year;
    int64_t month = 1;
    while (month_start(year, month + 1) <= days)
        ++month;
    std::string text;
    append_digits(text, year, 4);
    append_digits(text += '-', month, 2);
    append_digits(text += '-', days - month_start(year, month) + 1, 2);
    return text;
}

std::string timestamp_text(int64_t micros) {
    const int64_t since_first = micros - kFirstMicros;
    const int64_t second = since_first % kMicrosPerDay / 1'000'000;
    const int64_t fraction = since_first % 1'000'000;
    std::string text = date_text(since_first / kMicrosPerDay + kFirstDay);
    append_digits(text += 'T', second / 3600, 2);
    append_digits(text += ':', second / 60 % 60, 2);
    append_digits(text += ':', second % 60, 2);
    append_digits(text += '.', fraction / 1000, 3);
    if (fraction % 1000 != 0) append_digits(text, fraction % 1000, 3);
    text += 'Z';
    return text;
}

void append_base64(std::string& out, std::string_view bytes) {
    for (size_t at = 0; at < bytes.size(); at += 3) {
        const size_t count = std::min<size_t>(3, bytes.size() - at);
        uint32_t group = 0;
        for (size_t i = 0; i < count; ++i)
            group |= uint32_t{static_cast<uint8_t>(bytes[at + i])} << (16 - 8 * i);
        for (size_t i = 0; i < 4; ++i)
            out += i <= count ? kBase64Letters[group >> (18 - 6 * i) & 63] : '=';
    }
}

std::optional<std::string> parse_base64(std::string_view text) {
    if (text.size() % 4 != 0) return {};
    for (int padding = 0; padding < 2 && text.ends_with('='); ++padding)
        text.remove_suffix(1);
    std::string bytes;
    uint32_t group = 0;
    int bits = 0;
    for (const char c : text) {
        const size_t letter = kBase64Letters.find(c);
        if (letter == std::string_view::npos) return {};
        group = group << 6 | static_cast<uint32_t>(letter);
        bits += 6;
        if (bits < 8) continue;
        bits -= 8;
        bytes += static_cast<char>(group >> bits);
    }
    if ((group & ((1U << bits) - 1)) != 0) return {};
    return bytes;
}

}  // namespace millrace::columns
