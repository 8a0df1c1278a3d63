// src/plans/replica_lists.h: small operations on lists of broker ids and on directory paths.
#pragma once

#include <algorithm>
#include <string>
#include <vector>

#include "millrace/plans/cluster_view.h"

namespace millrace::plans {

inline bool has(const std::vector<int32_t>& brokers, int32_t id) {
    return std::find(brokers.begin(), brokers.end(), id) != brokers.end();
}

/// Those of `a` that are not in `b`, in the order of `a`.
inline std::vector<int32_t> without(const std::vector<int32_t>& a, const std::vector<int32_t>& b) {
    std::vector<int32_t> rest;
    for (const int32_t id : a) {
        if (!has(b, id)) rest.push_back(id);
    }
    return rest;
}

inline bool same_brokers(const std::vector<int32_t>& a, const std::vector<int32_t>& b) {
    return std::is_permutation(a.begin(), a.end(), b.begin(), b.end());
}

/// Brokers that keep their replica, but have it in no known directory. If that one has failed, they
/// copy it from the leader into the directory that the move names.
inline std::vector<int32_t> rebuilt_brokers(const PlannedMove& move) {
    std::vector<int32_t> brokers;
    if (move.from_dirs.size() != move.from.size()) return brokers;
    for (size_t slot = 0; slot < move.from.size(); ++slot) {
        if (move.from_dirs[slot] == "any" && move.wanted_dirs().contains(move.from[slot]))
            brokers.push_back(move.from[slot]);
    }
    return brokers;
}

/// Brokers that may have to copy the whole partition from its leader.
inline std::vector<int32_t> fetching_brokers(const PlannedMove& move) {
    std::vector<int32_t> brokers = move.adding();
    for (const int32_t id : rebuilt_brokers(move))
        brokers.push_back(id);
    return brokers;
}

/// The move only takes over a reassignment in progress, and keeps its target.
inline bool takes_over(const PlannedMove& move) {
    return move.replaces && move.from.size() >= move.to.size() &&
           std::equal(move.to.begin(), move.to.end(), move.from.begin());
}

/// -1: none.
inline int32_t leader_in(const ClusterView& view, const TopicPartition& partition) {
    const auto found = view.leaders.find(partition);
    return found == view.leaders.end() ? -1 : found->second;
}

/// Without surrounding spaces and trailing slashes.
inline std::string plain_path(std::string path) {
    path.erase(0, path.find_first_not_of(' '));
    while (path.size() > 1 && (path.back() == '/' || path.back() == ' '))
        path.pop_back();
    return path;
}

/// state_of() without regard to log directories.
MoveState replicas_state(const PlannedMove& move, const PlanView& view);

}  // namespace millrace::plans
