// src/admin/command_answer.cc: collects output within its limit; exit codes become statuses.
#include "admin/command_answer.h"

#include <string>
#include <utility>

#include "admin/api_json.h"
#include "admin/event_answer.h"
#include "millrace/admin/api.h"

namespace millrace::admin {
namespace {

/// Exit codes are those of tools/cli/cli.h; 10 and 11 are answers.
int status_of(int exit_code) {
    switch (exit_code) {
        case 0:
        case 10:
        case 11: return 200;
        case 2: return 400;
        case 3: return 503;
        case 4: return 403;
        case 5: return 404;
        case 6: return 409;
        default: return 500;
    }
}

/// All that the command prints.
class Collector : public std::enable_shared_from_this<Collector> {
  public:
    Collector(std::unique_ptr<RunningCommand> command, ApiAnswer form, Reply<HttpResponse> reply)
        : command_(std::move(command)), form_(form), reply_(std::move(reply)) {}
    ~Collector() { reply_.abandon(); }  // the node ends
    Collector(const Collector&) = delete;
    Collector& operator=(const Collector&) = delete;

    void read() {
        command_->read(Reply<std::string>([self = shared_from_this()](const std::string& piece) { self->take(piece); }));
    }

  private:
    void take(const std::string& piece) {
        if (reply_.pending()) output_ += piece;
        if (output_.size() > kApiAnswerBytesMax) {
            return finish(api_error(500, "the response is larger than 32 MiB", "Use the command line."));
        }
        if (!piece.empty()) {
            if (form_ == ApiAnswer::Begun && reply_.pending() && has_begun()) begin();
            return read();
        }
        const int exit_code = command_->exit_code();
        if (status_of(exit_code) != 200) return finish(failure_of(*command_));
        HttpResponse response;
        response.body = form_ == ApiAnswer::Lines ? list_of_lines("Produced", output_) : std::move(output_);
        finish(std::move(response));
    }
    /// What --announce prints; not the result of a dry run, or that there is nothing to do.
    bool has_begun() const {
        return output_.starts_with(R"({"apiVersion":"v1","kind":"ReassignmentBegun")") &&
               output_.find('\n') != std::string::npos;
    }
    /// What it prints from now on is read, or it would stand still, and forgotten.
    void begin() {
        HttpResponse response;
        response.status = 202;
        output_.resize(output_.find('\n') + 1);  // its next line may have arrived with this one
        response.body = std::exchange(output_, {});
        reply_.send(std::move(response));
    }
    void finish(HttpResponse response) {
        command_.reset();
        if (reply_.pending()) reply_.send(std::move(response));
    }

    std::unique_ptr<RunningCommand> command_;
    ApiAnswer form_;
    Reply<HttpResponse> reply_;
    std::string output_;
};

}  // namespace

/// The failure that the command printed; warnings may stand before it.
HttpResponse failure_with(int exit_code, const std::string& errors) {
    if (exit_code < 0) return api_error(503, errors, "Retry, or use the command line.");
    size_t begin = errors.starts_with('{') ? 0 : errors.rfind("\n{");
    if (begin == std::string::npos) return api_error(status_of(exit_code), errors, "");
    begin += errors[begin] == '\n' ? 1 : 0;
    HttpResponse response;
    response.status = status_of(exit_code);
    response.body = usual_error(errors.substr(begin), exit_code);
    // In JSON no text of a user can look like this: its quotes are escaped.
    if (response.body.find(R"("kafkaError":"SASL_AUTHENTICATION_FAILED")") != std::string::npos) {
        response.status = 401;
        response.headers = {log_in_header()};
    }
    if (response.body.find(R"("kafkaError":"SECURITY_DISABLED")") != std::string::npos) response.status = 501;
    if (response.body.find(R"("kafkaError":"POLICY_VIOLATION")") != std::string::npos) response.status = 409;
    // Leaders change: nothing is broken, and the same question has an answer soon.
    for (const char* error : {"NOT_CONTROLLER", "NOT_LEADER_OR_FOLLOWER", "LEADER_NOT_AVAILABLE", "NOT_COORDINATOR",
                              "COORDINATOR_NOT_AVAILABLE", "COORDINATOR_LOAD_IN_PROGRESS", "OFFSET_NOT_AVAILABLE",
                              "FENCED_LEADER_EPOCH", "UNKNOWN_LEADER_EPOCH", "NOT_ENOUGH_REPLICAS",
                              "THROTTLING_QUOTA_EXCEEDED"}) {
        if (response.body.find(std::string(R"("kafkaError":")") + error + '"') != std::string::npos) response.status = 503;
    }
    return response;
}

HttpResponse failure_of(const RunningCommand& command) {
    return failure_with(command.exit_code(), command.errors());
}

void answer_with(std::unique_ptr<RunningCommand> command, ApiAnswer form, Reply<HttpResponse> reply) {
    if (form == ApiAnswer::Events || form == ApiAnswer::Samples) {
        return stream_events(std::move(command), form, std::move(reply));
    }
    std::make_shared<Collector>(std::move(command), form, std::move(reply))->read();
}

}  // namespace millrace::admin
