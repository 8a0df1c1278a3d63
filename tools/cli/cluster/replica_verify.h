// tools/cli/cluster/replica_verify.h: `log verify --replicas`.
#pragma once

#include <string>
#include <vector>

#include "cli/cli.h"

namespace millrace::cli {

/// Has each leader compare its partition's replicas. No `topics` stands for all.
void verify_replicas(Context& context, const std::vector<std::string>& topics);

}  // namespace millrace::cli
