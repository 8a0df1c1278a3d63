// tests/sim/mirror/history.h: what the present source has acknowledged, and M1 and M2.
#pragma once

#include <set>
#include <string>

#include "sim/mirror/side.h"

namespace millrace::sim::mirror {

/// Of one partition.
struct History {
    Records acked;
    std::set<std::string> unacknowledged;  // values
    std::set<int64_t> cleaned;             // before a stop; other replicas may still have them
    int64_t deleted_below = 0;
    int64_t committed = 0;

    int64_t end() const { return acked.empty() ? 0 : acked.rbegin()->first + 1; }
    /// M1, and M2 up to `complete_to`.
    void check(World& world, const TopicPartition& partition, const LogView& log,
               int64_t complete_to) const;
    /// The copy `log` has become the source.
    void continue_at(int64_t stop, const TopicPartition& partition, const LogView& log);
};

}  // namespace millrace::sim::mirror
