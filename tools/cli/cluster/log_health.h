// tools/cli/cluster/log_health.h: what `health` and `cluster` need to know of damaged logs.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "cli/client/client.h"

namespace millrace::cli {

struct LogProblems {
    /// Partitions whose leader cannot serve all records, because of damage in its log or in the
    /// store.
    int64_t incomplete = 0;
    /// Partitions with a replica that may skip lost records or serve deleted ones.
    int64_t unconfirmed = 0;

    bool any() const { return incomplete > 0 || unconfirmed > 0; }
    /// "1 partition with unavailable records"
    std::string text() const;
};

/// It leaves out topics that the user may not describe, and brokers that do not respond or do not
/// know the call.
LogProblems count_log_problems(Client& client, const std::vector<int32_t>& brokers);
/// Leaves the other unconfirmed offsets of the partition as they are.
void end_difference_reports(Client& client, const std::vector<int32_t>& replicas,
                            const std::string& topic, int32_t partition);

}  // namespace millrace::cli
