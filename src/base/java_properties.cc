// src/base/java_properties.cc: Java's properties, as java.util.Properties.load reads them.
#include "millrace/base/java_properties.h"

#include <algorithm>
#include <cstdint>

#include "millrace/base/encoding.h"
#include "millrace/base/utf8.h"

namespace millrace {
namespace {

bool is_space(char c) { return c == ' ' || c == '\t' || c == '\f'; }

void append_utf8(std::string& out, uint32_t code) {
    if (code < 0x80) {
        out += static_cast<char>(code);
    } else if (code < 0x800) {
        out += static_cast<char>(0xC0 | (code >> 6));
        out += static_cast<char>(0x80 | (code & 0x3F));
    } else if (code < 0x10000) {
        out += static_cast<char>(0xE0 | (code >> 12));
        out += static_cast<char>(0x80 | ((code >> 6) & 0x3F));
        out += static_cast<char>(0x80 | (code & 0x3F));
    } else {
        out += static_cast<char>(0xF0 | (code >> 18));
        out += static_cast<char>(0x80 | ((code >> 12) & 0x3F));
        out += static_cast<char>(0x80 | ((code >> 6) & 0x3F));
        out += static_cast<char>(0x80 | (code & 0x3F));
    }
}

std::optional<uint32_t> hex4(std::string_view digits) {
    if (digits.size() < 4) return std::nullopt;
    uint32_t value = 0;
    for (char c : digits.substr(0, 4)) {
        if (hex_value(c) < 0) return std::nullopt;
        value = value << 4 | static_cast<uint32_t>(hex_value(c));
    }
    return value;
}

/// Escapes resolved. Nothing when a \u is malformed.
std::optional<std::string> unescape(std::string_view raw, PropertiesEncoding encoding) {
    std::string out;
    const auto append_byte = [&](char byte) {
        if (encoding == PropertiesEncoding::Utf8)
            out += byte;
        else
            append_utf8(out, static_cast<unsigned char>(byte));
    };
    for (size_t i = 0; i < raw.size(); ++i) {
        if (raw[i] != '\\' || i + 1 == raw.size()) {
            append_byte(raw[i]);
            continue;
        }
        const char c = raw[++i];
        if (c == 't')
            out += '\t';
        else if (c == 'n')
            out += '\n';
        else if (c == 'r')
            out += '\r';
        else if (c == 'f')
            out += '\f';
        else if (c != 'u')
            append_byte(c);
        else {
            auto code = hex4(raw.substr(i + 1));
            if (!code) return std::nullopt;
            i += 4;
            // A surrogate pair is one character.
            if (*code >= 0xD800 && *code < 0xDC00 && raw.substr(i + 1, 2) == "\\u") {
                if (const auto low = hex4(raw.substr(i + 3)); low && *low >= 0xDC00) {
                    code = 0x10000 + ((*code - 0xD800) << 10) + (*low - 0xDC00);
                    i += 6;
                }
            }
            append_utf8(out, *code);
        }
    }
    return out;
}

bool continues(std::string_view line) {
    size_t slashes = 0;
    while (slashes < line.size() && line[line.size() - 1 - slashes] == '\\')
        ++slashes;
    return slashes % 2 == 1;
}

/// Where the key ends: the first '=', ':' or blank that is not escaped.
size_t key_end(std::string_view line) {
    for (size_t i = 0; i < line.size(); ++i) {
        if (line[i] == '\\')
            ++i;
        else if (line[i] == '=' || line[i] == ':' || is_space(line[i]))
            return i;
    }
    return line.size();
}

JavaProperty property_of(std::string_view line, PropertiesEncoding encoding) {
    const size_t end = key_end(line);
    size_t start = end;
    while (start < line.size() && is_space(line[start]))
        ++start;
    if (start < line.size() && (line[start] == '=' || line[start] == ':')) {
        ++start;
        while (start < line.size() && is_space(line[start]))
            ++start;
    }
    const std::string_view raw = line.substr(std::min(start, line.size()));
    const auto key = unescape(line.substr(0, end), encoding);
    const auto value = unescape(raw, encoding);
    JavaProperty property;
    property.malformed = !key || !value;
    if (property.malformed) return property;
    property.key = *key;
    property.value = *value;
    property.utf8 = !is_ascii(raw) && is_utf8(raw);
    return property;
}

std::vector<std::string_view> lines_of(std::string_view text) {
    std::vector<std::string_view> lines;
    while (!text.empty()) {
        const size_t end = std::min(text.find('\n'), text.size());
        lines.push_back(text.substr(0, end));
        text.remove_prefix(std::min(end + 1, text.size()));
    }
    return lines;
}

}  // namespace

std::vector<JavaProperty> read_java_properties(std::string_view text, PropertiesEncoding encoding) {
    const std::vector<std::string_view> lines = lines_of(text);
    std::vector<JavaProperty> properties;
    for (size_t i = 0; i < lines.size(); ++i) {
        const auto indent = [](std::string_view line) {
            size_t start = 0;
            while (start < line.size() && is_space(line[start]))
                ++start;
            return start;
        };
        const size_t start = indent(lines[i]);
        if (start == lines[i].size() || lines[i][start] == '#' || lines[i][start] == '!') continue;
        const auto number = static_cast<int>(i) + 1;
        std::string line(lines[i].substr(start));
        while (continues(line)) {
            line.pop_back();
            if (i + 1 == lines.size()) break;
            const std::string_view next = lines[++i];
            line += next.substr(indent(next));
        }
        JavaProperty& property = properties.emplace_back(property_of(line, encoding));
        property.line = number;
        property.column = static_cast<int>(start) + 1;
    }
    return properties;
}

std::optional<std::string> unescape_java_value(std::string_view text) {
    std::string joined;
    bool continued = false;
    const std::vector<std::string_view> lines = lines_of(text);
    for (size_t i = 0; i < lines.size(); ++i) {
        std::string_view line = lines[i];
        if (line.ends_with('\r')) line.remove_suffix(1);
        while (continued && !line.empty() && is_space(line.front()))
            line.remove_prefix(1);
        if (i > 0 && !continued) joined += '\n';
        continued = continues(line);
        joined += line.substr(0, line.size() - (continued ? 1 : 0));
    }
    return unescape(joined, PropertiesEncoding::Utf8);
}

std::optional<std::string> unquoted(std::string_view value) {
    const size_t end = value.find_last_not_of(" \t");
    if (end == std::string_view::npos || end == 0) return std::nullopt;
    const char quote = value.front();
    if ((quote != '"' && quote != '\'') || value[end] != quote) return std::nullopt;
    const std::string_view inside = value.substr(1, end - 1);
    if (inside.find(quote) != std::string_view::npos) return std::nullopt;
    return std::string(inside);
}

}  // namespace millrace
