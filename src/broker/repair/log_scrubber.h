// src/broker/repair/log_scrubber.h: reads all logs of the broker at a set pace, to find damage
// early.
//
// Its position survives a restart. It also deletes the files that were set aside, when their time
// or space is up. Owner: the LogRepair of the control shard.
#pragma once

#include <set>

#include <memory>
#include <vector>

#include "broker/repair/log_walk.h"
#include "millrace/base/lifetime.h"
#include "millrace/broker/log_health.h"
#include "millrace/env/timer.h"
#include "millrace/storage/log_damage.h"

namespace millrace::broker {

class ReplicaDigests;

class LogScrubber {
  public:
    LogScrubber(Shard& control, LogHealth& health, ReplicaDigests& digests);
    ~LogScrubber();
    LogScrubber(const LogScrubber&) = delete;
    LogScrubber& operator=(const LogScrubber&) = delete;

    void expire_set_aside_soon();

  private:
    using Key = std::pair<Uuid, PartitionIndex>;
    struct Position {
        Key key{};
        Offset offset{0};
    };

    void load();
    void save();
    void wait(Duration time, void (LogScrubber::*next)());
    void begin_pass();
    void begin_pass_without(const std::set<Key>& empty);
    void next_log();
    void on_segment(Offset next);
    void expire_set_aside();

    Shard& shard_;
    LogHealth& health_;
    ReplicaDigests& digests_;
    int64_t bytes_per_second_;
    LogWalk walk_;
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
