// src/admin/group_metrics.cc: groups that are coordinated here; consumer groups as kafka_exporter names them.
#include <map>

#include "admin/metrics.h"

namespace millrace::admin {
namespace {

constexpr Metric kOffset{"", "", "kafka_consumergroup_current_offset", false,
                         "Committed offset of a consumer group for a partition."};
constexpr Metric kOffsetSum{"", "", "kafka_consumergroup_current_offset_sum", false,
                            "Sum of a consumer group's committed offsets for a topic."};
constexpr Metric kLag{"", "", "kafka_consumergroup_lag", false, "Lag of a consumer group for a partition, in records."};
constexpr Metric kLagSum{"", "", "kafka_consumergroup_lag_sum", false,
                         "Lag of a consumer group for a topic, in records."};
constexpr Metric kMembers{"", "", "kafka_consumergroup_members", false, "Members of a consumer group."};
constexpr Metric kBehind{"", "", "millrace_consumergroup_behind_seconds", false,
                         "Age of the oldest record that a consumer group has not consumed, in seconds."};
constexpr Metric kLeftOut{"", "", "millrace_consumergroups_left_out", false,
                          "Consumer groups whose lag is not measured because a limit was reached."};
constexpr Metric kShareLag{"", "", "millrace_sharegroup_lag", false,
                           "Records of a partition that a share group has not finished."};
constexpr Metric kShareMembers{"", "", "millrace_sharegroup_members", false, "Members of a share group."};
constexpr Metric kShareBehind{"", "", "millrace_sharegroup_behind_seconds", false,
                              "Lower bound of the age of a share group's oldest unfinished record, in seconds."};
constexpr Metric kStreamsTasks{"", "", "millrace_streamsgroup_tasks", false,
                               "Tasks that are assigned to the members of a streams group, by role."};
constexpr Metric kGroupCount{"kafka.server", "group-coordinator-metrics", "group-count", false,
                             "Groups that this broker coordinates, by type."};
constexpr Metric kShareGroupCount{"kafka.server", "group-coordinator-metrics", "share-group-count", false,
                                  "Share groups that this broker coordinates, by state."};
constexpr Metric kStreamsGroupCount{"kafka.server", "group-coordinator-metrics", "streams-group-count", false,
                                    "Streams groups that this broker coordinates, by state."};

struct TopicSum {
    int64_t committed = 0;
    int64_t lag = 0;
};

void add_group_counts(MetricPage& page, services::GroupCounts counts) {
    for (const char* type : {"classic", "consumer", "share", "streams"}) {
        size_t sum = 0;
        for (const auto& [state, count] : counts[type]) sum += count;
        page.add(kGroupCount, {{"protocol", type}}, static_cast<double>(sum));
    }
    for (const char* state : {"Empty", "Stable", "Dead"})
        page.add(kShareGroupCount, {{"state", state}}, static_cast<double>(counts["share"][state]));
    for (const char* state : {"Empty", "NotReady", "Assigning", "Reconciling", "Stable", "Dead"})
        page.add(kStreamsGroupCount, {{"state", state}}, static_cast<double>(counts["streams"][state]));
}

void add_share_group(MetricPage& page, const GroupLag& lag, double behind_seconds) {
    const std::string& id = lag.group.id;
    if (lag.group.members) page.add(kShareMembers, {{"group", id}}, *lag.group.members);
    if (!lag.partitions.empty() && lag.knows_time) page.add(kShareBehind, {{"group", id}}, behind_seconds);
    for (const PartitionLag& one : lag.partitions) {
        const std::string index = std::to_string(one.partition.partition.value);
        page.add(kShareLag, {{"group", id}, {"topic", one.partition.topic}, {"partition", index}},
                 static_cast<double>(one.lag));
    }
}

void add_streams_tasks(MetricPage& page, const std::string& group, const services::SurveyedTasks& tasks) {
    page.add(kStreamsTasks, {{"group", group}, {"role", "active"}}, static_cast<double>(tasks.active));
    page.add(kStreamsTasks, {{"group", group}, {"role", "standby"}}, static_cast<double>(tasks.standby));
    page.add(kStreamsTasks, {{"group", group}, {"role", "warmup"}}, static_cast<double>(tasks.warmup));
}

}  // namespace

void add_group_metrics(MetricPage& page, const MetricSource& source) {
    constexpr double kMsPerSecond = 1'000;
    page.add(kLeftOut, {}, static_cast<double>(source.sampler.lags().left_out()));
    add_group_counts(page, source.sampler.lags().coordinated());
    for (const GroupLag& group : source.sampler.lags().groups()) {
        if (group.group.coordinator != source.control.config().node_id) continue;
        if (group.group.type == "share") {
            add_share_group(page, group, static_cast<double>(group.behind_ms) / kMsPerSecond);
            continue;
        }
        if (group.group.tasks) add_streams_tasks(page, group.group.id, *group.group.tasks);
        const Labels of_group{{"consumergroup", group.group.id}};
        if (group.group.members) page.add(kMembers, of_group, *group.group.members);
        if (!group.partitions.empty() && group.knows_time) {
            page.add(kBehind, of_group, static_cast<double>(group.behind_ms) / kMsPerSecond);
        }
        std::map<std::string_view, TopicSum> topics;
        for (const PartitionLag& one : group.partitions) {
            const std::string index = std::to_string(one.partition.partition.value);
            const Labels labels{
                {"consumergroup", group.group.id}, {"topic", one.partition.topic}, {"partition", index}};
            page.add(kOffset, labels, static_cast<double>(one.committed));
            page.add(kLag, labels, static_cast<double>(one.lag));
            topics[one.partition.topic].committed += one.committed;
            topics[one.partition.topic].lag += one.lag;
        }
        for (const auto& [topic, sum] : topics) {
            const Labels labels{{"consumergroup", group.group.id}, {"topic", topic}};
            page.add(kOffsetSum, labels, static_cast<double>(sum.committed));
            page.add(kLagSum, labels, static_cast<double>(sum.lag));
        }
    }
}

}  // namespace millrace::admin
