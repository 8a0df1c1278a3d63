// src/transport/http_client.cc: one HTTP exchange through libcurl.
#include "transport/http_client.h"

#include <fmt/core.h>
#include <sys/mman.h>

#include <algorithm>
#include <charconv>
#include <chrono>
#include <cstdlib>
#include <cstring>
#include <memory>
#include <utility>

#include "millrace/base/assert.h"
#include "millrace/base/crc32c.h"
#include "millrace/base/text.h"
#include "millrace/base/version.h"
#include "transport/curl_library.h"

namespace millrace::transport {
namespace {

using objects::Transfer;

constexpr size_t kIdleHandlesMax = 16;
constexpr size_t kResponseHeadBytesMax = size_t{64} << 10;
constexpr long kTransferBufferBytes = 256L << 10;
/// After the last byte of an upload, socket buffers drain and the store commits. That takes one
/// more second for each MiB, up to this many.
constexpr uint64_t kCommitSecondsMax = 30;

const Curl& loaded_curl() {
    const Curl& library = curl();
    MILLRACE_ASSERT(library.loaded, "only a loaded library gives out handles");
    return library;
}

/// The paths of the files for TLS; empty where there is none.
struct TlsFiles {
    std::string authorities;
    std::string key;
};

void keep_in_memory(LocalFile& file, const std::string& text) {
    if (text.empty()) return;
    file.reset(::memfd_create("pem", MFD_CLOEXEC));
    if (file.is_open() && !file.write_at(0, ByteView(text)).ok()) file.reset(-1);
}

/// A file that could not be made has a path that cannot be read, so that the exchange fails.
std::string path_in_memory(const LocalFile& file, const std::string& text) {
    return text.empty() ? "" : fmt::format("/proc/self/fd/{}", file.descriptor());
}

/// The state of one exchange, for libcurl's callbacks.
class HttpExchange {
  public:
    HttpExchange(const objects::HttpRequest& request, const HttpOptions& options,
                 const std::atomic<bool>& cancelled, const ObjectTransfer* transfer)
        : request_(request),
          body_size_(request.file.file ? request.file.size : request.body.size()),
          options_(options),
          cancelled_(cancelled),
          transfer_(transfer) {}

    objects::HttpResponse run(CURL* handle, const TlsFiles& files) {
        const Curl& library = loaded_curl();
        curl_slist* lines = library.append(nullptr, "Expect:");
        for (const auto& [name, value] : request_.headers)
            lines = library.append(lines, fmt::format("{}: {}", name, value).c_str());
        const std::unique_ptr<curl_slist, void (*)(curl_slist*)> headers(lines, library.free_list);
        // Redirects are not followed, so this is the only URL.
        const std::string scheme = lower_case(request_.url.substr(0, request_.url.find("://")));
        if (scheme != "https" && (options_.tls_only || scheme != "http")) {
            stop(Transfer::Impossible, "the URL must begin with https://");
        } else if (configure(handle, lines, files)) {
            explain(library.perform(handle));
        } else {
            stop(Transfer::Impossible, "libcurl is too old",
                 "Install libcurl 7.76 or later, with OpenSSL.");
        }
        response_.delivered = began_ && sent_ == body_size_;
        return std::move(response_);
    }

  private:
    using Clock = std::chrono::steady_clock;

