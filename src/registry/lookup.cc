// src/registry/lookup.cc: the bodies of the service call, and a walk through references.
#include "millrace/registry/lookup.h"

#include <fmt/core.h>

#include <algorithm>
#include <charconv>

#include "millrace/base/encoding.h"
#include "registry/json_text.h"

namespace millrace::registry {

namespace {

/// request:  version, method, blank, path, line feed, body
/// response: version, three digits, body
constexpr char kCallVersion = 1;
constexpr size_t kStatusDigits = 3;
/// An id that no look-up by id asks for in this spelling.
constexpr std::string_view kGuidProbePath = "/schemas/ids/02147483647";
constexpr size_t kQuotedMessageBytesMax = 4'096;

Status check_call_version(std::string_view body) {
    if (body.starts_with(kCallVersion)) return {};
    return {Errc::Unsupported, "the registry call has an unknown version"};
}

/// A 404 of a proxy or of another server says nothing about the schema.
bool denies_schema(const Response& response) {
    const int32_t code = int_member(parse_object(response.body), "error_code").value_or(0);
    return response.status == 404 && code >= 40401 && code <= 40403;
}

}  // namespace

std::string encode_request(const Request& request) {
    return kCallVersion + request.method + ' ' + request.path + '\n' + request.body;
}

Result<Request> decode_request(std::string_view body) {
    MILLRACE_TRY(check_call_version(body));
    const size_t blank = body.find(' ');
    const size_t end = body.find('\n');
    if (end == std::string_view::npos || blank > end) {
        return {Errc::Corrupt, "the registry request is malformed"};
    }
    return Request{std::string(body.substr(1, blank - 1)),
                   std::string(body.substr(blank + 1, end - blank - 1)),
                   std::string(body.substr(end + 1))};
}

std::string encode_response(const Response& response) {
    return fmt::format("{}{:03}{}", kCallVersion, response.status, response.body);
}

Result<Response> decode_response(std::string_view body) {
    MILLRACE_TRY(check_call_version(body));
    const std::string_view digits = body.substr(1, kStatusDigits);
    int status = 0;
    std::from_chars(digits.data(), digits.data() + digits.size(), status);
    if (status < 100) return {Errc::Corrupt, "the registry response is malformed"};
    return Response{status, std::string(body.substr(1 + kStatusDigits))};
}

std::string path_segment(std::string_view text) { return percent_encoded(text, "-_."); }

int32_t id_in(const Response& response) {
    return int_member(parse_object(response.body), "id").value_or(0);
}

std::optional<bool> lists_subject(const Response& response, std::string_view subject) {
    const Json body = parse_object(R"({"subjects":)" + response.body + "}");
    const Json& subjects = member(body, "subjects");
    if (!subjects.is_array()) return std::nullopt;
    return std::find(subjects.begin(), subjects.end(), Json(subject)) != subjects.end();
}

std::string error_message(const Response& response) {
    const std::string message = text_member(parse_object(response.body), "message");
    if (message.empty()) return fmt::format("HTTP status {}", response.status);
    return message.substr(0, kQuotedMessageBytesMax);
}

Result<worker_link::SchemaSource> source_of(const ResolvedSchema& schema) {
    const auto type = worker_link::schema_type_named(schema.type);
    if (!type) return {Errc::Unsupported, "the schema has an unknown type"};
    worker_link::SchemaSource source{*type, schema.text, {}};
    for (const ReferencedSchema& one : schema.references) {
        source.references.push_back({one.name, one.text});
    }
    return source;
}

Lookup Lookup::by_id(int32_t id) {
    Lookup lookup("/schemas/ids/" + std::to_string(id));
    lookup.resolved_.id = id;
    return lookup;
}

Lookup Lookup::by_guid(std::string_view guid) {
    return Lookup("/schemas/guids/" + path_segment(guid));
}

Lookup Lookup::by_subject(std::string_view subject) {
    return Lookup("/subjects/" + path_segment(subject) + "/versions/latest");
}

void Lookup::on_response(const Response& response) {
    MILLRACE_ASSERT(!done_, "a response follows a request");
    if (request_.path == kGuidProbePath) {
        done_ = true;
        const bool is_registry = response.status == 200 || denies_schema(response);
        status_ = is_registry ? Status(Errc::NotFound, "the registry has no GUIDs")
                              : Status(Errc::IoError, error_message(response));
        return;
    }
    // A registry without GUIDs responds like a proxy without a registry. An id tells them apart.
    if (request_.path.starts_with("/schemas/guids/") && response.status == 404 &&
        !denies_schema(response)) {
        request_.path = kGuidProbePath;
        return;
    }
    status_ = take(response);
    done_ = !status_.ok();
    if (!done_) advance();
}

Status Lookup::take(const Response& response) {
    if (response.status != 200) {
        return {denies_schema(response) ? Errc::NotFound : Errc::IoError,
                fmt::format("the registry answered GET {} with: {}", request_.path,
                            error_message(response))};
    }
    bytes_ += response.body.size();
    if (bytes_ > kResolvedBytesMax) {
        return {Errc::LimitExceeded,
                fmt::format("the schema and its references exceed {} bytes", kResolvedBytesMax)};
    }
    const Json body = parse_object(response.body);
    const auto references = references_in(body);
    if (!member(body, "schema").is_string() || !references) {
        return {Errc::Corrupt, "the registry answered GET " + request_.path + " without a schema"};
    }
    if (open_.empty()) {
        resolved_.id = int_member(body, "id").value_or(resolved_.id);
        const std::string type = text_member(body, "schemaType");
        if (!type.empty()) resolved_.type = type;
    }
    Open& open = open_.emplace_back();
    open.schema = {requested_name_, text_member(body, "schema")};
    for (auto one = references->rbegin(); one != references->rend(); ++one) {
        // Old records may have a schema whose reference was deleted since.
        open.wanted.push_back({one->name, fmt::format("/subjects/{}/versions/{}?deleted=true",
                                                      path_segment(one->subject), one->version)});
    }
    return {};
}

void Lookup::advance() {
    while (open_.size() > 1 || !open_.back().wanted.empty()) {
        Open& open = open_.back();
        if (open.wanted.empty()) {
            resolved_.references.push_back(std::move(open.schema));
            open_.pop_back();
            continue;
        }
        Wanted next = std::move(open.wanted.back());
        open.wanted.pop_back();
        if (!names_.insert(next.name).second) continue;
        if (names_.size() > kReferencesMax) {
            status_ = {Errc::LimitExceeded,
                       fmt::format("the schema has more than {} references", kReferencesMax)};
            break;
        }
        requested_name_ = std::move(next.name);
        request_.path = std::move(next.path);
        return;
    }
    resolved_.text = std::move(open_.front().schema.text);
    done_ = true;
}

Result<ResolvedSchema> Lookup::result() const {
    MILLRACE_ASSERT(done_, "a look-up has a result when it is done");
    if (!status_.ok()) return status_;
    return resolved_;
}

}  // namespace millrace::registry
