// src/config/config_change.cc: accepts or refuses a change of dynamic broker configs.
//
// Sources: DynamicBrokerConfig.validateConfigs and the reconfigurable components of a broker.
#include <fmt/core.h>

#include <algorithm>

#include "config/config_checks.h"
#include "config/config_reader.h"
#include "millrace/config/config.h"
#include "millrace/config/tls.h"

namespace millrace::config {
namespace {

using metadata::BrokerConfigLayers;
using metadata::ConfigCheck;
using metadata::ConfigEffect;
using metadata::ConfigKey;
using metadata::ConfigMap;
using metadata::ConfigRefusal;
using metadata::ConfigResource;
using metadata::DynamicMode;

/// Keys that change only under a listener prefix (SslConfigs.RECONFIGURABLE_CONFIGS).
constexpr const char* kListenerOnly[] = {"ssl.key.password",
                                         "ssl.keystore.certificate.chain",
                                         "ssl.keystore.key",
                                         "ssl.keystore.location",
                                         "ssl.keystore.password",
                                         "ssl.keystore.type",
                                         "ssl.truststore.certificates",
                                         "ssl.truststore.location",
                                         "ssl.truststore.password",
                                         "ssl.truststore.type"};
/// Keys with a listener prefix that may also be cluster-wide.
constexpr const char* kClusterListenerKeys[] = {"max.connections", "max.connection.creation.rate",
                                                "num.network.threads"};
constexpr const char* kThreadPools[] = {"background.threads", "num.io.threads",
                                        "num.network.threads", "num.recovery.threads.per.data.dir",
                                        "num.replica.fetchers"};

template <class List>
bool is_in(const List& list, std::string_view name) {
    return std::find(std::begin(list), std::end(list), name) != std::end(list);
}

/// The part after listener.name.<name>., or the whole name.
std::string_view base_name(std::string_view name) {
    constexpr std::string_view kPrefix = "listener.name.";
    if (!name.starts_with(kPrefix)) return name;
    const size_t dot = name.find('.', kPrefix.size());
    return dot == std::string_view::npos ? name : name.substr(dot + 1);
}

ConfigRefusal refusal(std::string message) {
    return {ErrorCode::InvalidRequest, std::move(message)};
}

ConfigRefusal listed(const char* sentence, const std::vector<std::string>& names) {
    std::string text = sentence;
    for (const std::string& name : names)
        text += (&name == &names.front() ? "" : ", ") + name;
    return refusal(text + "]");
}

ConfigCheck check_names(const ConfigMap& proposed) {
    std::vector<std::string> fixed;
    std::vector<std::string> prefix_missing;
    for (const auto& [name, text] : proposed) {
        const ConfigKey* key = metadata::find_config_key(ConfigResource::Broker, name);
        // The tier's store reads the plugin's keys only from the file, and some of them are secrets.
        if (key != nullptr ? key->mode == DynamicMode::ReadOnly : name.starts_with("rsm.config.")) fixed.push_back(name);
        if (is_in(kListenerOnly, name)) prefix_missing.push_back(name);
    }
    if (!fixed.empty()) return listed("Cannot update these configs dynamically: [", fixed);
    if (!prefix_missing.empty()) {
        return listed(
            "These security configs can be dynamically updated only per-listener using "
            "the listener prefix: [",
            prefix_missing);
    }
    return std::nullopt;
}

ConfigCheck check_values(const ConfigMap& proposed) {
    for (const auto& [name, text] : proposed) {
        const ConfigKey* key = metadata::find_config_key(ConfigResource::Broker, base_name(name));
        if (key == nullptr || key->mode == DynamicMode::ReadOnly) continue;
        const auto value = metadata::parse_config_value(*key, text);
        if (!value.ok()) return refusal(value.status().message());
    }
    return std::nullopt;
}

ConfigCheck check_level(const ConfigMap& proposed) {
    std::vector<std::string> wrong;
    for (const auto& [name, text] : proposed) {
        const std::string_view base = base_name(name);
        const ConfigKey* key = metadata::find_config_key(ConfigResource::Broker, name);
        const bool per_broker = key != nullptr && key->mode == DynamicMode::PerBroker;
        const bool of_listener = base != name && !is_in(kClusterListenerKeys, base);
        if (per_broker || of_listener) wrong.push_back(name);
    }
    if (wrong.empty()) return std::nullopt;
    return listed(
        "Cannot update these configs at default cluster level, broker id must be "
        "specified: [",
        wrong);
}

/// Keys that describe the cluster as a whole. A value for one broker would be ignored.
ConfigCheck check_cluster_only(const ConfigMap& proposed) {
    std::vector<std::string> wrong;
    for (const auto& [name, text] : proposed) {
        if (metadata::find_config_key(ConfigResource::Broker, name) == nullptr) continue;
        if (name.starts_with("balancer.") || name == "maintenance.brokers") wrong.push_back(name);
    }
    if (wrong.empty()) return std::nullopt;
    return listed("These configs can be set only for all brokers, at the default cluster level: [", wrong);
}

/// Failures of a component come wrapped twice in Kafka, and clients see it so.
ConfigRefusal component(const std::string& text) {
    return refusal(
        fmt::format("Invalid value org.apache.kafka.common.config.ConfigException: {} "
                    "for configuration Invalid dynamic configuration",
                    text));
}

ConfigCheck check_threads(const ConfigReader& now, const ConfigReader& then) {
    for (const char* key : kThreadPools) {
        const int64_t before = now.number(key);
        const int64_t after = then.number(key);
        if (after == before) continue;
        const std::string start = fmt::format(
            "Dynamic thread count update validation failed for {}={}, value should ", key, after);
        if (after <= 0) return component(start + "be at least 1");
        if (after < before / 2) {
            return component(fmt::format("{}be at least half the current value {}", start, before));
        }
        if (after > before * 2) {
            return component(
                fmt::format("{}not be greater than double the current value {}", start, before));
        }
    }
    const int64_t before = now.number("log.cleaner.threads");
    const int64_t after = then.number("log.cleaner.threads");
    if (after < 1) return component("Log cleaner threads should be at least 1");
    if (after < before / 2) {
        return component(fmt::format(
            "Log cleaner threads cannot be reduced to less than half the current value {}",
            before));
    }
    if (after > before * 2) {
        return component(fmt::format(
            "Log cleaner threads cannot be increased to more than double the current value {}",
            before));
    }
    return std::nullopt;
}

/// SocketServer.ListenerConnectionQuota: a node may start with 0, but not be set to it.
ConfigCheck check_listener_limits(const ConfigMap& proposed) {
    for (const auto& [name, text] : proposed) {
        const std::string_view base = base_name(name);
        const bool limit = base == "max.connections" || base == "max.connection.creation.rate";
        if (!limit || base == name || text.find_first_not_of(" 0") != std::string::npos) continue;
        return component(fmt::format("Invalid {} 0", base));
    }
    return std::nullopt;
}

/// log.local.retention.* against log.retention.*.
ConfigCheck check_local_retention(const ConfigReader& then) {
    struct Pair {
        const char* local_key;
        const char* whole_key;
        int64_t local;
        int64_t whole;
    };
    const Pair pairs[] = {
        {"log.local.retention.ms", "log.retention.ms", then.number("log.local.retention.ms"),
         then.topic_number("retention.ms")},
        {"log.local.retention.bytes", "log.retention.bytes",
         then.number("log.local.retention.bytes"), then.number("log.retention.bytes")}};
    for (const Pair& p : pairs) {
        if (p.whole < 0 || p.local == -2) continue;
        const std::string start =
            fmt::format("Invalid value {} for configuration {}: ", p.local, p.local_key);
        if (p.local == -1) {
            return component(fmt::format("{}Value must not be -1 as {} value is set as {}.", start,
                                         p.whole_key, p.whole));
        }
        if (p.local > p.whole) {
            return component(fmt::format("{}Value must not be more than {} property value: {}",
                                         start, p.whole_key, p.whole));
        }
    }
    return std::nullopt;
}

ConfigCheck check_ours(const ConfigMap& proposed, const ConfigReader& now) {
    for (const auto& [name, text] : proposed) {
        bool needs_provider = name == "config.providers" && !text.empty() && text != now.text(name);
        for (const std::string& provider : now.list("config.providers"))
            needs_provider = needs_provider || text.find("${" + provider + ":") != std::string::npos;
        if (needs_provider) {
            return refusal(fmt::format("{}: config providers apply only to the config file, at start-up", name));
        }
        const ConfigKey* key = metadata::find_config_key(ConfigResource::Broker, name);
        if (key == nullptr) continue;
        if (is_fixed_by_file(name) && metadata::normal_config_text(*key, text) != now.text(name)) {
            return refusal(
                fmt::format("{} cannot be changed dynamically; edit the config file and restart the node", name));
        }
    }
    return std::nullopt;
}

/// The change without those stored entries that nobody could set today: a key that can no longer be
/// changed while the node runs, a value that was legal once. They are passed over wherever configs are
/// read, so they need not keep anybody from changing the others.
ConfigMap without_dead(const ConfigMap& proposed, bool cluster_level, const ConfigMap* stored) {
    if (stored == nullptr) return proposed;
    ConfigMap live;
    for (const auto& [name, text] : proposed) {
        const auto before = stored->find(name);
        const ConfigMap one{{name, text}};
        const bool dead = before != stored->end() && before->second == text &&
                          (check_names(one) || check_values(one) ||
                           (cluster_level ? check_level(one) : check_cluster_only(one)));
        if (!dead) live.emplace(name, text);
    }
    return live;
}

}  // namespace

ConfigRefusal refuse_stores(const std::string& exception, const std::string& reason) {
    ConfigRefusal refused =
        component("Validation of dynamic config update of SSLFactory failed: " + exception);
    if (!reason.empty()) refused.message += ": " + reason;
    return refused;
}

bool is_fixed_by_file(std::string_view key) {
    return key == "listeners" || key == "listener.security.protocol.map";
}

ConfigCheck check_broker_change(const ConfigMap& wanted, bool cluster_level,
                                const BrokerConfigLayers& layers) {
    const ConfigMap proposed = without_dead(
        wanted, cluster_level, cluster_level ? layers.cluster_default : layers.per_broker);
    if (auto found = check_names(proposed)) return found;
    if (auto found = check_values(proposed)) return found;
    if (auto found = cluster_level ? check_level(proposed) : check_cluster_only(proposed)) return found;
    BrokerConfigLayers changed = layers;
    (cluster_level ? changed.cluster_default : changed.per_broker) = &proposed;
    const ConfigReader now(metadata::merge_broker_layers(layers));
    const ConfigReader then(metadata::merge_broker_layers(changed));
    const std::vector<std::string> broken = broken_rules(then, Wording::Kafka);
    if (!broken.empty()) return refusal(broken.front());
    if (auto found = check_ours(proposed, now)) return found;
    if (auto found = check_listener_limits(proposed)) return found;
    if (auto found = check_threads(now, then)) return found;
    return check_local_retention(then);
}

}  // namespace millrace::config
