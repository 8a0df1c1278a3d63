// include/millrace/broker/share_persister.h: the client of the cluster's share coordinators.
//
// A request may name partitions of any coordinators. The response has one result for each of them,
// in the order of the request. A partition whose coordinator is missing, loading or unreachable is
// tried again until kSharePersisterTimeout has passed, and then reports the last error.
// `done` is called once, on the caller's shard, and never from inside the call that took it. A node
// that goes away drops it.
#pragma once

#include "millrace/base/move_function.h"
#include "millrace/base/time.h"
#include "millrace/wire/gen/delete_share_group_state_request.h"
#include "millrace/wire/gen/delete_share_group_state_response.h"
#include "millrace/wire/gen/initialize_share_group_state_request.h"
#include "millrace/wire/gen/initialize_share_group_state_response.h"
#include "millrace/wire/gen/read_share_group_state_summary_request.h"
#include "millrace/wire/gen/read_share_group_state_summary_response.h"

namespace millrace::broker {

class Shard;

inline constexpr Duration kSharePersisterTimeout = seconds(15);

/// Creates __share_group_state if it is missing.
void initialize_share_state(Shard& here, const wire::InitializeShareGroupStateRequest& request,
                            MoveFunction<void(wire::InitializeShareGroupStateResponse)> done);
void delete_share_state(Shard& here, const wire::DeleteShareGroupStateRequest& request,
                        MoveFunction<void(wire::DeleteShareGroupStateResponse)> done);
void summarize_share_state(Shard& here, const wire::ReadShareGroupStateSummaryRequest& request,
                           MoveFunction<void(wire::ReadShareGroupStateSummaryResponse)> done);

}  // namespace millrace::broker
