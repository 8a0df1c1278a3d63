// tools/cli/groups/share_offsets.h: reads, sets and deletes the start offsets of share groups.
#pragma once

#include "cli/groups/group_client.h"

namespace millrace::cli {

/// Has every partition that the group has subscribed to. The offset is -1 before the first
/// delivery, and where `error` is set.
CommittedOffsets read_share_offsets(GroupClient& groups, const std::string& group);
/// The same for groups of one coordinator; see GroupClient::committed_many. A share coordinator
/// that hangs does not use up the client's time.
void read_share_offsets(Client& client, int32_t coordinator, const std::vector<std::string>& groups,
                        std::map<std::string, CommittedOffsets>& found,
                        std::map<std::string, int16_t>& refused);

/// Also discards the delivery state of these partitions. Creates a group that does not exist.
void alter_share_offsets(GroupClient& groups, const std::string& group,
                         const std::map<TopicPartition, int64_t>& offsets);
/// Deletes the offsets of the partitions' whole topics; see GroupClient::remove_offsets.
int16_t delete_share_offsets(GroupClient& groups, const std::string& group,
                             const std::set<TopicPartition>& partitions,
                             std::map<TopicPartition, int16_t>& results);

}  // namespace millrace::cli
