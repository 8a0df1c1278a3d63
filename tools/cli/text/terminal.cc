// tools/cli/text/terminal.cc: how much room a terminal has, and text that keeps to it.
#include "cli/text/terminal.h"

#include <sys/ioctl.h>
#include <unistd.h>

#include <algorithm>

#include "cli/text/shown_text.h"

namespace millrace::cli {
namespace {

constexpr size_t kTextColumnsMin = 20;

int columns_of(int descriptor) {
    if (isatty(descriptor) == 0) return 0;
    winsize size{};
    // Serial lines and some editors do not know their size.
    if (ioctl(descriptor, TIOCGWINSZ, &size) != 0 || size.ws_col == 0) return kUsualColumns;
    return size.ws_col;
}

bool starts_character(char c) { return (static_cast<unsigned char>(c) & 0xC0) != 0x80; }

/// Where a line may end: behind a comma, or before a blank.
size_t end_of_word(std::string_view text, size_t from) {
    size_t end = from;
    while (end < text.size() && text[end] != ' ') {
        ++end;
        if (text[end - 1] == ',' && end - from > 1) break;
    }
    return end;
}

}  // namespace

int output_columns() { return columns_of(STDOUT_FILENO); }
int error_columns() { return columns_of(STDERR_FILENO); }

size_t width_of(std::string_view text) {
    return static_cast<size_t>(std::count_if(text.begin(), text.end(), starts_character));
}

std::vector<std::string> wrapped(std::string_view text, size_t columns) {
    std::vector<std::string> lines(1);
    for (size_t at = 0; at < text.size();) {
        const size_t word = std::min(text.find_first_not_of(' ', at), text.size());
        const size_t end = end_of_word(text, word);
        const std::string_view piece = text.substr(word, end - word);
        std::string& line = lines.back();
        const size_t blanks = line.empty() && lines.size() > 1 ? 0 : word - at;
        if (!line.empty() && width_of(line) + blanks + width_of(piece) > columns)
            lines.emplace_back(piece);
        else
            line += std::string(blanks, ' ') + std::string(piece);
        at = end;
    }
    return lines;
}

std::string paragraph(std::string_view text, size_t indent) {
    const auto columns = static_cast<size_t>(output_columns());
    if (columns < indent + kTextColumnsMin) return std::string(text) + "\n";
    std::string out;
    // The first line has as much room as the others, so its start takes part as a word.
    for (const std::string& line : wrapped(printable(text), columns - indent)) {
        if (!out.empty()) out += std::string(indent, ' ');
        out += line + "\n";
    }
    return out;
}

std::string facts(std::string_view text, int columns) {
    constexpr std::string_view kBetween = "   ";
    constexpr std::string_view kIndent = "  ";
    const std::string shown = printable(text);
    if (columns > 0) text = shown;
    std::string out;
    size_t width = 0;
    while (true) {
        const size_t end = std::min(text.find(kBetween), text.size());
        const std::string_view fact = text.substr(0, end);
        if (!out.empty()) {
            const size_t wide = width + kBetween.size() + width_of(fact);
            const bool fits = columns <= 0 || wide <= static_cast<size_t>(columns);
            out += fits ? kBetween : "\n";
            if (!fits) out += kIndent;
            width = fits ? width + kBetween.size() : kIndent.size();
        }
        out += fact;
        width += width_of(fact);
        if (end == text.size()) return out + "\n";
        text.remove_prefix(end + kBetween.size());
    }
}

std::string cut_to(std::string_view text, size_t columns) {
    if (width_of(text) <= columns) return std::string(text);
    std::string cut;
    size_t width = 0;
    for (const char c : text) {
        width += starts_character(c) ? 1 : 0;
        if (width >= columns) break;
        cut += c;
    }
    return cut + "…";
}

}  // namespace millrace::cli
