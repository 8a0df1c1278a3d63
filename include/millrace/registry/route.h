// include/millrace/registry/route.h: what a request of the registry's REST API asks for, and who
// may ask for it.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <string_view>

#include "millrace/registry/lookup.h"

namespace millrace::registry {

inline constexpr const char* kContentType = "application/vnd.schemaregistry.v1+json";
inline constexpr size_t kSubjectBytesMax = 512;
inline constexpr int32_t kLatestVersion = -1;

enum class Method : uint8_t { Get, Post, Put, Delete };

enum class Resource : uint8_t {
    Schemas,
    Types,
    Id,
    IdSchema,
    IdSubjects,
    IdVersions,
    Guid,
    Subjects,
    Subject,
    Versions,
    Version,
    VersionSchema,
    ReferencedBy,
    Compatibility,
    Config,
    Mode,
};

struct Route {
    Method method = Method::Get;
    Resource resource = Resource::Subjects;
    std::string subject;  // empty: none, or the global setting
    int32_t version = 0;  // 0: none
    int32_t id = 0;
    std::string guid;
    std::map<std::string, std::string, std::less<>> query;

    /// Empty if the query does not have it.
    std::string_view parameter(std::string_view name) const;
    bool flag(std::string_view name) const;
    /// Whether it may write a record.
    bool changes() const;
};

/// Whether an HTTP target belongs to this API.
bool is_registry_path(std::string_view target);
/// Fills `route`, or returns the refusal.
std::optional<Response> parse_route(const Request& request, Route& route);

/// The status is the first three digits of `code`.
Response error_response(int code, std::string_view message);

enum class Right : uint8_t {
    Describe,
    See,  // Describe, for filtering a list: a denial is not logged
    Write,
    Delete,
    AlterConfigs,
    AlterCluster,
    Validate,  // only the broker has it, which checks the schema ids of produced records
};
/// Whether the caller has the right on this topic.
using Rights = std::function<bool(Right, std::string_view topic)>;

/// The topic whose ACLs apply: the subject without "-key" or "-value".
std::string_view topic_of_subject(std::string_view subject);
/// Nothing if the caller has the right on the subject's topic.
std::optional<Response> denial(const Rights& rights, Right right, std::string_view subject);

/// Only look-ups go to an outside registry. Sets the `path` to ask there, or returns the refusal.
std::optional<Response> outside_path(const Request& request, const Rights& rights,
                                     std::string& path);

}  // namespace millrace::registry
