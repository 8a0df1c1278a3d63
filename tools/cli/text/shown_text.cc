// tools/cli/text/shown_text.cc: names that strangers chose, made fit for a terminal.
#include "cli/text/shown_text.h"

#include <fmt/core.h>

#include <optional>
#include <vector>

#include "cli/text/terminal.h"
#include "millrace/base/utf8.h"

namespace millrace::cli {
namespace {

constexpr size_t kIdCharactersMax = 100;
constexpr size_t kIdTailCharacters = 40;  // the UUID that ends a member id, and some more

/// The code point of a character that a terminal acts on instead of showing it: C0, DEL, C1, and
/// those that reorder the text after them (bidirectional embeddings, overrides and isolates).
std::optional<uint32_t> control_of(std::string_view character) {
    const auto byte = [character](size_t at) -> uint32_t {
        return static_cast<unsigned char>(character[at]);
    };
    if (character.size() == 1 && (byte(0) < 0x20 || byte(0) == 0x7F)) return byte(0);
    if (character.size() == 2 && byte(0) == 0xC2 && byte(1) < 0xA0) return byte(1);
    if (character.size() != 3 || byte(0) != 0xE2) return std::nullopt;
    const uint32_t point = 0x2000 | (byte(1) & 0x3F) << 6 | (byte(2) & 0x3F);
    const bool reorders = (point >= 0x202A && point <= 0x202E) || (point >= 0x2066 && point <= 0x2069);
    return reorders ? std::optional(point) : std::nullopt;
}

/// `kept`: control characters that pass. `as_json`: the escapes are those of a JSON string.
std::string escaped(std::string_view text, std::string_view kept, bool as_json) {
    std::string shown;
    while (!text.empty()) {
        const Utf8Piece piece = utf8_piece(text);
        const std::string_view character = text.substr(0, piece.bytes);
        const auto control = piece.character ? control_of(character) : std::nullopt;
        if (!piece.character)
            shown += "\uFFFD";
        else if (!control || kept.find(character) != std::string_view::npos)
            shown += character;
        else if (as_json || *control > 0xFF)
            shown += fmt::format("\\u{:04x}", *control);
        else
            shown += fmt::format("\\x{:02x}", *control);
        text.remove_prefix(piece.bytes);
    }
    return shown;
}

/// Where each character begins, and the end.
std::vector<size_t> character_starts(std::string_view text) {
    std::vector<size_t> starts;
    for (size_t at = 0; at < text.size(); at += utf8_piece(text.substr(at)).bytes)
        starts.push_back(at);
    starts.push_back(text.size());
    return starts;
}

}  // namespace

std::string printable(std::string_view text, bool keep_lines) {
    return escaped(text, keep_lines ? "\n" : "", false);
}

std::string for_terminal(std::string_view text, bool json) { return escaped(text, "\n\t", json); }

std::string message_text(std::string_view text) {
    std::string shown;
    const bool indents = error_columns() > 0;
    for (const char c : printable(text, true)) {
        shown += c;
        if (c == '\n' && indents) shown += "       ";
    }
    return shown;
}

std::string name_line(std::string_view name) {
    return (output_columns() > 0 ? printable(name) : std::string(name)) + '\n';
}

std::string shown_id(std::string_view id) {
    std::string shown = printable(id);
    const std::vector<size_t> starts = character_starts(shown);
    const size_t characters = starts.size() - 1;
    if (characters <= kIdCharactersMax) return shown;
    const size_t head = starts[kIdCharactersMax - kIdTailCharacters - 1];
    return shown.substr(0, head) + "\u2026" + shown.substr(starts[characters - kIdTailCharacters]);
}

}  // namespace millrace::cli
