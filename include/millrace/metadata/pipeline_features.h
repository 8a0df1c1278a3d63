// include/millrace/metadata/pipeline_features.h: what a node's registration says about tables.
//
// These features are never finalized, and ApiVersions does not list them. Their range includes 0,
// so Apache Kafka and older releases accept the registration.
#pragma once

#include <cstdint>

namespace millrace::metadata {

/// The node knows the topic configs table.* and dedup.*.
inline constexpr const char* kTopicKeysFeature = "millrace.topic.keys";
/// The node knows the topic configs confluent.*.schema.validation, and a broker announces
/// kRegistryFeature if it applies.
inline constexpr const char* kSchemaKeysFeature = "millrace.schema.keys";
/// The broker has schema.registry.enable or schema.registry.url.
inline constexpr const char* kRegistryFeature = "millrace.registry";
/// The broker has a table.url.
inline constexpr const char* kTablesFeature = "millrace.tables";
/// The node knows the topic configs table.mode, table.partition.by and table.rewrite.*.
inline constexpr const char* kKeyedTablesFeature = "millrace.tables.keyed";
/// The broker runs tiered storage, and knows the topic configs remote.mount.*.
inline constexpr const char* kTieredFeature = "millrace.tiered";
/// The node knows mirrors, and the configs mirror.*.
inline constexpr const char* kMirrorsFeature = "millrace.mirrors";
/// The broker knows wire/relayed_for.h.
inline constexpr const char* kRelayFeature = "millrace.relay";

/// Adds a feature with the range 0 to 1 to a broker's or a controller's registration.
template <class Registration>
void announce_feature(Registration& registration, const char* name) {
    auto& feature = registration.features.emplace_back();
    feature.name = name;
    feature.min_supported_version = 0;
    feature.max_supported_version = int16_t{1};
}

}  // namespace millrace::metadata
