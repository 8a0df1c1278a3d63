// src/tiering/restore.cc: the metadata and the first logs of a restored cluster.
#include "millrace/tiering/restore.h"

#include <fmt/core.h>

#include <algorithm>
#include <limits>
#include <memory>
#include <set>
#include <utility>

#include "millrace/base/crc32c.h"
#include "millrace/base/endian.h"
#include "millrace/base/internal_topics.h"
#include "millrace/base/sha2.h"
#include "millrace/metadata/cluster_marker.h"
#include "millrace/metadata/snapshot.h"
#include "millrace/record/control_record.h"
#include "millrace/tiering/records.h"
#include "millrace/wire/gen/offset_commit_key.h"
#include "millrace/wire/gen/offset_commit_value.h"
#include "millrace/wire/record_frame.h"
#include "tiering/batch_list.h"
#include "tiering/restore_chain.h"
#include "tiering/restore_source.h"

namespace millrace::tiering {
namespace {

constexpr int16_t kRestoredOffsetValueVersion = 4;
constexpr size_t kRestoredDefaultReplicas = 3;
/// A client can invent an id. One above this was never allocated, and is ignored.
constexpr int64_t kAllocatedProducerIdMax = int64_t{1} << 62;
constexpr int kRestoreMarkAttempts = 3;

/// The old cluster's marker, and keys of work that was in progress there.
bool is_transient_config(std::string_view name) {
    return name == metadata::kPlanAuthorizationKey || name == metadata::kClusterMarkerKey ||
           name.starts_with("maintenance.") || name.starts_with("mirror.") ||
           name.ends_with(".replication.throttled.replicas");
}

/// It finds all its records in the other cluster's store again.
bool is_mounted_topic(const SourceTopic& topic) {
    return topic.configs.contains("remote.mount.url");
}

class RestorePlanner {
  public:
    RestorePlanner(const PerformAll& store, const RestoreOptions& options, RestoreSource source,
                   RestorePlan& plan)
        : store_(store), options_(options), source_(std::move(source)), plan_(plan) {}

    Status run() {
        plan_.source_cluster_id = source_.cluster_id;
        if (!source_.cluster_id.empty()) plan_.backup_time = source_.backup->provenance.timestamp;
        choose_brokers();
        choose_topics();
        MILLRACE_TRY(raise_epochs());
        for (auto& [name, topic] : source_.topics) {
            for (SourcePartition& partition : topic.partitions)
                place(partition);
            if (topic.tiered) MILLRACE_TRY(restore_segments(name, topic));
        }
        write_segment_records();
        write_schemas();
        MILLRACE_TRY(write_group_offsets());
        make_image();
        return {};
    }

  private:
    void choose_brokers() {
        std::set<NodeId> brokers(options_.brokers.begin(), options_.brokers.end());
        if (brokers.empty()) {
            for (const auto& [id, broker] : source_.backup->cluster.brokers)
                brokers.insert(id);
        }
        plan_.brokers.assign(brokers.begin(), brokers.end());
    }

    void choose_topics() {
        std::erase_if(source_.topics, [](const auto& entry) {
            return internal_topics::is_reserved(entry.first) && entry.first != kMetadataTopic &&
                   entry.first != internal_topics::kOffsets;
        });
        for (auto& [name, topic] : source_.topics) {
            if (is_mounted_topic(topic)) topic.tiered = false;
            if (!topic.tiered && !is_mounted_topic(topic) && !internal_topics::is_reserved(name)) {
                plan_.empty_topics.push_back(name);
            }
            const auto table = topic.configs.find("table.enable");
            if (table == topic.configs.end() || table->second == "false") continue;
            topic.configs.erase(table);
            plan_.notes.push_back(fmt::format(
                "table.enable of the topic {} is removed: its table may be ahead of the restored "
                "log. Enable it with a new table.name.",
                name));
        }
        if (!source_.schemas.empty()) {
            std::erase(plan_.empty_topics, internal_topics::kSchemas);
            add_cluster_topic(
                internal_topics::kSchemas, 1,
                {{"max.message.bytes", "4194304"}, {"unclean.leader.election.enable", "false"}},
                false);
        }
        const std::string min_isr = plan_.brokers.size() >= kRestoredDefaultReplicas ? "2" : "1";
        add_cluster_topic(std::string(kMetadataTopic), options_.metadata_partitions,
                          {{"min.insync.replicas", min_isr}, {"remote.storage.enable", "false"}},
                          false);
        for (const auto& [index, backup] : source_.offsets) {
            add_cluster_topic(internal_topics::kOffsets, backup.partitions,
                              {{"compression.type", "producer"}, {"segment.bytes", "104857600"}},
                              true);
        }
    }

