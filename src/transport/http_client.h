// src/transport/http_client.h: blocking HTTP exchanges over connections that are kept open.
#pragma once

#include <atomic>
#include <mutex>
#include <string>
#include <vector>

#include "millrace/base/time.h"
#include "millrace/objects/http.h"
#include "millrace/transport/object_transfer.h"

namespace millrace::transport {

/// For any number of threads. It follows no redirect, and sends each request at most once.
class HttpClient {
  public:
    /// `ca_file`: the only authorities to trust; empty for the system's. An exchange ends within
    /// a second after `cancelled` is set.
    HttpClient(std::string ca_file, Duration stall_time, const std::atomic<bool>& cancelled)
        : ca_file_(std::move(ca_file)), stall_time_(stall_time), cancelled_(cancelled) {}
    ~HttpClient();
    HttpClient(const HttpClient&) = delete;
    HttpClient& operator=(const HttpClient&) = delete;

    /// `transfer` may be null. It paces the exchange and can cancel it.
    objects::HttpResponse exchange(const objects::HttpRequest& request,
                                   const ObjectTransfer* transfer = nullptr);

  private:
    void* take_handle();
    void keep_handle(void* handle);

    std::string ca_file_;
    Duration stall_time_;
    const std::atomic<bool>& cancelled_;
    std::mutex mutex_;
    std::vector<void*> idle_;  // libcurl's handles, each with its connections
};

}  // namespace millrace::transport