    /// It uses no option that libcurl 7.76 lacks, which RHEL 9 has.
    bool configure(CURL* handle, curl_slist* headers, const TlsFiles& files) {
        const auto set = [handle](CURLoption option, auto value) {
            return loaded_curl().set(handle, option, value) == CURLE_OK;
        };
        void* self = this;
        const std::string& method = request_.method;
        if (!files.key.empty() && !set(CURLOPT_SSLCERT, files.key.c_str())) return false;
        if (!files.authorities.empty()) {
            if (!set(CURLOPT_CAINFO, files.authorities.c_str())) return false;
            // libcurl would add its built-in directory. A TLS backend without one refuses this.
            (void)set(CURLOPT_CAPATH, static_cast<const char*>(nullptr));
        }
        const std::string agent = fmt::format("Millrace/{}", product_version);
        const bool direct = request_.direct || objects::is_loopback_url(request_.url);
        const bool has_body = method == "PUT" || method == "POST";
        return set(CURLOPT_URL, request_.url.c_str()) && set(CURLOPT_PATH_AS_IS, 1L) &&
               set(CURLOPT_USERAGENT, agent.c_str()) && set(CURLOPT_NOSIGNAL, 1L) &&
               set(CURLOPT_CONNECTTIMEOUT_MS, static_cast<long>(options_.connect_time.millis())) &&
               set(CURLOPT_TIMEOUT_MS, static_cast<long>(options_.total_time.millis())) &&
               set(CURLOPT_HTTP_VERSION, long{CURL_HTTP_VERSION_1_1}) &&
               set(CURLOPT_HTTPHEADER, headers) && set(CURLOPT_SUPPRESS_CONNECT_HEADERS, 1L) &&
               (!direct || set(CURLOPT_NOPROXY, "*")) &&
               (request_.direct || request_.proxy.empty() ||
                (set(CURLOPT_PROXY, request_.proxy.c_str()) && set(CURLOPT_NOPROXY, ""))) &&
               (!has_body ||
                (set(CURLOPT_UPLOAD, 1L) &&
                 set(CURLOPT_INFILESIZE_LARGE, static_cast<curl_off_t>(body_size_)))) &&
               (method != "HEAD" || set(CURLOPT_NOBODY, 1L)) &&
               set(CURLOPT_CUSTOMREQUEST, method.c_str()) &&
               set(CURLOPT_BUFFERSIZE, kTransferBufferBytes) &&
               set(CURLOPT_UPLOAD_BUFFERSIZE, kTransferBufferBytes) &&
               set(CURLOPT_DEBUGFUNCTION, &on_trace) && set(CURLOPT_DEBUGDATA, self) &&
               set(CURLOPT_VERBOSE, 1L) && set(CURLOPT_SOCKOPTFUNCTION, &on_new_socket) &&
               set(CURLOPT_SOCKOPTDATA, self) && set(CURLOPT_READFUNCTION, &on_upload) &&
               set(CURLOPT_READDATA, self) && set(CURLOPT_HEADERFUNCTION, &on_header) &&
               set(CURLOPT_HEADERDATA, self) && set(CURLOPT_WRITEFUNCTION, &on_body) &&
               set(CURLOPT_WRITEDATA, self) && set(CURLOPT_XFERINFOFUNCTION, &on_progress) &&
               set(CURLOPT_XFERINFODATA, self) && set(CURLOPT_NOPROGRESS, 0L);
    }

    /// The first reason counts.
    void stop(Transfer why, std::string problem, std::string fix = {}) {
        if (response_.transfer != Transfer::Complete) return;
        response_.transfer = why;
        response_.problem = std::move(problem);
        response_.fix = std::move(fix);
    }

    /// libcurl's detailed message may quote the URL, so only the text of its code is used.
    void explain(CURLcode code) {
        if (code == CURLE_OK || cut_error_) return;
        if (code == CURLE_PEER_FAILED_VERIFICATION) {
            stop(Transfer::Impossible, "its certificate is not trusted, or is for another name",
                 options_.trust_fix);
        } else if (code == CURLE_SSL_CACERT_BADFILE) {
            stop(Transfer::Impossible, "the certificate authorities cannot be read",
                 request_.ca_file.empty() ? "Install ca-certificates."
                                          : "Check the file in the URL's ca= or in AWS_CA_BUNDLE.");
        } else if (code == CURLE_SEND_FAIL_REWIND) {
            stop(Transfer::Broken, "the connection was lost");
        } else {
            stop(Transfer::Broken, loaded_curl().error_text(code));
        }
    }

    /// Only the trace tells every version of libcurl's callers that the request has left. What
    /// goes to a proxy first begins with CONNECT.
    static int on_trace(CURL*, curl_infotype kind, char* text, size_t size, void* data) {
        auto& self = *static_cast<HttpExchange*>(data);
        if (kind == CURLINFO_HEADER_OUT &&
            std::string_view(text, size).starts_with(self.request_.method + " ")) {
            self.began_ = true;
        }
        return 0;
    }

