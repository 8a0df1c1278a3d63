// include/millrace/storage/earlier_producers.h: the producers of records before the local log.
//
// A replica needs them to recognize a retry once it leads. A new or damaged one cannot derive them.
#pragma once

#include <string>

#include "millrace/base/bytes.h"
#include "millrace/base/ids.h"
#include "millrace/base/result.h"
#include "millrace/base/time.h"

namespace millrace::storage {

class Log;

struct EarlierProducers {
    /// In the format of a .snapshot file. No bytes if none is known but some may be lost.
    std::string snapshot{};
    /// False: the log that gave them may have lost others.
    bool is_complete = false;
};

/// Each producer's last batch below `offset`.
EarlierProducers producers_below(const Log& log, Offset offset);
/// The snapshot after these batches, from the one before them. An empty one has no producers.
Result<Buffer> replay_producers(ByteView snapshot, ByteView batches);
/// Whether the producer state may lack batches below the local log start. No repair restores those.
bool lacks_earlier_producers(const Log& log);
/// Adds another log's producers_below() to the state and the snapshots. Does nothing unless the
/// log lacks them and the snapshot is readable. Waits for the device.
Status adopt_producers(Log& log, Offset below, const EarlierProducers& earlier);
/// For a future log, when it has taken a snapshot of `source` and before it replaces that log.
Status inherit_lost_producers(Log& log, const Log& source);
/// Called periodically. A log no longer lacks producers that would have expired.
Status expire_lost_producers(Log& log, WallMs now);

}  // namespace millrace::storage
