// include/millrace/tiering/bucket.h: all that a store holds, for the commands that restore and
// verify it. The functions block.
//
// A failure of the store is Permission, NotFound (no such bucket) or Disconnected.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "millrace/base/result.h"
#include "millrace/env/object_store.h"
#include "millrace/tiering/backups.h"
#include "millrace/tiering/keys.h"
#include "millrace/tiering/manifest.h"

namespace millrace::tiering {

inline constexpr size_t kBucketObjectsMax = 15'000'000;

/// Performs the requests, maybe several at once. The responses are in their order.
using PerformAll =
    std::function<std::vector<env::ObjectResponse>(const std::vector<env::ObjectRequest>&)>;
/// REQUIRES: the store outlives the result.
PerformAll one_by_one(env::ObjectStore& store);
Status store_failure(const env::ObjectResponse& response);

/// The objects that have one segment's name.
struct StoredSegment {
    RemotePartition partition;
    Offset start;
    Uuid id;
    std::array<std::optional<uint64_t>, 3> sizes;  // by ObjectKind; nothing: not in the store
    WallMs modified;                               // of the newest object
    /// Set if all three objects are there and agree with it. Otherwise `problem` says why not.
    std::optional<Manifest> manifest;
    std::string problem;

    std::string key(ObjectKind kind) const;
    uint64_t stored_bytes() const;
};

/// Sets `manifest` or `problem`.
void take_stored_manifest(StoredSegment& segment, std::string_view json);

/// The folder of one cluster. Keys are ascending.
struct ClusterFolder {
    std::vector<std::string> metadata_backups;
    std::map<PartitionIndex, std::vector<std::string>> offsets_backups;
    std::vector<std::string> schemas_backups;
    std::optional<RestoreMark> mark;
};

struct Bucket {
    std::map<RemotePartition, std::vector<StoredSegment>> partitions;  // by start offset, then id
    std::map<std::string, ClusterFolder> clusters;                     // by cluster id
    int64_t other_objects = 0;

    /// The cluster, the one that it was restored from, and so on.
    std::vector<std::string> ancestry(const std::string& cluster_id) const;
};

/// Lists the store, and reads every manifest.
Result<Bucket> read_bucket(const PerformAll& store);

/// Gives `decode` the newest backup of `keys`. While that is damaged or gone, it goes on to the one
/// before, and adds a sentence to `notes`. False if none could be read.
Result<bool> read_newest_backup(const PerformAll& store, const std::vector<std::string>& keys,
                                const std::function<Status(std::string_view)>& decode,
                                std::vector<std::string>& notes);
/// Corrupt if none can be read.
Result<metadata::ImagePtr> read_metadata_backup(const PerformAll& store, const Bucket& bucket,
                                                const std::string& cluster_id,
                                                std::vector<std::string>& notes);

/// The topic ids in the backups of all clusters but `except`.
Result<std::set<Uuid>> topics_of_other_clusters(const PerformAll& store, const Bucket& bucket,
                                                const std::vector<std::string>& except);

}  // namespace millrace::tiering
