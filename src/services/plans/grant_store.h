// src/services/plans/grant_store.h: the grants in the cluster-wide config plan.authorization.
//
// The callbacks may run inside the call, and after their owner is gone.
#pragma once

#include <optional>
#include <set>
#include <string>

#include "millrace/base/move_function.h"
#include "millrace/base/result.h"
#include "millrace/metadata/image.h"
#include "millrace/plans/plan_grant.h"
#include "millrace/services/service.h"

namespace millrace::services {

/// Empty if there is no grant, or none that this release can read.
plans::PlanGrants stored_grants(const metadata::Image& image);

/// Replaces all stored grants. Errc::Unsupported: the controller refuses it.
void store_grants(broker::Shard& shard, const plans::PlanGrants& grants,
                  MoveFunction<void(const Status&)> done);

/// Changes nothing. Errc::Unsupported: the active controller would let clients write a grant, or
/// this node's principal may not reassign partitions or throttle these topics.
void check_controller(broker::Shard& shard, const std::set<std::string>& throttled_topics,
                      MoveFunction<void(const Status&)> done);

}  // namespace millrace::services
