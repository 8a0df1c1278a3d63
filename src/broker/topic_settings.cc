// src/broker/topic_settings.cc: from effective topic configs to log settings and produce rules.
#include "millrace/broker/topic_settings.h"

#include <algorithm>
#include <charconv>
#include <string_view>

#include "millrace/base/internal_topics.h"
#include "millrace/broker/unserved_features.h"
#include "millrace/metadata/mirror_state.h"

namespace millrace::broker {

namespace {
storage::LogConfig make_log_config(const config::TopicConfig& topic,
                                   const config::DynamicSettings& dynamic) {
    storage::LogConfig log;
    log.segment_bytes = topic.segment_bytes;
    log.segment_ms = topic.segment_ms;
    log.segment_jitter_ms = topic.segment_jitter_ms;
    log.segment_index_bytes = topic.segment_index_bytes;
    log.index_interval_bytes = topic.index_interval_bytes;
    log.preallocate = topic.preallocate;
    log.max_message_bytes = topic.max_message_bytes;
    log.cleanup_delete = topic.cleanup_delete;
    log.cleanup_compact = topic.cleanup_compact;
    log.retention_bytes = topic.retention_bytes;
    log.retention_ms = topic.retention_ms;
    log.file_delete_delay_ms = topic.file_delete_delay_ms;
    log.delete_retention_ms = topic.delete_retention_ms;
    log.min_compaction_lag_ms = topic.min_compaction_lag_ms;
    log.max_compaction_lag_ms = topic.max_compaction_lag_ms;
    log.min_cleanable_dirty_ratio = topic.min_cleanable_dirty_ratio;
    if (!topic.dedup_header.empty()) log.dedup_window_ms = topic.dedup_window_ms;
    log.flush_messages = topic.flush_messages;
    log.flush_ms = topic.flush_ms;
    log.producer_id_expiration_ms = dynamic.producer_id_expiration_ms;
    log.transaction_verification = dynamic.transaction_partition_verification_enable;
    return log;
}

void make_tiered(storage::LogConfig& log, const config::TopicConfig& topic, const metadata::ConfigMap& own) {
    constexpr int64_t kAsRetention = -2;
    constexpr int64_t kTieredSegmentBytes = int64_t{128} << 20;  // bounds what a move copies
    log.tiered = true;
    log.cleanup_compact = false;  // a broker's default may ask for it later
    log.remote_copy_disabled = topic.remote_log_copy_disable;
    log.local_retention_bytes =
        topic.local_retention_bytes == kAsRetention ? topic.retention_bytes : topic.local_retention_bytes;
    log.local_retention_ms = topic.local_retention_ms == kAsRetention ? topic.retention_ms : topic.local_retention_ms;
    if (!own.contains("segment.bytes") && !own.contains("internal.segment.bytes")) {
        log.segment_bytes = std::min(log.segment_bytes, std::max(kTieredSegmentBytes, log.max_message_bytes));
    }
}

record::ProduceRules make_produce_rules(const config::TopicConfig& topic,
                                        const config::BrokerConfig& broker) {
    record::ProduceRules rules;
    rules.timestamp_type = topic.message_timestamp_log_append_time
                               ? record::TimestampType::LogAppendTime
                               : record::TimestampType::CreateTime;
    rules.timestamp_before_max_ms = topic.message_timestamp_before_max_ms;
    rules.timestamp_after_max_ms = topic.message_timestamp_after_max_ms;
    rules.max_message_bytes = topic.max_message_bytes;
    rules.max_decompressed_message_bytes = topic.max_decompressed_message_bytes;
    rules.compacted = topic.cleanup_compact;
    if (topic.compression_type == "uncompressed") {
        rules.target = record::CompressionType::None;
    } else if (topic.compression_type != "producer") {
        rules.target = record::compression_from_name(topic.compression_type);
    }
    rules.levels.gzip = topic.compression_gzip_level;
    rules.levels.lz4 = topic.compression_lz4_level;
    rules.levels.zstd = topic.compression_zstd_level;
    rules.compressed_validation = broker.compressed_batch_validation_header_only && topic.dedup_header.empty()
                                      ? record::CompressedValidation::Header
                                      : record::CompressedValidation::Full;
    return rules;
}
std::optional<int32_t> number(std::string_view text) {
    int32_t value = 0;
    const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), value);
    if (error != std::errc() || end != text.data() + text.size()) return std::nullopt;
    return value;
}

/// Entries that are not "partition:broker" cannot come through a controller that validates.
ThrottledReplicas throttled(const std::vector<std::string>& list) {
    ThrottledReplicas result;
    for (const std::string_view entry : list) {
        if (entry == "*") result.all = true;
        const size_t colon = entry.find(':');
        if (colon == std::string_view::npos) continue;
        const auto partition = number(entry.substr(0, colon));
        const auto broker = number(entry.substr(colon + 1));
        if (partition && broker) result.replicas.emplace_back(*partition, *broker);
    }
    std::sort(result.replicas.begin(), result.replicas.end());
    return result;
}
}  // namespace

bool ThrottledReplicas::contains(PartitionIndex partition, NodeId broker) const {
    return all || std::binary_search(replicas.begin(), replicas.end(),
                                     std::pair(partition.value, broker.value));
}

std::shared_ptr<const TopicSettings> make_topic_settings(const metadata::ConfigMap& own,
                                                         const metadata::BrokerConfigLayers& layers,
                                                         const config::DynamicSettings& dynamic,
                                                         const config::BrokerConfig& broker,
                                                         std::string_view name) {
    auto settings = std::make_shared<TopicSettings>();
    settings->topic = config::make_topic_config(own, layers);
    storage::LogConfig log = make_log_config(settings->topic, dynamic);
    if (is_tiered(own) && may_be_tiered(name)) {
        make_tiered(log, settings->topic, own);
        log.withheld = !broker.remote_log_storage_system_enable;
    }
    if (const internal_topics::Topic* internal = internal_topics::find(name)) {
        log.retention_ms = log.retention_bytes = -1;
        if (!internal->compacted) {
            log.cleanup_compact = settings->topic.cleanup_compact = false;
            log.cleanup_delete = settings->topic.cleanup_delete = true;
        }
    }
    if (internal_topics::is_always_synced(name)) log.flush_messages = 1;
    settings->log = std::make_shared<storage::LogConfig>(log);
    settings->leader_throttled = throttled(settings->topic.leader_replication_throttled_replicas);
    settings->follower_throttled =
        throttled(settings->topic.follower_replication_throttled_replicas);
    settings->produce = make_produce_rules(settings->topic, broker);
    if (auto mirror = metadata::mirror_of(own)) {
        settings->is_mirrored = !mirror->is_writable();
        settings->mirror = std::make_shared<const metadata::MirrorTopic>(*std::move(mirror));
    }
    // No batch fits a mounted topic. Partition::append_of_client names the reason.
    if (!settings->topic.remote_mount_url.empty()) settings->produce.max_message_bytes = 0;
    return settings;
}

}  // namespace millrace::broker
