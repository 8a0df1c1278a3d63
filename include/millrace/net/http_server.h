// include/millrace/net/http_server.h: HTTP/1.1 for scrapers, probes and browsers, beside Kafka's listeners.
//
// It understands requests and knows nothing of what they ask for. The control shard accepts. A connection moves to
// the shard that serves its next request: another one for admin::DataRoutes, and the control shard for all else.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>

#include "millrace/admin/http_message.h"
#include "millrace/base/move_function.h"
#include "millrace/base/reply.h"
#include "millrace/base/result.h"
#include "millrace/base/time.h"
#include "millrace/net/server.h"

namespace millrace::net {

class Runtime;

/// The request line with the header fields; also one chunk line, and the last one with the trailer.
inline constexpr uint32_t kHttpHeadBytesMax = 16U << 10;
inline constexpr size_t kHttpFieldsMax = 100;
inline constexpr uint64_t kHttpBodyBytesMax = 1U << 20;
/// All chunk lines of one body together.
inline constexpr size_t kHttpChunkLinesBytesMax = 1U << 20;
/// A larger request waits for its part of HttpLimits::request_bytes.
inline constexpr size_t kHttpSmallRequestBytes = 32U << 10;
/// Large responses that clients have not read yet. Beyond it, the connections that have been stalled longest are closed.
inline constexpr size_t kHttpUnsentBytesMax = size_t{64} << 20;
/// A connection is closed if it is idle, takes to send one request, or reads nothing for this long.
inline constexpr Duration kHttpIdleMax = seconds(60);

struct HttpLimits {
    /// At this number, connections that have been silent for a second are closed, and new ones wait in the backlog.
    size_t connections = 64;
    size_t streams = 16;                      // of the data routes
    size_t request_bytes = size_t{64} << 20;  // of large requests that are being read or served
};

struct HttpCounters {
    uint64_t connections = 0;
    uint64_t streams = 0;
    uint64_t served_as_data = 0;
    uint64_t passed_on = 0;  // by the data routes to the control shard
};

/// Owned by the run of a node; called on the control shard, or while no thread runs.
class HttpServer {
  public:
    using Handler = MoveFunction<void(const admin::HttpRequest&, Reply<admin::HttpResponse>)>;
    HttpServer(Runtime& runtime, Handler handler);
    /// REQUIRES: no other shard runs.
    ~HttpServer();
    HttpServer(const HttpServer&) = delete;
    HttpServer& operator=(const HttpServer&) = delete;

    /// Serves every path also below `prefix`, such as "/kafka". Before listen().
    void set_path_prefix(std::string prefix);
    /// Both before listen(). Shards below `first_shard` serve no data routes.
    void set_limits(HttpLimits limits);
    void use_data_routes(admin::DataRoutes& routes, uint32_t first_shard);
    /// Binds and accepts; answers with the port.
    Result<uint16_t> listen(const ListenerOptions& options);
    /// Accepts on the sockets of `other`, whose runtime does not run yet.
    void accept_for(const HttpServer& other);
    /// Other shards close their connections in their next turn.
    void close();
    HttpCounters counters() const;

  private:
    struct Impl;
    std::shared_ptr<Impl> impl_;
};

}  // namespace millrace::net
