// include/millrace/metadata/requester.h: who asks the controller.
#pragma once

#include <cstdint>
#include <limits>
#include <string>

namespace millrace::metadata {

/// Who asks, for the few commands that care.
struct Requester {
    std::string principal;    // "User:alice"
    std::string client_host;  // numeric address of the client; empty: none
    bool token_authenticated = false;
    bool forwarded = true;  // came in an Envelope (or from the broker of this very node)
    std::string client_id;
    /// Of the request as the client sent it: quotas on changes refuse newer ones, and only slow down
    /// older ones. What a node asks for itself is of the newest.
    int16_t api_version = std::numeric_limits<int16_t>::max();
    std::string http_caller{};  // for the audit log: the address of a client of the HTTP API
};

}  // namespace millrace::metadata
