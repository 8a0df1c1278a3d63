// src/app/image_bitnami.cc: the defaults, TLS stores and SASL users of Bitnami's image.
//
// One difference is deliberate: that image falls back to a published password. Here a listener
// whose password is not given stops the start.
#include <fmt/core.h>

#include <algorithm>
#include <map>
#include <utility>
#include <vector>

#include "app/image_script.h"
#include "millrace/base/text.h"
#include "millrace/config/listener_prefix.h"
#include "millrace/config/logins.h"
#include "millrace/security/jaas.h"

namespace millrace::app {
namespace {

constexpr const char* kBitnamiDefault = "default of Bitnami's image";
constexpr const char* kClientAuthVariable = "KAFKA_TLS_CLIENT_AUTH";
/// NAME_FILE may name a file with the value of each of these.
constexpr std::string_view kBitnamiVariables[] = {"KAFKA_BROKER_PASSWORD",
                                                  "KAFKA_BROKER_USER",
                                                  "KAFKA_CERTIFICATE_PASSWORD",
                                                  "KAFKA_CLIENT_LISTENER",
                                                  "KAFKA_CLIENT_LISTENER_NAME",
                                                  "KAFKA_CLIENT_PASSWORDS",
                                                  "KAFKA_CLIENT_SASL_MECHANISM",
                                                  "KAFKA_CLIENT_USERS",
                                                  "KAFKA_CONTROLLER_PASSWORD",
                                                  "KAFKA_CONTROLLER_USER",
                                                  "KAFKA_INITIAL_CONTROLLERS",
                                                  "KAFKA_INTER_BROKER_PASSWORD",
                                                  "KAFKA_INTER_BROKER_USER",
                                                  "KAFKA_TLS_CLIENT_AUTH",
                                                  "KAFKA_TLS_TRUSTSTORE_FILE",
                                                  "KAFKA_TLS_TYPE",
                                                  "KAFKA_KRAFT_BOOTSTRAP_SCRAM_USERS"};
/// The image copies the first over the second.
constexpr const char* kBitnamiConfigDirs[] = {"/bitnami/kafka/config/",
                                              "/opt/bitnami/kafka/config/"};

/// "CLIENT" of KAFKA_TLS_CLIENT_CLIENT_AUTH; empty for other variables.
std::string_view client_auth_listener(std::string_view name) {
    constexpr std::string_view kStart = "KAFKA_TLS_";
    constexpr std::string_view kEnd = "_CLIENT_AUTH";
    if (!name.starts_with(kStart)) return {};
    name.remove_prefix(kStart.size());
    return name.ends_with(kEnd) ? name.substr(0, name.size() - kEnd.size()) : std::string_view();
}

std::vector<std::string> bitnami_list(std::string_view text) {
    std::vector<std::string> items;
    while (!text.empty()) {
        const size_t end = std::min(text.find_first_of(",; \t\n"), text.size());
        if (end > 0) items.emplace_back(text.substr(0, end));
        text.remove_prefix(std::min(end + 1, text.size()));
    }
    return items;
}

class BitnamiScript {
  public:
    explicit BitnamiScript(const ImageScript& script) : script_(script) {}

    void run() {
        const auto& variables = script_.environment.variables;
        const bool has_own_variable =
            std::any_of(variables.begin(), variables.end(),
                        [](const auto& entry) { return is_bitnami_variable(entry.first); });
        // The image requires these. A stray KAFKA_CFG_* in a file for another image means nothing.
        const bool describes_node = variables.contains("KAFKA_CFG_PROCESS_ROLES") ||
                                    variables.contains("KAFKA_CFG_LISTENERS") ||
                                    variables.contains("KAFKA_CFG_CONTROLLER_LISTENER_NAMES");
        if (!has_own_variable && !describes_node) return;
        // A mounted server.properties replaces the image's defaults.
        has_defaults_ = script_.file.path == kEnvironmentPath || script_.file.path == kImageConfig;
        read_variables();
        if (has_defaults_ && describes_node) {
            for (const char* key :
                 {"offsets.topic.replication.factor", "transaction.state.log.min.isr",
                  "transaction.state.log.replication.factor",
                  "share.coordinator.state.topic.min.isr",
                  "share.coordinator.state.topic.replication.factor"}) {
                script_.set_default(key, "1", kBitnamiDefault);
            }
        }
        if (script_.environment.initial_controllers.empty()) {
            script_.environment.initial_controllers = given_["KAFKA_INITIAL_CONTROLLERS"];
        }
        if (script_.uses_tls()) {
            stores();
            client_auth();
        }
        users();
    }

  private:
    struct User {
        std::string name;
        std::string password;
    };

    void read_variables() {
        for (const std::string_view known : kBitnamiVariables) {
            const std::string name(known);
            const std::string path = script_.variable(name + "_FILE");
            given_[name] = path.empty() ? script_.variable(name)
                                        : script_.read(path, name + "_FILE").value_or("");
        }
    }

