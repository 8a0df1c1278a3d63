// src/coordinator/share_commands.h: the commands and timers of share groups (KAFKA.md 7).
#pragma once

#include <map>
#include <string>

#include "coordinator/group_context.h"
#include "coordinator/group_edit.h"
#include "coordinator/group_rules.h"
#include "coordinator/share_group.h"

namespace millrace::coordinator {

// Membership: share_heartbeat.cc.
void run_command(const GroupCommand& command, const wire::ShareGroupHeartbeatRequest& request);
void run_command(const GroupCommand& command, const wire::ShareGroupDescribeRequest& request);
void expire_share_member(GroupContext& context, const Tick& tick, const TimerKey& key,
                         GroupOutput& out);
/// After loading or a rollback: timers and soft state follow the state.
void restore_share_groups(GroupContext& context, const Tick& tick);

// Share partitions: share_offsets.cc.
using StartOffsets = std::map<PartitionKey, int64_t>;
/// Subscribed partitions that have no state, and for which no step is under way.
StartOffsets partitions_to_initialize(GroupContext& context, const Tick& tick,
                                      const GroupEdit& edit);
/// Records the partitions as initializing. REQUIRES: the image has their topics.
wire::InitializeShareGroupStateRequest begin_initialization(GroupContext& context, const Tick& tick,
                                                            GroupEdit& edit,
                                                            const StartOffsets& offsets);
/// For a command whose write failed, so that its step is never sent.
void abandon_initialization(GroupContext& context,
                            const wire::InitializeShareGroupStateRequest& step);
void run_command(const GroupCommand& command, const ShareStateInitialized& outcome);

/// Responds with the initialized partitions. The caller fills in their offsets.
void run_command(const GroupCommand& command,
                 const wire::DescribeShareGroupOffsetsRequest& request);
void run_command(const GroupCommand& command, const wire::AlterShareGroupOffsetsRequest& request);
void run_command(const GroupCommand& command, const wire::DeleteShareGroupOffsetsRequest& request);
void run_command(const GroupCommand& command, const PrepareGroupDeletion& request);
void run_command(const GroupCommand& command, const ShareStateDeleted& outcome);
/// An earlier coordinator may still be deleting what the log lists as deleting.
void await_share_deletions(GroupContext& context, const Tick& tick, const std::string& id);
void forget_deleted_share_topics(GroupContext& context, const Tick& tick,
                                 const std::map<Uuid, std::string>& deleted, GroupOutput& out);

}  // namespace millrace::coordinator
