// src/coordinator/streams_assignment.h: which member should have a task, and how it gets there.
//
// Pure functions of a group and of what its members reported (KAFKA.md 9.3 to 9.5).
#pragma once

#include <map>
#include <optional>
#include <string>

#include "coordinator/soft_state.h"
#include "coordinator/streams_group.h"

namespace millrace::coordinator {

using TaskTargets = std::map<std::string, Tasks>;  // by member

/// The `sticky` assignor: active and standby tasks, with an entry for every member.
TaskTargets assign_sticky(const StreamsGroup& group, const TaskCounts& counts,
                          const TaskReports& reports, int32_t standby_replicas);

struct WarmupPolicy {
    int32_t tasks_max = 0;  // in the whole group; 0: tasks move at once
    int64_t acceptable_lag = 0;
    Duration stall_timeout{};  // a warm-up ends if its lag does not fall for so long
};

/// Leaves a stateful task with its owner while the member that `targets` gives it to restores it.
void add_warmups(const StreamsGroup& group, const TaskCounts& counts, const TaskReports& reports,
                 const WarmupPolicy& policy, Instant now, TaskTargets& targets);
/// Notes the progress of the member's warm-up tasks. Returns whether one of them has ended.
bool track_warmups(const StreamsGroup& group, const std::string& member, const WarmupPolicy& policy,
                   Instant now, TaskReports& reports);

/// One step of a member towards its target. Nothing if it stays as it is. `owned` is nothing if
/// the heartbeat has no task lists. REQUIRES: the group has the member.
std::optional<TaskAssignment> reconcile_tasks(const StreamsGroup& group, const std::string& member,
                                              const std::optional<OwnedTasks>& owned);

}  // namespace millrace::coordinator
