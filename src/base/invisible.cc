// src/base/invisible.cc: the Unicode names of invisible characters.
#include "millrace/base/invisible.h"

#include <fmt/core.h>

#include <cstdint>

#include "millrace/base/utf8.h"

namespace millrace {
namespace {

struct InvisibleRange {
    uint32_t first;
    uint32_t last;
    const char* name;  // in lower case where it is that of a group
};

constexpr InvisibleRange kInvisibleRanges[] = {
    {0x00, 0x00, "NULL"},
    {0x0b, 0x0b, "LINE TABULATION"},
    {0x0c, 0x0c, "FORM FEED"},
    {0x1a, 0x1a, "SUBSTITUTE (Ctrl-Z)"},
    {0x1b, 0x1b, "ESCAPE"},
    {0x01, 0x08, "(a control character)"},
    {0x0e, 0x1f, "(a control character)"},
    {0x7f, 0x9f, "(a control character)"},
    {0xa0, 0xa0, "NO-BREAK SPACE"},
    {0xad, 0xad, "SOFT HYPHEN"},
    {0x2000, 0x200a, "(a space of another width)"},
    {0x200b, 0x200b, "ZERO WIDTH SPACE"},
    {0x200c, 0x200c, "ZERO WIDTH NON-JOINER"},
    {0x200d, 0x200d, "ZERO WIDTH JOINER"},
    {0x200e, 0x200e, "LEFT-TO-RIGHT MARK"},
    {0x200f, 0x200f, "RIGHT-TO-LEFT MARK"},
    {0x2028, 0x2028, "LINE SEPARATOR"},
    {0x2029, 0x2029, "PARAGRAPH SEPARATOR"},
    {0x202a, 0x202e, "(a mark of the writing direction)"},
    {0x202f, 0x202f, "NARROW NO-BREAK SPACE"},
    {0x2060, 0x2060, "WORD JOINER"},
    {0x2066, 0x2069, "(a mark of the writing direction)"},
    {0x3000, 0x3000, "IDEOGRAPHIC SPACE"},
    {0xfeff, 0xfeff, "ZERO WIDTH NO-BREAK SPACE (a byte order mark)"},
};

/// REQUIRES: exactly one character.
uint32_t code_point_of(std::string_view character) {
    uint32_t code = static_cast<uint8_t>(character.front());
    if (character.size() > 1) code &= 0xffU >> (character.size() + 1);
    for (const char byte : character.substr(1))
        code = code << 6U | (static_cast<uint8_t>(byte) & 0x3fU);
    return code;
}

}  // namespace

std::optional<InvisibleCharacter> first_invisible_character(std::string_view text) {
    InvisibleCharacter found;
    for (size_t at = 0; at < text.size(); ++found.column) {
        if (text[at] >= ' ' && text[at] <= '~') {
            ++at;
            continue;
        }
        if (text[at] == '\n') found = {found.line + 1, 0, {}};
        const Utf8Piece piece = utf8_piece(text.substr(at));
        const uint32_t code = piece.character ? code_point_of(text.substr(at, piece.bytes)) : ' ';
        at += piece.bytes;
        for (const InvisibleRange& range : kInvisibleRanges) {
            if (code < range.first || code > range.last) continue;
            found.name = fmt::format("U+{:04X} {}", code, range.name);
            return found;
        }
    }
    return std::nullopt;
}

}  // namespace millrace
