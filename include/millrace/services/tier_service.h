// include/millrace/services/tier_service.h: tiered storage on one broker.
//
// The service keeps the catalogs of the node's replicas, tells each replica how far it is in the
// store, and runs uploads, expiry, reads and mounts. It is the control shard's TierPort from its
// construction to its destruction.
#pragma once

#include <memory>

#include "millrace/services/service.h"

namespace millrace::services {

/// REQUIRES: context.objects is set.
std::unique_ptr<Service> make_tier_service(const ServiceContext& context);

}  // namespace millrace::services
