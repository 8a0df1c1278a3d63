// src/net/command_runner.cc: at most so many processes at once, their pipes, and their end.
#include "millrace/net/command_runner.h"

#include <ifaddrs.h>
#include <netinet/in.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <csignal>
#include <cstring>
#include <deque>
#include <utility>

#include "millrace/base/backoff.h"
#include "millrace/env/timer.h"
#include "millrace/net/runtime.h"
#include "net/child_process.h"
#include "net/event_loop.h"
#include "net/socket_options.h"
#include "net/task_threads.h"

namespace millrace::net {
namespace {

using admin::Command;
using admin::CommandKind;

constexpr size_t kPieceBytes = 64U << 10;       // what a pipe holds
constexpr size_t kErrorBytesMax = 16U << 10;    // the last ones are kept
constexpr Duration kGraceAfterTerm = seconds(5);  // then it is killed
constexpr Backoff kReapPause{milliseconds(1), milliseconds(50)};

/// The read end of a pipe. Lives until the end of the turn in which it was closed.
class Pipe final : public SocketHandler {
  public:
    Pipe(EventLoop& loop, MoveFunction<void()> ready) : loop_(loop), ready_(std::move(ready)) {}
    virtual ~Pipe() { close(); }
    Pipe(const Pipe&) = delete;
    Pipe& operator=(const Pipe&) = delete;

    Status open(int fd) {
        fd_ = fd;
        return loop_.watch_socket(fd, this);
    }
    bool is_open() const { return fd_ >= 0; }
    void close() {
        if (fd_ < 0) return;
        loop_.forget_socket(fd_);
        ::close(std::exchange(fd_, -1));
    }
    /// What is there now, at most a piece; closes at the end.
    std::string read() {
        std::array<char, kPieceBytes> room;
        while (fd_ >= 0) {
            const ssize_t count = ::read(fd_, room.data(), room.size());
            if (count > 0) return {room.data(), static_cast<size_t>(count)};
            if (count < 0 && errno == EINTR) continue;
            if (count < 0 && errno == EAGAIN) break;
            close();
        }
        return {};
    }
    void on_socket(uint32_t) override {
        if (fd_ >= 0) ready_();
    }

  private:
    EventLoop& loop_;
    MoveFunction<void()> ready_;
    int fd_ = -1;
};

class Child;

size_t most_of(CommandKind kind) {
    if (kind == CommandKind::Answer) return admin::kAnswersAtOnceMax;
    return kind == CommandKind::Stream ? admin::kStreamsAtOnceMax : admin::kTasksAtOnceMax;
}

/// What children share: places and the thread that starts them.
struct Places {
    Places(EventLoop& event_loop, std::string path) : loop(event_loop), program(std::move(path)) {}
    size_t& in_use(CommandKind kind) { return counts[static_cast<size_t>(kind)]; }
    void leave(const std::shared_ptr<Child>& child);

    EventLoop& loop;
    std::string program;
    std::array<size_t, 3> counts{};  // by kind
    std::deque<std::shared_ptr<Child>> waiting;  // answers, without a process
    std::vector<std::shared_ptr<Child>> running;
    TaskThreads starter{"commands", 1};
};

/// One command, from its place in the queue until its process is reaped.
class Child final : public std::enable_shared_from_this<Child> {
  public:
    Child(const std::shared_ptr<Places>& places, Command command)
        : places_(places),
          loop_(places->loop),
          command_(std::move(command)),
          output_(loop_, [this] { work(); }),
          error_output_(loop_, [this] { work(); }) {}
    ~Child() { reply_.abandon(); }
    Child(const Child&) = delete;
    Child& operator=(const Child&) = delete;

    CommandKind kind() const { return command_.kind; }
    int exit_code() const { return exit_code_; }
    const std::string& errors() const { return errors_; }

    void start() {
        const std::shared_ptr<Places> places = places_.lock();
        if (!places) return;
        if (kind() == CommandKind::Answer) {
            timer_.arm(loop_, loop_.now() + admin::kCommandTimeMax, [self = shared_from_this()] {
                self->errors_ += "the command timed out\n";
                self->end();
            });
        }
        places->starter.run([self = shared_from_this(), &loop = loop_, program = places->program]() mutable {
            auto process = start_child(program, self->command_);  // which nobody changes meanwhile
            loop.post_from_any_thread(
                [self = std::move(self), started = std::move(process)] { self->on_started(started); });
        });
    }

    void read(Reply<std::string> reply) {
        reply_ = std::move(reply);
        loop_.post([self = shared_from_this()] { self->work(); });
    }

    /// Nobody wants to know more.
    void abandon() {
        reply_.abandon();
        is_wanted_ = false;
        output_.close();
        end();
    }

    void end() {
        is_ending_ = true;
        if (pid_ <= 0 || std::exchange(was_told_, true)) return;
        timer_.cancel();
        ::kill(pid_, SIGTERM);
        timer_.arm(loop_, loop_.now() + kGraceAfterTerm, [weak = weak_from_this()] {
            const std::shared_ptr<Child> self = weak.lock();
            if (self && self->pid_ > 0) ::kill(self->pid_, SIGKILL);
        });
    }

  private:
    void on_started(const Result<ChildProcess>& process) {
        command_ = {kind(), {}};  // a password is kept no longer than it is needed
        if (!process.ok()) {
            errors_ = process.status().message();
            return finish();
        }
        pid_ = process->pid;
        const Status watched = output_.open(process->output);
        const Status errors_watched = error_output_.open(process->errors);
        if (!is_wanted_) output_.close();
        if (is_ending_ || !watched.ok() || !errors_watched.ok()) end();
        work();
    }

