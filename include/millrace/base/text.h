// include/millrace/base/text.h: characters, case, trimming, splitting and joining. Pure.
//
// Letters and case are those of ASCII, whatever the locale is. Results that are views point into
// the argument.
#pragma once

#include <algorithm>
#include <functional>
#include <string>
#include <string_view>
#include <type_traits>
#include <vector>

namespace millrace {

constexpr bool is_digit(char c) { return c >= '0' && c <= '9'; }
constexpr bool is_upper(char c) { return c >= 'A' && c <= 'Z'; }
constexpr bool is_lower(char c) { return c >= 'a' && c <= 'z'; }
constexpr bool is_letter(char c) { return is_upper(c) || is_lower(c); }
constexpr bool is_alphanumeric(char c) { return is_letter(c) || is_digit(c); }
constexpr char to_lower(char c) { return is_upper(c) ? static_cast<char>(c | 0x20) : c; }
constexpr char to_upper(char c) { return is_lower(c) ? static_cast<char>(c & ~0x20) : c; }

std::string lower_case(std::string_view text);
std::string upper_case(std::string_view text);
/// String.equalsIgnoreCase.
inline bool same_but_case(std::string_view a, std::string_view b) {
    return std::ranges::equal(a, b, {}, to_lower, to_lower);
}
/// Boolean.parseBoolean(text.trim()): for switches that have no row in the table of keys.
bool says_true(std::string_view text);

inline constexpr std::string_view kWhiteSpace = " \t\r\n";
/// Without `characters` at both ends, or only at the end.
std::string_view trimmed(std::string_view text, std::string_view characters = kWhiteSpace);
std::string_view trimmed_end(std::string_view text, std::string_view characters = kWhiteSpace);

/// Takes the text up to the first `separator` from `rest`, and drops the separator.
std::string_view take_until(std::string_view& rest, char separator);
/// One more part than there are separators.
std::vector<std::string_view> split_all(std::string_view text, char separator);
/// Without the empty parts.
std::vector<std::string_view> split_nonempty(std::string_view text, char separator);
/// The items of a comma-separated list: trimmed, and without the empty ones.
std::vector<std::string> split_list(std::string_view text);

/// `text_of` gives a text or an integer for each item.
template <class Items, class TextOf = std::identity>
std::string joined(const Items& items, std::string_view separator, const TextOf& text_of = {}) {
    std::string text;
    std::string_view before;
    for (const auto& item : items) {
        text += before;
        before = separator;
        if constexpr (std::is_integral_v<std::decay_t<decltype(std::invoke(text_of, item))>>) {
            text += std::to_string(std::invoke(text_of, item));
        } else {
            text += std::invoke(text_of, item);
        }
    }
    return text;
}

}  // namespace millrace
