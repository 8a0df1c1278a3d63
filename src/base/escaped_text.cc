// src/base/escaped_text.cc: which characters may not reach a log or a terminal as they are.
#include "millrace/base/escaped_text.h"

#include <fmt/core.h>

#include "millrace/base/utf8.h"

namespace millrace {
namespace {

/// UTF-8 sorts as its code points do, so ranges of characters are ranges of strings.
bool is_control(std::string_view character) {
    const auto within = [character](std::string_view first, std::string_view last) {
        return character >= first && character <= last;
    };
    // NOLINTBEGIN(misc-misleading-bidirectional): these are the characters to find
    return character < " " || within("\x7f", "\u009f") || within("\u2028", "\u202e") ||
           within("\u2066", "\u2069");
    // NOLINTEND(misc-misleading-bidirectional)
}

}  // namespace

std::string with_controls_escaped(std::string_view text) {
    std::string out;
    out.reserve(text.size());
    while (!text.empty()) {
        const Utf8Piece piece = utf8_piece(text);
        const std::string_view bytes = text.substr(0, piece.bytes);
        if (piece.character && !is_control(bytes)) {
            out += bytes;
        } else {
            for (const char byte : bytes)
                out += fmt::format("\\x{:02x}", static_cast<unsigned char>(byte));
        }
        text.remove_prefix(piece.bytes);
    }
    return out;
}

}  // namespace millrace
