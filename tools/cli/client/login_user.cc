// tools/cli/client/login_user.cc: passwords, tickets and tokens by the properties of Kafka's clients.
#include "cli/client/login_user.h"

#include <fmt/core.h>

#include <chrono>
#include <cstdlib>
#include <iostream>
#include <memory>
#include <optional>
#include <string_view>
#include <utility>

#include "cli/cli.h"
#include "cli/client/client_properties.h"
#include "cli/text/text_file.h"
#include "millrace/base/text.h"
#include "millrace/security/command_keys.h"
#include "millrace/security/jaas.h"
#include "millrace/transport/bearer_keeper.h"
#include "millrace/transport/kerberos.h"

namespace millrace::cli {
namespace {

using security::LoginModule;
using security::Mechanism;
using Properties = std::map<std::string, std::string>;

constexpr const char* kMechanism = "sasl.mechanism";
constexpr const char* kJaas = "sasl.jaas.config";
constexpr const char* kJaasFile = "java.security.auth.login.config";
constexpr const char* kJaasSection = "KafkaClient";
constexpr size_t kJaasFileBytesMax = size_t{4} << 20;
constexpr const char* kServiceName = "sasl.kerberos.service.name";

/// One process, one user: its tokens serve all connections.
std::shared_ptr<transport::BearerKeeper>& tokens() {
    static std::shared_ptr<transport::BearerKeeper> keeper;
    return keeper;
}

Duration& last_login_time() {
    static Duration time;
    return time;
}

using Clock = std::chrono::steady_clock;
/// By the descriptors of the connections.
std::map<int, Clock::time_point>& login_ends() {
    static std::map<int, Clock::time_point> ends;
    return ends;
}

std::string value_of(const Properties& properties, const std::string& key, const char* otherwise) {
    const auto found = properties.find(key);
    return found == properties.end() ? otherwise : found->second;
}

LoginModule module_of(Mechanism mechanism) {
    if (mechanism == Mechanism::Gssapi) return LoginModule::Kerberos;
    if (mechanism == Mechanism::OauthBearer) return LoginModule::OauthBearer;
    return mechanism == Mechanism::Plain ? LoginModule::Plain : LoginModule::Scram;
}

/// How a line for this mechanism begins and goes on.
std::string example_of(Mechanism mechanism) {
    const std::string begin = std::string(security::login_module_class(module_of(mechanism))) + " required ";
    if (mechanism == Mechanism::Gssapi) return begin + R"(useKeyTab=true keyTab="FILE" principal="NAME@REALM";)";
    if (mechanism == Mechanism::OauthBearer) return begin + R"(clientId="..." clientSecret="...";)";
    return begin + R"(username="..." password="...";)";
}

/// The JAAS file that the properties or KAFKA_OPTS name; empty without one.
std::string jaas_file_path(const Properties& properties) {
    std::string path = value_of(properties, kJaasFile, "");
    const char* const from_environment = std::getenv("KAFKA_OPTS");
    if (!path.empty() || from_environment == nullptr) return path;
    const std::string_view options = from_environment;
    const std::string option = fmt::format("-D{}=", kJaasFile);
    const size_t at = options.rfind(option);  // as in Java, the last one counts
    if (at == std::string_view::npos) return path;
    std::string_view value = options.substr(at + option.size());
    if (value.starts_with('=')) value.remove_prefix(1);  // Java's way to say "only this file"
    if (value.starts_with("file:")) value.remove_prefix(std::string_view("file:").size());
    return std::string(value.substr(0, value.find_first_of(" \t\n")));
}

security::JaasEntry jaas_entry_in_file(const std::string& path, Mechanism mechanism) {
    const auto refuse = [&](const std::string& why) {
        return Failure{kUsage, fmt::format("JAAS file {}: {}", path, why),
                       fmt::format("Write {} {{ {} }}; or set {}.", kJaasSection, example_of(mechanism), kJaas)};
    };
    const auto sections = security::parse_jaas_file(read_text_file(path, kJaasFileBytesMax));
    if (!sections.ok()) throw refuse(sections.status().message());
    const auto section = sections->find(kJaasSection);
    if (section == sections->end()) throw refuse(fmt::format("it has no section {}", kJaasSection));
    auto entry = section->second.entry_for(mechanism);
    if (!entry.ok()) throw refuse(entry.status().message());
    return *std::move(entry);
}

/// As in Kafka's clients, sasl.jaas.config takes precedence over a JAAS file.
security::JaasEntry jaas_entry_of(const Properties& properties, Mechanism mechanism) {
    const std::string text = value_of(properties, kJaas, "");
    if (const std::string path = jaas_file_path(properties); text.empty() && !path.empty())
        return jaas_entry_in_file(path, mechanism);
    auto entry = security::parse_jaas(text);
    if (entry.ok() && entry->module == module_of(mechanism)) return *std::move(entry);
    const std::string why = entry.ok() ? fmt::format("this login module does not support {}", security::mechanism_name(mechanism))
                                       : entry.status().message();
    throw Failure{kUsage, fmt::format("{}: {}", kJaas, why),
                  "Use the format of Kafka's clients: " + example_of(mechanism)};
}

/// Krb5LoginModule: a keytab where it is asked for, else what kinit got.
security::KerberosUser kerberos_user(const Properties& properties, const security::JaasEntry& entry) {
    security::KerberosUser user;
    user.principal = entry.option("principal");
    if (says_true(entry.option("useKeyTab")) || !entry.option("keyTab").empty()) {
        user.keytab = entry.option("keyTab");
        if (user.keytab.empty() || user.principal.empty()) {
            throw Failure{kUsage, fmt::format("{}: keytab authentication requires keyTab and principal", kJaas),
                          "Write " + example_of(Mechanism::Gssapi) + " or run kinit and set useTicketCache=true."};
        }
    } else {
        user.cache = entry.option("ticketCache");
    }
    user.service = entry.option("serviceName");
    if (user.service.empty()) user.service = value_of(properties, kServiceName, "");
    if (user.service.empty()) {
        throw Failure{kUsage, fmt::format("{} is not set, and Kerberos needs it", kServiceName),
                      fmt::format("Set it to the brokers' Kerberos service name, usually {}=kafka.", kServiceName)};
    }
    return user;
}

/// The HTTP API has the token of its client, and no way to get another.
class GivenToken final : public security::BearerTokens {
  public:
    explicit GivenToken(std::string token) : token_(std::move(token)) {}
    Result<std::string> token() override { return token_; }

