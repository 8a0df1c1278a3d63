// src/base/plain_text.cc: byte order marks, line ends, and what is no text.
#include "millrace/base/plain_text.h"

#include <algorithm>
#include <string_view>

namespace millrace {
namespace {

using namespace std::string_view_literals;

struct Sign {
    std::string_view begin;
    const char* what;
};

constexpr const char* kUtf16 = "is saved as UTF-16 (\"Unicode\"); save it as UTF-8";

// The longer first where one begins with the other.
constexpr Sign kSigns[] = {
    {"\xFF\xFE\0\0"sv, "is saved as UTF-32; save it as UTF-8"},
    {"\0\0\xFE\xFF"sv, "is saved as UTF-32; save it as UTF-8"},
    {"\xFF\xFE"sv, kUtf16},
    {"\xFE\xFF"sv, kUtf16},
    {"PK\x03\x04"sv, "is a spreadsheet or a ZIP archive; save it as text (CSV)"},
    {"\x1F\x8B"sv, "is compressed; unpack it with gunzip first"},
};

constexpr std::string_view kByteOrderMark = "\xEF\xBB\xBF";

void use_line_feeds(std::string& text) {
    const size_t first = text.find('\r');
    if (first == std::string::npos) return;
    size_t out = first;
    for (size_t in = first; in < text.size(); ++in) {
        if (text[in] != '\r') {
            text[out++] = text[in];
            continue;
        }
        text[out++] = '\n';
        if (in + 1 < text.size() && text[in + 1] == '\n') ++in;
    }
    text.resize(out);
}

}  // namespace

std::string make_plain(std::string& text) {
    for (const Sign& sign : kSigns) {
        if (text.starts_with(sign.begin)) return sign.what;
    }
    const size_t zero = text.find('\0');
    // Letters of UTF-16 without a mark have a zero before or behind them.
    if (zero <= 1 && text.size() > 1 && (text[0] != '\0' || text[1] != '\0')) return kUtf16;
    if (zero != std::string::npos) {
        const auto line = std::count(text.begin(), text.begin() + static_cast<std::ptrdiff_t>(zero), '\n') + 1;
        return "contains NUL bytes: it is corrupt or not a text file (line " + std::to_string(line) + ")";
    }
    if (text.starts_with(kByteOrderMark)) text.erase(0, kByteOrderMark.size());
    use_line_feeds(text);
    return "";
}

}  // namespace millrace
