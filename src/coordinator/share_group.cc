// src/coordinator/share_group.cc: writes and replays the records of share groups.
//
// Compaction keeps only the last record of each key, so replay accepts them in any order.
#include "coordinator/share_group.h"

#include <utility>

#include "coordinator/group_records.h"
#include "millrace/wire/gen/share_group_current_member_assignment_value.h"
#include "millrace/wire/gen/share_group_metadata_value.h"
#include "millrace/wire/gen/share_group_state_partition_metadata_value.h"
#include "millrace/wire/gen/share_group_target_assignment_member_value.h"
#include "millrace/wire/gen/share_group_target_assignment_metadata_value.h"

namespace millrace::coordinator {

namespace {

using MemberValue = wire::ShareGroupMemberMetadataValue;
using EpochValue = wire::ShareGroupMetadataValue;
using TargetEpochValue = wire::ShareGroupTargetAssignmentMetadataValue;
using TargetValue = wire::ShareGroupTargetAssignmentMemberValue;
using CurrentValue = wire::ShareGroupCurrentMemberAssignmentValue;
using TopicsValue = wire::ShareGroupStatePartitionMetadataValue;

template <class Topic>
Partitions listed_partitions(const std::vector<Topic>& topics) {
    Partitions result;
    for (const Topic& topic : topics) {
        if (topic.partitions.empty()) continue;
        result[topic.topic_id].insert(topic.partitions.begin(), topic.partitions.end());
    }
    return result;
}

/// Replaces the member by a copy that the caller may change.
ShareMember& edit_member(ShareGroup& group, const std::string& id) {
    const ShareMember* known = group.member(id);
    const auto copy = std::make_shared<ShareMember>(known == nullptr ? ShareMember() : *known);
    group.members.set(id, copy);
    return *copy;
}

ShareTopics topics_in(const TopicsValue& value) {
    ShareTopics topics;
    topics.initializing = listed_partitions(value.initializing_topics);
    topics.initialized = listed_partitions(value.initialized_topics);
    for (const auto* list : {&value.initializing_topics, &value.initialized_topics}) {
        for (const auto& topic : *list)
            topics.names[topic.topic_id] = topic.topic_name;
    }
    for (const auto& topic : value.deleting_topics) {
        topics.deleting.insert(topic.topic_id);
        topics.names[topic.topic_id] = topic.topic_name;
    }
    return topics;
}

/// Leaves an error in `reader` if the value cannot be parsed.
void apply_value(ShareGroup& group, int16_t type, const std::string& id, wire::Reader& reader) {
    if (type == MemberValue::kRecordType) {
        edit_member(group, id).metadata = read_value<MemberValue>(reader);
    } else if (type == EpochValue::kRecordType) {
        const auto value = read_value<EpochValue>(reader);
        group.epoch = value.epoch;
        group.metadata_hash = value.metadata_hash;
    } else if (type == TargetEpochValue::kRecordType) {
        const auto value = read_value<TargetEpochValue>(reader);
        group.target_epoch = value.assignment_epoch;
        group.target_timestamp_ms = value.assignment_timestamp;
    } else if (type == TargetValue::kRecordType) {
        const auto value = read_value<TargetValue>(reader);
        group.targets.set(id,
                          std::make_shared<Partitions>(listed_partitions(value.topic_partitions)));
    } else if (type == CurrentValue::kRecordType) {
        const auto value = read_value<CurrentValue>(reader);
        ShareMember& member = edit_member(group, id);
        member.epoch = value.member_epoch;
        member.previous_epoch = value.previous_member_epoch;
        member.assigned = listed_partitions(value.assigned_partitions);
    } else {
        group.stored_topics =
            std::make_shared<ShareTopics>(topics_in(read_value<TopicsValue>(reader)));
    }
}

void apply_tombstone(ShareGroup& group, int16_t type, const std::string& id) {
    if (type == MemberValue::kRecordType) {
        group.members.erase(id);
    } else if (type == TargetEpochValue::kRecordType) {
        group.target_epoch = -1;
        group.target_timestamp_ms = 0;
    } else if (type == TargetValue::kRecordType) {
        group.targets.erase(id);
    } else if (type == TopicsValue::kRecordType) {
        group.stored_topics.reset();
    } else if (group.members.contains(id)) {
        ShareMember& member = edit_member(group, id);
        member.epoch = member.previous_epoch = kLeaveEpoch;
        member.assigned.clear();
    }
}

}  // namespace

const ShareMember* ShareGroup::member(const std::string& id) const {
    const auto* found = members.find(id);
    return found == nullptr ? nullptr : found->get();
}

const Partitions& ShareGroup::target_of(const std::string& member_id) const {
    static const Partitions none;
    const PartitionsPtr* found = targets.find(member_id);
    return found == nullptr ? none : **found;
}

const ShareTopics& ShareGroup::topics() const {
    static const ShareTopics none;
    return stored_topics ? *stored_topics : none;
}

std::set<std::string> ShareGroup::subscribed_names() const {
    std::set<std::string> names;
    for (const auto& entry : members) {
        const auto& own = entry.second->metadata.subscribed_topic_names;
        names.insert(own.begin(), own.end());
    }
    return names;
}

const ShareGroup& share_group_or_new(const GroupState& state, const std::string& id) {
    static const ShareGroup initial;
    const Group* known = state.find(id, GroupType::Share);
    return known == nullptr ? initial : *known->share;
}

bool has_partition(const Partitions& partitions, const Uuid& topic, int32_t partition) {
    const auto found = partitions.find(topic);
    return found != partitions.end() && found->second.contains(partition);
}

bool is_share_group_record(int16_t type) {
    return type >= MemberValue::kRecordType && type <= TopicsValue::kRecordType;
}

bool replay_share_group_record(GroupState& state, int16_t type, wire::Reader& key,
                               const std::optional<ByteView>& value) {
    const bool of_member = type == MemberValue::kRecordType || type == TargetValue::kRecordType ||
                           type == CurrentValue::kRecordType;
    const std::string id = key.string(false);
    const std::string member = of_member ? key.string(false) : std::string();
    if (!key.ok()) return false;
    if (!value && state.find(id, GroupType::Share) == nullptr) return true;
    if (!value && type == EpochValue::kRecordType) {
        state.groups.erase(id);
        return true;
    }
    auto group = std::make_shared<ShareGroup>(share_group_or_new(state, id));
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

CoordinatorRecord share_member_record(const std::string& group, const std::string& id,
                                      const ShareMember& member) {
    return keyed_record({group, id}, member.metadata);
}

CoordinatorRecord share_current_record(const std::string& group, const std::string& id,
                                       const ShareMember& member) {
    CurrentValue value;
    value.member_epoch = member.epoch;
    value.previous_member_epoch = member.previous_epoch;
    list_partitions(member.assigned, value.assigned_partitions);
    return keyed_record({group, id}, value);
}

CoordinatorRecord share_target_record(const std::string& group, const std::string& id,
                                      const Partitions& target) {
    TargetValue value;
    list_partitions(target, value.topic_partitions);
    return keyed_record({group, id}, value);
}

CoordinatorRecord share_epoch_record(const std::string& group, int32_t epoch, int64_t hash) {
    EpochValue value;
    value.epoch = epoch;
    value.metadata_hash = hash;
    return keyed_record({group}, value);
}

CoordinatorRecord share_target_epoch_record(const std::string& group, int32_t epoch,
                                            int64_t timestamp_ms) {
    TargetEpochValue value;
    value.assignment_epoch = epoch;
    value.assignment_timestamp = timestamp_ms;
    return keyed_record({group}, value);
}

CoordinatorRecord share_topics_record(const std::string& group, const ShareTopics& topics) {
    TopicsValue value;
    list_partitions(topics.initializing, value.initializing_topics);
    list_partitions(topics.initialized, value.initialized_topics);
    for (auto* list : {&value.initializing_topics, &value.initialized_topics}) {
        for (auto& topic : *list)
            topic.topic_name = topics.names.at(topic.topic_id);
    }
    for (const Uuid& id : topics.deleting) {
        auto& topic = value.deleting_topics.emplace_back();
        topic.topic_id = id;
        topic.topic_name = topics.names.at(id);
    }
    return keyed_record({group}, value);
}

std::vector<CoordinatorRecord> share_member_tombstones(const std::string& group,
                                                       const std::string& id) {
    return {keyed_tombstone(CurrentValue::kRecordType, {group, id}),
            keyed_tombstone(TargetValue::kRecordType, {group, id}),
            keyed_tombstone(MemberValue::kRecordType, {group, id})};
}

void append_share_group_tombstones(const std::string& id, const ShareGroup& group,
                                   std::vector<CoordinatorRecord>& records) {
    for (const auto& [member, target] : group.targets)
        records.push_back(keyed_tombstone(TargetValue::kRecordType, {id, member}));
    for (const int16_t type :
         {TargetEpochValue::kRecordType, TopicsValue::kRecordType, EpochValue::kRecordType}) {
        records.push_back(keyed_tombstone(type, {id}));
    }
}

}  // namespace millrace::coordinator
