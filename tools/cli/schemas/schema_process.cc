// tools/cli/schemas/schema_process.cc: starts the process, and asks one question at a time.
#include "cli/schemas/schema_process.h"

#include <fmt/core.h>

#include "cli/client/client.h"
#include "millrace/worker_link/frames.h"

namespace millrace::cli {

worker_link::SchemaAnswer SchemaProcess::ask(const worker_link::SchemaQuestion& question) {
    constexpr Duration kAnswerTime = seconds(30);
    if (!child_) {
        auto started = transport::WorkerChild::start(worker_link::kSchemasMode);
        if (!started.ok()) {
            throw Failure{kFailed, started.status().message(),
                          fmt::format("To use schemas, {}.", transport::kWorkerProgramFix)};
        }
        child_ = std::move(*started);
    }
    const auto reply = child_->call(worker_link::encode_schema_question(question), kAnswerTime);
    auto answer = reply.ok() ? worker_link::decode_schema_answer(*reply) : reply.status();
    if (answer.ok()) return std::move(*answer);
    child_.reset();
    throw Failure{kFailed, "millrace-table failed: " + answer.status().message(), fix_};
}

}  // namespace millrace::cli