  private:
    std::string token_;
};

void take_tokens(const Properties& properties, const security::JaasEntry& entry, security::SaslClient::Options& user) {
    auto source = security::read_bearer_source(entry, [&](std::string_view key) -> std::optional<std::string> {
        for (const char* prefix : {"oauthbearer.", ""}) {  // with the mechanism in front it counts more
            const auto found = properties.find(prefix + std::string(key));
            if (found != properties.end()) return found->second;
        }
        // Kafka's scripts take it out of there.
        const char* const jvm_options = key == security::kAllowedUrlsKey ? std::getenv("KAFKA_OPTS") : nullptr;
        return jvm_options == nullptr ? std::nullopt : security::allowed_urls_of(jvm_options);
    });
    if (!source.ok()) {
        throw Failure{kUsage, source.status().message(),
                      "Correct the sasl.* settings in " + client_properties_place() + "."};
    }
    if (security::is_open_to_others(source->url)) {
        std::cerr << "warning: " << source->url
                  << " uses HTTP, so the client secret and the token are sent unencrypted\n";
    }
    user.bearer_source = std::make_shared<const security::BearerSource>(*std::move(source));
    tokens() = std::make_shared<transport::BearerKeeper>(user.bearer_source);
    user.bearer = tokens();
}

}  // namespace

security::SaslClient::Options read_user(const Properties& properties) {
    const std::string name = value_of(properties, kMechanism, "GSSAPI");
    const auto mechanism = security::find_mechanism(upper_case(name));
    if (!mechanism) {
        throw Failure{kUsage, fmt::format("{}={} is not a supported SASL mechanism", kMechanism, name),
                      "Use PLAIN, SCRAM-SHA-256, SCRAM-SHA-512, OAUTHBEARER or GSSAPI."};
    }
    security::SaslClient::Options user;
    user.mechanism = *mechanism;
    if (*mechanism == Mechanism::OauthBearer && properties.contains(security::kBearerTokenKey)) {
        user.bearer_source = std::make_shared<const security::BearerSource>();
        user.bearer = std::make_shared<GivenToken>(properties.at(security::kBearerTokenKey));
        return user;
    }
    const security::JaasEntry entry = jaas_entry_of(properties, *mechanism);
    user.user = entry.option("username");
    user.password = entry.option("password");
    user.by_token = says_true(entry.option("tokenauth"));
    if (*mechanism == Mechanism::Gssapi) user.kerberos_user = kerberos_user(properties, entry);
    if (*mechanism == Mechanism::OauthBearer) take_tokens(properties, entry, user);
    return user;
}

security::SaslClient::Options read_other_user(const Properties& properties) {
    const std::shared_ptr<transport::BearerKeeper> own = tokens();
    security::SaslClient::Options user = read_user(properties);
    tokens() = own;
    return user;
}

bool is_user_key(const std::string& key) {
    constexpr std::string_view kOwnPrefix = "oauthbearer.";
    const std::string_view name = std::string_view(key).substr(key.starts_with(kOwnPrefix) ? kOwnPrefix.size() : 0);
    return name == kMechanism || name == kJaas || name == kJaasFile ||
           name == kServiceName || name == "sasl.login.callback.handler.class" ||
           name.starts_with("sasl.oauthbearer.") || name.starts_with("sasl.login.re") || name == security::kAllowedUrlsKey;
}

void renew_tokens() {
    if (tokens()) tokens()->renew();
}

void log_in_for(int descriptor, const std::string& server,
                const std::function<Buffer(const Buffer& request)>& ask) {
    constexpr int64_t kPercent = 85;  // of its time a login is used, as by Java's clients
    last_login_time() = {};
    log_in(server, ask);
    const std::chrono::milliseconds time(last_login_time().millis() * kPercent / 100);
    login_ends()[descriptor] = time.count() > 0 ? Clock::now() + time : Clock::time_point::max();
}

void note_login_time(Duration time) { last_login_time() = time; }

bool login_is_over(int descriptor) { return Clock::now() >= login_ends()[descriptor]; }

}  // namespace millrace::cli
