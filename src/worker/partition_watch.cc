// src/worker/partition_watch.cc: a bounded list of when the stable offset was where.
#include "worker/partition_watch.h"

#include <algorithm>

namespace millrace::worker {

void PartitionWatch::observe(const table::LedPartition& seen, WallMs now) {
    if (seen.leader_epoch != led_.leader_epoch) return;
    log_start_ = std::max(log_start_, seen.log_start);
    if (seen.stable > stable_) {
        stable_ = seen.stable;
        if (marks_.size() == kMarksMax) {
            // Joins the two neighbours that are closest in time, so the oldest time stays exact.
            const auto gap = [&](size_t i) {
                return marks_[i + 1].since.value - marks_[i].since.value;
            };
            size_t closest = 0;
            for (size_t i = 1; i + 1 < marks_.size(); ++i) {
                if (gap(i) < gap(closest)) closest = i;
            }
            marks_[closest + 1].since = marks_[closest].since;
            marks_.erase(marks_.begin() + static_cast<ptrdiff_t>(closest));
        }
        marks_.push_back({stable_, now});
    }
    drop_marks();
}

void PartitionWatch::set_captured(int64_t offset) {
    captured_ = offset;
    drop_marks();
}

int64_t PartitionWatch::first_waiting() const { return std::max(captured_, log_start_); }

void PartitionWatch::drop_marks() {
    std::erase_if(marks_, [&](const Mark& mark) { return mark.end <= first_waiting(); });
}

std::optional<table::LedPartition> PartitionWatch::led(int64_t bytes_per_offset) const {
    if (stable_ < 0) return std::nullopt;
    const int64_t waiting =
        std::clamp<int64_t>(stable_ - first_waiting(), 0, table::kWaitingBytesMax);
    return table::LedPartition{
        led_.index, led_.leader_epoch, log_start_, stable_,
        std::min(waiting * std::min(bytes_per_offset, table::kWaitingBytesMax),
                 table::kWaitingBytesMax)};
}

worker_link::PartitionProgress PartitionWatch::progress() const {
    return {led_.index, led_.leader_epoch, captured_, stable_,
            marks_.empty() ? -1 : marks_.front().since.value};
}

}  // namespace millrace::worker
