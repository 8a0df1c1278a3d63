// include/millrace/balancer/stability.h: how long the brokers have been as they are now.
//
// It is not stored. A broker that becomes responsible starts with a new one, and so waits longer.
#pragma once

#include <map>

#include "millrace/balancer/cluster.h"

namespace millrace::balancer {

class Stability {
  public:
    /// Call it whenever the brokers may have changed, and before each decision.
    void observe(Instant now, const std::vector<Broker>& brokers);

    /// The time since a broker joined, left, restarted, or changed its cordon or maintenance.
    Duration stable_for(Instant now) const;
    /// That event, such as "broker 3 restarted".
    const std::string& last_change() const { return last_change_; }
    /// Zero for a broker that is up. stable_for() for one that is not registered.
    Duration down_for(int32_t broker, Instant now) const;
    /// The time since a broker came up that had been down for at least `absence`.
    std::optional<Duration> since_return(Duration absence, Instant now) const;

  private:
    struct Seen {
        bool up = false;
        bool maintenance = false;
        bool cordoned = false;
        int64_t epoch = 0;
        Instant since;                       // of `up`
        std::optional<Duration> was_down{};  // before it came up
    };

    void check_invariants(Instant now) const;

    std::map<int32_t, Seen> brokers_;
    std::optional<Instant> changed_;
    std::string last_change_ = "the balancer started";
};

}  // namespace millrace::balancer
