// src/plans/copy_watch.h: follows the bytes of a move that has no obstacle, and says why none come.
#pragma once

#include "plans/move_watch.h"

namespace millrace::plans {

/// When each broker last sent or received data for any move that is watched.
using Transfers = std::map<int32_t, Instant>;

struct Stall {
    std::string reason;
    /// The move goes on in its turn: the plan's throttle explains the silence, or other moves use
    /// up a throttle. Also if a broker hides its log directories, so that progress is not seen.
    bool paced = false;
    /// No data has arrived for minutes, and the move is not paced.
    bool lasting = false;
};

class CopyWatch {
  public:
    /// A move without a byte for this long has stalled.
    static constexpr Duration kQuiet = seconds(10);

    CopyWatch() = default;
    explicit CopyWatch(Duration quiet) : quiet_(quiet) {}

    /// Why the move makes no progress. Nothing while it does. Updates `transfers`. Some time before
    /// it reports a stall, it adds the replicas that may know the cause to `suspects`.
    std::optional<Stall> look(Instant now, const PlannedMove& move, const Surroundings& around,
                              Transfers& transfers, std::set<PartitionReplica>& suspects);
    /// The bytes that the new replicas had at the last look.
    int64_t copied() const { return copied_.value_or(0); }
    bool has_advanced() const { return advanced_; }

  private:
    Duration quiet_ = kQuiet;
    std::optional<int64_t> copied_;
    std::optional<int64_t> least_left_;
    Instant copied_at_;
    Instant gained_at_;
    bool advanced_ = false;
    bool suspect_ = false;
};

}  // namespace millrace::plans
