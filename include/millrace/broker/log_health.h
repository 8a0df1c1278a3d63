// include/millrace/broker/log_health.h: damage and repair of logs, for the libraries above this
// one.
//
// Each shard repairs its own logs (log_repair.h). The control shard scrubs them all
// (log_scrubber.h).
#pragma once

#include <functional>
#include <map>
#include <string>
#include <vector>

#include "millrace/base/move_function.h"
#include "millrace/base/time.h"
#include "millrace/metadata/kept_replicas.h"
#include "millrace/metadata/log_end_report.h"
#include "millrace/wire/service_call.h"

namespace millrace::metadata {
struct Changes;
}

namespace millrace::broker {

class Shard;

/// The service calls by which a replica reads or checks another one's batches and producers.
inline constexpr const char* kLogReadCall = "log.read";
inline constexpr const char* kLogCheckCall = "log.check";
inline constexpr const char* kLogAsideCall = "log.aside";
inline constexpr const char* kLogEndCall = "log.end";
inline constexpr const char* kLogProducersCall = "log.producers";
/// The call by which a replica gives its unconfirmed offsets to another one.
inline constexpr const char* kLogUnconfirmedCall = "log.unconfirmed";

struct DamagedReplica {
    struct Range {
        int64_t first = 0;
        int64_t last = 0;
    };
    TopicPartition partition;
    std::vector<Range> missing{};
    /// The part of `missing` that no replica had when they were asked last.
    std::vector<Range> unavailable{};
    /// The replicas that did not answer then.
    std::vector<NodeId> silent{};
    bool lacks_space = false;
    bool awaits_store = false;  // the object store may have the unavailable offsets
    bool impaired = false;      // some reads or appends fail until it is repaired
    /// read_committed fetches wait until these offsets are copied from an in-sync replica.
    std::vector<Range> withheld{};
    bool lacks_source = false;  // the last attempt of that copy found no such replica
    /// Replicas that have unavailable offsets in an older copy of a compacted segment.
    std::vector<NodeId> outdated{};
    /// Replicas that have unavailable offsets in a batch that reaches beyond the missing ones.
    std::vector<NodeId> overlapping{};
};

/// See storage::UnconfirmedOffsets.
struct UnconfirmedReplica {
    TopicPartition partition;
    std::vector<DamagedReplica::Range> skipped{};
    std::vector<DamagedReplica::Range> served{};
    std::vector<DamagedReplica::Range> differing{};
    std::vector<DamagedReplica::Range> uncompared{};
};

struct LogHealth {
    struct SetAside {
        std::string topic;
        std::string path;
        uint64_t bytes = 0;
    };
    std::map<std::pair<Uuid, PartitionIndex>, DamagedReplica> damaged;
    std::map<std::pair<Uuid, PartitionIndex>, UnconfirmedReplica> unconfirmed;
    std::vector<SetAside> set_aside;
    /// Replicas that are still to be compared with the others.
    uint64_t uncompared = 0;
    /// Those of them whose attempts keep failing; all while the scrubber is off.
    uint64_t uncomparable = 0;
    // Since the start:
    uint64_t repairs = 0;
    uint64_t committed_truncations = 0;
    uint64_t scrubs = 0;
    uint64_t scrubbed_bytes = 0;
    uint64_t unreadable_segments = 0;
    /// The end of the last complete scrub, or the time of the first start with a scrubber.
    WallMs scrubbed_at = kNoTimestamp;
    bool has_scrubbed = false;
};

/// These take the control shard.
const LogHealth& log_health(Shard& control);
/// Those of LogHealth::unconfirmed that this broker still has.
std::vector<const UnconfirmedReplica*> unconfirmed_replicas(Shard& control);
void answer_log_read(Shard& control, const wire::ServiceRequest& request,
                     MoveFunction<void(wire::ServiceResponse)> respond);
void report_damage(Shard& control, const Uuid& topic_id, PartitionIndex partition, Offset offset,
                   const std::string& reason);
/// The offsets become a gap, unless a replica has them after all. They must all be missing here,
/// or else all wait for a copy; they are then served as they are.
void give_up_offsets(Shard& control, const TopicPartition& partition, DamagedReplica::Range range,
                     MoveFunction<void(wire::ServiceResponse)> respond);
/// Ends this replica's report of the unconfirmed offsets in the range.
void accept_offsets(Shard& control, const TopicPartition& partition, DamagedReplica::Range range,
                    MoveFunction<void(wire::ServiceResponse)> respond);
/// The same for all offsets at which the replicas have differed.
void end_difference(Shard& control, const TopicPartition& partition,
                    MoveFunction<void(wire::ServiceResponse)> respond);
/// Reports that this node's replica may lack records at these offsets.
void report_lacking(Shard& control, const TopicPartition& partition, DamagedReplica::Range range);
/// Stores where storage::UnconfirmedOffsets::unlisted begins. Nothing: the store was listed.
void note_unlisted(Shard& control, const TopicPartition& partition, std::optional<Offset> from);
void answer_unconfirmed(Shard& control, const std::string& request,
                        MoveFunction<void(wire::ServiceResponse)> respond);

void answer_aside_read(Shard& control, const std::string& request,
                       MoveFunction<void(wire::ServiceResponse)> respond);
/// Sets this follower's log aside, and copies that of `leader`. It responds when that has begun.
void reject_replica(Shard& control, const TopicPartition& partition, int64_t leader,
                    MoveFunction<void(wire::ServiceResponse)> respond);

/// For the replicas that stay in a reassignment, once the logs are loaded.
void start_kept_checks(Shard& control, const std::function<void()>& on_news);
void update_kept_checks(Shard& control, const metadata::Changes& changes);
std::vector<metadata::KeptReplica> kept_replicas(Shard& control);

using LogEnds = std::vector<metadata::LogEnd>;
/// Of this shard's partitions that have no leader, have lost records or are damaged.
LogEnds log_ends_to_report(Shard& shard);

}  // namespace millrace::broker
