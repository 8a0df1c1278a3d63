// include/millrace/broker/shard.h: what one reactor thread owns of a broker.
//
// The partitions it hosts, the metadata image it serves from, fetch sessions. Handlers (api) get it
// through their RequestContext. Owner: node/running_shard. Touched on its own thread only; images
// arrive as immutable values, and what other shards own is asked for through shards().
// Partitions and logs are only named here: a handler must not be able to touch one (tools/dev/tidy.py).
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <string_view>
#include <unordered_map>
#include <vector>

#include "millrace/base/lifetime.h"
#include "millrace/base/rng.h"
#include "millrace/base/uuid.h"
#include "millrace/broker/client_quotas.h"
#include "millrace/broker/fetch_wait.h"
#include "millrace/broker/producer_ids.h"
#include "millrace/broker/replication_quotas.h"
#include "millrace/broker/request_times.h"
#include "millrace/broker/topic_settings.h"
#include "millrace/config/config.h"
#include "millrace/env/env.h"
#include "millrace/metadata/delta.h"
#include "millrace/metadata/image.h"
#include "millrace/metadata/missing_topics.h"

namespace millrace::control {
class ControllerLink;
}
namespace millrace::quorum {
class QuorumDriver;
}
namespace millrace::storage {
class Log;
}
namespace millrace::telemetry {
class ClientTelemetry;
}

namespace millrace::broker {

class CoordinatorHost;
class DedupWindows;
class DirectoryKeeper;
class DirectoryReports;
class FetchDriver;
class FetchSessions;
class FetchSubscriptions;
class FullDisks;
class IsrChanges;
class LogDirMoves;
class LogDirs;
class LogRepair;
class MirrorHost;
class Partition;
class PartitionLogs;
class RemoteReadPort;
class SchemaUses;
class ServicePort;
class Shards;
class ShareHost;
class TierPort;
struct LogDir;
struct PartitionHost;

/// References live as long as the node.
struct ShardParts {
    env::Env env;
    const config::BrokerConfig& config;
    LogDirs& log_dirs;
    control::ControllerLink& controller;
    Shards& shards;
};

class Shard {
  public:
    explicit Shard(ShardParts parts);
    ~Shard();
    Shard(const Shard&) = delete;
    Shard& operator=(const Shard&) = delete;

    env::Env& env() { return parts_.env; }
    const config::BrokerConfig& config() const { return parts_.config; }
    LogDirs& log_dirs() { return parts_.log_dirs; }
    const std::string& cluster_id() const;
    control::ControllerLink& controller() { return parts_.controller; }
    /// The way to what the other shards of this node own.
    Shards& shards() { return parts_.shards; }
    /// Null on a node without the controller role.
    quorum::QuorumDriver* quorum = nullptr;
    /// Null but on the control shard.
    DirectoryKeeper* directory_keeper = nullptr;
    /// Null but on the control shard of a node with the broker role.
    ServicePort* services = nullptr;
    /// Null but on the control shard of a broker with remote.log.storage.system.enable.
    TierPort* tier = nullptr;
    /// Null but on the read shards of such a broker (tier_reads.h). The tier service sets it.
    std::unique_ptr<RemoteReadPort> remote_reads;

    /// Empty but on the control shard: takes a leader that leaves fetches unanswered.
    std::function<void(NodeId, BrokerEpoch)> report_silent_leader;

    // --- metadata
    const metadata::Image& image() const { return *image_; }
    const metadata::ImagePtr& image_pointer() const { return image_; }
    const metadata::MissingTopics& missing_topics() const { return missing_topics_; }
    metadata::BrokerConfigLayers config_layers() const;
    const config::DynamicSettings& dynamic_settings() const { return dynamic_; }
    std::shared_ptr<const TopicSettings> settings_for(std::string_view topic);
    /// `incarnation`: leaderships are taken up only from images in which this broker is registered
    /// with it (broker/KAFKA.md 4.4: never act on what was published before this start).
    void publish(const metadata::ImageLoader::Published& published, const Uuid& incarnation);
    /// Of this start; zero before the first image.
    const Uuid& incarnation() const { return incarnation_; }
    /// All folders are loaded: hosts what the image assigns here, sets strays aside.
    void take_over_logs();
    bool logs_taken_over() const { return taken_over_; }

    // --- partitions
    Partition* partition(const Uuid& topic_id, PartitionIndex index);
    /// In order of topic id and index.
    void for_each_partition(const std::function<void(Partition&)>& visit);
    size_t partition_count() const { return partition_count_; }
    /// AlterReplicaLogDirs: moves the partition to that directory, or remembers where it is to be
    /// made when it comes here.
    /// With `may_rebuild`, a replica in an offline directory is copied from its leader; Kafka refuses that.
    ErrorCode alter_log_dir(const TopicPartition& name, const std::string& path, bool may_rebuild = false);
    /// Its log is being copied to another directory, and not to be compacted meanwhile.
    bool moving_directory(const Partition& partition) const;
    /// A directory failed: its partitions answer KAFKA_STORAGE_ERROR from now on.
    void on_directory_offline(const LogDir& dir);
    /// A directory takes records no more, or again.
    void on_space_changed();
    /// Every partition lets go of its log (before LogDirs::close).
    void stop_partitions();
    bool take_high_watermarks_moved();

