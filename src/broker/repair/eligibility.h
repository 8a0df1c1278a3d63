// src/broker/repair/eligibility.h: keeps a replica that lacks records from being elected.
#pragma once

#include <optional>

#include "millrace/metadata/log_end_report.h"
#include "millrace/storage/log_damage.h"

namespace millrace::broker {

metadata::LogEnd end_of(const storage::Log& log);

/// Whether the replica reports its directory as lost, so that any controller elects another one. It
/// still fetches, and may be in the ISR.
bool gives_way(const storage::LogDamage& damage, const metadata::ClusterImage& cluster,
               const metadata::PartitionImage& state, NodeId self);

/// Before the replica takes its role: forgets a lost end that the controller knows of, and keeps a
/// leader from using lost offsets again. `followed_in`: the epoch of its leader so far, if any.
Status settle_lost_end(storage::Log& log, const metadata::PartitionImage& state, NodeId self,
                       std::optional<LeaderEpoch> followed_in, WallMs now);

/// Also before it takes its role: decides on a log start offset that only its checkpoint has.
Status settle_log_start(storage::Log& log, const metadata::PartitionImage& state, NodeId self,
                        WallMs now);

}  // namespace millrace::broker
