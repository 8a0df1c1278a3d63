// src/base/pattern_limits.cc: counts what is costly in a pattern without parsing it.
//
// Each count is an upper bound: text that only looks like a class or a repetition is counted too.
#include "millrace/base/pattern_limits.h"

#include <algorithm>

namespace millrace {
namespace {

/// RE2 refuses larger counts by itself.
constexpr size_t kCountMax = 1'000;

/// The larger count of "m,n}", "m,}" or "m}"; 0 for any other text.
size_t repetitions(std::string_view text) {
    size_t largest = 0;
    size_t count = 0;
    for (const char c : text) {
        if (c == '}') return largest;
        if (c != ',' && (c < '0' || c > '9')) break;
        count = c == ',' ? 0 : std::min(count * 10 + static_cast<size_t>(c - '0'), kCountMax);
        largest = std::max(largest, count);
    }
    return 0;
}

/// Whether the flags behind "(?" name the one for case.
bool names_case_flag(std::string_view text) {
    return text.substr(0, text.find_first_not_of("imsU-")).find('i') != std::string_view::npos;
}

bool may_be_beyond_ascii(std::string_view text) {
    return text.starts_with("\\x{") ||
           (!text.empty() && static_cast<unsigned char>(text.front()) >= 0x80);
}

}  // namespace

std::optional<std::string> pattern_too_costly(std::string_view pattern) {
    size_t classes = 0;
    size_t repeated = 0;
    bool ignores_case = false;
    for (size_t at = 0; at < pattern.size(); ++at) {
        const char c = pattern[at];
        const std::string_view rest = pattern.substr(at + 1);
        if (c == '\\' && (rest.starts_with('p') || rest.starts_with('P'))) classes += 1;
        if (c == '-' && ignores_case && may_be_beyond_ascii(rest)) classes += 1;
        if (c == '(' && rest.starts_with('?') && names_case_flag(rest.substr(1))) {
            ignores_case = true;
        }
        if (c == '{') repeated += repetitions(rest);
    }
    if (classes > kPatternUnicodeClassesMax) {
        return "pattern too large: more than " + std::to_string(kPatternUnicodeClassesMax) +
               " Unicode classes";
    }
    if (repeated > kPatternRepetitionsMax) {
        return "pattern too large: its counted repetitions add up to more than " +
               std::to_string(kPatternRepetitionsMax);
    }
    return std::nullopt;
}

}  // namespace millrace
