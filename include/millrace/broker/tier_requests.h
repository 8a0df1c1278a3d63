// include/millrace/broker/tier_requests.h: what tiered storage asks of partitions.
//
// Each kind is used with ask_partitions() (partition_request.h). A part for a replica that this
// node does not host, or that is offline, gets an error.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <vector>

#include "millrace/broker/partition_request.h"
#include "millrace/storage/log_tier.h"

namespace millrace::broker {

/// An unbroken chain of valid, finished remote segments.
struct TieredEnd {
    Offset first = kNoOffset;
    Offset last = kNoOffset;             // inclusive; kNoOffset: there is no chain
    LeaderEpoch epoch = kNoLeaderEpoch;  // of `last`
    friend bool operator==(const TieredEnd&, const TieredEnd&) = default;
};

struct ReplicaState {
    TopicPartition name;
    Uuid topic_id;
    bool tiered = false;  // remote.storage.enable is in effect
    bool is_leader = false;
    /// Its log may be shorter than the store, so it does not lead before ContinueLogs.
    bool awaits_store = false;
    /// It has only found its log start in a file or at another replica; see StartWitness.
    bool is_start_inherited = false;
    /// See storage::UnconfirmedOffsets::unlisted.
    std::optional<Offset> unlisted_from;
    LeaderEpoch leader_epoch = kNoLeaderEpoch;
    Offset log_start;
    Offset local_start;
    Offset last_stable;
    Offset high_watermark;
    Offset log_end;
    /// A table lacks the records from here on. Expiry keeps every segment that has one of them.
    std::optional<Offset> held_from;
    std::vector<storage::EpochEntry> epochs;
    std::vector<storage::ClosedSegment> closed;  // local, oldest first
    uint64_t local_bytes = 0;                    // with the active segment
    /// What the partition accepted. Nothing: none was set yet, or it was withdrawn.
    std::optional<TieredEnd> tiered_end;
    /// Local retention waits for ConfirmStored of the records below it. kNoOffset: it does not.
    Offset unconfirmed_end = kNoOffset;
    /// Changes when records are truncated or the log is replaced. Open segments are then void.
    uint64_t generation = 0;
};

struct InspectReplicas {
    struct Part : PartitionPart {
        ErrorCode error = ErrorCode::None;
        ReplicaState state;
    };
    static void serve(Shard& owner,
                      const std::shared_ptr<PartitionRequest<InspectReplicas>>& request);
};

/// Needs a replica in `leader_epoch`. OffsetOutOfRange: no closed segment has this base.
/// OffsetNotAvailable: it ends above the last stable offset. CorruptMessage: it cannot be read.
struct OpenSegments {
    struct Part : PartitionPart {
        LeaderEpoch leader_epoch = kNoLeaderEpoch;
        Offset base;
        ErrorCode error = ErrorCode::None;
        storage::SegmentSource source;
    };
    static void serve(Shard& owner, const std::shared_ptr<PartitionRequest<OpenSegments>>& request);
};

/// Applies local retention up to the chain's end. Also set an empty chain once the
/// catalog is ready: ListOffsets tells "none" from "unknown". A chain is accepted if the replica
/// has `epoch` at `last`, and `first` is at most its local start.
struct SetTieredEnds {
    struct Part : PartitionPart {
        TieredEnd end;
        bool accepted = false;
    };
    static void serve(Shard& owner,
                      const std::shared_ptr<PartitionRequest<SetTieredEnds>>& request);
};

/// The store has just shown the objects of the local records below `end`. That holds for the
/// segments that are due now, and only in this generation of the log.
struct ConfirmStored {
    struct Part : PartitionPart {
        uint64_t generation = 0;
        Offset end;
    };
    static void serve(Shard& owner,
                      const std::shared_ptr<PartitionRequest<ConfirmStored>>& request);
};

/// Needs leadership in `leader_epoch`. OffsetOutOfRange: above the high watermark.
/// As in Kafka, the answer waits neither for followers nor for the device.
struct RaiseLogStarts {
    struct Part : PartitionPart {
        LeaderEpoch leader_epoch = kNoLeaderEpoch;
        Offset offset;
        ErrorCode error = ErrorCode::None;
    };
    static void serve(Shard& owner,
                      const std::shared_ptr<PartitionRequest<RaiseLogStarts>>& request);
};

/// Continues a tiered log at a later offset, on a leader or a follower, durably. A leader's high
/// watermark moves there, and its own epoch replaces all given epochs that are not below it.
/// FencedLeaderEpoch or UnknownLeaderEpoch: the replica is not in `leader_epoch`.
/// InvalidRequest: the log is not tiered, has local records, or ends above the offset.
/// CorruptMessage: the snapshot or the epochs are invalid.
struct BeginLogs {
    struct Part : PartitionPart {
        LeaderEpoch leader_epoch = kNoLeaderEpoch;
        storage::LogBeginning beginning;
        ErrorCode error = ErrorCode::None;
    };
    static void serve(Shard& owner, const std::shared_ptr<PartitionRequest<BeginLogs>>& request);
};

/// Lets a replica lead that awaits the store in `leader_epoch`. Transactions that are open at the
/// beginning are aborted, because their markers are lost. The errors are those of BeginLogs.
struct ContinueLogs {
    struct Part : PartitionPart {
        LeaderEpoch leader_epoch = kNoLeaderEpoch;
        std::optional<storage::LogBeginning> beginning;  // nothing: the store has no more
        ErrorCode error = ErrorCode::None;
    };
    static void serve(Shard& owner, const std::shared_ptr<PartitionRequest<ContinueLogs>>& request);
};

}  // namespace millrace::broker
