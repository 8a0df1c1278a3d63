// src/admin/single_sign_on.h: logs a browser in at an OpenID Connect provider, and renews its
// token.
//
// The node trusts no token by itself. A session opens only after a command has logged in to a
// broker with the token, so its user has the principal and the ACLs of a Kafka client with that
// token.
#pragma once

#include <cstdint>
#include <deque>
#include <optional>
#include <string>

#include "admin/api_routes.h"
#include "admin/console_sessions.h"
#include "admin/openid.h"
#include "millrace/admin/issuer_calls.h"
#include "millrace/base/lifetime.h"
#include "millrace/base/move_function.h"
#include "millrace/broker/shard.h"
#include "millrace/env/timer.h"

namespace millrace::admin {

/// Below kApiRoot. GET lists the ways to log in, and POST begins a single sign-on.
inline constexpr std::string_view kSignOnPath = "/session/sign-on";
/// The provider sends the browser back to this path.
inline constexpr std::string_view kSignOnReturnPath = "/session/callback";

/// On the control shard.
class SingleSignOn {
  public:
    /// Runs a command with the token, and reports the principal that a broker has accepted.
    using Verify = MoveFunction<void(const HttpRequest& request, const std::string& token,
                                     MoveFunction<void(Result<ClientAccess>)> done)>;

    /// `secret` must be unpredictable and used for nothing else.
    SingleSignOn(broker::Shard& control, ConsoleSessions& sessions, IssuerCalls calls,
                 std::string secret, Verify verify)
        : control_(control),
          sessions_(sessions),
          calls_(calls),
          secret_(std::move(secret)),
          verify_(std::move(verify)) {}

    bool is_enabled() const { return client().has_value(); }
    /// Answers with the provider's URL, to which the page sends the browser.
    void begin(const HttpRequest& request, Reply<HttpResponse> reply);
    /// Answers with a redirect to the console.
    void finish(const HttpRequest& request, const ApiFields& query, Reply<HttpResponse> reply);

  private:
    using Fetch = MoveFunction<Result<std::string>()>;
    using Fetched = MoveFunction<void(Result<std::string>)>;
    struct Call {
        Fetch fetch;
        Fetched done;
    };

    std::optional<OpenIdClient> client() const;
    /// One call runs at a time, because it blocks a background thread that the logs need too.
    void call_provider(Fetch fetch, Fetched done);
    void run_first_call();
    void discover(const OpenIdClient& own, MoveFunction<void(const Status&)> done);
    void ask_for_tokens(const OpenIdClient& own, security::TokenRequest request,
                        MoveFunction<void(Result<IssuedTokens>)> done);
    std::string open_session(IssuedTokens issued, const ClientAccess& access);
    void plan_renewal(ConsoleSession& session, WallMs expires);
    void renew_next();
    void on_renewed(const std::string& session_token, Result<IssuedTokens> issued);

    broker::Shard& control_;
    ConsoleSessions& sessions_;
    const IssuerCalls calls_;
    const std::string secret_;
    Verify verify_;
    uint64_t attempts_ = 0;
    std::optional<OpenIdProvider> provider_;
    Instant discovered_at_;
    std::deque<Call> waiting_;  // the first one runs
    bool is_renewing_ = false;
    env::Timer renewal_;
    Lifetime alive_;
};

}  // namespace millrace::admin
