// src/admin/api_login.cc: picks the listener and the mechanism, and writes client properties.
#include "admin/api_login.h"

#include <fmt/core.h>

#include <algorithm>
#include <initializer_list>
#include <utility>
#include <vector>

#include "admin/certificate_user.h"
#include "millrace/base/encoding.h"
#include "millrace/base/text.h"
#include "millrace/config/listener_prefix.h"
#include "millrace/config/logins.h"
#include "millrace/config/tls.h"
#include "millrace/security/assumed_principal.h"
#include "millrace/security/command_keys.h"
#include "millrace/security/http_caller.h"

namespace millrace::admin {
namespace {

using config::Listener;
using security::Mechanism;

/// One way to log in.
struct Entrance {
    const Listener* listener = nullptr;
    Mechanism mechanism = Mechanism::Plain;
    std::string stored_credential;
};

/// Where clients connect; first the one at which nodes meet, which all of them can reach.
std::vector<const Listener*> broker_listeners(const config::BrokerConfig& config) {
    std::vector<const Listener*> found;
    for (const Listener& listener : config.listeners) {
        const auto& controllers = config.controller_listener_names;
        if (std::find(controllers.begin(), controllers.end(), listener.name) == controllers.end()) {
            found.push_back(&listener);
        }
    }
    std::stable_partition(found.begin(), found.end(),
                          [&](const Listener* one) { return one->name == config.inter_broker_listener_name; });
    return found;
}

/// Nothing if the listener does not know the user by this mechanism.
std::optional<std::string> stored_credential(const config::SaslListener& sasl, Mechanism mechanism,
                                             const metadata::Image& image, const std::string& user) {
    constexpr int8_t kSha256 = 1;
    constexpr int8_t kSha512 = 2;
    if (mechanism == Mechanism::Plain) {
        const auto found = sasl.plain_users.find(user);
        if (found == sasl.plain_users.end()) return std::nullopt;
        return "PLAIN " + found->second;
    }
    const int8_t type = mechanism == Mechanism::ScramSha256 ? kSha256 : kSha512;
    const auto* found = image.scram.find(metadata::ScramKey(type, user));
    if (found == nullptr) return std::nullopt;
    return "SCRAM " + std::string((*found)->stored_key.begin(), (*found)->stored_key.end());
}

/// A SASL_SSL listener may require a client certificate as well, and a command has none.
bool requires_certificate(const Listener& listener, const metadata::BrokerConfigLayers& layers) {
    if (listener.protocol != SecurityProtocol::SaslSsl) return false;
    const auto tls = config::make_tls_listener(layers, listener.name, listener.protocol);
    return tls.ok() && tls->settings.client_auth == security::TlsClientAuth::Required;
}

/// The entrance that knows the user; else the first one, which refuses the user in its own time.
std::optional<Entrance> find_entrance(const std::vector<const Listener*>& listeners,
                                      const metadata::BrokerConfigLayers& layers, const metadata::Image& image,
                                      const std::string& user) {
    std::optional<Entrance> first;
    for (const Listener* listener : listeners) {
        if (!config::uses_sasl(listener->protocol) || requires_certificate(*listener, layers)) continue;
        const auto sasl = config::make_sasl_listener(layers, listener->name);
        if (!sasl.ok()) continue;
        for (const auto& offer : sasl->offers) {
            if (!security::has_password(offer.mechanism)) continue;
            const auto stored = stored_credential(*sasl, offer.mechanism, image, user);
            if (stored) return Entrance{listener, offer.mechanism, *stored};
            if (!first) first = Entrance{listener, offer.mechanism, {}};
        }
    }
    return first;
}

/// One line of a properties file; all bytes that mean something there are escaped.
std::string property(std::string_view key, std::string_view value) {
    std::string line = std::string(key) + "=";
    for (const char c : value) {
        if (c == '\n') {
            line += "\\n";
        } else if (c == '\r') {
            line += "\\r";
        } else {
            if (c == '\\' || c == ' ') line += '\\';
            line += c;
        }
    }
    return line + "\n";
}

/// Between quotes of a JAAS entry, in plain ASCII.
std::string jaas_text(const std::string& text) {
    std::string out;
    for (const char c : text) {
        const bool is_plain = c >= ' ' && c <= '~' && c != '"' && c != '\\';
        out += is_plain ? std::string(1, c) : fmt::format("\\{:03o}", static_cast<uint8_t>(c));
    }
    return out;
}

std::string listener_properties(const Listener& listener, const metadata::BrokerConfigLayers& layers,
                                std::initializer_list<const char*> keys) {
    std::string text;
    for (const char* key : keys) {
        auto value = metadata::effective_broker_value(layers, config::listener_prefix(listener.name) + key);
        if (!value) value = metadata::effective_broker_value(layers, key);
        if (value) text += property(key, *value);
    }
    return text;
}

/// This node trusts the others by these keys, and so do its commands.
std::string protocol_properties(const Listener& listener, const metadata::BrokerConfigLayers& layers) {
    std::string text = property("security.protocol", security_protocol_name(listener.protocol));
    if (!config::uses_tls(listener.protocol)) return text;
    return text + listener_properties(listener, layers,
                                      {"ssl.truststore.type", "ssl.truststore.location", "ssl.truststore.password",
                                       "ssl.truststore.certificates", "ssl.endpoint.identification.algorithm",
                                       "ssl.enabled.protocols", "ssl.cipher.suites", "ssl.allow.weak.certificates"});
}

/// The name in a certificate is the one that clients are told.
std::string server_of(const config::BrokerConfig& config, const Listener& listener) {
    const Listener* told = &listener;
    if (config::uses_tls(listener.protocol)) {
        for (const Listener& one : config.advertised_listeners) {
            if (one.name == listener.name) told = &one;
        }
    }
    const bool is_everywhere = told->host.empty() || told->host == "0.0.0.0" || told->host == "::";
    const std::string host = is_everywhere ? "127.0.0.1" : told->host;
    return fmt::format(fmt::runtime(host.find(':') == std::string::npos ? "{}:{}" : "[{}]:{}"), host, told->port);
}

bool lacks_trust_store(const Listener& listener, const metadata::BrokerConfigLayers& layers) {
    if (!config::uses_tls(listener.protocol)) return false;
    const auto tls = config::make_tls_listener(layers, listener.name, listener.protocol);
    return tls.ok() && !tls->settings.has_truststore();
}

/// The principal is what the token states. It counts once a broker has accepted the token.
Result<ClientAccess> token_access(const config::BrokerConfig& config, const metadata::BrokerConfigLayers& layers,
                                  const TokenEntrance& entrance, const std::string& token) {
    const auto identity = security::read_token(token, entrance.bearer.rules.subject_claim);
    if (!identity.ok()) {
        return {Errc::Permission, "the token is not valid: " + identity.status().message() +
                                      "\nUse a JSON web token that the brokers accept over OAUTHBEARER."};
    }
    return ClientAccess{server_of(config, *entrance.listener),
                        protocol_properties(*entrance.listener, layers) + property("sasl.mechanism", "OAUTHBEARER") +
                            property(security::kBearerTokenKey, token),
                        "User:" + identity->user, "TOKEN", Authentication::Bearer, identity->expires,
                        lacks_trust_store(*entrance.listener, layers)};
}

ClientAccess password_access(const config::BrokerConfig& config, const metadata::BrokerConfigLayers& layers,
                             const Entrance& entrance, const Credentials& credentials) {
    const bool is_plain = entrance.mechanism == Mechanism::Plain;
    const std::string jaas =
        fmt::format("org.apache.kafka.common.security.{} required username=\"{}\" password=\"{}\";",
                    is_plain ? "plain.PlainLoginModule" : "scram.ScramLoginModule",
                    jaas_text(credentials.user), jaas_text(credentials.password));
    return {server_of(config, *entrance.listener),
            protocol_properties(*entrance.listener, layers) +
                property("sasl.mechanism", security::mechanism_name(entrance.mechanism)) +
                property("sasl.jaas.config", jaas),
            "User:" + credentials.user, entrance.stored_credential, Authentication::Basic, std::nullopt,
            lacks_trust_store(*entrance.listener, layers)};
}

/// The only case in which a command gets the node's key. It comes together with the principal to assume.
ClientAccess certificate_access(const config::BrokerConfig& config, const metadata::BrokerConfigLayers& layers,
                                const Listener& listener, const std::string& principal) {
    std::string text = property(security::kAssumedPrincipalKey, encode_base64(ByteView(principal))) +
                       protocol_properties(listener, layers);
    if (uses_mutual_tls(listener, layers)) {
        text += listener_properties(listener, layers,
                                    {"ssl.keystore.type", "ssl.keystore.location", "ssl.keystore.password",
                                     "ssl.key.password", "ssl.keystore.key", "ssl.keystore.certificate.chain"});
    }
    return {server_of(config, listener), std::move(text), principal, {}, Authentication::Certificate};
}

}  // namespace

std::optional<Credentials> parse_basic(std::string_view authorization) {
    constexpr std::string_view kScheme = "basic ";
    const bool is_basic = authorization.size() > kScheme.size() &&
                          std::equal(kScheme.begin(), kScheme.end(), authorization.begin(),
                                     [](char wanted, char c) { return (c | 0x20) == wanted; });
    if (!is_basic) return std::nullopt;
    const auto bytes = decode_base64(authorization.substr(kScheme.size()));
    if (!bytes) return std::nullopt;
    const std::string text(bytes->begin(), bytes->end());
    const size_t colon = text.find(':');
    if (colon == std::string::npos || colon == 0 || text.find('\0') != std::string::npos) return std::nullopt;
    return Credentials{text.substr(0, colon), text.substr(colon + 1)};
}

std::optional<Credentials> parse_bearer(std::string_view authorization) {
    if (!same_but_case(take_until(authorization, ' '), "bearer") || trimmed(authorization).empty()) return std::nullopt;
    return Credentials{"", "", std::string(trimmed(authorization))};
}

std::optional<TokenEntrance> token_entrance(const config::BrokerConfig& config,
                                            const metadata::BrokerConfigLayers& layers) {
    std::optional<TokenEntrance> found;
    for (const Listener* listener : broker_listeners(config)) {
        if (!config::uses_sasl(listener->protocol) || requires_certificate(*listener, layers)) continue;
        auto sasl = config::make_sasl_listener(layers, listener->name);
        if (!sasl.ok() || !sasl->bearer) continue;
        found = TokenEntrance{listener, *std::move(sasl->bearer)};
        // The nodes' own listener may expect another issuer than the users have.
        if (listener->name != config.inter_broker_listener_name) break;
    }
    return found;
}

bool takes_passwords(const config::BrokerConfig& config, const metadata::BrokerConfigLayers& layers,
                     const metadata::Image& image) {
    return find_entrance(broker_listeners(config), layers, image, "").has_value();
}

void complete_access(ClientAccess& access, const std::string& client_address,
                     const std::function<std::string()>& node_certificates) {
    access.login_config_bytes = access.client_config.size();
    if (access.lacks_trust_store && node_certificates) {
        access.client_config += property("ssl.truststore.type", "PEM") +
                                property("ssl.truststore.certificates", node_certificates()) +
                                property(security::kTrustsSystemKey, "true");
    }
    if (!client_address.empty()) access.client_config += property(security::kHttpCallerKey, security::http_caller_claim(client_address));
}

Result<ClientAccess> client_access(const config::BrokerConfig& config, const metadata::BrokerConfigLayers& layers,
                                   const metadata::Image& image, const std::optional<Credentials>& credentials,
                                   const std::string& certificate_subject) {
    const auto listeners = broker_listeners(config);
    if (listeners.empty()) {
        return {Errc::Unsupported,
                "the console and API need a broker; this node is not a broker\nConnect to a broker instead."};
    }
    const bool has_token = credentials && !credentials->token.empty();
    const bool has_sign_on = !config.text("admin.oidc.client.id").empty();
    const auto for_tokens = has_token || has_sign_on ? token_entrance(config, layers) : std::nullopt;
    if (has_token && for_tokens) return token_access(config, layers, *for_tokens, credentials->token);
    if (const auto entrance = find_entrance(listeners, layers, image, credentials ? credentials->user : "")) {
        if (credentials && !has_token) return password_access(config, layers, *entrance, *credentials);
        return {Errc::Permission, "authentication is required\nLog in with the name and password of a SASL user."};
    }
    if (for_tokens && certificate_subject.empty()) {
        return {Errc::Permission, "authentication is required\nUse single sign-on in the console, or send a token as "
                                  "Authorization: Bearer."};
    }
    const auto has_sasl = [](const Listener* one) { return config::uses_sasl(one->protocol); };
    if (std::any_of(listeners.begin(), listeners.end(),
                    [&](const Listener* one) { return uses_mutual_tls(*one, layers); })) {
        MILLRACE_TRY_ASSIGN(const std::string principal,
                            certificate_principal(config, layers, listeners, certificate_subject));
        return certificate_access(config, layers, **std::find_if_not(listeners.begin(), listeners.end(), has_sasl),
                                  principal);
    }
    if (std::any_of(listeners.begin(), listeners.end(), has_sasl)) {
        return {Errc::Unsupported,
                "the console and API need passwords or mutual TLS; this node has neither\n"
                "Add an SSL listener with ssl.client.auth=required, or enable PLAIN or SCRAM on a SASL listener "
                "that does not require a client certificate. With OAUTHBEARER, send the token as Authorization: "
                "Bearer, or set admin.oidc.client.id."};
    }
    const Listener& listener = *listeners.front();
    const bool is_plaintext = listener.protocol == SecurityProtocol::Plaintext;
    ClientAccess access{server_of(config, listener), is_plaintext ? "" : protocol_properties(listener, layers)};
    access.lacks_trust_store = lacks_trust_store(listener, layers);
    return access;
}

}  // namespace millrace::admin
