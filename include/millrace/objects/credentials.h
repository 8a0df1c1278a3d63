// include/millrace/objects/credentials.h: where a store's credentials come from, and when.
#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "millrace/base/time.h"
#include "millrace/env/object_store.h"
#include "millrace/objects/store_environment.h"
#include "millrace/objects/store_url.h"

namespace millrace::objects {

/// A refused request renews temporary credentials at most this often.
inline constexpr Duration kForcedRenewalPause = seconds(30);
/// Credentials from a file are read again this often, and after a refusal at most every second.
inline constexpr Duration kFileRereadPause = seconds(60);
inline constexpr Duration kForcedRereadPause = seconds(1);

/// Every text is fit for a header or a query. Azure has exactly one of secret, sas and token.
struct Credentials {
    std::string key_id;                // S3
    std::string secret;                // S3: the secret key. Azure: the account key, decoded
    std::string sas;                   // Azure: without the '?'
    std::string token;                 // S3: the session token, if any. Otherwise the bearer token
    std::optional<Duration> lifetime;  // none: they do not expire
    bool from_file = false;            // a file holds them, and its content may change
    /// While its metadata service fails, Amazon goes on accepting an instance's credentials.
    bool usable_after_expiry = false;
};

/// Credentials, or a response that is Denied, Invalid, Unavailable or Cancelled.
struct CredentialResult {
    std::optional<Credentials> credentials;
    env::ObjectResponse failure;
};

/// By the URL's `auth`, or else by the variables that are set. The instance metadata service is
/// asked only if the URL says so. All files are read each time. REQUIRES: resolve_store(url).
CredentialResult obtain_credentials(const StoreUrl& url, const Variables& variables,
                                    IdentityPort& port, WallMs now);

/// Renews credentials at half their lifetime, and keeps the old ones while that fails.
class CredentialCache {
  public:
    /// Whether to call obtain_credentials() and then take().
    bool due(Instant now) const { return now >= renew_at_; }
    void take(CredentialResult result, Instant now);
    /// Credentials that have not expired, or else the last failure.
    CredentialResult current(Instant now) const;
    /// The store refused the credentials of this generation. True if others may follow.
    bool refused(uint64_t generation, Instant now);
    uint64_t generation() const { return generation_; }

  private:
    CredentialResult last_;
    Instant renew_at_{INT64_MIN};
    Instant expires_at_;
    Instant next_forced_{INT64_MIN};
    uint32_t failures_ = 0;
    uint64_t generation_ = 0;
};

}  // namespace millrace::objects
