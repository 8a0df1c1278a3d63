// src/broker/repair/aside_reads.h: both ends of the service call log.aside.
//
// It gives batches that a broker has set aside. That broker need not have a replica any more.
//   request:  int8 version 1, topic id, int32 partition, int64 offset, int32 leader epoch
//   response: int8 version 1, int64 next offset that it may have, batches
#pragma once

#include "broker/repair/replica_reads.h"

namespace millrace::broker {

/// Apache Kafka and earlier releases count as having nothing.
void read_set_aside(ClusterClient& client, NodeId broker, const ReplicaRead& wanted,
                    LeaderEpoch epoch, MoveFunction<void(ReplicaBatches)> done);

}  // namespace millrace::broker
