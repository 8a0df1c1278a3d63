// tests/fuzz/registry_fuzz.cc: each line is a record of _schemas ("KEY|VALUE", or "KEY|" for a
// tombstone), a request ("METHOD PATH BODY"), or a response of an outside registry. Every request
// must come to an end, and what it writes must replay.
#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

#include "../unit/registry/fake_parser.h"
#include "millrace/base/assert.h"
#include "registry/decision.h"

namespace millrace::registry {
namespace {

void run_request(State& state, std::string line) {
    line += "  ";
    line[line.find(' ', line.find(' ') + 1)] = '\n';
    const Result<Request> request = decode_request('\1' + line);
    MILLRACE_ASSERT(request.ok() && *decode_request(encode_request(*request)) == *request,
                    "a request survives the service call");
    Command command;
    command.rights = [](Right, std::string_view topic) { return topic != "x"; };
    std::string path;
    if (!outside_path(*request, command.rights, path)) {
        MILLRACE_ASSERT(path.find("/../") == std::string::npos,
                        "it stays below the registry's URL");
    }
    if (read_command(*request, command)) return;
    Answers answers;
    for (int round = 0;; ++round) {
        MILLRACE_ASSERT(round < 100, "questions come to an end");
        const Decision decision = decide(state, command, answers);
        for (const Question& question : decision.questions) {
            const worker_link::SchemaAnswer answer = fake_answer(question.asked);
            if (question.fingerprint_of) {
                state.note_fingerprint(*question.fingerprint_of, question.key,
                                       fingerprint_in(question.asked.schema.type, answer));
            } else {
                answers[question.key] = answer;
            }
        }
        if (!decision.questions.empty()) continue;
        MILLRACE_ASSERT(decision.records.empty() || command.route.changes(), "only changes write");
        for (const Record& record : decision.records) {
            MILLRACE_ASSERT(state.apply(record), "its own records replay");
        }
        return;
    }
}

void run_line(State& state, std::string_view line) {
    const size_t bar = line.find('|');
    if (bar != std::string_view::npos) {
        Record record{std::string(line.substr(0, bar)), std::nullopt};
        if (bar + 1 < line.size()) record.value = line.substr(bar + 1);
        state.apply(record);
    } else if (line.starts_with('{')) {
        Lookup lookup = Lookup::by_id(1);
        while (!lookup.done()) {
            lookup.on_response({200, std::string(line)});
        }
    } else {
        (void)decode_response(line);
        run_request(state, std::string(line));
    }
}

}  // namespace
}  // namespace millrace::registry

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
    std::string_view text(reinterpret_cast<const char*>(data), size);
    millrace::registry::State state;
    while (!text.empty()) {
        const size_t end = std::min(text.find('\n'), text.size());
        millrace::registry::run_line(state, text.substr(0, end));
        text.remove_prefix(std::min(end + 1, text.size()));
    }
    return 0;
}
