// src/admin/console_sessions.cc: makes, finds and expires session tokens.
#include "admin/console_sessions.h"

#include <fmt/core.h>

#include <algorithm>
#include <vector>

#include "admin/api_routes.h"
#include "millrace/base/encoding.h"
#include "millrace/base/sha2.h"

namespace millrace::admin {
namespace {

/// Bounds the comparisons for one request. A browser sends one cookie for each matching path.
constexpr size_t kSessionCookiesMax = 4;

/// Browsers share cookies between the ports of a host, where several nodes may listen.
std::string session_cookie_name(const HttpRequest& request) {
    const std::string_view host = header_of(request.headers, "host");
    const size_t colon = host.find_last_not_of("0123456789");
    const bool has_port = colon != std::string_view::npos && host[colon] == ':';
    return fmt::format("millrace_session_{}", has_port ? host.substr(colon + 1) : "default");
}

std::vector<std::string_view> session_tokens(const HttpRequest& request) {
    return cookies_named(request, session_cookie_name(request));
}

bool has_one_of(const ConsoleSession& session, const std::vector<std::string_view>& tokens) {
    return std::any_of(tokens.begin(), tokens.end(), [&](std::string_view token) {
        return equal_in_constant_time(ByteView(token), ByteView(session.token));
    });
}

}  // namespace

std::string ConsoleSessions::open(Credentials credentials, std::string stored_credential,
                                  Instant now) {
    const auto is_same_user = [&](const ConsoleSession& session) {
        return session.credentials.user == credentials.user;
    };
    const auto of_user = std::count_if(sessions_.begin(), sessions_.end(), is_same_user);
    if (static_cast<size_t>(of_user) >= kSessionsOfUserMax) {
        sessions_.erase(std::find_if(sessions_.begin(), sessions_.end(), is_same_user));
    }
    if (sessions_.size() >= kSessionsMax) sessions_.pop_front();

    const std::string number = std::to_string(++opened_);
    const std::vector<uint8_t> digest =
        hmac_sha2(ShaKind::Sha256, ByteView(secret_), ByteView(number));
    std::string token = hex_text({digest.data(), digest.size()});
    sessions_.push_back(
        {token, std::move(credentials), std::move(stored_credential), now + kSessionLifetime});
    return token;
}

const ConsoleSession* ConsoleSessions::find(const HttpRequest& request, Instant now) {
    while (!sessions_.empty() && sessions_.front().expires <= now)
        sessions_.pop_front();
    const auto tokens = session_tokens(request);
    const auto found = std::find_if(sessions_.begin(), sessions_.end(), [&](const auto& session) {
        return has_one_of(session, tokens);
    });
    return found == sessions_.end() ? nullptr : &*found;
}

void ConsoleSessions::close(const HttpRequest& request) {
    const auto tokens = session_tokens(request);
    std::erase_if(sessions_, [&](const auto& session) { return has_one_of(session, tokens); });
}

ConsoleSession* ConsoleSessions::with_token(std::string_view token) {
    const auto found = std::ranges::find(sessions_, token, &ConsoleSession::token);
    return found == sessions_.end() ? nullptr : &*found;
}

ConsoleSession* ConsoleSessions::next_to_renew(Instant now) {
    while (!sessions_.empty() && sessions_.front().expires <= now)
        sessions_.pop_front();
    const auto first = std::ranges::min_element(
        sessions_, {}, [](const ConsoleSession& session) { return session.renew_at.nanos; });
    return first == sessions_.end() || first->renew_at == Instant::never() ? nullptr : &*first;
}

std::vector<std::string_view> cookies_named(const HttpRequest& request, const std::string& name) {
    const std::string start = name + "=";
    std::vector<std::string_view> tokens;
    for (const auto& [header, value] : request.headers) {
        if (header != "cookie") continue;
        for (std::string_view rest = value; !rest.empty() && tokens.size() < kSessionCookiesMax;) {
            const std::string_view cookie = rest.substr(0, rest.find(';'));
            if (cookie.starts_with(start)) tokens.push_back(cookie.substr(start.size()));
            rest.remove_prefix(std::min(rest.find_first_not_of("; ", cookie.size()), rest.size()));
        }
    }
    return tokens;
}

std::pair<std::string, std::string> session_cookie(const HttpRequest& request,
                                                   std::string_view token) {
    // Origin has the browser's scheme, also where a proxy terminates TLS.
    const bool is_https = header_of(request.headers, "origin").starts_with("https://");
    return {"set-cookie",
            fmt::format("{}={}; Path={}{}; HttpOnly; SameSite=Strict{}{}",
                        session_cookie_name(request), token, request.path_prefix, kApiRoot,
                        is_https ? "; Secure" : "", token.empty() ? "; Max-Age=0" : "")};
}

}  // namespace millrace::admin