    /// Unless the backup has it. With `grow`, it gets at least so many partitions in any case.
    void add_cluster_topic(const std::string& name, int32_t partitions,
                           const metadata::ConfigMap& configs, bool grow) {
        const auto [found, is_new] = source_.topics.try_emplace(name);
        SourceTopic& topic = found->second;
        if (is_new) {
            const auto hash = sha2(ShaKind::Sha256, ByteView(options_.cluster_id + "/" + name));
            // The cleared bit keeps the id's text from beginning with '-'.
            topic.id = Uuid::from_random_bits(load_big<uint64_t>(hash.data()) >> 1U,
                                              load_big<uint64_t>(hash.data() + sizeof(uint64_t)));
            topic.configs = configs;
        }
        for (const auto& [key, value] : internal_topics::find(name)->required_configs())
            topic.configs[key] = value;
        if (is_new || grow) {
            topic.partitions.resize(
                std::max(topic.partitions.size(), static_cast<size_t>(std::max(partitions, 1))));
        }
    }

    SourcePartition* find(const std::string& name, int32_t index) {
        const auto topic = source_.topics.find(name);
        if (topic == source_.topics.end() || index < 0 ||
            index >= std::ssize(topic->second.partitions)) {
            return nullptr;
        }
        return &topic->second.partitions[static_cast<size_t>(index)];
    }

    Status raise_epochs() {
        for (const auto& [index, backup] : source_.offsets) {
            for (const auto& group : backup.offsets.groups) {
                for (const auto& topic : group.topics) {
                    for (const auto& commit : topic.partitions) {
                        SourcePartition* partition = find(topic.name, commit.partition_index);
                        if (partition == nullptr) continue;
                        // A client can commit any epoch.
                        const int32_t epoch = commit.committed_leader_epoch;
                        if (epoch > std::numeric_limits<int32_t>::max() / 2) continue;
                        partition->epoch = std::max(partition->epoch, LeaderEpoch(epoch));
                    }
                }
            }
        }
        for (auto& [name, topic] : source_.topics) {
            for (SourcePartition& partition : topic.partitions) {
                MILLRACE_TRY(raise_epoch(name, partition));
            }
        }
        return {};
    }

    static Status raise_epoch(const std::string& name, SourcePartition& partition) {
        LeaderEpoch highest = std::max(partition.epoch, LeaderEpoch(0));
        for (size_t i = 0; partition.stored != nullptr && i < partition.stored->size(); ++i) {
            const std::optional<Manifest>& manifest = (*partition.stored)[i].manifest;
            if (!manifest || !manifest->has_segment) continue;
            highest = std::max(highest, manifest->segment.epochs.back().epoch);
        }
        if (highest.value > std::numeric_limits<int32_t>::max() - 2 * kRestoredEpochGap) {
            return {Errc::LimitExceeded, "the leader epochs of the topic " + name + " are used up"};
        }
        partition.epoch = LeaderEpoch(highest.value + kRestoredEpochGap);
        return {};
    }

    /// Replicas stay where they were if all their brokers are there. Racks are not known yet.
    void place(SourcePartition& partition) {
        const std::vector<NodeId>& brokers = plan_.brokers;
        std::vector<NodeId>& replicas = partition.replicas;
        const auto is_there = [&](NodeId node) {
            return std::ranges::binary_search(brokers, node);
        };
        if (!replicas.empty() && std::ranges::all_of(replicas, is_there)) return;
        const size_t wanted = replicas.empty() ? kRestoredDefaultReplicas : replicas.size();
        if (!replicas.empty()) moved_ = true;
        replicas.resize(std::min(wanted, brokers.size()));
        for (size_t i = 0; i < replicas.size(); ++i) {
            replicas[i] = brokers[(turn_ + i) % brokers.size()];
        }
        ++turn_;
    }

