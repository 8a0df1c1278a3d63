// include/millrace/broker/group_offsets.h: the committed offsets in one partition of
// __consumer_offsets, for a service of the node that leads it.
//
// No ACL applies. `done` runs on the calling shard, maybe inside the call. It gets nothing if this
// node does not lead the partition or is still loading it.
#pragma once

#include <map>
#include <optional>
#include <string>
#include <vector>

#include "millrace/base/error_code.h"
#include "millrace/base/ids.h"
#include "millrace/base/move_function.h"
#include "millrace/base/uuid.h"
#include "millrace/wire/gen/offset_commit_request.h"
#include "millrace/wire/gen/offset_fetch_response.h"

namespace millrace::broker {

class Shard;

void list_partition_groups(Shard& here, const Uuid& topic_id, PartitionIndex partition,
                           MoveFunction<void(std::optional<std::vector<std::string>>)> done);

/// The response has an entry in `groups` for each of these groups.
void fetch_partition_offsets(Shard& here, const Uuid& topic_id, PartitionIndex partition,
                             std::vector<std::string> groups,
                             MoveFunction<void(std::optional<wire::OffsetFetchResponse>)> done);

/// As an administrator does. `done` gets the first error. That is UNKNOWN_MEMBER_ID if the group
/// has members, and UNSTABLE_OFFSET_COMMIT if one of these offsets is no longer that in `read`.
void commit_group_offsets(Shard& here, wire::OffsetCommitRequest request,
                          std::map<TopicPartition, int64_t> read,
                          MoveFunction<void(ErrorCode)> done);

/// Asks for __consumer_offsets to be created, if it does not exist.
void create_offsets_topic(Shard& here);

}  // namespace millrace::broker
