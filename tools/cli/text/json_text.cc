// tools/cli/text/json_text.cc: nlohmann's parser validates the text; the walk relies on that.
#include "cli/text/json_text.h"

#include <fmt/core.h>

#include <algorithm>
#include <cstdint>
#include <limits>

#include "cli/text/output.h"
#include "millrace/base/json_limits.h"

namespace millrace::cli {
namespace {

constexpr std::string_view kJsonBlanks = " \t\r\n";

/// Takes every value, and remembers where the syntax is wrong.
struct SyntaxCheck {
    size_t error_at = 0;

    static bool null() { return true; }
    static bool boolean(bool) { return true; }
    static bool number_integer(int64_t) { return true; }
    static bool number_unsigned(uint64_t) { return true; }
    static bool number_float(double, const std::string&) { return true; }
    static bool string(std::string&) { return true; }
    static bool binary(Json::binary_t&) { return true; }
    static bool key(std::string&) { return true; }
    static bool start_object(size_t) { return true; }
    static bool start_array(size_t) { return true; }
    static bool end_object() { return true; }
    static bool end_array() { return true; }
    bool parse_error(size_t position, const std::string&, const Json::exception&) {
        error_at = position;
        return false;
    }
};

std::string json_problem(std::string_view text) {
    const JsonLimits limits{kRecordJsonBytesMax, kRecordJsonDepthMax,
                            std::numeric_limits<size_t>::max()};
    if (std::string exceeded = exceeded_json_limit(text, limits); !exceeded.empty())
        return exceeded;
    SyntaxCheck check;
    const size_t zero = text.find('\0');  // the parser would take it for the end
    const bool is_valid = Json::sax_parse(text.begin(), text.end(), &check);
    if (is_valid && zero == std::string_view::npos) return "";
    return fmt::format("is not valid JSON, at column {}", is_valid ? zero + 1 : check.error_at);
}

size_t end_of_json_string(std::string_view text, size_t at) {
    for (++at; text[at] != '"'; ++at) {
        if (text[at] == '\\') ++at;
    }
    return at + 1;
}

size_t end_of_json_value(std::string_view text, size_t at) {
    if (text[at] != '"' && text[at] != '[' && text[at] != '{')
        return std::min(text.find_first_of(",]} \t\r\n", at), text.size());
    size_t depth = 0;
    do {
        const char c = text[at];
        if (c == '[' || c == '{') ++depth;
        if (c == ']' || c == '}') --depth;
        at = c == '"' ? end_of_json_string(text, at) : at + 1;
    } while (depth > 0);
    return at;
}

/// The value that starts behind the blanks and separators at `at`, which moves behind it. Empty at
/// the end of an array or object.
std::string_view next_json_value(std::string_view text, size_t& at) {
    const size_t start = text.find_first_not_of(",: \t\r\n", at);
    if (text[start] == ']' || text[start] == '}') return {};
    at = end_of_json_value(text, start);
    return text.substr(start, at - start);
}

std::string json_string_content(std::string_view literal) {
    if (literal.find('\\') == std::string_view::npos)
        return std::string(literal.substr(1, literal.size() - 2));
    return Json::parse(literal).get<std::string>();
}

}  // namespace

std::optional<JsonText> JsonText::of(std::string_view text, std::string* problem) {
    constexpr std::string_view kByteOrderMark = "\xEF\xBB\xBF";
    if (std::string found = json_problem(text); !found.empty()) {
        if (problem != nullptr) *problem = std::move(found);
        return std::nullopt;
    }
    size_t at = text.starts_with(kByteOrderMark) ? kByteOrderMark.size() : 0;
    return JsonText(next_json_value(text, at));
}

void JsonText::for_each(const std::function<void(const std::string&, JsonText)>& visit) const {
    if (!is_object() && !is_array()) return;
    size_t at = 1;
    for (auto next = next_json_value(text_, at); !next.empty(); next = next_json_value(text_, at)) {
        if (is_array())
            visit("", JsonText(next));
        else
            visit(json_string_content(next), JsonText(next_json_value(text_, at)));
    }
}

std::optional<JsonText> JsonText::member(std::string_view name) const {
    std::optional<JsonText> found;
    if (!is_object()) return found;
    for_each([&](const std::string& own, JsonText value) {
        if (own == name) found = value;
    });
    return found;
}

std::optional<JsonText> JsonText::element(size_t index) const {
    std::optional<JsonText> found;
    if (!is_array()) return found;
    size_t position = 0;
    for_each([&](const std::string&, JsonText value) {
        if (position++ == index) found = value;
    });
    return found;
}

std::string JsonText::to_string() const {
    if (is_string()) return json_string_content(text_);
    std::string compact;
    for (size_t at = 0; at < text_.size();) {
        const size_t end = text_[at] == '"' ? end_of_json_string(text_, at) : at + 1;
        const std::string_view piece = text_.substr(at, end - at);
        // Equal strings get equal bytes however they were escaped: a key selects its partition.
        if (piece.find('\\') != std::string_view::npos)
            compact += Json::parse(piece).dump();
        else if (kJsonBlanks.find(piece.front()) == std::string_view::npos)
            compact += piece;
        at = end;
    }
    return compact;
}

}  // namespace millrace::cli
