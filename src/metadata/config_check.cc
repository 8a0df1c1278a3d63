// src/metadata/config_check.cc: accepts or refuses the configs of topics, groups and clients.
#include <fmt/core.h>

#include <algorithm>
#include <map>
#include <set>

#include "metadata/config_text.h"
#include "metadata/java_pattern.h"
#include "millrace/base/pattern_limits.h"
#include "millrace/base/text.h"
#include "millrace/metadata/config_schema.h"

namespace millrace::metadata {
namespace {

ConfigRefusal invalid_config(std::string message) {
    return {ErrorCode::InvalidConfig, std::move(message)};
}
ConfigRefusal invalid_request(std::string message) {
    return {ErrorCode::InvalidRequest, std::move(message)};
}

/// Every value parses; the first that does not is the refusal.
ConfigCheck check_values(ConfigResource resource, const ConfigMap& own) {
    for (const auto& [name, text] : own) {
        const ConfigKey* key = find_config_key(resource, name);
        if (key == nullptr) continue;
        const auto value = parse_config_value(*key, text);
        if (!value.ok()) return invalid_config(value.status().message());
    }
    return std::nullopt;
}

ConfigCheck check_names(ConfigResource resource, const ConfigMap& own, const char* sentence,
                        ErrorCode code) {
    for (const auto& [name, text] : own) {
        if (find_config_key(resource, name) == nullptr) return ConfigRefusal{code, sentence + name};
    }
    return std::nullopt;
}

int64_t number_of(ConfigResource resource, const ConfigMap& own, const BrokerConfigLayers& layers,
                  const char* name) {
    const ConfigKey* key = find_config_key(resource, name);
    const auto text = effective_value(own, layers, *key);
    const auto value = parse_config_value(*key, text.value_or("0"));
    return value.ok() ? std::get<int64_t>(*value) : 0;
}

int64_t broker_number(const BrokerConfigLayers& layers, const std::string& name) {
    const ConfigKey* key = find_config_key(ConfigResource::Broker, name);
    const auto value = parse_config_value(*key, effective_broker_value(layers, name).value_or("0"));
    return value.ok() ? std::get<int64_t>(*value) : 0;
}

/// A bound that a group key takes from the broker's group.<kind>.min/max.<rest> key.
struct GroupBound {
    const char* key;
    const char* lowest;  // nullptr: none
    const char* highest;  // likewise
};
constexpr GroupBound kGroupBounds[] = {
    {"consumer.heartbeat.interval.ms", "group.consumer.min.heartbeat.interval.ms",
     "group.consumer.max.heartbeat.interval.ms"},
    {"consumer.session.timeout.ms", "group.consumer.min.session.timeout.ms",
     "group.consumer.max.session.timeout.ms"},
    {"consumer.assignment.interval.ms", "group.consumer.min.assignment.interval.ms",
     "group.consumer.max.assignment.interval.ms"},
    {"share.heartbeat.interval.ms", "group.share.min.heartbeat.interval.ms",
     "group.share.max.heartbeat.interval.ms"},
    {"share.session.timeout.ms", "group.share.min.session.timeout.ms",
     "group.share.max.session.timeout.ms"},
    {"share.record.lock.duration.ms", "group.share.min.record.lock.duration.ms",
     "group.share.max.record.lock.duration.ms"},
    {"share.delivery.count.limit", "group.share.min.delivery.count.limit",
     "group.share.max.delivery.count.limit"},
    {"share.partition.max.record.locks", "group.share.min.partition.max.record.locks",
     "group.share.max.partition.max.record.locks"},
    {"share.assignment.interval.ms", "group.share.min.assignment.interval.ms",
     "group.share.max.assignment.interval.ms"},
    {"streams.heartbeat.interval.ms", "group.streams.min.heartbeat.interval.ms",
     "group.streams.max.heartbeat.interval.ms"},
    {"streams.session.timeout.ms", "group.streams.min.session.timeout.ms",
     "group.streams.max.session.timeout.ms"},
    {"streams.num.standby.replicas", nullptr, "group.streams.max.standby.replicas"},
    {"streams.assignment.interval.ms", "group.streams.min.assignment.interval.ms",
     "group.streams.max.assignment.interval.ms"},
    {"streams.task.offset.interval.ms", "group.streams.min.task.offset.interval.ms", nullptr},
    {"streams.num.warmup.replicas", nullptr, "group.streams.max.warmup.replicas"},
};

/// Empty if `value` is within the bound; else Kafka's words for what it must be.
std::string bound_missed(const GroupBound& bound, int64_t value, const BrokerConfigLayers& layers) {
    const int64_t lowest = bound.lowest != nullptr ? broker_number(layers, bound.lowest) : value;
    const int64_t highest = bound.highest != nullptr ? broker_number(layers, bound.highest) : value;
    if (value >= lowest && value <= highest) return "";
    if (bound.lowest == nullptr) return fmt::format("less than or equal to {}", highest);
    if (bound.highest == nullptr) return fmt::format("greater than or equal to {}", lowest);
    return fmt::format("in the range {} to {} inclusive.", lowest, highest);
}

/// What a client says of itself, '=', and an expression that it matches.
bool is_client_selector(std::string_view text) {
    constexpr std::string_view kAttributes[] = {"client_instance_id",    "client_id",
                                                "client_software_name",  "client_software_version",
                                                "client_source_address", "client_source_port"};
    while (text.ends_with('='))
        text.remove_suffix(1);  // Java's split leaves out what is empty at the end
    const size_t equals = text.find('=');
    if (equals == std::string_view::npos) return false;
    const std::string_view expression = text.substr(equals + 1);
    return std::count(std::begin(kAttributes), std::end(kAttributes),
                      trim(text.substr(0, equals))) > 0 &&
           expression.find('=') == std::string_view::npos && is_java_pattern(trim(expression)) &&
           !pattern_too_costly(expression);
}

std::vector<std::string> split_plain(std::string_view text) {
    std::vector<std::string> parts;
    while (true) {
        const size_t comma = text.find(',');
        parts.emplace_back(text.substr(0, comma));
        if (comma == std::string_view::npos) return parts;
        text.remove_prefix(comma + 1);
    }
}

ConfigCheck check_rack_tags(const ConfigMap& own) {
    const auto tags = own.find("streams.rack.aware.assignment.tags");
    if (tags == own.end()) return std::nullopt;
    std::set<std::string> seen;
    for (const std::string& tag : split_plain(tags->second)) {
        if (seen.emplace(trim(tag)).second) continue;
        return invalid_config(tags->first + " must not contain duplicate tag keys.");
    }
    return std::nullopt;
}

/// Millrace loads no classes, so the built-in assignor is the only registered one.
ConfigCheck check_task_assignor(const ConfigMap& own) {
    const auto name = own.find("streams.assignor.name");
    if (name == own.end() || trim(name->second) == "sticky") return std::nullopt;
    return invalid_config(
        fmt::format("{} '{}' is not a registered task assignor. Registered assignors are: [sticky].",
                    name->first, trim(name->second)));
}

}  // namespace

ConfigCheck check_topic_configs(const ConfigMap& own, const BrokerConfigLayers& layers) {
    constexpr ConfigResource kTopic = ConfigResource::Topic;
    if (auto refusal =
            check_names(kTopic, own, "Unknown topic config name: ", ErrorCode::InvalidConfig)) {
        return refusal;
    }
    if (auto refusal = check_values(kTopic, own)) return refusal;
    const int64_t lowest = number_of(kTopic, own, layers, "min.compaction.lag.ms");
    const int64_t highest = number_of(kTopic, own, layers, "max.compaction.lag.ms");
    if (lowest > highest) {
        return invalid_config(fmt::format(
            "conflict topic config setting min.compaction.lag.ms ({}) > max.compaction.lag.ms ({})",
            lowest, highest));
    }
    const auto remote =
        effective_value(own, layers, *find_config_key(kTopic, "remote.storage.enable"));
    const auto system = effective_broker_value(layers, "remote.log.storage.system.enable");
    if (says_true(remote.value_or("")) && !says_true(system.value_or(""))) {
        return invalid_config(
            "Tiered Storage functionality is disabled in the broker. Topic "
            "cannot be configured with remote log storage.");
    }
    return std::nullopt;
}

ConfigCheck check_group_configs(const ConfigMap& own, const BrokerConfigLayers& layers) {
    constexpr ConfigResource kGroup = ConfigResource::Group;
    if (auto refusal =
            check_names(kGroup, own, "Unknown group config name: ", ErrorCode::InvalidConfig)) {
        return refusal;
    }
    if (auto refusal = check_rack_tags(own)) return refusal;
    if (auto refusal = check_values(kGroup, own)) return refusal;
    for (const GroupBound& bound : kGroupBounds) {
        if (!own.contains(bound.key)) continue;
        const std::string valid = bound_missed(bound, number_of(kGroup, own, layers, bound.key), layers);
        if (!valid.empty()) return invalid_config(fmt::format("{} must be {}", bound.key, valid));
    }
    if (auto refusal = check_task_assignor(own)) return refusal;
    for (const std::string kind : {"consumer", "share", "streams"}) {
        const std::string session = kind + ".session.timeout.ms";
        const std::string heartbeat = kind + ".heartbeat.interval.ms";
        if (!own.contains(session) && !own.contains(heartbeat)) continue;
        if (number_of(kGroup, own, layers, session.c_str()) <=
            number_of(kGroup, own, layers, heartbeat.c_str())) {
            return invalid_config(fmt::format("{} must be greater than {}", session, heartbeat));
        }
    }
    const auto dead_letters = own.find("errors.deadletterqueue.topic.name");
    if (dead_letters != own.end() && trim(dead_letters->second).starts_with("__")) {
        return invalid_config(dead_letters->first + ": DLQ topic name must not start with '__'");
    }
    return std::nullopt;
}

ConfigCheck check_client_metrics_configs(const ConfigMap& own) {
    constexpr ConfigResource kMetrics = ConfigResource::ClientMetrics;
    constexpr int64_t kIntervalMsMin = 100;
    constexpr int64_t kIntervalMsMax = 3'600'000;
    if (auto refusal = check_names(
            kMetrics, own, "Unknown client metrics configuration: ", ErrorCode::InvalidRequest)) {
        return refusal;
    }
    if (auto refusal = check_values(kMetrics, own)) return refusal;
    if (own.contains("interval.ms")) {
        const int64_t interval = number_of(kMetrics, own, {}, "interval.ms");
        if (interval < kIntervalMsMin || interval > kIntervalMsMax) {
            return invalid_request(
                fmt::format("Invalid value {} for interval.ms, interval must be "
                            "between 100 and 3600000 (1 hour)",
                            interval));
        }
    }
    const auto match = own.find("match");
    if (match == own.end()) return std::nullopt;
    for (const std::string& selector : split_config_list(match->second)) {
        if (is_client_selector(selector)) continue;
        return invalid_config("Illegal client matching pattern: " + selector);
    }
    return std::nullopt;
}

ListChange change_list_value(ConfigResource resource, AlterConfigOp op, std::string_view name,
                             const std::optional<std::string>& stored, std::string_view operand) {
    const bool append = op == AlterConfigOp::Append;
    // Kafka's controller knows the types of topics' and brokers' keys alone.
    const bool typed = resource == ConfigResource::Topic || resource == ConfigResource::Broker;
    const ConfigKey* key = typed ? find_config_key(resource, name) : nullptr;
    if (key == nullptr || key->type != ConfigType::List) {
        return {invalid_config(fmt::format("Can't {} to key {} because its type is not LIST.",
                                           append ? "APPEND" : "SUBTRACT", name)),
                ""};
    }
    const char* fallback = key->default_text != nullptr ? key->default_text : "";
    std::vector<std::string> parts;
    for (std::string& part : split_plain(stored ? *stored : fallback)) {
        if (!part.empty()) parts.push_back(std::move(part));
    }
    if (append) {
        std::set<std::string> present(parts.begin(), parts.end());
        for (std::string& word : split_plain(operand)) {
            if (present.insert(word).second) parts.push_back(std::move(word));
        }
    } else {
        // Each word takes away the first part that equals it.
        std::map<std::string, int> left;
        for (const std::string& word : split_plain(operand)) left[word] += 1;
        std::vector<std::string> kept;
        for (std::string& part : parts) {
            if (left[part]-- <= 0) kept.push_back(std::move(part));
        }
        parts = std::move(kept);
    }
    ListChange change;
    for (const std::string& part : parts) {
        if (!change.value.empty()) change.value += ',';
        change.value += part;
    }
    return change;
}

}  // namespace millrace::metadata