    Status restore_segments(const std::string& name, const SourceTopic& topic) {
        for (size_t i = 0; i < topic.partitions.size(); ++i) {
            const SourcePartition& partition = topic.partitions[i];
            RestoredPartition& restored = plan_.partitions.emplace_back();
            restored.name = {name, topic.id, PartitionIndex(static_cast<int32_t>(i))};
            if (partition.stored == nullptr) continue;
            MILLRACE_TRY_ASSIGN(
                RestoredChain chain,
                find_restored_chain(store_, *partition.stored, options_.cipher, plan_.notes));
            if (chain.segments.empty()) continue;
            restored.start = chain.start;
            restored.end = chain.end;
            restored.segments = std::ssize(chain.segments);
            for (const RemoteSegment& segment : chain.segments) {
                restored.bytes += segment.size;
                restored.max_timestamp = std::max(restored.max_timestamp, segment.max_timestamp);
                add_segment_records(restored.name, segment);
            }
            begin_log(restored, chain, partition.epoch);
        }
        return {};
    }

    /// The local log is empty but for the markers that abort the open transactions.
    void begin_log(RestoredPartition& restored, const RestoredChain& chain, LeaderEpoch epoch) {
        storage::LogSeed& log = plan_.logs.emplace_back();
        log.partition = {restored.name.topic, restored.name.index};
        log.topic_id = restored.name.topic_id;
        log.log_start = chain.start;
        log.base = log.end = chain.end;
        log.epochs = chain.epochs;
        log.producer_snapshot = chain.producer_snapshot;
        for (const storage::SnapshotProducer& producer : chain.producers) {
            note_producer_id(producer.id.value);
            if (producer.transaction_start == kNoOffset) continue;
            restored.aborted.push_back({producer.id, producer.transaction_start});
            const record::EndTxnMarker marker{
                false, std::max(producer.coordinator_epoch, CoordinatorEpoch(0))};
            const auto key = record::control_key(record::ControlType::Abort);
            const auto value = record::end_txn_value(marker.coordinator_epoch);
            record::BatchOptions batch;
            batch.base_offset = log.end;
            batch.leader_epoch = epoch;
            batch.producer_id = producer.id;
            batch.producer_epoch = producer.epoch;
            batch.is_transactional = batch.is_control = true;
            record::BatchBuilder builder;
            builder.start(batch);
            builder.append({options_.now, ByteView(key.data(), key.size()),
                            ByteView(value.data(), value.size())});
            log.batches.push_back(builder.finish());
            log.end = log.end + 1;
        }
        if (log.end > log.base) log.epochs.assign(epoch, log.base);
        ends_[log.partition] = chain.end;
    }

    void note_producer_id(int64_t id) {
        if (id < kAllocatedProducerIdMax) last_producer_id_ = std::max(last_producer_id_, id);
    }

    BatchList& records_of(std::map<PartitionIndex, BatchList>& lists, const std::string& topic,
                          PartitionIndex index) {
        return lists.try_emplace(index, Offset(0), find(topic, index.value)->epoch, options_.now)
            .first->second;
    }

    void add_segment_records(const RemotePartition& name, const RemoteSegment& segment) {
        const std::string topic(kMetadataTopic);
        const auto count = static_cast<int32_t>(source_.topics.at(topic).partitions.size());
        BatchList& list =
            records_of(segment_records_, topic, metadata_partition_of(name.id(), count));
        list.add(std::nullopt, ByteView(encode_record(started_record(name, segment))));
        const SegmentRecord finished = update_record(name, segment, SegmentState::CopyFinished,
                                                     segment.broker, segment.event_time);
        list.add(std::nullopt, ByteView(encode_record(finished)));
    }

    void add_logs(const std::string& name, std::map<PartitionIndex, BatchList>& lists) {
        for (auto& [index, list] : lists) {
            storage::LogSeed& log = plan_.logs.emplace_back();
            log.partition = {name, index};
            log.topic_id = source_.topics.at(name).id;
            log.end = list.next_offset();
            log.epochs.assign(find(name, index.value)->epoch, Offset(0));
            log.batches = list.finish();
        }
    }

    void write_segment_records() { add_logs(std::string(kMetadataTopic), segment_records_); }

    void write_schemas() {
        std::map<PartitionIndex, BatchList> lists;
        for (const auto& [key, value] : source_.schemas) {
            records_of(lists, internal_topics::kSchemas, PartitionIndex(0))
                .add(ByteView(key), value ? std::optional(ByteView(*value)) : std::nullopt);
        }
        add_logs(internal_topics::kSchemas, lists);
        plan_.schema_records = std::ssize(source_.schemas);
    }

