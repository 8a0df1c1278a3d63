// tools/cli/records/record_input.cc: what a line of `produce` says.
#include "cli/records/record_input.h"

#include <fmt/core.h>

#include <algorithm>
#include <array>
#include <cctype>

#include "cli/text/json_text.h"
#include "cli/text/number_text.h"
#include "cli/text/output.h"
#include "cli/text/shown_text.h"
#include "cli/text/time_text.h"
#include "millrace/base/encoding.h"

namespace millrace::cli {
namespace {

constexpr const char* kForm =
    "Write lines in the format of millrace consume -o json: {\"key\": \"k\", \"value\": \"v\"}";

[[noreturn]] void refuse(const std::string& what, const char* fix = kForm) {
    throw Failure{kUsage, what, fix};
}

/// What turns JSON that is not one record a line into that.
const char* fix_of_form(std::string_view line) {
    if (line.starts_with('[')) return "Convert the input to one record per line: jq -c '.[]' FILE";
    return line.starts_with('{') ? "Convert the input to one record per line: jq -c . FILE" : kForm;
}

/// `name` as text, null, or any other JSON as it is written; or `name`Base64 as bytes.
std::optional<std::string> bytes_at(JsonText json, const std::string& name) {
    if (const auto coded = json.member(name + "Base64")) {
        const auto bytes = coded->is_string() ? decode_base64(coded->to_string()) : std::nullopt;
        if (!bytes) refuse(name + "Base64 is not valid Base64");
        return std::string(bytes->begin(), bytes->end());
    }
    const auto found = json.member(name);
    if (!found || found->is_null()) return std::nullopt;
    return found->to_string();
}

/// Refuses a line without a value. A misspelt "key" or "headers" would be lost unnoticed.
void check_members(JsonText json, std::string& warning) {
    constexpr std::array<std::string_view, 16> kKnown = {
        "key",       "keyBase64", "value",     "valueBase64", "headers",
        "timestamp", "topic",     "partition", "offset",      "deliveryCount",
        "keySchemaId", "keyDecoded", "keyDecodeError", "valueSchemaId", "valueDecoded", "valueDecodeError"};
    bool has_value = false;
    json.for_each([&](const std::string& name, JsonText) {
        has_value = has_value || name == "value" || name == "valueBase64";
        if (warning.empty() && std::find(kKnown.begin(), kKnown.end(), name) == kKnown.end())
            warning = fmt::format("\"{}\" is not a field of a record and is ignored", shown_id(name));
    });
    if (!has_value) refuse("it has no \"value\"");
}

OutgoingRecord record_of_json(std::string_view line, std::string& warning) {
    std::string problem = "is not a JSON object";
    const auto json = JsonText::of(line, &problem);
    if (problem.starts_with("is nested"))
        refuse("it " + problem, "Pass the value as a JSON string, or produce it without --json.");
    if (!json || !json->is_object()) refuse("it " + problem, fix_of_form(line));
    check_members(*json, warning);
    OutgoingRecord record;
    record.key = bytes_at(*json, "key");
    record.value = bytes_at(*json, "value");
    if (const auto time = json->member("timestamp"); time && !time->is_null()) {
        record.timestamp_ms =
            time->is_string() ? parse_date(time->to_string()) : number_of<int64_t>(time->to_string());
        if (!record.timestamp_ms)
            refuse("its \"timestamp\" is not a valid time",
                   "Write milliseconds since 1970 as a number, or a string such as \"2026-11-21T09:14:02.118Z\".");
    }
    const auto headers = json->member("headers");
    if (!headers || headers->is_null()) return record;
    if (!headers->is_array()) refuse("its \"headers\" field is not an array");
    headers->for_each([&](const std::string&, JsonText header) {
        const auto key = header.member("key");
        if (!key || !key->is_string())
            refuse(fmt::format("header {} has no \"key\"", record.headers.size() + 1));
        record.headers.emplace_back(bytes_at(header, "key").value_or(""), bytes_at(header, "value"));
    });
    return record;
}

}  // namespace

bool looks_like_a_key(std::string_view separator) {
    return !separator.empty() && std::isalnum(static_cast<unsigned char>(separator.front())) != 0;
}

OutgoingRecord record_of_line(const RecordInputOptions& options, std::string_view line,
                              std::string* warning) {
    OutgoingRecord record;
    std::string doubt;
    if (options.json) {
        record = record_of_json(line, doubt);
    } else {
        std::string_view value = line;
        const size_t at = options.key_separator.empty() ? std::string_view::npos
                                                        : line.find(options.key_separator);
        if (at != std::string_view::npos) {
            record.key = std::string(line.substr(0, at));
            value = line.substr(at + options.key_separator.size());
        }
        record.value = std::string(value);
        if (at == std::string_view::npos && !options.key_separator.empty())
            doubt = fmt::format("the key separator '{}' is missing, so the key is null",
                                printable(options.key_separator));
        if (at == 0 && looks_like_a_key(options.key_separator))
            doubt = fmt::format("nothing precedes the key separator '{}', so the key is empty; "
                                "--key sets a key",
                                printable(options.key_separator));
    }
    if (warning != nullptr) *warning = std::move(doubt);
    if (options.null_empty && record.value && record.value->empty()) record.value.reset();
    if (options.key) record.key = options.key;
    record.headers.insert(record.headers.end(), options.headers.begin(), options.headers.end());
    return record;
}

std::string_view without_mark(std::string_view first_line) {
    constexpr std::string_view kUtf8 = "\xEF\xBB\xBF";
    constexpr std::array<std::string_view, 2> kUtf16 = {"\xFF\xFE", "\xFE\xFF"};
    for (const std::string_view mark : kUtf16) {
        if (!first_line.starts_with(mark)) continue;
        throw Failure{kFailed, "the input is UTF-16 text",
                      "Save the input as UTF-8, or convert it: iconv -f UTF-16 -t UTF-8 FILE | millrace produce TOPIC"};
    }
    if (first_line.starts_with(kUtf8)) first_line.remove_prefix(kUtf8.size());
    return first_line;
}

}  // namespace millrace::cli
