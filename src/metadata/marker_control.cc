// src/metadata/marker_control.cc: finds the first topic that writes to an object store.
#include "metadata/marker_control.h"

#include <algorithm>

#include "metadata/make_records.h"
#include "millrace/base/text.h"
#include "millrace/metadata/cluster_marker.h"

namespace millrace::metadata {
namespace {

bool writes_to_a_store(std::string_view key, std::string_view value) {
    return (key == "remote.storage.enable" || key == "table.enable") && says_true(value);
}

Record new_marker_record(const CommandContext& context) {
    return make_config({ConfigResource::Broker, ""}, std::string(kClusterMarkerKey),
                       context.random_uuid().to_string());
}

}  // namespace

void append_cluster_marker(const CommandContext& context, std::vector<Record>& records) {
    const bool needed = std::ranges::any_of(records, [](const Record& record) {
        const auto* config = std::get_if<wire::ConfigRecord>(&record.body);
        return config != nullptr && config->value &&
               writes_to_a_store(config->name, *config->value);
    });
    if (needed && cluster_marker(context.image()).empty()) {
        records.push_back(new_marker_record(context));
    }
}

void append_missing_marker(const CommandContext& context, std::vector<Record>& records) {
    if (!cluster_marker(context.image()).empty()) return;
    for (const auto& [target, configs] : context.image().configs.by_target) {
        for (const auto& [key, value] : *configs) {
            if (writes_to_a_store(key, value)) return records.push_back(new_marker_record(context));
        }
    }
}

}  // namespace millrace::metadata
