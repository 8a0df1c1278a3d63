// src/config/security_keys.cc: recognises secrets, and security settings that would have no effect.
#include "millrace/config/security_keys.h"

#include <fmt/core.h>

#include <algorithm>
#include <span>
#include <utility>

#include "config/config_listeners.h"
#include "millrace/base/text.h"
#include "millrace/config/admin_listener.h"
#include "millrace/config/listener_prefix.h"
#include "millrace/config/logins.h"

namespace millrace::config {
namespace {

using Names = std::span<const std::string_view>;

constexpr std::string_view kListenerKeyStart = "listener.name.";
/// A key concerns security when one of its words begins with one of these.
constexpr std::string_view kSecurityWords[] = {
    "acl",      "auth",  "certif", "encrypt", "jaas",      "kerberos",
    "keystore", "ldap",  "mtls",   "oauth",   "principal", "rbac",
    "sasl",     "scram", "secur",  "ssl",     "tls",       "truststore"};
constexpr std::string_view kSecretWords[] = {"credential", "jaas", "key",  "licen",
                                             "pas",        "pwd",  "secr", "token"};
/// Settings of components that do not run here, mostly of their Kafka clients. They protect no
/// listener of the node.
constexpr std::string_view kOtherComponents[] = {"config.providers.",
                                                 "confluent.balancer.",
                                                 "confluent.license.",
                                                 "confluent.metrics.",
                                                 "confluent.reporters.",
                                                 "confluent.schema.registry.",
                                                 "confluent.security.event.logger.exporter.",
                                                 "confluent.support.",
                                                 "confluent.telemetry.",
                                                 "consumer.",
                                                 "cruise.control.",
                                                 "jmx.",
                                                 "kafka.rest.",
                                                 "log4j.",
                                                 "producer.",
                                                 "remote.log.",
                                                 "rlmm.config.",
                                                 "rsm.config.",
                                                 "zookeeper."};

/// Keys that select Java code, with the beginnings of the values that select the standard code.
struct JavaChoice {
    std::string_view key;
    std::string_view standard;  // a list
};
constexpr JavaChoice kJavaChoices[] = {
    {"sasl.client.callback.handler.class", "org.apache.kafka.common.security."},
    {"sasl.login.class", "org.apache.kafka.common.security."},
    {"security.providers", ""},
    {"ssl.keymanager.algorithm", "SunX509,NewSunX509,PKIX"},
    {"ssl.provider", "SunJSSE"},
    {"ssl.trustmanager.algorithm", "PKIX,SunPKIX,SunX509,X509,X.509"}};

bool begins_with_one_of(std::string_view text, Names beginnings) {
    return std::any_of(beginnings.begin(), beginnings.end(), [&](std::string_view beginning) {
        return same_but_case(text.substr(0, beginning.size()), beginning);
    });
}

bool has_word(std::string_view key, Names beginnings) {
    while (!begins_with_one_of(key, beginnings)) {
        const size_t end = key.find_first_of("._-");
        if (end == std::string_view::npos) return false;
        key.remove_prefix(end + 1);
    }
    return true;
}

bool is_table_key(std::string_view key) {
    return metadata::find_config_key(metadata::ConfigResource::Broker, key) != nullptr;
}

/// "sasl.jaas.config" of "plain.sasl.jaas.config"; other keys stay as they are.
std::string_view without_mechanism(std::string_view key) {
    for (const security::Mechanism mechanism : security::kMechanisms) {
        const std::string prefix =
            listener_prefix(security::mechanism_name(mechanism)).substr(kListenerKeyStart.size());
        if (!key.starts_with(prefix)) continue;
        const std::string_view rest = key.substr(prefix.size());
        if (!rest.starts_with("ssl.")) return rest;
    }
    return key;
}

class SecurityKeyCheck {
  public:
    SecurityKeyCheck(const metadata::ConfigMap& raw, ListenersInUse in_use)
        : raw_(raw), in_use_(std::move(in_use)) {}

    /// Why the node would not apply this setting; empty when it would, or need not.
    std::string problem(std::string_view key, const std::string& value) const {
        if (value.empty() || begins_with_one_of(key, kOtherComponents)) return "";
        if (key == "super.users" || key == "allow.everyone.if.no.acl.found") return "";
        if (!key.starts_with(kListenerKeyStart)) return key_problem(key, value);
        for (const std::string& name : in_use_.declared_names) {
            const std::string prefix = listener_prefix(name);
            if (!key.starts_with(prefix)) continue;
            const std::string_view rest = without_mechanism(key.substr(prefix.size()));
            if (rest.starts_with("authorizer.")) return "cannot be set for one listener";
            return key_problem(rest, value);
        }
        const std::string_view named = key.substr(kListenerKeyStart.size());
        if (!has_word(named.substr(named.find('.') + 1), kSecurityWords)) return "";
        return "does not name a listener from listener.security.protocol.map (in lower case)";
    }

