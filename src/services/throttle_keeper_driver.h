// src/services/throttle_keeper_driver.h: carries out what the throttle keeper finds.
//
// Once a second, while any plan has notes, at most one plan is cleared: by the controller (brokers
// that are down are no hindrance there) and with tombstones for its notes.
// Owner: services/plans/plan_leader, together with the log.
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "millrace/base/lifetime.h"
#include "millrace/env/timer.h"
#include "services/plans/plan_log.h"
#include "services/throttle_keeper.h"

namespace millrace::services {

class ThrottleKeeperDriver {
  public:
    ThrottleKeeperDriver(broker::Shard& shard, PlanLog& log);
    ThrottleKeeperDriver(const ThrottleKeeperDriver&) = delete;
    ThrottleKeeperDriver& operator=(const ThrottleKeeperDriver&) = delete;

    void on_record(std::string_view key, std::optional<std::string_view> value);
    /// The plans that this node runs. Their leases do not end.
    void set_running(std::vector<std::string> plans) { running_ = std::move(plans); }

  private:
    void arm();
    void on_timer();
    void carry_out(ThrottleKeeper::Duty duty);
    void forget_notes(const ThrottleKeeper::Duty& duty);

    broker::Shard& shard_;
    PlanLog& log_;
    ThrottleKeeper keeper_;
    std::vector<std::string> running_;
    bool busy_ = false;  // with the controller or the log
    env::Timer timer_;
    Lifetime alive_;
};

}  // namespace millrace::services