    std::string given_or(const std::string& name, const std::string& otherwise) {
        return given_[name].empty() ? otherwise : given_[name];
    }

    /// The path of a mounted file; empty when there is none.
    std::string mounted(const std::string& name) const {
        for (const char* directory : kBitnamiConfigDirs) {
            if (script_.files.exists(directory + name)) return directory + name;
        }
        return "";
    }

    void stores() {
        const std::string type = given_or("KAFKA_TLS_TYPE", "JKS");
        const bool pem = same_but_case(type, "PEM");
        if (!pem && !same_but_case(type, "JKS")) {
            return script_.refuse("KAFKA_TLS_TYPE must be JKS or PEM");
        }
        const auto password = [&](const char* key) {
            constexpr const char* kName = "KAFKA_CERTIFICATE_PASSWORD";
            if (!given_[kName].empty()) script_.set_default(key, given_[kName], kName);
        };
        const auto store_file = [&](const char* key, const std::string& path, bool as_text) {
            if (path.empty()) return;
            const auto text = as_text ? script_.read(path, kBitnamiDefault) : path;
            if (text) script_.set_default(key, *text, kBitnamiDefault);
        };
        if (!script_.has_store("key") && pem) {
            store_file("ssl.keystore.key", mounted("certs/kafka.keystore.key"), true);
            store_file("ssl.keystore.certificate.chain", mounted("certs/kafka.keystore.pem"), true);
        } else if (!script_.has_store("key")) {
            store_file("ssl.keystore.location", mounted("certs/kafka.keystore.jks"), false);
        }
        if (!script_.has_store("trust")) {
            const char* name = pem ? "certs/kafka.truststore.pem" : "certs/kafka.truststore.jks";
            store_file("ssl.truststore.location",
                       given_or("KAFKA_TLS_TRUSTSTORE_FILE", mounted(name)), false);
        }
        password("ssl.key.password");
        if (pem) {
            script_.set_default("ssl.keystore.type", "PEM", "KAFKA_TLS_TYPE");
            script_.set_default("ssl.truststore.type", "PEM", "KAFKA_TLS_TYPE");
            return;
        }
        if (!script_.value("ssl.keystore.location").empty()) password("ssl.keystore.password");
        if (!script_.value("ssl.truststore.location").empty()) password("ssl.truststore.password");
    }

    void client_auth() {
        const config::ListenersInUse& in_use = script_.in_use;
        for (const auto& [name, text] : script_.environment.variables) {
            const std::string_view listener = client_auth_listener(name);
            if (listener.empty() || text.empty()) continue;
            // A listener that does not exist is refused with the key.
            script_.set_default(config::listener_prefix(listener) + "ssl.client.auth", text, name);
        }
        const auto is_ssl = [](const config::Listener& one) {
            return one.protocol == SecurityProtocol::Ssl;
        };
        if (!given_[kClientAuthVariable].empty()) {
            script_.set_default("ssl.client.auth", given_[kClientAuthVariable],
                                kClientAuthVariable);
        } else if (has_defaults_ &&
                   std::any_of(in_use.listeners.begin(), in_use.listeners.end(), is_ssl)) {
            script_.set_default("ssl.client.auth", "required",
                                fmt::format("default of {}", kClientAuthVariable));
        }
        // Without a trust store every certificate of a public authority would be accepted.
        for (const config::Listener& listener : in_use.listeners) {
            const std::string prefix = config::listener_prefix(listener.name);
            const std::string own = script_.value(prefix + "ssl.client.auth");
            const std::string asked = own.empty() ? script_.value("ssl.client.auth") : own;
            if (!has_defaults_ || !is_ssl(listener) || asked != "required" ||
                script_.has_store("trust") ||
                !script_.value(prefix + "ssl.truststore.location").empty() ||
                !script_.value(prefix + "ssl.truststore.certificates").empty()) {
                continue;
            }
            script_.refuse(fmt::format(
                "listener {} requires client certificates and has no trust store: mount "
                "kafka.truststore.jks or .pem in {}certs, or set {}=none",
                listener.name, kBitnamiConfigDirs[0], kClientAuthVariable));
        }
    }

