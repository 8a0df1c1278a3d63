// src/security/issuer_keys.cc: refresh, retries, and early reads for keys that are new.
#include "millrace/security/issuer_keys.h"

#include <algorithm>

#include "millrace/base/backoff.h"

namespace millrace::security {

bool IssuerKeys::wants_reading(std::string_view key_id, Instant now) {
    const bool is_old =
        !read_at_ || (refresh_ == Refresh::AtLogin && now - *read_at_ >= settings_.refresh_interval);
    if (is_old) return reading_ || now >= retry_at_;
    if (key_id.empty() || keys_.has(key_id)) return false;
    return reading_ || may_read_early(key_id, now);
}

Instant IssuerKeys::refresh_at() const {
    // Keeps the sum in range for an interval that is set to "never".
    constexpr Duration kIntervalMax = seconds(int64_t{365} * 86'400);
    if (!read_at_ || failures_ > 0) return retry_at_;
    return *read_at_ + std::min(settings_.refresh_interval, kIntervalMax);
}

bool IssuerKeys::may_read_early(std::string_view key_id, Instant now) {
    if (key_id.size() > kEarlyKeyBytesMax || now < retry_at_) return false;
    std::erase_if(early_, [&](const auto& one) { return now - one.second >= kEarlyReadInterval; });
    if (early_.size() >= kEarlyKeysMax) return false;
    return early_.emplace(key_id, now).second;
}

Status IssuerKeys::on_read(const Result<std::string>& document, Instant now) {
    reading_ = false;
    Result<JsonWebKeys> keys =
        document.ok() ? JsonWebKeys::parse(*document) : Result<JsonWebKeys>(document.status());
    if (keys.ok()) {
        keys_ = *std::move(keys);
        read_at_ = now;
        failures_ = 0;
        retry_at_ = now;
        return {};
    }
    retry_at_ = now + Backoff(settings_.retry_min, settings_.retry_max).after(++failures_);
    return keys.status();
}

}  // namespace millrace::security
