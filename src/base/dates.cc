// src/base/dates.cc: the Gregorian calendar in UTC, and times as text.
#include "millrace/base/dates.h"

#include <fmt/core.h>

#include <algorithm>
#include <array>

#include "millrace/base/text.h"

namespace millrace {
namespace {

constexpr int64_t kDaySeconds = 86'400;
constexpr int64_t kMicrosPerDay = kDaySeconds * 1'000'000;
constexpr int64_t kDaysOf400Years = 146'097;
constexpr std::array<std::string_view, 12> kMonths = {"Jan", "Feb", "Mar", "Apr", "May", "Jun",
                                                      "Jul", "Aug", "Sep", "Oct", "Nov", "Dec"};
constexpr std::array<std::string_view, 7> kDaysFromThursday = {"Thu", "Fri", "Sat", "Sun",
                                                               "Mon", "Tue", "Wed"};

/// Rounds down, also below zero.
int64_t divided(int64_t number, int64_t by) { return number / by - (number % by < 0 ? 1 : 0); }
int64_t rest_of(int64_t number, int64_t by) { return (number % by + by) % by; }

/// Days from 1970 to the first of the month. Month 13 is the next January.
int64_t month_start(int64_t year, int64_t month) {
    static constexpr int kBefore[] = {0, 31, 59, 90, 120, 151, 181, 212, 243, 273, 304, 334, 365};
    const auto leap_years = [](int64_t last) {
        return divided(last, 4) - divided(last, 100) + divided(last, 400);
    };
    return (year - 1970) * 365 + leap_years(month > 2 ? year : year - 1) - leap_years(1969) +
           kBefore[month - 1];
}

CivilTime civil_of(int64_t days, int64_t second) {
    CivilTime civil{1969 + divided(days * 400, kDaysOf400Years),
                    1,
                    1,
                    second / 3600,
                    second / 60 % 60,
                    second % 60};
    while (month_start(civil.year + 1, 1) <= days)
        ++civil.year;
    while (month_start(civil.year, civil.month + 1) <= days)
        ++civil.month;
    civil.day = days - month_start(civil.year, civil.month) + 1;
    return civil;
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

CivilTime civil_time(WallMs time) {
    const int64_t all = divided(time.value, 1000);
    return civil_of(divided(all, kDaySeconds), rest_of(all, kDaySeconds));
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

std::optional<WallMs> parse_iso_time(std::string_view text) {
    const int64_t micros = parse_timestamp(text).value_or(-1);
    return micros >= 0 ? std::optional(WallMs{micros / 1000}) : std::nullopt;
}

std::optional<WallMs> parse_http_time(std::string_view text) {
    if (text.size() != 29 || !text.ends_with(" GMT")) return {};
    const auto month = std::ranges::find(kMonths, text.substr(8, 3)) - kMonths.begin() + 1;
    return parse_iso_time(fmt::format("{}-{:02}-{}T{}Z", text.substr(12, 4), month,
                                      text.substr(5, 2), text.substr(17, 8)));
}

std::string date_text(int64_t days) {
    const CivilTime t = civil_of(days, 0);
    return fmt::format("{:04}-{:02}-{:02}", t.year, t.month, t.day);
}

std::string timestamp_text(int64_t micros) {
    std::string text = iso_time(WallMs{divided(micros, 1000)});
    text.pop_back();
    const int64_t fraction = rest_of(micros, 1'000'000);
    return text + (fraction % 1000 == 0 ? fmt::format(".{:03}Z", fraction / 1000)
                                        : fmt::format(".{:06}Z", fraction));
}

std::string iso_time(WallMs time) {
    const CivilTime t = civil_time(time);
    return fmt::format("{:04}-{:02}-{:02}T{:02}:{:02}:{:02}Z", t.year, t.month, t.day, t.hour,
                       t.minute, t.second);
}

std::string compact_time(WallMs time) {
    std::string text = iso_time(time);
    std::erase_if(text, [](char c) { return c == '-' || c == ':'; });
    return text;
}

std::string http_time(WallMs time) {
    const CivilTime t = civil_time(time);
    const auto weekday = static_cast<size_t>(rest_of(divided(time.value, kDaySeconds * 1000), 7));
    return fmt::format("{}, {:02} {} {} {:02}:{:02}:{:02} GMT", kDaysFromThursday[weekday], t.day,
                       kMonths[static_cast<size_t>(t.month - 1)], t.year, t.hour, t.minute,
                       t.second);
}

}  // namespace millrace
