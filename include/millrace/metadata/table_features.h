// include/millrace/metadata/table_features.h: which nodes know the differences of tables.
#pragma once

#include <algorithm>

#include "millrace/metadata/image.h"
#include "millrace/metadata/mirror_state.h"

namespace millrace::metadata {

/// The node knows table.accepted, tables that decode their keys, and the writer in Iceberg's
/// metadata. They came in one release with the notes of mirrors, whose feature stands for them.
inline constexpr const char* kTableDifferencesFeature = kMirrorNotesFeature;

inline bool all_brokers_know_differences(const ClusterImage& cluster) {
    return std::all_of(cluster.brokers.begin(), cluster.brokers.end(), [](const auto& broker) {
        return broker.second->features.contains(kTableDifferencesFeature);
    });
}

}  // namespace millrace::metadata
