// src/admin/command_answer.h: what a command prints, on its way to whoever asked.
//
// A failure leaves with the status that its exit code means; a reader who is gone ends the command, unless it
// has begun something that has to go on.
#pragma once

#include <memory>

#include "admin/api_routes.h"
#include "millrace/admin/command_runner.h"
#include "millrace/admin/http_message.h"

namespace millrace::admin {

/// `errors` is what a command with this exit code printed on standard error.
HttpResponse failure_with(int exit_code, const std::string& errors);
/// Of a command that has ended: what it printed, with the status that its exit code means.
HttpResponse failure_of(const RunningCommand& command);

void answer_with(std::unique_ptr<RunningCommand> command, ApiAnswer form, Reply<HttpResponse> reply);

}  // namespace millrace::admin
