// src/format/node_identity.cc: checks across the meta.properties of a node.
#include "millrace/format/node_identity.h"

#include <fmt/core.h>

#include "millrace/base/assert.h"
#include "millrace/base/log.h"
#include "millrace/env/disk.h"
#include "millrace/quorum/quorum_driver.h"

namespace millrace::format {

namespace {

constexpr LogChannel kLog{"log_dirs"};

/// A moved metadata.log.dir, or another order of log.dirs, would let this voter begin anew beside
/// what it has promised.
Status check_metadata_place(env::FileSystem& files, const config::BrokerConfig& config) {
    for (const std::string& dir : config.log_dirs) {
        if (dir == config.metadata_log_dir) continue;
        const auto found = files.stat(dir + "/" + quorum::kClusterMetadataDirectory);
        if (!found.ok() || !found->has_value()) continue;
        return {Errc::InvalidInput,
                fmt::format("Found unexpected metadata location in data directory `{0}/{1}` (the "
                            "configured metadata directory is {2}): set metadata.log.dir={0}, or "
                            "move that folder to {2} while the node is stopped",
                            dir, quorum::kClusterMetadataDirectory, config.metadata_log_dir)};
    }
    return {};
}

Status nameless(const std::string& dir, const char* what, const config::BrokerConfig& config) {
    return {Errc::InvalidInput,
            fmt::format("{}/{} {}; a full disk or a power failure can cause this. Recreate the file with the lines "
                        "version=1, node.id={} and cluster.id=ID (the same as on any other nodes). On a controller, "
                        "also add directory.id=ID; find that id with `millrace quorum status` on another node, or in "
                        "the first checkpoint in {}",
                        dir, storage::kMetaPropertiesName, what, config.node_id.value,
                        quorum::kClusterMetadataDirectory)};
}

/// A migrated broker keeps a file of version 0, and has followed the metadata log since.
Result<bool> has_metadata(env::FileSystem& files, const config::BrokerConfig& config) {
    const std::string log = config.metadata_log_dir + "/" + quorum::kClusterMetadataDirectory;
    MILLRACE_TRY_ASSIGN(const auto folder, files.stat(log));
    if (!folder) return false;
    MILLRACE_TRY_ASSIGN(const auto entries, files.list(log));
    for (const env::DirectoryEntry& entry : entries) {
        if (entry.name.ends_with(".checkpoint")) return true;
        if (!entry.name.ends_with(".log")) continue;
        MILLRACE_TRY_ASSIGN(const auto file, files.stat(log + "/" + entry.name));
        if (file && file->size_bytes > 0) return true;
    }
    return false;
}

/// Its topics are in ZooKeeper: nobody would ever answer for them here, and a cluster begun anew over
/// their logs would set these aside.
Status of_zookeeper(const std::string& dir) {
    return {Errc::InvalidInput,
            fmt::format("{}/{} has version=0: a broker in ZooKeeper mode wrote this directory, and its topic "
                        "metadata is in ZooKeeper. Migrate that cluster to KRaft with Kafka 3.9, then start this "
                        "node on the directory. For a new cluster, use an empty directory",
                        dir, storage::kMetaPropertiesName)};
}

}  // namespace

Status check_identity(env::FileSystem& files, const config::BrokerConfig& config,
                      const storage::MetaPropertiesEnsemble& ensemble) {
    if (ensemble.empty_log_dirs.contains(config.metadata_log_dir)) {
        // Formatted anew, it would be another directory than the one that votes.
        MILLRACE_TRY_ASSIGN(const bool lost, has_metadata(files, config));
        if (lost) return nameless(config.metadata_log_dir, "is missing, but the directory "
                                                           "contains a metadata log", config);
    }
    MILLRACE_TRY(ensemble.verify_for_start(config.node_id, config.metadata_log_dir));
    MILLRACE_TRY(check_metadata_place(files, config));
    if (!ensemble.empty_log_dirs.empty()) {
        // Offline it would pass for a broken disk, and where a disk is not mounted, its replicas
        // would be made anew elsewhere.
        return {Errc::NotFound,
                fmt::format("No `meta.properties` found in {} (have you run `millrace storage "
                            "format` to format the directory?)",
                            *ensemble.empty_log_dirs.begin())};
    }
    for (const auto& [dir, properties] : ensemble.log_dirs) {
        if (!properties.node_id) return nameless(dir, "has no node.id", config);
        if (properties.cluster_id.value_or("").empty()) return nameless(dir, "has no cluster.id", config);
        if (properties.version > 0) continue;
        MILLRACE_TRY_ASSIGN(const bool migrated, has_metadata(files, config));
        if (!migrated) return of_zookeeper(dir);
    }
    return {};
}

Result<Uuid> ensure_directory_id(env::FileSystem& files, const std::string& directory,
                                 storage::MetaPropertiesEnsemble& ensemble, Rng& rng, WallMs now) {
    const auto found = ensemble.log_dirs.find(directory);
    MILLRACE_ASSERT(found != ensemble.log_dirs.end(), "a readable directory");
    storage::MetaProperties& properties = found->second;
    if (!properties.directory_id) {
        storage::MetaProperties named = properties;
        named.directory_id = ensemble.make_directory_id(rng);
        MILLRACE_TRY(storage::write_meta_properties(files, directory, named, now));
        log_info(kLog, "{} was formatted without a directory id; assigned the id {}",
                 directory, named.directory_id->to_string());
        properties = std::move(named);
    }
    return *properties.directory_id;
}

}  // namespace millrace::format
