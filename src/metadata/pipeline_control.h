// src/metadata/pipeline_control.h: when a topic may get a table or de-duplication.
#pragma once

#include <string>

#include "metadata/commands.h"

namespace millrace::metadata {

/// `wanted` is all that the topic would hold. Only what it switches on or renames is checked
/// against the cluster, so that a node without the feature never blocks another change.
ApiError check_pipeline_configs(const CommandContext& context, const std::string& topic,
                                const ConfigMap& wanted);

/// One whose registration lacks the feature.
std::optional<NodeId> broker_or_voter_without(const CommandContext& context, const char* feature);

}  // namespace millrace::metadata
