// include/millrace/registry/lookup.h: requests to a schema registry, and fetching a schema with
// all that it references.
//
// A request is one call of the registry's REST API. It travels in the service call
// "registry.request" to any broker, which answers from the built-in registry or asks
// schema.registry.url. The call itself fails if there is no registry (INVALID_CONFIG) or it does
// not answer; its body is then the message for the user. Commands may also send a request by HTTP.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "millrace/base/result.h"
#include "millrace/worker_link/schema_messages.h"

namespace millrace::registry {

inline constexpr std::string_view kRequestCall = "registry.request";
/// Of one schema with all its direct and indirect references.
inline constexpr size_t kReferencesMax = 256;
inline constexpr size_t kResolvedBytesMax = size_t{8} << 20;

struct Request {
    std::string method = "GET";
    std::string path;  // percent-encoded, with its query: "/schemas/ids/7"
    std::string body{};
    friend bool operator==(const Request&, const Request&) = default;
};

struct Response {
    int status = 200;  // of HTTP
    std::string body;
    friend bool operator==(const Response&, const Response&) = default;
};

/// The bodies of the service call and of its response. Both start with a version.
std::string encode_request(const Request& request);
Result<Request> decode_request(std::string_view body);
std::string encode_response(const Response& response);
Result<Response> decode_response(std::string_view body);

/// `text` as one segment of a path.
std::string path_segment(std::string_view text);
/// The `message` of an error response, or else its status.
std::string error_message(const Response& response);

/// The member `id` of a response, or 0.
int32_t id_in(const Response& response);
/// Whether the response's list has this subject. Nothing if it is no list.
std::optional<bool> lists_subject(const Response& response, std::string_view subject);

struct ReferencedSchema {
    std::string name;  // by which it is imported: a file name, a full name or a URL
    std::string text;
    friend bool operator==(const ReferencedSchema&, const ReferencedSchema&) = default;
};

struct ResolvedSchema {
    int32_t id = 0;             // 0 if a look-up by GUID did not tell it
    std::string type = "AVRO";  // "AVRO", "PROTOBUF" or "JSON"
    std::string text;
    /// Direct and indirect ones, each name once, each after those that it references.
    std::vector<ReferencedSchema> references;
};

/// For the parser. Errc::Unsupported: the type is unknown.
Result<worker_link::SchemaSource> source_of(const ResolvedSchema& schema);

/// While !done(): send request(), and pass the response to on_response(). If a request gets no
/// response, drop the look-up or send the request again.
class Lookup {
  public:
    static Lookup by_id(int32_t id);
    /// `guid`: as text, like SchemaEnvelope::guid.
    static Lookup by_guid(std::string_view guid);
    /// The latest version.
    static Lookup by_subject(std::string_view subject);

    bool done() const { return done_; }
    /// REQUIRES: !done().
    const Request& request() const { return request_; }
    void on_response(const Response& response);

    /// REQUIRES: done(). Errc::NotFound: the registry denies that the schema or a reference exists.
    /// Errc::LimitExceeded: see the limits above. Both are final. After any other error, such as a
    /// refused login or a malformed response, a later look-up may succeed.
    Result<ResolvedSchema> result() const;

  private:
    struct Wanted {
        std::string name;
        std::string path;
    };
    /// A fetched schema whose references are still being fetched.
    struct Open {
        ReferencedSchema schema;
        std::vector<Wanted> wanted;  // the next one is last
    };

    explicit Lookup(std::string path) { request_.path = std::move(path); }
    Status take(const Response& response);
    void advance();

    Request request_;
    std::string requested_name_;
    std::vector<Open> open_;  // the first one is the schema itself
    std::set<std::string> names_;
    size_t bytes_ = 0;
    ResolvedSchema resolved_;
    Status status_;
    bool done_ = false;
};

}  // namespace millrace::registry
