// src/balancer/goals.h: the searches of the goals. Each adds its moves to the layout.
#pragma once

#include "balancer/layout.h"
#include "balancer/levelling.h"
#include "balancer/waits.h"

namespace millrace::balancer {

/// Partitions with a failed replica that got no move, by cause.
struct Unrepaired {
    int64_t no_leader = 0;
    int64_t no_place = 0;
    /// Until the first of those without a place may be repaired in fewer domains.
    std::optional<Duration> domain_kept_for;
    int64_t too_few_brokers = 0;  // of those without a place
    int64_t in_users_plan = 0;
    MaybeWait resting;  // the wait that ends first
};
/// Replaces the replicas for which Layout::is_failed().
Unrepaired replace_failed(Layout& layout, const Input& input);
/// The moves of replace_failed(), with the partitions that are closest to loss first.
std::vector<plans::PlannedMove> by_urgency(const Layout& layout);
/// Whether those moves repair more than the running repair will.
bool outdoes(const Layout& layout, const RunningPlan& running);

/// Brokers that lack most of the data of their replicas, and the moves that throttle them.
struct Refill {
    Set brokers;
    std::vector<plans::PlannedMove> moves;
    int64_t bytes = 0;
};
Refill find_refill(Layout& layout, const Input& input);
std::optional<std::string> reason_to_end_refill(const Layout& layout, const RunningPlan& running);

/// Returns the number of partitions that were not separated.
int64_t separate(Layout& layout);

/// Empties directories above the high-water mark down to Layout::fill_percent().
void relieve_disks(Layout& layout);

/// The last question for which a long search found no move. It is not asked again.
struct Fruitless {
    uint64_t key = 0;
};
void even_replicas(Layout& layout, Fruitless& fruitless);
int64_t replica_spread(const Layout& layout, int64_t Node::*count);

Load bytes_load(const Layout& layout);
/// Returns what is uneven, unless that is the bytes.
std::optional<std::string> even_bytes(Layout& layout);
/// Brokers whose traffic is not measured yet are left out, and set `incomplete`.
Load leader_load(const Layout& layout, bool& incomplete);
void even_leaders(Layout& layout);

}  // namespace millrace::balancer
