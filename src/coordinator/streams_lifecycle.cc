// src/coordinator/streams_lifecycle.cc: what heartbeats and timers of streams groups both do.
#include <utility>

#include "coordinator/group_records.h"
#include "coordinator/streams_commands.h"
#include "millrace/metadata/config_schema.h"

namespace millrace::coordinator {

namespace {

/// A warm-up has stalled when so many reports of task offsets could have shown progress.
constexpr int64_t kStalledAfterReports = 5;

void end_initial_delay(GroupContext& context, const Tick& tick, const std::string& id,
                       GroupOutput& out) {
    const StreamsGroup& group = streams_group_or_new(context.state(), id);
    const auto soft = context.streams_groups.find(id);
    if (group.members.empty() || soft == context.streams_groups.end()) return;
    // After a rollback the two may differ. The next heartbeat then computes the target.
    const auto& configured = soft->second.configured;
    if (!configured || configured->metadata_hash != group.metadata.metadata_hash) return;
    GroupEdit edit(context.state(), id);
    update_streams_target(tick, StreamsConfigs(context, id), soft->second, edit);
    context.write(tick, edit.take(), out);
}

}  // namespace

StreamsConfigs::StreamsConfigs(const GroupContext& context, const std::string& group) {
    const GroupConfigs configs(*context.image, group);
    const StreamsSettings& broker = context.settings->streams;
    session_timeout_ms = configs.bounded("streams.session.timeout.ms", broker.session_timeout_ms);
    heartbeat_interval_ms =
        configs.bounded("streams.heartbeat.interval.ms", broker.heartbeat_interval_ms);
    assignment_interval_ms =
        configs.bounded("streams.assignment.interval.ms", broker.assignment_interval_ms);
    initial_rebalance_delay_ms =
        configs.bounded("streams.initial.rebalance.delay.ms", broker.initial_rebalance_delay_ms);
    task_offset_interval_ms =
        configs.bounded("streams.task.offset.interval.ms", broker.task_offset_interval_ms);
    standby_replicas = configs.bounded("streams.num.standby.replicas", broker.standby_replicas);
    warmup.tasks_max = configs.bounded("streams.num.warmup.replicas", broker.warmup_replicas);
    warmup.acceptable_lag =
        configs.number("streams.acceptable.recovery.lag").value_or(broker.acceptable_recovery_lag);
    warmup.stall_timeout = milliseconds(kStalledAfterReports *
                                        std::max(task_offset_interval_ms, heartbeat_interval_ms));
    const std::string* tags = configs.text("streams.rack.aware.assignment.tags");
    rack_tags = tags == nullptr ? broker.rack_tags : metadata::split_config_list(*tags);
}

bool update_streams_target(const Tick& tick, const StreamsConfigs& configs,
                           const StreamsSoftState& soft, GroupEdit& edit) {
    const StreamsGroup group = streams_group_or_new(edit.state(), edit.id());
    if (group.target_epoch >= group.metadata.epoch) return true;
    if (!is_target_due(tick, group.target_timestamp_ms, configs.assignment_interval_ms))
        return false;
    const TaskCounts& counts = soft.configured->tasks;
    TaskTargets targets = assign_sticky(group, counts, soft.reports, configs.standby_replicas);
    add_warmups(group, counts, soft.reports, configs.warmup, tick.now, targets);
    for (const auto& [id, target] : targets) {
        if (group.targets.contains(id) && group.target_of(id) == target) continue;
        edit.add(streams_target_record(edit.id(), id, target));
    }
    edit.add(streams_target_epoch_record(edit.id(), group.metadata.epoch, tick.wall.value));
    return true;
}

void arm_streams_timers(GroupContext& context, const Tick& tick, const std::string& group,
                        const std::string& id, const StreamsMember& member) {
    const TimerKey session{TimerKind::StreamsSession, group, id};
    if (!context.timers.armed(session)) {
        context.timers.arm(
            session, tick.now + milliseconds(StreamsConfigs(context, group).session_timeout_ms));
    }
    // With a lower timeout, a log that refuses the member's removal would be tried without pause.
    constexpr int32_t kTimeoutMinMs = 100;
    const TimerKey rebalance{TimerKind::StreamsRebalance, group, id};
    if (!member.current.revoking.empty() && !context.timers.armed(rebalance)) {
        context.timers.arm(
            rebalance,
            tick.now + milliseconds(std::max(member.metadata.rebalance_timeout_ms, kTimeoutMinMs)));
    }
}

void forget_streams_member(GroupContext& context, const std::string& group, const std::string& id) {
    context.timers.cancel({TimerKind::StreamsSession, group, id});
    context.timers.cancel({TimerKind::StreamsRebalance, group, id});
    const auto soft = context.streams_groups.find(group);
    if (soft != context.streams_groups.end()) soft->second.reports.erase(id);
}

void forget_streams_group(GroupContext& context, const std::string& group) {
    context.timers.cancel({TimerKind::StreamsDelay, group, ""});
    context.streams_groups.erase(group);
}

Records remove_streams_member(GroupContext& context, const std::string& group,
                              const std::string& id) {
    const StreamsGroup& before = streams_group_or_new(context.state(), group);
    Records records = streams_member_tombstones(group, id);
    wire::StreamsGroupMetadataValue next = before.metadata;
    next.epoch = next_epoch(next.epoch);
    records.push_back(keyed_record({group}, next));
    if (before.members.size() == 1)
        records.push_back(streams_target_epoch_record(group, next.epoch, 0));
    if (before.member(id)->metadata.user_endpoint) {
        int32_t& epoch = context.streams_groups[group].endpoint_epoch;
        epoch = next_epoch(epoch);
    }
    forget_streams_member(context, group, id);
    return records;
}

void on_streams_timer(GroupContext& context, const Tick& tick, const TimerKey& key,
                      GroupOutput& out) {
    if (key.kind == TimerKind::StreamsDelay)
        return end_initial_delay(context, tick, key.group, out);
    const StreamsMember* member =
        streams_group_or_new(context.state(), key.group).member(key.member);
    if (member == nullptr) return forget_streams_member(context, key.group, key.member);
    if (key.kind == TimerKind::StreamsRebalance && member->current.revoking.empty()) return;
    context.write(tick, remove_streams_member(context, key.group, key.member), out);
}

void restore_streams_groups(GroupContext& context, const Tick& tick) {
    std::erase_if(context.streams_groups, [&](const auto& entry) {
        return context.state().find(entry.first, GroupType::Streams) == nullptr;
    });
    for (const auto& [id, group] : context.state().groups) {
        if (group.type != GroupType::Streams) continue;
        for (const auto& [member_id, member] : group.streams->members)
            arm_streams_timers(context, tick, id, member_id, *member);
    }
}

}  // namespace millrace::coordinator
