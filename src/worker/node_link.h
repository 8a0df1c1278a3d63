// src/worker/node_link.h: this process's messages to its node. Any thread may call these.
#pragma once

#include <string>
#include <string_view>

#include "millrace/base/log.h"

namespace millrace::worker {

inline constexpr LogChannel kWorkerLog{"table"};

/// Exits if the node has gone.
void send_to_node(std::string_view message);
/// From now on, log lines appear in the node's log.
void log_to_node();
/// Logs the reason and ends the process with code 1.
[[noreturn]] void exit_with(const std::string& reason);

}  // namespace millrace::worker
