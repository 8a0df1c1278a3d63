// src/services/mirror/mirror_groups.h: commits copied offsets at the target's group coordinators.
//
// A `done` may run inside the call, or after the service has stopped.
#pragma once

#include <map>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "millrace/mirroring/group_offsets.h"
#include "services/mirror/mirror_context.h"

namespace millrace::services {

using CopiedOffsets = std::map<std::string, std::vector<mirroring::GroupOffset>>;

/// Groups and topics whose offsets stay other than the source's. It has at most
/// kDifferingOffsetsMax.
using DifferingOffsets = std::set<std::pair<std::string, std::string>>;
inline constexpr size_t kDifferingOffsetsMax = 1'000;

struct OffsetsDelivery {
    std::vector<std::string> delivered;  // groups
    std::string problem;                 // of the others
    DifferingOffsets differing{};
};

/// A group that has members in this cluster is skipped, and counts as delivered.
void deliver_group_offsets(const MirrorContext& context, const CopiedOffsets& groups, bool renews,
                           MoveFunction<void(OffsetsDelivery)> done);

/// Lowers the offsets of all groups to the cuts of these truncating topics. `done` gets the
/// obstacle, or "".
void lower_group_offsets(const MirrorContext& context, const std::vector<std::string>& topics,
                         MoveFunction<void(const std::string&)> done);

/// The calls mirror.offsets and mirror.lower.
void serve_mirror_offsets(const MirrorContext& context, const MirrorJson& body, Respond respond);
void serve_mirror_lower(const MirrorContext& context, const MirrorJson& body, Respond respond);

}  // namespace millrace::services
