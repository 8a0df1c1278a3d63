// src/base/text.cc: case, trimming and splitting.
#include "millrace/base/text.h"

namespace millrace {

std::string lower_case(std::string_view text) {
    std::string out(text);
    std::ranges::transform(out, out.begin(), to_lower);
    return out;
}

std::string upper_case(std::string_view text) {
    std::string out(text);
    std::ranges::transform(out, out.begin(), to_upper);
    return out;
}

bool says_true(std::string_view text) { return same_but_case(trimmed(text, " \t"), "true"); }

std::string_view trimmed(std::string_view text, std::string_view characters) {
    text.remove_prefix(std::min(text.find_first_not_of(characters), text.size()));
    return trimmed_end(text, characters);
}

std::string_view trimmed_end(std::string_view text, std::string_view characters) {
    return text.substr(0, text.find_last_not_of(characters) + 1);
}

std::string_view take_until(std::string_view& rest, char separator) {
    const std::string_view taken = rest.substr(0, rest.find(separator));
    rest.remove_prefix(std::min(taken.size() + 1, rest.size()));
    return taken;
}

std::vector<std::string_view> split_all(std::string_view text, char separator) {
    std::vector<std::string_view> parts(static_cast<size_t>(std::ranges::count(text, separator)) +
                                        1);
    for (std::string_view& part : parts)
        part = take_until(text, separator);
    return parts;
}

std::vector<std::string_view> split_nonempty(std::string_view text, char separator) {
    std::vector<std::string_view> parts;
    while (!text.empty()) {
        if (const std::string_view part = take_until(text, separator); !part.empty())
            parts.push_back(part);
    }
    return parts;
}

std::vector<std::string> split_list(std::string_view text) {
    std::vector<std::string> items;
    while (!text.empty()) {
        if (const std::string_view item = trimmed(take_until(text, ',')); !item.empty())
            items.emplace_back(item);
    }
    return items;
}

}  // namespace millrace
