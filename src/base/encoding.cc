// src/base/encoding.cc: hexadecimal digits, Base64 and percent escapes.
#include "millrace/base/encoding.h"

#include <algorithm>
#include <array>

#include "millrace/base/text.h"

namespace millrace {
namespace {

constexpr std::string_view kAlphabet =
    "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/";
constexpr uint8_t kNone = 0xff;

constexpr std::array<uint8_t, 256> kValues = [] {
    std::array<uint8_t, 256> values{};
    values.fill(kNone);
    for (size_t i = 0; i < kAlphabet.size(); ++i) {
        values[static_cast<uint8_t>(kAlphabet[i])] = static_cast<uint8_t>(i);
    }
    return values;
}();

bool has_escape_at(std::string_view text, size_t at) {
    return text[at] == '%' && at + 2 < text.size() && hex_value(text[at + 1]) >= 0 &&
           hex_value(text[at + 2]) >= 0;
}

}  // namespace

std::string hex_text(ByteView bytes) {
    constexpr std::string_view kDigits = "0123456789abcdef";
    std::string text;
    for (const uint8_t byte : bytes) {
        text += kDigits[byte >> 4];
        text += kDigits[byte & 15];
    }
    return text;
}

int hex_value(char c) {
    if (is_digit(c)) return c - '0';
    return is_letter(c) && to_lower(c) <= 'f' ? to_lower(c) - 'a' + 10 : -1;
}

std::string guid_text(ByteView bytes) {
    std::string text = hex_text(bytes);
    for (const size_t at : {20U, 16U, 12U, 8U}) {
        if (at < 2 * bytes.size) text.insert(at, 1, '-');
    }
    return text;
}

std::string encode_base64(ByteView bytes) {
    std::string text;
    text.reserve((bytes.size + 2) / 3 * 4);
    for (size_t at = 0; at < bytes.size; at += 3) {
        const size_t count = bytes.size - at < 3 ? bytes.size - at : 3;
        uint32_t bits = 0;
        for (size_t i = 0; i < 3; ++i)
            bits = (bits << 8) | (i < count ? bytes[at + i] : 0U);
        for (size_t i = 0; i < 4; ++i) {
            text += i <= count ? kAlphabet[(bits >> (18 - 6 * i)) & 63] : '=';
        }
    }
    return text;
}

std::optional<std::vector<uint8_t>> decode_base64(std::string_view text) {
    while (text.ends_with('='))
        text.remove_suffix(1);
    if (text.size() % 4 == 1) return std::nullopt;
    std::vector<uint8_t> bytes;
    bytes.reserve(text.size() * 3 / 4);
    uint32_t bits = 0;
    int count = 0;
    for (const char c : text) {
        const uint8_t value = kValues[static_cast<uint8_t>(c)];
        if (value == kNone) return std::nullopt;
        bits = (bits << 6) | value;
        count += 6;
        if (count < 8) continue;
        count -= 8;
        bytes.push_back(static_cast<uint8_t>(bits >> count));
    }
    return bytes;
}

std::string encode_url_base64(ByteView bytes) {
    std::string text(trimmed_end(encode_base64(bytes), "="));
    std::ranges::replace(text, '+', '-');
    std::ranges::replace(text, '/', '_');
    return text;
}

std::optional<std::vector<uint8_t>> decode_url_base64(std::string_view text) {
    if (text.find_first_of("+/=") != std::string_view::npos) return std::nullopt;
    std::string plain(text);
    std::ranges::replace(plain, '-', '+');
    std::ranges::replace(plain, '_', '/');
    return decode_base64(plain);
}

std::string percent_encoded(std::string_view text, std::string_view kept) {
    std::string out;
    for (const char c : text) {
        if (is_alphanumeric(c) || kept.find(c) != std::string_view::npos) {
            out += c;
        } else {
            out.append("%").append(upper_case(hex_text(ByteView(std::string_view(&c, 1)))));
        }
    }
    return out;
}

std::string percent_decoded(std::string_view text) {
    std::string out;
    for (size_t at = 0; at < text.size(); ++at) {
        if (has_escape_at(text, at)) {
            out += static_cast<char>(hex_value(text[at + 1]) * 16 + hex_value(text[at + 2]));
            at += 2;
        } else {
            out += text[at];
        }
    }
    return out;
}

bool is_percent_encoded(std::string_view text) {
    for (size_t at = 0; at < text.size(); ++at) {
        if (text[at] == '%' && !has_escape_at(text, at)) return false;
    }
    return true;
}

}  // namespace millrace
