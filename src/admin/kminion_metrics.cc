// src/admin/kminion_metrics.cc: what kminion tells of a cluster, under its names.
//
// One kminion looks at a whole cluster. Here each broker tells of itself, of the partitions that it leads and of
// the groups that it coordinates; what is left is the active controller's. So sums over all nodes are kminion's.
#include <map>
#include <string_view>

#include "admin/health.h"
#include "admin/metrics.h"
#include "millrace/broker/log_dirs.h"
#include "millrace/quorum/quorum_driver.h"

namespace millrace::admin {
namespace {

constexpr Metric kUp{"", "", "kminion_exporter_up", false, "Always 1. The label is the Millrace version."};
constexpr Metric kBrokerInfo{"", "", "kminion_kafka_broker_info", false, "Always 1. The labels describe this broker."};
constexpr Metric kClusterInfo{"", "", "kminion_kafka_cluster_info", false,
                              "Always 1. The labels describe the cluster."};
constexpr Metric kBrokerBytes{"", "", "kminion_kafka_broker_log_dir_size_total_bytes", false,
                              "Size of all logs on this broker, in bytes."};
constexpr Metric kTopicBytes{"", "", "kminion_kafka_topic_log_dir_size_total_bytes", false,
                             "Size of a topic's replicas on this broker, in bytes."};
constexpr Metric kTopicInfo{"", "", "kminion_kafka_topic_info", false, "Always 1. The labels describe the topic."};
constexpr Metric kLowMark{"", "", "kminion_kafka_topic_partition_low_water_mark", false,
                          "Log start offset of a partition."};
constexpr Metric kHighMark{"", "", "kminion_kafka_topic_partition_high_water_mark", false,
                           "High watermark of a partition."};
constexpr Metric kLowSum{"", "", "kminion_kafka_topic_low_water_mark_sum", false,
                         "Sum of the log start offsets of a topic's partitions that this broker leads."};
constexpr Metric kHighSum{"", "", "kminion_kafka_topic_high_water_mark_sum", false,
                          "Sum of the high watermarks of a topic's partitions that this broker leads."};
constexpr Metric kGroupInfo{"", "", "kminion_kafka_consumer_group_info", false,
                            "1 if the consumer group is Stable, otherwise 0."};
constexpr Metric kGroupMembers{"", "", "kminion_kafka_consumer_group_members", false, "Members of a consumer group."};
constexpr Metric kOffsetSum{"", "", "kminion_kafka_consumer_group_topic_offset_sum", false,
                            "Sum of a consumer group's committed offsets for a topic."};
constexpr Metric kPartitionLag{"", "", "kminion_kafka_consumer_group_topic_partition_lag", false,
                               "Lag of a consumer group for a partition, in records."};
constexpr Metric kTopicLag{"", "", "kminion_kafka_consumer_group_topic_lag", false,
                           "Lag of a consumer group for a topic, in records."};

struct TopicSum {
    uint64_t bytes = 0;
    int64_t starts = 0;
    int64_t ends = 0;
    bool leads = false;
};

void add_topics(MetricPage& page, const MetricSource& source, uint64_t& bytes) {
    std::map<std::string_view, TopicSum> topics;
    for (const ShardFacts& shard : source.shards) {
        for (const PartitionFacts& facts : shard.partitions) {
            TopicSum& sum = topics[facts.topic];
            sum.bytes += facts.log_bytes;
            if (!facts.leads) continue;
            sum.leads = true;
            sum.starts += facts.log_start;
            sum.ends += facts.high_watermark;
            const std::string index = std::to_string(facts.index);
            const Labels labels{{"partition_id", index}, {"topic_name", facts.topic}};
            page.add(kLowMark, labels, static_cast<double>(facts.log_start));
            page.add(kHighMark, labels, static_cast<double>(facts.high_watermark));
        }
    }
    for (const auto& [topic, sum] : topics) {
        bytes += sum.bytes;
        page.add(kTopicBytes, {{"topic_name", topic}}, static_cast<double>(sum.bytes));
        if (!sum.leads) continue;
        page.add(kLowSum, {{"topic_name", topic}}, static_cast<double>(sum.starts));
        page.add(kHighSum, {{"topic_name", topic}}, static_cast<double>(sum.ends));
    }
}

void add_groups(MetricPage& page, const MetricSource& source) {
    const NodeId self = source.control.config().node_id;
    const std::string coordinator = std::to_string(self.value);
    for (const GroupLag& group : source.sampler.lags().groups()) {
        const services::SurveyedGroup& facts = group.group;
        if (facts.coordinator != self || facts.type == "share") continue;
        page.add(kGroupInfo,
                 {{"coordinator_id", coordinator},
                  {"group_id", facts.id},
                  {"protocol", facts.protocol},
                  {"protocol_type", facts.protocol_type},
                  {"state", facts.state}},
                 facts.state == "Stable" ? 1 : 0);
        if (facts.members) page.add(kGroupMembers, {{"group_id", facts.id}}, *facts.members);
        std::map<std::string_view, TopicSum> topics;
        for (const PartitionLag& one : group.partitions) {
            const std::string index = std::to_string(one.partition.partition.value);
            page.add(kPartitionLag,
                     {{"group_id", facts.id}, {"partition_id", index}, {"topic_name", one.partition.topic}},
                     static_cast<double>(one.lag));
            topics[one.partition.topic].starts += one.committed;
            topics[one.partition.topic].ends += one.lag;
        }
        for (const auto& [topic, sum] : topics) {
            const Labels labels{{"group_id", facts.id}, {"topic_name", topic}};
            page.add(kOffsetSum, labels, static_cast<double>(sum.starts));
            page.add(kTopicLag, labels, static_cast<double>(sum.ends));
        }
    }
}

void add_cluster(MetricPage& page, const MetricSource& source, uint64_t bytes) {
    broker::Shard& control = source.control;
    const metadata::Image& image = control.image();
    const std::string self = std::to_string(control.config().node_id.value);
    const bool is_active = control.quorum != nullptr && control.quorum->status().role == raft::QuorumRole::Leader;
    if (const metadata::BrokerImage* broker = image.cluster.broker(control.config().node_id);
        broker != nullptr && !broker->endpoints.empty()) {
        const metadata::Endpoint& at = broker->endpoints.front();
        const std::string port = std::to_string(at.port);
        const std::string rack = broker->rack.value_or("");
        page.add(kBrokerInfo,
                 {{"address", at.host}, {"broker_id", self}, {"is_controller", is_active ? "true" : "false"},
                  {"port", port}, {"rack_id", rack}},
                 1);
        page.add(kBrokerBytes, {{"address", at.host}, {"broker_id", self}, {"port", port}, {"rack_id", rack}},
                 static_cast<double>(bytes));
    }
    if (!is_active) return;
    const std::string brokers = std::to_string(image.cluster.brokers.size());
    page.add(kClusterInfo,
             {{"broker_count", brokers},
              {"cluster_id", control.log_dirs().cluster_id()},
              {"cluster_version", source.version},
              {"controller_id", self}},
             1);
    for (const auto& [id, topic] : image.topics.by_id) {
        const std::string partitions = std::to_string(topic->partitions.size());
        const metadata::PartitionImage* first = topic->partition(PartitionIndex(0));
        const std::string replicas = std::to_string(first == nullptr ? 0 : replication_factor(*first));
        const auto& config = image.configs.topic(topic->name);
        const auto policy = config.find("cleanup.policy");
        page.add(kTopicInfo,
                 {{"cleanup_policy", policy == config.end() ? "delete" : std::string_view(policy->second)},
                  {"partition_count", partitions},
                  {"replication_factor", replicas},
                  {"topic_name", topic->name}},
                 1);
    }
}

}  // namespace

void add_kminion_metrics(MetricPage& page, const MetricSource& source) {
    page.add(kUp, {{"version", source.version}}, 1);
    uint64_t bytes = 0;
    add_topics(page, source, bytes);
    add_groups(page, source);
    add_cluster(page, source, bytes);
}

}  // namespace millrace::admin
