// include/millrace/broker/tier_reads.h: reads below the local start of a tiered partition.
//
// The partition describes the read, and the tier service performs it on a read shard. A
// description has all that the read needs of the log, as of one moment.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <vector>

#include "millrace/base/reply.h"
#include "millrace/broker/partition_request.h"
#include "millrace/storage/offset_ranges.h"

namespace millrace::broker {

class Partition;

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
    bool of_repair = false;          // the offsets may never have been uploaded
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
    /// For a repair: no remote segment has an offset from the read's first one up to this one.
    std::optional<Offset> lacks_until{};
};

struct RemoteLookup {
    RemoteSpan span;
    int64_t timestamp = 0;       // negative: the largest one
    OffsetLookup local;          // the answer unless the store has a better one
    int64_t local_largest = -1;  // timestamp, also of records that are not committed
    Instant deadline;
};

/// The shards that read from the store: the last ones of the node. Each has an equal part of
/// remote.log.read.buffer.bytes. A connection always uses the same one, which reads ahead for it.
class ReadShards {
  public:
    static constexpr uint32_t kShardsPerReadShard = 4;
    static constexpr uint64_t kBufferBytesMin = uint64_t{64}
                                                << 20;  // of each, if there are several

    explicit ReadShards(Shard& any);
    uint32_t count() const { return count_; }
    uint64_t buffer_bytes_each() const { return buffer_bytes_ / count_; }
    /// Which of them serves the requests of a shard.
    uint32_t index_for(ShardId asking) const { return (last_ - asking.value) % count_; }
    ShardId shard(uint32_t index) const { return ShardId{last_ - index}; }

  private:
    uint32_t last_;
    uint64_t buffer_bytes_;
    uint32_t count_;
};

/// Called on a read shard. Each call is answered soon after its deadline at the latest.
class RemoteReadPort {
  public:
    virtual ~RemoteReadPort() = default;
    /// One answer for each read, in their order.
    virtual void fetch(RemoteFetch fetch, Reply<std::vector<RemoteRecords>> reply) = 0;
};

/// Fills in the parts whose ReadExtras have a remote read. Then the request is answered once more.
/// Their records may exceed what later, local parts left of the limit. `wanted_by` is the end of
/// the request's own wait.
void read_remote(Shard& here, const std::shared_ptr<PartitionRequest<ReadRecords>>& request,
                 Instant wanted_by);
/// The replica's batches in the store at these offsets, for a repair. `done` runs on this shard.
/// Without records and without `lacks_until`, it is unknown what the store has.
void read_uploaded(Shard& owner, Partition& partition, storage::OffsetRange offsets,
                   int64_t max_bytes, Instant deadline, MoveFunction<void(RemoteRecords)> done);

}  // namespace millrace::broker
