// src/coordinator/streams_commands.h: the commands and timers of streams groups (KAFKA.md 9).
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "coordinator/group_context.h"
#include "coordinator/group_edit.h"
#include "coordinator/streams_assignment.h"

namespace millrace::coordinator {

// streams_heartbeat.cc
void run_command(const GroupCommand& command, const wire::StreamsGroupHeartbeatRequest& request);

// streams_checks.cc
Refusal check_streams_fields(const wire::StreamsGroupHeartbeatRequest& request);
/// Whether the group, the member and its epoch allow the heartbeat.
Refusal check_streams_member(GroupContext& context,
                             const wire::StreamsGroupHeartbeatRequest& request,
                             const std::optional<OwnedTasks>& owned);
Refusal check_owned_tasks(const OwnedTasks& owned, const TaskCounts& counts);

// streams_lifecycle.cc
/// Group configs over the broker's, within the broker's bounds.
struct StreamsConfigs {
    StreamsConfigs(const GroupContext& context, const std::string& group);

    int32_t session_timeout_ms;
    int32_t heartbeat_interval_ms;
    int32_t assignment_interval_ms;
    int32_t initial_rebalance_delay_ms;
    int32_t task_offset_interval_ms;
    int32_t standby_replicas;
    WarmupPolicy warmup;
    std::vector<std::string> rack_tags;
};
/// Computes a target if the group needs one. False: it must wait for the assignment interval.
bool update_streams_target(const Tick& tick, const StreamsConfigs& configs,
                           const StreamsSoftState& soft, GroupEdit& edit);
/// Starts the member's timers that are not running.
void arm_streams_timers(GroupContext& context, const Tick& tick, const std::string& group,
                        const std::string& id, const StreamsMember& member);
/// Drops the member's timers and soft state.
void forget_streams_member(GroupContext& context, const std::string& group, const std::string& id);
void forget_streams_group(GroupContext& context, const std::string& group);
/// REQUIRES: the group has the member.
Records remove_streams_member(GroupContext& context, const std::string& group,
                              const std::string& id);
void on_streams_timer(GroupContext& context, const Tick& tick, const TimerKey& key,
                      GroupOutput& out);
/// After loading or a rollback: timers and soft state follow the state.
void restore_streams_groups(GroupContext& context, const Tick& tick);

// streams_internal_topics.cc
/// The missing internal topics that the caller should create now. Appends to `detail` what keeps
/// others from being created.
wire::CreateTopicsRequest plan_internal_topics(const GroupCommand& command, StreamsSoftState& soft,
                                               std::string& detail);
void run_command(const GroupCommand& command, const InternalTopicsCreated& outcome);

// streams_describe.cc
void run_command(const GroupCommand& command, const wire::StreamsGroupDescribeRequest& request);
std::vector<wire::StreamsGroupHeartbeatResponse::EndpointToPartitions> partitions_by_endpoint(
    const StreamsGroup& group, const metadata::Image& image);
/// Whether this heartbeat should ask its member for the topology description.
bool ask_for_description(const GroupCommand& command, StreamsSoftState& soft);
void run_command(const GroupCommand& command,
                 const wire::StreamsGroupTopologyDescriptionUpdateRequest& request);

}  // namespace millrace::coordinator
