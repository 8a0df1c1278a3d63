// include/millrace/balancer/goal.h: what a plan of the balancer is for.
#pragma once

#include <cstdint>
#include <string_view>

namespace millrace::balancer {

enum class Goal : uint8_t {
    None,
    Repair,      // replace the replicas of lost brokers, and of failed or full log directories
    Separation,  // put replicas into separate domains
    Disk,        // bring log directories below the high-water mark
    Leaders,     // even out leader traffic; copies nothing
    Replicas,    // even out the number of replicas
    Bytes,       // even out the bytes
};

/// "repair", "separation", "disk", "leaders", "replicas", "bytes"; "none".
const char* goal_name(Goal goal);
/// The reason of a plan starts with the name of its goal and a colon.
Goal goal_of(std::string_view reason);
/// Quiet hours, excluded topics and the daily limit apply to these goals.
inline bool evens_out(Goal goal) { return goal >= Goal::Disk; }

}  // namespace millrace::balancer
