// src/services/tier/tier_backups.h: writes the cluster's metadata, offsets and schemas to the
// store.
//
// The leader of partition 0 of the metadata topic writes the metadata after a change. Each group
// coordinator writes its offsets periodically, if they changed. The leader of _schemas writes its
// records after a change. Nothing is written while the cluster has no metadata topic, or the store
// may be another cluster's.
#pragma once

#include <memory>

#include "services/tier/tier_ownership.h"

namespace millrace::services {

std::unique_ptr<TierPart> make_tier_backups(TierContext& context, TierOwnership& ownership);

}  // namespace millrace::services
