// src/transport/http_client.cc: one HTTP exchange through libcurl.
#include "transport/http_client.h"

#include <fmt/core.h>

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

    objects::HttpResponse run(CURL* handle) {
        const Curl& library = loaded_curl();
        curl_slist* lines = library.append(nullptr, "Expect:");
        for (const auto& [name, value] : request_.headers)
            lines = library.append(lines, fmt::format("{}: {}", name, value).c_str());
        const std::unique_ptr<curl_slist, void (*)(curl_slist*)> headers(lines, library.free_list);
        if (configure(handle, lines)) {
            explain(library.perform(handle));
        } else {
            stop(Transfer::Impossible, "libcurl is too old", "Install libcurl 7.85 or later.");
        }
        response_.delivered = began_ && sent_ == body_size_;
        return std::move(response_);
    }

  private:
    using Clock = std::chrono::steady_clock;

    bool configure(CURL* handle, curl_slist* headers) {
        const auto set = [handle](CURLoption option, auto value) {
            return loaded_curl().set(handle, option, value) == CURLE_OK;
        };
        void* self = this;
        const std::string& method = request_.method;
        std::string pem = options_.ca_pem;
        curl_blob blob{pem.data(), pem.size(), CURL_BLOB_COPY};
        if (!pem.empty() && !set(CURLOPT_CAINFO_BLOB, &blob)) return false;
        if (!options_.ca_file.empty() && !set(CURLOPT_CAINFO, options_.ca_file.c_str()))
            return false;
        // libcurl would add its built-in file and directory. A TLS backend without them refuses
        // these.
        constexpr const char* kNone = nullptr;
        if (!pem.empty()) (void)set(CURLOPT_CAINFO, kNone);
        if (!pem.empty() || !options_.ca_file.empty()) (void)set(CURLOPT_CAPATH, kNone);
        const bool direct = request_.direct || objects::is_loopback_url(request_.url);
        const bool has_body = method == "PUT" || method == "POST";
        return set(CURLOPT_URL, request_.url.c_str()) && set(CURLOPT_PATH_AS_IS, 1L) &&
               set(CURLOPT_PROTOCOLS_STR, options_.tls_only ? "https" : "http,https") &&
               set(CURLOPT_NOSIGNAL, 1L) &&
               set(CURLOPT_CONNECTTIMEOUT_MS, static_cast<long>(options_.connect_time.millis())) &&
               set(CURLOPT_TIMEOUT_MS, static_cast<long>(options_.total_time.millis())) &&
               set(CURLOPT_HTTP_VERSION, long{CURL_HTTP_VERSION_1_1}) &&
               set(CURLOPT_HTTPHEADER, headers) && set(CURLOPT_SUPPRESS_CONNECT_HEADERS, 1L) &&
               (!direct || set(CURLOPT_NOPROXY, "*")) &&
               (!has_body ||
                (set(CURLOPT_UPLOAD, 1L) &&
                 set(CURLOPT_INFILESIZE_LARGE, static_cast<curl_off_t>(body_size_)))) &&
               (method != "HEAD" || set(CURLOPT_NOBODY, 1L)) &&
               set(CURLOPT_CUSTOMREQUEST, method.c_str()) &&
               set(CURLOPT_BUFFERSIZE, kTransferBufferBytes) &&
               set(CURLOPT_UPLOAD_BUFFERSIZE, kTransferBufferBytes) &&
               set(CURLOPT_PREREQFUNCTION, &on_begin) && set(CURLOPT_PREREQDATA, self) &&
               set(CURLOPT_READFUNCTION, &on_upload) && set(CURLOPT_READDATA, self) &&
               set(CURLOPT_HEADERFUNCTION, &on_header) && set(CURLOPT_HEADERDATA, self) &&
               set(CURLOPT_WRITEFUNCTION, &on_body) && set(CURLOPT_WRITEDATA, self) &&
               set(CURLOPT_XFERINFOFUNCTION, &on_progress) && set(CURLOPT_XFERINFODATA, self) &&
               set(CURLOPT_NOPROGRESS, 0L);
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
            stop(
                Transfer::Impossible, "the certificate authorities cannot be read",
                options_.ca_file.empty() ? "Install ca-certificates." : "Check the URL's ca=FILE.");
        } else if (code == CURLE_SEND_FAIL_REWIND) {
            stop(Transfer::Broken, "the connection was lost");
        } else {
            stop(Transfer::Broken, loaded_curl().error_text(code));
        }
    }

    /// When a reused connection closes without a response, libcurl sends the request again by
    /// itself. A conditional put would then conflict with its own first attempt.
    static int on_begin(void* data, char*, char*, int, int) {
        auto& self = *static_cast<HttpExchange*>(data);
        if (!std::exchange(self.began_, true)) return CURL_PREREQFUNC_OK;
        self.stop(Transfer::Broken, "the connection was lost");
        return CURL_PREREQFUNC_ABORT;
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
        response.fix = "Install libcurl4.";
        return response;
    }
    objects::HttpResponse response =
        HttpExchange(request, options_, cancelled_, transfer).run(handle);
    keep_handle(handle);
    return response;
}

}  // namespace millrace::transport
