// src/app/config_sources.cc: providers, JVM properties, image scripts and the JAAS file, in order.
#include "app/config_sources.h"

#include <fmt/core.h>

#include <algorithm>
#include <cctype>
#include <utility>

#include "app/image_script.h"
#include "millrace/base/text.h"
#include "millrace/config/listener_prefix.h"
#include "millrace/config/logins.h"
#include "millrace/config/tls.h"
#include "millrace/security/jaas.h"
#include "millrace/transport/config_providers.h"

namespace millrace::app {
namespace {

using security::JaasEntry;
using security::JaasSection;

/// JVM properties that restrict whom a node trusts or how it encrypts.
constexpr std::string_view kJvmSecurityProperties[] = {"com.sun.net.ssl.checkRevocation",
                                                       "com.sun.security.enableCRLDP",
                                                       "java.security.manager",
                                                       "java.security.policy",
                                                       "java.security.properties",
                                                       "javax.net.ssl.",
                                                       "jdk.certpath.",
                                                       "jdk.tls.client.cipherSuites",
                                                       "jdk.tls.client.protocols",
                                                       "jdk.tls.disabledAlgorithms",
                                                       "jdk.tls.namedGroups",
                                                       "jdk.tls.server.cipherSuites",
                                                       "jdk.tls.server.protocols",
                                                       "ocsp."};

bool uses_any_tls(const ImageScript& script) {
    const auto& listeners = script.in_use.listeners;
    const auto& values = script.file.values;
    return std::any_of(listeners.begin(), listeners.end(),
                       [](const auto& one) { return config::uses_tls(one.protocol); }) ||
           std::any_of(values.begin(), values.end(), [](const auto& one) {
               return lower_case(one.second).find("https://") != std::string::npos;
           });
}

void refuse_jvm_security(const ImageScript& script) {
    const bool has_tls = uses_any_tls(script);
    for (const auto& [name, property] : script.environment.jvm_properties) {
        // "allow" and "disallow" say whether a security manager may be set; they set none.
        if (property.value == "false" || property.value == "allow" || property.value == "disallow")
            continue;
        if (!has_tls && !name.starts_with("java.security.")) continue;
        for (const std::string_view beginning : kJvmSecurityProperties) {
            if (!name.starts_with(beginning)) continue;
            script.refuse(
                fmt::format("the security setting -D{} ({}) applies only to a JVM and would have "
                            "no effect; remove "
                            "it and use the ssl.* keys",
                            name, property.variable));
        }
    }
}

/// KAFKA_STORE_PASSWORD for ${env:KAFKA_STORE_PASSWORD} is not meant as the key store.password.
void drop_provided_variables(ConfigFile& file, Environment& environment) {
    std::erase_if(environment.config, [&](const ConfigVariable& variable) {
        if (metadata::find_config_key(metadata::ConfigResource::Broker, variable.key) != nullptr) {
            return false;
        }
        const std::string reference = ":" + variable.name + "}";
        const bool used = std::any_of(file.values.begin(), file.values.end(), [&](const auto& one) {
            return one.second.find(reference) != std::string::npos;
        });
        if (used) file.values.erase(variable.key);
        return used;
    });
}

void unify_letter_case(metadata::ConfigMap& values) {
    for (auto& [key, value] : values) {
        const bool is_name =
            key == "security.inter.broker.protocol" || key == "controller.listener.names" ||
            key.starts_with("sasl.mechanism") || key.ends_with("sasl.enabled.mechanisms");
        if (is_name) value = upper_case(value);
        if (key.ends_with("ssl.client.auth")) value = lower_case(value);
    }
}

/// Variables write the _ of SASL_SSL and the - of SCRAM-SHA-256 as one underscore more often than
/// as the two or three that the images expect. The listener and mechanism are unambiguous anyway.
void respell_listener_keys(const ImageScript& script) {
    const auto dotted = [](std::string text) {
        std::replace_if(
            text.begin(), text.end(), [](char c) { return c == '_' || c == '-'; }, '.');
        return text;
    };
    for (ConfigVariable& variable : script.environment.config) {
        std::string prefix;
        for (const std::string& name : script.in_use.declared_names) {
            const std::string own = config::listener_prefix(name);
            const std::string key = dotted(variable.key);
            if (!key.starts_with(dotted(own)) || own.size() <= prefix.size()) continue;
            // With listeners SASL and SASL_SSL, listener.name.sasl.ssl.client.auth is of the first.
            const std::string_view rest = std::string_view(key).substr(own.size());
            const bool is_key =
                metadata::find_config_key(metadata::ConfigResource::Broker, rest) != nullptr ||
                rest.find(".sasl.") != std::string_view::npos;
            if (is_key) prefix = own;
        }
        if (prefix.empty()) continue;
        for (const char* mechanism : {"scram-sha-256.", "scram-sha-512."}) {
            if (dotted(variable.key).starts_with(dotted(prefix + mechanism))) prefix += mechanism;
        }
        const std::string key = prefix + variable.key.substr(prefix.size());
        if (script.file.values.contains(key)) continue;
        script.file.values[key] = script.value(variable.key);
        script.file.values.erase(std::exchange(variable.key, key));
    }
}

/// Reads the JAAS file when the first listener needs it, as Kafka does.
class JaasFile {
  public:
    explicit JaasFile(const ImageScript& script)
        : script_(script), path_(script.value(kJaasFileKey)) {
        if (path_.starts_with('=')) path_.erase(0, 1);  // Java: this file and no other
        if (path_.starts_with("file:")) path_.erase(0, std::string_view("file:").size());
    }

