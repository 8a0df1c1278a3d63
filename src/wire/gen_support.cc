// src/wire/gen_support.cc: text of strangers, and comparison of record chains.
#include "wire/gen_support.h"

#include <algorithm>

#include "millrace/base/utf8.h"

namespace millrace::wire {
namespace {

void repair(Reader& reader, std::string& text) {
    if (is_ascii(text)) [[likely]]
        return;
    text = utf8_repaired(text);
    // A response could not carry it.
    if (text.size() > kStringBytesMax) reader.fail("string too long");
}

}  // namespace

void write_error_message(Writer& writer, const std::string& text, bool flexible) {
    size_t size = std::min<size_t>(text.size(), kStringBytesMax);
    const auto continues = [&](size_t at) { return (static_cast<unsigned char>(text[at]) & 0xC0U) == 0x80U; };
    while (size > 0 && size < text.size() && continues(size)) --size;
    writer.string(std::string_view(text).substr(0, size), flexible);
}

std::string read_string(Reader& reader, bool flexible) {
    std::string text = reader.string(flexible);
    repair(reader, text);
    return text;
}

std::optional<std::string> read_nullable_string(Reader& reader, bool flexible) {
    std::optional<std::string> text = reader.nullable_string(flexible);
    if (text) repair(reader, *text);
    return text;
}

bool same_records(const BufferChain& a, const BufferChain& b) {
    if (a.size() != b.size()) return false;
    const Result<Buffer> left = a.flatten();
    const Result<Buffer> right = b.flatten();
    return left.ok() && right.ok() && *left == *right;
}

}  // namespace millrace::wire
