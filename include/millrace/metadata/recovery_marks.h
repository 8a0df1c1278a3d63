// include/millrace/metadata/recovery_marks.h: what `millrace quorum recover` leaves in the
// metadata.
#pragma once

#include "millrace/metadata/image.h"

namespace millrace::metadata {

/// The lost controllers may have gone on after the source's last record. The new history skips so
/// many epochs of the quorum and of each partition.
inline constexpr int32_t kRecoveryEpochGap = 1'000'000;
/// And so many producer ids and metadata offsets. A broker's epoch is an offset.
inline constexpr int64_t kRecoveryIdGap = 1'000'000'000;
/// A recovery begins at most so many gaps above the one before, even if that left its nodes out.
inline constexpr int32_t kRecoveryStepsApart = 3;

/// A cluster-wide config. A topic that the metadata lacks may be lost, and not deleted.
inline constexpr const char* kKeepUnknownTopicsKey = "remote.log.keep.deleted.topics";

/// A multiple of the gap, which marks the partition until its next election.
inline LeaderEpoch recovered_epoch(LeaderEpoch last, int32_t steps) {
    return LeaderEpoch(((last.value / kRecoveryEpochGap) + (2 * steps)) * kRecoveryEpochGap);
}

/// The recovery has emptied the ISR only to have the logs compared. That is no reason for an
/// automatic unclean election.
inline bool awaits_first_election(const PartitionImage& partition) {
    return partition.leader_epoch.value > 0 &&
           partition.leader_epoch.value % kRecoveryEpochGap == 0 && !partition.has_leader() &&
           partition.isr.empty() && partition.elr.empty() && partition.last_known_elr.empty();
}

}  // namespace millrace::metadata
