// src/services/mirror/mirror_groups.h: commits copied offsets at the target's group coordinators.
//
// A `done` may run inside the call, or after the service has stopped.
#pragma once

#include <map>
#include <string>
#include <vector>

#include "millrace/mirroring/group_offsets.h"
#include "services/mirror/mirror_context.h"

namespace millrace::services {

using CopiedOffsets = std::map<std::string, std::vector<mirroring::GroupOffset>>;

struct OffsetsDelivery {
    std::vector<std::string> delivered;  // groups
    std::string problem;                 // of the others
};

/// A group that has members in this cluster is skipped, and counts as delivered.
void deliver_group_offsets(const MirrorContext& context, const CopiedOffsets& groups, bool renews,
                           MoveFunction<void(OffsetsDelivery)> done);

/// Lowers the offsets of all groups to the cuts of these truncating topics. False: try again.
void lower_group_offsets(const MirrorContext& context, const std::vector<std::string>& topics,
                         MoveFunction<void(bool)> done);

/// The calls mirror.offsets and mirror.lower.
void serve_mirror_offsets(const MirrorContext& context, const MirrorJson& body, Respond respond);
void serve_mirror_lower(const MirrorContext& context, const MirrorJson& body, Respond respond);

}  // namespace millrace::services
