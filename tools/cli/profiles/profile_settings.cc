// tools/cli/profiles/profile_settings.cc: which properties are secret, which are paths, and how
// options change them.
#include "cli/profiles/profile_settings.h"

#include <fmt/core.h>

#include <algorithm>
#include <filesystem>
#include <iostream>
#include <string_view>
#include <utility>

#include "cli/client/client.h"
#include "cli/client/login.h"
#include "cli/scripts/shim_options.h"
#include "cli/security/password_input.h"
#include "cli/text/output.h"
#include "cli/text/shown_text.h"
#include "millrace/base/text.h"
#include "millrace/security/jaas.h"

namespace millrace::cli {
namespace {

constexpr const char* kProfileProtocolKey = "security.protocol";
constexpr const char* kProfileMechanismKey = "sasl.mechanism";
constexpr const char* kProfileJaasKey = "sasl.jaas.config";
constexpr const char* kProfileServersKey = "bootstrap.servers";
constexpr const char* kProfileMechanismDefault = "SCRAM-SHA-512";

/// Listing what is public keeps the value of a misspelt password key hidden.
constexpr std::string_view kPublicKeyEndings[] = {
    ".algorithm",    ".class",     ".file",      ".id",      ".location",
    ".login.config", ".mechanism", ".ms",        ".name",    ".protocol",
    ".protocols",    ".scope",     ".seconds",   ".servers", ".suites",
    ".type",         ".url",       ".urlencode", ".urls",    ".weak.certificates"};
constexpr std::string_view kPublicKeyParts[] = {"config.providers", "sasl.login.refresh.",
                                                ".assertion.claim."};
constexpr std::string_view kPathKeyEndings[] = {".location", ".file", ".login.config"};

template <size_t N>
bool has_key_ending(const std::string& key, const std::string_view (&endings)[N]) {
    return std::any_of(std::begin(endings), std::end(endings),
                       [&key](std::string_view ending) { return key.ends_with(ending); });
}

std::string profile_property(const ClientProperties& properties, const std::string& key) {
    const auto found = properties.find(key);
    return found == properties.end() ? "" : found->second;
}

/// URLs and placeholders stay as they are.
std::string absolute_profile_path(const std::string& path) {
    if (path.empty() || path.starts_with("file:") || path.starts_with("${")) return path;
    std::error_code error;
    std::filesystem::path whole;
    // Not lexically_normal(): after a symbolic link, ".." leads elsewhere.
    for (const std::filesystem::path& part : std::filesystem::absolute(path, error)) {
        if (part != ".") whole /= part;
    }
    if (error) {
        throw Failure{kUsage,
                      fmt::format("cannot find the absolute path of {}: {}", path, error.message()),
                      "Specify an absolute path."};
    }
    return whole.string();
}

/// The paths in ${provider:path:key}.
std::string with_absolute_placeholders(std::string value, const ClientProperties& properties) {
    for (size_t at = value.find("${"); at != std::string::npos; at = value.find("${", at + 1)) {
        const size_t first = value.find_first_of(":}", at);
        if (first == std::string::npos || value[first] != ':') continue;
        const size_t second = value.find_first_of(":}", first + 1);
        if (second == std::string::npos || value[second] != ':') continue;
        const std::string provider = value.substr(at + 2, first - at - 2);
        if (!properties.contains("config.providers." + provider + ".class")) continue;
        const size_t length = second - first - 1;
        const std::string path = absolute_profile_path(value.substr(first + 1, length));
        value.replace(first + 1, length, path);
        at = first + path.size();
    }
    return value;
}

std::string with_absolute_kerberos_files(const std::string& jaas) {
    auto entry = security::parse_jaas(jaas);
    if (!entry.ok() || entry->module != security::LoginModule::Kerberos) return jaas;
    for (auto& [option, value] : entry->options) {
        if (option != "keyTab" && option != "ticketCache") continue;
        if (value.starts_with("FILE:")) {
            value = "FILE:" + absolute_profile_path(value.substr(value.find(':') + 1));
        } else if (value.find(':') == std::string::npos) {  // other types, such as KEYRING:
            value = absolute_profile_path(value);
        }
    }
    return security::jaas_text(*entry);
}

void make_profile_paths_absolute(ClientProperties& properties) {
    for (auto& [key, value] : properties) {
        value = with_absolute_placeholders(value, properties);
        if (has_key_ending(key, kPathKeyEndings)) value = absolute_profile_path(value);
        if (key == kProfileJaasKey) value = with_absolute_kerberos_files(value);
    }
}

/// No message repeats the value, which may be a password that was typed by mistake.
ClientProperties typed_profile_properties(const std::vector<std::string>& words) {
    ClientProperties properties;
    for (const std::string& word : words) {
        const size_t equals = word.find('=');
        if (equals == std::string::npos) {
            throw Failure{kUsage, "--config needs key=value",
                          "Write a client property, for example: --config client.id=admin"};
        }
        const std::string key = word.substr(0, equals);
        if (!is_client_key(key)) {
            throw Failure{kUsage,
                          fmt::format("commands do not use the property '{}'", shown_id(key)),
                          "Use security.protocol, ssl.*, sasl.*, config.providers, client.id or "
                          "default.api.timeout.ms."};
        }
        if (!is_public_property(key)) {
            throw Failure{kUsage,
                          fmt::format("{} may hold a secret, and other users can read a "
                                      "command's arguments",
                                      shown_id(key)),
                          "Use --user for a SASL password. Put other secrets in a properties "
                          "file, and pass it with --command-config."};
        }
        properties[key] = word.substr(equals + 1);
    }
    return properties;
}

std::string checked_profile_servers(std::string servers) {
    std::erase(servers, ' ');
    if (servers.empty()) {
        throw Failure{kUsage, "the profile has no bootstrap servers",
                      "Add -b host:port[,host:port]."};
    }
    const auto is_foreign = [](unsigned char c) {
        return c < ' ' || c > '~' || c == '@' || c == '/' || c == '$';
    };
    if (std::any_of(servers.begin(), servers.end(), is_foreign)) {
        throw Failure{kUsage, "the bootstrap servers are not a list of host:port",
                      "Write -b host:port[,host:port], without a protocol or a user."};
    }
    Context context;
    context.bootstrap = servers;
    const Client client(context);  // parses the addresses, and does not connect
    return servers;
}

void check_profile_properties(const ClientProperties& properties) {
    const std::string protocol = protocol_of_profile(properties);
    for (const auto& [prefix, layer] : {std::pair{"ssl.", "SSL"}, std::pair{"sasl.", "SASL"}}) {
        const auto first = properties.lower_bound(prefix);
        if (first == properties.end() || !first->first.starts_with(prefix)) continue;
        if (protocol.find(layer) != std::string::npos) continue;
        std::cerr << fmt::format("warning: the {}* properties have no effect with {}={}\n", prefix,
                                 kProfileProtocolKey, protocol);
    }
    try {
        (void)with_provided_values(properties);
    } catch (const Failure& failure) {  // a variable or a secret's file may exist only later
        std::cerr << "warning: " << failure.error << '\n';
        return;
    }
    Context unused;
    take_client_properties(properties, "the profile", unused);
}

}  // namespace

ProfileChange::ProfileChange(const ProfileOptions& options)
    : options_(options), typed_(typed_profile_properties(options.configs)) {
    if (!options.servers.empty())
        typed_[kProfileServersKey] = checked_profile_servers(options.servers);
    if (!options.truststore.empty()) typed_["ssl.truststore.location"] = options.truststore;
    if (!options.keystore.empty()) typed_["ssl.keystore.location"] = options.keystore;
    if (!options.mechanism.empty()) typed_[kProfileMechanismKey] = options.mechanism;
    if (!options.command_config.empty()) {
        imported_.emplace();
        for (const auto& [key, value] : read_properties(options.command_config)) {
            if (is_client_key(key))
                imported_->emplace(key, value);
            else
                std::cerr << fmt::format("{}: {} is ignored\n", options.command_config, key);
        }
    }
    if (!options.user.empty() || !options.password_file.empty())
        password_ = read_password(printable(options.user), options.password_file);
}

Profile ProfileChange::applied_to(Profile profile) const {
    ClientProperties& properties = profile.properties;
    if (imported_) properties = *imported_;
    for (const std::string& key : options_.unset) {
        if (properties.erase(key) > 0) continue;
        throw Failure{kNotFound, fmt::format("the profile has no property '{}'", shown_id(key)),
                      "List its properties: millrace profile describe NAME"};
    }
    for (const auto& [key, value] : typed_)
        properties[key] = value;
    if (auto servers = properties.extract(kProfileServersKey)) profile.servers = servers.mapped();
    profile.servers = checked_profile_servers(profile.servers);
    if (password_ || !options_.mechanism.empty()) set_sasl_user(properties);
    set_protocol(properties);
    make_profile_paths_absolute(properties);
    check_profile_properties(properties);
    return profile;
}

void ProfileChange::set_sasl_user(ClientProperties& properties) const {
    security::JaasEntry entry;
    if (!options_.user.empty()) {
        entry.options["username"] = options_.user;
    } else if (auto old = security::parse_jaas(profile_property(properties, kProfileJaasKey));
               old.ok() && !old->option("username").empty()) {
        entry = *std::move(old);
    } else {
        throw Failure{kUsage, "the profile has no SASL user", "Add --user NAME."};
    }
    if (password_) entry.options["password"] = *password_;
    std::string& name = properties[kProfileMechanismKey];
    auto mechanism = security::find_mechanism(upper_case(name));
    if (!mechanism || !security::has_password(*mechanism)) {
        if (typed_.contains(kProfileMechanismKey)) {
            throw Failure{kUsage,
                          fmt::format("{}={} does not use a password", kProfileMechanismKey, name),
                          "Use --mechanism with PLAIN, SCRAM-SHA-256 or SCRAM-SHA-512."};
        }
        name = kProfileMechanismDefault;
        mechanism = security::find_mechanism(name);
    }
    entry.module = security::login_module_of(*mechanism);
    properties[kProfileJaasKey] = security::jaas_text(entry);
}

/// Options add TLS or SASL to the protocol, and never take one away.
void ProfileChange::set_protocol(ClientProperties& properties) const {
    const bool adds_tls =
        options_.tls || !options_.truststore.empty() || !options_.keystore.empty();
    const bool adds_sasl = password_.has_value();
    const std::string before = protocol_of_profile(properties);
    const bool tls = adds_tls || before.ends_with("SSL");
    const bool sasl = adds_sasl || before.starts_with("SASL_");
    const std::string after = std::string(sasl ? "SASL_" : "") + (tls ? "SSL" : "PLAINTEXT");
    if ((!adds_tls && !adds_sasl) || after == before) return;
    const bool is_valid = before == "PLAINTEXT" || before == "SSL" || before == "SASL_PLAINTEXT";
    if (!is_valid) return;  // the check of the properties reports it
    if (typed_.contains(kProfileProtocolKey)) {
        throw Failure{kUsage,
                      fmt::format("{}={} contradicts the other options, which need {}",
                                  kProfileProtocolKey, before, after),
                      "Omit security.protocol, or the options that contradict it."};
    }
    properties[kProfileProtocolKey] = after;
}

bool is_public_property(const std::string& key) {
    const auto is_in_key = [&key](std::string_view part) {
        return key.find(part) != std::string::npos;
    };
    return is_client_key(key) &&
           (has_key_ending(key, kPublicKeyEndings) ||
            std::any_of(std::begin(kPublicKeyParts), std::end(kPublicKeyParts), is_in_key));
}

std::optional<std::string> shown_property(const std::string& key, const std::string& value) {
    const bool is_url = key.ends_with(".url") || key.ends_with(".urls");
    const bool may_hold_secret = is_url && value.find_first_of("@?") != std::string::npos;
    if (!is_public_property(key) || may_hold_secret) return std::nullopt;
    return value;
}

std::string protocol_of_profile(const ClientProperties& properties) {
    const auto found = properties.find(kProfileProtocolKey);
    return found == properties.end() ? "PLAINTEXT" : upper_case(found->second);
}

std::string mechanism_of_profile(const ClientProperties& properties) {
    if (!protocol_of_profile(properties).starts_with("SASL_")) return "";
    const auto found = properties.find(kProfileMechanismKey);
    return found == properties.end() ? "GSSAPI" : upper_case(found->second);
}

std::string user_of_profile(const ClientProperties& properties) {
    const auto entry = security::parse_jaas(profile_property(properties, kProfileJaasKey));
    if (!entry.ok() || mechanism_of_profile(properties).empty()) return "";
    const bool is_kerberos = entry->module == security::LoginModule::Kerberos;
    return std::string(entry->option(is_kerberos ? "principal" : "username"));
}

}  // namespace millrace::cli
