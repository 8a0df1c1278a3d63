// tools/cli/cluster/doctor_rules.h: the findings of `doctor` that follow from one reading of the
// cluster. Pure.
#pragma once

#include <set>
#include <string>
#include <vector>

#include "cli/cluster/doctor_check.h"
#include "cli/cluster/full_disks.h"

namespace millrace::cli {

struct DoctorRow {
    std::string check;
    Finding finding;
};

/// Why brokers take no new replicas.
struct CordonCauses {
    FullDisks disks;
    std::set<int32_t> draining;  // a running plan empties them
};

/// A remedy names a command only where that command can succeed on this cluster.
std::vector<DoctorRow> diagnose(const ClusterState& state, const CordonCauses& causes);
/// What to do about a broker that is down and has replicas.
std::string remedy_for_down_broker(const ClusterState& state, int32_t id);

}  // namespace millrace::cli
