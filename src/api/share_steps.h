// src/api/share_steps.h: carries out what a group coordinator needs from share coordinators.
//
// Nothing here depends on the client's connection. A node that goes away drops `done`.
#pragma once

#include <map>
#include <string>
#include <utility>

#include "api/group_call.h"

namespace millrace::api {

/// The partitions of a step that failed.
using ShareStepErrors = std::map<std::pair<Uuid, int32_t>, ErrorCode>;

/// Initializes the share state and reports the outcome to the group's coordinator.
void initialize_share_partitions(
    broker::Shard& shard, const wire::InitializeShareGroupStateRequest& step,
    MoveFunction<void(const ShareStepErrors&, ErrorCode of_report)> done);
/// Deletes the share state. `done` gets an error for each topic that may still have some.
void delete_share_partitions(broker::Shard& shard, const wire::DeleteShareGroupStateRequest& step,
                             MoveFunction<void(const std::map<Uuid, ErrorCode>&)> done);
/// Deletes a group of any type. The state of a share group is deleted first.
void delete_group(RequestContext& context, const std::string& group,
                  MoveFunction<void(ErrorCode)> done);

}  // namespace millrace::api
