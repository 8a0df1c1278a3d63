// src/admin/event_answer.cc: pieces of output on their way to a reader, one at a time.
#include "admin/event_answer.h"

#include <algorithm>
#include <string>
#include <utility>

#include "admin/command_answer.h"

namespace millrace::admin {
namespace {

/// Events as the command prints them, or made of its lines.
class EventText {
  public:
    explicit EventText(ApiAnswer form) : makes_events_(form == ApiAnswer::Samples) {}
    /// Empty while a line is not complete.
    std::string take(std::string piece) {
        if (!makes_events_) {
            is_inside_event_ = !piece.ends_with("\n\n");
            return piece;
        }
        rest_ += piece;
        std::string events;
        size_t at = 0;
        for (size_t end = rest_.find('\n'); end != std::string::npos; end = rest_.find('\n', at)) {
            events += "event: sample\ndata: " + rest_.substr(at, end - at) + "\n\n";
            at = end + 1;
        }
        rest_.erase(0, at);
        return events;
    }
    bool is_inside_event() const { return is_inside_event_; }

  private:
    bool makes_events_;
    bool is_inside_event_ = false;
    std::string rest_;
};

class EventBody final : public HttpBody {
  public:
    EventBody(std::unique_ptr<RunningCommand> command, EventText events)
        : command_(std::move(command)), events_(std::move(events)) {}
    ~EventBody() override { reply_.abandon(); }
    EventBody(const EventBody&) = delete;
    EventBody& operator=(const EventBody&) = delete;

    void next(Reply<std::string> piece) override {
        reply_ = std::move(piece);
        read();
    }

  private:
    void read() {
        command_->read(Reply<std::string>([this](std::string piece) {
            const bool ends = piece.empty();
            std::string text = ends ? last_words() : events_.take(std::move(piece));
            if (text.empty() && !ends) return read();
            reply_.send(std::move(text));
        }));
    }
    /// Once, and only of a command that failed.
    std::string last_words() {
        if (std::exchange(has_ended_, true)) return {};
        // A reader discards an event that the end of the stream cuts off; more text would complete it.
        if (events_.is_inside_event()) return {};
        HttpResponse failure = failure_of(*command_);
        if (failure.status == 200) return {};
        std::replace(failure.body.begin(), failure.body.end(), '\n', ' ');
        return "event: failure\ndata: " + failure.body + "\n\n";
    }

    std::unique_ptr<RunningCommand> command_;
    EventText events_;
    Reply<std::string> reply_;
    bool has_ended_ = false;
};

/// The status is known when there is a first event, or none.
class Opening : public std::enable_shared_from_this<Opening> {
  public:
    Opening(std::unique_ptr<RunningCommand> command, ApiAnswer form, Reply<HttpResponse> reply)
        : command_(std::move(command)), events_(form), reply_(std::move(reply)) {}
    ~Opening() { reply_.abandon(); }  // the node ends
    Opening(const Opening&) = delete;
    Opening& operator=(const Opening&) = delete;

    void read() {
        command_->read(Reply<std::string>([self = shared_from_this()](std::string piece) { self->take(std::move(piece)); }));
    }

  private:
    void take(std::string piece) {
        if (piece.empty()) return reply_.send(failure_of(*command_));
        HttpResponse response;
        response.body = events_.take(std::move(piece));
        if (response.body.empty()) return read();
        response.content_type = "text/event-stream";
        response.stream = std::make_unique<EventBody>(std::move(command_), std::move(events_));
        reply_.send(std::move(response));
    }

    std::unique_ptr<RunningCommand> command_;
    EventText events_;
    Reply<HttpResponse> reply_;
};

}  // namespace

void stream_events(std::unique_ptr<RunningCommand> command, ApiAnswer form, Reply<HttpResponse> reply) {
    std::make_shared<Opening>(std::move(command), form, std::move(reply))->read();
}

}  // namespace millrace::admin
