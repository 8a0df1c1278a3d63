// src/broker/repair/comparison_duty.cc: the turns of one log's comparisons.
#include "broker/repair/comparison_duty.h"

#include <algorithm>
#include <utility>

#include "millrace/base/assert.h"
#include "millrace/base/backoff.h"

namespace millrace::broker {

namespace {
constexpr Backoff kComparisonPause{milliseconds(200), seconds(60)};
/// Replicas that start together cannot be compared at once, which needs no warning.
constexpr int64_t kSilentFailuresMax = 5;
/// Well above a follower's replica.fetch.backoff.ms.
constexpr Duration kCopyAskPauseMax = seconds(120);
constexpr int64_t kAttemptsForACopy = 3;  // with each replica
}  // namespace

void ComparisonDuty::on_copy_withheld(Instant now) {
    if (now < std::exchange(copy_asked_at_, now) + kCopyAskPauseMax) return;
    // The last reassignment was cancelled, or another replica has led since.
    ends_at_ = Instant::never();
    attempts_ = 0;
    is_extended_ = false;
}

ComparisonDuty::Turn ComparisonDuty::next(Instant now, const std::vector<Other>& others,
                                          bool is_copy_waiting) {
    bool is_any_left = false;
    std::vector<NodeId> comparable;
    for (const Other& other : others) {
        if (compared_.contains(other.id)) continue;
        is_any_left = true;
        if (other.is_comparable) comparable.push_back(other.id);
    }
    const Turn end{has_witness() ? Action::End : Action::EndUnconfirmed};
    if (!is_any_left) return end;
    if (is_copy_waiting && (comparable.empty() || failures_ > 0)) {
        // The new replica restores the replication factor, so it waits for no second witness.
        if (has_witness()) return end;
        // The comparison has taken up the time, and then its replica has left the ISR.
        if (was_comparing_ && comparable.empty() && !std::exchange(is_extended_, true))
            ends_at_ = now + kCopyWaitMax;
        // Other logs may have taken up the time.
        const bool has_tried = attempts_ >= kAttemptsForACopy * std::ssize(comparable);
        if (now >= ends_at_ && has_tried) return end;
        ends_at_ = std::min(ends_at_, now + kCopyWaitMax);
        attempts_ += comparable.empty() ? 0 : 1;
    }
    was_comparing_ = !comparable.empty();
    if (comparable.empty()) {
        ++waits_;
        return {Action::Wait};
    }
    // A replica that cannot be read does not hold up the comparison with the next one.
    return {Action::Compare, comparable[static_cast<size_t>(failures_) % comparable.size()]};
}

void ComparisonDuty::on_compared(NodeId other) {
    const bool is_new = compared_.insert(other).second;
    MILLRACE_ASSERT(is_new, "a replica is compared once");
    failures_ = waits_ = 0;
}

Duration ComparisonDuty::pause() const {
    return kComparisonPause.after(std::max({failures_, waits_, int64_t{1}}));
}

bool ComparisonDuty::keeps_failing() const { return failures_ > kSilentFailuresMax; }

}  // namespace millrace::broker