  private:
    std::string key_problem(std::string_view key, const std::string& value) const {
        for (const JavaChoice& choice : kJavaChoices) {
            if (key != choice.key) continue;
            const auto standard = metadata::split_config_list(choice.standard);
            const std::vector<std::string_view> beginnings(standard.begin(), standard.end());
            if (begins_with_one_of(value, beginnings)) return "";
            return "selects Java code that Millrace cannot load";
        }
        if (is_table_key(key) || !(has_word(key, kSecurityWords) || key.starts_with("super."))) {
            return "";
        }
        return holds_anyway(key, value) ? "" : "is not known";
    }

    /// Client keys are often copied into broker configs, also in Apache Kafka's own examples.
    bool holds_anyway(std::string_view key, const std::string& value) const {
        const auto any_listener = [&](const auto& test) {
            return std::any_of(in_use_.listeners.begin(), in_use_.listeners.end(), test);
        };
        if (key == "security.protocol") {
            return any_listener([&](const Listener& listener) {
                return same_but_case(value, security_protocol_name(listener.protocol));
            });
        }
        if (key == "sasl.mechanism") {
            metadata::BrokerConfigLayers layers;
            layers.static_file = &raw_;
            return any_listener([&](const Listener& listener) {
                if (!uses_sasl(listener.protocol)) return false;
                const auto sasl = make_sasl_listener(layers, listener.name);
                return !sasl.ok() || sasl->find(value) != nullptr;
            });
        }
        return (key.ends_with(".enable") || key.ends_with(".enabled")) &&
               same_but_case(value, "false");
    }

    const metadata::ConfigMap& raw_;
    ListenersInUse in_use_;
};

}  // namespace

bool is_secret_key(std::string_view key) {
    for (;;) {
        const auto* row = metadata::find_config_key(metadata::ConfigResource::Broker, key);
        if (row != nullptr) return row->sensitive();
        const size_t dot = key.find('.');
        if (dot == std::string_view::npos) return false;
        key.remove_prefix(dot + 1);
    }
}

bool concerns_security(std::string_view name) { return has_word(name, kSecurityWords); }

bool may_hold_secret(std::string_view key) {
    if (is_secret_key(key)) return true;
    return !is_table_key(key) && (has_word(key, kSecretWords) || has_word(key, kSecurityWords) ||
                                  key.starts_with("user_") || key.ends_with("connection.string"));
}

bool is_tiered_plugin_key(const metadata::ConfigMap& raw, std::string_view key) {
    metadata::BrokerConfigLayers layers;
    layers.static_file = &raw;
    const auto text = [&](const char* name) {
        const auto* row = metadata::find_config_key(metadata::ConfigResource::Broker, name);
        const std::string given = metadata::effective_broker_value(layers, name).value_or("");
        return metadata::normal_config_text(*row, given).value_or(row->default_text);
    };
    return !is_table_key(key) && text("remote.log.storage.system.enable") == "true" &&
           (key.starts_with(text("remote.log.storage.manager.impl.prefix")) ||
            key.starts_with(text("remote.log.metadata.manager.impl.prefix")));
}

std::optional<ListenersInUse> listeners_in_use(const metadata::ConfigMap& raw) {
    const auto plan = plan_listeners(ConfigReader(raw));
    if (!plan.ok()) return std::nullopt;
    ListenersInUse in_use{
        plan->listeners, {kAdminListenerName}, plan->controller_names, plan->inter_broker_name};
    for (const auto& [name, protocol] : plan->protocols)
        in_use.declared_names.push_back(name);
    if (plan->controller_listeners.empty() && !plan->controller_names.empty()) {
        in_use.listeners.push_back(
            {plan->controller_names.front(), "", 0, plan->controller_protocol()});
    }
    return in_use;
}

std::vector<ConfigWarning> unapplied_security_keys(const metadata::ConfigMap& raw) {
    std::vector<ConfigWarning> found;
    auto in_use = listeners_in_use(raw);
    if (!in_use) return found;
    const SecurityKeyCheck check(raw, *std::move(in_use));
    for (const auto& [key, value] : raw) {
        const std::string problem = check.problem(key, value);
        if (problem.empty()) continue;
        found.push_back({key, fmt::format("the security setting '{}' {} and would have no effect; "
                                          "correct it or remove it",
                                          key, problem)});
    }
    return found;
}

}  // namespace millrace::config
