// include/millrace/broker/conditional_append.h: an append that is made only at one offset.
//
// It is not a member of AppendRecords, so that other appends do not pay for it.
#pragma once

#include "millrace/base/ids.h"
#include "millrace/base/move_function.h"
#include "millrace/broker/partition_request.h"

namespace millrace::broker {

/// Appends the part if the leader's log ends at `expected`. OFFSET_OUT_OF_RANGE: it ends elsewhere.
/// THROTTLING_QUOTA_EXCEEDED: earlier appends wait for the device. `done` runs on `here`, possibly
/// inside this call.
void append_if_at(Shard& here, AppendRecords::Part part, const AppendRecords& terms,
                  Offset expected, MoveFunction<void(ProduceOutcome)> done);

}  // namespace millrace::broker
