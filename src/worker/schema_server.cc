// src/worker/schema_server.cc: reads schema questions from the link and writes their answers.
#include "worker/schema_server.h"

#include "millrace/schema/answerer.h"

namespace millrace::worker {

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
        const auto question = worker_link::decode_schema_question(*message);
        Status sent = link.send(worker_link::encode_schema_answer(
            question.ok() ? answerer.answer(*question) : refusal(question.status())));
        if (sent.errc() == Errc::LimitExceeded)
            sent = link.send(worker_link::encode_schema_answer(refusal(sent)));
        if (!sent.ok()) return 1;
    }
}

}  // namespace millrace::worker
