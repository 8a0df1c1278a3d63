// src/net/http_codec.h: HTTP/1.1 requests from bytes, and response heads to bytes. No socket.
//
// Every part of a request has a limit (millrace/net/http_server.h). The reader refuses a request
// as soon as the bytes so far exceed one. What it accepts does not depend on how the bytes are
// split.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>

#include "millrace/admin/http_message.h"
#include "millrace/base/time.h"

namespace millrace::net {

/// What a request determines about the form of its response.
struct HttpFraming {
    bool keeps_alive = false;
    bool knows_chunks = true;  // HTTP/1.1
    bool is_head = false;
};

struct HttpReadStep {
    enum class Kind : uint8_t {
        NeedsBytes,
        Continue,  // the client waits for "100 Continue" before it sends the body
        Request,
        Refusal,  // the reader takes no more requests
    };
    Kind kind = Kind::NeedsBytes;
    HttpFraming framing{};
    admin::HttpRequest request{};
    admin::HttpResponse refusal{};
};

/// The requests of one connection.
class HttpReader {
  public:
    HttpReader();
    ~HttpReader();
    HttpReader(const HttpReader&) = delete;
    HttpReader& operator=(const HttpReader&) = delete;

    /// Call it only after next() has returned NeedsBytes: that bounds the buffer.
    void append(std::string_view bytes);
    /// REQUIRES: no earlier step was a Refusal.
    HttpReadStep next();
    /// Whether a part of a request has arrived.
    bool has_begun() const { return message_ != nullptr || taken_ < input_.size(); }
    /// Of the request that is being read: what has arrived, and the most that its body can have.
    size_t request_bytes() const;
    size_t body_bytes_max() const;
    size_t buffered_bytes() const { return input_.size() - taken_; }

  private:
    class Message;
    std::unique_ptr<Message> message_;  // being read
    std::string input_;
    size_t taken_ = 0;  // of input_
};

inline constexpr std::string_view kHttpContinue = "HTTP/1.1 100 Continue\r\n\r\n";

/// The status line and the header fields, with the empty line that ends them.
std::string http_response_head(const admin::HttpResponse& response, const HttpFraming& framing,
                               WallMs now);
/// The empty piece becomes the last chunk.
std::string http_chunk(std::string_view piece);

}  // namespace millrace::net
