// src/objects/text.cc: the encodings, numbers and dates of URLs and headers.
#include "objects/text.h"

#include <fmt/core.h>

#include <algorithm>
#include <array>
#include <charconv>

#include "millrace/base/utf8.h"
#include "millrace/objects/http.h"

namespace millrace::objects {
namespace {

constexpr int64_t kDaySeconds = 86'400;
constexpr size_t kHostBytesMax = 253;
constexpr size_t kWebPathBytesMax = 2048;
constexpr std::array<std::string_view, 12> kMonths = {"Jan", "Feb", "Mar", "Apr", "May", "Jun",
                                                      "Jul", "Aug", "Sep", "Oct", "Nov", "Dec"};
constexpr std::array<std::string_view, 7> kDaysFromThursday = {"Thu", "Fri", "Sat", "Sun",
                                                               "Mon", "Tue", "Wed"};

bool is_digit(char c) { return c >= '0' && c <= '9'; }

bool is_alphanumeric(char c) {
    return is_digit(c) || (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z');
}

/// Days from 1970 to the first of a month (1 to 12) of that year or a later one.
int64_t days_before(int64_t year, int64_t month) {
    constexpr std::array<int64_t, 12> kDays = {0,   31,  59,  90,  120, 151,
                                               181, 212, 243, 273, 304, 334};
    const auto leap_years = [](int64_t last) { return last / 4 - last / 100 + last / 400; };
    return (year - 1970) * 365 + leap_years(month > 2 ? year : year - 1) - leap_years(1969) +
           kDays[static_cast<size_t>(month - 1)];
}

struct CivilTime {
    int64_t year = 1970, month = 1, day = 1, hour = 0, minute = 0, second = 0;
};

CivilTime civil_time(WallMs time) {
    const int64_t all = std::max<int64_t>(time.value, 0) / 1000;
    const int64_t days = all / kDaySeconds;
    CivilTime civil{1970 + days / 366, 1, 1, all / 3600 % 24, all / 60 % 60, all % 60};
    while (days_before(civil.year + 1, 1) <= days)
        ++civil.year;
    while (civil.month < 12 && days_before(civil.year, civil.month + 1) <= days)
        ++civil.month;
    civil.day = days - days_before(civil.year, civil.month) + 1;
    return civil;
}

/// -1 unless there are `count` digits at `at`.
int64_t digits_at(std::string_view text, size_t at, size_t count) {
    const auto number = whole_number(text.substr(at, count));
    return number ? static_cast<int64_t>(*number) : -1;
}

/// `clock` is "HH:MM:SS".
std::optional<WallMs> wall_time(int64_t year, int64_t month, int64_t day, std::string_view clock) {
    const int64_t hour = digits_at(clock, 0, 2);
    const int64_t minute = digits_at(clock, 3, 2);
    const int64_t second = digits_at(clock, 6, 2);
    if (year < 1970 || month < 1 || month > 12 || day < 1 || day > 31 || hour < 0 || hour > 23 ||
        minute < 0 || minute > 59 || second < 0 || second > 60) {
        return std::nullopt;
    }
    const int64_t days = days_before(year, month) + day - 1;
    return WallMs{(days * kDaySeconds + hour * 3600 + minute * 60 + second) * 1000};
}

}  // namespace

std::string percent_encoded(std::string_view text, std::string_view also_kept) {
    std::string out;
    for (const char c : text) {
        if (is_alphanumeric(c) || c == '-' || c == '.' || c == '_' || c == '~' ||
            also_kept.find(c) != std::string_view::npos) {
            out += c;
        } else {
            out += fmt::format("%{:02X}", static_cast<uint8_t>(c));
        }
    }
    return out;
}

std::string percent_decoded(std::string_view text) {
    std::string out;
    for (size_t i = 0; i < text.size(); ++i) {
        uint8_t byte = 0;
        const char* digits = text.data() + i + 1;
        if (text[i] == '%' && i + 2 < text.size() &&
            std::from_chars(digits, digits + 2, byte, 16).ptr == digits + 2) {
            out += static_cast<char>(byte);
            i += 2;
        } else {
            out += text[i];
        }
    }
    return out;
}

std::string query_text(const Query& query) {
    std::string out;
    for (const auto& [name, value] : query)
        out += fmt::format("{}{}={}", out.empty() ? "" : "&", name, percent_encoded(value));
    return out;
}

std::string hex_text(ByteView bytes) {
    constexpr std::string_view kDigits = "0123456789abcdef";
    std::string out;
    for (const uint8_t byte : bytes) {
        out += kDigits[byte >> 4];
        out += kDigits[byte & 15];
    }
    return out;
}

std::string_view trimmed(std::string_view text) {
    constexpr std::string_view kBlanks = " \t\r\n";
    text.remove_prefix(std::min(text.find_first_not_of(kBlanks), text.size()));
    return text.substr(0, text.find_last_not_of(kBlanks) + 1);
}

std::string_view take_until(std::string_view& rest, char separator) {
    const std::string_view taken = rest.substr(0, rest.find(separator));
    rest.remove_prefix(std::min(taken.size() + 1, rest.size()));
    return taken;
}

bool is_word(std::string_view text, std::string_view others, size_t size_max) {
    return !text.empty() && text.size() <= size_max &&
           std::all_of(text.begin(), text.end(), [others](char c) {
               return is_alphanumeric(c) || others.find(c) != std::string_view::npos;
           });
}

bool is_printable(std::string_view text) {
    return std::all_of(text.begin(), text.end(), [](char c) { return c >= ' ' && c <= '~'; });
}

bool is_key(std::string_view text) {
    const auto forbidden = [](char c) { return (c >= 0 && c < ' ') || c == 0x7f || c == '\\'; };
    if (text.empty() || text.back() == '/' || !is_utf8(text) ||
        std::any_of(text.begin(), text.end(), forbidden)) {
        return false;
    }
    while (!text.empty()) {
        const std::string_view part = take_until(text, '/');
        if (part.empty() || part == "." || part == "..") return false;
    }
    return true;
}

std::optional<uint64_t> whole_number(std::string_view text) {
    uint64_t number = 0;
    const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), number);
    if (error != std::errc() || end != text.data() + text.size()) return std::nullopt;
    return number;
}

