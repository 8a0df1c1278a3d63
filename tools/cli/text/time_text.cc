// tools/cli/text/time_text.cc: reads dates, durations, and shows how far behind a reader is.
#include "cli/text/time_text.h"

#include <fmt/core.h>

#include <algorithm>
#include <cmath>
#include <cstdio>
#include <ctime>

#include "cli/text/plain_number.h"

namespace millrace::cli {
namespace {

constexpr int64_t kSecondMs = 1000;
constexpr int64_t kMinuteMs = 60 * kSecondMs;
constexpr int64_t kHourMs = 60 * kMinuteMs;
constexpr int64_t kDayMs = 24 * kHourMs;
/// About 30,000 years: more is a slip, and sums of a few stay far from overflowing.
constexpr int64_t kDurationMsMax = 1'000'000'000'000'000;
constexpr int64_t kZoneMsMax = 18 * kHourMs;
constexpr size_t kYearDigitsMax = 9;

/// Takes exactly `count` digits.
std::optional<int> digits(std::string_view& text, size_t count) {
    if (text.size() < count) return std::nullopt;
    int number = 0;
    for (size_t i = 0; i < count; ++i) {
        if (text[i] < '0' || text[i] > '9') return std::nullopt;
        number = number * 10 + (text[i] - '0');
    }
    text.remove_prefix(count);
    return number;
}

bool take(std::string_view& text, char c) {
    if (text.empty() || text.front() != c) return false;
    text.remove_prefix(1);
    return true;
}

/// "Z", "+02", "+0200", "+02:00" or nothing; milliseconds east of Greenwich.
std::optional<int64_t> zone_ms(std::string_view text) {
    if (text.empty() || text == "Z") return 0;
    const bool west = text.front() == '-';
    if (!west && text.front() != '+') return std::nullopt;
    text.remove_prefix(1);
    const auto hours = digits(text, 2);
    if (!hours) return std::nullopt;
    int minutes = 0;
    if (!text.empty()) {
        take(text, ':');
        const auto found = digits(text, 2);
        if (!found || !text.empty()) return std::nullopt;
        minutes = *found;
    }
    const int64_t east = *hours * kHourMs + minutes * kMinuteMs;
    return west ? -east : east;
}

/// One "nU" of a duration, signed, the seconds with a fraction.
bool take_amount(std::string_view& text, double& amount, char& unit) {
    size_t size = 0;
    while (size < text.size() && (std::string_view("+-.0123456789").find(text[size]) !=
                                  std::string_view::npos))
        ++size;
    if (size == 0 || size == text.size()) return false;
    const std::string number(text.substr(0, size));
    char* end = nullptr;
    amount = std::strtod(number.c_str(), &end);
    if (end != number.c_str() + number.size()) return false;
    unit = static_cast<char>(std::toupper(static_cast<unsigned char>(text[size])));
    text.remove_prefix(size + 1);
    return true;
}

size_t leading_digits(std::string_view text) {
    return std::min(text.find_first_not_of("0123456789"), text.size());
}

/// "2026-11-21". The year may be longer: a producer that sends microseconds is in the year 58,000.
bool take_day(std::string_view& text, std::tm& time) {
    const auto year = digits(text, std::clamp<size_t>(leading_digits(text), 4, kYearDigitsMax));
    const auto month = year && take(text, '-') ? digits(text, 2) : std::nullopt;
    const auto day = month && take(text, '-') ? digits(text, 2) : std::nullopt;
    if (!day) return false;
    time.tm_year = *year - 1900;
    time.tm_mon = *month - 1;
    time.tm_mday = *day;
    return true;
}

/// "T09:14", " 09:14:02", " 09:14:02,118" or "T09:14:02.118345"; a timestamp keeps milliseconds.
bool take_clock(std::string_view& text, std::tm& time, int64_t& milliseconds) {
    if (!take(text, 'T') && !take(text, 't') && !take(text, ' ')) return false;
    const auto hour = digits(text, 2);
    const auto minute = hour && take(text, ':') ? digits(text, 2) : std::nullopt;
    if (!minute || *hour > 23 || *minute > 59) return false;
    time.tm_hour = *hour;
    time.tm_min = *minute;
    if (!take(text, ':')) return true;
    const auto second = digits(text, 2);
    if (!second || *second > 60) return false;
    time.tm_sec = *second;
    if (!take(text, '.') && !take(text, ',')) return true;
    const size_t count = leading_digits(text);
    for (size_t i = 0; i < 3; ++i)
        milliseconds = milliseconds * 10 + (i < count ? text[i] - '0' : 0);
    text.remove_prefix(count);
    return count > 0;
}

}  // namespace

std::optional<int64_t> parse_datetime(const std::string& text) {
    std::string_view rest = text;
    std::tm time{};
    const auto year = digits(rest, 4);
    if (!year || !take(rest, '-')) return std::nullopt;
    const auto month = digits(rest, 2);
    if (!month || !take(rest, '-')) return std::nullopt;
    const auto day = digits(rest, 2);
    if (!day || !take(rest, 'T')) return std::nullopt;
    const auto hour = digits(rest, 2);
    if (!hour || !take(rest, ':')) return std::nullopt;
    const auto minute = digits(rest, 2);
    if (!minute || !take(rest, ':')) return std::nullopt;
    const auto second = digits(rest, 2);
    if (!second) return std::nullopt;
    int64_t milliseconds = 0;
    if (take(rest, '.')) {
        const auto found = digits(rest, 3);
        if (!found) return std::nullopt;
        milliseconds = *found;
    }
    const auto east = zone_ms(rest);
    if (!east) return std::nullopt;
    time.tm_year = *year - 1900;
    time.tm_mon = *month - 1;
    time.tm_mday = *day;
    time.tm_hour = *hour;
    time.tm_min = *minute;
    time.tm_sec = *second;
    const int64_t seconds = timegm(&time);  // which makes a day that there is of the 31st of June
    if (time.tm_mon != *month - 1 || time.tm_mday != *day) return std::nullopt;
    return seconds * kSecondMs + milliseconds - *east;
}

std::optional<int64_t> parse_date(const std::string& text) {
    std::string_view rest = text;
    std::tm time{};
    int64_t milliseconds = 0;
    if (!take_day(rest, time)) return std::nullopt;
    if (!rest.empty() && !take_clock(rest, time, milliseconds)) return std::nullopt;
    take(rest, ' ');
    const bool is_utc = rest == "z" || rest == "UTC" || rest == "(UTC)";
    const auto east = is_utc ? 0 : zone_ms(rest);
    if (!east || std::abs(*east) > kZoneMsMax) return std::nullopt;
    const std::tm written = time;
    const int64_t seconds = timegm(&time);
    if (time.tm_mon != written.tm_mon || time.tm_mday != written.tm_mday) return std::nullopt;
    int64_t ms = 0;
    if (__builtin_mul_overflow(seconds, kSecondMs, &ms) ||
        __builtin_add_overflow(ms, milliseconds - *east, &ms))
        return std::nullopt;
    return ms;
}

std::optional<int64_t> parse_duration(const std::string& text) {
    std::string_view rest = text;
    const bool negative = take(rest, '-');
    if (!negative) take(rest, '+');
    if (!take(rest, 'P') && !take(rest, 'p')) return std::nullopt;
    int64_t total = 0;
    bool clock = false;
    bool any = false;
    while (!rest.empty()) {
        if (!clock && (take(rest, 'T') || take(rest, 't'))) {
            clock = true;
            continue;
        }
        double amount = 0;
        char unit = 0;
        if (!take_amount(rest, amount, unit)) return std::nullopt;
        const int64_t size = !clock && unit == 'D'  ? kDayMs
                             : clock && unit == 'H' ? kHourMs
                             : clock && unit == 'M' ? kMinuteMs
                             : clock && unit == 'S' ? kSecondMs
                                                    : 0;
        if (size == 0) return std::nullopt;
        const double ms = amount * static_cast<double>(size);
        if (std::abs(ms) > static_cast<double>(kDurationMsMax)) return std::nullopt;
        total += std::llround(ms);
        any = true;
    }
    if (!any) return std::nullopt;
    return negative ? -total : total;
}

std::optional<int64_t> parse_short_duration(const std::string& text) {
    constexpr std::pair<std::string_view, int64_t> kUnits[] = {
        {"w", 7 * kDayMs}, {"d", kDayMs},    {"h", kHourMs}, {"m", kMinuteMs},
        {"min", kMinuteMs}, {"s", kSecondMs}, {"ms", 1}};
    if (leading_digits(text) == 0) return parse_duration(text);
    int64_t total = 0;
    int64_t last_size = kDurationMsMax;
    for (std::string_view rest = text; !rest.empty();) {
        const std::string_view amount = rest.substr(0, rest.find_first_not_of("0123456789."));
        rest.remove_prefix(amount.size());
        rest.remove_prefix(std::min(rest.find_first_not_of(' '), rest.size()));
        const std::string_view unit = rest.substr(0, rest.find_first_of("0123456789 "));
        rest.remove_prefix(unit.size());
        take(rest, ' ');
        int64_t size = 0;
        for (const auto& [word, ms] : kUnits)
            size = unit == word ? ms : size;
        const auto part = size > 0 && size < last_size ? scaled_number(amount, size) : std::nullopt;
        if (!part || *part > kDurationMsMax) return std::nullopt;
        total += *part;
        last_size = size;
    }
    return total;
}

std::string behind_text(int64_t ms) {
    if (ms < kMinuteMs) {
        return fmt::format("{}.{} s", ms / kSecondMs, ms % kSecondMs / 100);
    }
    if (ms < kHourMs) return fmt::format("{}m {:02}s", ms / kMinuteMs, ms % kMinuteMs / kSecondMs);
    if (ms < kDayMs) return fmt::format("{}h {:02}m", ms / kHourMs, ms % kHourMs / kMinuteMs);
    return fmt::format("{}d {:02}h", ms / kDayMs, ms % kDayMs / kHourMs);
}

}  // namespace millrace::cli
