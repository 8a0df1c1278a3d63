// include/millrace/broker/tier_reads.h: reads below the local start of a tiered partition.
//
// The partition describes the read, and the tier service on the control shard performs it. A
// description has all that the read needs of the log, as of one moment.
#pragma once

#include <cstdint>
#include <memory>
#include <vector>

#include "millrace/base/reply.h"
#include "millrace/broker/partition_request.h"

namespace millrace::broker {

/// The offsets [from, upper) of a replica. None of them is local.
struct RemoteSpan {
    Uuid topic_id;
    PartitionIndex partition;
    Offset from;
    Offset upper;
    Offset local_start;
    Offset log_end;
    LeaderEpoch leader_epoch = kNoLeaderEpoch;  // the current one
    std::vector<storage::EpochEntry> epochs;
};

struct RemoteRead {
    RemoteSpan span;
    bool read_committed = false;
    /// Those that began below the local start, and whose markers are local.
    std::vector<storage::AbortedTransaction> aborted;
    int64_t max_bytes = 0;
    int64_t local_bytes_before = 0;  // of the earlier partitions of the request
};

struct RemoteFetch {
    std::vector<RemoteRead> reads;
    int64_t max_bytes = 0;  // of all records, local ones included
    bool has_local_records = false;
    Instant deadline;
    Instant deadline_with_records;  // once any partition has some
};

/// No records and no error: the store was too slow, or a quota or the request's limit is used up.
struct RemoteRecords {
    ErrorCode error = ErrorCode::None;
    BufferChain records;
    std::vector<storage::AbortedTransaction> aborted;
};

struct RemoteLookup {
    RemoteSpan span;
    int64_t timestamp = 0;       // negative: the largest one
    OffsetLookup local;          // the answer unless the store has a better one
    int64_t local_largest = -1;  // timestamp, also of records that are not committed
    Instant deadline;
};

/// Called on the control shard. Each call is answered soon after its deadline at the latest.
class RemoteReadPort {
  public:
    virtual ~RemoteReadPort() = default;
    /// One answer for each read, in their order.
    virtual void fetch(RemoteFetch fetch, Reply<std::vector<RemoteRecords>> reply) = 0;
    virtual void find_offset(RemoteLookup lookup, Reply<OffsetLookup> reply) = 0;
};

/// Fills in the parts whose ReadExtras have a remote read. Then the request is answered once more.
/// Their records may exceed what later, local parts left of the limit. `wanted_by` is the end of
/// the request's own wait.
void read_remote(Shard& here, const std::shared_ptr<PartitionRequest<ReadRecords>>& request,
                 Instant wanted_by);

}  // namespace millrace::broker
