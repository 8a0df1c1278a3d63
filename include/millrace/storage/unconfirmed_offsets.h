// include/millrace/storage/unconfirmed_offsets.h: what a log had to decide without a second
// witness.
//
// Such a log serves its readers as Apache Kafka would. It is reported until an operator accepts it.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "millrace/base/result.h"
#include "millrace/base/time.h"
#include "millrace/storage/offset_ranges.h"

namespace millrace::storage {

class Log;

struct UnconfirmedOffsets {
    /// Readers skip them, although their records may have been lost and not deleted.
    OffsetRanges skipped;
    /// Readers get their records, although some may be deleted or aborted.
    OffsetRanges served;
    /// Two replicas give readers different records, and either may be right.
    OffsetRanges differing;
    /// Readers skip their gaps, which no file explains and no other replica was left to confirm.
    OffsetRanges uncompared;
    /// Each start finds their loss again, and does not add them to `skipped`.
    OffsetRanges accepted;
    /// A leader has given them out before it could ask whether the object store has them.
    OffsetRanges unlisted;
    /// A later log start that only the checkpoint has. Another leader is to decide on it.
    Offset start = kNoOffset;

    bool is_reported() const {
        return !skipped.empty() || !served.empty() || !differing.empty() || !uncompared.empty();
    }
    void skip(OffsetRange range);
    /// Adds what another replica reports. Very many ranges become one that includes them all.
    void merge(const UnconfirmedOffsets& other);
    /// False: none of these offsets is reported.
    bool accept(OffsetRange range);
    /// Forgets what would be deleted by now in any case.
    void trim(Offset log_start);
    std::string to_text() const;
    static std::optional<UnconfirmedOffsets> from_text(std::string_view text);
    friend bool operator==(const UnconfirmedOffsets&, const UnconfirmedOffsets&) = default;
};

const UnconfirmedOffsets& unconfirmed_of(const Log& log);
/// Stores a changed copy of unconfirmed_of(). Waits for the device.
Status store_unconfirmed(Log& log, const UnconfirmedOffsets& offsets);
/// False while a full disk keeps unconfirmed_of() only in memory.
bool is_unconfirmed_saved(const Log& log);
/// A leader with an earlier log start prevails over UnconfirmedOffsets::start. That is reported.
Status compare_unconfirmed_start(Log& log, Offset leader_start);
/// For a replica that leads although no other has confirmed UnconfirmedOffsets::start. The segments
/// before that offset are set aside.
Status take_unconfirmed_start(Log& log, WallMs now);

}  // namespace millrace::storage
