// src/net/http_codec.cc: Boost.Beast parses; the limits and the rules of RFC 9112 are checked here.
//
// Beast's header limit applies to each call separately and not to chunk lines or trailers, and it
// throws for a field above 64 KiB. It is therefore never shown more bytes than a part may have.
#include "net/http_codec.h"

#include <fmt/core.h>

#include <algorithm>
#include <boost/beast/http/parser.hpp>
#include <boost/beast/http/string_body.hpp>
#include <optional>
#include <utility>

#include "millrace/base/dates.h"
#include "millrace/base/text.h"
#include "millrace/net/http_server.h"

namespace millrace::net {
namespace {

namespace http = boost::beast::http;
using ReadKind = HttpReadStep::Kind;

constexpr unsigned kHttp11 = 11;  // in Beast's numbers
constexpr std::string_view kHttpLineEnd = "\r\n";
/// The shortest end of a chunked body. Beast asserts that it has this much of a last chunk.
constexpr size_t kHttpLastChunkBytes = 5;

struct HttpFault {
    int status = 400;
    std::string text;
};

size_t count_fields(const admin::HttpHeaders& headers, std::string_view name) {
    return static_cast<size_t>(std::count_if(
        headers.begin(), headers.end(), [name](const auto& field) { return field.first == name; }));
}

/// Only characters that a host and a port may have (RFC 3986, 3.2.2).
bool is_http_authority(std::string_view text) {
    return std::all_of(text.begin(), text.end(), [](char c) {
        return is_alphanumeric(c) ||
               std::string_view("-._~%!$&'()*+,;=:[]").find(c) != std::string_view::npos;
    });
}

/// The authority of "http://host/path" replaces the Host field (RFC 9112, 3.2.2).
void take_absolute_target(admin::HttpRequest& request) {
    const size_t scheme_end = request.target.find("://");
    if (scheme_end == std::string::npos) return;
    const std::string scheme = request.target.substr(0, scheme_end);
    if (!same_but_case(scheme, "http") && !same_but_case(scheme, "https")) return;
    const std::string rest = request.target.substr(scheme_end + 3);
    const size_t path = std::min(rest.find_first_of("/?"), rest.size());
    std::erase_if(request.headers, [](const auto& field) { return field.first == "host"; });
    request.headers.emplace_back("host", rest.substr(0, path));
    request.target = (path < rest.size() && rest[path] == '/' ? "" : "/") + rest.substr(path);
}

}  // namespace

class HttpReader::Message {
  public:
    Message() {
        parser_.header_limit(2 * kHttpHeadBytesMax);  // never reached
        parser_.body_limit(kHttpBodyBytesMax);
    }

    /// Removes from `bytes` what it has read.
    HttpReadStep read(std::string_view& bytes) {
        std::optional<HttpFault> fault;
        if (!parser_.is_header_done()) {
            fault = read_head(bytes);
            if (!fault && !parser_.is_header_done()) return {};
            if (!fault) fault = take_head();
            if (!fault && expects_continue_ && !parser_.is_done() && bytes.empty()) {
                return {ReadKind::Continue};
            }
        }
        if (!fault) fault = read_body(bytes);
        if (fault) {
            framing_.keeps_alive = false;
            return {
                ReadKind::Refusal, framing_, {}, {fault->status, "text/plain", fault->text + "\n"}};
        }
        if (!parser_.is_done()) return {};
        request_.body = std::move(parser_.get().body());
        return {ReadKind::Request, framing_, std::move(request_)};
    }

    size_t body_bytes() const { return parser_.get().body().size(); }
    size_t body_bytes_max() const {
        return parser_.is_header_done() ? parser_.content_length().value_or(kHttpBodyBytesMax)
                                        : kHttpBodyBytesMax;
    }

  private:
    /// Shows Beast at most `window` bytes.
    boost::beast::error_code put(std::string_view& bytes, size_t window) {
        boost::beast::error_code error;
        const size_t used = parser_.put(
            boost::asio::const_buffer(bytes.data(), std::min(bytes.size(), window)), error);
        bytes.remove_prefix(used);
        read_bytes_ += used;
        return error;
    }

    static HttpFault fault_of(const boost::beast::error_code& error) {
        if (error == http::error::body_limit) {
            return {413, fmt::format("the body is larger than {} bytes", kHttpBodyBytesMax)};
        }
        return {400, "the request is not valid HTTP/1.1: " + error.message()};
    }

    std::optional<HttpFault> read_head(std::string_view& bytes) {
        // Empty lines before a request are ignored (RFC 9112, 2.2), but count towards the limit.
        while (!parser_.got_some() && bytes.starts_with(kHttpLineEnd) &&
               read_bytes_ < kHttpHeadBytesMax) {
            bytes.remove_prefix(kHttpLineEnd.size());
            read_bytes_ += kHttpLineEnd.size();
        }
        const size_t window = kHttpHeadBytesMax - read_bytes_;
        const bool fills_window = bytes.size() >= window;
        if (!fills_window && (bytes.empty() || (!parser_.got_some() && bytes == "\r")))
            return std::nullopt;
        const auto error = put(bytes, window);
        if (!error) return std::nullopt;
        if (error != http::error::need_more) return fault_of(error);
        if (!fills_window) return std::nullopt;
        const bool has_request_line = !parser_.get().target().empty() ||
                                      bytes.substr(0, window).find('\n') != std::string_view::npos;
        return HttpFault{
            has_request_line ? 431 : 414,
            fmt::format("the request line and the header fields are larger than {} bytes",
                        kHttpHeadBytesMax)};
    }

