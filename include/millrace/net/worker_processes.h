// include/millrace/net/worker_processes.h: runs millrace-table beside a node.
//
// Port: env/workers.h. Processes are started and collected on a thread of their own, which exists
// from the first start on. Their sockets are served on the control shard.
#pragma once

#include <memory>

#include "millrace/env/workers.h"

namespace millrace::api {
class SessionHost;
}

namespace millrace::net {

class Runtime;

/// `host` serves the workers' Kafka connections and is attached to the control shard. It outlives
/// the result, which outlives its workers.
std::unique_ptr<env::Workers> make_worker_processes(Runtime& runtime, api::SessionHost& host);

}  // namespace millrace::net
