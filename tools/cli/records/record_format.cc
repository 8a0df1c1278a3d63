// tools/cli/records/record_format.cc: the format of `consume -f`, in kcat's letters.
#include "cli/records/record_format.h"

#include <fmt/core.h>

#include <cctype>
#include <string_view>

#include "millrace/base/encoding.h"

namespace millrace::cli {
namespace {

constexpr std::string_view kLetters = "tpoTkvshKSRd%";
constexpr std::string_view kEscapes = "\\t \\n \\r \\0 \\xHH \\\\";

std::string text_of(const std::optional<ByteView>& bytes) {
    return bytes ? std::string(bytes->text()) : std::string();
}

/// The character behind a backslash at `at`, which moves behind all that it took.
char escape(const std::string& text, size_t& at) {
    const char letter = at < text.size() ? text[at++] : '\\';
    switch (letter) {
        case 'n': return '\n';
        case 't': return '\t';
        case 'r': return '\r';
        case '0': return '\0';
        default: break;
    }
    const int high = letter == 'x' && at < text.size() ? hex_value(text[at]) : -1;
    const int low = high >= 0 && at + 1 < text.size() ? hex_value(text[at + 1]) : -1;
    if (low >= 0) {
        at += 2;
        return static_cast<char>(high * 16 + low);
    }
    if (std::isalnum(static_cast<unsigned char>(letter)) == 0) return letter;
    throw Failure{kUsage, fmt::format("unknown escape sequence '\\{}' in '{}'", letter, text),
                  fmt::format("Use one of: {}", kEscapes)};
}

std::string headers_of(const FetchedRecord& found) {
    std::string text;
    record::HeaderView header;
    for (auto walk = found.record.headers(); walk.next(header);) {
        text += (text.empty() ? "" : ",") + std::string(header.key) + "=";
        text += header.value ? std::string(header.value->text()) : "NULL";
    }
    return text;
}

std::string field(char letter, const FetchedRecord& found) {
    const auto size = [](const std::optional<ByteView>& bytes) {
        return bytes ? static_cast<int64_t>(bytes->size) : -1;
    };
    switch (letter) {
        case 't': return found.partition.topic;
        case 'p': return std::to_string(found.partition.partition);
        case 'o': return std::to_string(found.offset);
        case 'T': return std::to_string(found.timestamp);
        case 'd': return std::to_string(found.delivery_count.value_or(1));
        case 'k': return text_of(found.record.key);
        case 'v':
        case 's': return text_of(found.record.value);
        case 'h': return headers_of(found);
        case 'K': return std::to_string(size(found.record.key));
        case 'S': return std::to_string(size(found.record.value));
        case 'R': {
            std::string bytes(4, '\0');
            const auto value = static_cast<uint32_t>(size(found.record.value));
            for (size_t i = 0; i < bytes.size(); ++i)
                bytes[i] = static_cast<char>(value >> (24 - 8 * i));
            return bytes;
        }
        default: return "%";
    }
}

}  // namespace

std::string unescaped(const std::string& text) {
    std::string out;
    for (size_t at = 0; at < text.size();) {
        const char c = text[at++];
        out += c == '\\' ? escape(text, at) : c;
    }
    return out;
}

RecordFormat::RecordFormat(const std::string& format) {
    std::string plain;
    for (size_t at = 0; at < format.size();) {
        const char c = format[at++];
        if (c == '\\') {
            plain += escape(format, at);
        } else if (c != '%') {
            plain += c;
        } else {
            const char letter = at < format.size() ? format[at++] : '\0';
            if (letter == '\0' || kLetters.find(letter) == std::string_view::npos) {
                throw Failure{
                    kUsage, fmt::format("unknown placeholder '%{}' in -f '{}'",
                                        letter == '\0' ? "" : std::string(1, letter), format),
                    "Use %t topic, %p partition, %o offset, %T time, %k key, %v value, %h headers, %K "
                    "and %S sizes, %d delivery count, or %% for a percent sign."};
            }
            parts_.push_back({0, std::move(plain)});
            parts_.push_back({letter, ""});
            plain.clear();
        }
    }
    parts_.push_back({0, std::move(plain)});
}

std::string RecordFormat::text_of(const FetchedRecord& found) const {
    std::string out;
    for (const Part& part : parts_)
        out += part.letter == 0 ? part.text : field(part.letter, found);
    return out;
}

}  // namespace millrace::cli
