// src/tiering/bucket.cc: lists a store, and reads its manifests and backups.
#include "millrace/tiering/bucket.h"

#include <fmt/core.h>

#include <algorithm>
#include <utility>

#include "millrace/metadata/topic_name.h"

namespace millrace::tiering {
namespace {

constexpr size_t kManifestsAtOnce = 512;
/// Bytes that are damaged on their way are right the second time.
constexpr int kBucketReadAttempts = 2;
/// The plugin's key.prefix need not end in '/'. Its end then looks like part of a topic's name.
constexpr std::string_view kUnderLongerPrefix = "it belongs to a store with a longer prefix";

/// False if the object is gone.
Result<bool> read_small_object(const PerformAll& store, const std::string& key,
                               const std::function<Status(std::string_view)>& decode) {
    Status decoded;
    for (int attempt = 0; attempt < kBucketReadAttempts; ++attempt) {
        const env::ObjectResponse response = std::move(store({env::ObjectRequest::get(key)})[0]);
        if (response.outcome == env::ObjectOutcome::NotFound) return false;
        if (!response.ok()) return store_failure(response);
        decoded = decode(response.bytes);
        if (decoded.ok()) return true;
    }
    const bool is_later = decoded.errc() == Errc::Unsupported;
    return {is_later ? Errc::Unsupported : Errc::Corrupt,
            fmt::format("{} cannot be read: {}", key, decoded.message())};
}

class BucketListing {
  public:
    void add(const env::ObjectEntry& entry) {
        if (const auto backup = parse_backup_key(entry.key)) return add_backup(*backup, entry.key);
        const auto key = parse_key(entry.key);
        if (!key || metadata::topic_name_fault(key->partition.topic)) {
            ++bucket_.other_objects;
            return;
        }
        StoredSegment& segment = segments_[key->partition][{key->start, key->segment_id}];
        segment.partition = key->partition;
        segment.start = key->start;
        segment.id = key->segment_id;
        segment.sizes[static_cast<size_t>(key->kind)] = entry.size;
        segment.modified = std::max(segment.modified, entry.modified);
    }

    Result<Bucket> finish(const PerformAll& store) {
        for (auto& [partition, by_start] : segments_) {
            std::vector<StoredSegment>& list = bucket_.partitions[partition];
            list.reserve(by_start.size());
            for (auto& [name, segment] : by_start)
                list.push_back(std::move(segment));
            by_start.clear();
        }
        for (const std::string& id : marked_) {
            const auto decode = [&](std::string_view bytes) -> Status {
                MILLRACE_TRY_ASSIGN(bucket_.clusters[id].mark, decode_restore_mark(bytes));
                return {};
            };
            MILLRACE_TRY(read_small_object(store, restore_mark_key(id), decode).status());
        }
        return std::move(bucket_);
    }

  private:
    void add_backup(const BackupKey& backup, const std::string& key) {
        ClusterFolder& folder = bucket_.clusters[backup.cluster_id];
        switch (backup.kind) {
            case BackupKey::Kind::Metadata: folder.metadata_backups.push_back(key); break;
            case BackupKey::Kind::Offsets:
                folder.offsets_backups[backup.partition].push_back(key);
                break;
            case BackupKey::Kind::Schemas: folder.schemas_backups.push_back(key); break;
            case BackupKey::Kind::RestoreMark: marked_.push_back(backup.cluster_id); break;
        }
    }

