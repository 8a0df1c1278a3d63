// include/millrace/security/bearer_tokens.h: how a client of ours gets a bearer token, and when the next one.
//
// Pure: the library transport reads the files and asks the endpoints that bearer_source.h names. Sources:
// OAuthBearerUnsecuredLoginCallbackHandler, ClientSecretRequestFormatter, ClientAssertionRequestFormatter,
// JwtBearerRequestFormatter, ExpiringCredentialRefreshingLogin (KIP-255, 768, 1258).
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "millrace/base/bytes.h"
#include "millrace/base/result.h"
#include "millrace/base/time.h"
#include "millrace/security/bearer_source.h"

namespace millrace::security {

/// A token that says what the options of the source want, and that nobody signed.
Result<std::string> make_unsigned_token(const BearerSource& source, WallMs now);

/// What is to be signed: "header.payload". `more`: the text of the template; empty: none. `id`: a new one.
Result<std::string> make_assertion(const TokenAssertion& assertion, std::string_view more, std::string_view id,
                                   WallMs now);


/// The POST for a token; `assertion_text`: where the source has one.
struct TokenRequest {
    std::vector<std::string> headers;  // "Accept: application/json"
    std::string body;
};
TokenRequest make_token_request(const BearerSource& source, std::string_view assertion_text);
Result<std::string> token_in_answer(std::string_view body);
/// What an issuer says of a request that it refuses; empty when it says nothing that parses (RFC 6749, 5.2).
std::string problem_in_answer(std::string_view body);

/// The tokens of one client, one after the other: a machine for whoever fetches them.
class TokenLife {
  public:
    explicit TokenLife(std::string subject_claim, const TokenSchedule& schedule = {})
        : subject_claim_(std::move(subject_claim)), schedule_(schedule) {}

    /// Null when there is none that lasts.
    const std::string* token(WallMs now) const;
    /// How long until the next one is to be fetched; zero: now.
    Duration until_renewal(WallMs now) const;
    /// A status in place of a token says why there is none. The old one stays while it lasts. `luck`: below
    /// 1, and another each time, so that clients with equal tokens do not all come at once.
    void on_fetched(const Result<std::string>& token, WallMs now, double luck = 0);
    /// What was wrong with the last attempt.
    const Status& problem() const { return problem_; }

  private:
    int64_t renewal_ms(int64_t life_ms, double luck) const;

    std::string subject_claim_;
    TokenSchedule schedule_;
    std::string token_;
    WallMs expires_{};
    WallMs fetch_at_{};
    Status problem_;
    uint32_t failures_ = 0;  // in a row
};

/// The port through which a login gets its token.
class BearerTokens {
  public:
    virtual ~BearerTokens() = default;
    /// Blocks while there is none that lasts; from any thread.
    virtual Result<std::string> token() = 0;
};

}  // namespace millrace::security
