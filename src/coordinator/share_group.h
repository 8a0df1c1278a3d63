// src/coordinator/share_group.h: the state of a share group, and its records (types 10 to 15).
#pragma once

#include <map>
#include <memory>
#include <set>
#include <string>
#include <vector>

#include "coordinator/group_state.h"
#include "millrace/wire/gen/share_group_member_metadata_value.h"

namespace millrace::coordinator {

struct ShareMember {
    wire::ShareGroupMemberMetadataValue metadata;
    int32_t epoch = 0;
    int32_t previous_epoch = -1;
    Partitions assigned;
};

/// Which partitions of the group have state in __share_group_state.
struct ShareTopics {
    Partitions initializing;
    Partitions initialized;
    std::set<Uuid> deleting;
    std::map<Uuid, std::string> names;  // of at least all the topics above
};

struct ShareGroup {
    int32_t epoch = 1;
    int64_t metadata_hash = 0;
    int32_t target_epoch = 1;
    int64_t target_timestamp_ms = 0;
    PersistentMap<std::string, std::shared_ptr<const ShareMember>> members;
    PersistentMap<std::string, PartitionsPtr> targets;
    std::shared_ptr<const ShareTopics> stored_topics;  // null without record 15

    const ShareMember* member(const std::string& id) const;
    const Partitions& target_of(const std::string& member_id) const;
    const ShareTopics& topics() const;
    std::set<std::string> subscribed_names() const;
    const char* state_name() const { return members.empty() ? "Empty" : "Stable"; }
};

/// A group at its first epoch if the state has no share group with this id.
const ShareGroup& share_group_or_new(const GroupState& state, const std::string& id);
bool has_partition(const Partitions& partitions, const Uuid& topic, int32_t partition);

/// Appends entries with `topic_id` and `partitions`.
template <class Topic>
void list_partitions(const Partitions& partitions, std::vector<Topic>& into) {
    for (const auto& [id, indexes] : partitions) {
        Topic& topic = into.emplace_back();
        topic.topic_id = id;
        topic.partitions.assign(indexes.begin(), indexes.end());
    }
}

CoordinatorRecord share_member_record(const std::string& group, const std::string& id,
                                      const ShareMember& member);
CoordinatorRecord share_current_record(const std::string& group, const std::string& id,
                                       const ShareMember& member);
CoordinatorRecord share_target_record(const std::string& group, const std::string& id,
                                      const Partitions& target);
CoordinatorRecord share_epoch_record(const std::string& group, int32_t epoch, int64_t hash);
CoordinatorRecord share_target_epoch_record(const std::string& group, int32_t epoch,
                                            int64_t timestamp_ms);
CoordinatorRecord share_topics_record(const std::string& group, const ShareTopics& topics);
/// Tombstones are in the order that Kafka's replay requires.
std::vector<CoordinatorRecord> share_member_tombstones(const std::string& group,
                                                       const std::string& id);
/// REQUIRES: the group has no members.
void append_share_group_tombstones(const std::string& id, const ShareGroup& group,
                                   std::vector<CoordinatorRecord>& records);

}  // namespace millrace::coordinator
