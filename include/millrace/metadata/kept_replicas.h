// include/millrace/metadata/kept_replicas.h: what the replicas that stay must confirm before a
// reassignment removes the others.
//
// A broker lists its confirmations in a tagged field of BrokerHeartbeat, which replaces its
// previous list. Apache Kafka and older controllers ignore the field, and wait for nothing.
//   field: int8 version 1; for each replica: topic id, int32 partition, int32 partition epoch
#pragma once

#include <vector>

#include "millrace/base/ids.h"
#include "millrace/base/uuid.h"
#include "millrace/wire/tags.h"

namespace millrace::metadata {

inline constexpr uint32_t kKeptReplicasTag = 19'842;
/// The others have their turn when these reassignments have ended.
inline constexpr size_t kKeptReplicasMax = 100'000;
/// In the registration of a broker that confirms (pipeline_features.h).
inline constexpr const char* kKeptReplicasFeature = "millrace.kept.replicas";

enum class KeptDuty : uint8_t {
    None,
    Sync,  // all earlier replicas go, and the copies may be only in the page cache
    Read,  // and sync: the replication factor falls
};
KeptDuty kept_duty(const std::vector<NodeId>& replicas, const std::vector<NodeId>& adding,
                   const std::vector<NodeId>& removing);

struct KeptReplica {
    Uuid topic_id;
    PartitionIndex partition;
    int32_t partition_epoch = 0;  // so that it counts for no later reassignment
    friend auto operator<=>(const KeptReplica&, const KeptReplica&) = default;
};

wire::RawTag encode_kept_replicas(const std::vector<KeptReplica>& replicas);
/// Empty if the field is absent, malformed or of a later version.
std::vector<KeptReplica> find_kept_replicas(const wire::UnknownTags& tags);

}  // namespace millrace::metadata
