// include/millrace/placement/violations.h: which replica lists are not rack-safe. Pure.
#pragma once

#include <span>

#include "millrace/placement/planner.h"

namespace millrace::placement {

struct Verdicts {
    std::optional<Refusal> refusal;
    std::vector<bool> violates;  // one for each list
};

/// Judges by the planner's rule and the brokers of `cluster`, without a search for moves. A replica
/// on a dead or unknown broker is a violation.
Verdicts find_violations(const Snapshot& cluster, const std::vector<std::string>& soft_axes,
                         std::span<const std::span<const int32_t>> lists);

}  // namespace millrace::placement
