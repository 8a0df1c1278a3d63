// include/millrace/admin/http_message.h: one request of a browser or a scraper, and its answer.
#pragma once

#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "millrace/base/ids.h"
#include "millrace/base/reply.h"

namespace millrace::admin {

/// Names in lower case, in the order in which they came or will leave.
using HttpHeaders = std::vector<std::pair<std::string, std::string>>;

/// The value of a header; empty without one.
inline std::string_view header_of(const HttpHeaders& headers, std::string_view lower_case_name) {
    for (const auto& [name, value] : headers) {
        if (name == lower_case_name) return value;
    }
    return {};
}

struct HttpRequest {
    std::string method;  // "GET"
    std::string target;  // "/metrics?dialect=msk"
    std::string body{};
    HttpHeaders headers{};
    /// Nobody between here and the client could read along: it is on this host, or speaks TLS.
    bool is_private = false;
    std::string client_address{};  // numeric, of the socket's peer; no header can change it
    std::string certificate_subject{};  // of the client certificate that TLS has verified; empty without one
    std::string path_prefix{};  // admin.path.prefix; the server has removed it from the target
};

/// A body that is made while it is read. The next piece is asked for when the last one has left, so a
/// slow reader holds back who writes; one who leaves destroys it, and with it the reply that is open.
class HttpBody {
  public:
    virtual ~HttpBody() = default;
    /// An empty piece is the end. Never answers before this call returns.
    virtual void next(Reply<std::string> piece) = 0;
};

struct HttpResponse {
    int status = 200;
    std::string content_type = "application/json";
    std::string body{};
    HttpHeaders headers{};  // beside those of every answer; cache-control replaces "no-store"
    std::unique_ptr<HttpBody> stream{};  // what follows the body
};

/// The requests that any shard can serve. All others belong to the control shard.
class DataRoutes {
  public:
    virtual ~DataRoutes() = default;
    /// From any thread.
    virtual bool serves(const HttpRequest& request) const = 0;
    /// On `shard`. `request` is valid until the reply is sent. Without a response, the control shard gets the request.
    virtual void serve(ShardId shard, const HttpRequest& request, Reply<std::optional<HttpResponse>> reply) = 0;
    /// In place of a stream above the node's limit. From any thread.
    virtual HttpResponse too_many_streams() const = 0;
};

}  // namespace millrace::admin
