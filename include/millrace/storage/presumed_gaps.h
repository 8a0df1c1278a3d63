// include/millrace/storage/presumed_gaps.h: gaps between batches that no file of the log explains.
//
// They are lost records, or Apache Kafka or an earlier release has copied them from a compacted
// log. Such a copy may have millions, so a rewrite notes only a few as missing at a time.
#pragma once

#include <cstddef>

#include "millrace/base/result.h"
#include "millrace/storage/offset_ranges.h"

namespace millrace::storage {

class Log;

/// Up to so many gaps of a segment are closed one by one, each with a rewrite.
inline constexpr size_t kClosedGapsMax = 16;

/// Those that are noted as missing, in the segment that has `offset`.
OffsetRanges presumed_gaps(const Log& log, Offset offset);
/// Whether the log begins with offsets of which it has neither records nor a leader epoch. Its
/// start may then be lower than it was.
bool is_start_presumed(const Log& log);
/// False if no repair has changed the log since Apache Kafka or an earlier release had it.
bool may_have_been_repaired(const Log& log);

/// Whether a batch begins after the first of these offsets. May wait for the device.
bool has_several_batches(const Log& log, OffsetRange offsets);

struct GapFindings {
    /// Another replica serves these gaps too. Otherwise they are reported as unconfirmed.
    bool has_witness = false;
    /// Other gaps may have been filled, with values whose tombstones stay absent. That is reported.
    bool may_be_patched = false;
};
/// The log counts as a copy of a compacted one from now on, and awaits a comparison. Waits for the
/// device.
Status accept_gaps(Log& log, const OffsetRanges& gaps, GapFindings findings);

/// Readers skip gaps that only the other replicas can confirm (log_comparison.h).
bool awaits_comparison(const Log& log);
/// A new replica would take over those gaps, and nothing would tell that they are unconfirmed.
bool withholds_copies(const Log& log);
/// From there on, nothing says that this replica's cleaner has removed records.
Offset uncleaned_from(const Log& log);
/// For the copy of a log in another log directory.
Status inherit_comparison(Log& copy, const Log& original);
/// Before the log takes batches from a replica that awaits a comparison.
Status require_comparison(Log& log);
Status end_comparison(Log& log);

}  // namespace millrace::storage
