// include/millrace/config/logins.h: what the config says of logins: of peers here, and of this node elsewhere.
//
// Keys and their prefixes are Kafka's (SaslConfigs, BrokerSecurityConfigs, JaasContext): users stand in
// listener.name.<listener>.<mechanism>.sasl.jaas.config, whose username and password are this node's
// own when it connects to a listener of that name.
#pragma once

#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "millrace/base/result.h"
#include "millrace/base/time.h"
#include "millrace/config/config.h"
#include "millrace/metadata/config_schema.h"
#include "millrace/security/issuer_keys.h"
#include "millrace/security/issuer_trust.h"
#include "millrace/security/kerberos_names.h"
#include "millrace/security/json_web_token.h"
#include "millrace/security/sasl.h"

namespace millrace::config {

constexpr bool uses_sasl(SecurityProtocol protocol) {
    return protocol == SecurityProtocol::SaslPlaintext || protocol == SecurityProtocol::SaslSsl;
}

/// OAUTHBEARER on one listener: what a token must say, and who proves its signature.
struct BearerListener {
    security::TokenRules rules;
    // One of them, where tokens are signed:
    std::string keys_file;
    std::string keys_url;          // "https://..."
    security::IssuerTrust trust;   // for https
    security::IssuerKeys::Settings reading{};
};

/// GSSAPI on one listener.
struct KerberosListener {
    std::string keytab;  // with the keys of this service
    security::KerberosNames names;
};

/// What one listener with SASL asks of its peers.
struct SaslListener {
    struct Offer {
        security::Mechanism mechanism = security::Mechanism::Plain;
        /// After this time a login has to be made again; zero: never.
        Duration session_max{};
    };
    std::vector<Offer> offers;  // as configured
    std::map<std::string, std::string, std::less<>> plain_users;
    /// PLAIN takes connection strings of Azure Event Hubs apart (sasl.plain.connection.strings).
    bool connection_strings = false;
    std::optional<BearerListener> bearer;      // where OAUTHBEARER is offered
    std::optional<KerberosListener> kerberos;  // where GSSAPI is

    const Offer* find(std::string_view mechanism) const;
};

/// InvalidInput names the key that is missing, wrong, or asks for what is not served here: a
/// listener that offers less than its config says would lock out people, or let them in.
Result<SaslListener> make_sasl_listener(const metadata::BrokerConfigLayers& layers,
                                        std::string_view listener);

/// With what this node logs in at listeners of that name; `mechanism_key` is
/// sasl.mechanism.inter.broker.protocol or sasl.mechanism.controller.protocol.
Result<security::SaslClient::Options> make_node_login(const metadata::BrokerConfigLayers& layers,
                                                      std::string_view listener,
                                                      std::string_view mechanism_key);

/// How this node logs in at the others; nothing where their listener does without SASL.
struct NodeLogins {
    std::optional<security::SaslClient::Options> controllers;
    std::optional<security::SaslClient::Options> brokers;
};
/// REQUIRES: the checks of make_broker_config, which find out what is missing.
NodeLogins node_logins(const BrokerConfig& config);

}  // namespace millrace::config