    /// When a reused connection closes without a response, libcurl connects and sends the request
    /// again by itself. A conditional put would then conflict with its own first attempt.
    static int on_new_socket(void* data, curl_socket_t, curlsocktype) {
        auto& self = *static_cast<HttpExchange*>(data);
        if (!self.began_) return CURL_SOCKOPT_OK;
        self.stop(Transfer::Broken, "the connection was lost");
        return CURL_SOCKOPT_ERROR;
    }

    static size_t on_upload(char* into, size_t size, size_t count, void* data) {
        auto& self = *static_cast<HttpExchange*>(data);
        const FileSlice& slice = self.request_.file;
        size_t bytes = std::min(size * count, self.body_size_ - self.sent_);
        if (bytes > 0 && self.transfer_ != nullptr && self.transfer_->pace) {
            bytes = self.transfer_->pace(bytes);
            self.moved_at_ = Clock::now();
        }
        if (slice.file) {
            const auto read = slice.file->read_at(slice.offset + self.sent_,
                                                  {reinterpret_cast<uint8_t*>(into), bytes});
            if (!read.ok() || *read != bytes) {
                self.stop(Transfer::LocalError, read.ok() ? "the file to upload ends too early"
                                                          : read.status().message());
                return CURL_READFUNC_ABORT;
            }
        } else {
            std::memcpy(into, self.request_.body.data() + self.sent_, bytes);
        }
        self.sent_ += bytes;
        return bytes;
    }

    static size_t on_header(char* text, size_t size, size_t count, void* data) {
        auto& self = *static_cast<HttpExchange*>(data);
        std::string_view line(text, size * count);
        self.head_bytes_ += line.size();
        if (self.head_bytes_ > kResponseHeadBytesMax) {
            self.stop(Transfer::TooLarge, "the response's headers are too large");
            return 0;
        }
        line = trimmed_end(line);
        if (line.starts_with("HTTP/")) {
            const size_t blank = std::min(line.find(' '), line.size() - 1);
            self.response_.status = 0;
            std::from_chars(line.data() + blank + 1, line.data() + line.size(),
                            self.response_.status);
            self.response_.headers.clear();
        } else if (const size_t colon = line.find(':'); colon != std::string_view::npos) {
            self.response_.headers[lower_case(line.substr(0, colon))] =
                trimmed(line.substr(colon + 1));
        }
        return size * count;
    }

    static size_t on_body(char* text, size_t size, size_t count, void* data) {
        const std::string_view bytes(text, size * count);
        return static_cast<HttpExchange*>(data)->take_body(bytes) ? bytes.size() : 0;
    }

    bool take_body(std::string_view bytes) {
        if (response_.status != 200 && response_.status != 206) {
            cut_error_ = response_.body.size() + bytes.size() > objects::kSmallBodyBytesMax;
            if (!cut_error_) response_.body += bytes;
            return !cut_error_;
        }
        if (bytes.size() > request_.response_bytes_max - response_.body_size) {
            stop(Transfer::TooLarge,
                 fmt::format("the response has more than {} bytes", request_.response_bytes_max));
            return false;
        }
        if (request_.sink == nullptr) {
            response_.body += bytes;
        } else if (const Status written =
                       request_.sink->write_at(response_.body_size, ByteView(bytes));
                   !written.ok()) {
            stop(Transfer::LocalError, written.message());
            return false;
        }
        response_.body_size += bytes.size();
        response_.body_crc32c = crc32c_extend(response_.body_crc32c, ByteView(bytes));
        return true;
    }

    /// libcurl calls it at least once a second.
    static int on_progress(void* data, curl_off_t, curl_off_t down, curl_off_t, curl_off_t up) {
        auto& self = *static_cast<HttpExchange*>(data);
        const auto now = Clock::now();
        if (std::exchange(self.moved_, down + up) != down + up) self.moved_at_ = now;
        Duration limit = self.options_.stall_time;
        if (self.sent_ == self.body_size_) {
            limit = limit + seconds(static_cast<int64_t>(
                                std::min<uint64_t>(self.body_size_ >> 20, kCommitSecondsMax)));
        }
        if (self.cancelled_ || (self.transfer_ != nullptr && self.transfer_->cancelled)) {
            self.stop(Transfer::Cancelled, "the request was cancelled");
        } else if (now - self.moved_at_ > std::chrono::nanoseconds(limit.nanos)) {
            self.stop(Transfer::Broken, fmt::format("no progress for {} ms", limit.millis()));
        }
        return self.response_.transfer == Transfer::Complete ? 0 : 1;
    }

