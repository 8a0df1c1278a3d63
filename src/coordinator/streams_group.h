// src/coordinator/streams_group.h: the state of a streams group, and its records (17, 19 to 23).
#pragma once

#include <map>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "coordinator/group_state.h"
#include "coordinator/streams_tasks.h"
#include "coordinator/streams_topology.h"
#include "millrace/wire/gen/streams_group_member_metadata_value.h"
#include "millrace/wire/gen/streams_group_metadata_value.h"

namespace millrace::coordinator {

/// A record of a newer release may hold other values.
enum class StreamsMemberState : int8_t { Stable = 1, Unrevoked = 2, Unreleased = 3 };

/// What a member has now.
struct TaskAssignment {
    int32_t epoch = 0;
    int32_t previous_epoch = 0;
    StreamsMemberState state = StreamsMemberState::Stable;
    Tasks assigned;
    Tasks revoking;
    /// The epoch at which the member got each task that is active in one of the two maps.
    std::map<TaskId, int32_t> active_since;
    friend bool operator==(const TaskAssignment&, const TaskAssignment&) = default;
};

struct StreamsMember {
    StreamsMember();

    wire::StreamsGroupMemberMetadataValue metadata;
    TaskAssignment current;
};

struct StreamsGroup {
    StreamsGroup() { metadata.epoch = 1; }

    wire::StreamsGroupMetadataValue metadata;
    TopologyPtr topology;  // null without record 23
    int32_t target_epoch = 1;
    int64_t target_timestamp_ms = 0;
    PersistentMap<std::string, std::shared_ptr<const StreamsMember>> members;
    PersistentMap<std::string, std::shared_ptr<const Tasks>> targets;
    PersistentMap<std::string, std::string> static_members;  // instance id to member id
    /// Each task with each member that has it or must still revoke it; true if it is active there.
    /// Members do not overwrite each other's entries, so the order of replay does not matter.
    PersistentMap<std::pair<TaskId, std::string>, bool> holders;

    const StreamsMember* member(const std::string& id) const;
    const Tasks& target_of(const std::string& member_id) const;
    bool validated() const {
        return topology && topology->epoch == metadata.validated_topology_epoch;
    }
    bool subscribes_to(const std::string& topic) const {
        return !members.empty() && topology && topology->readers.contains(topic);
    }
    const char* state_name() const;
};

/// A group at its first epoch if the state has no streams group with this id.
const StreamsGroup& streams_group_or_new(const GroupState& state, const std::string& id);

// Records 17, 19 and 23 are made from their values with keyed_record().
CoordinatorRecord streams_current_record(const std::string& group, const std::string& id,
                                         const TaskAssignment& current);
CoordinatorRecord streams_target_record(const std::string& group, const std::string& id,
                                        const Tasks& target);
CoordinatorRecord streams_target_epoch_record(const std::string& group, int32_t epoch,
                                              int64_t timestamp_ms);
/// Tombstones are in the order that Kafka's replay requires.
std::vector<CoordinatorRecord> streams_member_tombstones(const std::string& group,
                                                         const std::string& id);
/// REQUIRES: the group has no members.
void append_streams_group_tombstones(const std::string& id, const StreamsGroup& group,
                                     std::vector<CoordinatorRecord>& records);

}  // namespace millrace::coordinator
