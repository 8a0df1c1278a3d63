// src/admin/api_json.cc: bodies become parameters, lines become lists.
//
// A body is validated by the library and then split as text. A parsed document would round numbers, and costs
// more than linear time to build, before the client has authenticated.
#include "admin/api_json.h"

#include <algorithm>
#include <nlohmann/json.hpp>
#include <optional>
#include <set>
#include <vector>

#include "millrace/base/json_limits.h"
#include "millrace/base/text.h"

namespace millrace::admin {
namespace {

using Json = nlohmann::ordered_json;

/// The exit code of a command that fails like this (tools/cli/cli.h).
int exit_code_of(int status) {
    switch (status) {
        case 401:
        case 403: return 4;
        case 404: return 5;
        case 409: return 6;
        case 503: return 3;
        case 500: return 1;
        default: return 2;
    }
}

Status check_body_limits(const std::string& body) {
    const std::string exceeded = exceeded_json_limit(body);
    return exceeded.empty() ? Status() : Status(Errc::InvalidInput, "the body " + exceeded);
}

/// The index behind the string that begins at `at`, in valid JSON.
size_t end_of_string(std::string_view json, size_t at) {
    for (++at; json[at] != '"'; ++at) {
        if (json[at] == '\\') ++at;
    }
    return at + 1;
}

/// The document without white space between its tokens; nothing if it is not valid JSON.
std::optional<std::string> compact_json(const std::string& body) {
    constexpr std::string_view kByteOrderMark = "\xEF\xBB\xBF";
    // The library takes a zero byte for the end of the text.
    if (body.find('\0') != std::string::npos || !Json::accept(body)) return std::nullopt;
    std::string compact;
    for (size_t at = body.starts_with(kByteOrderMark) ? kByteOrderMark.size() : 0; at < body.size();) {
        const size_t end = body[at] == '"' ? end_of_string(body, at) : at + 1;
        if (static_cast<unsigned char>(body[at]) > ' ') compact.append(body, at, end - at);
        at = end;
    }
    return compact;
}

/// The elements of a compact array, or the keys and values of a compact object in turn.
std::vector<std::string_view> parts_of(std::string_view json) {
    std::vector<std::string_view> parts;
    size_t begin = 1;
    size_t depth = 0;
    for (size_t at = 1; at + 1 < json.size(); at = json[at] == '"' ? end_of_string(json, at) : at + 1) {
        const char c = json[at];
        if (c == '[' || c == '{') ++depth;
        if (c == ']' || c == '}') --depth;
        if (depth > 0 || (c != ',' && c != ':')) continue;
        parts.push_back(json.substr(begin, at - begin));
        begin = at + 1;
    }
    if (begin + 1 < json.size()) parts.push_back(json.substr(begin, json.size() - 1 - begin));
    return parts;
}

/// The content of a string; any other value as it is written.
std::string text_of(std::string_view json) {
    return json.starts_with('"') ? Json::parse(std::string(json), nullptr, false).get<std::string>() : std::string(json);
}

Status add_values(const std::string& name, std::string_view value, ApiFields& fields) {
    if (value == "null") return {};
    const bool is_object = value.starts_with('{');
    const auto parts = is_object || value.starts_with('[') ? parts_of(value) : std::vector{value};
    for (size_t i = 0; i < parts.size(); i += is_object ? 2 : 1) {
        if (fields.size() == kApiValuesMax) {
            return {Errc::InvalidInput, "the body has more than " + std::to_string(kApiValuesMax) + " values"};
        }
        std::string text = text_of(parts[i]);
        if (is_object) text += "=" + text_of(parts[i + 1]);
        if (text.find('\0') != std::string::npos) return {Errc::InvalidInput, name + " contains a NUL byte"};
        fields.emplace_back(name, std::move(text));
    }
    return {};
}

}  // namespace

std::string failure_json(std::string_view error, std::string_view fix, int exit_code, ErrorCode kafka_error) {
    Json form;
    form["apiVersion"] = "v1";
    form["kind"] = "Error";
    form["error"] = error;
    form["fix"] = fix;
    form["exitCode"] = exit_code;
    if (kafka_error != ErrorCode::None) form["kafkaError"] = error_code_name(kafka_error);
    return form.dump(-1, ' ', false, Json::error_handler_t::replace) + "\n";
}

HttpResponse api_error(int status, std::string_view error, std::string_view fix) {
    return {status, "application/json", failure_json(error, fix, exit_code_of(status))};
}

std::string usual_error(const std::string& printed, int exit_code) {
    if (!exceeded_json_limit(printed).empty()) return printed;
    const Json json = Json::parse(printed, nullptr, false);
    if (!json.is_object() || !json.contains("error") || !json["error"].is_object()) return printed;
    const Json& refusal = json["error"];
    const Json form = {{"apiVersion", "v1"},
                       {"kind", "Error"},
                       {"error", refusal.value("message", "")},
                       {"fix", ""},
                       {"exitCode", exit_code},
                       {"rule", refusal.value("rule", "")}};
    return form.dump(-1, ' ', false, Json::error_handler_t::replace) + "\n";
}

bool is_json_object(std::string_view text) {
    // The library takes a zero byte for the end of the text.
    return trimmed(text).starts_with('{') && text.find('\0') == std::string_view::npos && Json::accept(text);
}

std::string error_and_fix(const std::string& body) {
    if (!exceeded_json_limit(body).empty()) return body;
    const Json json = Json::parse(body, nullptr, false);
    const auto text = [&json](const char* name) {
        return json.contains(name) && json[name].is_string() ? json[name].get<std::string>() : "";
    };
    return text("error").empty() ? body : text("error") + ". " + text("fix");
}

std::pair<std::string, std::string> log_in_header() {
    return {"www-authenticate", "Basic realm=\"millrace\", charset=\"UTF-8\""};
}

Result<ApiBodyFields> fields_of_body(const std::string& body, std::string_view input) {
    ApiBodyFields found;
    if (body.find_first_not_of(" \t\r\n") == std::string::npos) return found;
    MILLRACE_TRY(check_body_limits(body));
    const auto json = compact_json(body);
    if (!json || !json->starts_with('{')) return {Errc::InvalidInput, "the body is not a JSON object"};
    const auto parts = parts_of(*json);
    std::set<std::string> names;
    for (size_t i = parts.size(); i > 0; i -= 2) {  // of equal keys the last one counts
        const std::string name = text_of(parts[i - 2]);
        if (name.size() > kApiNameBytesMax) {
            return {Errc::InvalidInput,
                    "the name of a parameter is longer than " + std::to_string(kApiNameBytesMax) + " bytes"};
        }
        if (!names.insert(name).second) continue;
        if (!input.empty() && name == input) {
            if (parts[i - 1] != "null") found.input = text_of(parts[i - 1]);
        } else {
            MILLRACE_TRY(add_values(name, parts[i - 1], found.fields));
        }
    }
    return found;
}

Result<std::string> records_of_body(const std::string& body) {
    MILLRACE_TRY(check_body_limits(body));
    const auto json = compact_json(body);
    if (!json) return body;
    if (!json->starts_with('[')) return *json + "\n";
    std::string lines;
    for (const std::string_view record : parts_of(*json)) lines.append(record) += '\n';
    return lines;
}

std::string list_of_lines(std::string_view kind, const std::string& lines) {
    std::string items;
    for (size_t at = 0; at < lines.size();) {
        const size_t end = std::min(lines.find('\n', at), lines.size());
        if (end > at) items += (items.empty() ? "" : ",") + lines.substr(at, end - at);
        at = end + 1;
    }
    return R"({"apiVersion":"v1","kind":")" + std::string(kind) + R"(","items":[)" + items + "]}\n";
}

}  // namespace millrace::admin
