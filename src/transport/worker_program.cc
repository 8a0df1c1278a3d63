// src/transport/worker_program.cc: posix_spawn, and frames on a socket with poll.
#include "millrace/transport/worker_program.h"

#include <fcntl.h>
#include <poll.h>
#include <spawn.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <chrono>
#include <climits>
#include <csignal>
#include <cstring>

namespace millrace::transport {
namespace {

constexpr const char* kWorkerName = "millrace-table";
constexpr size_t kFrameReadBytes = size_t{64} << 10;

using FrameDeadline = std::optional<std::chrono::steady_clock::time_point>;

FrameDeadline frame_deadline(std::optional<Duration> timeout) {
    if (!timeout) return {};
    return std::chrono::steady_clock::now() + std::chrono::nanoseconds(timeout->nanos);
}

Status await_frame_socket(int descriptor, short event, FrameDeadline deadline) {
    for (;;) {
        int wait_ms = -1;
        if (deadline) {
            const auto left = std::chrono::ceil<std::chrono::milliseconds>(
                *deadline - std::chrono::steady_clock::now());
            wait_ms = static_cast<int>(std::clamp<int64_t>(left.count(), 0, INT_MAX));
        }
        pollfd watched{descriptor, event, 0};
        const int ready = ::poll(&watched, 1, wait_ms);
        if (ready > 0) return {};
        if (ready == 0) return {Errc::TimedOut, "no answer in time"};
        if (errno != EINTR) return {Errc::Disconnected, std::strerror(errno)};
    }
}

Status worker_start_failure(const std::string& what, int error) {
    return {Errc::IoError, "cannot start " + what + ": " + std::strerror(error)};
}

}  // namespace

Result<std::string> find_worker_program() {
    std::array<char, PATH_MAX> self{};
    const ssize_t size = ::readlink("/proc/self/exe", self.data(), self.size());
    std::string beside(self.data(), static_cast<size_t>(std::max<ssize_t>(size, 0)));
    beside.resize(beside.rfind('/') + 1);
    std::vector<std::string> places;
    if (!beside.empty()) places = {beside, beside + "../lib/millrace/"};
    places.emplace_back("/usr/lib/millrace/");
    std::string tried;
    for (const std::string& place : places) {
        std::string program = place + kWorkerName;
        if (::access(program.c_str(), X_OK) == 0) return program;
        tried.append(tried.empty() ? "" : ", ").append(place);
    }
    return Status(Errc::NotFound, "the program millrace-table is not in " + tried);
}

Result<pid_t> spawn_worker(const std::string& program, std::string_view mode,
                           const std::vector<int>& sockets) {
    // Copies above all targets, so that no dup2 replaces a socket that is still to be placed.
    const int end = worker_link::kLinkDescriptor + static_cast<int>(sockets.size());
    std::vector<int> copies;
    int error = 0;
    for (const int socket : sockets) {
        const int copy = ::fcntl(socket, F_DUPFD_CLOEXEC, end);
        if (copy < 0) error = errno;
        if (copy >= 0) copies.push_back(copy);
    }
    posix_spawn_file_actions_t files;
    posix_spawn_file_actions_init(&files);
    int target = worker_link::kLinkDescriptor;
    for (const int copy : copies)
        posix_spawn_file_actions_adddup2(&files, copy, target++);
    posix_spawn_file_actions_addclosefrom_np(&files, end);
    posix_spawn_file_actions_addopen(&files, STDIN_FILENO, "/dev/null", O_RDONLY, 0);
    posix_spawn_file_actions_addopen(&files, STDOUT_FILENO, "/dev/null", O_WRONLY, 0);

    posix_spawnattr_t attributes;
    posix_spawnattr_init(&attributes);
    sigset_t signals;
    ::sigemptyset(&signals);
    posix_spawnattr_setsigmask(&attributes, &signals);
    ::sigfillset(&signals);
    posix_spawnattr_setsigdefault(&attributes, &signals);
    posix_spawnattr_setflags(&attributes, POSIX_SPAWN_SETSIGMASK | POSIX_SPAWN_SETSIGDEF);

    std::string name = kWorkerName;
    std::string argument(mode);
    const std::array<char*, 3> arguments{name.data(), argument.data(), nullptr};
    pid_t pid = -1;
    if (error == 0) {
        error =
            ::posix_spawn(&pid, program.c_str(), &files, &attributes, arguments.data(), environ);
    }
    posix_spawnattr_destroy(&attributes);
    posix_spawn_file_actions_destroy(&files);
    for (const int copy : copies)
        ::close(copy);
    if (error != 0) return worker_start_failure(program, error);
    return pid;
}

std::string end_worker(pid_t pid) {
    // A process that is already exiting keeps its own status.
    ::kill(pid, SIGKILL);
    int status = 0;
    while (::waitpid(pid, &status, 0) < 0) {
        if (errno != EINTR) return "millrace-table ended";
    }
    if (WIFSIGNALED(status)) {
        return "millrace-table was killed by signal " + std::to_string(WTERMSIG(status));
    }
    if (WEXITSTATUS(status) == kWorkerOutOfMemory) {
        return "millrace-table needs more memory than table.worker.memory.bytes allows";
    }
    if (WEXITSTATUS(status) == kWorkerOutOfTime) return std::string(worker_link::kOutOfTimeReason);
    return "millrace-table exited with code " + std::to_string(WEXITSTATUS(status));
}

Status FrameSocket::send(std::string_view message, std::optional<Duration> timeout) const {
    if (message.size() > worker_link::kMessageBytesMax) {
        return {Errc::LimitExceeded, "a message of " + std::to_string(message.size()) +
                                         " bytes is too large for millrace-table"};
    }
    const FrameDeadline deadline = frame_deadline(timeout);
    std::string frame;
    worker_link::append_frame(frame, message);
    for (std::string_view rest = frame; !rest.empty();) {
        const ssize_t sent =
            ::send(descriptor_, rest.data(), rest.size(), MSG_NOSIGNAL | MSG_DONTWAIT);
        if (sent >= 0) {
            rest.remove_prefix(static_cast<size_t>(sent));
        } else if (errno == EAGAIN) {
            MILLRACE_TRY(await_frame_socket(descriptor_, POLLOUT, deadline));
        } else if (errno != EINTR) {
            return {Errc::Disconnected, std::strerror(errno)};
        }
    }
    return {};
}

Result<std::string> FrameSocket::receive(std::optional<Duration> timeout) {
    const FrameDeadline deadline = frame_deadline(timeout);
    for (;;) {
        Result<std::optional<std::string>> message = frames_.next();
        if (!message.ok()) return Status(Errc::Disconnected, message.status().message());
        if (message->has_value()) return std::move(**message);
        MILLRACE_TRY(await_frame_socket(descriptor_, POLLIN, deadline));
        std::array<char, kFrameReadBytes> bytes;
        const ssize_t size = ::recv(descriptor_, bytes.data(), bytes.size(), MSG_DONTWAIT);
        if (size > 0) {
            frames_.feed({bytes.data(), static_cast<size_t>(size)});
        } else if (size == 0) {
            return Status(Errc::Disconnected, "the other side has closed");
        } else if (errno != EAGAIN && errno != EINTR) {
            return Status(Errc::Disconnected, std::strerror(errno));
        }
    }
}

Result<std::unique_ptr<WorkerChild>> WorkerChild::start(std::string_view mode) {
    MILLRACE_TRY_ASSIGN(const std::string program, find_worker_program());
    std::array<int, 2> ends{};
    if (::socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, ends.data()) != 0) {
        return worker_start_failure(program, errno);
    }
    const Result<pid_t> pid = spawn_worker(program, mode, {ends[1]});
    ::close(ends[1]);
    if (pid.ok()) return std::make_unique<WorkerChild>(*pid, ends[0]);
    ::close(ends[0]);
    return pid.status();
}

WorkerChild::~WorkerChild() {
    if (pid_ > 0) end_worker(pid_);
    ::close(socket_);
}

Result<std::string> WorkerChild::call(std::string_view message, Duration timeout) {
    if (pid_ <= 0) return Status(Errc::Disconnected, "millrace-table has ended");
    const Status sent = link_.send(message, timeout);
    if (sent.errc() == Errc::LimitExceeded) return sent;
    Result<std::string> answer = sent.ok() ? link_.receive(timeout) : Result<std::string>(sent);
    if (answer.ok()) return answer;
    const std::string end = end_worker(std::exchange(pid_, -1));
    if (answer.status().errc() != Errc::TimedOut) return Status(Errc::Disconnected, end);
    return Status(Errc::TimedOut, "millrace-table did not answer in time");
}

}  // namespace millrace::transport
