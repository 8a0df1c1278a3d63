// src/services/tier/tier_switch_off.h: asks the replicas of topics whether their tiering may end.
#pragma once

#include <string>
#include <vector>

#include "millrace/broker/tier_port.h"
#include "services/tier/tier_context.h"

namespace millrace::services {

/// A broker that is down, or is Apache Kafka, does not count.
void survey_switch_off(TierContext& context, const std::vector<std::string>& topics,
                       Reply<broker::SwitchOffRefusals> reply);

}  // namespace millrace::services