    const objects::HttpRequest& request_;
    const size_t body_size_;
    const HttpOptions& options_;
    const std::atomic<bool>& cancelled_;
    const ObjectTransfer* transfer_;
    objects::HttpResponse response_;
    size_t sent_ = 0;  // handed to libcurl
    size_t head_bytes_ = 0;
    curl_off_t moved_ = 0;
    Clock::time_point moved_at_ = Clock::now();
    bool began_ = false;
    bool cut_error_ = false;  // the status is an error, and the rest of its body is not wanted
};

}  // namespace

bool may_use_proxy(std::string_view url) {
    const auto first_of = [](std::initializer_list<const char*> names) -> std::string_view {
        for (const char* name : names) {
            const char* value = std::getenv(name);
            if (value != nullptr && *value != '\0') return value;
        }
        return {};
    };
    const bool has_proxy =
        url.starts_with("http://")
            ? !first_of({"http_proxy", "all_proxy", "ALL_PROXY"}).empty()
            : !first_of({"https_proxy", "HTTPS_PROXY", "all_proxy", "ALL_PROXY"}).empty();
    if (!has_proxy || objects::is_loopback_url(url)) return false;
    url.remove_prefix(std::min(url.find("//"), url.size()));
    url = trimmed(url, "/");
    const std::string host = "." + lower_case(url.substr(0, url.find_first_of(":/?#")));
    return std::ranges::none_of(
        split_list(first_of({"no_proxy", "NO_PROXY"})), [&](const std::string& entry) {
            return entry == "*" || host.ends_with("." + lower_case(trimmed(entry, ".")));
        });
}

HttpClient::HttpClient(HttpOptions options, const std::atomic<bool>& cancelled)
    : options_(std::move(options)), cancelled_(cancelled) {
    keep_in_memory(authorities_, options_.ca_pem);
    keep_in_memory(key_, options_.key_pem);
}

HttpClient::~HttpClient() {
    for (void* handle : idle_)
        loaded_curl().cleanup(handle);
}

void* HttpClient::take_handle() {
    if (!curl().loaded) return nullptr;
    const std::lock_guard lock(mutex_);
    if (idle_.empty()) return loaded_curl().init();
    void* handle = idle_.back();
    idle_.pop_back();
    return handle;
}

void HttpClient::keep_handle(void* handle) {
    loaded_curl().reset(handle);
    const std::lock_guard lock(mutex_);
    if (idle_.size() < kIdleHandlesMax) {
        idle_.push_back(handle);
    } else {
        loaded_curl().cleanup(handle);
    }
}

objects::HttpResponse HttpClient::exchange(const objects::HttpRequest& request,
                                           const ObjectTransfer* transfer) {
    void* handle = take_handle();
    if (handle == nullptr) {
        objects::HttpResponse response;
        response.transfer = Transfer::Impossible;
        response.delivered = false;
        response.problem = fmt::format("{} cannot be loaded", kCurlLibrary);
        response.fix = "Install libcurl4 (libcurl on RPM systems).";
        return response;
    }
    const TlsFiles files{
        request.ca_file.empty() ? path_in_memory(authorities_, options_.ca_pem) : request.ca_file,
        path_in_memory(key_, options_.key_pem)};
    objects::HttpResponse response =
        HttpExchange(request, options_, cancelled_, transfer).run(handle, files);
    // MinIO closes the connection after it has refused an upload, and does not announce that.
    // Nobody could tell whether the next write on that connection was applied.
    if (request.method == "PUT" && response.status >= 400) {
        loaded_curl().cleanup(handle);
    } else {
        keep_handle(handle);
    }
    return response;
}

}  // namespace millrace::transport
