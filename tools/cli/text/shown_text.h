// tools/cli/text/shown_text.h: names that strangers chose, made fit for a terminal.
//
// Group, member and transactional ids are any text at all. Piped JSON and `-o name` have them whole;
// what a person reads must neither move the cursor nor fill the screen.
#pragma once

#include <string>
#include <string_view>

namespace millrace::cli {

/// Control characters become \x1b and the like, what is no UTF-8 becomes U+FFFD.
std::string printable(std::string_view text, bool keep_lines = false);

/// `printable`, but line feeds and tabs pass. With `json`, JSON text keeps its value. std::cout and
/// std::cerr apply it to everything that they write to a terminal (standard_output.h).
std::string for_terminal(std::string_view text, bool json = false);

/// The text behind "error: " or "fix: ", `printable` with its lines. On a terminal the later lines
/// are indented, so that an id with a line feed cannot pass for a message of its own.
std::string message_text(std::string_view text);

/// One line of `-o name`: `printable` on a terminal, unchanged anywhere else.
std::string name_line(std::string_view name);

/// `printable`, and without its middle when it is long: ids of one program often differ at the end.
std::string shown_id(std::string_view id);

}  // namespace millrace::cli