    /// Copies the fields before Beast adds those of a trailer to them.
    std::optional<HttpFault> take_head() {
        const auto& message = parser_.get();
        framing_ = {parser_.keep_alive(), message.version() >= kHttp11,
                    message.method() == http::verb::head};
        request_.method = std::string(message.method_string());
        request_.target = std::string(message.target());
        admin::HttpHeaders& headers = request_.headers;
        for (const auto& field : message) {
            if (headers.size() == kHttpFieldsMax) {
                return HttpFault{
                    431, fmt::format("the request has more than {} header fields", kHttpFieldsMax)};
            }
            headers.emplace_back(lower_case(std::string(field.name_string())),
                                 std::string(field.value()));
        }
        read_bytes_ = 0;
        const size_t hosts = count_fields(headers, "host");
        if (hosts > 1 || (hosts == 0 && framing_.knows_chunks)) {
            return HttpFault{400, "the request needs exactly one Host field"};
        }
        take_absolute_target(request_);
        if (!is_http_authority(admin::header_of(headers, "host"))) {
            return HttpFault{400, "the Host field is not a host name or an address"};
        }
        // With any other coding, a proxy and Beast could disagree on where the request ends.
        const size_t codings = count_fields(headers, "transfer-encoding");
        if (codings > 0 &&
            (codings > 1 || !framing_.knows_chunks || !parser_.chunked() ||
             !same_but_case(admin::header_of(headers, "transfer-encoding"), "chunked"))) {
            return HttpFault{400, "the only supported Transfer-Encoding is chunked, in HTTP/1.1"};
        }
        expects_continue_ = framing_.knows_chunks &&
                            same_but_case(admin::header_of(headers, "expect"), "100-continue");
        return std::nullopt;
    }

    std::optional<HttpFault> read_body(std::string_view& bytes) {
        while (!parser_.is_done() &&
               bytes.size() >= (parser_.chunked() ? kHttpLastChunkBytes : 1)) {
            const bool fills_window = bytes.size() >= kHttpHeadBytesMax;
            const auto error = put(bytes, kHttpHeadBytesMax);
            if (error == http::error::need_more) {
                if (!fills_window) break;
                return HttpFault{431,
                                 fmt::format("a chunk line or the trailer is larger than {} bytes",
                                             kHttpHeadBytesMax)};
            }
            if (error) return fault_of(error);
            if (read_bytes_ - parser_.get().body().size() > kHttpChunkLinesBytesMax) {
                return HttpFault{413,
                                 fmt::format("the chunk lines are larger than {} bytes in total",
                                             kHttpChunkLinesBytesMax)};
            }
        }
        return std::nullopt;
    }

    http::request_parser<http::string_body> parser_;
    admin::HttpRequest request_;
    HttpFraming framing_;
    size_t read_bytes_ = 0;  // of the head, then of what follows it
    bool expects_continue_ = false;
};

HttpReader::HttpReader() = default;
HttpReader::~HttpReader() = default;

void HttpReader::append(std::string_view bytes) {
    input_.erase(0, std::exchange(taken_, 0));
    input_ += bytes;
}

size_t HttpReader::request_bytes() const {
    return buffered_bytes() + (message_ == nullptr ? 0 : message_->body_bytes());
}

size_t HttpReader::body_bytes_max() const {
    return message_ == nullptr ? kHttpBodyBytesMax : message_->body_bytes_max();
}

HttpReadStep HttpReader::next() {
    if (buffered_bytes() == 0) return {};
    if (message_ == nullptr) message_ = std::make_unique<Message>();
    std::string_view bytes = std::string_view(input_).substr(taken_);
    HttpReadStep step = message_->read(bytes);
    taken_ = input_.size() - bytes.size();
    if (step.kind == ReadKind::Request || step.kind == ReadKind::Refusal) message_.reset();
    return step;
}

std::string http_response_head(const admin::HttpResponse& response, const HttpFraming& framing,
                               WallMs now) {
    const auto status = static_cast<http::status>(response.status);
    const bool has_no_body =
        status == http::status::no_content || status == http::status::not_modified;
    std::string head = fmt::format("HTTP/1.1 {} {}\r\nDate: {}\r\n", response.status,
                                   std::string(http::obsolete_reason(status)), http_time(now));
    if (!response.body.empty() || response.stream)
        head += "Content-Type: " + response.content_type + "\r\n";
    if (!response.stream && !has_no_body)
        head += fmt::format("Content-Length: {}\r\n", response.body.size());
    if (response.stream && framing.knows_chunks && !framing.is_head)
        head += "Transfer-Encoding: chunked\r\n";
    if (admin::header_of(response.headers, "cache-control").empty())
        head += "Cache-Control: no-store\r\n";
    for (const auto& [name, value] : response.headers)
        head += fmt::format("{}: {}\r\n", name, value);
    return head + fmt::format("X-Content-Type-Options: nosniff\r\nConnection: {}\r\n\r\n",
                              framing.keeps_alive ? "keep-alive" : "close");
}

std::string http_chunk(std::string_view piece) {
    return fmt::format("{:x}\r\n{}\r\n", piece.size(), piece);
}

}  // namespace millrace::net
