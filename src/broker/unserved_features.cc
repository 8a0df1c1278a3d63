// src/broker/unserved_features.cc: finds tiered topics in a metadata log and in images.
#include "millrace/broker/unserved_features.h"

#include <fmt/core.h>

#include <charconv>
#include <map>
#include <set>

#include "millrace/base/internal_topics.h"
#include "millrace/metadata/config_def.h"
#include "millrace/metadata/record.h"
#include "millrace/quorum/quorum_driver.h"
#include "millrace/record/record_reader.h"
#include "millrace/storage/log_directory.h"
#include "millrace/storage/metadata_snapshot.h"

namespace millrace::broker {

namespace {
constexpr const char* kTieredKey = "remote.storage.enable";
/// Millrace keeps this file beside the metadata log, and Kafka removes it when it starts.
constexpr const char* kMillraceMarkFile = "synced-below.deleted";
constexpr size_t kTieredNamesMax = 5;

/// Kafka creates this topic when tiered storage is enabled.
constexpr std::string_view kTopicOfTiering = internal_topics::kRemoteMetadata;

std::string list_of_topics(const std::set<std::string>& topics) {
    std::string text;
    size_t listed = 0;
    for (const std::string& topic : topics) {
        if (listed == kTieredNamesMax)
            return fmt::format("{} and {} more", text, topics.size() - listed);
        text += (listed++ == 0 ? "" : ", ") + topic;
    }
    return text;
}

/// Replays the records that decide which topics are tiered.
class TieredTopicScan {
  public:
    /// The batches from offset `from` on, up to the first that cannot be read.
    void read(env::FileSystem& files, const std::string& path, Offset from) {
        const auto reader = storage::MetadataSnapshotReader::open(files, path);
        while (reader.ok()) {
            const Result<std::optional<Buffer>> batch = (*reader)->next();
            if (!batch.ok() || !*batch) return;
            const record::BatchView view(**batch);
            if (view.is_control() || view.last_offset() < from) continue;
            record::RecordReader records;
            records.start(view);
            record::RecordView found;
            while (records.next(found)) {
                if (!found.value) continue;
                const auto decoded = metadata::decode_record(*found.value, view.base_offset());
                if (decoded.ok()) replay(decoded->body);
            }
        }
    }
    const std::set<std::string>& tiered() const { return tiered_; }

  private:
    void replay(const metadata::RecordBody& body) {
        if (const auto* topic = std::get_if<wire::TopicRecord>(&body)) {
            names_[topic->topic_id] = topic->name;
        } else if (const auto* removed = std::get_if<wire::RemoveTopicRecord>(&body)) {
            tiered_.erase(names_[removed->topic_id]);
            names_.erase(removed->topic_id);
        } else if (const auto* entry = std::get_if<wire::ConfigRecord>(&body)) {
            const bool of_topic =
                entry->resource_type == static_cast<int8_t>(metadata::ConfigResource::Topic);
            if (!of_topic || entry->name != kTieredKey) return;
            tiered_.erase(entry->resource_name);
            if (entry->value && is_tiered({{entry->name, *entry->value}}))
                tiered_.insert(entry->resource_name);
        }
    }

