// include/millrace/objects/pacing.h: pauses, requests in flight, and the pace of uploads.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <map>

#include "millrace/base/backoff.h"
#include "millrace/base/time.h"
#include "millrace/env/object_store.h"

namespace millrace::objects {

inline constexpr Duration kPauseMax = seconds(30);
inline constexpr Backoff kRetryPause{milliseconds(100), kPauseMax};
inline constexpr uint32_t kRequestsInFlightMax = 64;

/// Throttling halves the requests in flight. As many other responses as the limit add one.
class RequestWindow {
  public:
    bool has_place() const { return in_flight_ < limit_; }
    uint32_t limit() const { return limit_; }
    void begin() { ++in_flight_; }
    void end(bool throttled) {
        if (throttled) {
            limit_ = std::max(1U, std::min(limit_, in_flight_ / 2));
            responses_ = 0;
        } else if (++responses_ >= limit_) {
            limit_ = std::min(limit_ + 1, kRequestsInFlightMax);
            responses_ = 0;
        }
        --in_flight_;
    }

  private:
    uint32_t limit_ = kRequestsInFlightMax;
    uint32_t in_flight_ = 0;
    uint32_t responses_ = 0;
};

/// The pauses that a store has asked for. One kind of request does not hold up another.
class AskedPauses {
  public:
    void take(env::ObjectVerb verb, Duration pause, Instant now) {
        if (pause.nanos > 0) until_[verb] = std::max(now + left(verb, now), now + pause);
    }
    Duration left(env::ObjectVerb verb, Instant now) const {
        const auto found = until_.find(verb);
        return found == until_.end() ? Duration{} : std::max(found->second - now, Duration{});
    }

  private:
    std::map<env::ObjectVerb, Instant> until_;
};

/// A rate that several senders share. Each takes its bytes, pauses, and then sends them.
class BytePace {
  public:
    struct Grant {
        size_t bytes = 0;
        Duration pause;
    };

    /// INT64_MAX is no limit. REQUIRES: at least 1.
    void set_rate(int64_t bytes_per_second) { rate_ = bytes_per_second; }

    /// At least one byte of those wanted. Grants are small, so that no connection is idle for long.
    Grant take(size_t wanted, Instant now) {
        constexpr int64_t kGrantsPerSecond = 50;
        constexpr Duration kCreditMax = milliseconds(50);  // makes up for pauses that ran over
        if (rate_ == INT64_MAX) return {wanted, {}};
        const size_t bytes = std::min(wanted, static_cast<size_t>(rate_ / kGrantsPerSecond + 1));
        const double share = static_cast<double>(bytes) / static_cast<double>(rate_);
        free_at_ = std::max(free_at_, Instant{now.nanos - kCreditMax.nanos}) +
                   Duration{static_cast<int64_t>(share * 1e9)};
        return {bytes, std::max(free_at_ - now, Duration{})};
    }

  private:
    int64_t rate_ = INT64_MAX;
    Instant free_at_{INT64_MIN};
};

}  // namespace millrace::objects
