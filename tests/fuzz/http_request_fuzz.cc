// tests/fuzz/http_request_fuzz.cc: any bytes as what a client sends to the admin listener.
//
// Input: a byte that sets the size of the reads, then the connection's bytes. A '^' stands for a
// long run of letters, so that short inputs reach the limits.
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "millrace/base/assert.h"
#include "millrace/net/http_server.h"
#include "net/http_codec.h"

namespace {

using millrace::net::HttpReadStep;
namespace net = millrace::net;

constexpr size_t kRunBytes = 9000;
constexpr size_t kRunsMax = 8;

std::string expanded(std::string_view input) {
    std::string bytes;
    size_t runs = 0;
    for (const char c : input) {
        const bool is_run = c == '^' && runs++ < kRunsMax;
        bytes.append(is_run ? kRunBytes : 1, is_run ? 'x' : c);
    }
    return bytes;
}

std::string checked_text(const millrace::admin::HttpRequest& request) {
    std::string text = request.method + " " + request.target;
    for (const auto& [name, value] : request.headers)
        text.append(name).append(value);
    MILLRACE_ASSERT(text.size() <= net::kHttpHeadBytesMax, "the head is within its limit");
    MILLRACE_ASSERT(text.find_first_of("\r\n") == std::string::npos, "no field has a line break");
    MILLRACE_ASSERT(request.body.size() <= net::kHttpBodyBytesMax, "the body is within its limit");
    return text + "\n" + request.body;
}

/// The requests before the first refusal.
std::vector<std::string> read_requests(std::string_view bytes, size_t read_size) {
    std::vector<std::string> requests;
    net::HttpReader reader;
    for (size_t at = 0;;) {
        const HttpReadStep step = reader.next();
        if (step.kind == HttpReadStep::Kind::Refusal) {
            MILLRACE_ASSERT(step.refusal.status / 100 == 4, "a refusal is a client error");
            MILLRACE_ASSERT(!step.framing.keeps_alive, "a refusal ends the connection");
            return requests;
        }
        if (step.kind == HttpReadStep::Kind::Request)
            requests.push_back(checked_text(step.request));
        if (step.kind != HttpReadStep::Kind::NeedsBytes) continue;
        MILLRACE_ASSERT(reader.buffered_bytes() < net::kHttpHeadBytesMax, "the buffer is bounded");
        if (at >= bytes.size()) return requests;
        reader.append(bytes.substr(at, read_size));
        at += read_size;
    }
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
    if (size == 0) return 0;
    const std::string bytes = expanded({reinterpret_cast<const char*>(data) + 1, size - 1});
    const size_t read_size = 1 + data[0] % 32U + bytes.size() / 256;
    MILLRACE_ASSERT(read_requests(bytes, read_size) == read_requests(bytes, bytes.size()),
                    "the same requests, however the bytes are split");
    return 0;
}
