// tools/cli/cluster/log_health.h: what `health` and `cluster` need to know of damaged logs.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "cli/client/client.h"

namespace millrace::cli {

/// The partitions whose leader cannot serve all records, because of damage in its log or in the
/// store. It leaves out topics that the user may not describe, and brokers that do not respond or
/// do not know the call.
int64_t count_incomplete_partitions(Client& client, const std::vector<int32_t>& brokers);
/// "1 partition with unavailable records"
std::string incomplete_partitions_text(int64_t count);

}  // namespace millrace::cli
