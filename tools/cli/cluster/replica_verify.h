// tools/cli/cluster/replica_verify.h: `log verify --replicas` and `log choose`.
#pragma once

#include <string>
#include <vector>

#include "cli/cli.h"

namespace millrace::cli {

/// Has each leader compare its partition's replicas. No `topics` stands for all.
void verify_replicas(Context& context, const std::vector<std::string>& topics);
void add_log_choose_command(Command log, Context& context);

}  // namespace millrace::cli
