// src/services/plans/balancer_status.h: what the balancer is doing, as JSON and as metrics.
//
// Pure. The pointers of a BalancerStatus are valid only while it is being rendered.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "millrace/balancer/balancer.h"
#include "millrace/base/ids.h"
#include "millrace/services/service.h"

namespace millrace::services {

enum class BalancerState : uint8_t {
    Off,
    Paused,
    Deciding,  // something has changed, and there is no new decision yet
    Waiting,
    Balanced,
    Advice,
    Moving,
    Blocked,  // it cannot work until somebody repairs the cluster
};

/// The plans that this process has started for one goal.
struct StartedPlans {
    int64_t count = 0;
    int64_t bytes = 0;
};

struct BalancerStatus {
    static constexpr size_t kAdvisedMovesMax = 1'000;
    static constexpr size_t kPlanSeriesMax = 10;

    NodeId self = kNoNode;
    NodeId responsible = kNoNode;
    balancer::Mode mode = balancer::Mode::Off;
    bool paused = false;
    BalancerState state = BalancerState::Off;
    balancer::Goal goal = balancer::Goal::None;
    std::string reason;
    std::optional<Duration> retry_after;
    Duration stable_for;
    std::string last_change;
    int64_t in_maintenance = 0;  // brokers

    // Only on the responsible broker.
    const balancer::Decision* decision = nullptr;  // the last one
    Duration decision_time;
    const plans::StoredPlan* plan = nullptr;  // that runs
    const char* throttle_reason = "";
    const std::map<std::string, plans::StoredPlan>* plans = nullptr;
    const std::vector<balancer::Hold>* holds = nullptr;
    int64_t bytes_today = 0;
    std::map<balancer::Goal, StartedPlans> started;
};

/// The body of a response to balancer.status or balancer.forget.
std::string balancer_status_json(const BalancerStatus& status);
void add_balancer_metrics(const BalancerStatus& status, std::vector<ServiceMetric>& out);

}  // namespace millrace::services
