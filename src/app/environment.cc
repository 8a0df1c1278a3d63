// src/app/environment.cc: a node's config from environment variables.
#include "app/environment.h"

#include <fmt/core.h>
#include <unistd.h>

#include <algorithm>
#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <map>
#include <sstream>

#include "app/image_script.h"
#include "millrace/base/java_properties.h"
#include "millrace/base/text.h"
#include "millrace/config/security_keys.h"
#include "millrace/security/bearer_source.h"

namespace millrace::app {
namespace {

constexpr uintmax_t kMountedFileBytesMax = 4 << 20;
constexpr const char* kOwnData = "/var/lib/millrace";

/// Where a server.properties is mounted that somebody wrote: apache/kafka's place, then Bitnami's.
constexpr const char* kMountedConfigs[] = {kApacheMountedConfig,
                                           "/bitnami/kafka/config/server.properties",
                                           "/opt/bitnami/kafka/config/server.properties"};
/// apache/kafka's default: it counts where nobody says anything else.
constexpr const char* kDefaultConfig = "/etc/kafka/docker/server.properties";

/// Where compose files for other images mount their volume, and where in it those keep the logs.
struct DataPlace {
    const char* volume;
    const char* logs;
};
constexpr DataPlace kDataPlaces[] = {{"/var/lib/kafka/data", "/var/lib/kafka/data"},
                                     {"/bitnami/kafka", "/bitnami/kafka/data"},
                                     {"/tmp/kraft-combined-logs", "/tmp/kraft-combined-logs"},
                                     {"/tmp/kafka-logs", "/tmp/kafka-logs"},
                                     {"/var/lib/kafka", "/var/lib/kafka/data"},
                                     {"/bitnami", "/bitnami/kafka/data"}};

/// Variables of Kafka's scripts and images that are no keys.
constexpr std::string_view kForTheJvm[] = {
    "KAFKA_HEAP_OPTS",     "KAFKA_OPTS",
    "KAFKA_JMX_OPTS",      "KAFKA_JMX_PORT",
    "KAFKA_JMX_HOSTNAME",  "KAFKA_JVM_PERFORMANCE_OPTS",
    "KAFKA_GC_LOG_OPTS",   "KAFKA_LOG4J_OPTS",
    "KAFKA_LOG4J_LOGGERS", "KAFKA_LOG4J_ROOT_LOGLEVEL",
    "KAFKA_DEBUG",         "KAFKA_TOOLS_LOG4J_LOGLEVEL"};
/// Those whose -D options reach the broker's JVM; the last one counts. KAFKA_JMX_OPTS concerns JMX.
constexpr const char* kJvmOptions[] = {"JAVA_TOOL_OPTIONS", "JDK_JAVA_OPTIONS", "KAFKA_HEAP_OPTS",
                                       "KAFKA_JVM_PERFORMANCE_OPTS", "KAFKA_OPTS", "EXTRA_ARGS"};
/// Neither keys nor worth a word.
constexpr std::string_view kPassedOver[] = {
    "KAFKA_VERSION",       "KAFKA_HOME",         "KAFKA_ENABLE_KRAFT", "KAFKA_CLUSTER_ID",
    "MILLRACE_CLUSTER_ID", "MILLRACE_BOOTSTRAP", "MILLRACE_CONTAINER", "MILLRACE_IMAGE",
    "KAFKA_KRAFT_CLUSTER_ID", "MILLRACE_PROFILE"};

template <size_t N>
bool contains(const std::string_view (&names)[N], std::string_view name) {
    return std::find(std::begin(names), std::end(names), name) != std::end(names);
}

/// Kubernetes tells every container of every service: NAME_SERVICE_HOST, NAME_PORT=tcp://…, …
bool is_service_link(std::string_view rest, std::string_view value) {
    return rest.starts_with("SERVICE_HOST") || rest.starts_with("SERVICE_PORT") ||
           rest.find("_SERVICE_HOST") != std::string_view::npos ||
           rest.find("_SERVICE_PORT") != std::string_view::npos ||
           (rest.find("PORT") != std::string_view::npos &&
            (value.starts_with("tcp://") || rest.find("_TCP") != std::string_view::npos));
}

std::string replaced(std::string text, std::string_view from, std::string_view to) {
    for (size_t at = text.find(from); at != std::string::npos; at = text.find(from, at + to.size()))
        text.replace(at, from.size(), to);
    return text;
}

std::string key_of(std::string_view rest, bool bitnami) {
    std::string key;
    for (const char c : rest)
        key += c == '_' ? '.' : to_lower(c);
    if (!bitnami) return replaced(replaced(std::move(key), "...", "-"), "..", "_");
    // Names of listeners, in keys that begin with one: their underscore has no other spelling.
    return replaced(replaced(std::move(key), "sasl.ssl", "sasl_ssl"), "sasl.plaintext",
                    "sasl_plaintext");
}

/// apache/kafka hands STORAGE_FORMAT_ARGS to kafka-storage; the option may stand before or at its value.
std::vector<std::string> format_option(const std::string& arguments, std::string_view long_name,
                                       std::string_view short_name) {
    std::vector<std::string> values;
    std::istringstream words(arguments);
    std::string word;
    while (words >> word) {
        for (const std::string_view name : {long_name, short_name}) {
            const bool joined = word.starts_with(std::string(name) + "=");
            if (!joined && !(word == name && words >> word)) continue;
            const std::string value = joined ? word.substr(name.size() + 1) : word;
            values.push_back(unquoted(value).value_or(value));
            break;
        }
    }
    return values;
}

void read_jvm_properties(Environment& environment) {
    for (const char* name : kJvmOptions) {
        const auto options = environment.variables.find(name);
        if (options == environment.variables.end()) continue;
        std::istringstream words(unquoted(options->second).value_or(options->second));
        for (std::string word; words >> word;) {
            if (!word.starts_with("-D")) continue;
            const size_t equals = std::min(word.find('='), word.size());
            const std::string value = word.substr(std::min(equals + 1, word.size()));
            environment.jvm_properties[word.substr(2, equals - 2)] = {name, unquoted(value).value_or(value)};
        }
    }
}

/// What Kafka reads after its image has written the variable into server.properties.
std::string value_as_property(const std::string& name, const std::string& value, Environment& environment) {
    std::optional<std::string> text = unescape_java_value(value);
    if (!text) {
        environment.faults.push_back(name + " has a malformed \\uxxxx escape; write a backslash as \\\\");
        return "";
    }
    return std::string(trimmed(*text));
}

struct Prefix {
    std::string_view text;
    int rank;  // of two variables for one key the higher one counts
    bool bitnami;
};
constexpr Prefix kPrefixes[] = {
    {"MILLRACE_", 3, false}, {"KAFKA_CFG_", 2, true}, {"KAFKA_", 1, false}};

bool lists_role(const ConfigFile& file, std::string_view role) {
    const auto roles = file.values.find("process.roles");
    return roles != file.values.end() && roles->second.find(role) != std::string::npos;
}

bool has_value(const ConfigFile& file, const char* key) {
    const auto found = file.values.find(key);
    return found != file.values.end() && !found->second.empty();
}

/// "A://host:9092,B://other:9093" with 0.0.0.0 for every host.
std::string everywhere(const std::string& listeners) {
    std::string out;
    for (size_t at = 0; at < listeners.size();) {
        const size_t slashes = listeners.find("://", at);
        const size_t colon =
            slashes == std::string::npos ? slashes : listeners.find_first_of(":,", slashes + 3);
        if (colon == std::string::npos || listeners[colon] == ',') return listeners;
        const size_t end = std::min(listeners.find(',', colon), listeners.size());
        out += listeners.substr(at, slashes + 3 - at) + "0.0.0.0" +
               listeners.substr(colon, end - colon);
        if (end < listeners.size()) out += ',';
        at = end + 1;
    }
    return out;
}

/// Where nobody said it, the data goes into the volume that is mounted.
void choose_data_place(ConfigFile& file, const std::string& path, const Environment& environment,
                       const ContainerFiles& files) {
    for (const ConfigVariable& variable : environment.config) {
        if (variable.key == "log.dirs" || variable.key == "log.dir") return;
    }
    const bool said = has_value(file, "log.dirs") || has_value(file, "log.dir");
    // The image's own config names the image's own volume, for whoever mounts no other.
    if (said && (path != kImageConfig || file.values["log.dirs"] != kOwnData)) return;
    std::vector<std::string> places;
    for (const DataPlace& other : kDataPlaces) {
        if (files.is_mounted(other.volume)) places.emplace_back(other.logs);
    }
    places.emplace_back(kOwnData);
    // A node that has data somewhere does not begin anew in a volume that was added.
    const auto used = std::find_if(places.begin(), places.end(),
                                   [&](const std::string& place) { return files.exists(place + "/meta.properties"); });
    file.values["log.dirs"] = used == places.end() ? places.front() : *used;
}

std::string first_config(const Environment& environment, const ContainerFiles& files) {
    for (const char* path : kMountedConfigs) {
        if (files.exists(path)) return path;
    }
    const bool whole = std::any_of(environment.config.begin(), environment.config.end(),
                                   [](const auto& v) { return v.key == "process.roles"; });
    if (whole) return "";
    return files.exists(kDefaultConfig) ? kDefaultConfig : kImageConfig;
}

}  // namespace

Environment read_environment(const std::vector<std::string>& entries) {
    Environment found;
    std::map<std::string, std::pair<int, ConfigVariable>> by_key;
    std::map<std::string, std::string, std::less<>> ids;
    for (const std::string& entry : entries) {
        const size_t equals = entry.find('=');
        if (equals == std::string::npos) continue;
        const std::string name = entry.substr(0, equals);
        const std::string value = entry.substr(equals + 1);
        if (name.ends_with("CLUSTER_ID")) ids[name] = value;
        found.variables[name] = value;
        if (name == "STORAGE_FORMAT_ARGS") {
            const auto voters = format_option(value, "--initial-controllers", "-I");
            if (!voters.empty()) found.initial_controllers = voters.front();
            found.scram_users = format_option(value, "--add-scram", "-S");
            if (!format_option(value, "--restore-from", "--restore-from").empty()) {
                found.faults.push_back("STORAGE_FORMAT_ARGS has --restore-from, but a start never restores; run "
                                       "`millrace storage format` with it on every node first, then remove it");
            }
        }
        if (contains(kForTheJvm, name)) found.for_the_jvm.push_back(name);
        if (contains(kForTheJvm, name) || contains(kPassedOver, name)) continue;
        if (is_secrets_variable(name) || is_bitnami_variable(name)) continue;
        for (const Prefix& prefix : kPrefixes) {
            if (!name.starts_with(prefix.text) || name.size() == prefix.text.size()) continue;
            const std::string_view rest = std::string_view(name).substr(prefix.text.size());
            if (is_service_link(rest, value)) break;
            const std::string key = key_of(rest, prefix.bitnami);
            // In files for Bitnami's image an empty value means the default, except for this key.
            if (prefix.bitnami && value.empty() && !key.ends_with("ssl.endpoint.identification.algorithm")) break;
            auto& [rank, variable] = by_key[key];
            if (prefix.rank > rank) {
                rank = prefix.rank;
                variable = {name, key, name.starts_with("KAFKA_") ? value_as_property(name, value, found) : value};
            }
            break;
        }
    }
    read_jvm_properties(found);
    // The properties of the JVM that are keys here.
    for (const std::string& key : {std::string(security::kAllowedUrlsKey), std::string(kJaasFileKey)}) {
        const auto property = found.jvm_properties.find(key);
        if (property == found.jvm_properties.end()) continue;
        by_key.try_emplace(key, 1, ConfigVariable{property->second.variable, key, property->second.value});
        std::erase(found.for_the_jvm, property->second.variable);
    }
    for (auto& [key, ranked] : by_key)
        found.config.push_back(std::move(ranked.second));
    std::sort(found.for_the_jvm.begin(), found.for_the_jvm.end());
    for (const char* name :
         {"MILLRACE_CLUSTER_ID", "CLUSTER_ID", "KAFKA_CLUSTER_ID", "KAFKA_KRAFT_CLUSTER_ID"}) {
        const auto id = ids.find(name);
        if (found.cluster_id.empty() && id != ids.end()) found.cluster_id = id->second;
    }
    return found;
}

Environment own_environment() {
    std::vector<std::string> entries;
    for (char** entry = environ; entry != nullptr && *entry != nullptr; ++entry)
        entries.emplace_back(*entry);
    return read_environment(entries);
}

bool in_container() {
    const char* value = std::getenv("MILLRACE_CONTAINER");
    return value != nullptr && *value != '\0';
}

ContainerFiles own_files() {
    const auto exists = [](const std::string& path) {
        std::error_code ignored;
        return std::filesystem::exists(path, ignored);
    };
    const auto is_mounted = [](const std::string& path) {
        // The fifth word of a line is where it is mounted.
        std::ifstream mounts("/proc/self/mountinfo");
        std::string id, parent, device, root, where, rest;
        while (mounts >> id >> parent >> device >> root >> where && std::getline(mounts, rest)) {
            if (where == path) return true;
        }
        return false;
    };
    const auto read = [](const std::string& path) -> std::optional<std::string> {
        std::error_code error;
        const uintmax_t size = std::filesystem::file_size(path, error);
        if (error || size > kMountedFileBytesMax) return std::nullopt;
        std::string text(size, '\0');
        std::ifstream in(path, std::ios::binary);
        if (!in.read(text.data(), static_cast<std::streamsize>(size))) return std::nullopt;
        return text;
    };
    return {exists, is_mounted, read};
}

void apply_environment(const Environment& environment, ConfigFile& file) {
    for (const ConfigVariable& variable : environment.config) {
        // Nothing listens on "": compose files write it for "as usual".
        const bool listeners = variable.key == "listeners" || variable.key == "advertised.listeners";
        if (listeners && variable.value.empty()) continue;
        file.values[variable.key] = variable.value;
        file.places.erase(variable.key);
    }
}

ConfigFile container_config(const std::string& path, const Environment& environment,
                            const ContainerFiles& files) {
    const std::string chosen = path.empty() ? first_config(environment, files) : path;
    ConfigFile file;
    file.path = kEnvironmentPath;
    if (!chosen.empty()) file = read_config_file(chosen);
    apply_environment(environment, file);
    if (!has_value(file, "listeners") && has_value(file, "advertised.listeners") &&
        lists_role(file, "broker")) {
        file.values["listeners"] = everywhere(file.values["advertised.listeners"]);
    }
    choose_data_place(file, chosen, environment, files);
    return file;
}

std::string container_server(const ConfigFile& file) {
    const auto config = config::make_broker_config(file.values);
    if (!config.ok()) return "";
    const auto& listeners =
        config->broker_role ? config->listeners : config->controller_listeners;
    const config::Listener* chosen = nullptr;
    for (const config::Listener& listener : listeners) {
        // What other listeners tell clients to connect to may exist outside of the container only.
        if (chosen == nullptr || listener.name == config->inter_broker_listener_name)
            chosen = &listener;
    }
    if (chosen == nullptr) return "";
    const bool any = chosen->host.empty() || chosen->host == "0.0.0.0" || chosen->host == "::";
    return fmt::format("{}:{}", any ? "localhost" : chosen->host, chosen->port);
}

std::string describe_environment(const Environment& environment) {
    std::string text;
    for (const ConfigVariable& variable : environment.config) {
        const auto* row =
            metadata::find_config_key(metadata::ConfigResource::Broker, variable.key);
        // A key that nobody knows may hold a secret of somebody else.
        const bool secret = row == nullptr || row->sensitive();
        text += fmt::format("config: {}={} ({})\n", variable.key,
                            secret ? "[hidden]" : variable.value, variable.name);
    }
    for (const std::string& name : environment.for_the_jvm)
        text += fmt::format("config: {} is ignored; Millrace does not use a JVM\n", name);
    return text;
}

void name_variables(const Environment& environment, std::vector<ConfigNote>& notes) {
    for (ConfigNote& note : notes) {
        if (note.line != 0) continue;
        const ConfigVariable* longest = nullptr;
        for (const ConfigVariable& variable : environment.config) {
            const bool named = note.text.find(variable.key) != std::string::npos;
            if (named && (longest == nullptr || variable.key.size() > longest->key.size()))
                longest = &variable;
        }
        if (longest != nullptr) note.text += fmt::format(" ({})", longest->name);
    }
}

}  // namespace millrace::app
