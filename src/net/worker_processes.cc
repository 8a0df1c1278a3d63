// src/net/worker_processes.cc: a worker's socket pairs, its frames, and its end.
#include "millrace/net/worker_processes.h"

#include <fcntl.h>
#include <sys/socket.h>
#include <unistd.h>

#include <array>
#include <cerrno>
#include <cstring>
#include <string>
#include <utility>
#include <vector>

#include "millrace/net/runtime.h"
#include "millrace/transport/worker_program.h"
#include "millrace/worker_link/frames.h"
#include "net/connections.h"
#include "net/event_loop.h"
#include "net/task_threads.h"

namespace millrace::net {
namespace {

constexpr size_t kWorkerUnreadBytesMax = size_t{128} << 20;
constexpr size_t kWorkerReadBytes = size_t{64} << 10;
/// Then other events of the shard have their turn.
constexpr int kWorkerReadsInARowMax = 8;
/// Asked for; the kernel grants at most net.core.wmem_max.
constexpr int kWorkerSendBufferBytes = 4 << 20;

/// Used only by the thread that starts and collects processes, once it has been handed over.
struct WorkerLaunch {
    WorkerLaunch() = default;
    ~WorkerLaunch() { close_sockets(); }
    WorkerLaunch(const WorkerLaunch&) = delete;
    WorkerLaunch& operator=(const WorkerLaunch&) = delete;

    void close_sockets() {
        for (const int socket : std::exchange(sockets, {}))
            ::close(socket);
    }
    /// After a failure the node sees its sockets close.
    void start(const std::string& mode) {
        const Result<std::string> program = transport::find_worker_program();
        const Result<pid_t> started =
            program.ok() ? transport::spawn_worker(*program, mode, sockets) : program.status();
        if (started.ok()) pid = *started;
        failure = started.status().message();
        close_sockets();
    }
    std::string end() { return pid > 0 ? transport::end_worker(std::exchange(pid, -1)) : failure; }

    std::vector<int> sockets;  // the worker's ends
    pid_t pid = -1;
    std::string failure;
};

/// Lives until the end of the turn in which its handle was destroyed.
class WorkerProcess final : public SocketHandler,
                            public std::enable_shared_from_this<WorkerProcess> {
  public:
    WorkerProcess(EventLoop& loop, TaskThreads& launcher, env::WorkerStart start)
        : loop_(loop), launcher_(launcher), start_(std::move(start)) {}
    virtual ~WorkerProcess() = default;
    WorkerProcess(const WorkerProcess&) = delete;
    WorkerProcess& operator=(const WorkerProcess&) = delete;

    void open(api::SessionHost& host) {
        const Status connected = connect(host);
        if (!connected.ok()) return end("cannot start millrace-table: " + connected.message());
        launcher_.run([launch = launch_, mode = start_.mode] { launch->start(mode); });
    }

    const std::shared_ptr<Connections>& connections() const { return connections_; }

    void send(std::string_view message) {
        if (has_ended_) return;
        if (message.size() > worker_link::kMessageBytesMax) {
            return end("a message for millrace-table is too large");
        }
        if (output_.size() - sent_ > kWorkerUnreadBytesMax) {
            return end("millrace-table does not read its messages");
        }
        worker_link::append_frame(output_, message);
        flush();
    }

    void abandon() {
        is_wanted_ = false;
        end({});
        loop_.post([self = shared_from_this()] {});  // events of this turn may name it
    }

    void on_socket(uint32_t /*events*/) override {
        flush();
        receive();
    }

  private:
    Result<int> make_pair() {
        std::array<int, 2> ends{};
        if (::socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, ends.data()) != 0) {
            return Status(Errc::LimitExceeded, std::strerror(errno));
        }
        launch_->sockets.push_back(ends[1]);
        ::fcntl(ends[0], F_SETFL, O_NONBLOCK);
        ::setsockopt(ends[0], SOL_SOCKET, SO_SNDBUF, &kWorkerSendBufferBytes, sizeof(int));
        return ends[0];
    }

    Status connect(api::SessionHost& host) {
        MILLRACE_TRY_ASSIGN(link_, make_pair());
        MILLRACE_TRY(loop_.watch_socket(link_, this));
        if (start_.kafka_connections == 0) return {};
        // They count for no listener's limits, are never idle for too long, and stay on this shard.
        Connections::Events events;
        events.on_closed = [](const api::ConnectionFacts&, size_t) {};
        events.on_removed = [] {};
        events.on_preference = [](ConnectionName, ShardId) {};
        const Connections::Options options{milliseconds(-1), ServerOptions{}.sendfile_bytes_min};
        connections_ = std::make_shared<Connections>(loop_, host, options, std::move(events));
        for (uint32_t i = 0; i < start_.kafka_connections; ++i) {
            MILLRACE_TRY_ASSIGN(const int socket, make_pair());
            api::ConnectionFacts facts;
            facts.listener = "WORKER";
            facts.principal = "User:millrace-table";
            facts.local_host = facts.peer_host = "127.0.0.1";
            facts.opened = loop_.now();
            MILLRACE_TRY(connections_->open(socket, nullptr, std::move(facts), 0));
        }
        return {};
    }

