// src/balancer/stability.cc: compares the brokers with those seen last.
#include "millrace/balancer/stability.h"

#include <fmt/core.h>

#include "millrace/base/assert.h"

namespace millrace::balancer {

void Stability::observe(Instant now, const std::vector<Broker>& brokers) {
    const bool first = !changed_;
    if (first) changed_ = now;
    const auto note = [&](int32_t id, const char* event) {
        if (first) return;
        changed_ = now;
        last_change_ = fmt::format("broker {} {}", id, event);
    };
    std::map<int32_t, Seen> next;
    for (const Broker& broker : brokers) {
        Seen& seen = next[broker.id];
        seen = {broker.up, broker.maintenance, broker.cordoned_on_purpose(), broker.epoch, now};
        const auto found = brokers_.find(broker.id);
        if (found == brokers_.end()) {
            note(broker.id, "joined");
            continue;
        }
        const Seen& before = found->second;
        if (before.up == seen.up) seen.since = before.since;
        if (seen.up) seen.was_down = before.up ? before.was_down : now - before.since;
        if (before.up != seen.up) {
            note(broker.id, seen.up ? "came up" : "went down");
        } else if (before.epoch != seen.epoch) {
            // A broker that restarts and never comes up must not delay its own replacement.
            if (seen.up) note(broker.id, "restarted");
        } else if (before.maintenance != seen.maintenance) {
            note(broker.id, seen.maintenance ? "began maintenance" : "ended maintenance");
        } else if (before.cordoned != seen.cordoned) {
            note(broker.id, seen.cordoned ? "was cordoned" : "was uncordoned");
        }
        // The time in maintenance is planned, and does not count as down.
        if (before.maintenance) seen.since = now;
    }
    for (const auto& [id, seen] : brokers_) {
        if (!next.contains(id)) note(id, "was unregistered");
    }
    brokers_ = std::move(next);
    check_invariants(now);
}

void Stability::check_invariants(Instant now) const {
    MILLRACE_ASSERT(changed_ && *changed_ <= now, "the last change lies in the past");
    for (const auto& [id, seen] : brokers_)
        MILLRACE_ASSERT(seen.up || !seen.was_down, "only a broker that is up has returned");
}

Duration Stability::stable_for(Instant now) const { return now - changed_.value_or(now); }

Duration Stability::down_for(int32_t broker, Instant now) const {
    const auto found = brokers_.find(broker);
    if (found == brokers_.end()) return stable_for(now);
    return found->second.up ? Duration{} : now - found->second.since;
}

std::optional<Duration> Stability::since_return(Duration absence, Instant now) const {
    std::optional<Duration> least;
    for (const auto& [id, seen] : brokers_) {
        if (seen.was_down && *seen.was_down >= absence)
            least = std::min(now - seen.since, least.value_or(now - seen.since));
    }
    return least;
}

}  // namespace millrace::balancer