    void users() {
        const auto names =
            bitnami_list(given_or("KAFKA_CLIENT_USERS", given_or("KAFKA_BROKER_USER", "user")));
        const auto passwords =
            bitnami_list(given_or("KAFKA_CLIENT_PASSWORDS", given_["KAFKA_BROKER_PASSWORD"]));
        for (size_t i = 0; i < std::min(names.size(), passwords.size()); ++i) {
            clients_.push_back({names[i], passwords[i]});
        }
        broker_ = {given_or("KAFKA_INTER_BROKER_USER", "user"),
                   given_["KAFKA_INTER_BROKER_PASSWORD"]};
        controller_ = {given_or("KAFKA_CONTROLLER_USER", "controller_user"),
                       given_["KAFKA_CONTROLLER_PASSWORD"]};
        const auto& listeners = script_.in_use.listeners;
        const bool sasl = std::any_of(listeners.begin(), listeners.end(), [](const auto& one) {
            return config::uses_sasl(one.protocol);
        });
        // A controller has no listener for clients, but it writes their SCRAM credentials.
        if (!sasl && script_.value("process.roles") != "controller") return;
        if (!passwords.empty() && names.size() != passwords.size()) {
            return script_.refuse(
                "KAFKA_CLIENT_USERS and KAFKA_CLIENT_PASSWORDS must list the same number of items");
        }
        if (has_defaults_) {
            script_.set_default("sasl.enabled.mechanisms", "PLAIN,SCRAM-SHA-256,SCRAM-SHA-512",
                                kBitnamiDefault);
        }
        for (const std::string& mechanism :
             bitnami_list(script_.value("sasl.enabled.mechanisms"))) {
            for (const User& user : clients_)
                add_scram(mechanism, user);
        }
        add_scram(script_.value("sasl.mechanism.inter.broker.protocol"), broker_);
        add_scram(script_.value("sasl.mechanism.controller.protocol"), controller_);
        if (const std::string path = mounted("kafka_jaas.conf"); !path.empty()) {
            script_.set_default(kJaasFileKey, path, kBitnamiDefault);
        }
        for (const config::Listener& listener : listeners) {
            if (config::uses_sasl(listener.protocol)) listener_users(listener.name);
        }
    }

    void add_scram(const std::string& mechanism, const User& user) {
        if (!mechanism.starts_with("SCRAM-") || user.password.empty()) return;
        if ((user.name + user.password).find(',') != std::string::npos) {
            return script_.refuse(fmt::format(
                "the name and password of the SCRAM user {} must not contain a comma", user.name));
        }
        script_.environment.scram_users.push_back(
            fmt::format(R"({}=[name="{}",password="{}"])", mechanism, user.name, user.password));
    }

    void listener_users(const std::string& listener) {
        const auto& controllers = script_.in_use.controller_names;
        const bool of_controllers =
            std::find(controllers.begin(), controllers.end(), listener) != controllers.end();
        const bool of_brokers = !of_controllers && listener == script_.in_use.inter_broker_name;
        const std::string own_mechanism =
            of_controllers ? script_.value("sasl.mechanism.controller.protocol")
            : of_brokers   ? script_.value("sasl.mechanism.inter.broker.protocol")
                           : "";
        const User& own = of_controllers ? controller_ : broker_;
        const std::string own_source =
            of_controllers ? "KAFKA_CONTROLLER_PASSWORD" : "KAFKA_INTER_BROKER_PASSWORD";
        const std::string enabled = config::listener_prefix(listener) + "sasl.enabled.mechanisms";
        if (has_defaults_ && of_controllers && !own_mechanism.empty()) {
            script_.set_default(enabled, own_mechanism, kBitnamiDefault);
        }
        if (!script_.value(kJaasFileKey).empty()) return;
        const bool has_own_list = script_.file.values.contains(enabled);
        for (const std::string& mechanism :
             bitnami_list(script_.value(has_own_list ? enabled : "sasl.enabled.mechanisms"))) {
            const bool plain = mechanism == "PLAIN";
            const std::string key = jaas_key(listener, mechanism);
            if (script_.file.values.contains(key)) continue;
            if (!plain && !(mechanism.starts_with("SCRAM-") && mechanism == own_mechanism))
                continue;
            security::JaasEntry entry;
            entry.module = plain ? security::LoginModule::Plain : security::LoginModule::Scram;
            if (plain && !of_controllers) {
                for (const User& user : clients_)
                    entry.options["user_" + user.name] = user.password;
            }
            if (!own_mechanism.empty() && !own.password.empty()) {
                entry.options["username"] = own.name;
                entry.options["password"] = own.password;
                if (plain) entry.options["user_" + own.name] = own.password;
            }
            const std::string source =
                mechanism == own_mechanism ? own_source : "KAFKA_CLIENT_PASSWORDS";
            if (mechanism == own_mechanism ? !own.password.empty() : !entry.options.empty()) {
                script_.set(key, security::jaas_text(entry), source);
            } else {
                script_.refuse(fmt::format(
                    "listener {} uses {} and {} is not set; Millrace has no default password",
                    listener, mechanism, source));
            }
        }
    }

    const ImageScript& script_;
    bool has_defaults_ = false;
    std::map<std::string, std::string> given_;  // kBitnamiVariables
    std::vector<User> clients_;
    User broker_;
    User controller_;
};

}  // namespace

bool is_bitnami_variable(std::string_view name) {
    const auto is_listed = [](std::string_view one) {
        return std::find(std::begin(kBitnamiVariables), std::end(kBitnamiVariables), one) !=
               std::end(kBitnamiVariables);
    };
    constexpr std::string_view kFile = "_FILE";
    return is_listed(name) || !client_auth_listener(name).empty() ||
           (name.ends_with(kFile) && is_listed(name.substr(0, name.size() - kFile.size())));
}

void run_bitnami_script(const ImageScript& script) { BitnamiScript(script).run(); }

}  // namespace millrace::app