    Status write_group_offsets() {
        std::map<PartitionIndex, BatchList> lists;
        for (const auto& [index, backup] : source_.offsets) {
            for (const auto& group : backup.offsets.groups) {
                const int64_t before = plan_.group_offsets;
                for (const auto& topic : group.topics) {
                    for (const auto& commit : topic.partitions) {
                        if (find(topic.name, commit.partition_index) == nullptr) continue;
                        const Uuid& id = source_.topics.at(topic.name).id;
                        if (!topic.topic_id.is_zero() && topic.topic_id != id) continue;
                        MILLRACE_TRY(add_commit(records_of(lists, internal_topics::kOffsets, index),
                                                group.group_id, topic.name, commit));
                    }
                }
                if (plan_.group_offsets > before) ++plan_.groups;
            }
        }
        add_logs(internal_topics::kOffsets, lists);
        return {};
    }

    /// The commit gets the time of the restore, so that it does not expire at once.
    Status add_commit(BatchList& list, const std::string& group, const std::string& topic,
                      const wire::OffsetFetchResponseOffsetFetchResponsePartitions& commit) {
        const TopicPartition partition{topic, PartitionIndex(commit.partition_index)};
        wire::OffsetCommitKey key;
        key.group = group;
        key.topic = topic;
        key.partition = commit.partition_index;
        wire::OffsetCommitValue value;
        value.offset = commit.committed_offset;
        value.metadata = commit.metadata.value_or("");
        value.commit_timestamp = options_.now.value;
        value.topic_id = source_.topics.at(topic).id;
        const auto found = ends_.find(partition);
        const Offset end = found == ends_.end() ? Offset(0) : found->second;
        if (value.offset > end.value && !is_mounted_topic(source_.topics.at(topic))) {
            plan_.capped.push_back({group, partition, Offset(value.offset), end});
            value.offset = end.value;
        } else if (found != ends_.end()) {
            value.leader_epoch = commit.committed_leader_epoch;
        }
        wire::Writer key_bytes;
        wire::Writer value_bytes;
        wire::encode_coordinator_key(key_bytes, key);
        wire::encode_coordinator_value(value_bytes, value, kRestoredOffsetValueVersion);
        if (!key_bytes.ok() || !value_bytes.ok()) {
            return {Errc::Corrupt, "a backup of group offsets has a name that is too long"};
        }
        list.add(key_bytes.finish_flat().view(), value_bytes.finish_flat().view());
        ++plan_.group_offsets;
        return {};
    }

    void set_configs(const metadata::ConfigTarget& target, metadata::ConfigMap values) {
        std::erase_if(values, [](const auto& entry) { return is_transient_config(entry.first); });
        if (values.empty()) return;
        plan_.image.configs.by_target.set(
            target, std::make_shared<const metadata::ConfigMap>(std::move(values)));
    }

    void make_image() {
        metadata::Image& image = plan_.image;
        const metadata::Image& backup = *source_.backup;
        for (const auto& [name, topic] : source_.topics) {
            auto made = std::make_shared<metadata::TopicImage>();
            made->name = name;
            made->id = topic.id;
            int32_t index = 0;
            for (const SourcePartition& partition : topic.partitions) {
                auto state = std::make_shared<metadata::PartitionImage>();
                state->replicas = partition.replicas;
                state->directories.assign(state->replicas.size(), metadata::kDirectoryUnassigned);
                state->leader_epoch = partition.epoch;
                made->partitions.set(PartitionIndex(index++), std::move(state));
            }
            image.topics.by_id.set(topic.id, std::move(made));
            image.topics.ids_by_name.set(name, topic.id);
            set_configs({metadata::ConfigResource::Topic, name}, topic.configs);
        }
        for (const auto& [target, values] : backup.configs.by_target) {
            if (target.type == metadata::ConfigResource::Topic) continue;
            if (target.type != metadata::ConfigResource::Broker || target.name.empty()) {
                set_configs(target, *values);
            } else {
                // They name listeners, files and directories of a machine that is gone.
                plan_.notes.push_back(
                    fmt::format("The dynamic configs of broker {} are left out.", target.name));
            }
        }
        image.acls = backup.acls;
        image.client_quotas = backup.client_quotas;
        note_producer_id(backup.producer_ids.next_producer_id);
        image.producer_ids.next_producer_id = last_producer_id_ + kRestoredProducerIdGap;
        if (moved_) {
            plan_.notes.emplace_back(
                "Replicas of brokers that the new cluster lacks are placed without regard to "
                "racks. Rebalance the cluster after the restore.");
        }
    }

