// src/worker/schema_server.cc: reads schema questions from the link and writes their answers.
#include "worker/schema_server.h"

#include <sys/time.h>

#include <csignal>
#include <cstdlib>

#include "millrace/schema/answerer.h"

namespace millrace::worker {
namespace {

/// The libraries count no steps, so the process ends when one question has taken this much CPU
/// time.
#if defined(__SANITIZE_ADDRESS__) || defined(__SANITIZE_THREAD__)
constexpr time_t kQuestionCpuSeconds = 15;
#else
constexpr time_t kQuestionCpuSeconds = 3;
#endif

void begin_question() {
    std::signal(SIGPROF, [](int) { std::_Exit(transport::kWorkerOutOfTime); });
    const itimerval once{{0, 0}, {kQuestionCpuSeconds, 0}};
    ::setitimer(ITIMER_PROF, &once, nullptr);
}

}  // namespace

int serve_schemas(transport::FrameSocket& link) {
    const auto refusal = [](const Status& status) {
        worker_link::SchemaAnswer answer;
        answer.error = status.message();
        return answer;
    };
    schema::Answerer answerer;
    for (;;) {
        const Result<std::string> message = link.receive();
        if (!message.ok()) return message.status().errc() == Errc::Disconnected ? 0 : 1;
        begin_question();
        const auto question = worker_link::decode_schema_question(*message);
        Status sent = link.send(worker_link::encode_schema_answer(
            question.ok() ? answerer.answer(*question) : refusal(question.status())));
        if (sent.errc() == Errc::LimitExceeded)
            sent = link.send(worker_link::encode_schema_answer(refusal(sent)));
        if (!sent.ok()) return 1;
    }
}

}  // namespace millrace::worker
