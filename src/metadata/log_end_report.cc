// src/metadata/log_end_report.cc: the tagged field, and the comparison of two logs.
#include "millrace/metadata/log_end_report.h"

#include <algorithm>

#include "metadata/partition_election.h"
#include "millrace/wire/reader.h"
#include "millrace/wire/writer.h"

namespace millrace::metadata {

namespace {
constexpr int8_t kLogEndReportVersion = 1;
constexpr int8_t kLastEligibleVersion = 1;

/// Whether the last record of `older` is not in `later`, which has another one at that offset.
bool diverges(const LogEnd& later, const LogEnd& older) {
    if (older.end > later.last_epoch_start) return true;
    LeaderEpoch there = older.last_epoch;
    for (const auto& [epoch, start] : later.earlier_epochs) {
        if (start < older.end) there = epoch;
    }
    return there != older.last_epoch;
}

void read_synced_logs(const wire::UnknownTags& tags, std::vector<LogEnd>& logs) {
    for (uint32_t i = 0; i < tags.count(); ++i) {
        wire::Reader reader(tags[i].data);
        if (tags[i].tag != kSyncedLogsTag || reader.i8() != kLogEndReportVersion ||
            reader.remaining() != logs.size())
            continue;
        for (LogEnd& log : logs)
            log.was_synced = reader.boolean();
    }
}
}  // namespace

wire::RawTag encode_synced_logs(const std::vector<LogEnd>& logs) {
    wire::Writer writer;
    writer.i8(kLogEndReportVersion);
    for (const LogEnd& log : logs)
        writer.boolean(log.was_synced);
    return {kSyncedLogsTag, writer.finish_flat()};
}

wire::RawTag encode_log_ends(const std::vector<LogEnd>& logs) {
    MILLRACE_ASSERT(logs.size() <= kReportedLogsMax, "a report is bounded");
    wire::Writer writer;
    writer.i8(kLogEndReportVersion);
    for (const LogEnd& log : logs) {
        writer.uuid(log.topic_id);
        for (const int32_t number :
             {log.partition.value, log.leader_epoch.value, log.last_epoch.value})
            writer.i32(number);
        for (const Offset offset : {log.last_epoch_start, log.start, log.high_watermark, log.end})
            writer.i64(offset.value);
        writer.boolean(log.lost_records);
        writer.boolean(log.damaged);
        MILLRACE_ASSERT(log.earlier_epochs.size() <= kReportedEpochsMax, "a report is bounded");
        writer.i8(static_cast<int8_t>(log.earlier_epochs.size()));
        for (const auto& [epoch, start] : log.earlier_epochs) {
            writer.i32(epoch.value);
            writer.i64(start.value);
        }
    }
    return {kLogEndReportTag, writer.finish_flat()};
}

std::vector<LogEnd> find_log_ends(const wire::UnknownTags& tags) {
    for (uint32_t i = 0; i < tags.count(); ++i) {
        if (tags[i].tag != kLogEndReportTag) continue;
        wire::Reader reader(tags[i].data);
        if (reader.i8() != kLogEndReportVersion) return {};
        std::vector<LogEnd> logs;
        while (reader.ok() && reader.remaining() > 0 && logs.size() < kReportedLogsMax) {
            LogEnd& log = logs.emplace_back();
            log.topic_id = reader.uuid();
            for (int32_t* number :
                 {&log.partition.value, &log.leader_epoch.value, &log.last_epoch.value})
                *number = reader.i32();
            for (Offset* offset :
                 {&log.last_epoch_start, &log.start, &log.high_watermark, &log.end})
                offset->value = reader.i64();
            log.lost_records = reader.boolean();
            log.damaged = reader.boolean();
            const size_t epochs = static_cast<uint8_t>(reader.i8());
            if (epochs > kReportedEpochsMax) return {};
            log.earlier_epochs.resize(epochs);
            for (auto& [epoch, start] : log.earlier_epochs) {
                epoch.value = reader.i32();
                start.value = reader.i64();
            }
        }
        read_synced_logs(tags, logs);
        if (reader.ok()) return logs;
    }
    return {};
}

void add_last_eligible(wire::UnknownTags& tags, const std::vector<NodeId>& nodes) {
    if (nodes.empty()) return;
    wire::Writer writer;
    writer.i8(kLastEligibleVersion);
    for (const NodeId node : nodes)
        writer.i32(node.value);
    tags.add({kLastEligibleTag, writer.finish_flat()});
}

std::vector<NodeId> find_last_eligible(const wire::UnknownTags& tags) {
    std::vector<NodeId> nodes;
    for (uint32_t i = 0; i < tags.count(); ++i) {
        if (tags[i].tag != kLastEligibleTag) continue;
        wire::Reader reader(tags[i].data);
        if (reader.i8() != kLastEligibleVersion) continue;
        while (reader.remaining() >= sizeof(int32_t))
            nodes.emplace_back(reader.i32());
    }
    return nodes;
}

bool holds_more(const LogEnd& one, const LogEnd& other) {
    // A log whose records are all deleted has no epoch.
    if (one.last_epoch == other.last_epoch ||
        std::min(one.last_epoch, other.last_epoch) == kNoLeaderEpoch) {
        return one.end > other.end;
    }
    if (one.last_epoch < other.last_epoch) return !holds_more(other, one);
    if (one.high_watermark > one.last_epoch_start) return true;
    // A still later leader can commit the older epoch's records without writing any.
    if (other.high_watermark > one.last_epoch_start) return false;
    // An eligible replica has no record in the place of a committed one.
    const bool other_is_right = other.was_eligible && !one.was_eligible &&
                                one.high_watermark < other.end && diverges(one, other);
    return !other_is_right;
}

bool is_relied_on(const PartitionImage& partition, NodeId node) {
    return partition.leader == node || partition.in_isr(node) ||
           std::ranges::count(partition.elr, node) > 0 ||
           std::ranges::count(partition.last_known_elr, node) > 0;
}

bool can_lead(const ClusterImage& cluster, const PartitionImage& partition, NodeId node) {
    return LeaderAcceptor{cluster, partition}(node);
}

std::vector<NodeId> awaited_replicas(const ClusterImage& cluster, const PartitionImage& partition) {
    if (!partition.isr.empty()) return partition.isr;
    if (!partition.elr.empty()) return partition.elr;
    std::vector<NodeId> awaited = partition.replicas;
    std::erase_if(awaited, [&](NodeId node) {
        return cluster.broker(node) == nullptr || can_lead(cluster, partition, node);
    });
    return awaited;
}

}  // namespace millrace::metadata
