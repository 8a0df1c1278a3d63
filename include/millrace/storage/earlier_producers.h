// include/millrace/storage/earlier_producers.h: the producers of records that a new replica never
// gets.
//
// A replica that begins at the leader's log start needs them to recognize a retry once it leads.
#pragma once

#include "millrace/base/bytes.h"
#include "millrace/base/ids.h"
#include "millrace/base/result.h"

namespace millrace::storage {

class Log;

/// Each producer's last batch below `offset`, in the format of a .snapshot file.
Buffer producers_below(const Log& log, Offset offset);
/// The snapshot after these batches, from the one before them. An empty one has no producers.
Result<Buffer> replay_producers(ByteView snapshot, ByteView batches);
/// Whether the log is empty, starts above 0, and has no snapshot of the producers before that.
bool lacks_earlier_producers(const Log& log);
/// Does nothing unless the log was just emptied and the snapshot is readable. Waits for the device.
Status adopt_producers(Log& log, ByteView snapshot);

}  // namespace millrace::storage
