// src/transport/http_client.h: blocking HTTP exchanges over connections that are kept open.
//
// The only user of libcurl. It has the policy for proxies, certificate authorities and libcurl's
// version.
#pragma once

#include <atomic>
#include <mutex>
#include <string>
#include <vector>

#include "millrace/base/time.h"
#include "millrace/objects/http.h"
#include "millrace/transport/object_transfer.h"
#include "transport/store/local_file.h"

namespace millrace::transport {

struct HttpOptions {
    /// The only authorities to trust. Without these or a request's ca_file, the system's are
    /// trusted.
    std::string ca_pem{};
    std::string key_pem{};    // the client's own key and certificates
    std::string trust_fix{};  // how an operator names an authority
    bool tls_only = false;
    Duration stall_time{};    // without progress
    Duration connect_time{};  // this and the next: no limit if zero
    Duration total_time{};
};

/// Whether the environment names a proxy for this URL. Address ranges in no_proxy are not read.
bool may_use_proxy(std::string_view url);

/// For any number of threads. It follows no redirect, and sends each request at most once. The
/// proxy variables apply, except to loopback and to `direct` requests.
class HttpClient {
  public:
    /// An exchange ends within a second after `cancelled` is set.
    HttpClient(HttpOptions options, const std::atomic<bool>& cancelled);
    ~HttpClient();
    HttpClient(const HttpClient&) = delete;
    HttpClient& operator=(const HttpClient&) = delete;

    /// `transfer` may be null. It paces the exchange and can cancel it.
    objects::HttpResponse exchange(const objects::HttpRequest& request,
                                   const ObjectTransfer* transfer = nullptr);

  private:
    void* take_handle();
    void keep_handle(void* handle);

    HttpOptions options_;
    const std::atomic<bool>& cancelled_;
    /// The two PEM texts as files in memory, because libcurl before 7.77 reads only files.
    LocalFile authorities_{-1};
    LocalFile key_{-1};
    std::mutex mutex_;
    std::vector<void*> idle_;  // libcurl's handles, each with its connections
};

}  // namespace millrace::transport
