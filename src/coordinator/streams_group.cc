// src/coordinator/streams_group.cc: writes and replays the records of streams groups.
//
// Compaction keeps only the last record of each key, so replay accepts them in any order.
#include "coordinator/streams_group.h"

#include <algorithm>

#include "coordinator/group_records.h"
#include "millrace/wire/gen/streams_group_current_member_assignment_value.h"
#include "millrace/wire/gen/streams_group_target_assignment_member_value.h"
#include "millrace/wire/gen/streams_group_target_assignment_metadata_value.h"

namespace millrace::coordinator {

namespace {

using EpochValue = wire::StreamsGroupMetadataValue;
using MemberValue = wire::StreamsGroupMemberMetadataValue;
using TargetEpochValue = wire::StreamsGroupTargetAssignmentMetadataValue;
using TargetValue = wire::StreamsGroupTargetAssignmentMemberValue;
using CurrentValue = wire::StreamsGroupCurrentMemberAssignmentValue;
using TopologyValue = wire::StreamsGroupTopologyValue;

/// Replaces the member by a copy that the caller may change.
StreamsMember& edit_member(StreamsGroup& group, const std::string& id) {
    const StreamsMember* known = group.member(id);
    const auto copy = std::make_shared<StreamsMember>(known == nullptr ? StreamsMember() : *known);
    group.members.set(id, copy);
    return *copy;
}

void set_metadata(StreamsGroup& group, const std::string& id, MemberValue value) {
    StreamsMember& member = edit_member(group, id);
    if (const auto& instance = member.metadata.instance_id) {
        const std::string* holder = group.static_members.find(*instance);
        if (holder != nullptr && *holder == id) group.static_members.erase(*instance);
    }
    if (value.instance_id) group.static_members.set(*value.instance_id, id);
    member.metadata = std::move(value);
}

void set_current(StreamsGroup& group, const std::string& id, TaskAssignment next) {
    TaskAssignment& current = edit_member(group, id).current;
    for (const Tasks* tasks : {&current.assigned, &current.revoking}) {
        for (const auto& [task, role] : *tasks) {
            if (!next.assigned.contains(task)) group.holders.erase({task, id});
        }
    }
    current = std::move(next);
    for (const Tasks* tasks : {&current.assigned, &current.revoking}) {
        for (const auto& [task, role] : *tasks) {
            const std::pair key(task, id);
            const bool active = current.active_since.contains(task);
            const bool* known = group.holders.find(key);
            if (known == nullptr || *known != active) group.holders.set(key, active);
        }
    }
}

TaskAssignment assignment_in(const CurrentValue& value) {
    TaskAssignment current;
    current.epoch = value.member_epoch;
    current.previous_epoch = value.previous_member_epoch;
    current.state = static_cast<StreamsMemberState>(value.state);
    current.assigned =
        listed_tasks<Tasks>(value.active_tasks, value.standby_tasks, value.warmup_tasks);
    current.revoking = listed_tasks<Tasks>(value.active_tasks_pending_revocation,
                                           value.standby_tasks_pending_revocation,
                                           value.warmup_tasks_pending_revocation);
    for (const auto* list : {&value.active_tasks, &value.active_tasks_pending_revocation}) {
        for (const auto& entry : *list) {
            // Records of early Kafka releases have no assignment epochs.
            const auto& epochs = entry.assignment_epochs;
            const bool has_epochs = epochs && epochs->size() == entry.partitions.size();
            for (size_t i = 0; i < entry.partitions.size(); ++i) {
                current.active_since[{entry.subtopology_id, entry.partitions[i]}] =
                    has_epochs ? (*epochs)[i] : std::max(current.epoch, 0);
            }
        }
    }
    return current;
}

/// Leaves an error in `reader` if the value cannot be parsed.
void apply_value(StreamsGroup& group, int16_t type, const std::string& id, wire::Reader& reader) {
    if (type == EpochValue::kRecordType) {
        group.metadata = read_value<EpochValue>(reader);
    } else if (type == MemberValue::kRecordType) {
        set_metadata(group, id, read_value<MemberValue>(reader));
    } else if (type == TargetEpochValue::kRecordType) {
        const auto value = read_value<TargetEpochValue>(reader);
        group.target_epoch = value.assignment_epoch;
        group.target_timestamp_ms = value.assignment_timestamp;
    } else if (type == TargetValue::kRecordType) {
        const auto value = read_value<TargetValue>(reader);
        group.targets.set(id, std::make_shared<Tasks>(listed_tasks<Tasks>(
                                  value.active_tasks, value.standby_tasks, value.warmup_tasks)));
    } else if (type == CurrentValue::kRecordType) {
        set_current(group, id, assignment_in(read_value<CurrentValue>(reader)));
    } else {
        group.topology = std::make_shared<Topology>(read_value<TopologyValue>(reader));
    }
}

void apply_tombstone(StreamsGroup& group, int16_t type, const std::string& id) {
    if (type == TopologyValue::kRecordType) {
        group.topology.reset();
    } else if (type == TargetEpochValue::kRecordType) {
        group.target_epoch = -1;
        group.target_timestamp_ms = 0;
    } else if (type == TargetValue::kRecordType) {
        group.targets.erase(id);
    } else if (group.members.contains(id)) {
        TaskAssignment none;
        none.epoch = none.previous_epoch = kLeaveEpoch;
        set_current(group, id, std::move(none));
        if (type == CurrentValue::kRecordType) return;
        set_metadata(group, id, StreamsMember().metadata);
        group.members.erase(id);
    }
}

}  // namespace

StreamsMember::StreamsMember() {
    metadata.instance_id.reset();
    metadata.rack_id.reset();
    metadata.topology_epoch = -1;
}

const StreamsMember* StreamsGroup::member(const std::string& id) const {
    const auto* found = members.find(id);
    return found == nullptr ? nullptr : found->get();
}

const Tasks& StreamsGroup::target_of(const std::string& member_id) const {
    static const Tasks none;
    const auto* found = targets.find(member_id);
    return found == nullptr ? none : **found;
}

const char* StreamsGroup::state_name() const {
    if (members.empty()) return "Empty";
    if (!validated()) return "NotReady";
    if (metadata.epoch > target_epoch) return "Assigning";
    for (const auto& entry : members) {
        const TaskAssignment& current = entry.second->current;
        if (current.state != StreamsMemberState::Stable || current.epoch != target_epoch) {
            return "Reconciling";
        }
    }
    return "Stable";
}

const StreamsGroup& streams_group_or_new(const GroupState& state, const std::string& id) {
    static const StreamsGroup initial;
    const Group* known = state.find(id, GroupType::Streams);
    return known == nullptr ? initial : *known->streams;
}

bool is_streams_group_record(int16_t type) {
    return type == EpochValue::kRecordType ||
           (type >= MemberValue::kRecordType && type <= TopologyValue::kRecordType);
}

bool replay_streams_group_record(GroupState& state, int16_t type, wire::Reader& key,
                                 const std::optional<ByteView>& value) {
    const bool of_member = type == MemberValue::kRecordType || type == TargetValue::kRecordType ||
                           type == CurrentValue::kRecordType;
    const std::string id = key.string(false);
    const std::string member = of_member ? key.string(false) : std::string();
    if (!key.ok()) return false;
    if (!value && state.find(id, GroupType::Streams) == nullptr) return true;
    if (!value && type == EpochValue::kRecordType) {
        state.groups.erase(id);
        return true;
    }
    auto group = std::make_shared<StreamsGroup>(streams_group_or_new(state, id));
    if (value) {
        wire::Reader reader(*value);
        apply_value(*group, type, member, reader);
        if (!reader.ok()) return false;
    } else {
        apply_tombstone(*group, type, member);
    }
    state.put(id, Group(std::move(group)));
    return true;
}

CoordinatorRecord streams_current_record(const std::string& group, const std::string& id,
                                         const TaskAssignment& current) {
    CurrentValue value;
    value.member_epoch = current.epoch;
    value.previous_member_epoch = current.previous_epoch;
    value.state = static_cast<int8_t>(current.state);
    list_tasks(current.assigned, value.active_tasks, value.standby_tasks, value.warmup_tasks);
    list_tasks(current.revoking, value.active_tasks_pending_revocation,
               value.standby_tasks_pending_revocation, value.warmup_tasks_pending_revocation);
    for (auto* list : {&value.active_tasks, &value.active_tasks_pending_revocation}) {
        for (auto& entry : *list) {
            auto& epochs = entry.assignment_epochs.emplace();
            for (const int32_t partition : entry.partitions)
                epochs.push_back(current.active_since.at({entry.subtopology_id, partition}));
        }
    }
    return keyed_record({group, id}, value);
}

CoordinatorRecord streams_target_record(const std::string& group, const std::string& id,
                                        const Tasks& target) {
    TargetValue value;
    list_tasks(target, value.active_tasks, value.standby_tasks, value.warmup_tasks);
    return keyed_record({group, id}, value);
}

CoordinatorRecord streams_target_epoch_record(const std::string& group, int32_t epoch,
                                              int64_t timestamp_ms) {
    TargetEpochValue value;
    value.assignment_epoch = epoch;
    value.assignment_timestamp = timestamp_ms;
    return keyed_record({group}, value);
}

std::vector<CoordinatorRecord> streams_member_tombstones(const std::string& group,
                                                         const std::string& id) {
    return {keyed_tombstone(CurrentValue::kRecordType, {group, id}),
            keyed_tombstone(TargetValue::kRecordType, {group, id}),
            keyed_tombstone(MemberValue::kRecordType, {group, id})};
}

void append_streams_group_tombstones(const std::string& id, const StreamsGroup& group,
                                     std::vector<CoordinatorRecord>& records) {
    for (const auto& [member, target] : group.targets)
        records.push_back(keyed_tombstone(TargetValue::kRecordType, {id, member}));
    for (const int16_t type :
         {TargetEpochValue::kRecordType, EpochValue::kRecordType, TopologyValue::kRecordType}) {
        records.push_back(keyed_tombstone(type, {id}));
    }
}

}  // namespace millrace::coordinator
