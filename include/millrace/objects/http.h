// include/millrace/objects/http.h: one HTTP request and its result, as values.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <string_view>

#include "millrace/base/bytes.h"
#include "millrace/env/object_store.h"

namespace millrace::objects {

/// The most that is kept of an error or of a response with credentials.
inline constexpr uint64_t kSmallBodyBytesMax = uint64_t{64} << 10;

/// By name in lower case.
using HttpHeaders = std::map<std::string, std::string, std::less<>>;

/// The URL, the headers and the body may hold secrets, and are never logged.
struct HttpRequest {
    std::string method = "GET";
    std::string url;
    HttpHeaders headers;
    std::string body;
    FileSlice file;       // the body, if file.file is set
    bool direct = false;  // ignore the proxy variables; requests to loopback always do
    std::string proxy;    // in place of the variables; it may hold a password
    std::string ca_file;  // in place of the system's authorities
    /// Both apply to the body of a response with status 200 or 206.
    std::shared_ptr<env::ObjectSink> sink;
    uint64_t response_bytes_max = kSmallBodyBytesMax;
};

bool is_loopback_url(std::string_view url);

enum class Transfer : uint8_t {
    Complete,
    Broken,      // no connection, a lost one, or no progress
    TooLarge,    // above response_bytes_max
    LocalError,  // of the file or the sink
    Impossible,  // no libcurl, or a certificate that is not trusted
    Cancelled,
};

struct HttpResponse {
    Transfer transfer = Transfer::Complete;
    std::string problem;  // unless Complete
    std::string fix;
    bool delivered = true;  // the server may have received the whole request
    int status = 0;         // 0: none arrived
    HttpHeaders headers;
    std::string body;
    uint64_t body_size = 0;  // these two include what went to the sink
    uint32_t body_crc32c = 0;

    std::string_view header(std::string_view name) const {
        const auto found = headers.find(name);
        return found == headers.end() ? std::string_view() : std::string_view(found->second);
    }
};

}  // namespace millrace::objects
