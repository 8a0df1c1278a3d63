// tools/cli/text/plain_number.cc: config values with units, as people write them.
#include "cli/text/plain_number.h"

#include <algorithm>
#include <cctype>
#include <cstdint>
#include <limits>
#include <string_view>

#include "cli/text/number_text.h"
#include "cli/text/time_text.h"
#include "millrace/base/text.h"

namespace millrace::cli {
namespace {

/// Commands print at most two. With three, "1.000" is a thousand in many countries.
constexpr size_t kDecimalsMax = 2;

struct Unit {
    const char* word;
    int64_t factor;
};
constexpr Unit kSizeUnits[] = {
    {"B", 1},           {"KiB", 1LL << 10},    {"MiB", 1LL << 20},        {"GiB", 1LL << 30},
    {"TiB", 1LL << 40}, {"PiB", 1LL << 50},    {"KB", 1000},              {"MB", 1'000'000},
    {"GB", 1'000'000'000}, {"TB", 1'000'000'000'000}};

/// What one unit of the key is in milliseconds; 0 when the key does not count time.
int64_t time_scale(std::string_view key) {
    if (key.ends_with(".ms") || key.ends_with(".millis")) return 1;
    if (key.ends_with(".seconds") || key.ends_with(".secs")) return 1000;
    if (key.ends_with(".minutes")) return 60'000;
    if (key.ends_with(".hours")) return 3'600'000;
    return 0;
}

bool counts_bytes(std::string_view key) {
    return key.find("bytes") != std::string_view::npos || key.ends_with(".size") ||
           key.ends_with(".throttled.rate") || key.starts_with("balancer.throttle.");
}

}  // namespace

std::optional<int64_t> scaled_number(std::string_view amount, int64_t factor) {
    if (amount.find_first_not_of("0123456789.") != std::string_view::npos) return std::nullopt;
    const size_t point = std::min(amount.find('.'), amount.size());
    const std::string_view decimals = amount.substr(std::min(point + 1, amount.size()));
    const auto whole = number_of<int64_t>(amount.substr(0, point));
    if (!whole || decimals.size() > kDecimalsMax) return std::nullopt;
    int64_t part = 0;
    if (point < amount.size()) {
        const auto numerator = number_of<int64_t>(decimals);
        if (!numerator) return std::nullopt;
        const int64_t denominator = decimals.size() == 1 ? 10 : 100;
        part = (*numerator * factor + denominator / 2) / denominator;
        if (part == 0 && *numerator > 0) return std::nullopt;
    }
    if (*whole > (std::numeric_limits<int64_t>::max() - part) / factor) return std::nullopt;
    return *whole * factor + part;
}

std::string without_grouping(const std::string& text) {
    const size_t start = text.starts_with('+') || text.starts_with('-') ? 1 : 0;
    const size_t comma = text.find(',');
    if (comma == std::string::npos || comma == start || comma - start > 3 || text[start] == '0' ||
        (text.size() - comma) % 4 != 0)
        return text;
    std::string plain = text.substr(0, start);
    for (size_t at = start; at < text.size(); ++at) {
        const bool between_groups = at >= comma && (at - comma) % 4 == 0;
        if (between_groups ? text[at] != ',' : text[at] < '0' || text[at] > '9') return text;
        if (!between_groups) plain += text[at];
    }
    return plain;
}

std::string plain_number(const std::string& key, const std::string& text) {
    const size_t digits = text.find_first_not_of("0123456789.");
    if (digits == 0 || digits == std::string::npos) return text;
    if (const int64_t scale = time_scale(key); scale != 0) {
        const auto ms = parse_short_duration(text);
        return ms && *ms % scale == 0 ? std::to_string(*ms / scale) : text;
    }
    if (!counts_bytes(key)) return text;
    std::string_view unit = text;
    unit.remove_prefix(std::min(text.find_first_not_of(' ', digits), text.size()));
    if (unit.ends_with("/s")) unit.remove_suffix(2);
    for (const Unit& known : kSizeUnits) {
        if (!same_but_case(unit, known.word)) continue;
        const auto bytes = scaled_number(std::string_view(text).substr(0, digits), known.factor);
        return bytes ? std::to_string(*bytes) : text;
    }
    return text;
}

}  // namespace millrace::cli
