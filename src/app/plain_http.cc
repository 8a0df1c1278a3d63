// src/app/plain_http.cc: writes a request, and parses a URL and a response.
#include "app/plain_http.h"

#include <arpa/inet.h>
#include <fmt/core.h>
#include <netinet/in.h>

#include <algorithm>
#include <boost/beast/http/parser.hpp>
#include <boost/beast/http/string_body.hpp>
#include <charconv>
#include <stdexcept>
#include <utility>

namespace millrace::app {
namespace {

namespace http = boost::beast::http;

/// The shortest end of a chunked body. Beast asserts that it has this much of a last chunk.
constexpr size_t kLastChunkBytes = 5;

Status malformed_http() { return {Errc::Corrupt, "the response is not valid HTTP"}; }
Status oversized_http() {
    return {Errc::LimitExceeded,
            fmt::format("the response is larger than {} KiB", kPlainHttpBytesMax >> 10)};
}

/// Not ok: the bytes are no response. Else `parser` says whether they are a whole one.
Status put_http(http::response_parser<http::string_body>& parser, std::string_view bytes) {
    boost::beast::error_code error;
    try {
        while (!error && !parser.is_done() &&
               bytes.size() >= (parser.chunked() ? kLastChunkBytes : 1)) {
            bytes.remove_prefix(parser.put(boost::asio::buffer(bytes.data(), bytes.size()), error));
        }
    } catch (const std::length_error&) {  // a field above 64 KiB
        return malformed_http();
    }
    if (error == http::error::body_limit) return oversized_http();
    if (error && error != http::error::need_more) return malformed_http();
    const bool is_coded = parser.get().count(http::field::transfer_encoding) > 0;
    return parser.is_header_done() && is_coded && !parser.chunked() ? malformed_http() : Status();
}

}  // namespace

std::string PlainHttpServer::authority() const {
    const std::string host = address.find(':') == std::string::npos ? address : "[" + address + "]";
    return port == 80 ? host : fmt::format("{}:{}", host, port);
}

std::optional<PlainHttpServer> parse_plain_http_url(std::string_view url) {
    constexpr std::string_view kScheme = "http://";
    if (!url.starts_with(kScheme) || url.find('\0') != std::string_view::npos) return std::nullopt;
    url.remove_prefix(kScheme.size());
    if (url.ends_with('/')) url.remove_suffix(1);
    PlainHttpServer server;
    const size_t colon = url.rfind(':');
    if (colon != std::string_view::npos && !url.ends_with(']')) {
        const auto port = std::from_chars(url.begin() + colon + 1, url.end(), server.port);
        if (port.ec != std::errc() || port.ptr != url.end() || server.port == 0)
            return std::nullopt;
        url = url.substr(0, colon);
    }
    const bool v6 = url.starts_with('[') && url.ends_with(']');
    server.address = v6 ? url.substr(1, url.size() - 2) : url;
    in6_addr parsed{};
    if (inet_pton(v6 ? AF_INET6 : AF_INET, server.address.c_str(), &parsed) != 1) {
        return std::nullopt;
    }
    return server;
}

std::string plain_http_text(const PlainHttpServer& server, const PlainHttpRequest& request) {
    return fmt::format("{} {} HTTP/1.1\r\nHost: {}\r\n{}{}Connection: close\r\n\r\n",
                       request.method, request.target, server.authority(),
                       request.header.empty() ? "" : request.header + "\r\n",
                       request.method == "GET" ? "" : "Content-Length: 0\r\n");
}

Result<std::optional<PlainHttpResponse>> parse_plain_http(std::string_view bytes, bool closed) {
    using Parsed = std::optional<PlainHttpResponse>;
    if (bytes.size() > kPlainHttpBytesMax) return oversized_http();
    http::response_parser<http::string_body> parser;
    parser.header_limit(2 * kPlainHttpBytesMax);  // never reached
    parser.body_limit(kPlainHttpBytesMax);
    // Some servers omit the space before an empty reason phrase. Beast requires it.
    constexpr size_t kStatusEnd = std::string_view("HTTP/1.1 200").size();
    std::string text(bytes);
    if (text.size() > kStatusEnd && text[kStatusEnd] == '\r') text.insert(kStatusEnd, " ");
    MILLRACE_TRY(put_http(parser, text));
    if (parser.is_done() || (closed && parser.is_header_done() && parser.need_eof())) {
        return Parsed(PlainHttpResponse{static_cast<int>(parser.get().result_int()),
                                        std::move(parser.get().body())});
    }
    if (closed)
        return Status(Errc::Disconnected, "the connection closed before the response ended");
    return Parsed();
}

}  // namespace millrace::app
