// include/millrace/wire/expected_assignment.h: makes an admin request depend on a topic's id and on
// a partition's replicas.
//
// The conditions are tagged fields, which Apache Kafka and older Millrace ignore. A field that is
// malformed or has an unknown version is a condition that does not hold.
//   topic:    int8 version, uuid
//   replicas: int8 version, three compact arrays of int32 (replicas, adding, removing)
#pragma once

#include <cstdint>
#include <vector>

#include "millrace/base/uuid.h"
#include "millrace/wire/tags.h"

namespace millrace::wire {

/// In a topic of AlterPartitionReassignments, ElectLeaders, AlterReplicaLogDirs and
/// IncrementalAlterConfigs. Another id gives UNKNOWN_TOPIC_ID.
inline constexpr uint32_t kExpectedTopicTag = 19'850;
/// In a partition of AlterPartitionReassignments. Other lists give INVALID_UPDATE_VERSION.
inline constexpr uint32_t kExpectedReplicasTag = 19'851;
inline constexpr const char* kOtherTopicMessage = "The topic was deleted and created again.";

/// As ListPartitionReassignments has them, in the same order.
struct ExpectedReplicas {
    std::vector<int32_t> replicas;
    std::vector<int32_t> adding{};
    std::vector<int32_t> removing{};
    bool operator==(const ExpectedReplicas&) const = default;
};

RawTag encode_expected_topic(const Uuid& id);
RawTag encode_expected_replicas(const ExpectedReplicas& expected);

/// Both are false if there is no such field.
bool expects_other_topic(const UnknownTags& tags, const Uuid& actual);
bool expects_other_replicas(const UnknownTags& tags, const ExpectedReplicas& actual);

}  // namespace millrace::wire
