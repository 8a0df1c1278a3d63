// include/millrace/broker/partition_state.h: small pieces of a Partition's state, with their rules.
// Pure.
#pragma once

#include <cstdint>
#include <optional>

#include "millrace/base/ids.h"
#include "millrace/base/time.h"

namespace millrace::broker {

/// A time in which this broker leads without a break, maybe through several epochs.
struct Leadership {
    Instant since;
    Instant epoch_began;  // the present one
    LeaderEpoch first_epoch{-1};
};

/// The log start offset that a restart would find, while a higher one is on its way to the device.
class StoredLogStart {
  public:
    bool is_storing() const { return stored_ != kNoOffset; }
    Offset or_else(Offset log_start) const { return is_storing() ? stored_ : log_start; }

    /// `stored` is on the device. True: `log_start` is higher, and has to be stored.
    bool on_stored(Offset stored, Offset log_start) {
        stored_ = log_start > stored ? stored : kNoOffset;
        return is_storing();
    }

  private:
    Offset stored_ = kNoOffset;
};

/// Background loads of the bytes that a follower outside the ISR asks for. One runs at a time.
class FollowerLoads {
  public:
    /// Where loaded bytes do not stay in memory, the reader waits for them itself.
    bool is_futile() const { return fruitless_ == kFruitlessMax; }
    bool has_fruitless() const { return fruitless_ > 0; }

    /// False: one runs already. REQUIRES: not is_futile().
    bool begin() {
        if (running_) return false;
        running_ = true;
        ++fruitless_;
        return true;
    }
    void end() { running_ = false; }
    void on_records_sent() { fruitless_ = 0; }

  private:
    static constexpr uint8_t kFruitlessMax = 6;

    bool running_ = false;
    uint8_t fruitless_ = 0;  // loads since a follower last got records
};

}  // namespace millrace::broker
