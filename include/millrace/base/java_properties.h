// include/millrace/base/java_properties.h: Java's properties, as java.util.Properties.load reads them.
//
// Logical lines, separators, escapes; bytes above 127 are ISO-8859-1. Beside what Java makes of a
// line stands what people may have meant by it, so that a reader can say so. Pure values; errors are
// marks on the property. Source: the documentation of java.util.Properties.load(Reader).
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace millrace {

struct JavaProperty {
    std::string key;
    std::string value;
    int line = 0;  // from 1, where it begins
    int column = 0;
    bool malformed = false;  // a \u without four digits: Java refuses the whole file
    bool utf8 = false;       // letters of the value are UTF-8, and so are not what they look like
};

/// Kafka reads its config as ISO-8859-1, and the files of FileConfigProvider as UTF-8.
enum class PropertiesEncoding : uint8_t { Latin1, Utf8 };

/// In the file's order, also those that a later one replaces. `text` has been through make_plain().
std::vector<JavaProperty> read_java_properties(
    std::string_view text, PropertiesEncoding encoding = PropertiesEncoding::Latin1);

/// One value in UTF-8 with the escapes and continued lines of a properties file. Other line feeds
/// stay in it. Nothing when a \u is malformed.
std::optional<std::string> unescape_java_value(std::string_view text);

/// The inside of a value that stands in quotes as a whole ('x' or "x"), which Java takes for a part
/// of it; nothing for others.
std::optional<std::string> unquoted(std::string_view value);

}  // namespace millrace