    const PerformAll& store_;
    const RestoreOptions& options_;
    RestoreSource source_;
    RestorePlan& plan_;
    std::map<PartitionIndex, BatchList> segment_records_;
    std::map<TopicPartition, Offset> ends_;
    int64_t last_producer_id_ = 0;
    size_t turn_ = 0;
    bool moved_ = false;
};

Result<RestorePlan> plan_restore_of(const PerformAll& store, const Bucket& bucket,
                                    const RestoreOptions& options) {
    RestorePlan plan;
    MILLRACE_TRY_ASSIGN(RestoreSource source,
                        find_restore_source(store, bucket, options, plan.notes));
    MILLRACE_TRY(RestorePlanner(store, options, std::move(source), plan).run());
    return plan;
}

uint32_t restore_checksum(const RestorePlan& plan) {
    uint32_t crc = 0;
    for (const metadata::Record& one : metadata::snapshot_records(plan.image)) {
        crc = crc32c_extend(crc, metadata::encode_record(one));
    }
    // The records of the metadata topic name every segment, and so every other log.
    for (const storage::LogSeed& log : plan.logs) {
        for (const Buffer& batch : log.batches) {
            crc = crc32c_extend(crc, batch.view().from(record::kBatchHeaderBytes));
        }
    }
    return crc;
}

}  // namespace

Result<RestorePlan> plan_restore(const PerformAll& store, const RestoreOptions& options) {
    MILLRACE_TRY_ASSIGN(const Bucket bucket, read_bucket(store));
    return plan_restore_of(store, bucket, options);
}

Result<RestorePlan> begin_restore(const PerformAll& store, RestoreOptions options) {
    for (int attempt = 1;; ++attempt) {
        MILLRACE_TRY_ASSIGN(const Bucket bucket, read_bucket(store));
        const auto own = bucket.clusters.find(options.cluster_id);
        const std::optional<RestoreMark> earlier =
            own == bucket.clusters.end() ? std::nullopt : own->second.mark;
        if (own != bucket.clusters.end() && !earlier) {
            return {Errc::AlreadyExists,
                    "the store has backups of a cluster with the id " + options.cluster_id};
        }
        if (earlier) options.now = earlier->time;
        MILLRACE_TRY_ASSIGN(RestorePlan plan, plan_restore_of(store, bucket, options));
        if (plan.brokers.empty()) {
            return {Errc::InvalidInput, "the store has no backup that names the brokers"};
        }
        const RestoreMark mark{plan.source_cluster_id, options.now, restore_checksum(plan)};
        if (earlier == mark) return plan;
        if (earlier) {
            return {Errc::Busy,
                    "the store or the options have changed since the first node of "
                    "this cluster was formatted"};
        }
        const env::ObjectResponse put = std::move(store({env::ObjectRequest::put_if_absent(
            restore_mark_key(options.cluster_id), encode_restore_mark(mark))})[0]);
        if (put.ok()) return plan;
        const bool may_be_there = put.outcome == env::ObjectOutcome::Conflict ||
                                  put.outcome == env::ObjectOutcome::Unclear;
        if (!may_be_there || attempt == kRestoreMarkAttempts) return store_failure(put);
    }
}

std::vector<metadata::Record> restored_records(const RestorePlan& plan,
                                               const metadata::FeaturesImage& features) {
    metadata::Image image = plan.image;
    image.features = features;
    std::vector<metadata::Record> records = metadata::snapshot_records(image);
    std::erase_if(records, [](const metadata::Record& one) {
        return std::holds_alternative<wire::FeatureLevelRecord>(one.body);
    });
    for (metadata::Record& one : records) {
        auto* partition = std::get_if<wire::PartitionRecord>(&one.body);
        if (partition == nullptr) continue;
        // With eligible leader replicas, a broker's first registration takes it out of the ISR.
        const std::vector<int32_t> first{partition->replicas.front()};
        if (features.elr()) {
            partition->last_known_elr = first;
        } else {
            partition->isr = first;
        }
    }
    return records;
}

}  // namespace millrace::tiering
