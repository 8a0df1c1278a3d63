// src/admin/api_guard.h: which requests the API listens to at all, whoever sends them.
//
// A browser sends requests for any page that it shows, also to addresses that only its user can reach.
// So a request must name this node as one of its own names (or a page could point a name of its own here:
// DNS rebinding), and a page must come from here, or from an origin that admin.cors.origins allows to read.
// Passwords and records travel in the clear only within this host, unless admin.allow.plaintext says so.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "millrace/admin/http_message.h"
#include "millrace/config/config.h"

namespace millrace::admin {

struct GuardRules {
    std::vector<std::string> hosts;         // lower case; beside addresses and localhost
    std::vector<std::string> read_origins;  // "https://dashboards.example", "null" for files, "*"
    bool allows_plaintext = false;
};
GuardRules guard_rules(const config::BrokerConfig& config);

/// Why the request is refused; nothing when it may go on.
std::optional<HttpResponse> refusal_of(const HttpRequest& request, const GuardRules& rules);

/// For pages that need no authentication but name topics or groups. A browser must address the node by one of its
/// own names; scrapers and probes may use any name that resolves to it.
std::optional<HttpResponse> browser_refusal_of(const HttpRequest& request, const GuardRules& rules);

/// For credentials that a browser adds by itself: a cookie or a client certificate. No page of another origin may
/// use them, even if admin.cors.origins lists it.
std::optional<HttpResponse> ambient_refusal_of(const HttpRequest& request);

/// Whether the client would answer a Basic challenge with a dialog, and keep the password beyond a log-out.
bool keeps_passwords(const HttpRequest& request);

/// A browser shows no password dialog for a scheme that it does not know.
void replace_basic_challenge(HttpResponse& response);

/// What a page elsewhere needs to read the answer; empty for pages of this node.
HttpHeaders headers_for_origin(const HttpRequest& request, const GuardRules& rules);

}  // namespace millrace::admin
