// src/coordinator/streams_assignor.cc: the `sticky` assignor of streams groups (KAFKA.md 9.3).
#include <algorithm>
#include <set>
#include <tuple>
#include <utility>
#include <vector>

#include "coordinator/streams_assignment.h"

namespace millrace::coordinator {

namespace {

/// An even share, rounded up, of the tasks that the members below it have or will get.
struct Quota {
    size_t tasks = 0;
    size_t members = 0;

    size_t limit() const { return members == 0 ? 0 : (tasks + members - 1) / members; }
    void on_member_grew(size_t count) {
        if (count != limit()) return;
        tasks -= count;
        --members;
    }
};

/// Members and processes are named by their indexes, which also break ties.
class StickyAssignor {
  public:
    StickyAssignor(const StreamsGroup& group, const TaskCounts& counts, const TaskReports& reports,
                   size_t standby_replicas) {
        for (const auto& [subtopology, of] : counts) {
            for (int32_t partition = 0; partition < of.count; ++partition)
                tasks_[{subtopology, partition}].stateful = of.stateful;
        }
        std::map<std::string, size_t> process_indexes;
        for (const auto& [id, member] : group.members) {
            const size_t process =
                process_indexes.try_emplace(member->metadata.process_id, processes_.size())
                    .first->second;
            processes_.resize(process_indexes.size());
            processes_[process].members.emplace(0, members_.size());
            by_load_.emplace(0.0, process);
            note_previous(members_.size(), group.target_of(id));
            if (const auto report = reports.find(id); report != reports.end()) {
                note_offsets(members_.size(), report->second.offsets);
            }
            members_.push_back({process, &targets_[id]});
        }
        copies_ = std::min(standby_replicas + 1, processes_.size());
        active_quota_ = total_quota_ = {tasks_.size(), members_.size()};
        for (Entry& entry : tasks_) {
            if (entry.second.stateful) total_quota_.tasks += standby_replicas;
            by_partition_.push_back(&entry);
        }
        std::ranges::sort(by_partition_, {}, [](const Entry* entry) {
            return std::tie(entry->first.partition, entry->first.subtopology);
        });
    }

    TaskTargets run() {
        assign_active();
        assign_standby();
        return std::move(targets_);
    }

  private:
    /// State that a member has of a task that it does not run.
    struct Replica {
        bool standby = false;
        int64_t offset = -1;
    };
    struct Task {
        bool stateful = false;
        std::optional<size_t> previous_owner;
        std::map<size_t, Replica> replicas;  // by member
        std::set<size_t> processes;          // that have it in the new target
    };
    using Entry = std::pair<const TaskId, Task>;
    struct Member {
        size_t process;
        Tasks* target;
    };
    struct Process {
        size_t tasks = 0;
        std::set<std::pair<size_t, size_t>> members;  // number of tasks, member
        double load() const {
            return static_cast<double>(tasks) / static_cast<double>(members.size());
        }
    };

    void note_previous(size_t member, const Tasks& previous) {
        for (const auto& [id, role] : previous) {
            const auto found = tasks_.find(id);
            if (found == tasks_.end()) continue;
            Task& task = found->second;
            // A member that warms a task up is the owner that the last run chose.
            if (role == TaskRole::Warmup || (role == TaskRole::Active && !task.previous_owner)) {
                task.previous_owner = member;
            }
            task.replicas[member].standby = true;
        }
    }
    void note_offsets(size_t member, const TaskOffsets& offsets) {
        for (const auto& [id, offset] : offsets) {
            const auto found = tasks_.find(id);
            if (found != tasks_.end())
                found->second.replicas[member].offset = std::max<int64_t>(offset, 0);
        }
    }

    bool may_take(size_t member, const Task& task, const Quota& quota) const {
        return members_[member].target->size() < quota.limit() &&
               !task.processes.contains(members_[member].process);
    }
    std::optional<size_t> previous_owner(const Task& task, const Quota& quota) const {
        if (!task.previous_owner || !may_take(*task.previous_owner, task, quota))
            return std::nullopt;
        return task.previous_owner;
    }
    std::optional<size_t> best_replica(const Task& task, const Quota& quota) const {
        const auto rank = [&](size_t index) {
            const Replica& replica = task.replicas.at(index);
            const Member& member = members_[index];
            return std::tuple(!replica.standby, -replica.offset, processes_[member.process].load(),
                              member.target->size());
        };
        std::optional<size_t> best;
        for (const auto& [member, replica] : task.replicas) {
            if (may_take(member, task, quota) && (!best || rank(member) < rank(*best)))
                best = member;
        }
        return best;
    }
    /// REQUIRES: some process lacks the task.
    size_t least_loaded(const Task& task) const {
        auto next = by_load_.begin();
        while (task.processes.contains(next->second))
            ++next;
        return processes_[next->second].members.begin()->second;
    }

    void give(Entry& entry, size_t index, TaskRole role) {
        const Member& member = members_[index];
        Process& process = processes_[member.process];
        by_load_.erase({process.load(), member.process});
        process.members.erase({member.target->size(), index});
        member.target->emplace(entry.first, role);
        entry.second.processes.insert(member.process);
        ++process.tasks;
        process.members.emplace(member.target->size(), index);
        by_load_.emplace(process.load(), member.process);
        if (role == TaskRole::Active) active_quota_.on_member_grew(member.target->size());
        total_quota_.on_member_grew(member.target->size());
    }

    void assign_active() {
        for (Entry* entry : by_partition_) {
            if (const auto member = previous_owner(entry->second, active_quota_)) {
                give(*entry, *member, TaskRole::Active);
            }
        }
        for (Entry* entry : by_partition_) {
            if (!entry->second.processes.empty()) continue;
            if (const auto member = best_replica(entry->second, active_quota_)) {
                give(*entry, *member, TaskRole::Active);
            }
        }
        for (Entry& entry : tasks_) {
            if (!entry.second.processes.empty()) continue;
            give(entry, least_loaded(entry.second), TaskRole::Active);
        }
    }

    bool lacks_standby(const Task& task) const {
        return task.stateful && task.processes.size() < copies_;
    }
    void assign_standby() {
        for (auto it = by_partition_.rbegin(); it != by_partition_.rend(); ++it) {
            const Task& task = (*it)->second;
            while (lacks_standby(task)) {
                auto member = previous_owner(task, total_quota_);
                if (!member) member = best_replica(task, total_quota_);
                if (!member) break;
                give(**it, *member, TaskRole::Standby);
            }
        }
        for (auto it = tasks_.rbegin(); it != tasks_.rend(); ++it) {
            while (lacks_standby(it->second))
                give(*it, least_loaded(it->second), TaskRole::Standby);
        }
    }

    TaskTargets targets_;
    std::map<TaskId, Task> tasks_;
    std::vector<Entry*> by_partition_;
    std::vector<Member> members_;
    std::vector<Process> processes_;
    std::set<std::pair<double, size_t>> by_load_;  // of processes
    size_t copies_ = 1;                            // of a stateful task, the active one included
    Quota active_quota_;
    Quota total_quota_;
};

}  // namespace

TaskTargets assign_sticky(const StreamsGroup& group, const TaskCounts& counts,
                          const TaskReports& reports, int32_t standby_replicas) {
    if (group.members.empty()) return {};
    return StickyAssignor(group, counts, reports, static_cast<size_t>(standby_replicas)).run();
}

}  // namespace millrace::coordinator
