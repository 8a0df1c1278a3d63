// src/broker/remote_reads.h: what a tiered partition answers to ListOffsets.
#pragma once

#include <memory>

#include "millrace/broker/partition.h"

namespace millrace::broker {

/// The answers to the timestamps -4, -5 and -6. REQUIRES: is_tiered().
OffsetLookup local_start_of(Partition& partition);
OffsetLookup tiered_end_of(Partition& partition);
OffsetLookup pending_upload_of(Partition& partition);

/// `part.found` is what the local segments say. Holds the request while the store is asked for a
/// better answer, if it may have one. REQUIRES: is_tiered().
void find_remote_offset(Shard& owner, const std::shared_ptr<PartitionRequest<FindOffsets>>& request,
                        FindOffsets::Part& part, Partition& partition);

}  // namespace millrace::broker
