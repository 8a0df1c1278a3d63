// src/metadata/mirror_control.h: the controller's part of mirroring.
#pragma once

#include "metadata/commands.h"
#include "millrace/metadata/mirror_change.h"

namespace millrace::metadata {

/// REQUIRES: has_mirror_change(request), and it comes from a node.
CommandResult run_mirror_change(const CommandContext& context,
                                const wire::IncrementalAlterConfigsRequest& request);

/// The steps that concern one existing topic. An outcome without an error may have a warning.
ApiError change_mirror_topic(const CommandContext& context, const std::string& link,
                             const MirrorStep& step, std::vector<Record>& records);

/// The records that turn the keys in `before` into those in `after`.
void append_config_changes(const ConfigTarget& target, const ConfigMap& before,
                           const ConfigMap& after, std::vector<Record>& records);

/// Those of a step's configs that the topic can have. `warning` names the others.
std::vector<ConfigOp> acceptable_configs(const CommandContext& context, const MirrorStep& step,
                                         std::optional<std::string>& warning);

}  // namespace millrace::metadata
