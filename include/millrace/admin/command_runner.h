// include/millrace/admin/command_runner.h: commands of this program, run as processes of their own.
//
// An interface: net implements it, and tests supply answers. On the control shard.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "millrace/base/reply.h"
#include "millrace/base/time.h"

namespace millrace::admin {

enum class CommandKind : uint8_t {
    Answer,  // ends by itself, at the latest after kCommandTimeMax
    Stream,  // goes on until nobody reads any more
    Task,    // goes on until it is done
};

/// Processes at once, by kind: each takes about 10 MB and a part of a core.
inline constexpr size_t kAnswersAtOnceMax = 4;
inline constexpr size_t kStreamsAtOnceMax = 16;
inline constexpr size_t kTasksAtOnceMax = 4;
/// Answers that wait for their turn.
inline constexpr size_t kAnswersWaitingMax = 32;
inline constexpr Duration kCommandTimeMax = seconds(60);

struct Command {
    CommandKind kind = CommandKind::Answer;
    std::vector<std::string> words;  // behind the program's name; everybody on this host can read them
    /// What --command-config=kClientConfigPath finds; may hold a password. Empty: no such file.
    std::string client_config{};
    std::string input{};  // standard input
    /// Arguments that follow `words` but are not visible in /proc/PID/cmdline. None contains a zero byte.
    std::vector<std::string> private_words{};
};
inline constexpr const char* kClientConfigPath = "/proc/self/fd/3";

/// Destroying it ends the process; an answer of its own may do that.
class RunningCommand {
  public:
    virtual ~RunningCommand() = default;
    /// Some bytes of standard output; none at its end. Never answers before this call returns. The
    /// process waits while nobody asks. One question at a time, dropped with this object.
    virtual void read(Reply<std::string> piece) = 0;
    /// After the end: the exit code, or -1 when there is none, and the last part of standard error.
    virtual int exit_code() const = 0;
    virtual const std::string& errors() const = 0;
};

class CommandRunner {
  public:
    virtual ~CommandRunner() = default;
    /// Null when too many run or wait.
    virtual std::unique_ptr<RunningCommand> start(Command command) = 0;
    /// The numeric addresses from which commands can connect; nothing if the system does not report them.
    virtual std::optional<std::vector<std::string>> source_addresses() const = 0;
};

}  // namespace millrace::admin
