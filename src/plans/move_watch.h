// src/plans/move_watch.h: why a move cannot go on, or does not.
#pragma once

#include "plans/dir_watch.h"
#include "plans/replica_reports.h"

namespace millrace::plans {

/// What a move waits for, and for how long, before it is skipped.
struct Obstacle {
    std::string reason;
    Duration patience;
    int32_t broker = -1;  // if it is a broker that is down
};

struct Surroundings {
    const StoredPlan& plan;  // its origin, throttle and absent brokers
    const ClusterView& view;
    const DirWatch& dirs;
    const ReplicaReports& reports;
};

/// The brokers that must join the ISR before the controller completes the move.
std::vector<int32_t> awaited_brokers(const PlannedMove& move, const ClusterView& view);
/// Adds the replicas whose log directories explain the obstacles and the progress of the move.
void add_watched(const PlannedMove& move, const ClusterView& view,
                 std::set<PartitionReplica>& watched);

/// The obstacle of a reassignment that has not ended.
std::optional<Obstacle> reassignment_obstacle(const PlannedMove& move, bool in_progress,
                                              const Surroundings& around);
/// The obstacle of a move to a log directory of this broker.
std::optional<Obstacle> directory_obstacle(int32_t broker, const std::string& path,
                                           const Surroundings& around);

}  // namespace millrace::plans