    std::map<Uuid, std::string> names_;
    std::set<std::string> tiered_;
};

std::set<std::string> read_tiered_topics(env::FileSystem& files, const std::string& folder) {
    const auto entries = files.list(folder);
    const auto snapshots = storage::list_metadata_snapshots(files, folder);
    if (!entries.ok() || !snapshots.ok()) return {};
    TieredTopicScan scan;
    Offset from(0);
    if (!snapshots->empty()) {
        scan.read(files, folder + "/" + storage::metadata_snapshot_file_name(snapshots->back().id),
                  from);
        from = snapshots->back().id.end_offset;
    }
    std::vector<std::string> segments;
    for (const env::DirectoryEntry& entry : *entries) {
        if (!entry.name.ends_with(".log")) continue;
        int64_t base = 0;
        std::from_chars(entry.name.data(), entry.name.data() + entry.name.size(), base);
        if (base <= from.value) segments.clear();  // the snapshot covers them
        segments.push_back(folder + "/" + entry.name);
    }
    for (const std::string& segment : segments)
        scan.read(files, segment, from);
    return scan.tiered();
}
}  // namespace

bool is_tiered(const metadata::ConfigMap& topic_configs) {
    const auto found = topic_configs.find(kTieredKey);
    if (found == topic_configs.end()) return false;
    const metadata::ConfigKey* key =
        metadata::find_config_key(metadata::ConfigResource::Topic, kTieredKey);
    return metadata::normal_config_text(*key, found->second) == "true";
}

bool may_be_tiered(std::string_view topic) { return !internal_topics::is_reserved(topic); }

Status check_no_tiered_replicas(env::FileSystem& files, const config::BrokerConfig& config) {
    if (config.remote_log_storage_system_enable) return {};
    const std::string folder = config.metadata_log_dir + "/" + quorum::kClusterMetadataDirectory;
    const auto mark = files.stat(folder + "/" + kMillraceMarkFile);
    if (!mark.ok()) return {};
    // Other replicas that this node had before they became tiered only stay offline.
    std::set<std::string> remote;
    for (const std::string& directory : config.log_dirs) {
        remote.merge(storage::topics_starting_remotely(files, directory));
    }
    if (mark->has_value() && remote.empty()) return {};
    std::set<std::string> tiered = read_tiered_topics(files, folder);
    std::erase_if(tiered, [&](const std::string& topic) {
        return !may_be_tiered(topic) || (mark->has_value() && !remote.contains(topic));
    });
    if (tiered.empty()) return {};
    for (const std::string& directory : config.log_dirs) {
        const auto entries = files.list(directory);
        if (!entries.ok()) continue;
        std::set<std::string> here;
        for (const env::DirectoryEntry& entry : *entries) {
            // TOPIC-N. Folders that end in -delete or -stray are no replicas, and give no topic's
            // name.
            const std::string topic = entry.name.substr(0, entry.name.rfind('-'));
            if (entry.is_directory && tiered.contains(topic)) here.insert(topic);
        }
        if (here.empty()) continue;
        return {Errc::Unsupported, fmt::format("{} holds replicas of tiered topics ({}=true): {}. "
                                               "This node does not have "
                                               "remote.log.storage.system.enable=true. "
                                               "Nothing was changed",
                                               directory, kTieredKey, list_of_topics(here))};
    }
    return {};
}

std::vector<std::string> unserved_feature_warnings(const metadata::Image& before,
                                                   const metadata::Image& after,
                                                   const metadata::Changes& changes,
                                                   bool serves_tiered) {
    std::vector<std::string> warnings;
    if (serves_tiered) return warnings;
    if (after.topics.find(kTopicOfTiering) != nullptr &&
        before.topics.find(kTopicOfTiering) == nullptr) {
        warnings.push_back(fmt::format(
            "the topic {} exists: tiered storage is enabled in this cluster, but not on this node. "
            "Set "
            "remote.log.storage.system.enable=true before it gets a replica of a tiered topic",
            kTopicOfTiering));
    }
    std::set<std::string> tiered;
    for (const metadata::ConfigTarget& target : changes.configs) {
        if (target.type != metadata::ConfigResource::Topic) continue;
        if (is_tiered(after.configs.of(target)) && !is_tiered(before.configs.of(target)))
            tiered.insert(target.name);
    }
    if (!tiered.empty()) {
        warnings.push_back(
            fmt::format("tiered topics ({}=true): {}. Tiered storage is off on this node: its "
                        "replicas of these topics are offline, and their files are not changed. "
                        "Set remote.log.storage.system.enable=true and remote.log.storage.url, "
                        "and restart it",
                        kTieredKey, list_of_topics(tiered)));
    }
    return warnings;
}

}  // namespace millrace::broker