    /// A failure is left to receive(), which first reads what the worker has sent.
    void flush() {
        while (link_ >= 0 && sent_ < output_.size()) {
            const ssize_t sent =
                ::send(link_, output_.data() + sent_, output_.size() - sent_, MSG_NOSIGNAL);
            if (sent < 0 && errno != EINTR) break;
            if (sent > 0) sent_ += static_cast<size_t>(sent);
        }
        if (sent_ <= output_.size() / 2) return;
        output_.substr(std::exchange(sent_, 0)).swap(output_);
    }

    void receive() {
        for (int reads = 0; reads < kWorkerReadsInARowMax; ++reads) {
            if (has_ended_) return;
            std::array<char, kWorkerReadBytes> bytes;
            const ssize_t size = ::recv(link_, bytes.data(), bytes.size(), 0);
            if (size < 0 && errno == EAGAIN) return;
            if (size < 0 && errno == EINTR) continue;
            if (size <= 0) return end({});
            frames_.feed({bytes.data(), static_cast<size_t>(size)});
            deliver();
        }
        loop_.post_from_any_thread([self = shared_from_this()] { self->receive(); });
    }

    void deliver() {
        while (!has_ended_) {
            Result<std::optional<std::string>> message = frames_.next();
            if (!message.ok()) return end("millrace-table sent " + message.status().message());
            if (!message->has_value()) return;
            start_.on_message(std::move(**message));
        }
    }

    /// `reason`: empty if the way that the process ended is all there is to say.
    void end(std::string reason) {
        if (std::exchange(has_ended_, true)) return;
        // Later, because a request of one of these connections may be the cause.
        if (connections_) {
            loop_.post_from_any_thread([all = connections_] { all->drain(Instant{}, nullptr); });
        }
        if (link_ >= 0) {
            loop_.forget_socket(link_);
            ::close(std::exchange(link_, -1));
        }
        launcher_.run(
            [launch = launch_, &loop = loop_, weak = weak_from_this(), reason = std::move(reason)] {
                const std::string ended = launch->end();
                loop.post_from_any_thread([weak, said = reason.empty() ? ended : reason] {
                    const std::shared_ptr<WorkerProcess> self = weak.lock();
                    if (self && self->is_wanted_) self->start_.on_exit(said);
                });
            });
    }

    EventLoop& loop_;
    TaskThreads& launcher_;
    env::WorkerStart start_;
    std::shared_ptr<WorkerLaunch> launch_ = std::make_shared<WorkerLaunch>();
    std::shared_ptr<Connections> connections_;
    int link_ = -1;
    worker_link::FrameSplitter frames_;
    std::string output_;
    size_t sent_ = 0;  // of output_
    bool has_ended_ = false;
    bool is_wanted_ = true;
};

class WorkerHandle final : public env::Worker {
  public:
    explicit WorkerHandle(std::shared_ptr<WorkerProcess> process) : process_(std::move(process)) {}
    // NOLINTNEXTLINE(bugprone-exception-escape): out of memory ends the process
    ~WorkerHandle() override { process_->abandon(); }
    WorkerHandle(const WorkerHandle&) = delete;
    WorkerHandle& operator=(const WorkerHandle&) = delete;
    void send(std::string_view message) override { process_->send(message); }

  private:
    std::shared_ptr<WorkerProcess> process_;
};

class WorkerProcesses final : public env::Workers {
  public:
    WorkerProcesses(EventLoop& loop, api::SessionHost& host) : loop_(loop), host_(host) {}
    ~WorkerProcesses() override {
        launcher_.stop();
        // Sessions must not outlive their host, and the loop runs nothing any more.
        for (const auto& weak : served_) {
            if (const std::shared_ptr<Connections> connections = weak.lock()) connections->end();
        }
    }
    WorkerProcesses(const WorkerProcesses&) = delete;
    WorkerProcesses& operator=(const WorkerProcesses&) = delete;

    std::unique_ptr<env::Worker> start(env::WorkerStart start) override {
        auto process = std::make_shared<WorkerProcess>(loop_, launcher_, std::move(start));
        process->open(host_);
        std::erase_if(served_, [](const auto& weak) { return weak.expired(); });
        served_.emplace_back(process->connections());
        return std::make_unique<WorkerHandle>(std::move(process));
    }

  private:
    EventLoop& loop_;
    api::SessionHost& host_;
    std::vector<std::weak_ptr<Connections>> served_;
    /// One thread, so that a process is collected after its start. A worker's parent-death signal
    /// comes when this thread ends.
    TaskThreads launcher_{"workers", 1};
};

}  // namespace

std::unique_ptr<env::Workers> make_worker_processes(Runtime& runtime, api::SessionHost& host) {
    return std::make_unique<WorkerProcesses>(runtime.loop(ShardId{0}), host);
}

}  // namespace millrace::net
