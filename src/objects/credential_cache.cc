// src/objects/credential_cache.cc: when credentials are renewed.
#include <algorithm>

#include "millrace/objects/credentials.h"
#include "millrace/objects/pacing.h"

namespace millrace::objects {

void CredentialCache::take(CredentialResult result, Instant now) {
    if (!result.credentials) {
        last_.failure = std::move(result.failure);
        renew_at_ = now + kRetryPause.after(++failures_);
        return;
    }
    const std::optional<Duration> lifetime = result.credentials->lifetime;
    renew_at_ = lifetime ? now + Duration{lifetime->nanos / 2} : Instant::never();
    if (!lifetime && result.credentials->from_file) renew_at_ = now + kFileRereadPause;
    expires_at_ =
        lifetime && !result.credentials->usable_after_expiry ? now + *lifetime : Instant::never();
    last_.credentials = std::move(result.credentials);
    last_.failure = env::ObjectResponse::failure(env::ObjectOutcome::Unavailable,
                                                 "the store's credentials have expired");
    failures_ = 0;
    ++generation_;
}

CredentialResult CredentialCache::current(Instant now) const {
    if (last_.credentials && now < expires_at_) return {last_.credentials, {}};
    return {std::nullopt, last_.failure};
}

bool CredentialCache::refused(uint64_t generation, Instant now) {
    if (generation != generation_) return true;
    if (!last_.credentials || now < next_forced_) return false;
    if (!last_.credentials->lifetime && !last_.credentials->from_file) return false;
    next_forced_ = now + (last_.credentials->lifetime ? kForcedRenewalPause : kForcedRereadPause);
    renew_at_ = std::min(renew_at_, now);
    return true;
}

}  // namespace millrace::objects
