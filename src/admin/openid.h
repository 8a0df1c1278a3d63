// src/admin/openid.h: the messages of OpenID Connect's authorization code flow with PKCE. Pure.
//
// Sources: OpenID Connect Core 3.1 and Discovery 4; RFC 6749, 7636 and 9207.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "millrace/base/result.h"
#include "millrace/base/time.h"
#include "millrace/security/bearer_tokens.h"

namespace millrace::admin {

struct OpenIdClient {
    std::string issuer;
    std::string id;
    std::string secret;  // empty for a public client
    std::string scope;
    std::string parameters;  // an encoded query
    std::string token_field;
    security::IssuerTrust trust{};

    std::string discovery_url() const;
};

struct OpenIdProvider {
    std::string issuer;
    std::string authorization_url;
    std::string token_url;
    bool takes_basic = true;  // the secret goes in the Authorization header, else in the form
};
/// The document must be that of the client's issuer, and keep to TLS if the issuer has it.
Result<OpenIdProvider> parse_discovery(const OpenIdClient& client, std::string_view document);

/// The user has this long to log in at the provider.
inline constexpr Duration kSignOnTime = seconds(600);

/// One attempt to log in. The browser keeps it in a cookie, so an attempt costs the node no memory.
struct SignOnAttempt {
    std::string id;  // never repeats
    Instant expires;
    std::string origin;  // "https://kafka.example:9644"
    std::string next;    // the page to return to, below the path prefix

    /// All three depend on `secret`. Only the cookie's holder can end the attempt.
    std::string cookie(std::string_view secret) const;
    std::string state(std::string_view secret) const;
    std::string verifier(std::string_view secret) const;
};
/// Nothing if the cookie was not made with `secret`, or has expired.
std::optional<SignOnAttempt> attempt_in_cookie(std::string_view cookie, std::string_view secret,
                                               Instant now);
/// Whether a browser takes it for a path of the same origin.
bool is_local_path(std::string_view path);

std::string authorization_url(const OpenIdClient& client, const OpenIdProvider& provider,
                              const SignOnAttempt& attempt, const std::string& redirect_uri,
                              std::string_view secret);
security::TokenRequest code_request(const OpenIdClient& client, const OpenIdProvider& provider,
                                    const std::string& code, const std::string& redirect_uri,
                                    const std::string& verifier);
security::TokenRequest refresh_request(const OpenIdClient& client, const OpenIdProvider& provider,
                                       const std::string& refresh_token);

struct IssuedTokens {
    std::string token;          // for the brokers
    std::string refresh_token;  // may be empty
};
Result<IssuedTokens> parse_issued_tokens(const OpenIdClient& client, std::string_view document);

}  // namespace millrace::admin
