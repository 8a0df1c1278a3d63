// src/broker/repair/log_walk.h: scrubs the segments of one log in turn, and makes its digest.
//
// It has one segment open at a time, and reads it on a background thread. It runs on the control
// shard, and ends with its destruction.
#pragma once

#include <functional>
#include <memory>
#include <optional>

#include "millrace/base/lifetime.h"
#include "millrace/broker/log_health.h"
#include "millrace/env/timer.h"
#include "millrace/storage/log_damage.h"
#include "millrace/storage/log_digest.h"

namespace millrace::broker {

class Partition;

/// The time that a read of so many bytes takes at the scrubber's pace.
Duration scrub_time(uint64_t bytes, int64_t bytes_per_second);

class LogWalk {
  public:
    using Key = std::pair<Uuid, PartitionIndex>;
    struct Plan {
        /// Fixed at the beginning, because a log may grow faster than it is read.
        Offset until{0};
        std::optional<storage::DigestGoal> goal{};
        bool ends_with_digest = false;  // also inside a segment
    };
    /// Runs on the partition's shard.
    using Planner = std::function<Plan(Shard& owner, Partition& partition)>;
    struct Outcome {
        bool had_goal = false;
        std::optional<storage::LogDigest> digest{};  // nothing if the log is damaged or has changed
        Offset log_end{0};
    };

    /// `bytes_per_second` 0: no limit. `on_segment` hears where the next segment begins.
    LogWalk(Shard& control, LogHealth& health, int64_t bytes_per_second,
            MoveFunction<void(Offset)> on_segment)
        : shard_(control),
          health_(health),
          bytes_per_second_(bytes_per_second),
          on_segment_(std::move(on_segment)) {}
    ~LogWalk() { alive_.end(); }
    LogWalk(const LogWalk&) = delete;
    LogWalk& operator=(const LogWalk&) = delete;

    /// Ends an earlier walk, without its `done`.
    void begin(const Key& key, Offset from, Planner planner, MoveFunction<void(Outcome)> done);
    void cancel();
    /// By the size of the whole log.
    int8_t percent() const;
    /// Whether the last walk has left out a segment that it could not read.
    bool has_skipped() const { return has_skipped_; }

  private:
    /// Travels to the partition's shard and back.
    struct Position {
        Key key{};
        Offset offset{0};
        Planner planner{};  // until it has run
        Offset until{0};
        std::shared_ptr<storage::LogDigester> digester{};
        std::shared_ptr<storage::SegmentScrub> segment{};
        storage::OffsetRange local{};
        uint64_t log_bytes = 0;
        bool ends_with_digest = false;
        bool unreadable = false;
    };
    static Position advance(Shard& owner, Position at);

    void next_segment();
    void read();
    void on_read();
    void finish();

    Shard& shard_;
    LogHealth& health_;
    int64_t bytes_per_second_;
    MoveFunction<void(Offset)> on_segment_;
    Position at_;
    uint64_t read_bytes_ = 0;
    bool has_skipped_ = false;
    MoveFunction<void(Outcome)> done_;
    env::Timer timer_;
    Lifetime alive_;
};

}  // namespace millrace::broker