    void work() {
        if (is_over_) return answer({});
        if (pid_ <= 0) return;
        while (error_output_.is_open()) {
            const std::string piece = error_output_.read();
            if (piece.empty()) break;
            errors_ += piece;
            if (errors_.size() > kErrorBytesMax) errors_.erase(0, errors_.size() - kErrorBytesMax);
        }
        if (reply_.pending() && output_.is_open()) {
            std::string piece = output_.read();
            if (!piece.empty()) return answer(std::move(piece));
        }
        if (!output_.is_open() && !error_output_.is_open()) reap();
    }

    /// A process that closed its pipes is about to end, or has.
    void reap() {
        if (pid_ <= 0 || is_reaping_) return;
        int state = 0;
        const pid_t found = ::waitpid(pid_, &state, WNOHANG);
        if (found == 0) {
            is_reaping_ = true;
            loop_.arm(loop_.now() + reap_pause_.take(), [self = shared_from_this()] {
                self->is_reaping_ = false;
                self->reap();
            });
            return;
        }
        pid_ = -1;
        if (found > 0 && WIFEXITED(state)) exit_code_ = WEXITSTATUS(state);
        finish();
    }

    void finish() {
        is_over_ = true;
        timer_.cancel();
        if (const auto places = places_.lock()) places->leave(shared_from_this());
        answer({});
    }

    void answer(std::string piece) {
        if (reply_.pending()) reply_.send(std::move(piece));
    }

    std::weak_ptr<Places> places_;
    EventLoop& loop_;
    Command command_;
    Pipe output_;
    Pipe error_output_;
    Reply<std::string> reply_;
    std::string errors_;
    env::Timer timer_;
    Backoff reap_pause_ = kReapPause;
    pid_t pid_ = -1;
    int exit_code_ = -1;
    bool is_wanted_ = true;
    bool is_ending_ = false;
    bool was_told_ = false;  // by a signal
    bool is_reaping_ = false;
    bool is_over_ = false;
};

void Places::leave(const std::shared_ptr<Child>& child) {
    in_use(child->kind()) -= 1;
    std::erase(running, child);
    loop.post([child] {});  // events of this turn may name it
    if (child->kind() != CommandKind::Answer || waiting.empty()) return;
    const std::shared_ptr<Child> next = std::move(waiting.front());
    waiting.pop_front();
    in_use(CommandKind::Answer) += 1;
    running.push_back(next);
    next->start();
}

class Handle final : public admin::RunningCommand {
  public:
    Handle(const std::shared_ptr<Places>& places, std::shared_ptr<Child> child)
        : places_(places), child_(std::move(child)) {}
    ~Handle() override {
        if (const auto places = places_.lock()) std::erase(places->waiting, child_);
        child_->abandon();
    }
    Handle(const Handle&) = delete;
    Handle& operator=(const Handle&) = delete;
    void read(Reply<std::string> piece) override { child_->read(std::move(piece)); }
    int exit_code() const override { return child_->exit_code(); }
    const std::string& errors() const override { return child_->errors(); }

  private:
    std::weak_ptr<Places> places_;
    std::shared_ptr<Child> child_;
};

class Runner final : public admin::CommandRunner {
  public:
    Runner(EventLoop& loop, std::string program) : places_(std::make_shared<Places>(loop, std::move(program))) {}
    ~Runner() override {
        places_->starter.stop();
        const auto all = std::move(places_->running);
        for (const auto& child : all) child->end();
    }
    Runner(const Runner&) = delete;
    Runner& operator=(const Runner&) = delete;

    std::unique_ptr<admin::RunningCommand> start(Command command) override {
        const CommandKind kind = command.kind;
        const bool has_place = places_->in_use(kind) < most_of(kind);
        const bool may_wait = kind == CommandKind::Answer && places_->waiting.size() < admin::kAnswersWaitingMax;
        if (!has_place && !may_wait) return nullptr;
        auto child = std::make_shared<Child>(places_, std::move(command));
        if (has_place) {
            places_->in_use(kind) += 1;
            places_->running.push_back(child);
            child->start();
        } else {
            places_->waiting.push_back(child);
        }
        return std::make_unique<Handle>(places_, std::move(child));
    }

    std::optional<std::vector<std::string>> source_addresses() const override {
        ifaddrs* interfaces = nullptr;
        if (::getifaddrs(&interfaces) != 0) return std::nullopt;
        std::vector<std::string> addresses;
        for (const ifaddrs* one = interfaces; one != nullptr; one = one->ifa_next) {
            const int family = one->ifa_addr == nullptr ? AF_UNSPEC : one->ifa_addr->sa_family;
            if (family != AF_INET && family != AF_INET6) continue;
            sockaddr_storage address{};
            std::memcpy(&address, one->ifa_addr, family == AF_INET ? sizeof(sockaddr_in) : sizeof(sockaddr_in6));
            addresses.push_back(endpoint_of(address).host);
        }
        ::freeifaddrs(interfaces);
        return addresses;
    }

  private:
    std::shared_ptr<Places> places_;
};

}  // namespace

std::unique_ptr<admin::CommandRunner> make_command_runner(Runtime& runtime, std::string program) {
    std::signal(SIGCHLD, SIG_DFL);  // a parent that ignored it would have us never hear how a process ended
    return std::make_unique<Runner>(runtime.loop(ShardId{0}), std::move(program));
}

}  // namespace millrace::net
