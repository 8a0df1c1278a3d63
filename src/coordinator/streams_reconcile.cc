// src/coordinator/streams_reconcile.cc: moves a member towards its target (KAFKA.md 9.4).
#include <algorithm>

#include "coordinator/streams_assignment.h"

namespace millrace::coordinator {

namespace {

bool may_still_own(const std::optional<OwnedTasks>& owned, const Tasks& tasks) {
    return std::ranges::any_of(tasks,
                               [&](const auto& entry) { return !owned || owned->contains(entry); });
}

/// An active task has one owner in the group. A process has one state directory for a task, so
/// only one of its members may have the task, in whatever role.
bool is_free(const StreamsGroup& group, const std::string& member, const TaskId& task,
             TaskRole role) {
    const std::string& process = group.member(member)->metadata.process_id;
    for (auto it = group.holders.lower_bound(std::pair(task, std::string()));
         it != group.holders.end(); ++it) {
        const auto& [key, active] = *it;
        if (key.first != task) break;
        if (key.second == member) continue;
        if (active && role == TaskRole::Active) return false;
        if (group.member(key.second)->metadata.process_id == process) return false;
    }
    return true;
}

/// Divides what the member has into what it keeps and what it must revoke. A task whose role
/// changes stays with the member, so that its state stores stay open.
TaskAssignment keep_or_revoke(const StreamsGroup& group, const std::string& member) {
    const Tasks& target = group.target_of(member);
    TaskAssignment next;
    for (const auto& [task, role] : group.member(member)->current.assigned) {
        const auto wanted = target.find(task);
        if (wanted == target.end()) {
            next.revoking[task] = role;
        } else if (wanted->second == role || wanted->second == TaskRole::Active) {
            next.assigned[task] = role;
        } else {
            const bool converts = is_free(group, member, task, wanted->second);
            if (converts) next.assigned[task] = wanted->second;
            if (!converts || role == TaskRole::Active) next.revoking[task] = role;
        }
    }
    return next;
}

}  // namespace

std::optional<TaskAssignment> reconcile_tasks(const StreamsGroup& group, const std::string& member,
                                              const std::optional<OwnedTasks>& owned) {
    const TaskAssignment& current = group.member(member)->current;
    if (current.state == StreamsMemberState::Stable && current.epoch == group.target_epoch) {
        return std::nullopt;
    }
    if (may_still_own(owned, current.revoking)) return std::nullopt;

    TaskAssignment next = keep_or_revoke(group, member);
    next.previous_epoch = current.epoch;
    if (may_still_own(owned, next.revoking)) {
        next.state = StreamsMemberState::Unrevoked;
        const bool again = current.state == StreamsMemberState::Unrevoked;
        next.epoch =
            again ? std::min(next_epoch(current.epoch), group.target_epoch) : current.epoch;
    } else {
        next.revoking.clear();
        next.epoch = group.target_epoch;
        for (const auto& [task, role] : group.target_of(member)) {
            if (has_task(next.assigned, task, role)) continue;
            if (is_free(group, member, task, role)) {
                next.assigned[task] = role;
            } else {
                next.state = StreamsMemberState::Unreleased;
            }
        }
    }
    for (const Tasks* tasks : {&next.assigned, &next.revoking}) {
        for (const auto& [task, role] : *tasks) {
            if (role != TaskRole::Active) continue;
            const bool had = has_task(current.assigned, task, role);
            next.active_since[task] = had ? current.active_since.at(task) : group.target_epoch;
        }
    }
    if (next == current) return std::nullopt;
    return next;
}

}  // namespace millrace::coordinator
