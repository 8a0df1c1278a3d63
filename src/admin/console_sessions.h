// src/admin/console_sessions.h: the users who logged in to this node's console, and their cookies.
//
// A browser gets a random token instead of keeping the password, so that log-out takes effect on
// the node. Every command authenticates again, so a session keeps the password in memory. Pure.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "admin/api_login.h"
#include "millrace/admin/http_message.h"
#include "millrace/base/time.h"

namespace millrace::admin {

inline constexpr Duration kSessionLifetime = seconds(int64_t{12} * 3600);
/// Beyond these limits the oldest session of the user, or of the node, ends.
inline constexpr size_t kSessionsOfUserMax = 20;
inline constexpr size_t kSessionsMax = 1000;

struct ConsoleSession {
    std::string token;
    Credentials credentials;
    std::string stored_credential;  // ClientAccess::stored_credential at the time of the log-in
    Instant expires;
    /// Of single sign-on: with what and when credentials.token is renewed.
    std::string refresh_token{};
    Instant renew_at = Instant::never();
};

class ConsoleSessions {
  public:
    /// `secret` must be unpredictable and used for nothing else.
    explicit ConsoleSessions(std::string secret) : secret_(std::move(secret)) {}

    /// Returns the token. REQUIRES: a listener has accepted the credentials.
    std::string open(Credentials credentials, std::string stored_credential, Instant now);
    /// The session of the request's cookie, or null. Valid until the next call.
    const ConsoleSession* find(const HttpRequest& request, Instant now);
    void close(const HttpRequest& request);

    /// These results are valid until the next call, too.
    ConsoleSession* with_token(std::string_view token);
    /// The session with the earliest renew_at; null if none is ever renewed.
    ConsoleSession* next_to_renew(Instant now);

  private:
    std::string secret_;
    uint64_t opened_ = 0;
    std::deque<ConsoleSession> sessions_;  // oldest first
};

/// The values of the request's cookies of that name.
std::vector<std::string_view> cookies_named(const HttpRequest& request, const std::string& name);

/// The Set-Cookie header for the response to `request`. An empty token deletes the cookie.
std::pair<std::string, std::string> session_cookie(const HttpRequest& request,
                                                   std::string_view token);

}  // namespace millrace::admin
