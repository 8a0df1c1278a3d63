// src/admin/watched_command.cc: a running command with a periodic check of its client's access.
#include "admin/watched_command.h"

#include <string>
#include <utility>

#include "millrace/base/lifetime.h"

namespace millrace::admin {
namespace {

constexpr int kDeniedExitCode = 4;  // tools/cli/cli.h

/// It may outlive the timers, so it does not cancel: its callbacks check that it still exists.
class WatchedCommand final : public RunningCommand {
  public:
    WatchedCommand(std::unique_ptr<RunningCommand> command, env::Clock& clock, env::Timers& timers,
                   AccessCheck check)
        : command_(std::move(command)), clock_(clock), timers_(timers), check_(std::move(check)) {
        arm();
    }
    ~WatchedCommand() override { reply_.abandon(); }
    WatchedCommand(const WatchedCommand&) = delete;
    WatchedCommand& operator=(const WatchedCommand&) = delete;

    void read(Reply<std::string> piece) override {
        reply_ = std::move(piece);
        if (command_ != nullptr) {
            return command_->read(
                Reply<std::string>([this](std::string text) { reply_.send(std::move(text)); }));
        }
        timers_.post([this, alive = alive_.watch()] {
            if (alive) reply_.send({});
        });
    }
    int exit_code() const override {
        return command_ == nullptr ? kDeniedExitCode : command_->exit_code();
    }
    const std::string& errors() const override {
        return command_ == nullptr ? refusal_ : command_->errors();
    }

  private:
    void arm() {
        timers_.arm(clock_.now() + kAccessCheckInterval, [this, alive = alive_.watch()] {
            if (alive) run_check();
        });
    }
    void run_check() {
        std::optional<HttpResponse> refusal = check_();
        if (!refusal) return arm();
        refusal_ = std::move(refusal->body);
        command_.reset();
        if (reply_.pending()) reply_.send({});  // may destroy this object
    }

    std::unique_ptr<RunningCommand> command_;  // null after a refusal
    env::Clock& clock_;
    env::Timers& timers_;
    AccessCheck check_;
    Reply<std::string> reply_;
    std::string refusal_;
    Lifetime alive_;
};

}  // namespace

std::unique_ptr<RunningCommand> watch_access(std::unique_ptr<RunningCommand> command,
                                             env::Clock& clock, env::Timers& timers,
                                             AccessCheck check) {
    return std::make_unique<WatchedCommand>(std::move(command), clock, timers, std::move(check));
}

}  // namespace millrace::admin
