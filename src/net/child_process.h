// src/net/child_process.h: starts a command of this program with its output in pipes.
#pragma once

#include <sys/types.h>

#include <string>

#include "millrace/admin/command_runner.h"
#include "millrace/base/result.h"

namespace millrace::net {

struct ChildProcess {
    pid_t pid = -1;
    int output = -1;  // read ends, non-blocking
    int errors = -1;
};

/// Waits for the system: call it where that keeps nobody. `program` becomes a process that has no
/// descriptor of this one, and no signal blocked. It keeps the working directory, so that relative paths
/// in the node's config and environment name the same files.
Result<ChildProcess> start_child(const std::string& program, const admin::Command& command);

}  // namespace millrace::net
