// src/app/plain_http_connection.h: one blocking HTTP exchange without libcurl, proxies or
// redirects.
#pragma once

#include <chrono>
#include <cstdint>
#include <memory>
#include <string>

#include "app/plain_http.h"
#include "millrace/transport/stream.h"

namespace millrace::app {

/// Every call ends by the deadline, with TimedOut. Only the lookup of a host name may take longer.
class PlainHttpConnection {
  public:
    using Deadline = std::chrono::steady_clock::time_point;

    explicit PlainHttpConnection(Deadline deadline) : deadline_(deadline) {}

    /// Tries each address of `host`. An empty one means the loopback addresses.
    Status connect(const std::string& host, int port);
    Status encrypt(std::shared_ptr<const transport::TlsContext> context);
    /// `request` is from plain_http_text().
    Result<PlainHttpResponse> ask(std::string request);

  private:
    Status await(int16_t events) const;
    Status broken() const { return {Errc::Disconnected, stream_.problem()}; }

    Deadline deadline_;
    transport::Stream stream_;
};

}  // namespace millrace::app
