// src/admin/api_guard.cc: Host, Origin and what a browser says of the page that asks.
#include "admin/api_guard.h"

#include <algorithm>

#include "admin/api_json.h"
#include "millrace/base/text.h"
#include "millrace/config/admin_listener.h"
#include "millrace/metadata/config_def.h"
#include "millrace/security/host.h"

namespace millrace::admin {
namespace {

bool contains(const std::vector<std::string>& list, const std::string& word) {
    return std::find(list.begin(), list.end(), word) != list.end();
}

/// "name" of "name:9644", "::1" of "[::1]:9644".
std::string host_of(std::string_view authority) {
    if (authority.starts_with('[')) return lower_case(authority.substr(1, authority.find(']') - 1));
    return lower_case(authority.substr(0, authority.find(':')));
}

/// Whoever can make a browser ask an address has no name there that could become another's.
bool is_own_name(const std::string& host, const GuardRules& rules) {
    return host == "localhost" || security::parse_host_address(host) || contains(rules.hosts, host);
}

/// The scheme says nothing: a proxy may speak TLS for this node.
bool is_same_origin(const HttpRequest& request, std::string_view origin) {
    const size_t scheme_end = origin.find("://");
    return scheme_end != std::string_view::npos &&
           lower_case(origin.substr(scheme_end + 3)) == lower_case(header_of(request.headers, "host"));
}

bool may_read(std::string_view origin, const GuardRules& rules) {
    return contains(rules.read_origins, "*") || contains(rules.read_origins, lower_case(origin));
}

bool only_reads(const HttpRequest& request) {
    return request.method == "GET" || request.method == "HEAD" || request.method == "OPTIONS";
}

std::optional<HttpResponse> foreign_host_refusal(const HttpRequest& request, const GuardRules& rules) {
    const std::string host = host_of(header_of(request.headers, "host"));
    if (is_own_name(host, rules)) return std::nullopt;
    return api_error(403, "the host name '" + host + "' is not allowed for this node",
                     "Use the node's IP address, or add the name to admin.allowed.hosts.");
}

/// A script may replace User-Agent, so the presence of any field that browsers add by themselves counts too.
bool is_from_browser(const HttpRequest& request) {
    return std::any_of(request.headers.begin(), request.headers.end(), [](const auto& field) {
        const std::string& name = field.first;
        return name == "accept-language" || name == "origin" || name == "referer" || name.starts_with("sec-") ||
               (name == "user-agent" && field.second.starts_with("Mozilla/"));
    });
}

}  // namespace

GuardRules guard_rules(const config::BrokerConfig& config) {
    GuardRules rules;
    for (const config::Listener& listener : config.advertised_listeners) rules.hosts.push_back(lower_case(listener.host));
    for (const char* key : config::kHttpListenerKeys) {
        const auto own = config::parse_admin_listener(config.text(key), key);
        if (own.ok() && *own) rules.hosts.push_back(lower_case((*own)->host));
    }
    for (const std::string& name : metadata::split_config_list(config.text("admin.allowed.hosts"))) {
        rules.hosts.push_back(lower_case(name));
    }
    for (const std::string& origin : metadata::split_config_list(config.text("admin.cors.origins"))) {
        rules.read_origins.push_back(lower_case(origin));
    }
    rules.allows_plaintext = lower_case(config.text("admin.allow.plaintext")) == "true";
    return rules;
}

std::optional<HttpResponse> refusal_of(const HttpRequest& request, const GuardRules& rules) {
    if (!request.is_private && !rules.allows_plaintext) {
        return api_error(403, "the API requires TLS for requests from other hosts",
                         "Use an https:// address in admin.listeners, or set admin.allow.plaintext=true on a "
                         "trusted network.");
    }
    if (auto refusal = foreign_host_refusal(request, rules)) return refusal;
    const std::string_view origin = header_of(request.headers, "origin");
    if (!origin.empty() && !is_same_origin(request, origin)) {
        if (!only_reads(request)) {
            return api_error(403, "cross-origin requests are read-only",
                             "Send the request from the console or from a client that is not a browser. A reverse "
                             "proxy must pass the Host header unchanged.");
        }
        if (!may_read(origin, rules)) {
            return api_error(403, "the origin " + std::string(origin) + " is not allowed",
                             "Add the origin to admin.cors.origins.");
        }
    }
    // A picture or a script of a page elsewhere names no origin.
    const std::string_view site = header_of(request.headers, "sec-fetch-site");
    const bool is_elsewhere = origin.empty() && (site == "cross-site" || site == "same-site");
    if (is_elsewhere && (!only_reads(request) || header_of(request.headers, "sec-fetch-mode") != "navigate")) {
        return api_error(403, "other sites may not embed this URL", "Open the URL directly.");
    }
    return std::nullopt;
}

std::optional<HttpResponse> browser_refusal_of(const HttpRequest& request, const GuardRules& rules) {
    if (!is_from_browser(request)) return std::nullopt;
    return foreign_host_refusal(request, rules);
}

std::optional<HttpResponse> ambient_refusal_of(const HttpRequest& request) {
    const std::string_view origin = header_of(request.headers, "origin");
    const std::string_view site = header_of(request.headers, "sec-fetch-site");
    // Sec-Fetch-Site also reveals a page that has this host name and another scheme.
    const bool is_foreign = !is_same_origin(request, origin) || site == "cross-site" || site == "same-site";
    if (origin.empty() || !is_foreign) return std::nullopt;  // refusal_of() covers requests without an origin
    return api_error(403, "pages of other origins cannot use the console's session or a client certificate",
                     "Send a SASL user's password in the Authorization header, or use a client that is not a browser.");
}

/// PowerShell also calls itself Mozilla, and needs the challenge.
bool keeps_passwords(const HttpRequest& request) {
    const auto has = [&request](std::string_view name) { return !header_of(request.headers, name).empty(); };
    return header_of(request.headers, "user-agent").starts_with("Mozilla/") &&
           (has("accept-language") || has("sec-fetch-site"));
}

void replace_basic_challenge(HttpResponse& response) {
    for (auto& [name, value] : response.headers) {
        if (name == "www-authenticate") value = "Cookie realm=\"millrace\"";
    }
}

HttpHeaders headers_for_origin(const HttpRequest& request, const GuardRules& rules) {
    const std::string_view origin = header_of(request.headers, "origin");
    if (origin.empty() || is_same_origin(request, origin) || !may_read(origin, rules)) return {};
    return {{"access-control-allow-origin", std::string(origin)}, {"vary", "origin"}};
}

}  // namespace millrace::admin
