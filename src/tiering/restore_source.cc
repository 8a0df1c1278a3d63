// src/tiering/restore_source.cc: chooses the backups to restore, and matches segments to topics.
#include "tiering/restore_source.h"

#include <fmt/core.h>

#include <algorithm>
#include <set>
#include <utility>

#include "millrace/base/internal_topics.h"
#include "millrace/base/text.h"
#include "millrace/tiering/records.h"

namespace millrace::tiering {
namespace {

constexpr const char* kSourceTieredKey = "remote.storage.enable";
/// How far the clocks of an uploader and of the controller may differ.
constexpr int64_t kSourceClockSkewMs = 60'000;

/// The partitions of one topic id that have a whole segment.
struct StoredTopic {
    std::map<PartitionIndex, const std::vector<StoredSegment>*> partitions;
    WallMs last_upload;
};

std::map<std::pair<std::string, Uuid>, StoredTopic> stored_topics(const Bucket& bucket) {
    std::map<std::pair<std::string, Uuid>, StoredTopic> topics;
    for (const auto& [name, segments] : bucket.partitions) {
        if (internal_topics::is_reserved(name.topic)) continue;
        for (const StoredSegment& stored : segments) {
            if (!stored.sizes[static_cast<size_t>(ObjectKind::Manifest)]) continue;
            StoredTopic& topic = topics[{name.topic, name.topic_id}];
            topic.partitions[name.index] = &segments;
            if (!stored.manifest) continue;
            topic.last_upload = std::max(topic.last_upload, stored.manifest->segment.event_time);
        }
    }
    return topics;
}

Result<std::string> choose_source_cluster(const Bucket& bucket, const RestoreOptions& options) {
    std::set<std::string> known;
    for (const auto& [id, folder] : bucket.clusters) {
        if (!folder.metadata_backups.empty() && id != options.cluster_id) known.insert(id);
    }
    const std::string& wanted = options.source_cluster_id;
    if (known.contains(wanted)) return wanted;
    std::set<std::string> latest = known;
    for (const std::string& id : known) {
        for (const std::string& earlier : bucket.ancestry(id)) {
            if (earlier != id) latest.erase(earlier);
        }
    }
    if (wanted.empty() && known.empty()) return std::string();
    if (wanted.empty() && latest.size() == 1) return *latest.begin();
    const std::string list = joined(known, ", ");
    if (wanted.empty()) {
        return {Errc::InvalidInput, "the store has backups of several clusters: " + list};
    }
    return {Errc::InvalidInput,
            fmt::format("the store has no backup of the cluster '{}'; it has {}", wanted,
                        list.empty() ? "none" : "backups of " + list)};
}

void add_backup_topics(RestoreSource& source) {
    const metadata::ConfigKey& tiered_key =
        *metadata::find_config_key(metadata::ConfigResource::Topic, kSourceTieredKey);
    for (const auto& [id, saved] : source.backup->topics.by_id) {
        SourceTopic& topic = source.topics[saved->name];
        topic.id = id;
        topic.seen = source.backup->provenance.timestamp;
        topic.configs = source.backup->configs.topic(saved->name);
        const auto tiered = topic.configs.find(kSourceTieredKey);
        topic.tiered = tiered != topic.configs.end() &&
                       !internal_topics::is_reserved(saved->name) &&
                       metadata::normal_config_text(tiered_key, tiered->second) == "true";
        for (const auto& [index, partition] : saved->partitions) {
            SourcePartition& one = topic.partitions.emplace_back();
            one.epoch = partition->leader_epoch;
            for (const NodeId node : partition->replicas) {
                const bool leaves = std::ranges::count(partition->removing, node) > 0;
                if (!leaves) one.replicas.push_back(node);
            }
        }
    }
}

/// Makes `source` have the topic, tiered. Otherwise it returns why the segments are left out.
const char* adopt_stored_topic(RestoreSource& source, const std::string& name, const Uuid& id,
                               WallMs last_upload, std::vector<std::string>& notes) {
    const auto known = source.topics.find(name);
    if (known != source.topics.end() && known->second.id == id) {
        SourceTopic& topic = known->second;
        if (topic.tiered) return nullptr;
        if (last_upload <= topic.seen) return "its tiered storage was switched off";
        topic.tiered = true;
        topic.configs[kSourceTieredKey] = "true";
        topic.configs.erase("cleanup.policy");
        return nullptr;
    }
    const bool id_is_taken = std::ranges::any_of(
        source.topics, [&id](const auto& entry) { return entry.second.id == id; });
    if (id_is_taken || id.high == 0) return "its id cannot be used";
    if (known != source.topics.end() && last_upload <= known->second.seen) {
        return "a later topic has its name";
    }
    if (!source.cluster_id.empty() &&
        last_upload.value + kSourceClockSkewMs < source.backup->provenance.timestamp.value) {
        return "it was deleted";
    }
    if (known != source.topics.end()) {
        notes.push_back(
            fmt::format("The topic {} with id {} is left out: a later topic has its "
                        "name.",
                        name, known->second.id.to_string()));
    }
    // A default retention might delete the records at once.
    const metadata::ConfigMap configs{
        {kSourceTieredKey, "true"}, {"retention.bytes", "-1"}, {"retention.ms", "-1"}};
    source.topics[name] = {id, configs, {}, true, last_upload};
    return nullptr;
}

Status add_stored_topics(RestoreSource& source, const Bucket& bucket,
                         const std::set<Uuid>& of_others, std::vector<std::string>& notes) {
    int64_t added = 0;
    for (const auto& [key, stored] : stored_topics(bucket)) {
        const auto& [name, id] = key;
        const bool is_foreign = of_others.contains(id) && source.backup->topics.find(id) == nullptr;
        const char* refusal = is_foreign
                                  ? "it belongs to another cluster"
                                  : adopt_stored_topic(source, name, id, stored.last_upload, notes);
        if (refusal != nullptr) {
            notes.push_back(fmt::format("The segments of the topic {} with id {} are left out: {}.",
                                        name, id.to_string(), refusal));
            continue;
        }
        std::vector<SourcePartition>& partitions = source.topics[name].partitions;
        const int64_t count = int64_t{stored.partitions.rbegin()->first.value} + 1;
        added += std::max<int64_t>(count - std::ssize(partitions), 0);
        if (added > kRestoredPartitionsMax) {
            return {Errc::LimitExceeded,
                    fmt::format("the store has more than {} partitions", kRestoredPartitionsMax)};
        }
        partitions.resize(std::max(partitions.size(), static_cast<size_t>(count)));
        for (const auto& [index, segments] : stored.partitions) {
            partitions[static_cast<size_t>(index.value)].stored = segments;
        }
    }
    for (const auto& [name, topic] : source.topics) {
        if (source.backup->topics.find(topic.id) != nullptr) continue;
        notes.push_back(
            fmt::format("The topic {} is in no backup. It gets {} partition{}, default "
                        "configs and unlimited retention.",
                        name, topic.partitions.size(), topic.partitions.size() == 1 ? "" : "s"));
    }
    return {};
}

/// A restored cluster may be lost before all its coordinators have written a backup.
Status add_offsets_backups(RestoreSource& source, const PerformAll& store, const Bucket& bucket,
                           std::vector<std::string>& notes) {
    for (const std::string& id : bucket.ancestry(source.cluster_id)) {
        const auto folder = bucket.clusters.find(id);
        if (folder == bucket.clusters.end()) continue;
        for (const auto& series : folder->second.offsets_backups) {
            if (source.offsets.contains(series.first)) continue;
            const auto decode = [&](std::string_view bytes) -> Status {
                MILLRACE_TRY_ASSIGN(OffsetsBackup backup, decode_offsets_backup(bytes));
                if (series.first.value >= backup.partitions ||
                    backup.partitions > kRestoredPartitionsMax) {
                    return {Errc::Corrupt, "its partition count is wrong"};
                }
                source.offsets.emplace(series.first, std::move(backup));
                return {};
            };
            MILLRACE_TRY(read_newest_backup(store, series.second, decode, notes).status());
        }
    }
    return {};
}

Status add_schemas_backup(RestoreSource& source, const PerformAll& store, const Bucket& bucket,
                          std::vector<std::string>& notes) {
    const auto decode = [&source](std::string_view bytes) -> Status {
        MILLRACE_TRY_ASSIGN(source.schemas, decode_schemas_backup(bytes));
        return {};
    };
    for (const std::string& id : bucket.ancestry(source.cluster_id)) {
        const auto folder = bucket.clusters.find(id);
        if (folder == bucket.clusters.end()) continue;
        MILLRACE_TRY_ASSIGN(
            const bool found,
            read_newest_backup(store, folder->second.schemas_backups, decode, notes));
        if (found) break;
    }
    return {};
}

}  // namespace

Result<RestoreSource> find_restore_source(const PerformAll& store, const Bucket& bucket,
                                          const RestoreOptions& options,
                                          std::vector<std::string>& notes) {
    RestoreSource source;
    MILLRACE_TRY_ASSIGN(source.cluster_id, choose_source_cluster(bucket, options));
    source.backup = metadata::empty_image();
    if (!source.cluster_id.empty()) {
        MILLRACE_TRY_ASSIGN(source.backup,
                            read_metadata_backup(store, bucket, source.cluster_id, notes));
    }
    std::vector<std::string> related = bucket.ancestry(source.cluster_id);
    related.push_back(options.cluster_id);
    MILLRACE_TRY_ASSIGN(const std::set<Uuid> of_others,
                        topics_of_other_clusters(store, bucket, related));
    add_backup_topics(source);
    MILLRACE_TRY(add_stored_topics(source, bucket, of_others, notes));
    if (source.topics.empty()) return {Errc::NotFound, "the store has no segments and no backups"};
    MILLRACE_TRY(add_offsets_backups(source, store, bucket, notes));
    MILLRACE_TRY(add_schemas_backup(source, store, bucket, notes));
    return source;
}

}  // namespace millrace::tiering
