// include/millrace/share/state_check.h: whether a leader's share state is still the coordinator's.
#pragma once

#include <cstdint>

#include "millrace/base/time.h"
#include "millrace/share/state.h"

namespace millrace::share {

inline constexpr Duration kStateCheckInterval = seconds(5);

/// Nothing tells a leader that a group was reset or deleted, and a session can outlast both. So the
/// leader reads the state again when a check is due, and writes nothing until that read succeeds.
class StateCheck {
  public:
    void on_loaded(Instant now, const StoredState& state) {
        on_write(now, state);
        on_written();
    }
    void on_write(Instant now, const StoredState& change) {
        last_ = change;
        is_confirmed_ = false;
        due_ = now + kStateCheckInterval;
    }
    void on_written() {
        is_confirmed_ = true;
        confirmed_start_ = last_.start;
    }
    void on_write_failed() { due_ = {}; }
    void on_members_changed() { due_ = {}; }

    /// Returns false if the state was initialized again. A failed write may have been stored.
    bool on_checked(Instant now, const StoredState& found) {
        due_ = now + kStateCheckInterval;
        if (is_confirmed_) return !was_reset(last_, found);
        return found.state_epoch == last_.state_epoch && found.start >= confirmed_start_ &&
               found.start <= last_.start;
    }

    bool is_due(Instant now) const { return now >= due_; }
    int32_t state_epoch() const { return last_.state_epoch; }

  private:
    StoredState last_;  // the last read or write
    bool is_confirmed_ = true;
    int64_t confirmed_start_ = -1;
    Instant due_;
};

}  // namespace millrace::share
