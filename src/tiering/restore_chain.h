// src/tiering/restore_chain.h: which of a partition's segments in the store are its log.
#pragma once

#include <string>
#include <vector>

#include "millrace/tiering/restore.h"

namespace millrace::tiering {

struct RestoredChain {
    std::vector<RemoteSegment> segments;  // ascending; empty: the partition has no records
    Offset start{0};
    Offset end{0};  // exclusive
    storage::LeaderEpochs epochs;
    Buffer producer_snapshot;  // at `end`
    std::vector<storage::SnapshotProducer> producers;
};

/// The segment with the highest leader epoch decides the lineage. Of that lineage's unbroken
/// chains, the one with the most offsets is taken. `notes` gets what is lost by that.
Result<RestoredChain> find_restored_chain(const PerformAll& store,
                                          const std::vector<StoredSegment>& segments,
                                          const env::SegmentCipher* cipher,
                                          std::vector<std::string>& notes);

}  // namespace millrace::tiering
