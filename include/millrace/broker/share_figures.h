// include/millrace/broker/share_figures.h: what one shard reports of its share partitions.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "millrace/base/ids.h"

namespace millrace::broker {

class Shard;

/// Numbers of records.
struct ShareCounts {
    uint64_t delivered = 0;    // including redeliveries
    uint64_t redelivered = 0;  // with a delivery count above 1
    uint64_t accepted = 0;
    uint64_t released = 0;
    uint64_t rejected = 0;
    uint64_t renewed = 0;
    uint64_t lock_timeouts = 0;
    uint64_t dead_letters = 0;
    uint64_t dead_letter_failures = 0;  // archived although they could not be written
};

struct SharePartitionFigures {
    std::string group;
    TopicPartition partition;
    int64_t in_flight = 0;  // from the start offset to the last offset that was delivered
    int64_t acquired = 0;   // locked by a member now
    ShareCounts counts;     // since this broker became the leader
};

struct ShareFigures {
    /// A partition stays listed for some minutes after its last session has ended.
    std::vector<SharePartitionFigures> partitions;
    ShareCounts totals;  // since the start of the node
    int64_t sessions = 0;
};

/// REQUIRES: called on the shard's thread.
ShareFigures share_figures(Shard& shard);

}  // namespace millrace::broker
