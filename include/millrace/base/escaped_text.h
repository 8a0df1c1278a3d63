// include/millrace/base/escaped_text.h: untrusted text, made safe for a log line or a terminal.
#pragma once

#include <string>
#include <string_view>

namespace millrace {

/// The text with `\xNN` for each byte of a control character (line feeds and tabs too), of a line
/// or paragraph separator, of a character that overrides the direction of writing, and of invalid
/// UTF-8. All other text is unchanged, so escaping twice gives the same as escaping once.
std::string with_controls_escaped(std::string_view text);

}  // namespace millrace
