// tools/cli/client/tls_alert.h: recognizes the answer of a TLS listener to bytes that are no TLS.
#pragma once

#include <cstdint>

namespace millrace::cli {

/// Whether these two bytes begin an alert record (RFC 8446, 5.1).
inline bool is_tls_alert(const uint8_t* bytes) {
    constexpr uint8_t kAlert = 21;
    constexpr uint8_t kMajorVersion = 3;
    return bytes[0] == kAlert && bytes[1] == kMajorVersion;
}

}  // namespace millrace::cli
