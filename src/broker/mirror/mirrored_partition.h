// src/broker/mirror/mirrored_partition.h: a partition of a mirror topic that this shard leads.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "millrace/broker/partition.h"
#include "millrace/env/timer.h"
#include "millrace/mirroring/partition_copy.h"
#include "millrace/mirroring/source_view.h"

namespace millrace::broker {

class Shard;
class SourceLane;

using MirroredKey = std::pair<Uuid, PartitionIndex>;

/// It keeps no pointer to its Partition, and finds it again for each event.
struct MirroredPartition {
    MirroredPartition(const Partition& partition, const mirroring::PartitionCopy& known)
        : key(partition.topic_id(), partition.name().partition),
          name(partition.name()),
          copy(known) {}

    /// Null unless the shard still leads it in `epoch`, and its topic still has `mirror`.
    Partition* find(Shard& shard) const;
    /// A topic that has diverged only checks its other partitions, so that one resync is enough.
    bool is_to_fetch() const;

    MirroredKey key;
    TopicPartition name;
    std::shared_ptr<const metadata::MirrorTopic> mirror;
    LeaderEpoch epoch = kNoLeaderEpoch;
    mirroring::PartitionCopy copy;

    SourceLane* lane = nullptr;  // null while it waits for a route or for `retry`
    int32_t source_epoch = -1;   // for Fetch; -1 if the source's epochs are not reliable
    mirroring::SourcePartition route{};
    int64_t skipped_before = 0;  // under earlier leaders
    /// The last batches, while only the object store has them.
    std::optional<std::pair<Offset, Buffer>> uploaded;
    bool keeps_start = false;  // see MirrorNotes
    bool is_filling = false;   // missing offsets are being fetched
    env::Timer retry;
    env::Timer upkeep;  // of the log start, and of the markers of a stop
    int failures = 0;   // in a row
    std::optional<metadata::MirrorFailure> failure;  // until the controller has it
    std::string problem;
    /// Bytes that were appended since the log ended at `uncommitted_from`.
    size_t uncommitted_bytes = 0;
    Offset uncommitted_from{0};
    std::vector<int64_t> aborted;  // first offsets of the transactions that the stop has aborted
};

mirroring::TargetLog target_log_of(Partition& partition);
std::vector<mirroring::OpenTransaction> open_transactions_of(Partition& partition);

}  // namespace millrace::broker
