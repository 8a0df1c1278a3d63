// src/admin/certificate_user.cc: finds the listener whose rules apply to a browser's certificate.
#include "admin/certificate_user.h"

#include <fmt/core.h>

#include <algorithm>
#include <optional>
#include <utility>

#include "millrace/config/admin_listener.h"
#include "millrace/config/tls.h"
#include "millrace/security/assumed_principal.h"
#include "millrace/security/certificate_names.h"

namespace millrace::admin {
namespace {

/// Nothing unless the listener asks for client certificates.
std::optional<config::TlsListener> mutual_tls_of(const metadata::BrokerConfigLayers& layers,
                                                 std::string_view name) {
    auto tls = config::make_tls_listener(layers, name, SecurityProtocol::Ssl);
    if (!tls.ok() || tls->settings.client_auth == security::TlsClientAuth::None)
        return std::nullopt;
    return *std::move(tls);
}

bool trusts_the_same(const security::TlsSettings& a, const security::TlsSettings& b) {
    return a.truststore_location == b.truststore_location &&
           a.truststore_certificates == b.truststore_certificates &&
           a.allows_weak_certificates == b.allows_weak_certificates;
}

}  // namespace

bool uses_mutual_tls(const config::Listener& listener, const metadata::BrokerConfigLayers& layers) {
    return listener.protocol == SecurityProtocol::Ssl && mutual_tls_of(layers, listener.name);
}

Result<std::string> certificate_principal(const config::BrokerConfig& config,
                                          const metadata::BrokerConfigLayers& layers,
                                          const std::vector<const config::Listener*>& listeners,
                                          const std::string& subject) {
    const bool has_tls = std::ranges::any_of(config::kHttpListenerKeys, [&config](const char* key) {
        const auto address = config::parse_admin_listener(config.text(key), key);
        return address.ok() && *address && (*address)->has_tls;
    });
    const auto own = mutual_tls_of(layers, config::kAdminListenerName);
    if (!has_tls || !own) {
        return {Errc::Unsupported,
                "the console and API need a SASL listener or client certificates; this node has "
                "only mutual TLS, and admin.listeners does not ask for a certificate\n"
                "Set admin.listeners to an https:// address and "
                "listener.name.admin.ssl.client.auth=requested. Then connect with a client "
                "certificate."};
    }
    // The rules of a listener for clients take precedence over those of the inter-broker listener.
    std::string name;
    std::string rules;
    for (const config::Listener* listener : listeners) {
        if (listener->protocol != SecurityProtocol::Ssl) continue;
        auto tls = mutual_tls_of(layers, listener->name);
        if (!tls || !trusts_the_same(tls->settings, own->settings)) continue;
        name = listener->name;
        rules = std::move(tls->principal_rules);
        if (name != config.inter_broker_listener_name) break;
    }
    if (name.empty()) {
        return {Errc::Unsupported,
                "admin.listeners trusts other client certificates than the broker listeners do\n"
                "Give listener.name.admin.ssl.truststore.* and ssl.allow.weak.certificates the "
                "same values as on the listener that clients use."};
    }
    if (subject.empty()) {
        return {Errc::InvalidInput,
                "a client certificate is required; this node has only mutual TLS\n"
                "Import your Kafka client certificate into the browser and restart the browser, or "
                "use curl --cert."};
    }
    MILLRACE_TRY_ASSIGN(const auto names, security::CertificateNames::parse(rules));
    const std::string principal = "User:" + names.name_of(subject).value_or("");
    if (security::is_assumable_principal(principal)) return principal;
    return {Errc::InvalidInput,
            fmt::format("ssl.principal.mapping.rules of listener {} give no principal for {}\n"
                        "Use another certificate, or add a rule.",
                        name, subject)};
}

}  // namespace millrace::admin
