// src/replication/tiered_start.cc: where a follower of a tiered partition begins.
#include "millrace/replication/tiered_start.h"

#include <algorithm>
#include <utility>

#include "millrace/base/assert.h"

namespace millrace::replication {

LeaderEpoch TieredStart::epoch() const {
    if (step_ != Step::AskEpochEnd) return epoch_;
    return segment_.end_offset != kNoOffset ? segment_.epoch : LeaderEpoch(epoch_.value - 1);
}

TieredStart::Step TieredStart::start_at_local_start() {
    if (offset_ < std::max(log_start_, options_.log_end)) return Step::Fetch;
    if (epoch_.value < 0) return Step::Fail;
    return epoch_.value == 0 ? Step::FindSegment : Step::AskEpochEnd;
}

void TieredStart::on_offset(Offset offset, LeaderEpoch epoch) {
    if (step_ == Step::AskTieredEnd) {
        if (offset < std::max({offset_, log_start_, options_.log_end}) || epoch.value < 0) {
            step_ = start_at_local_start();
            return;
        }
        offset_ = offset;
        epoch_ = epoch;
        step_ = Step::FindSegment;
        return;
    }
    MILLRACE_ASSERT(step_ == Step::AskLogStart || step_ == Step::AskLocalStart, "it was asked");
    if (offset < Offset(0)) {
        step_ = Step::Fail;
    } else if (step_ == Step::AskLogStart) {
        log_start_ = offset;
        step_ = Step::AskLocalStart;
    } else {
        offset_ = offset - 1;
        epoch_ = epoch;
        step_ = start_at_local_start();
        const bool copies_all = step_ == Step::Fetch && options_.store_failing;
        if (options_.skips_uploaded && !copies_all) step_ = Step::AskTieredEnd;
    }
}

void TieredStart::on_epoch_end(const EpochEndPoint& end) {
    MILLRACE_ASSERT(step_ == Step::AskEpochEnd, "it was asked");
    if (segment_.end_offset == kNoOffset) {
        if (end.end_offset > offset_) epoch_ = end.epoch;
        step_ = epoch_.value < 0 ? Step::Fail : Step::FindSegment;
    } else if (end.epoch == segment_.epoch && end.end_offset >= segment_.end_offset) {
        step_ = Step::Begin;
    } else {
        // It goes on where an unclean election cut the log.
        rejected_.push_back(std::exchange(segment_, {}));
        step_ = rejected_.size() < kRejectedMax ? Step::FindSegment : Step::Fail;
    }
}

void TieredStart::on_segment(const EpochEndPoint& end) {
    MILLRACE_ASSERT(step_ == Step::FindSegment, "it was asked");
    segment_ = end;
    step_ = end.end_offset > offset_ && end.epoch >= epoch_ ? Step::AskEpochEnd : Step::Fail;
}

}  // namespace millrace::replication
