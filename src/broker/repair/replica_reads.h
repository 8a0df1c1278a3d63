// src/broker/repair/replica_reads.h: reads batches from a replica that need not be the leader.
//
// The service call log.read gives checked batches up to the log end, and says what the replica
// lacks. A replica of a tiered topic reads from the store what its local log lacks.
//   request:  int8 version 1, topic id, int32 partition, int64 offset, and optionally int8 1 to 4
//   response: int8 version 1, int64 next offset that it may have (-1: it is outdated), batches
// For offsets below its log start offset, the byte 1 takes the place of the batches. Release 1.0.0
// ignores that byte, and does not send it.
// With batches, the offset is the highest one, or one less if its cleaner has seen them. It is a
// further two less if the log awaits its comparison.
// If it cannot tell what the store has, that response has the error OFFSET_NOT_AVAILABLE.
//
// If the last byte of the request is 1, a replica that has missing or doubted offsets answers
// KAFKA_STORAGE_ERROR. If it is 2, a replica also gives the batches of an outdated segment. Release
// 1.0.0 ignores that byte. Apache Kafka and older releases get a Fetch instead, which ends at their
// high watermark, and a ListOffsets for their log start if the offset is out of range.
//
// The byte 3 is like 1. But if the log ends with a gap that has the offset, the response has the
// log end, and the byte 2 in place of the batches.
//
// A log that awaits its comparison gives batches only for the bytes 2, 3 and 4, and otherwise
// answers REPLICA_NOT_AVAILABLE. The byte 4 says that the asking replica lacks the offsets.
//
// log.end has the same request. Its response is int8 version 1 and the int64 log end offset.
//
// log.producers has the same request. Its response is a producer snapshot of the batches below the
// offset. If the request has the byte 4 and the leader has lost none of those producers, the byte 1
// comes before the snapshot. Release 1.0.0 sends neither byte.
//
// log.check has the same request too. Its response is int8 version 1 and the int64 offset after the
// batches that log.read would give. It is an error if that gives none.
#pragma once

#include "broker/repair/patch_search.h"
#include "millrace/broker/cluster_client.h"
#include "millrace/storage/earlier_producers.h"

namespace millrace::broker {

struct ReplicaRead {
    Uuid topic_id;
    PartitionIndex partition;
    Offset offset;
    enum class Terms : int8_t { Intact, Unmixed, AlsoOutdated, Compared, Missing };
    Terms terms = Terms::Intact;
    std::string topic{};  // only for the requests that stand in for a call
};

void read_replica(ClusterClient& client, NodeId replica, const ReplicaRead& wanted,
                  MoveFunction<void(ReplicaBatches)> done);
/// Whether the replica has intact batches from `from` up to `end`.
void check_replica(ClusterClient& client, NodeId replica, const ReplicaRead& from, Offset end,
                   MoveFunction<void(bool)> done);
/// Of any release, and of Apache Kafka. Nothing if the replica does not give it.
void read_log_end(ClusterClient& client, NodeId replica, const ReplicaRead& wanted,
                  MoveFunction<void(std::optional<Offset>)> done);
/// Empty if the replica cannot give them at all; nothing if it did not answer.
void read_producers(ClusterClient& client, NodeId replica, ReplicaRead wanted,
                    MoveFunction<void(std::optional<storage::EarlierProducers>)> done);

}  // namespace millrace::broker
