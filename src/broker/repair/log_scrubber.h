// src/broker/repair/log_scrubber.h: reads all logs of the broker at a set pace, to find damage
// early.
//
// It has one segment open at a time, and reads it on a background thread. Its position survives a
// restart. It also deletes the files that were set aside, when their time or space is up.
// Owner: the LogRepair of the control shard.
#pragma once

#include <set>

#include <memory>
#include <vector>

#include "millrace/base/lifetime.h"
#include "millrace/broker/log_health.h"
#include "millrace/env/timer.h"
#include "millrace/storage/log_damage.h"

namespace millrace::broker {

/// The time that a read of so many bytes takes at the scrubber's pace.
Duration scrub_time(uint64_t bytes, int64_t bytes_per_second);

class LogScrubber {
  public:
    LogScrubber(Shard& control, LogHealth& health);
    ~LogScrubber();
    LogScrubber(const LogScrubber&) = delete;
    LogScrubber& operator=(const LogScrubber&) = delete;

    void expire_set_aside_soon();

  private:
    using Key = std::pair<Uuid, PartitionIndex>;
    /// Travels to the partition's shard and back.
    struct Position {
        Key key{};
        Offset offset{0};
        /// The log end when the scrub reached this log, which may grow faster than it is read.
        Offset until = storage::kOffsetMax;
        std::shared_ptr<storage::SegmentScrub> segment{};
        bool unreadable = false;
    };
    static Position advance(Shard& owner, Position at);

    void load();
    void save();
    void wait(Duration time, void (LogScrubber::*next)());
    void begin_pass();
    void begin_pass_without(const std::set<Key>& empty);
    void next_log();
    void next_segment();
    void read();
    void expire_set_aside();

    Shard& shard_;
    LogHealth& health_;
    int64_t bytes_per_second_;
    Duration interval_;
    std::string path_;
    std::vector<Key> left_;  // of this pass, the next one last
    Position at_;
    Instant save_at_{};
    bool saving_ = false;
    env::Timer timer_;
    env::Timer expiry_timer_;
    Lifetime alive_;
};

}  // namespace millrace::broker
