// include/millrace/base/backoff.h: pauses between retries, which double up to a limit. Pure.
#pragma once

#include <algorithm>
#include <cstdint>

#include "millrace/base/rng.h"
#include "millrace/base/time.h"

namespace millrace {

class Backoff {
  public:
    constexpr Backoff(Duration first, Duration longest) : first_(first), longest_(longest) {}

    /// The pause after so many failures in a row: `first` after one, and also after none.
    constexpr Duration after(int64_t failures) const {
        Duration pause = std::min(first_, longest_);
        for (; failures > 1 && pause.nanos > 0 && pause < longest_; --failures)
            pause = pause + std::min(pause, longest_ - pause);
        return pause;
    }
    /// From half of that to all of it, for callers that would otherwise retry together.
    Duration jittered(int64_t failures, Rng& rng) const {
        const int64_t most = after(failures).nanos;
        return {rng.between(most / 2, most)};
    }

    /// Counts a failure, and gives the pause after it.
    constexpr Duration take() { return after(++failures_); }
    constexpr void reset() { failures_ = 0; }
    constexpr bool has_failed() const { return failures_ > 0; }

  private:
    Duration first_;
    Duration longest_;
    int64_t failures_ = 0;
};

}  // namespace millrace
