// src/balancer/waits.h: the conditions under which no plan starts.
#pragma once

#include "balancer/layout.h"

namespace millrace::balancer {

struct Wait {
    std::string reason;
    std::optional<Duration> left;  // if it ends by itself
};
using MaybeWait = std::optional<Wait>;

/// The reason of a repair has these words if it moves replicas of running brokers.
inline constexpr std::string_view kDirectoryWords = "a log directory of";
/// The reason of a refill has these words too.
inline constexpr std::string_view kRefillWords = "throttle the copies of";

/// Brokers that are down and have replicas.
Set absent_brokers(const Layout& layout);
/// "broker 3", "brokers 3, 4 and 7 more".
std::string brokers_text(const Layout& layout, const Set& brokers);
std::string time_text(Duration duration);
std::string size_text(int64_t bytes);
/// "1 partition", "2 partitions".
std::string count_text(int64_t count, const char* noun);

/// It stops every goal.
MaybeWait wait_for_maintenance(const Input& input);
/// Until a repair gives up the domain of an absent broker. Not positive once it does.
Duration time_to_give_up(const Input& input, int32_t broker);
Wait wait_for_domain(const std::string& event, Duration left);
/// A whole domain or a large part of the cluster is down. `absent` has only registered brokers.
MaybeWait wait_for_outage(const Input& input, const Layout& layout, const Set& absent);
/// A user has stopped the repair of this broker.
MaybeWait wait_for_objection(const Input& input, int32_t broker);
/// Nothing if the absent broker is lost.
MaybeWait wait_for_return(const Input& input, int32_t broker);
/// Before a repair of faults that have lasted from `shortest` to `longest`.
MaybeWait wait_before_repair(const Input& input, Duration shortest, Duration longest);
/// Before a repair that replaces only unregistered brokers.
MaybeWait wait_before_replacing_unregistered(const Input& input);
MaybeWait wait_before_refill(const Input& input);
/// A plan has given up this partition a short time ago.
MaybeWait wait_after_setback(const Input& input, const Part& part, Goal goal);
/// A user has stopped the repair of this partition's disk.
MaybeWait wait_for_objection(const Input& input, const Part& part);
MaybeWait wait_until(Duration elapsed, Duration needed, const std::string& event);
/// The cluster changed a short time ago, a user objected, or it is the wrong time of day.
MaybeWait wait_before(const Input& input, Goal goal);
/// The directories that the last disk plan emptied may still look full.
MaybeWait wait_for_deletion(const Input& input);

}  // namespace millrace::balancer
