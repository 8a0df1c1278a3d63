// src/services/lake/schema_parser.cc: one timer ends the process, whether it hangs or is idle.
#include "services/lake/schema_parser.h"

#include <utility>

#include "millrace/base/log.h"
#include "millrace/env/clock.h"
#include "millrace/worker_link/frames.h"

namespace millrace::services {

void SchemaParser::ask(const worker_link::SchemaQuestion& question, Answered answered) {
    answered_ = std::move(answered);
    if (workers_ == nullptr) return end_after({}, "this node cannot start millrace-table");
    if (worker_ == nullptr) {
        env::WorkerStart start;
        start.mode = worker_link::kSchemasMode;
        start.on_message = [this](const std::string& message) { on_message(message); };
        start.on_exit = [this](const std::string& reason) { on_end(reason); };
        worker_ = workers_->start(std::move(start));
    }
    worker_->send(worker_link::encode_schema_question(question));
    end_after(kAnswerTimeMax, "millrace-table did not answer in time");
}

void SchemaParser::end_after(Duration time, std::string reason) {
    timer_.arm(env_.timers, env_.clock.now() + time,
               [this, why = std::move(reason)] { on_end(why); });
}

void SchemaParser::on_end(const std::string& reason) {
    const Status failure =
        reason == worker_link::kOutOfTimeReason
            ? Status(Errc::LimitExceeded, "Invalid schema: " + reason + ".")
            : Status(Errc::Disconnected, "The schema parser failed: " + reason + ".");
    timer_.cancel();
    worker_.reset();
    if (!answered_) return;
    log_warn(LogChannel{"registry"}, "{}", failure.message());
    std::exchange(answered_, nullptr)(failure);
}

void SchemaParser::on_message(const std::string& message) {
    const Result<worker_link::SchemaAnswer> answer = worker_link::decode_schema_answer(message);
    if (!answered_ || !answer.ok()) return on_end("millrace-table is of another release");
    end_after(kIdleTimeMax, "");
    std::exchange(answered_, nullptr)(answer);
}

}  // namespace millrace::services
