// src/admin/session_route.h: the request and response bodies of /api/v1/session. Pure.
#pragma once

#include <cstddef>
#include <string>
#include <string_view>

#include "admin/api_login.h"
#include "millrace/admin/http_message.h"
#include "millrace/base/result.h"

namespace millrace::admin {

/// Below kApiRoot. It runs no command of its own, so api_table.cc does not list it.
inline constexpr std::string_view kSessionPath = "/session";
inline constexpr size_t kLogInFieldBytesMax = 4096;

/// Of {"user":..., "password":...}. InvalidInput says what is wrong, and never quotes the password.
Result<Credentials> log_in_credentials(const std::string& body);

/// What the console offers a user who is not logged in.
HttpResponse log_in_methods(bool password, bool single_sign_on);

/// The client's principal, how it authenticated, whether the API is read-only, the cluster's id and
/// this node's version.
HttpResponse session_description(const ClientAccess& access, bool read_only,
                                 std::string_view cluster_id);

}  // namespace millrace::admin
