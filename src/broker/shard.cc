// src/broker/shard.cc: metadata images become hosted partitions.
#include "millrace/broker/shard.h"

#include <algorithm>
#include <utility>

#include "broker/directory_reports.h"
#include "broker/election_note.h"
#include "broker/fetch_driver.h"
#include "broker/fetch_subscriptions.h"
#include "broker/full_disks.h"
#include "broker/isr_changes.h"
#include "broker/log_dir_moves.h"
#include "broker/mirror/mirror_host.h"
#include "broker/partition_logs.h"
#include "broker/partition_schemas.h"
#include "broker/repair/eligibility.h"
#include "broker/repair/log_repair.h"
#include "broker/share/share_host.h"
#include "millrace/base/internal_topics.h"
#include "millrace/base/log.h"
#include "millrace/broker/coordinator_host.h"
#include "millrace/broker/dedup_windows.h"
#include "millrace/broker/directory_keeper.h"
#include "millrace/broker/fetch_sessions.h"
#include "millrace/broker/shards.h"
#include "millrace/broker/tier_reads.h"
#include "millrace/broker/tier_port.h"
#include "millrace/broker/unserved_features.h"
#include "millrace/control/controller_link.h"
#include "millrace/env/clock.h"
#include "millrace/metadata/controller_request.h"
#include "millrace/storage/synced_acks.h"
#include "millrace/telemetry/client_telemetry.h"

