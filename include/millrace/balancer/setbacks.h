// include/millrace/balancer/setbacks.h: the partitions that the balancer's last plans gave up.
//
// Each of them rests before its next attempt, so that the other partitions need not wait.
#pragma once

#include <map>

#include "millrace/base/time.h"
#include "millrace/plans/plan_state.h"

namespace millrace::balancer {

struct Setback {
    int64_t count = 0;
    int64_t last_ms = 0;
    std::set<int32_t> targets;  // of the attempts
    std::string reason;         // of the last one
};

struct Setbacks {
    /// Older plans do not count.
    static constexpr int64_t kKeptMs = 86'400'000;

    std::map<plans::TopicPartition, Setback> partitions;
    /// The last plan that failed names all its skipped partitions, and had no other fault.
    bool explain_last_failure = false;

    /// Only plans that ended after `after_ms` count.
    static Setbacks of(const std::map<std::string, plans::StoredPlan>& plans, int64_t after_ms,
                       WallMs now);
};

}  // namespace millrace::balancer
