// include/millrace/env/workers.h: the port that runs millrace-table beside a node.
//
// It is not part of Env: only the control shard has it. A message is the content of one frame of
// worker_link/frames.h.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>

#include "millrace/base/move_function.h"

namespace millrace::env {

/// One process. Destroying this kills it, and nothing is called back afterwards. It may be
/// destroyed within its own callbacks.
class Worker {
  public:
    virtual ~Worker() = default;
    /// Messages arrive in order. One above 64 MiB, or more than 128 MiB unread, ends the process.
    virtual void send(std::string_view message) = 0;
};

struct WorkerStart {
    std::string mode;  // worker_link::kTablesMode or kSchemasMode
    /// Connections to this node on which the process has all rights and no quota.
    uint32_t kafka_connections = 0;
    MoveFunction<void(std::string message)> on_message;
    /// Called once and last, also if the process could not start: "millrace-table was killed by
    /// signal 11".
    MoveFunction<void(std::string reason)> on_exit;
};

class Workers {
  public:
    virtual ~Workers() = default;
    /// Returns at once, never null. Callbacks run in later events of the control shard. The process
    /// ends with the node.
    virtual std::unique_ptr<Worker> start(WorkerStart start) = 0;
};

}  // namespace millrace::env
