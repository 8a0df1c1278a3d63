// src/broker/repair/comparison_duty.h: with which replica a log is compared next, and when the
// comparisons of that log end.
//
// A pure state machine. Driver: broker/repair/replica_comparer.
#pragma once

#include <set>
#include <vector>

#include "millrace/base/ids.h"
#include "millrace/base/time.h"

namespace millrace::broker {

/// A new replica waits so long for a comparison that cannot begin or keeps failing.
inline constexpr Duration kCopyWaitMax = seconds(15);

class ComparisonDuty {
  public:
    struct Other {
        NodeId id;
        bool is_comparable = false;  // it is in sync, and so is this replica
    };
    enum class Action : uint8_t {
        Compare,
        Wait,
        End,
        EndUnconfirmed,  // no replica has been compared, which must be reported first
    };
    struct Turn {
        Action action = Action::Wait;
        NodeId other = kNoNode;
    };

    /// A new replica has asked for a copy of the log, and will ask again.
    void on_copy_withheld(Instant now);
    /// `is_copy_waiting`: that has happened since the last turn.
    Turn next(Instant now, const std::vector<Other>& others, bool is_copy_waiting);
    /// Also if the two differ, once that is reported.
    void on_compared(NodeId other);
    /// The log has taken batches that the earlier comparisons have not seen.
    void on_patched() { compared_.clear(); }
    void on_failed() { ++failures_; }

    /// Before the next turn, unless a copy waits.
    Duration pause() const;
    bool keeps_failing() const;

    bool has_witness() const { return !compared_.empty(); }

  private:
    std::set<NodeId> compared_;
    int64_t failures_ = 0;  // in a row
    int64_t waits_ = 0;
    bool was_comparing_ = false;  // in the last turn
    bool is_extended_ = false;    // `ends_at_`
    Instant copy_asked_at_{};
    int64_t attempts_ = 0;                // since `ends_at_` was set
    Instant ends_at_ = Instant::never();  // if the copy still waits then
};

}  // namespace millrace::broker
