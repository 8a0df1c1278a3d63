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
        attempted_ = change;
        due_ = now + kStateCheckInterval;
    }
    void on_written() { confirmed_ = attempted_; }
    void on_write_failed() { due_ = {}; }
    void on_members_changed() { due_ = {}; }

    /// Returns false if the state was initialized again. A failed write may have been stored.
    bool on_checked(Instant now, const StoredState& found) {
        due_ = now + kStateCheckInterval;
        const bool has_advanced = found.start > confirmed_.start && found.start <= attempted_.start;
        return has_advanced ? found.state_epoch == state_epoch() : !was_reset(confirmed_, found);
    }

    bool is_due(Instant now) const { return now >= due_; }
    int32_t state_epoch() const { return confirmed_.state_epoch; }

  private:
    StoredState confirmed_;  // the last read or write that succeeded
    StoredState attempted_;
    Instant due_;
};

}  // namespace millrace::share
