// include/millrace/base/invisible.h: characters that an editor does not show, or shows as a blank.
#pragma once

#include <cstddef>
#include <optional>
#include <string>
#include <string_view>

namespace millrace {

struct InvisibleCharacter {
    size_t line = 1;
    size_t column = 1;  // in characters
    std::string name;   // "U+00A0 NO-BREAK SPACE"
};

/// The first one in a text of UTF-8. Blanks, tabs and line ends do not count.
std::optional<InvisibleCharacter> first_invisible_character(std::string_view text);

}  // namespace millrace