    void apply() {
        if (path_.empty()) return;
        for (const config::Listener& listener : script_.in_use.listeners) {
            if (!config::uses_sasl(listener.protocol)) continue;
            for (const std::string& name : mechanisms(listener.name)) {
                const auto mechanism = security::find_mechanism(name);
                const std::string key = jaas_key(listener.name, name);
                if (!mechanism || script_.file.values.contains(key)) continue;
                const Status status = supply(key, listener.name, *mechanism);
                if (status.ok()) continue;
                return put_error(
                    script_.file, kJaasFileKey,
                    fmt::format("'{}': {}: {}", kJaasFileKey, path_, status.message()));
            }
        }
    }

  private:
    /// Those that the listener offers, and the one with which the node connects to controllers.
    std::vector<std::string> mechanisms(const std::string& listener) const {
        const auto value_or_default = [&](const std::string& key) {
            return script_.file.values.contains(key) ? script_.value(key) : "GSSAPI";
        };
        const std::string own = config::listener_prefix(listener) + "sasl.enabled.mechanisms";
        std::string names =
            value_or_default(script_.file.values.contains(own) ? own : "sasl.enabled.mechanisms");
        const auto& controllers = script_.in_use.controller_names;
        if (!controllers.empty() && listener == controllers.front()) {
            names += "," + value_or_default("sasl.mechanism.controller.protocol");
        }
        return metadata::split_config_list(names);
    }

    Status supply(const std::string& key, const std::string& listener,
                  security::Mechanism mechanism) {
        if (!sections_) {
            const auto text = script_.files.read(path_);
            if (!text) return {Errc::NotFound, "the file cannot be read"};
            MILLRACE_TRY_ASSIGN(sections_, security::parse_jaas_file(*text));
        }
        const std::string own =
            config::listener_prefix(listener).substr(std::string_view("listener.name.").size()) +
            "KafkaServer";
        auto section = sections_->find(own);
        if (section == sections_->end()) section = sections_->find("KafkaServer");
        if (section == sections_->end()) {
            return {Errc::InvalidInput, "there is no section " + own + " or KafkaServer"};
        }
        MILLRACE_TRY_ASSIGN(JaasEntry entry, section->second.entry_for(mechanism));
        for (auto& [option, value] : entry.options)
            MILLRACE_TRY(expand(value));
        script_.file.values[key] = security::jaas_text(entry);
        return {};
    }

    /// Java replaces ${name} in a JAAS file by the system property.
    Status expand(std::string& value) const {
        const auto& properties = script_.environment.jvm_properties;
        for (size_t at = value.find("${"); at != std::string::npos; at = value.find("${", at)) {
            const size_t end = value.find('}', at);
            if (end == std::string::npos) break;
            const auto found = properties.find(value.substr(at + 2, end - at - 2));
            if (found == properties.end()) {
                return {Errc::InvalidInput,
                        "a value refers to a system property that no -D option of KAFKA_OPTS sets"};
            }
            value.replace(at, end + 1 - at, found->second.value);
            at += found->second.value.size();
        }
        return {};
    }

    const ImageScript& script_;
    std::string path_;
    std::optional<std::map<std::string, JaasSection>> sections_;
};

}  // namespace

void complete_config(ConfigFile& file, Environment& environment, const ContainerFiles& files) {
    for (const std::string& fault : environment.faults)
        put_error(file, "", fault);
    drop_provided_variables(file, environment);
    for (transport::ProviderFault& fault : transport::resolve_config_providers(file.values)) {
        put_error(file, fault.key, std::move(fault.text));
    }
    unify_letter_case(file.values);
    const auto in_use = config::listeners_in_use(file.values);
    if (!in_use) return;
    const ImageScript script{environment, file, files, *in_use};
    refuse_jvm_security(script);
    respell_listener_keys(script);
    run_secrets_script(script);
    run_bitnami_script(script);
    unify_letter_case(file.values);
    JaasFile(script).apply();
}

void complete_config(ConfigFile& file) {
    Environment none;
    complete_config(file, none, own_files());
}

ConfigFile own_container_config() {
    Environment environment = own_environment();
    const ContainerFiles files = own_files();
    ConfigFile file = container_config("", environment, files);
    complete_config(file, environment, files);
    return file;
}

}  // namespace millrace::app
