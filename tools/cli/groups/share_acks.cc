// tools/cli/groups/share_acks.cc: turns decisions on single records into ranges.
#include "cli/groups/share_acks.h"

#include <algorithm>
#include <utility>

namespace millrace::cli {

ShareAcks::ShareAcks(std::vector<AcquiredRange> acquired) {
    std::sort(acquired.begin(), acquired.end(),
              [](const auto& a, const auto& b) { return a.first < b.first; });
    int64_t next = 0;
    for (const AcquiredRange& range : acquired) {
        if (range.first < next || range.last < range.first || range.last == INT64_MAX) continue;
        undecided_.push_back(range);
        next = range.last + 1;
    }
    std::reverse(undecided_.begin(), undecided_.end());
}

std::optional<int16_t> ShareAcks::delivery_count(int64_t offset) const {
    const auto range =
        std::partition_point(undecided_.begin(), undecided_.end(),
                             [offset](const AcquiredRange& one) { return one.first > offset; });
    if (range == undecided_.end() || range->last < offset) return std::nullopt;
    return range->delivery_count;
}

void ShareAcks::decide(int64_t offset, AckType type) {
    mark_gaps_before(offset);
    decide_before(offset + 1, type);
}

std::vector<AckRange> ShareAcks::finish() {
    decide_before(INT64_MAX, AckType::Release);
    return std::exchange(decided_, {});
}

void ShareAcks::decide_before(int64_t end, AckType type) {
    while (!undecided_.empty() && undecided_.back().first < end) {
        AcquiredRange& range = undecided_.back();
        const int64_t last = std::min(range.last, end - 1);
        if (!decided_.empty() && decided_.back().type == type &&
            decided_.back().last + 1 == range.first) {
            decided_.back().last = last;
        } else {
            decided_.push_back({range.first, last, type});
        }
        range.first = last + 1;
        if (range.first > range.last) undecided_.pop_back();
    }
}

}  // namespace millrace::cli