    /// Every parked Fetch of the shard watches this list beside its partitions'.
    FetchWatchList& parked_fetches() { return parked_fetches_; }
    /// Parked fetches of followers watch this one, too. It is told when a partition waits for a
    /// follower that does not fetch it yet: answered as it is, a follower comes back with the
    /// partitions it got meanwhile, instead of after replica.fetch.wait.max.ms (as in Kafka).
    FetchWatchList& parked_follower_fetches() { return parked_follower_fetches_; }
    /// Rises each time that list is told.
    uint64_t follower_calls() const { return follower_calls_; }
    FetchSessions& fetch_sessions() { return *fetch_sessions_; }
    ReplicationQuotas& replication_quotas() { return quotas_; }
    ClientQuotas& client_quotas() { return client_quotas_; }
    DedupWindows& dedup_windows() { return *dedup_windows_; }
    /// Created by the first call.
    SchemaUses& schema_uses();
    ProducerIds& producer_ids() { return producer_ids_; }
    CoordinatorHost& coordinators() { return *coordinators_; }
    /// Created by the first call.
    ShareHost& shares();
    bool has_shares() const { return shares_ != nullptr; }
    /// Null until the shard has a partition of a mirror topic.
    MirrorHost* mirrors() { return mirrors_.get(); }
    RequestTimes& request_times() { return request_times_; }
    /// Metrics that clients of this shard's connections push. Keeps none where no page could show them.
    telemetry::ClientTelemetry& client_telemetry() { return *client_telemetry_; }
    /// Leaderships that came here although this replica lacked records.
    uint64_t unclean_elections() const { return unclean_elections_; }
    /// For the contents of batches that arrive here, whoever owns their partitions.
    record::ValidateScratch& validate_scratch() { return scratch_; }
    /// Draws for answers that Kafka randomises (Metadata's controller id).
    Rng& rng() { return rng_; }

    // --- for the rooms of this floor that work on the table
    const TopicSettings& default_settings() const { return *default_settings_; }
    FetchSubscriptions& fetch_subscriptions() { return *fetch_subscriptions_; }
    DirectoryReports& directory_reports() { return *directory_reports_; }
    LogDirMoves& log_dir_moves() { return *log_dir_moves_; }
    LogRepair& log_repair() { return *log_repair_; }
    Partition& add_partition(const TopicPartition& name, const Uuid& topic_id, storage::Log& log,
                             const LogDir& dir);
    /// Its log may go: nobody asks for it, nothing copies it any more.
    void silence(Partition& partition);
    void remove_partition(const Uuid& topic_id, PartitionIndex index);
    /// Leads or follows as the image says.
    void take_role(Partition& partition, const metadata::PartitionImage& state);

  private:
    struct HostedTopic {
        std::vector<std::unique_ptr<Partition>> by_index;  // null where not hosted
        size_t count = 0;                                  // of those that are
    };

    void request_producer_ids();
    void apply_configs(const metadata::Changes& changes);
    void call_followers();
    void end_follower_fetches();
    void refresh_settings();
    void tell_mirrors(const Partition& partition);
    void tell_broker_changes(const metadata::Changes& changes);

    ShardParts parts_;
    metadata::ImagePtr image_;
    metadata::MissingTopics missing_topics_{parts_.config.number("log.set.aside.retention.ms")};
    config::DynamicSettings dynamic_;
    std::shared_ptr<const TopicSettings> default_settings_;
    /// Of topics with configs of their own, as long as these stay: shared by their partitions.
    std::unordered_map<std::string, std::shared_ptr<const TopicSettings>> own_settings_;
    record::ValidateScratch scratch_;
    std::unique_ptr<DedupWindows> dedup_windows_;   // outlives the partitions
    std::unique_ptr<SchemaUses> schema_uses_;
    std::unique_ptr<PartitionHost> partition_host_;
    std::unordered_map<Uuid, HostedTopic> topics_;  // for lookup only, never iterated
    std::set<Uuid> topic_order_;                    // the same keys, for iteration
    size_t partition_count_ = 0;
    std::unique_ptr<FetchSessions> fetch_sessions_;
    std::unique_ptr<FetchSubscriptions> fetch_subscriptions_;
    FetchWatchList parked_fetches_;
    FetchWatchList parked_follower_fetches_;
    uint64_t follower_calls_ = 0;
    Instant next_follower_call_{};
    bool follower_call_armed_ = false;
    Lifetime alive_;
    ReplicationQuotas quotas_;
    ClientQuotas client_quotas_;
    ProducerIds producer_ids_;
    Rng rng_;
    std::unique_ptr<IsrChanges> isr_changes_;
    std::unique_ptr<FetchDriver> fetch_driver_;
    std::unique_ptr<LogDirMoves> log_dir_moves_;
    std::unique_ptr<DirectoryReports> directory_reports_;
    std::unique_ptr<PartitionLogs> logs_;
    std::unique_ptr<FullDisks> full_disks_;
    std::unique_ptr<LogRepair> log_repair_;
    bool taken_over_ = false;
    Uuid incarnation_;
    RequestTimes request_times_;
    uint64_t unclean_elections_ = 0;
    std::unique_ptr<CoordinatorHost> coordinators_;
    std::unique_ptr<telemetry::ClientTelemetry> client_telemetry_;
    std::unique_ptr<ShareHost> shares_;
    std::unique_ptr<MirrorHost> mirrors_;
};

}  // namespace millrace::broker
