// src/coordinator/streams_warmup.cc: delays the move of a stateful task (KAFKA.md 9.5).
//
// Warm-up tasks are part of the stored target, so they survive a change of coordinator.
#include <algorithm>
#include <utility>
#include <vector>

#include "coordinator/streams_assignment.h"

namespace millrace::coordinator {

namespace {

constexpr int64_t kUnknownLag = INT64_MAX;

int64_t reported_lag(const TaskReport& report, const TaskId& task) {
    const auto offset = report.offsets.find(task);
    const auto end = report.end_offsets.find(task);
    if (offset == report.offsets.end() || end == report.end_offsets.end()) return kUnknownLag;
    if (offset->second < 0 || end->second < 0) return kUnknownLag;
    // The Java client reports the largest value for an offset that it does not know yet.
    if (offset->second == INT64_MAX || end->second == INT64_MAX) return kUnknownLag;
    return end->second - offset->second;
}

/// Whether the member has caught up, or waiting longer would not help.
bool is_warm(const TaskReport& report, const TaskId& task, const WarmupPolicy& policy,
             Instant now) {
    if (reported_lag(report, task) <= policy.acceptable_lag) return true;
    const auto warmup = report.warmups.find(task);
    return warmup != report.warmups.end() &&
           (warmup->second.lowest_lag <= policy.acceptable_lag ||
            now >= warmup->second.lowered_at + policy.stall_timeout);
}

/// The members that run a task and have not been asked to give it up.
std::map<TaskId, std::string> running_tasks(const StreamsGroup& group) {
    std::map<TaskId, std::string> owners;
    for (const auto& [id, member] : group.members) {
        if (member->current.epoch == kLeaveStaticEpoch) continue;
        for (const auto& [task, role] : group.target_of(id)) {
            if (role == TaskRole::Active && has_task(member->current.assigned, task, role))
                owners[task] = id;
        }
    }
    return owners;
}

}  // namespace

void add_warmups(const StreamsGroup& group, const TaskCounts& counts, const TaskReports& reports,
                 const WarmupPolicy& policy, Instant now, TaskTargets& targets) {
    if (policy.tasks_max == 0) return;
    const auto process_of = [&](const std::string& id) -> const std::string& {
        return group.member(id)->metadata.process_id;
    };
    const std::map<TaskId, std::string> owners = running_tasks(group);
    std::vector<std::pair<TaskId, std::string>> begun;
    std::vector<std::pair<TaskId, std::string>> waiting;
    std::map<TaskId, std::vector<std::string>> standbys;
    for (const auto& [id, target] : targets) {
        const auto report = reports.find(id);
        for (const auto& [task, role] : target) {
            if (role == TaskRole::Standby) standbys[task].push_back(id);
            if (role != TaskRole::Active || !counts.at(task.subtopology).stateful) continue;
            const auto owner = owners.find(task);
            if (owner == owners.end() || process_of(owner->second) == process_of(id)) continue;
            if (report != reports.end() && is_warm(report->second, task, policy, now)) continue;
            if (has_task(group.target_of(id), task, TaskRole::Warmup)) {
                begun.emplace_back(task, id);
            } else if (report != reports.end() || reports.contains(owner->second)) {
                waiting.emplace_back(task, id);
            }
        }
    }
    int32_t warmups = 0;
    for (const auto* moves : {&begun, &waiting}) {
        for (const auto& [task, id] : *moves) {
            const std::string& owner = owners.at(task);
            bool lost_standby = false;
            for (const std::string& standby : standbys[task]) {
                if (process_of(standby) == process_of(owner))
                    lost_standby = targets[standby].erase(task) > 0;
            }
            targets[owner][task] = TaskRole::Active;
            // A move beyond the limit is considered again when a warm-up ends.
            if (warmups++ < policy.tasks_max) {
                targets[id][task] = TaskRole::Warmup;
            } else if (lost_standby) {
                targets[id][task] = TaskRole::Standby;
            } else {
                targets[id].erase(task);
            }
        }
    }
}

bool track_warmups(const StreamsGroup& group, const std::string& member, const WarmupPolicy& policy,
                   Instant now, TaskReports& reports) {
    const Tasks& target = group.target_of(member);
    if (const auto report = reports.find(member); report != reports.end()) {
        std::erase_if(report->second.warmups, [&](const auto& entry) {
            return !has_task(target, entry.first, TaskRole::Warmup);
        });
    }
    bool ended = false;
    for (const auto& [task, role] : target) {
        if (role != TaskRole::Warmup) continue;
        TaskReport& report = reports[member];
        const TaskReport::Warmup latest{reported_lag(report, task), now};
        TaskReport::Warmup& best = report.warmups.try_emplace(task, latest).first->second;
        if (latest.lowest_lag < best.lowest_lag) best = latest;
        ended = ended || policy.tasks_max == 0 || is_warm(report, task, policy, now);
    }
    return ended;
}

}  // namespace millrace::coordinator
