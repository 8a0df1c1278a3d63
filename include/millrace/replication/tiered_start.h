// include/millrace/replication/tiered_start.h: where a follower of a tiered partition begins.
//
// A pure machine for one attempt. It finds a remote segment that is part of the leader's log and
// after which the leader has all records on disk. Driver: broker/tiered_starts.
// Sources: KIP-405, KIP-1023.
#pragma once

#include <cstddef>
#include <cstdint>
#include <vector>

#include "millrace/replication/follower.h"

namespace millrace::replication {

class TieredStart {
  public:
    /// Segments of dead branches that one attempt passes over.
    static constexpr size_t kRejectedMax = 16;

    enum class Step : uint8_t {
        AskLogStart,    // ListOffsets -2, then on_offset
        AskLocalStart,  // ListOffsets -4, then on_offset
        AskTieredEnd,   // ListOffsets -5, then on_offset
        AskEpochEnd,    // OffsetForLeaderEpoch for epoch(), then on_epoch_end
        FindSegment,    // that has offset() in epoch() and is not rejected(), then on_segment
        Begin,          // the log continues after the last segment found
        Fetch,          // nothing is to be skipped
        Fail,           // the answers do not fit: try again later
    };
    struct Options {
        Offset log_end;               // the follower's
        bool skips_uploaded = false;  // also records that the leader still has on disk
        bool store_failing = false;   // then nothing is skipped if the leader has everything
    };
    explicit TieredStart(Options options) : options_(options) {}

    Step step() const { return step_; }
    Offset log_start() const { return log_start_; }
    Offset offset() const { return offset_; }
    LeaderEpoch epoch() const;
    const std::vector<EpochEndPoint>& rejected() const { return rejected_; }

    void on_offset(Offset offset, LeaderEpoch epoch);
    void on_epoch_end(const EpochEndPoint& end);
    /// The segment's last epoch, and the offset after its last record.
    void on_segment(const EpochEndPoint& end);

  private:
    Step start_at_local_start();

    Options options_;
    Step step_ = Step::AskLogStart;
    Offset log_start_ = kNoOffset;
    Offset offset_ = kNoOffset;           // the last one that has to be skipped
    LeaderEpoch epoch_ = kNoLeaderEpoch;  // of offset_; at first of the offset after it
    EpochEndPoint segment_;               // while the leader is asked about it
    std::vector<EpochEndPoint> rejected_;
};

}  // namespace millrace::replication
