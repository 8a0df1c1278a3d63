// include/millrace/security/json_web_token.h: what a signed token says, and whose signature it has.
//
// Pure: keys, rules and the time come in. Only RS, PS, ES and EdDSA signatures count, and the key's own kind
// decides which of them; keys named inside a token (jku, jwk, x5u) are never looked at.
// Sources: RFC 7515, 7517, 7519; BrokerJwtValidator, OAuthBearerUnsecuredJws (KIP-255, 768).
#pragma once

#include <cstddef>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "millrace/base/result.h"
#include "millrace/base/time.h"
#include "millrace/security/sasl.h"

namespace millrace::security {

/// The public keys of an issuer (a JWKS document). Immutable; copies share the keys.
class JsonWebKeys {
  public:
    struct Key;
    JsonWebKeys() = default;
    /// Keys of kinds or uses that cannot prove a signature here are left out. InvalidInput: it is no
    /// such document, or has no key that can.
    static Result<JsonWebKeys> parse(std::string_view text);

    bool has(std::string_view id) const;
    const std::vector<std::shared_ptr<const Key>>& all() const { return keys_; }

  private:
    std::vector<std::shared_ptr<const Key>> keys_;
};

/// What a token must say to count.
struct TokenRules {
    /// Off: tokens have no signature (`alg` none) and are believed. For development only.
    bool is_signed = true;
    std::vector<std::string> audiences;  // of which a token must name one; none: not looked at
    std::string issuer;                  // empty: not looked at
    std::string subject_claim = "sub";
    Duration clock_skew{};
    // Of unsigned tokens only, as Kafka's own validator of them has it.
    std::string scope_claim = "scope";
    std::vector<std::string> required_scope;
};
/// A longer name is refused: it goes into logs, answers and requests to other nodes.
inline constexpr size_t kSubjectBytesMax = 1024;

/// Permission: it lacks a required scope; every other error: it does not count, and why. Nothing of
/// the token stands in an error.
Result<BearerIdentity> check_token(std::string_view token, const JsonWebKeys& keys,
                                   const TokenRules& rules, WallMs now);

/// What a token says of itself, for a client that was given it: no signature is looked at. InvalidInput: no
/// broker would take it (ClientJwtValidator).
Result<BearerIdentity> read_token(std::string_view token, const std::string& subject_claim);

/// The name of the key that the token was signed with; empty when it has none, or does not parse.
std::string key_id_of(std::string_view token);

}  // namespace millrace::security
