// src/services/lake/schema_parser.h: asks `millrace-table --schemas`, which runs only while it is
// needed.
#pragma once

#include <memory>
#include <string>

#include "millrace/base/move_function.h"
#include "millrace/env/env.h"
#include "millrace/env/timer.h"
#include "millrace/env/workers.h"
#include "millrace/worker_link/schema_messages.h"

namespace millrace::services {

class SchemaParser {
  public:
    using Answered = MoveFunction<void(const Result<worker_link::SchemaAnswer>&)>;

    /// A process that takes longer for one answer is killed.
    static constexpr Duration kAnswerTimeMax = seconds(20);
    static constexpr Duration kIdleTimeMax = seconds(60);

    /// `workers` may be null; every question then fails.
    SchemaParser(const env::Env& env, env::Workers* workers) : env_(env), workers_(workers) {}
    SchemaParser(const SchemaParser&) = delete;
    SchemaParser& operator=(const SchemaParser&) = delete;

    /// `answered` is called once, in a later event. REQUIRES: the last question was answered.
    void ask(const worker_link::SchemaQuestion& question, Answered answered);

  private:
    void end_after(Duration time, std::string reason);
    void on_end(const std::string& reason);
    void on_message(const std::string& message);

    const env::Env& env_;
    env::Workers* workers_;
    std::unique_ptr<env::Worker> worker_;
    Answered answered_;
    env::Timer timer_;
};

}  // namespace millrace::services
