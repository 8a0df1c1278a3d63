// include/millrace/transport/worker_program.h: finds millrace-table, starts it, and talks to it.
//
// Every call blocks. Commands use WorkerChild; a node uses env::Workers, which net builds on this.
#pragma once

#include <sys/types.h>

#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "millrace/base/result.h"
#include "millrace/base/time.h"
#include "millrace/worker_link/frames.h"

namespace millrace::transport {

/// The variable in which a node tells its workers their limit of memory, in bytes.
inline constexpr const char* kWorkerMemoryVariable = "TABLE_WORKER_MEMORY_BYTES";
/// The exit code of a worker that has reached it.
inline constexpr int kWorkerOutOfMemory = 12;
/// That of a schema parser whose question took too long.
inline constexpr int kWorkerOutOfTime = 13;

/// The `fix:` line for a program that is not found.
inline constexpr std::string_view kWorkerProgramFix =
    "install the package millrace-table, or put that program beside millrace";

/// Looks beside the running program, in ../lib/millrace from there, and in /usr/lib/millrace.
/// NotFound names these places.
Result<std::string> find_worker_program();

/// The process gets `sockets` from descriptor 3 on, and this one's standard error and environment.
Result<pid_t> spawn_worker(const std::string& program, std::string_view mode,
                           const std::vector<int>& sockets);

/// Kills the process unless it has ended, and collects it. Says how it ended.
std::string end_worker(pid_t pid);

/// Messages on a stream socket, which this does not own. One thread may send while one receives.
class FrameSocket {
  public:
    explicit FrameSocket(int descriptor) : descriptor_(descriptor) {}
    /// Disconnected: the other side has closed. LimitExceeded: the message is too large.
    Status send(std::string_view message, std::optional<Duration> timeout = {}) const;
    /// TimedOut loses nothing, so it may be called again.
    Result<std::string> receive(std::optional<Duration> timeout = {});

  private:
    int descriptor_;
    worker_link::FrameSplitter frames_;
};

/// A worker that answers each message with one message. Destroying this kills it.
class WorkerChild {
  public:
    /// NotFound: the program is not installed.
    static Result<std::unique_ptr<WorkerChild>> start(std::string_view mode);
    WorkerChild(pid_t pid, int socket) : pid_(pid), socket_(socket), link_(socket) {}
    ~WorkerChild();
    WorkerChild(const WorkerChild&) = delete;
    WorkerChild& operator=(const WorkerChild&) = delete;

    /// After TimedOut or Disconnected the process is gone, and every later call fails.
    Result<std::string> call(std::string_view message, Duration timeout);

  private:
    pid_t pid_;
    int socket_;
    FrameSocket link_;
};

}  // namespace millrace::transport
