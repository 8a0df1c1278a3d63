// src/security/public_key.h: one public key, and the signatures of JSON web tokens that it proves.
//
// RS, PS and ES with SHA-256, -384 and -512 (RFC 7518, section 3) and EdDSA (RFC 8037), by libcrypto.
// The kind of the key decides which of them it may prove: a token cannot choose another one.
#pragma once

#include <memory>
#include <string_view>
#include <vector>

#include "millrace/base/bytes.h"
#include "millrace/base/result.h"

struct evp_pkey_st;

namespace millrace::security {

class PublicKey {
  public:
    /// Big-endian numbers. Unsupported: fewer than 2048 bits.
    static Result<PublicKey> rsa(const std::vector<uint8_t>& modulus,
                                 const std::vector<uint8_t>& exponent);
    /// "P-256", "P-384" or "P-521", and the coordinates of its point.
    static Result<PublicKey> elliptic(std::string_view curve, const std::vector<uint8_t>& x,
                                      const std::vector<uint8_t>& y);
    /// "Ed25519" or "Ed448", and the bytes of its key.
    static Result<PublicKey> edwards(std::string_view curve, const std::vector<uint8_t>& x);

    /// Whether signatures of this name ("RS256") can be this key's.
    bool serves(std::string_view algorithm) const;
    /// REQUIRES: serves(algorithm).
    bool proves(std::string_view algorithm, ByteView text, ByteView signature) const;

  private:
    PublicKey(evp_pkey_st* key, size_t coordinate_bytes);

    std::shared_ptr<evp_pkey_st> key_;
    size_t coordinate_bytes_ = 0;  // of an elliptic key, else 0
    bool is_edwards_ = false;
};

}  // namespace millrace::security
