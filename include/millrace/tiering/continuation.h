// include/millrace/tiering/continuation.h: where a leader continues whose log is too short.
//
// It takes the branch with the highest leader epoch, as a restore
// does, and begins at that branch's last uploaded offset.
#pragma once

#include <string_view>
#include <vector>

#include "millrace/storage/earlier_producers.h"
#include "millrace/storage/log_tier.h"
#include "millrace/tiering/catalog.h"

namespace millrace::tiering {

using LogBeginning = storage::LogBeginning;
using LeaderEpochs = storage::LeaderEpochs;
using storage::replay_producers;

/// Whether it is finished and not being deleted. It may be missing from the store.
bool can_be_continued(const RemoteSegment& segment);
/// The epoch of the segment's last record.
LeaderEpoch last_epoch_of(const RemoteSegment& segment);
/// Null if no earlier leader has finished a segment. It may be missing from the store.
const RemoteSegment* segment_to_continue(const Catalog& catalog, LeaderEpoch leader_epoch);
/// Whether `last` has committed records that the log lacks, and that no later leader has given up.
bool is_ahead(const RemoteSegment& last, const Lineage& log, Offset high_watermark);
/// Whether a listed segment is a recorded upload of this log. Equal leader epochs alone do not show
/// that, because an older copy of the cluster gives them out again.
bool is_own_upload(const Catalog& catalog, const Lineage& log, const RemoteSegment& segment);
/// The first of the offsets [from, until) that the store lacks and has not deleted.
std::optional<Offset> first_unstored(const Catalog& catalog, const Lineage& log, Offset from,
                                     Offset until);
/// The epochs up to the end of `last`, for a segment whose own indexes are missing.
std::vector<EpochEntry> recorded_epochs(const Catalog& catalog, const RemoteSegment& last);
/// Of that branch's segments, the one whose last record is the latest below `end`. Null if none is.
const RemoteSegment* segment_before(const Catalog& catalog, Offset end, const Lineage& lineage);
/// A log that ends at `end`, and starts with the first segment that has any of its records.
storage::LogBeginning continued_log(const Catalog& catalog, std::vector<EpochEntry> epochs,
                                    Offset end);

/// The epochs up to the end of `last`, from its leader-epoch-checkpoint that has no checksum. If
/// the segments' records contradict that text, they supply the epochs. Corrupt: they have a gap, or
/// several branches. Linear in the catalog.
Result<storage::LeaderEpochs> confirmed_epochs(const Catalog& catalog, const RemoteSegment& last,
                                               std::string_view checkpoint);

}  // namespace millrace::tiering
