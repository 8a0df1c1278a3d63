// include/millrace/broker/tier_port.h: what partitions and the fetcher ask of tiered storage.
//
// The service is in a library above this one. Shard::tier points to it on the control shard, and
// all calls are made there. Other shards go through Shards::tell and Shards::ask.
#pragma once

#include <map>
#include <string>
#include <vector>

#include "millrace/base/reply.h"
#include "millrace/broker/tier_requests.h"

namespace millrace::broker {

struct OffsetLookup;
struct RemoteLookup;  // tier_reads.h

/// Asks for the finished segment whose stretch of `epoch` contains `offset`. The replica that asks
/// has no usable epochs of its own. Of several segments, the one that ends first is wanted.
struct ReplicaStartQuery {
    Uuid topic_id;
    PartitionIndex partition;
    Offset offset;
    LeaderEpoch epoch = kNoLeaderEpoch;
    /// Segments that the leader's log does not contain: their last epoch, and EndOffset + 1.
    std::vector<storage::EpochEnd> rejected;
    /// A segment that lacks one of its objects may still have its indexes.
    bool accepts_missing = false;
    /// The committed records that the replica would discard, and their leader epochs.
    Offset own_begin{0};
    Offset own_end{0};
    std::vector<storage::EpochEntry> own_epochs{};
};

struct ReplicaStart {
    /// ReplicaNotAvailable: the catalog is not ready, or lacks the segment. KafkaStorageError: the
    /// store failed. The fetcher asks again after every error.
    ErrorCode error = ErrorCode::None;
    std::string reason;       // of the error, for the log
    Offset end = kNoOffset;   // the segment's EndOffset + 1
    Buffer epoch_checkpoint;  // the segment's indexes, as stored
    Buffer producer_snapshot;
    Offset unstored = kNoOffset;  // the first of the replica's own records that the store lacks
};

/// By topic, why its tiering must stay on. It may have other topics than those that were asked for.
using SwitchOffRefusals = std::map<std::string, std::string>;

/// A partition that this node leads, and whose remote records cannot all be read.
struct UnreadablePartition {
    TopicPartition partition;
    std::string problem;
};

class TierPort {
  public:
    virtual ~TierPort() = default;
    /// A replica of a tiered topic came, or one of these changed: role, leader epoch, settings, log
    /// start, local start, closed segments, generation, unconfirmed end, or the last stable offset
    /// passed the end of a closed segment. Changes of one event come as one call, in order, and
    /// never inside a call of the service. After tiering is switched off there is one last call,
    /// with `tiered` false.
    virtual void on_replica(ReplicaState state) = 0;
    /// A replica that on_replica reported was deleted, moved away or went offline.
    virtual void on_replica_gone(const Uuid& topic_id, PartitionIndex partition) = 0;
    /// Must reply within a bounded time, or abandon the reply when the node stops.
    virtual void find_replica_start(const ReplicaStartQuery& query, Reply<ReplicaStart> reply) = 0;
    /// Replies like find_replica_start().
    virtual void check_switch_off(const std::vector<std::string>& topics,
                                  Reply<SwitchOffRefusals> reply) = 0;
    /// Replies soon after the look-up's deadline at the latest.
    virtual void find_offset(RemoteLookup lookup, Reply<OffsetLookup> reply) = 0;
    /// A store that does not respond makes no partition count.
    virtual std::vector<UnreadablePartition> unreadable_partitions() { return {}; }
    /// The order to an empty leader to go on without the producer state of these lost remote
    /// offsets. False: it does not wait for them.
    virtual bool give_up(const Uuid& /*topic_id*/, PartitionIndex /*partition*/, Offset /*first*/,
                         Offset /*last*/) {
        return false;
    }
};

}  // namespace millrace::broker
