// src/admin/api_command.h: the command that answers a request of the API. Pure.
#pragma once

#include "admin/api_login.h"
#include "admin/api_routes.h"
#include "millrace/admin/command_runner.h"
#include "millrace/admin/http_message.h"
#include "millrace/base/result.h"

namespace millrace::admin {

/// Everything that the client sent goes into the command's private words or its standard input.
/// InvalidInput says what is wrong with the request. REQUIRES: `match` has a route with a command.
Result<Command> api_command(const ApiMatch& match, const ApiTarget& target,
                            const HttpRequest& request, const ClientAccess& access);

/// A command that only checks the client's password: every authenticated user may run it.
Command login_command(const ClientAccess& access);

}  // namespace millrace::admin
