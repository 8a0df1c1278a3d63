// include/millrace/env/segment_cipher.h: the encryption of Aiven's tiered storage plugin.
//
// Each segment has its own AES-256-GCM key, which its manifest holds wrapped by RSA-OAEP.
// Production: transport/plugin_cipher.h. All methods take time, and may run on any thread.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>

#include "millrace/base/bytes.h"
#include "millrace/base/result.h"

namespace millrace::env {

/// A sealed piece is an IV of 12 bytes, the text, and a tag of 16 bytes.
inline constexpr size_t kSealedExtraBytes = 28;

/// Raw bytes, not base64. A manifest has "dataKey":"KEY_PAIR_ID:base64(wrapped)" and "aad".
struct SegmentKey {
    std::string key_pair_id;
    std::string wrapped;
    std::string aad;
    std::string secret;  // never stored or logged
};

class SegmentCipher {
  public:
    virtual ~SegmentCipher() = default;
    /// Whether uploads must be encrypted.
    virtual bool encrypts() const = 0;
    /// A random key, wrapped by the active key pair.
    virtual Result<SegmentKey> make_key() const = 0;
    /// Fills `secret`. NotFound: no key pair has the id. Corrupt: the key pair does not fit.
    virtual Status unwrap(SegmentKey& key) const = 0;
    /// The IV is made of `number`, so a repeated call gives the same bytes. REQUIRES: no other
    /// text is sealed with this key and number.
    virtual Result<Buffer> seal(const SegmentKey& key, uint64_t number, ByteView text) const = 0;
    /// Corrupt if the piece was changed or has another key.
    virtual Result<Buffer> open(const SegmentKey& key, ByteView sealed) const = 0;
};

}  // namespace millrace::env