    Bucket bucket_;
    std::map<RemotePartition, std::map<std::pair<Offset, Uuid>, StoredSegment>> segments_;
    std::vector<std::string> marked_;
};

/// Empty if all three are there.
std::string absent_objects(const StoredSegment& segment) {
    constexpr const char* kNames[] = {".log", ".indexes", ".rsm-manifest"};
    std::string names;
    for (size_t kind = 0; kind < segment.sizes.size(); ++kind) {
        if (segment.sizes[kind]) continue;
        names += names.empty() ? "it lacks " : " and ";
        names += kNames[kind];
    }
    return names;
}

Status read_stored_manifests(const PerformAll& store, std::vector<StoredSegment*> segments) {
    for (int attempt = 0; attempt < kBucketReadAttempts && !segments.empty(); ++attempt) {
        std::vector<env::ObjectRequest> requests;
        for (const StoredSegment* segment : segments) {
            requests.push_back(env::ObjectRequest::get(segment->key(ObjectKind::Manifest)));
            requests.back().length = kManifestBytesMax;
        }
        const std::vector<env::ObjectResponse> responses = store(requests);
        for (size_t i = 0; i < segments.size(); ++i) {
            if (responses[i].ok() && responses[i].size > kManifestBytesMax) {
                segments[i]->problem =
                    fmt::format("its manifest has more than {} bytes", kManifestBytesMax);
            } else if (responses[i].ok()) {
                take_stored_manifest(*segments[i], responses[i].bytes);
            } else if (responses[i].outcome == env::ObjectOutcome::NotFound) {
                segments[i]->problem = "it lacks .rsm-manifest";
            } else {
                return store_failure(responses[i]);
            }
        }
        std::erase_if(segments, [](const StoredSegment* one) { return one->manifest.has_value(); });
    }
    return {};
}

}  // namespace

void take_stored_manifest(StoredSegment& segment, std::string_view json) {
    Result<Manifest> parsed = parse_manifest(json);
    const auto size = [&](ObjectKind kind) { return segment.sizes[static_cast<size_t>(kind)]; };
    if (!parsed.ok()) {
        segment.problem = "its manifest cannot be read: " + parsed.status().message();
    } else if (parsed->has_segment && parsed->partition.id() == segment.partition.id() &&
               parsed->partition.topic != segment.partition.topic) {
        segment.problem = kUnderLongerPrefix;
    } else if (parsed->has_segment &&
               (parsed->partition != segment.partition || parsed->segment.id != segment.id ||
                parsed->segment.start != segment.start)) {
        segment.problem = "its manifest describes another segment";
    } else if (size(ObjectKind::Log) != parsed->log_object_bytes() ||
               size(ObjectKind::Indexes) != parsed->indexes_object_bytes()) {
        segment.problem = "an object does not have the size that the manifest states";
    } else {
        segment.problem.clear();
        segment.manifest = *std::move(parsed);
    }
}

PerformAll one_by_one(env::ObjectStore& store) {
    return [&store](const std::vector<env::ObjectRequest>& requests) {
        std::vector<env::ObjectResponse> responses;
        responses.reserve(requests.size());
        for (const env::ObjectRequest& request : requests) {
            responses.push_back(store.perform(request));
        }
        return responses;
    };
}

Status store_failure(const env::ObjectResponse& response) {
    Errc errc = Errc::Disconnected;
    if (response.outcome == env::ObjectOutcome::Denied) errc = Errc::Permission;
    if (response.outcome == env::ObjectOutcome::NoStore) errc = Errc::NotFound;
    return {errc, response.problem};
}

std::string StoredSegment::key(ObjectKind kind) const {
    RemoteSegment named;
    named.id = id;
    named.start = start;
    return object_key(partition, named, kind);
}

uint64_t StoredSegment::stored_bytes() const {
    uint64_t bytes = 0;
    for (const std::optional<uint64_t>& size : sizes)
        bytes += size.value_or(0);
    return bytes;
}

std::vector<std::string> Bucket::ancestry(const std::string& cluster_id) const {
    std::vector<std::string> ids;
    for (std::string id = cluster_id; !id.empty() && std::ranges::count(ids, id) == 0;) {
        ids.push_back(id);
        const auto folder = clusters.find(id);
        if (folder == clusters.end() || !folder->second.mark) break;
        id = folder->second.mark->source_cluster_id;
    }
    return ids;
}

Result<Bucket> read_bucket(const PerformAll& store) {
    BucketListing listing;
    size_t listed = 0;
    env::ObjectRequest request = env::ObjectRequest::list("");
    do {
        const env::ObjectResponse page = std::move(store({request})[0]);
        if (!page.ok()) return store_failure(page);
        listed += std::max<size_t>(page.entries.size(), 1);
        if (listed > kBucketObjectsMax) {
            return {Errc::LimitExceeded,
                    fmt::format("the store has more than {} objects", kBucketObjectsMax)};
        }
        for (const env::ObjectEntry& entry : page.entries)
            listing.add(entry);
        request.page = page.next_page;
    } while (!request.page.empty());
    MILLRACE_TRY_ASSIGN(Bucket bucket, listing.finish(store));

    std::vector<StoredSegment*> unread;
    for (auto& [partition, segments] : bucket.partitions) {
        for (StoredSegment& segment : segments) {
            segment.problem = absent_objects(segment);
            if (segment.problem.empty()) unread.push_back(&segment);
            if (unread.size() < kManifestsAtOnce) continue;
            MILLRACE_TRY(read_stored_manifests(store, std::exchange(unread, {})));
        }
    }
    MILLRACE_TRY(read_stored_manifests(store, std::move(unread)));
    std::erase_if(bucket.partitions, [](const auto& entry) {
        return std::ranges::count(entry.second, kUnderLongerPrefix, &StoredSegment::problem) > 0 &&
               std::ranges::none_of(entry.second,
                                    [](auto& one) { return one.manifest.has_value(); });
    });
    return bucket;
}

Result<bool> read_newest_backup(const PerformAll& store, const std::vector<std::string>& keys,
                                const std::function<Status(std::string_view)>& decode,
                                std::vector<std::string>& notes) {
    for (auto key = keys.rbegin(); key != keys.rend(); ++key) {
        Result<bool> read = read_small_object(store, *key, decode);
        if (read.ok() ? *read : read.status().errc() != Errc::Corrupt) return read;
        if (!read.ok()) notes.push_back(read.status().message() + ". It is ignored.");
    }
    return false;
}

Result<metadata::ImagePtr> read_metadata_backup(const PerformAll& store, const Bucket& bucket,
                                                const std::string& cluster_id,
                                                std::vector<std::string>& notes) {
    metadata::ImagePtr image;
    const auto decode = [&image](std::string_view bytes) -> Status {
        MILLRACE_TRY_ASSIGN(image, decode_metadata_backup(bytes));
        return {};
    };
    const std::vector<std::string>& keys = bucket.clusters.at(cluster_id).metadata_backups;
    MILLRACE_TRY_ASSIGN(const bool found, read_newest_backup(store, keys, decode, notes));
    if (found) return image;
    return {Errc::Corrupt,
            fmt::format("no object {}* can be read", metadata_backup_prefix(cluster_id))};
}

Result<std::set<Uuid>> topics_of_other_clusters(const PerformAll& store, const Bucket& bucket,
                                                const std::vector<std::string>& except) {
    std::set<Uuid> ids;
    for (const auto& [id, folder] : bucket.clusters) {
        if (folder.metadata_backups.empty() || std::ranges::count(except, id) > 0) continue;
        std::vector<std::string> unused_notes;
        MILLRACE_TRY_ASSIGN(const metadata::ImagePtr image,
                            read_metadata_backup(store, bucket, id, unused_notes));
        for (const auto& [topic_id, topic] : image->topics.by_id)
            ids.insert(topic_id);
    }
    return ids;
}

}  // namespace millrace::tiering
