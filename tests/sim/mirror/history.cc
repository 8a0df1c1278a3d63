// tests/sim/mirror/history.cc: compares a log with the acknowledged records.
#include "sim/mirror/history.h"

#include <fmt/core.h>

#include <algorithm>

namespace millrace::sim::mirror {

void History::check(World& world, const TopicPartition& partition, const LogView& log,
                    int64_t complete_to) const {
    for (const auto& [offset, stored] : log.records) {
        const auto known = acked.find(offset);
        if (known != acked.end() ? known->second == stored
                                 : offset < log.start || unacknowledged.contains(stored.value))
            continue;
        world.fail(
            kExitSafety, "M1",
            fmt::format("{} has another record at offset {}", partition.to_string(), offset));
    }
    std::set<std::string> later_keys;
    for (auto at = acked.rbegin(); at != acked.rend() && at->first >= deleted_below; ++at) {
        const auto& [offset, stored] = *at;
        if (cleaned.contains(offset)) continue;
        // The cleaner also removes aborted records and tombstones.
        const bool may_be_cleaned =
            partition.topic == kCompacted && (!later_keys.insert(stored.key).second ||
                                              stored.key == stored.value || stored.value.empty());
        if (offset >= complete_to || may_be_cleaned ||
            (offset >= log.start && log.records.contains(offset)))
            continue;
        world.fail(kExitSafety, "M2",
                   fmt::format("{} lacks the record at offset {}", partition.to_string(), offset));
    }
}

void History::continue_at(int64_t stop, const TopicPartition& partition, const LogView& log) {
    acked.erase(acked.lower_bound(stop), acked.end());
    // The source may have compacted a record in favour of one that was not copied.
    for (const auto& [offset, stored] : acked) {
        if (partition.topic == kCompacted && !log.records.contains(offset)) cleaned.insert(offset);
    }
    deleted_below = std::min(deleted_below, stop);
    committed = 0;
}

}  // namespace millrace::sim::mirror
