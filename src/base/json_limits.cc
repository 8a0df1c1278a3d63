// src/base/json_limits.cc: one pass over JSON text that counts nesting and keys.
#include "millrace/base/json_limits.h"

#include <fmt/core.h>

#include <algorithm>
#include <vector>

namespace millrace {
namespace {

std::string position_in(std::string_view text, size_t at) {
    const std::string_view before = text.substr(0, at);
    const size_t line_feed = before.rfind('\n');
    const size_t column = line_feed == std::string_view::npos ? at + 1 : at - line_feed;
    return fmt::format("line {}, column {}", std::ranges::count(before, '\n') + 1, column);
}

/// The index of the quote that ends the string opened at `at`, or an index beyond the text.
size_t closing_quote(std::string_view text, size_t at) {
    for (++at; at < text.size() && text[at] != '"'; ++at) {
        if (text[at] == '\\') ++at;
    }
    return at;
}

}  // namespace

std::string exceeded_json_limit(std::string_view text, const JsonLimits& limits) {
    if (text.size() > limits.bytes) return fmt::format("is larger than {} bytes", limits.bytes);
    std::vector<size_t> keys;  // of each array or object that is open
    for (size_t at = 0; at < text.size(); ++at) {
        const char c = text[at];
        if (c == '"') {
            at = closing_quote(text, at);
        } else if (c == '[' || c == '{') {
            if (keys.size() == limits.depth) {
                return fmt::format("is nested deeper than {} levels, at {}", limits.depth,
                                   position_in(text, at));
            }
            keys.push_back(0);
        } else if ((c == ']' || c == '}') && !keys.empty()) {
            keys.pop_back();
        } else if (c == ':' && !keys.empty() && ++keys.back() > limits.object_keys) {
            return fmt::format("has an object with more than {} keys, at {}", limits.object_keys,
                               position_in(text, at));
        }
    }
    return "";
}

}  // namespace millrace
