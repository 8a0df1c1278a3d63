// include/millrace/metadata/log_end_report.h: what a broker tells the controller about its logs.
//
// When neither the ISR nor the eligible replicas give a leader, the controller elects the most
// complete log (KIP-966, unclean recovery). The report is a tagged field of BrokerHeartbeat, and
// replaces the broker's previous one. Apache Kafka and older controllers ignore it.
#pragma once

#include <vector>

#include "millrace/metadata/image.h"
#include "millrace/wire/tags.h"

namespace millrace::metadata {

inline constexpr uint32_t kLogEndReportTag = 19'840;
/// Of PartitionRecord and PartitionChangeRecord: PartitionImage::last_eligible.
inline constexpr uint32_t kLastEligibleTag = 19'841;
/// Follows kKeptReplicasTag in a heartbeat: int8 version 1, and LogEnd::was_synced of each reported
/// log.
inline constexpr uint32_t kSyncedLogsTag = 19'843;
inline constexpr size_t kReportedLogsMax = 100'000;
inline constexpr size_t kReportedEpochsMax = 8;
/// In the registration of a broker that sends these reports (pipeline_features.h).
inline constexpr const char* kLogEndsFeature = "millrace.log.ends";

struct LogEnd {
    Uuid topic_id;
    PartitionIndex partition;
    /// Of the partition, as the replica knows it. kNoLeaderEpoch: only `damaged` is reported.
    LeaderEpoch leader_epoch;
    LeaderEpoch last_epoch = kNoLeaderEpoch;  // of the last record
    Offset last_epoch_start{0};
    Offset start{0};
    Offset high_watermark{0};
    Offset end{0};
    bool lost_records = false;  // at its end, so it must not stay eligible
    bool damaged = false;
    /// The epochs before the last one that end above the high watermark, with their first offsets.
    /// The newest kReportedEpochsMax, in rising order.
    std::vector<std::pair<LeaderEpoch, Offset>> earlier_epochs{};
    /// Not in the report: the controller takes it from PartitionImage::last_eligible.
    bool was_eligible = false;
    /// It has synced each record before it acknowledged it, so a crash has cost it none.
    bool was_synced = false;
    friend bool operator==(const LogEnd&, const LogEnd&) = default;
};

/// REQUIRES: at most kReportedLogsMax.
wire::RawTag encode_log_ends(const std::vector<LogEnd>& logs);
wire::RawTag encode_synced_logs(const std::vector<LogEnd>& logs);
/// Empty if the field is absent, malformed or of a later version.
std::vector<LogEnd> find_log_ends(const wire::UnknownTags& tags);

/// Adds nothing for an empty list.
void add_last_eligible(wire::UnknownTags& tags, const std::vector<NodeId>& nodes);
std::vector<NodeId> find_last_eligible(const wire::UnknownTags& tags);

/// Whether `one` may have committed records that `other` lacks.
bool holds_more(const LogEnd& one, const LogEnd& other);

/// The controller takes this replica to have all that was acknowledged, or the most of it.
bool is_relied_on(const PartitionImage& partition, NodeId node);
/// Its broker is active and its directory is online.
bool can_lead(const ClusterImage& cluster, const PartitionImage& partition, NodeId node);
/// The replicas without which a partition that has no leader gets none.
std::vector<NodeId> awaited_replicas(const ClusterImage& cluster, const PartitionImage& partition);

}  // namespace millrace::metadata
