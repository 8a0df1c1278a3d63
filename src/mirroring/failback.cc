// src/mirroring/failback.cc: compares how long both clusters keep a topic's records.
#include "millrace/mirroring/failback.h"

#include <algorithm>
#include <charconv>

#include "millrace/mirroring/findings.h"

namespace millrace::mirroring {
namespace {

bool deletes_more(const SourceTopic& source, const char* key, const std::string& own) {
    const auto theirs = source.configs.find(key);
    if (theirs == source.configs.end()) return false;
    if (std::string_view(key) == "cleanup.policy") {
        const auto adds = [&](const char* policy) {
            return theirs->second.value.find(policy) != std::string::npos &&
                   own.find(policy) == std::string::npos;
        };
        return adds("delete") || adds("compact");
    }
    int64_t ours = -1;
    std::from_chars(own.data(), own.data() + own.size(), ours);
    const int64_t limit = source_limit(source, key);
    return limit >= 0 && (ours < 0 || limit < ours);
}

}  // namespace

metadata::ConfigMap inherited_settings(metadata::ConfigMap given,
                                       const metadata::ConfigMap& reversed) {
    for (const char* key : {"topics", "topics.exclude", "groups", "groups.exclude",
                            "configs.exclude", "acls", "schemas"}) {
        if (const auto found = reversed.find(key); found != reversed.end()) given.insert(*found);
    }
    return given;
}

metadata::MirrorNotes kept_by_failback(
    const SourceTopic& source, const std::function<std::string(std::string_view)>& own_value,
    const Settings& settings, bool does_source_start_later) {
    metadata::MirrorNotes notes;
    notes.keeps_start = does_source_start_later;
    for (const char* key : {"cleanup.policy", "retention.ms", "retention.bytes",
                            "delete.retention.ms", "min.compaction.lag.ms"}) {
        const bool is_stricter = deletes_more(source, key, own_value(key));
        const bool is_excluded = settings.excluded_configs.matches(key);
        if (is_stricter && !is_excluded) notes.kept_keys.emplace_back(key);
        // An excluded retention may be lowered there at any time.
        const bool moves_start = std::string_view(key).starts_with("retention.") ||
                                 std::string_view(key) == "cleanup.policy";
        notes.keeps_start = notes.keeps_start || (moves_start && (is_stricter || is_excluded));
    }
    return notes;
}

}  // namespace millrace::mirroring
