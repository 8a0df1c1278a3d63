// include/millrace/storage/synced_acks.h: whether a log has kept all that it acknowledged before a
// crash.
//
// The config at the next start does not show that, because it may have changed in between. So a
// marker does. It ends with flush.messages=1, and when the log is found to have lost its end.
#pragma once

#include "millrace/base/result.h"

namespace millrace::storage {

class Log;

/// For an in-sync replica. It takes effect with flush.messages=1, if the log is synced up to its
/// high watermark.
Status note_synced_acks(Log& log);
bool has_synced_acks(const Log& log);

}  // namespace millrace::storage
