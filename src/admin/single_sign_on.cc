// src/admin/single_sign_on.cc: the two routes of a single sign-on, and the calls to the provider.
#include "admin/single_sign_on.h"

#include <fmt/core.h>

#include <algorithm>
#include <memory>

#include "admin/api_json.h"
#include "admin/asker.h"
#include "admin/history.h"
#include "millrace/base/encoding.h"
#include "millrace/base/escaped_text.h"
#include "millrace/base/log.h"
#include "millrace/base/sha2.h"
#include "millrace/env/background.h"
#include "millrace/env/clock.h"

namespace millrace::admin {
namespace {

constexpr LogChannel kSignOnLog{"admin"};
constexpr const char* kAttemptCookie = "millrace_sign_on";
/// Holds why a log-in failed, until the console's page has shown it. Unlike a parameter of the URL,
/// no link can set it.
constexpr const char* kFailureCookie = "millrace_sign_on_failure";
constexpr size_t kProviderCallsMax = 32;
constexpr size_t kFailureTextBytesMax = 600;
constexpr size_t kOriginBytesMax = 300;
constexpr Duration kDiscoveryLifetime = seconds(3600);
constexpr Duration kRenewalPauseMin = seconds(1);
constexpr Duration kRenewalRetryPause = seconds(15);

std::string field_of(const ApiFields& fields, std::string_view name) {
    const auto found = std::ranges::find(fields, name, &ApiFields::value_type::first);
    return found == fields.end() ? "" : found->second;
}

std::string return_uri(const HttpRequest& request, const SignOnAttempt& attempt) {
    return fmt::format("{}{}{}{}", attempt.origin, request.path_prefix, kApiRoot,
                       kSignOnReturnPath);
}

/// Lax, because the browser comes back from the provider's site.
std::pair<std::string, std::string> attempt_cookie(const HttpRequest& request,
                                                   const std::string& value, bool is_https) {
    return {
        "set-cookie",
        fmt::format("{}={}; Path={}{}{}; HttpOnly; SameSite=Lax; Max-Age={}{}", kAttemptCookie,
                    value, request.path_prefix, kApiRoot, kSignOnReturnPath,
                    value.empty() ? 0 : kSignOnTime.millis() / 1000, is_https ? "; Secure" : "")};
}

HttpResponse back_to_console(const HttpRequest& request, const std::string& path) {
    HttpResponse response{303, "text/plain"};
    response.headers = {{"location", request.path_prefix + path},
                        {"referrer-policy", "no-referrer"},
                        attempt_cookie(request, "", false)};
    return response;
}

HttpResponse failed_sign_on(const HttpRequest& request, const std::string& why) {
    const std::string text = with_controls_escaped(why.substr(0, kFailureTextBytesMax));
    HttpResponse response = back_to_console(request, "/");
    response.headers.emplace_back(
        "set-cookie", fmt::format("{}={}; Path={}/; SameSite=Lax; Max-Age=60", kFailureCookie,
                                  percent_encoded(text), request.path_prefix));
    return response;
}

}  // namespace

std::optional<OpenIdClient> SingleSignOn::client() const {
    const config::BrokerConfig& config = control_.config();
    if (config.text("admin.oidc.client.id").empty() || calls_.get == nullptr) return std::nullopt;
    const auto entrance = token_entrance(config, control_.config_layers());
    if (!entrance) return std::nullopt;
    OpenIdClient own{config.text("admin.oidc.issuer.url"),
                     config.text("admin.oidc.client.id"),
                     config.text("admin.oidc.client.secret"),
                     config.text("admin.oidc.scope"),
                     config.text("admin.oidc.parameters"),
                     config.text("admin.oidc.token"),
                     entrance->bearer.trust};
    if (own.issuer.empty()) own.issuer = entrance->bearer.rules.issuer;
    return own;
}

void SingleSignOn::call_provider(Fetch fetch, Fetched done) {
    if (waiting_.size() >= kProviderCallsMax) {
        return done(Status(Errc::Busy, "too many log-ins wait for the provider"));
    }
    waiting_.push_back({std::move(fetch), std::move(done)});
    if (waiting_.size() == 1) run_first_call();
}

void SingleSignOn::run_first_call() {
    auto outcome = std::make_shared<Result<std::string>>(Errc::Cancelled, "not asked");
    control_.env().background.run(
        [outcome, fetch = std::move(waiting_.front().fetch)]() mutable { *outcome = fetch(); },
        [this, alive = alive_.watch(), outcome] {
            if (!alive) return;
            Fetched done = std::move(waiting_.front().done);
            waiting_.pop_front();
            if (!waiting_.empty()) run_first_call();
            done(std::move(*outcome));
        });
}

void SingleSignOn::discover(const OpenIdClient& own, MoveFunction<void(const Status&)> done) {
    if (provider_ && control_.env().clock.now() < discovered_at_ + kDiscoveryLifetime) {
        return done({});
    }
    call_provider([get = calls_.get, own] { return get(own.discovery_url(), own.trust); },
                  [this, own, then = std::move(done)](const Result<std::string>& document) mutable {
                      Result<OpenIdProvider> found =
                          document.ok() ? parse_discovery(own, *document) : document.status();
                      if (!found.ok()) return then(provider_ ? Status() : found.status());
                      provider_ = *std::move(found);
                      discovered_at_ = control_.env().clock.now();
                      then({});
                  });
}

void SingleSignOn::ask_for_tokens(const OpenIdClient& own, security::TokenRequest request,
                                  MoveFunction<void(Result<IssuedTokens>)> done) {
    MILLRACE_ASSERT(provider_.has_value(), "an attempt begins with the discovery");
    call_provider([post = calls_.post, url = provider_->token_url, trust = own.trust,
                   form = std::move(request)] { return post(url, trust, form); },
                  [own, then = std::move(done)](const Result<std::string>& document) mutable {
                      then(document.ok() ? parse_issued_tokens(own, *document) : document.status());
                  });
}

void SingleSignOn::begin(const HttpRequest& request, Reply<HttpResponse> reply) {
    const auto own = client();
    if (!own) {
        return reply.send(
            api_error(501, "this node has no single sign-on",
                      "Set admin.oidc.client.id, and enable OAUTHBEARER on a listener."));
    }
    const auto body = fields_of_body(request.body, "");
    // The guard has compared Origin with Host. It also has the scheme where a proxy ends TLS.
    SignOnAttempt attempt{std::to_string(++attempts_), control_.env().clock.now() + kSignOnTime,
                          std::string(header_of(request.headers, "origin")),
                          body.ok() ? field_of(body->fields, "next") : ""};
    const bool is_https = attempt.origin.starts_with("https://");
    if ((!is_https && !attempt.origin.starts_with("http://")) ||
        attempt.origin.size() > kOriginBytesMax || attempt.origin.find(' ') != std::string::npos) {
        return reply.send(api_error(400, "only the console's page can begin a single sign-on",
                                    "Send a token as Authorization: Bearer."));
    }
    if (!is_local_path(attempt.next)) attempt.next = "/";
    discover(*own, [this, own = *own, attempt, uri = return_uri(request, attempt),
                    cookie = attempt_cookie(request, attempt.cookie(secret_), is_https),
                    asker = Asker(std::move(reply))](const Status& found) mutable {
        if (!found.ok()) {
            return asker.send(api_error(
                502, fmt::format("cannot read {}: {}", own.discovery_url(), found.message()),
                "Check admin.oidc.issuer.url, and that this node can reach the provider."));
        }
        HttpResponse response;
        response.body =
            fmt::format(R"({{"apiVersion":"v1","kind":"SignOn","url":{}}})"
                        "\n",
                        quoted_json(authorization_url(own, *provider_, attempt, uri, secret_)));
        response.headers.push_back(std::move(cookie));
        asker.send(std::move(response));
    });
}

void SingleSignOn::finish(const HttpRequest& request, const ApiFields& query,
                          Reply<HttpResponse> reply) {
    std::optional<SignOnAttempt> attempt;
    const std::string state = field_of(query, "state");
    for (const std::string_view cookie : cookies_named(request, kAttemptCookie)) {
        auto one = attempt_in_cookie(cookie, secret_, control_.env().clock.now());
        if (one && equal_in_constant_time(ByteView(state), ByteView(one->state(secret_)))) {
            attempt = std::move(one);
        }
    }
    const auto own = client();
    if (!attempt || !own || !provider_) {
        return reply.send(failed_sign_on(
            request, "The log-in has expired, or began in another browser or at another node."));
    }
    if (const std::string error = field_of(query, "error"); !error.empty()) {
        return reply.send(
            failed_sign_on(request, fmt::format("The provider reports {}: {}", error,
                                                field_of(query, "error_description"))));
    }
    if (const std::string issuer = field_of(query, "iss");
        !issuer.empty() && issuer != provider_->issuer) {
        return reply.send(failed_sign_on(request, "The response is that of another provider."));
    }
    HttpRequest head = request;
    head.headers.insert(head.headers.begin(), {"origin", attempt->origin});  // for session_cookie()
    auto asker = std::make_shared<Asker>(std::move(reply));
    const auto fail = [head, asker](const std::string& why) {
        log_info(kSignOnLog, "a single sign-on from {} failed: {}", head.client_address,
                 with_controls_escaped(why));
        asker->send(failed_sign_on(head, why));
    };
    ask_for_tokens(*own,
                   code_request(*own, *provider_, field_of(query, "code"),
                                return_uri(request, *attempt), attempt->verifier(secret_)),
                   [this, head, asker, fail, next = attempt->next](Result<IssuedTokens> issued) {
                       if (!issued.ok())
                           return fail("The provider gave no token: " + issued.status().message());
                       verify_(
                           head, issued->token,
                           [this, alive = alive_.watch(), head, asker, fail, next,
                            tokens = *issued](const Result<ClientAccess>& access) mutable {
                               if (!alive) return;
                               if (!access.ok()) {
                                   return fail("The broker does not accept the provider's token: " +
                                               access.status().message());
                               }
                               sessions_.close(head);
                               HttpResponse response = back_to_console(head, next);
                               response.headers.push_back(
                                   session_cookie(head, open_session(std::move(tokens), *access)));
                               asker->send(std::move(response));
                           });
                   });
}

std::string SingleSignOn::open_session(IssuedTokens issued, const ClientAccess& access) {
    std::string token = sessions_.open({access.principal, "", std::move(issued.token)},
                                       access.stored_credential, control_.env().clock.now());
    ConsoleSession& session = *sessions_.with_token(token);
    session.refresh_token = std::move(issued.refresh_token);
    plan_renewal(session, access.expires.value_or(WallMs{}));
    renew_next();
    return token;
}

void SingleSignOn::plan_renewal(ConsoleSession& session, WallMs expires) {
    if (session.refresh_token.empty()) return;
    env::Clock& clock = control_.env().clock;
    const int64_t left =
        std::min(expires.value - clock.wall().value, kSessionLifetime.millis() * 2);
    session.renew_at = clock.now() + std::max(milliseconds(left / 3 * 2), kRenewalPauseMin);
}

void SingleSignOn::renew_next() {
    const Instant now = control_.env().clock.now();
    ConsoleSession* session = sessions_.next_to_renew(now);
    const auto own = client();
    if (session == nullptr || is_renewing_ || !own || !provider_) return;
    if (now < session->renew_at) {
        return renewal_.arm(control_.env().timers, session->renew_at, [this] { renew_next(); });
    }
    is_renewing_ = true;
    session->renew_at = now + kRenewalRetryPause;
    ask_for_tokens(*own, refresh_request(*own, *provider_, session->refresh_token),
                   [this, token = session->token](Result<IssuedTokens> issued) {
                       is_renewing_ = false;
                       on_renewed(token, std::move(issued));
                       renewal_.arm(control_.env().timers, control_.env().clock.now(),
                                    [this] { renew_next(); });
                   });
}

/// A session whose token is not renewed ends when the token expires.
void SingleSignOn::on_renewed(const std::string& session_token, Result<IssuedTokens> issued) {
    ConsoleSession* session = sessions_.with_token(session_token);
    if (session == nullptr) return;
    const auto access_with = [&](const std::string& token) {
        return client_access(control_.config(), control_.config_layers(), control_.image(),
                             Credentials{"", "", token});
    };
    const Result<ClientAccess> access = issued.ok() ? access_with(issued->token) : issued.status();
    if (access.ok() && access->principal == session->credentials.user && access->expires) {
        session->credentials.token = std::move(issued->token);
        if (!issued->refresh_token.empty())
            session->refresh_token = std::move(issued->refresh_token);
        return plan_renewal(*session, *access->expires);
    }
    const Result<ClientAccess> old = access_with(session->credentials.token);
    if (old.ok() && old->expires.value_or(WallMs{}) > control_.env().clock.wall()) return;
    session->renew_at = Instant::never();
    log_info(
        kSignOnLog, "the console session of {} has ended, because its token was not renewed: {}",
        with_controls_escaped(session->credentials.user),
        with_controls_escaped(access.ok() ? "it names another user" : access.status().message()));
}

}  // namespace millrace::admin