namespace millrace::broker {

namespace {
constexpr LogChannel kLog{"shard"};
constexpr Duration kFollowerCallPause = milliseconds(20);
/// Below this metadata.version (4.3-IV0), cordoned.log.dirs has no effect.
constexpr int16_t kCordonsApplyFrom = 30;

/// This shard's share of max.incremental.fetch.session.cache.slots.
uint32_t session_slots(const config::BrokerConfig& config, uint32_t shard_count) {
    const auto slots =
        static_cast<uint32_t>(std::max(0, config.max_incremental_fetch_session_cache_slots));
    // Every follower has a session on every shard.
    constexpr uint32_t kSlotsMin = 128;
    return std::max((slots + shard_count - 1) / shard_count, std::min(slots, kSlotsMin));
}

/// This shard's share of what a node remembers of its clients' metrics.
telemetry::ClientTelemetry::Limits telemetry_limits(const config::BrokerConfig& config, uint32_t shard_count) {
    telemetry::ClientTelemetry::Limits limits;
    limits.clients_max = (limits.clients_max + shard_count - 1) / shard_count;
    limits.report_bytes_max = config.text("admin.listeners") == "none" ? 0 : limits.report_bytes_max / shard_count;
    limits.push_bytes_max = static_cast<size_t>(config.number("telemetry.max.bytes"));
    return limits;
}

/// Until then (metadata.version below 3.7-IV2) the controller refuses to hear where replicas are,
/// or takes a directory that has failed for a good one.
bool directories_registered(const metadata::Image& image, NodeId id) {
    const metadata::BrokerImage* broker = image.cluster.broker(id);
    return broker != nullptr && !broker->directories.empty();
}
}  // namespace

Shard::Shard(ShardParts parts)
    : parts_(parts),
      image_(metadata::empty_image()),
      dedup_windows_(std::make_unique<DedupWindows>(*this)),
      partition_host_(std::make_unique<PartitionHost>(PartitionHost{
          parts_.config.node_id,
          parts_.env.clock,
          parts_.env.timers,
          scratch_,
          [this](const std::string& directory, const Status& status) {
              parts_.log_dirs.fail(directory, status);
          },
          false,
          milliseconds(parts_.config.replica_lag_time_max_ms),
          [this](Partition& partition, replication::IsrProposal proposal) {
              isr_changes_->propose(partition, std::move(proposal));
          },
          [this] { call_followers(); },
          [this](NodeId id) {
              const metadata::BrokerImage* broker = image_->cluster.broker(id);
              return broker != nullptr && !broker->fenced;
          },
          [this](const Uuid& directory, storage::SpaceUse use, size_t bytes) {
              return parts_.log_dirs.room_for(directory, use, bytes);
          },
          [this](const Partition& partition) { full_disks_->on_no_room(partition); }})),
      fetch_sessions_(std::make_unique<FetchSessions>(*this, session_slots(parts_.config, parts_.shards.count()))),
      fetch_subscriptions_(std::make_unique<FetchSubscriptions>(*this)),
      quotas_(*this),
      client_quotas_(*this),
      producer_ids_([this] { request_producer_ids(); }),
      rng_(parts_.env.seed),
      isr_changes_(std::make_unique<IsrChanges>(*this)),
      fetch_driver_(std::make_unique<FetchDriver>(*this)),
      log_dir_moves_(std::make_unique<LogDirMoves>(*this)),
      directory_reports_(std::make_unique<DirectoryReports>(
          *this,
          [this](const Uuid& topic_id, PartitionIndex index) {
              const metadata::TopicImage* topic = image_->topics.find(topic_id);
              if (topic != nullptr) logs_->apply(*topic, index);
          })),
      full_disks_(std::make_unique<FullDisks>(*this)),
      client_telemetry_(std::make_unique<telemetry::ClientTelemetry>(
          telemetry_limits(parts_.config, parts_.shards.count()))) {
    logs_ = std::make_unique<PartitionLogs>(*this, *full_disks_);
    log_repair_ = std::make_unique<LogRepair>(*this);
    partition_host_->on_damage = [this, alive = alive_.watch()](const Uuid& id, PartitionIndex index) {
        if (alive) log_repair_->on_damage({id, index});
    };
    partition_host_->awaits_report = [this](const Partition& partition, NodeId replica) {
        return log_repair_->unconfirmed().is_awaited_by({partition.topic_id(), partition.name().partition}, replica);
    };
    partition_host_->on_copy_withheld = [this](const Uuid& id, PartitionIndex index) {
        log_repair_->compare({id, index}, true);
    };
    partition_host_->set_aside_room = [this](const Uuid& directory, bool truncates) {
        log_repair_->on_set_aside(truncates);
        return parts_.log_dirs.find(directory)->space.spare_bytes();
    };
    partition_host_->write_checkpoints = [this](MoveFunction<void()> done) {
        parts_.shards.ask<bool>(
            kControlShard,
            [](Shard& control, Reply<bool> written) {
                if (control.directory_keeper == nullptr) return written.send(true);
                control.directory_keeper->remove_stale_lines(std::move(written));
            },
            [then = std::move(done)](bool) mutable { then(); });
    };
    partition_host_->may_roll = [this](const Uuid& directory) { return parts_.log_dirs.has_files_for_roll(directory); };
    partition_host_->on_log_emptied = [this](Partition& partition) { log_dir_moves_->restart(partition); };
    partition_host_->on_start_stored = [this](Partition& partition) { fetch_driver_->on_start_stored(partition); };
    partition_host_->schema_uses = [this]() -> SchemaUses& { return schema_uses(); };
    partition_host_->dedup_windows = dedup_windows_.get();
    partition_host_->is_short_of_space = [this](const Uuid& directory) {
        const LogDir* dir = parts_.log_dirs.find(directory);
        return dir != nullptr && dir->space.runs_short();
    };
    partition_host_->on_tiered_replica = [this](ReplicaState state) {
        parts_.shards.tell(kControlShard, [state = std::move(state)](Shard& control) mutable {
            if (control.tier != nullptr) control.tier->on_replica(std::move(state));
        });
    };
    partition_host_->on_tiered_replica_gone = [this, alive = alive_.watch()](const Uuid& id, PartitionIndex index) {
        if (!alive || !taken_over_) return;  // the node stops
        parts_.shards.tell(kControlShard, [id, index](Shard& control) {
            if (control.tier != nullptr) control.tier->on_replica_gone(id, index);
        });
    };
    refresh_settings();
    coordinators_ = std::make_unique<CoordinatorHost>(*this);
    parts_.shards.attach(*this);
}

Shard::~Shard() {
    alive_.end();
    fetch_subscriptions_->stop();
    remote_reads.reset();
    parts_.shards.detach(*this);
    parked_fetches_.abandon_all();
}

ShareHost& Shard::shares() {
    if (!shares_) shares_ = std::make_unique<ShareHost>(*this);
    return *shares_;
}

// At once, and then again only after a pause: a follower may not have the image yet in which it
// gets the partition, and one that is down must not keep the others from waiting.
void Shard::call_followers() {
    if (follower_call_armed_) return;
    const Instant now = parts_.env.clock.now();
    if (now >= next_follower_call_) {
        next_follower_call_ = now + kFollowerCallPause;
        // They wait on the shards of their connections, and must know what has changed.
        fetch_subscriptions_->send_reports();
        for (uint32_t i = 0; i < parts_.shards.count(); ++i) {
            parts_.shards.tell(ShardId{i}, [](Shard& shard) { shard.end_follower_fetches(); });
        }
        return;
    }
    follower_call_armed_ = true;
    parts_.env.timers.arm(next_follower_call_, [this, alive = alive_.watch()] {
        if (!alive) return;
        follower_call_armed_ = false;
        call_followers();
    });
}

void Shard::end_follower_fetches() {
    ++follower_calls_;
    parked_follower_fetches_.notify(kWakeEveryFetch);
}

metadata::BrokerConfigLayers Shard::config_layers() const {
    const std::string id = std::to_string(parts_.config.node_id.value);
    return config::config_layers(parts_.config, &image_->configs.broker(id),
                                 &image_->configs.broker(""));
}

void Shard::refresh_settings() {
    const metadata::BrokerConfigLayers layers = config_layers();
    dynamic_ = config::make_dynamic_settings(layers);
    if (image_->features.metadata_version() < kCordonsApplyFrom) dynamic_.cordoned_log_dirs.clear();
    quotas_.leader.set_bytes_per_second(dynamic_.leader_replication_throttled_rate);
    quotas_.follower.set_bytes_per_second(dynamic_.follower_replication_throttled_rate);
    quotas_.log_dirs.set_bytes_per_second(dynamic_.replica_alter_log_dirs_io_max_bytes_per_second);
    default_settings_ = make_topic_settings({}, layers, dynamic_, parts_.config);
    own_settings_.clear();
}

SchemaUses& Shard::schema_uses() {
    if (!schema_uses_) schema_uses_ = make_schema_uses(*this, alive_.watch());
    return *schema_uses_;
}

std::shared_ptr<const TopicSettings> Shard::settings_for(std::string_view topic) {
    const metadata::ConfigMap& own = image_->configs.topic(topic);
    if (own.empty() && internal_topics::find(topic) == nullptr) return default_settings_;
    std::shared_ptr<const TopicSettings>& known = own_settings_[std::string(topic)];
    if (!known) known = make_topic_settings(own, config_layers(), dynamic_, parts_.config, topic);
    return known;
}

Partition* Shard::partition(const Uuid& topic_id, PartitionIndex index) {
    const auto found = topics_.find(topic_id);
    if (found == topics_.end()) return nullptr;
    const auto& by_index = found->second.by_index;
    const auto place = static_cast<size_t>(index.value);
    return index.value >= 0 && place < by_index.size() ? by_index[place].get() : nullptr;
}

void Shard::for_each_partition(const std::function<void(Partition&)>& visit) {
    for (const Uuid& id : topic_order_) {
        for (const auto& partition : topics_.at(id).by_index) {
            if (partition) visit(*partition);
        }
    }
}

void Shard::publish(const metadata::ImageLoader::Published& published, const Uuid& incarnation) {
    const metadata::ImagePtr before = image_;
    image_ = published.image;
    incarnation_ = incarnation;
    missing_topics_.on_image(env().clock.now(), published);
    logs_->on_image(published.changes.from_snapshot);
    for (const auto& [id, name] : published.changes.topics_deleted) own_settings_.erase(name);
    apply_configs(published.changes);
    client_quotas_.follow(image_);
    if (published.changes.producer_ids && metadata::mirror_names(*image_) != metadata::mirror_names(*before))
        producer_ids_.drop_blocks();
    if (!taken_over_) return;
    for (const auto& [id, name] : published.changes.topics_deleted) {
        logs_->on_topic_deleted(name);
        const auto hosted = topics_.find(id);
        if (hosted == topics_.end()) continue;
        const size_t count = hosted->second.by_index.size();
        for (size_t i = 0; i < count; ++i) logs_->drop(id, PartitionIndex(static_cast<int32_t>(i)));
    }
    for (const auto& [id, indexes] : published.changes.partitions) {
        const metadata::TopicImage* topic = image_->topics.find(id);
        if (topic == nullptr) continue;
        for (const PartitionIndex index : indexes) {
            logs_->apply(*topic, index);
            const metadata::PartitionImage* state = topic->partition(index);
            Partition* here = partition(id, index);
            if (state == nullptr || here == nullptr || !here->is_leader()) continue;
            const ElectionKind kind = note_election(before->topics.partition(id, index), *state,
                                                    parts_.config.node_id, *here);
            unclean_elections_ += kind == ElectionKind::Unclean ? 1 : 0;
        }
    }
    for (const metadata::ConfigTarget& target : published.changes.configs) {
        if (target.type != metadata::ConfigResource::Topic) continue;
        const metadata::TopicImage* topic = image_->topics.find(target.name);
        const bool was_tiered = is_tiered(before->configs.of(target));
        if (topic == nullptr || was_tiered == is_tiered(image_->configs.of(target))) continue;
        for (const auto& [index, state] : topic->partitions) logs_->apply(*topic, index);
    }
    const NodeId self = parts_.config.node_id;
    if (!directories_registered(*before, self) && directories_registered(*image_, self)) {
        for (const auto& [id, topic] : image_->topics.by_id) {
            for (const auto& [index, state] : topic->partitions) logs_->apply(*topic, index);
        }
    }
    coordinators_->on_image();
    if (shares_) shares_->on_image();
    tell_broker_changes(published.changes);
    fetch_driver_->on_image();
    directory_reports_->send();
}

/// Leaders wait for followers that are about to be in sync only as long as these live.
void Shard::tell_broker_changes(const metadata::Changes& changes) {
    for (const NodeId id : changes.brokers) {
        const metadata::BrokerImage* broker = image_->cluster.broker(id);
        if (id == parts_.config.node_id) {
            if (broker != nullptr && !broker->fenced) continue;
            for_each_partition([](Partition& partition) { partition.on_fenced(); });
            continue;
        }
        const bool eligible = broker != nullptr && broker->active();
        for_each_partition(
            [&](Partition& partition) { partition.on_broker_changed(id, eligible); });
    }
}

void Shard::apply_configs(const metadata::Changes& changes) {
    const std::string own_id = std::to_string(parts_.config.node_id.value);
    bool broker_changed = changes.features.contains("metadata.version");  // cordons depend on it
    for (const metadata::ConfigTarget& resource : changes.configs) {
        if (resource.type == metadata::ConfigResource::Broker &&
            (resource.name.empty() || resource.name == own_id)) {
            broker_changed = true;
        }
    }
    if (broker_changed) {
        refresh_settings();
        for_each_partition([this](Partition& partition) {
            partition.set_settings(settings_for(partition.name().topic));
            tell_mirrors(partition);
        });
        if (mirrors_) mirrors_->on_links();
        return;
    }
    for (const metadata::ConfigTarget& resource : changes.configs) {
        if (resource.type != metadata::ConfigResource::Topic) continue;
        own_settings_.erase(resource.name);
        const metadata::TopicImage* topic = image_->topics.find(resource.name);
        const auto hosted = topic == nullptr ? topics_.end() : topics_.find(topic->id);
        if (hosted == topics_.end()) continue;
        const auto settings = settings_for(resource.name);
        for (const auto& partition : hosted->second.by_index) {
            if (!partition) continue;
            partition->set_settings(settings);
            tell_mirrors(*partition);
        }
    }
}

void Shard::tell_mirrors(const Partition& partition) {
    if (!mirrors_ && partition.settings().mirror) mirrors_ = std::make_unique<MirrorHost>(*this);
    if (mirrors_) mirrors_->on_partition(partition);
}

void Shard::take_over_logs() {
    log_repair_->start();
    logs_->adopt();
    taken_over_ = true;
    // All of them: once this node is unfenced it may be asked to lead any.
    logs_->apply_all();
    coordinators_->on_image();
    if (shares_) shares_->on_image();
    directory_reports_->send();
}

Partition& Shard::add_partition(const TopicPartition& name, const Uuid& topic_id,
                                storage::Log& log, const LogDir& dir) {
    HostedTopic& hosted = topics_[topic_id];
    topic_order_.insert(topic_id);
    const auto place = static_cast<size_t>(name.partition.value);
    if (hosted.by_index.size() <= place) hosted.by_index.resize(place + 1);
    hosted.by_index[place] = std::make_unique<Partition>(*partition_host_, name, topic_id, log,
                                                         dir.id, settings_for(name.topic));
    ++hosted.count;
    ++partition_count_;
    return *hosted.by_index[place];
}

void Shard::silence(Partition& partition) {
    const Uuid topic_id = partition.topic_id();
    const PartitionIndex index = partition.name().partition;
    // After a move, the error comes with the new leader (KIP-951).
    const bool exists = image_->topics.partition(topic_id, index) != nullptr;
    partition.stop(exists ? ErrorCode::NotLeaderOrFollower : ErrorCode::UnknownTopicOrPartition);
    fetch_driver_->forget(topic_id, index);
    tell_mirrors(partition);
    log_dir_moves_->forget(topic_id, index);
}

void Shard::remove_partition(const Uuid& topic_id, PartitionIndex index) {
    HostedTopic& topic = topics_.at(topic_id);
    topic.by_index[static_cast<size_t>(index.value)].reset();
    --partition_count_;
    if (--topic.count > 0) return;
    topics_.erase(topic_id);
    topic_order_.erase(topic_id);
}

void Shard::take_role(Partition& partition, const metadata::PartitionImage& state) {
    const NodeId self = parts_.config.node_id;
    const std::optional<Uuid> assigned = state.directory_of(self);
    const metadata::BrokerImage* broker = image_->cluster.broker(self);
    const bool registered = broker != nullptr && broker->incarnation == incarnation_;
    if (registered && !partition.offline()) {
        const auto followed_in = partition.followed_leader() ? std::optional(partition.leader_epoch()) : std::nullopt;
        const WallMs now = parts_.env.clock.wall();
        Status settled = settle_log_start(partition.log(), state, self, now);
        if (settled.ok()) settled = settle_lost_end(partition.log(), state, self, followed_in, now);
        if (settled.ok() && state.replicas.size() > 1 && state.has_leader() && state.in_isr(self)) {
            settled = storage::note_synced_acks(partition.log());
        }
        if (!settled.ok()) partition.on_load_failed(settled);
    }
    // A replica that is offline by itself, damaged or tiered, is nowhere: the controller elects another one.
    const bool lost = partition.log().damaged() ||
                      gives_way(storage::damage_of(partition.log()), image_->cluster, state, self) ||
                      (partition.offline() && parts_.log_dirs.find(partition.directory_id())->online);
    const Uuid here = lost ? metadata::kDirectoryLost : partition.directory_id();
    const bool on_its_way = assigned && log_dir_moves_->on_assigned_directory(partition, *assigned);
    if (assigned && *assigned != here && !on_its_way && directories_registered(*image_, self)) {
        directory_reports_->add(partition.topic_id(), partition.name().partition, here);
    }
    if (!registered) return;
    const Status status = partition.apply(state);
    fetch_driver_->update(partition);
    tell_mirrors(partition);
    full_disks_->on_image(partition);
    if (!status.ok()) {
        log_error(kLog, "{}: {}", partition.name().to_string(), status.to_string());
    }
}

ErrorCode Shard::alter_log_dir(const TopicPartition& name, const std::string& path, bool may_rebuild) {
    LogDir* to = parts_.log_dirs.find_path(path);
    if (to == nullptr) return ErrorCode::LogDirNotFound;
    if (!to->online) return ErrorCode::KafkaStorageError;
    for (const std::string& cordoned : dynamic_.cordoned_log_dirs) {
        if (cordoned == "*" || cordoned == path) return ErrorCode::InvalidReplicaAssignment;
    }
    if (!to->space.takes(storage::SpaceUse::Records)) return ErrorCode::KafkaStorageError;
    const metadata::TopicImage* topic = image_->topics.find(name.topic);
    if (may_rebuild && topic != nullptr && logs_->rebuild(*topic, name.partition, path)) return ErrorCode::None;
    Partition* here = topic == nullptr ? nullptr : partition(topic->id, name.partition);
    if (here == nullptr) {
        // Which shard a topic will have that is not there yet nobody knows.
        for (uint32_t i = 0; i < parts_.shards.count(); ++i) {
            parts_.shards.tell(ShardId{i},
                               [name, path](Shard& shard) { shard.logs_->prefer(name, path); });
        }
        const bool known = topic != nullptr && topic->partition(name.partition) != nullptr;
        return known ? ErrorCode::ReplicaNotAvailable : ErrorCode::UnknownTopicOrPartition;
    }
    if (here->offline()) return ErrorCode::KafkaStorageError;
    return log_dir_moves_->start(*here, *to);
}

bool Shard::moving_directory(const Partition& partition) const {
    return log_dir_moves_->moving(partition);
}

void Shard::request_producer_ids() {
    const metadata::BrokerImage* self = image_->cluster.broker(parts_.config.node_id);
    wire::AllocateProducerIdsRequest request;
    request.broker_id = parts_.config.node_id.value;
    request.broker_epoch = self == nullptr ? -1 : self->epoch.value;
    parts_.controller.run(
        std::move(request), {}, Reply<metadata::ControllerResponse>([this](auto response) {
            const auto& answer = std::get<wire::AllocateProducerIdsResponse>(response);
            producer_ids_.on_block(static_cast<ErrorCode>(answer.error_code),
                                   answer.producer_id_start, answer.producer_id_len);
        }));
}

void Shard::on_directory_offline(const LogDir& dir) {
    for_each_partition([&](Partition& partition) {
        if (partition.directory_id() != dir.id) return;
        partition.go_offline();
        fetch_driver_->update(partition);
        tell_mirrors(partition);
    });
    log_dir_moves_->on_directory_offline(dir);
    coordinators_->on_image();
    if (shares_) shares_->on_image();
}

void Shard::on_space_changed() { full_disks_->on_space_changed(); }

void Shard::stop_partitions() {
    log_repair_->stop();
    fetch_driver_->stop();
    log_dir_moves_->stop();
    coordinators_->stop();
    taken_over_ = false;
    logs_->stop();
    mirrors_.reset();
    topics_.clear();
    topic_order_.clear();
    partition_count_ = 0;
    if (shares_) shares_->on_image();
    parked_fetches_.notify(kWakeEveryFetch);
}

const std::string& Shard::cluster_id() const { return parts_.log_dirs.cluster_id(); }

bool Shard::take_high_watermarks_moved() {
    return std::exchange(partition_host_->high_watermarks_moved, false);
}

}  // namespace millrace::broker
