// src/coordinator/streams_tasks.h: the tasks of a streams group, and their lists in messages.
#pragma once

#include <compare>
#include <cstdint>
#include <map>
#include <set>
#include <string>
#include <utility>
#include <vector>

namespace millrace::coordinator {

/// Of one topology, and of each list in a heartbeat.
inline constexpr size_t kTasksMax = 50'000;
inline constexpr size_t kSubtopologyIdBytesMax = 255;

struct TaskId {
    std::string subtopology;
    int32_t partition = 0;
    friend auto operator<=>(const TaskId&, const TaskId&) = default;
};

enum class TaskRole : uint8_t { Active, Standby, Warmup };

/// A member has a task in at most one role.
using Tasks = std::map<TaskId, TaskRole>;
/// What a member reports, which may be one task in several roles.
using OwnedTasks = std::set<std::pair<TaskId, TaskRole>>;
/// The sum of the offsets of each task's changelog partitions.
using TaskOffsets = std::map<TaskId, int64_t>;

inline bool has_task(const Tasks& tasks, const TaskId& task, TaskRole role) {
    const auto found = tasks.find(task);
    return found != tasks.end() && found->second == role;
}

/// `Entry` is the TaskIds struct of any message.
template <class Entry>
void list_tasks(const Tasks& tasks, std::vector<Entry>& active, std::vector<Entry>& standby,
                std::vector<Entry>& warmup) {
    for (const auto& [task, role] : tasks) {
        auto& list = role == TaskRole::Active    ? active
                     : role == TaskRole::Standby ? standby
                                                 : warmup;
        if (list.empty() || list.back().subtopology_id != task.subtopology) {
            list.emplace_back().subtopology_id = task.subtopology;
        }
        list.back().partitions.push_back(task.partition);
    }
}

/// The reverse. `Into` is Tasks or OwnedTasks.
template <class Into, class Entry>
Into listed_tasks(const std::vector<Entry>& active, const std::vector<Entry>& standby,
                  const std::vector<Entry>& warmup) {
    Into tasks;
    const auto add = [&](const std::vector<Entry>& list, TaskRole role) {
        for (const Entry& entry : list) {
            for (const int32_t partition : entry.partitions)
                tasks.emplace(TaskId{entry.subtopology_id, partition}, role);
        }
    };
    add(active, TaskRole::Active);
    add(standby, TaskRole::Standby);
    add(warmup, TaskRole::Warmup);
    return tasks;
}

}  // namespace millrace::coordinator
