// src/admin/sampler.h: looks at this node and at the cluster's groups every ten seconds.
//
// What metrics tell as a rate or a lag comes from here, and so does the history behind the console's plots.
// Owner: AdminPages, while the node runs; on the control shard.
#pragma once

#include <functional>
#include <memory>

#include "admin/group_lag.h"
#include "admin/history.h"
#include "admin/meter_rates.h"
#include "millrace/admin/admin_pages.h"
#include "millrace/base/lifetime.h"
#include "millrace/broker/partition.h"
#include "millrace/broker/shard.h"
#include "millrace/env/timer.h"
#include "millrace/services/group_survey.h"

namespace millrace::admin {

/// Over the last step.
struct NodeRates {
    double idle = 1;  // part of the time in which no shard's thread worked
    double metadata_records = 0;  // a second
};

class Sampler {
  public:
    Sampler(broker::Shard& control, const std::function<ProcessFacts()>& process);
    ~Sampler();
    Sampler(const Sampler&) = delete;
    Sampler& operator=(const Sampler&) = delete;

    const GroupLags& lags() const { return lags_; }
    const History& history() const { return history_; }
    const NodeRates& rates() const { return rates_; }
    MeterRates& meters() { return meters_; }
    /// Somebody reads the lags: asks again when they are not fresh. Who comes often sees each move.
    void refresh_lags();

  private:
    void tick();
    void on_traffic(const broker::PartitionTraffic& total);
    void survey();

    broker::Shard& control_;
    env::Timers& timers_;  // outlive the shard
    const std::function<ProcessFacts()>& process_;
    Lifetime alive_;
    env::Timer timer_;
    uint64_t ticks_ = 0;
    Instant sampled_at_{};
    broker::PartitionTraffic traffic_;  // then
    double cpu_seconds_ = 0;
    int64_t metadata_end_ = 0;
    NodeRates rates_;
    services::GroupSurvey groups_;
    Instant surveyed_at_{};
    GroupLags lags_;
    History history_;
    MeterRates meters_;
};

}  // namespace millrace::admin
