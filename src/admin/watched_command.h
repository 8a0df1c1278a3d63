// src/admin/watched_command.h: ends the command of a stream when its client loses access.
//
// A stream has no end of its own, and brokers check a password only when a connection opens.
#pragma once

#include <memory>
#include <optional>

#include "millrace/admin/command_runner.h"
#include "millrace/admin/http_message.h"
#include "millrace/base/move_function.h"
#include "millrace/env/clock.h"
#include "millrace/env/timers.h"

namespace millrace::admin {

inline constexpr Duration kAccessCheckInterval = seconds(1);

/// An api_error() once the client may no longer read.
using AccessCheck = MoveFunction<std::optional<HttpResponse>()>;

/// Runs `check` every kAccessCheckInterval, also while the client does not read. After a refusal
/// the process ends, and the command reports the refusal as its failure.
std::unique_ptr<RunningCommand> watch_access(std::unique_ptr<RunningCommand> command,
                                             env::Clock& clock, env::Timers& timers,
                                             AccessCheck check);

}  // namespace millrace::admin
