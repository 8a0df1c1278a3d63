// src/metadata/pipeline_control.cc: when a topic may get a table or de-duplication.
#include "metadata/pipeline_control.h"

#include <fmt/core.h>

#include <optional>

#include "millrace/base/internal_topics.h"
#include "millrace/columns/grouping.h"
#include "millrace/columns/keyed.h"
#include "millrace/columns/schema.h"
#include "millrace/metadata/pipeline_features.h"
#include "millrace/metadata/table_features.h"
#include "millrace/metadata/topic_name.h"

namespace millrace::metadata {
namespace {

/// The suffix of the folder of a table's dead letters.
constexpr std::string_view kErrorsSuffix = "__errors";

std::string stored_text(const ConfigMap& configs, const char* name) {
    const auto found = configs.find(name);
    if (found == configs.end()) return {};
    const ConfigKey* key = find_config_key(ConfigResource::Topic, name);
    return normal_config_text(*key, found->second).value_or("");
}

/// Empty if the topic has no table.
std::string table_folder(const std::string& topic, const ConfigMap& configs) {
    if (stored_text(configs, "table.enable") != "true") return {};
    const std::string name = stored_text(configs, "table.name");
    return name.empty() ? topic : name;
}

std::string table_mode(const ConfigMap& configs) {
    const std::string mode = stored_text(configs, "table.mode");
    return mode.empty() ? "append" : mode;
}

/// Empty if the topic has no keyed table.
std::string changes_folder(const std::string& topic, const ConfigMap& configs) {
    const std::string folder = table_folder(topic, configs);
    return folder.empty() || table_mode(configs) == "append"
               ? ""
               : folder + std::string(columns::kChangesSuffix);
}

template <class Nodes>
std::optional<NodeId> node_without(const Nodes& nodes, const char* feature) {
    for (const auto& [id, node] : nodes) {
        if (!node->features.contains(feature)) return id;
    }
    return std::nullopt;
}

ApiError check_nodes_know(const CommandContext& context, const char* key) {
    const std::optional<NodeId> node = broker_or_voter_without(context, kTopicKeysFeature);
    if (!node) return {};
    return {ErrorCode::InvalidConfig,
            fmt::format("{} needs a Millrace release that supports it on every node. Node {} is "
                        "Apache Kafka or Millrace 0.1.0. Upgrade or unregister it.",
                        key, node->value)};
}

ApiError check_folder_is_free(const CommandContext& context, const std::string& topic,
                              const ConfigMap& wanted) {
    constexpr size_t kFolderNameBytesMax = 255;
    const std::string folder = table_folder(topic, wanted);
    const std::string changes = changes_folder(topic, wanted);
    const size_t suffix = changes.empty() ? kErrorsSuffix.size() : columns::kChangesSuffix.size();
    if (folder.size() + suffix > kFolderNameBytesMax) {
        return {ErrorCode::InvalidConfig,
                fmt::format("A table's name may have {} characters. Set a shorter table.name.",
                            kFolderNameBytesMax - suffix)};
    }
    if (folder.ends_with(kErrorsSuffix)) {
        return {
            ErrorCode::InvalidConfig,
            fmt::format("Table names that end in {} are reserved for rejected records. Set another "
                        "table.name.",
                        kErrorsSuffix)};
    }
    for (const auto& [target, configs] : context.image().configs.by_target) {
        if (target.type != ConfigResource::Topic || target.name == topic) continue;
        const std::string other = table_folder(target.name, *configs);
        const bool has_changes = !changes.empty() && other == changes;
        if (other != folder && !has_changes && changes_folder(target.name, *configs) != folder)
            continue;
        return {ErrorCode::InvalidConfig,
                fmt::format("Another topic already writes the table {}. Set another table.name.",
                            has_changes ? changes : folder)};
    }
    return {};
}

/// Older releases do not say whether they have a registry.
ApiError check_brokers_have_registry(const CommandContext& context, std::string_view setting) {
    for (const auto& [id, broker] : context.image().cluster.brokers) {
        const auto& features = broker->features;
        if (!features.contains(kSchemaKeysFeature) || features.contains(kRegistryFeature)) continue;
        return {ErrorCode::InvalidConfig,
                fmt::format("{} needs schema.registry.enable=true or schema.registry.url in the "
                            "config file of every broker. Broker {} has neither.",
                            setting, id.value)};
    }
    return {};
}

ApiError check_schema_validation(const CommandContext& context, const std::string& topic,
                                 const ConfigMap& wanted) {
    const ConfigMap& stored = context.image().configs.topic(topic);
    for (const char* key :
         {"confluent.key.schema.validation", "confluent.value.schema.validation"}) {
        const std::string value = stored_text(wanted, key);
        if (value.empty() || value == stored_text(stored, key)) continue;
        if (const auto node = broker_or_voter_without(context, kSchemaKeysFeature)) {
            return {ErrorCode::InvalidConfig,
                    fmt::format("{} needs a Millrace release that supports it on every node. "
                                "Upgrade or unregister node {}.",
                                key, node->value)};
        }
        if (value != "true") continue;
        if (internal_topics::is_reserved_name(topic)) {
            return {ErrorCode::InvalidConfig,
                    fmt::format("{} cannot be set on the internal topic {}.", key, topic)};
        }
        if (ApiError error = check_brokers_have_registry(context, key); error.failed())
            return error;
    }
    return {};
}

/// Refuses a change that could only pause the table. A stored mistake blocks no other change.
ApiError check_table_can_run(const CommandContext& context, const std::string& topic,
                             const ConfigMap& wanted) {
    const ConfigMap& stored = context.image().configs.topic(topic);
    const auto changes = [&](const char* key) {
        return stored_text(wanted, key) != stored_text(stored, key);
    };
    const std::string folder = table_folder(topic, wanted);
    const bool is_new = !folder.empty() && folder != table_folder(topic, stored);
    const std::string format = stored_text(wanted, "table.format");
    const auto or_raw = [](const std::string& name) { return name.empty() ? "raw" : name; };
    if (!folder.empty() && !is_new &&
        or_raw(format) != or_raw(stored_text(stored, "table.format"))) {
        return {ErrorCode::InvalidConfig,
                fmt::format("The table {} keeps its table.format. Set another table.name in the "
                            "same change, to build a new table.",
                            folder)};
    }
    if (format == "json" && (is_new || changes("table.format") || changes("table.schema"))) {
        const auto declared = columns::parse_declared(stored_text(wanted, "table.schema"));
        if (!declared.ok()) {
            return {ErrorCode::InvalidConfig,
                    fmt::format("table.schema is invalid: {}. Write columns as in Spark SQL: price "
                                "double, at timestamp.",
                                declared.status().message())};
        }
    }
    if (format != "registry" || !is_new) return {};
    return check_brokers_have_registry(context, "table.format=registry");
}

/// Columns that records add later are not known here. With a wrong one, all rows form one group.
ApiError check_partition_by(const ConfigMap& wanted, columns::Layout layout) {
    const auto refuse = [](const std::string& why) {
        return ApiError{
            ErrorCode::InvalidConfig,
            fmt::format(
                "table.partition.by is invalid: {}. Write COLUMN for a string, an integer or a "
                "date, and day(COLUMN) or hour(COLUMN) for a timestamp.",
                why)};
    };
    const auto grouping = columns::parse_grouping(stored_text(wanted, "table.partition.by"));
    if (!grouping.ok()) return refuse(grouping.status().message());
    if (!*grouping) return {};
    columns::Schema schema = columns::initial_schema(layout);
    if (layout.format == columns::Format::Json) {
        const auto declared = columns::parse_declared(stored_text(wanted, "table.schema"));
        if (declared.ok()) columns::add_columns(schema, *declared);
    }
    const columns::Field* const field = grouping->field_in(schema);
    if (field == nullptr && layout.format == columns::Format::Raw)
        return refuse("table.format=raw has no column " + grouping->column);
    if (field == nullptr && layout.format == columns::Format::Json &&
        layout.mode != columns::Mode::Debezium &&
        grouping->unit != columns::Grouping::Unit::Value) {
        return refuse(
            fmt::format("JSON has no timestamps, so table.schema must declare `{} timestamp`",
                        grouping->column));
    }
    if (field == nullptr || grouping->suits(field->type.kind)) return {};
    return refuse(fmt::format("{} has type {}", field->name, columns::type_name(field->type)));
}

ApiError check_keyed_table(const CommandContext& context, const std::string& topic,
                           const ConfigMap& wanted) {
    const ConfigMap& stored = context.image().configs.topic(topic);
    const auto changes = [&](const char* key) {
        return stored_text(wanted, key) != stored_text(stored, key);
    };
    const std::string folder = table_folder(topic, wanted);
    const bool is_new = !folder.empty() && folder != table_folder(topic, stored);
    for (const char* key :
         {"table.mode", "table.partition.by", "table.rewrite.bytes.per.second", "table.accepted"}) {
        if (!wanted.contains(key) || (!changes(key) && stored.contains(key) && !is_new)) continue;
        const bool is_newer = key == std::string_view("table.accepted");
        if (const auto node = broker_or_voter_without(
                context, is_newer ? kTableDifferencesFeature : kKeyedTablesFeature)) {
            return {ErrorCode::InvalidConfig,
                    fmt::format("{} needs a Millrace release that supports it on every node. "
                                "Upgrade or unregister node {}.",
                                key, node->value)};
        }
    }
    if (!folder.empty() && !is_new && table_mode(wanted) != table_mode(stored)) {
        return {ErrorCode::InvalidConfig,
                fmt::format("The table {} keeps its table.mode. Set another table.name in the same "
                            "change, to build a new table.",
                            folder)};
    }
    const std::string format = stored_text(wanted, "table.format");
    const auto layout = columns::parse_layout(
        columns::format_with_mode(format.empty() ? "raw" : format, table_mode(wanted)));
    if (!layout) {
        return {ErrorCode::InvalidConfig,
                "table.mode=debezium needs table.format=json or table.format=registry."};
    }
    const bool matters =
        changes("table.partition.by") || changes("table.schema") || changes("table.format");
    return matters ? check_partition_by(wanted, *layout) : ApiError();
}

/// Only CreateTopics can set the keys of a mount, and it checks the caller's ACLs for them.
ApiError check_mount(const CommandContext& context, const std::string& topic,
                     const ConfigMap& wanted) {
    const auto refuse = [](std::string text) {
        return ApiError{ErrorCode::InvalidConfig, std::move(text)};
    };
    const auto mount_of = [](const ConfigMap& configs) {
        return std::pair(stored_text(configs, "remote.mount.url"),
                         stored_text(configs, "remote.mount.topic"));
    };
    const auto mount = mount_of(wanted);
    const Image& image = context.image();
    const bool exists = image.topics.find(std::string_view(topic)) != nullptr;
    if (exists && mount != mount_of(image.configs.topic(topic))) {
        return refuse(
            "remote.mount.url and remote.mount.topic cannot be altered. To mount a topic, run "
            "`millrace tier mount`. To end a mount, delete the topic.");
    }
    if (mount.first.empty() && mount.second.empty()) return {};
    if (mount.first.empty() || mount.second.empty() || internal_topics::is_reserved_name(topic) ||
        stored_text(wanted, "remote.storage.enable") != "true") {
        return refuse(
            "A mounted topic needs remote.mount.url, remote.mount.topic and "
            "remote.storage.enable=true, and cannot be an internal topic.");
    }
    if (exists) return {};
    if (const auto broker = node_without(image.cluster.brokers, kTieredFeature)) {
        return refuse(fmt::format(
            "A mounted topic needs Millrace with remote.log.storage.system.enable=true on every "
            "broker. Broker {} has it off, or is Apache Kafka or Millrace 0.1.0.",
            broker->value));
    }
    return check_nodes_know(context, "remote.mount.url");
}

/// Apache Kafka registers no feature of Millrace, and neither do releases without tables.
ApiError check_brokers_can_tier(const CommandContext& context, const std::string& topic,
                                const ConfigMap& wanted) {
    constexpr const char* kSwitch = "remote.storage.enable";
    const Image& image = context.image();
    if (stored_text(wanted, kSwitch) != "true" ||
        stored_text(image.configs.topic(topic), kSwitch) == "true") {
        return {};
    }
    for (const auto& [id, broker] : image.cluster.brokers) {
        const auto& features = broker->features;
        if (!features.contains(kTopicKeysFeature) || features.contains(kTieredFeature)) continue;
        return {ErrorCode::InvalidConfig,
                fmt::format("{} needs remote.log.storage.system.enable=true on every broker. "
                            "Broker {} has it off, or is Millrace 0.1.0. Restart it with that "
                            "key, or unregister it.",
                            kSwitch, id.value)};
    }
    return {};
}

}  // namespace

std::optional<NodeId> broker_or_voter_without(const CommandContext& context, const char* feature) {
    const auto& cluster = context.image().cluster;
    std::optional<NodeId> node = node_without(cluster.brokers, feature);
    // A controller that has left the quorum stays registered.
    for (const NodeId voter : context.options.voters) {
        const ControllerImage* controller = cluster.controller(voter);
        if (!node && controller != nullptr && !controller->features.contains(feature)) node = voter;
    }
    return node;
}

ApiError check_pipeline_configs(const CommandContext& context, const std::string& topic,
                                const ConfigMap& wanted) {
    for (const auto check : {check_mount, check_brokers_can_tier, check_schema_validation,
                             check_table_can_run, check_keyed_table}) {
        if (ApiError error = check(context, topic, wanted); error.failed()) return error;
    }
    if (const std::string name = stored_text(wanted, "table.name"); !name.empty()) {
        if (const auto fault = topic_name_fault(name)) {
            return {ErrorCode::InvalidConfig,
                    "table.name must follow the rules of topic names. " + *fault};
        }
    }
    const ConfigMap& stored = context.image().configs.of({ConfigResource::Topic, topic});
    const std::string folder = table_folder(topic, wanted);
    const bool new_table = !folder.empty() && folder != table_folder(topic, stored);
    const bool new_dedup =
        !stored_text(wanted, "dedup.header").empty() && stored_text(stored, "dedup.header").empty();
    if (!new_table && !new_dedup) {
        // A controller that does not know a stored key would refuse every change of the topic.
        for (const auto& [name, value] : wanted) {
            if (stored.contains(name)) continue;
            if (!name.starts_with("table.") && !name.starts_with("dedup.")) continue;
            return check_nodes_know(context, name.c_str());
        }
        return {};
    }

    const char* key = new_table ? "table.enable" : "dedup.header";
    if (internal_topics::is_reserved_name(topic)) {
        return {ErrorCode::InvalidConfig,
                fmt::format("{} cannot be set on the internal topic {}.", key, topic)};
    }
    ApiError error = check_nodes_know(context, key);
    if (error.failed() || !new_table) return error;
    if (const auto broker = node_without(context.image().cluster.brokers, kTablesFeature)) {
        return {ErrorCode::InvalidConfig,
                fmt::format("table.enable needs table.url in the config file of every broker. "
                            "Broker {} has none.",
                            broker->value)};
    }
    return check_folder_is_free(context, topic, wanted);
}

}  // namespace millrace::metadata
