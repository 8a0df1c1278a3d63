// src/tiering/segment.cc: checks and look-ups on the epochs of a segment.
#include "millrace/tiering/segment.h"

#include <algorithm>
#include <limits>
#include <utility>

namespace millrace::tiering {

SegmentEpochs::SegmentEpochs(std::vector<EpochEntry> entries) {
    if (entries.size() == 1 && entries.front().epoch != kNoLeaderEpoch) {
        one_ = entries.front();
    } else if (!entries.empty()) {
        many_ = std::make_shared<const std::vector<EpochEntry>>(std::move(entries));
    }
}

bool operator==(const SegmentEpochs& a, const SegmentEpochs& b) {
    return std::equal(a.begin(), a.end(), b.begin(), b.end());
}

bool RemoteSegment::well_formed() const {
    constexpr int64_t kOffsetMax = std::numeric_limits<int64_t>::max() / 2;
    if (start.value < 0 || end < start || end.value > kOffsetMax || size < 0) return false;
    if (epochs.empty()) return false;
    EpochEntry before{kNoLeaderEpoch, Offset(0)};
    for (const EpochEntry& entry : epochs) {
        if (entry.epoch <= before.epoch || entry.start_offset < before.start_offset) return false;
        before = entry;
    }
    return before.start_offset <= end + 1;
}

bool operator==(const RemoteSegment& a, const RemoteSegment& b) {
    const bool same_custom = a.custom && b.custom ? *a.custom == *b.custom : a.custom == b.custom;
    return a.id == b.id && a.start == b.start && a.end == b.end &&
           a.max_timestamp == b.max_timestamp && a.event_time == b.event_time &&
           a.broker == b.broker && a.size == b.size && a.state == b.state &&
           a.txn_index_empty == b.txn_index_empty && a.epochs == b.epochs && same_custom;
}

std::optional<LeaderEpoch> epoch_at(std::span<const EpochEntry> epochs, Offset offset) {
    const auto above = std::ranges::upper_bound(epochs, offset, {}, &EpochEntry::start_offset);
    if (above == epochs.begin()) return std::nullopt;
    return (above - 1)->epoch;
}

std::vector<EpochEntry> epochs_between(std::span<const EpochEntry> epochs, Offset start,
                                       Offset end) {
    std::vector<EpochEntry> between;
    for (const EpochEntry& entry : epochs) {
        if (entry.start_offset > end) break;
        if (entry.start_offset <= start) between.clear();
        between.push_back({entry.epoch, std::max(entry.start_offset, start)});
    }
    return between;
}

}  // namespace millrace::tiering
