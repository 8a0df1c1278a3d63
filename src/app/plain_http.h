// src/app/plain_http.h: the text of one HTTP/1.1 exchange with a server on the local link.
//
// No socket; plain_http_connection.h has that. The start and the health check of a node use this,
// and not transport/http_client.h, because they must work without libcurl.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "millrace/base/result.h"

namespace millrace::app {

/// Of a whole response, with its head.
inline constexpr size_t kPlainHttpBytesMax = size_t{256} << 10;

struct PlainHttpServer {
    std::string address;  // numeric, without brackets
    uint16_t port = 80;

    /// For the Host header.
    std::string authority() const;
};

/// "http://ADDRESS[:PORT][/]". Host names are refused, because a lookup has no time limit.
std::optional<PlainHttpServer> parse_plain_http_url(std::string_view url);

struct PlainHttpRequest {
    std::string method;
    std::string target;
    std::string header;  // "Name: value", or empty
};
std::string plain_http_text(const PlainHttpServer& server, const PlainHttpRequest& request);

struct PlainHttpResponse {
    int status = 0;
    std::string body;
};

/// `bytes` is all that has arrived, and `closed` says that no more will. Nothing: more bytes are
/// needed. A Status never quotes the response.
Result<std::optional<PlainHttpResponse>> parse_plain_http(std::string_view bytes, bool closed);

}  // namespace millrace::app
