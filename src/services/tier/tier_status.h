// src/services/tier/tier_status.h: the service call tier.status, and the gauges of uploads and
// expiry.
#pragma once

#include <memory>
#include <vector>

#include "services/tier/tier_context.h"

namespace millrace::services {

class TierContinuations;
class TierOwnership;
class TierPresence;

/// The parts that outlive the leading ones.
struct TierGuards {
    TierPresence& presence;
    const TierContinuations& continuations;
    const TierOwnership& ownership;
};

/// Adds deletions, uploads, expiry, the sweep, and the part that reports on them.
void add_leading_parts(TierContext& context, const TierGuards& guards,
                       std::vector<std::unique_ptr<TierPart>>& parts);

}  // namespace millrace::services
