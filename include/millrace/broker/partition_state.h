// include/millrace/broker/partition_state.h: small pieces of a Partition's state, with their rules.
// Pure.
#pragma once

#include <algorithm>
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

/// Whether a log start was set on purpose, on this replica and on its leader.
///
/// Retention or an order explains the absence of all earlier offsets. A start that a replica has
/// only found in its files may also mean that it has lost segments.
class StartWitness {
  public:
    void on_inherited(Offset start) { inherited_ = start; }
    /// DeleteRecords has named this offset.
    void on_ordered(Offset start) {
        if (start >= inherited_) inherited_ = Offset(0);
    }
    /// `start`, or 0 if it was set on purpose.
    Offset inherited(Offset start) const { return start <= inherited_ ? start : Offset(0); }
    bool leader_explains(Offset leader_start) const { return leader_start > of_leader_; }
    /// An acknowledged DeleteRecords would have reached this replica.
    bool contradicts_leader() const { return was_in_sync_ && is_told_; }

    /// `is_same_process`: that leader has led without a break.
    void on_new_epoch(bool is_same_process, bool is_in_sync) {
        was_in_sync_ = is_in_sync;
        if (is_same_process) return;
        of_leader_ = Offset(INT64_MAX);
        is_told_ = false;
    }
    /// Apache Kafka and earlier releases tell only their log start. A rise while they lead is on
    /// purpose.
    void on_leader_start(Offset start) {
        if (start >= Offset(0)) of_leader_ = std::min(of_leader_, start);
    }
    void on_told(Offset inherited) {
        of_leader_ = inherited;
        is_told_ = true;
    }

  private:
    Offset inherited_{0};
    Offset of_leader_{INT64_MAX};
    bool was_in_sync_ = false;
    bool is_told_ = false;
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