std::string compact_time(WallMs time) {
    const CivilTime t = civil_time(time);
    return fmt::format("{}{:02}{:02}T{:02}{:02}{:02}Z", t.year, t.month, t.day, t.hour, t.minute,
                       t.second);
}

std::string http_time(WallMs time) {
    const CivilTime t = civil_time(time);
    const auto weekday = static_cast<size_t>((days_before(t.year, t.month) + t.day - 1) % 7);
    return fmt::format("{}, {:02} {} {} {:02}:{:02}:{:02} GMT", kDaysFromThursday[weekday], t.day,
                       kMonths[static_cast<size_t>(t.month - 1)], t.year, t.hour, t.minute,
                       t.second);
}

std::optional<WallMs> parse_http_time(std::string_view text) {
    if (text.size() != 29 || !text.ends_with(" GMT")) return std::nullopt;
    const auto month = std::find(kMonths.begin(), kMonths.end(), text.substr(8, 3));
    return wall_time(digits_at(text, 12, 4), month - kMonths.begin() + 1, digits_at(text, 5, 2),
                     text.substr(17, 8));
}

std::optional<WallMs> parse_iso_time(std::string_view text) {
    if (text.size() < 20 || text[10] != 'T') return std::nullopt;
    auto time = wall_time(digits_at(text, 0, 4), digits_at(text, 5, 2), digits_at(text, 8, 2),
                          text.substr(11, 8));
    if (!time) return std::nullopt;
    text.remove_prefix(19);
    if (text.front() == '.') {
        text.remove_prefix(1);
        for (int64_t unit = 100; !text.empty() && is_digit(text.front()); unit /= 10) {
            time->value += unit * (text.front() - '0');
            text.remove_prefix(1);
        }
    }
    return text == "Z" || text == "+00:00" ? time : std::nullopt;
}

bool WebAddress::loopback() const {
    if (host == "localhost" || host == "[::1]") return true;
    if (!host.starts_with("127.") || host.ends_with('.')) return false;
    // A resolver would take anything but an address as a name, such as 127.0.0.256 or 127.0.0.09.
    std::string_view rest = host;
    for (int part = 0; part < 4; ++part) {
        const std::string_view digits = take_until(rest, '.');
        if (whole_number(digits).value_or(256) > 255) return false;
        if (digits.size() > 1 && digits.front() == '0') return false;
    }
    return rest.empty();
}

std::optional<WebAddress> parse_web_address(std::string_view text) {
    WebAddress address;
    address.tls = text.starts_with("https://");
    if (!address.tls && !text.starts_with("http://")) return std::nullopt;
    text.remove_prefix(address.tls ? 8 : 7);
    const std::string_view authority = text.substr(0, text.find('/'));
    const std::string_view path = text.substr(authority.size());
    const bool bracketed = authority.starts_with('[');
    const std::string_view host =
        authority.substr(0, bracketed ? authority.find(']') + 1 : authority.find(':'));
    const bool good_host =
        bracketed ? host.size() > 2 && is_word(host.substr(1, host.size() - 2), ":.", kHostBytesMax)
                  : is_word(host, "-._", kHostBytesMax);
    if (!good_host || (!path.empty() && !is_word(path, "/-._~%", kWebPathBytesMax))) {
        return std::nullopt;
    }
    if (const std::string_view port = authority.substr(host.size()); !port.empty()) {
        const uint64_t number = whole_number(port.substr(1)).value_or(0);
        if (port.front() != ':' || number < 1 || number > UINT16_MAX) return std::nullopt;
    }
    address.authority = authority;
    address.host = host;
    address.path = path;
    return address;
}

bool is_loopback_url(std::string_view url) {
    const size_t scheme_end = url.find("://");
    if (scheme_end == std::string_view::npos) return false;
    std::string_view authority = url.substr(scheme_end + 3);
    authority = authority.substr(0, authority.find_first_of("/?#"));
    authority.remove_prefix(authority.rfind('@') + 1);
    const auto address = parse_web_address("http://" + std::string(authority));
    return address && address->loopback();
}

}  // namespace millrace::objects
