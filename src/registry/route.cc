// src/registry/route.cc: the table of routes.
#include "millrace/registry/route.h"

#include <fmt/core.h>

#include <algorithm>
#include <charconv>
#include <vector>

#include "millrace/base/encoding.h"
#include "millrace/base/escaped_text.h"
#include "millrace/base/text.h"
#include "registry/json_text.h"

namespace millrace::registry {

namespace {

constexpr size_t kPathBytesMax = 8'192;
constexpr size_t kGuidTextBytes = 36;

struct RouteRow {
    /// $S: a subject, $V: a version, $I: an id, $G: a GUID.
    std::string_view pattern;
    std::string_view methods;
    Resource resource;
};
constexpr RouteRow kRouteRows[] = {
    {"schemas", "GET", Resource::Schemas},
    {"schemas/types", "GET", Resource::Types},
    {"schemas/ids/$I", "GET", Resource::Id},
    {"schemas/ids/$I/schema", "GET", Resource::IdSchema},
    {"schemas/ids/$I/subjects", "GET", Resource::IdSubjects},
    {"schemas/ids/$I/versions", "GET", Resource::IdVersions},
    {"schemas/guids/$G", "GET", Resource::Guid},
    {"subjects", "GET", Resource::Subjects},
    {"subjects/$S", "POST, DELETE", Resource::Subject},
    {"subjects/$S/versions", "GET, POST", Resource::Versions},
    {"subjects/$S/versions/$V", "GET, DELETE", Resource::Version},
    {"subjects/$S/versions/$V/schema", "GET", Resource::VersionSchema},
    {"subjects/$S/versions/$V/referencedby", "GET", Resource::ReferencedBy},
    {"compatibility/subjects/$S/versions", "POST", Resource::Compatibility},
    {"compatibility/subjects/$S/versions/$V", "POST", Resource::Compatibility},
    {"config", "GET, PUT, DELETE", Resource::Config},
    {"config/$S", "GET, PUT, DELETE", Resource::Config},
    {"mode", "GET, PUT, DELETE", Resource::Mode},
    {"mode/$S", "GET, PUT, DELETE", Resource::Mode},
};

std::optional<int32_t> number_in_path(std::string_view text) {
    int32_t number = 0;
    const auto read = std::from_chars(text.data(), text.data() + text.size(), number);
    if (read.ec != std::errc{} || read.ptr != text.data() + text.size()) return std::nullopt;
    return number;
}

std::optional<Response> take_variable(char kind, const std::string& text, Route& route) {
    const std::optional<int32_t> number = number_in_path(text);
    if (kind == 'S') {
        route.subject = text;
        if (text.size() > kSubjectBytesMax || text == "." || text == ".." ||
            with_controls_escaped(text) != text) {
            return error_response(42208, fmt::format("A subject has at most {} bytes of UTF-8 "
                                                     "without control characters.",
                                                     kSubjectBytesMax));
        }
    } else if (kind == 'V') {
        route.version = text == "latest" ? kLatestVersion : number.value_or(0);
        if (route.version <= 0 && route.version != kLatestVersion) {
            return error_response(42202,
                                  fmt::format("The specified version '{:.20}' is not a valid "
                                              "version id. Use a number from 1, -1 or \"latest\".",
                                              with_controls_escaped(text)));
        }
    } else if (kind == 'I') {
        if (!number) return error_response(40403, "Schema not found.");
        route.id = *number;
    } else {
        if (text.size() != kGuidTextBytes) return error_response(40403, "Schema not found.");
        route.guid = text;
    }
    return std::nullopt;
}

std::optional<Method> method_named(std::string_view name) {
    if (name == "GET") return Method::Get;
    if (name == "POST") return Method::Post;
    if (name == "PUT") return Method::Put;
    if (name == "DELETE") return Method::Delete;
    return std::nullopt;
}

}  // namespace

std::string_view Route::parameter(std::string_view name) const {
    const auto found = query.find(name);
    return found == query.end() ? std::string_view() : found->second;
}

bool Route::flag(std::string_view name) const { return same_but_case(parameter(name), "true"); }

bool Route::changes() const {
    return method == Method::Post ? resource == Resource::Versions : method != Method::Get;
}

bool is_registry_path(std::string_view target) {
    const size_t start = std::min(target.find_first_not_of('/'), target.size());
    const std::string_view first = target.substr(start, target.find_first_of("/?", start) - start);
    // Serializers ask for associations, and go on after a 404.
    return first == "schemas" || first == "subjects" || first == "compatibility" ||
           first == "config" || first == "mode" || first == "associations";
}

std::optional<Response> parse_route(const Request& request, Route& route) {
    const std::string_view target = request.path;
    if (target.size() > kPathBytesMax) return error_response(414, "The path is too long.");
    const size_t mark = std::min(target.find('?'), target.size());
    for (const std::string_view field :
         split_nonempty(target.substr(std::min(mark + 1, target.size())), '&')) {
        const size_t equals = std::min(field.find('='), field.size());
        route.query[percent_decoded(field.substr(0, equals))] =
            percent_decoded(field.substr(std::min(equals + 1, field.size())));
    }
    const std::vector<std::string_view> segments = split_nonempty(target.substr(0, mark), '/');
    const auto fits = [](std::string_view wanted, std::string_view segment) {
        return wanted.starts_with('$') || wanted == segment;
    };
    for (const RouteRow& row : kRouteRows) {
        const std::vector<std::string_view> pattern = split_nonempty(row.pattern, '/');
        if (!std::ranges::equal(pattern, segments, fits)) continue;
        const std::optional<Method> method = method_named(request.method);
        if (!method || row.methods.find(request.method) == std::string_view::npos) {
            return error_response(405, fmt::format("This path accepts only {}.", row.methods));
        }
        route.method = *method;
        route.resource = row.resource;
        for (size_t i = 0; i < pattern.size(); ++i) {
            if (!pattern[i].starts_with('$')) continue;
            auto refusal = take_variable(pattern[i][1], percent_decoded(segments[i]), route);
            if (refusal) return refusal;
        }
        return std::nullopt;
    }
    return error_response(404, "The registry has no such path.");
}

Response error_response(int code, std::string_view message) {
    Json body;
    body["error_code"] = code;
    body["message"] = message;
    return {code < 1'000 ? code : code / 100, to_text(body)};
}

std::string_view topic_of_subject(std::string_view subject) {
    for (const std::string_view suffix : {"-key", "-value"}) {
        if (subject.ends_with(suffix)) return subject.substr(0, subject.size() - suffix.size());
    }
    return subject;
}

std::optional<Response> denial(const Rights& rights, Right right, std::string_view subject) {
    const std::string_view topic = topic_of_subject(subject);
    if (rights(right, topic)) return std::nullopt;
    if (right == Right::AlterCluster) {
        return error_response(40301, "This needs ALTER on the cluster.");
    }
    const char* needed = right == Right::Write          ? "WRITE"
                         : right == Right::Delete       ? "DELETE"
                         : right == Right::AlterConfigs ? "ALTER_CONFIGS"
                                                        : "DESCRIBE";
    return error_response(
        40301, fmt::format("Subject '{}' needs {} on topic '{}'.", subject, needed, topic));
}

std::optional<Response> outside_path(const Request& request, const Rights& rights,
                                     std::string& path) {
    Route route;
    if (auto refusal = parse_route(request, route)) return refusal;
    if (route.resource == Resource::Id) {
        path = "/schemas/ids/" + std::to_string(route.id);
    } else if (route.resource == Resource::IdSubjects && rights(Right::Validate, {})) {
        path = "/schemas/ids/" + std::to_string(route.id) + "/subjects";
    } else if (route.resource == Resource::Guid) {
        path = "/schemas/guids/" + path_segment(route.guid);
    } else if (route.resource == Resource::Version && route.method == Method::Get) {
        // A numbered version may be a reference of an id, and ids are open to every user.
        const bool is_latest = route.version == kLatestVersion;
        if (is_latest) {
            if (auto refusal = denial(rights, Right::Describe, route.subject)) return refusal;
        }
        path = fmt::format("/subjects/{}/versions/{}{}", path_segment(route.subject),
                           is_latest ? "latest" : std::to_string(route.version),
                           route.flag("deleted") ? "?deleted=true" : "");
    } else {
        return error_response(405, "Brokers pass only look-ups of schemas to schema.registry.url.");
    }
    return std::nullopt;
}

}  // namespace millrace::registry
