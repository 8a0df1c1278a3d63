// tools/cli/schemas/schema_process.h: a command's `millrace-table --schemas`.
#pragma once

#include <memory>

#include "millrace/transport/worker_program.h"
#include "millrace/worker_link/schema_messages.h"

namespace millrace::cli {

class SchemaProcess {
  public:
    /// `fix` is the advice for when the process fails.
    explicit SchemaProcess(const char* fix) : fix_(fix) {}

    /// The first question starts the process. After a Failure, no schema is loaded any more.
    worker_link::SchemaAnswer ask(const worker_link::SchemaQuestion& question);

  private:
    const char* fix_;
    std::unique_ptr<transport::WorkerChild> child_;
};

}  // namespace millrace::cli
