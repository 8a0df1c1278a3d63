// src/coordinator/streams_checks.cc: why a StreamsGroupHeartbeat is refused (KAFKA.md 9.1).
#include <fmt/core.h>

#include <algorithm>
#include <utility>

#include "coordinator/streams_commands.h"
#include "millrace/wire/writer.h"

namespace millrace::coordinator {

namespace {

using Request = wire::StreamsGroupHeartbeatRequest;

Refusal check_topology(const Request::Topology& topology) {
    std::set<std::string_view> ids;
    for (const auto& part : topology.subtopologies) {
        if (!part.source_topic_regex.empty()) {
            return invalid_request(
                "Streams groups do not support regular expressions for source topics.");
        }
        if (part.subtopology_id.size() > kSubtopologyIdBytesMax ||
            !ids.insert(part.subtopology_id).second) {
            return {ErrorCode::StreamsInvalidTopology,
                    fmt::format("Subtopology ids must be unique and at most {} bytes long.",
                                kSubtopologyIdBytesMax)};
        }
        for (const auto& topic : part.state_changelog_topics) {
            if (topic.partitions == 0) continue;
            return {ErrorCode::StreamsInvalidTopology,
                    fmt::format("Changelog topic {} must not have a partition count.", topic.name)};
        }
    }
    // Refused before it is copied and indexed: its record could not be written.
    wire::Writer writer;
    topology.encode(writer, 0);
    if (writer.finish_flat().size() > kBatchBytesMax) {
        return {ErrorCode::StreamsInvalidTopology,
                fmt::format("The topology is larger than {} bytes.", kBatchBytesMax)};
    }
    return {};
}

Refusal check_join(const Request& request) {
    if (request.rebalance_timeout_ms == -1) {
        return invalid_request("RebalanceTimeoutMs must be provided in first request.");
    }
    for (const auto& [name, list] :
         {std::pair("Active", &request.active_tasks), std::pair("Standby", &request.standby_tasks),
          std::pair("Warmup", &request.warmup_tasks)}) {
        if (*list && (*list)->empty()) continue;
        return invalid_request(fmt::format("{}Tasks must be empty when (re-)joining.", name));
    }
    if (!request.topology) return invalid_request("Topology must be non-null when (re-)joining.");
    return check_topology(*request.topology);
}

Refusal oversized_list() {
    return invalid_request(
        fmt::format("A list has more than {} tasks, or a subtopology id of more than {} bytes.",
                    kTasksMax, kSubtopologyIdBytesMax));
}

Refusal check_lists(const Request& request) {
    for (const auto* list :
         {&request.active_tasks, &request.standby_tasks, &request.warmup_tasks}) {
        if (list->has_value() != request.active_tasks.has_value()) {
            return invalid_request("The three task lists must be all null or all non-null.");
        }
        if (!*list) continue;
        size_t count = 0;
        for (const auto& entry : **list) {
            count += entry.partitions.size();
            if (count > kTasksMax || entry.subtopology_id.size() > kSubtopologyIdBytesMax)
                return oversized_list();
        }
    }
    for (const auto* list : {&request.task_offsets, &request.task_end_offsets}) {
        if (!*list) continue;
        if ((*list)->size() > kTasksMax) return oversized_list();
        std::set<TaskId> seen;
        for (const auto& entry : **list) {
            if (entry.subtopology_id.size() > kSubtopologyIdBytesMax) return oversized_list();
            if (seen.insert({entry.subtopology_id, entry.partition}).second) continue;
            return invalid_request(fmt::format("Task {}_{} has more than one offset.",
                                               entry.subtopology_id, entry.partition));
        }
    }
    return {};
}

Refusal check_newcomer(const GroupContext& context, const StreamsGroup& group,
                       const Request& request) {
    const bool known = group.members.contains(request.member_id);
    const std::string* holder =
        request.instance_id ? group.static_members.find(*request.instance_id) : nullptr;
    if (holder == nullptr) {
        const int32_t max_size = context.settings->streams.max_size;
        const bool full = std::cmp_greater_equal(group.members.size(), max_size);
        return full && !known ? group_full(max_size) : Refusal();
    }
    // The same member joins again after it was fenced, or after it lost the first response.
    if (*holder == request.member_id) return {};
    if (group.member(*holder)->current.epoch != kLeaveStaticEpoch)
        return {ErrorCode::UnreleasedInstanceId};
    return known ? invalid_request("MemberId belongs to another member.") : Refusal();
}

bool accepts_epoch(const TaskAssignment& current, int32_t epoch,
                   const std::optional<OwnedTasks>& owned) {
    if (epoch == current.epoch) return true;
    // A member at its previous epoch has lost the last response.
    return epoch < current.epoch && epoch == current.previous_epoch && owned &&
           std::ranges::all_of(*owned, [&](const auto& entry) {
               return has_task(current.assigned, entry.first, entry.second);
           });
}

}  // namespace

Refusal check_streams_fields(const Request& request) {
    if (is_blank(request.member_id)) return invalid_request("MemberId can't be empty.");
    if (is_blank(request.group_id)) return invalid_request("GroupId can't be empty.");
    if (request.instance_id && is_blank(*request.instance_id)) {
        return invalid_request("InstanceId can't be empty.");
    }
    if (request.rack_id && is_blank(*request.rack_id)) {
        return invalid_request("RackId can't be empty.");
    }
    if (request.member_epoch == kLeaveStaticEpoch && !request.instance_id) {
        return invalid_request("InstanceId can't be null.");
    }
    if (request.member_epoch < kLeaveStaticEpoch) return invalid_request("MemberEpoch is invalid.");
    if (request.member_epoch == 0) {
        if (Refusal wrong = check_join(request); wrong.refused()) return wrong;
    } else if (request.topology) {
        return invalid_request("Topology must be null unless MemberEpoch is 0.");
    }
    return check_lists(request);
}

Refusal check_streams_member(GroupContext& context, const Request& request,
                             const std::optional<OwnedTasks>& owned) {
    const bool joins = request.member_epoch == 0;
    const Group* known = context.state().find(request.group_id);
    if (known == nullptr || known->type != GroupType::Streams) {
        const ClassicGroup* classic = context.classic(request.group_id);
        const bool unused =
            known == nullptr || (classic != nullptr && classic->in(ClassicState::Empty));
        if (joins && unused) return {};
        return group_not_found(context.state(), request.group_id, GroupType::Streams);
    }
    const StreamsGroup& group = *known->streams;
    if (joins) return check_newcomer(context, group, request);
    if (request.instance_id) {
        const std::string* holder = group.static_members.find(*request.instance_id);
        if (holder == nullptr) return unknown_member(request.group_id, request.member_id);
        if (*holder != request.member_id) return {ErrorCode::FencedInstanceId};
    }
    const StreamsMember* member = group.member(request.member_id);
    if (member == nullptr) return unknown_member(request.group_id, request.member_id);
    if (request.member_epoch < 0) return {};
    // A fenced member joins again, with the topology and without tasks.
    const TaskAssignment& current = member->current;
    const bool understood = group.topology && current.state >= StreamsMemberState::Stable &&
                            current.state <= StreamsMemberState::Unreleased;
    if (understood && accepts_epoch(current, request.member_epoch, owned)) return {};
    return {ErrorCode::FencedMemberEpoch};
}

Refusal check_owned_tasks(const OwnedTasks& owned, const TaskCounts& counts) {
    for (const auto& [task, role] : owned) {
        if (!is_task_of(counts, task)) {
            return invalid_request(
                fmt::format("The topology has no task {}_{}.", task.subtopology, task.partition));
        }
    }
    return {};
}

}  // namespace millrace::coordinator
