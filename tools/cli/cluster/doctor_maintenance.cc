// tools/cli/cluster/doctor_maintenance.cc: `doctor` on a maintenance that may have been forgotten.
#include <fmt/core.h>

#include "cli/cluster/doctor_checks.h"

namespace millrace::cli {

void check_maintenance(Client&, const ClusterState& state, Findings& findings) {
    for (const ClusterBroker& broker : state.brokers) {
        if (!broker.in_maintenance()) continue;
        const int32_t id = broker.id;
        findings.push_back(
            {Grade::Warning,
             fmt::format("broker {} is in maintenance, so no lost broker is replaced", id),
             broker.answers
                 ? fmt::format("When the work is done: millrace maintenance end {}", id)
                 : fmt::format("If it will not return: millrace maintenance end {} --force", id)});
    }
}

}  // namespace millrace::cli
