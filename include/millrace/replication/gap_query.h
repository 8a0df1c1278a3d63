// include/millrace/replication/gap_query.h: whether a leader lacks offsets because it compacted
// them.
//
// A leader that has copied a compacted log does not know the epochs of its gaps, and may report a
// divergence there. Apache Kafka and Millrace 1.0.0 do not say that the cause is a gap. So the
// follower fetches from that offset before it truncates, and sees where the next batch begins.
// Owner: broker/partition. Pure; it lasts for one truncation in one leader epoch.
#pragma once

#include <algorithm>
#include <cstdint>
#include <utility>

#include "millrace/base/ids.h"

namespace millrace::replication {

class GapQuery {
  public:
    /// The log is to be truncated to `offset`, after records of `epoch`. No gap that explains this
    /// ends after `bound`. True: fetch from there first.
    bool ask(Offset offset, LeaderEpoch epoch, Offset bound) {
        // The leader may answer the query with another divergence. Only a lower one is followed.
        if (state_ == State::Ended || bound <= offset || (is_asking() && offset >= offset_))
            return false;
        state_ = State::Asking;
        offset_ = offset;
        epoch_ = epoch;
        end_ = bound;
        return true;
    }
    /// The leader's first batch begins at `base`. kNoOffset: the answer did not show that.
    void on_answer(Offset base) {
        state_ = State::Ended;
        end_ = std::min(end_, base);
    }
    /// The end of the gap, or kNoOffset. The next truncation asks again.
    Offset take_end() { return std::exchange(*this, {}).end_; }

    bool is_asking() const { return state_ == State::Asking; }
    Offset offset() const { return offset_; }
    LeaderEpoch epoch() const { return epoch_; }

  private:
    enum class State : uint8_t { Idle, Asking, Ended };

    Offset offset_ = kNoOffset;
    Offset end_ = kNoOffset;
    LeaderEpoch epoch_ = kNoLeaderEpoch;
    State state_ = State::Idle;
};

}  // namespace millrace::replication
