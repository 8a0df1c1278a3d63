// src/worker/schema_server.h: `millrace-table --schemas`.
#pragma once

#include "millrace/transport/worker_program.h"

namespace millrace::worker {

/// Answers schema questions until the link closes. Returns the program's exit code.
int serve_schemas(transport::FrameSocket& link);

}  // namespace millrace::worker
