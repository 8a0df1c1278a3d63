// tools/cli/cluster/doctor_check.h: how a check of `doctor` in a file of its own reports its
// findings.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "cli/cluster/cluster_state.h"

namespace millrace::cli {

enum class Grade : uint8_t {
    Fine,
    Unknown,  // the check could not be made: a missing ACL, an API that the server does not have
    Warning,
    Problem,  // `doctor` exits with kUnhealthy
};

/// One row of `doctor`.
struct Finding {
    Grade grade = Grade::Fine;
    std::string found;
    std::string
        remedy{};  // a command that works on this cluster; empty where nothing is to be done
};
using Findings = std::vector<Finding>;

/// A check appends its findings, or none where it does not apply. It may throw a Failure: `doctor`
/// keeps what was appended, reports the rest as not checked and goes on. Each check has the whole
/// time limit of the client.
struct DoctorCheck {
    const char* name;  // the column CHECK
    void (*run)(Client& client, const ClusterState& state, Findings& findings);
};

}  // namespace millrace::cli
