// include/millrace/storage/log_start_watch.h: tells the owner of a log that its start may have
// moved.
#pragma once

#include "millrace/base/move_function.h"

namespace millrace::storage {

class Log;

/// `listener` is called inside each call that may change the log start offset, and may only take a
/// note.
void watch_log_start(Log& log, MoveFunction<void()> listener);

}  // namespace millrace::storage
