// include/millrace/broker/partition_request.h: what a request asks of partitions, wherever they are.
//
// A request is one kind of question (AppendRecords, ReadRecords, ...) to a list of partitions; each
// part has room for its own answer, and stands or falls alone. ask_partitions() brings the parts to
// the shards that own their partitions: at home by a direct call, in place; to another shard in one
// message for all that it owns, which comes back when the last of them is answered.
// Parts own their bytes. Two requests of one shard reach a partition in the order they were asked.
// Owner: the handler's operation, which is a PartitionRequest; see api/produce.cc.
// Sources: api/KAFKA.md B, C, D.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "millrace/base/bytes.h"
#include "millrace/base/error_code.h"
#include "millrace/base/ids.h"
#include "millrace/base/time.h"
#include "millrace/base/uuid.h"
#include "millrace/coordinator/coordinator_output.h"
#include "millrace/record/batch_validate.h"
#include "millrace/storage/leader_epochs.h"
#include "millrace/storage/log_types.h"
#include "millrace/wire/captured_offset.h"

namespace millrace::broker {

class Shard;
struct RemoteRead;

/// The beginning of every part.
struct PartitionPart {
    Uuid topic_id;
    PartitionIndex partition;
    /// True: the answer is there already (a check failed), and nobody is asked.
    bool answered = false;
};

/// `Kind` has a Part, the terms of all parts, and serve(), which answers the parts at their owner.
template <class Kind>
class PartitionRequest {
  public:
    using Part = typename Kind::Part;

    PartitionRequest() = default;
    PartitionRequest(const PartitionRequest&) = delete;
    PartitionRequest& operator=(const PartitionRequest&) = delete;
    virtual ~PartitionRequest() = default;  // unanswered only where the node goes away

    Kind terms;
    std::vector<Part> parts;  // stays as long as it is while the request is under way

    /// False once on_answered was called.
    bool waits() const { return missing_ > 0; }
    /// For serve(): one more answer is awaited, or is there.
    void hold() { ++missing_; }
    void release() {
        if (--missing_ == 0) on_answered();
    }

  protected:
    /// Every part has its answer. On the shard that asked, once each time it asks.
    virtual void on_answered() = 0;

  private:
    size_t missing_ = 0;
};

/// `here` is the shard whose thread is calling. The request may be answered inside this call.
template <class Kind>
void ask_partitions(Shard& here, const std::shared_ptr<PartitionRequest<Kind>>& request);

struct ProduceOutcome {
    ErrorCode error = ErrorCode::None;
    int64_t base_offset = -1;
    int64_t log_append_time_ms = -1;
    int64_t log_start_offset = -1;
    std::vector<record::RecordError> record_errors;
    std::optional<std::string> error_message;
    /// Set after a successful append that may have to wait; see Partition::when_acked.
    Offset required = kNoOffset;
};

/// Produce: answered when the records are acknowledged as `acks` wants it.
struct AppendRecords {
    struct Part : PartitionPart {
        /// Passed check_produce_shape, and is nobody else's: its bytes may be edited.
        Buffer batch;
        storage::VerificationGuard guard;  // of a transactional batch, from StartVerification
        /// The contents were checked on the shard where they arrived; `outcome` has the error.
        bool checked = false;
        ProduceOutcome outcome;
    };
    int16_t acks = 0;  // -1, 0 or 1
    Duration timeout;  // of acks=-1
    int32_t leader_epoch = -1;  // if set: a part that had to wait for its turn is appended only in this epoch

    static void serve(Shard& owner, const std::shared_ptr<PartitionRequest<AppendRecords>>& request);
    static void before_leaving(Shard& here, Part& part);
    /// All that can be said of the batch without its log.
    static void check(Part& part, const record::ProduceRules& rules, const TopicPartition& name,
                      WallMs now, record::ValidateScratch& scratch);
};

/// What few reads have. It stands apart, because every field of PartitionRead costs every Fetch.
struct ReadExtras {
    std::optional<storage::EpochEnd> diverging;
    storage::MissingBytes missing;  // set: nothing was read, nor noted of the reader
    wire::CapturedOffset captured;  // for followers of a table topic
    Offset witnessed_start = kNoOffset;  // wire/witnessed_start.h
    Offset latest_epoch_end = kNoOffset;  // wire/latest_epoch_end.h
    /// Set: the records are in the store, and whoever asked calls read_remote() (tier_reads.h).
    std::shared_ptr<RemoteRead> remote;
};

struct PartitionRead {
    ErrorCode error = ErrorCode::None;
    int64_t high_watermark = -1;
    int64_t last_stable_offset = -1;
    int64_t log_start_offset = -1;
    BufferChain records;
    std::optional<std::vector<storage::AbortedTransaction>> aborted;
    /// For a consumer at the watermark of a leader that is so new that it does not know how much was
    /// committed before it: until then this is not to be taken for the end of the log.
    Instant end_unknown_until;
    std::unique_ptr<ReadExtras> extras;

    ReadExtras& add_extras();
    bool diverges() const { return extras && extras->diverging; }
    bool is_remote() const { return extras && extras->remote; }
    bool misses_bytes() const { return extras && extras->missing.file != nullptr; }
};

/// How far those who wait for a partition's records were told of them.
struct WatchMark {
    LeaderEpoch leader_epoch = kNoLeaderEpoch;
    Offset end = kNoOffset;  // high watermark, for followers the log's end
    uint64_t bytes = 0;      // of the log
};

/// The fetch session for which a read leaves watches on its partitions (fetch_sessions.h).
struct Subscriber {
    uint64_t subscription = 0;  // 0: there is no session
    ShardId home{0};
    uint32_t request = 0;       // counts the requests of the subscription
    int32_t min_bytes = 1;
};

/// Fetch: answered with what there is; who wants more waits for it (long_poll.h).
struct ReadRecords {
    struct Part : PartitionPart {
        int64_t fetch_offset = 0;
        int64_t log_start = -1;            // of a follower's log
        int32_t max_bytes = 0;
        int32_t current_leader_epoch = -1;
        int32_t last_fetched_epoch = -1;
        uint32_t slot = 0;                 // in the subscriber's session

        PartitionRead read;
        NodeId nearer = kNoNode;           // the replica to read from instead (KIP-392)
        bool throttled = false;            // the records count for the quota of leaders
        bool held = false;                 // by that quota: there are records, but none was read
        uint8_t loads = 0;                 // of what its look-up needed
        bool is_idle = false;              // the subscriber hears of whatever changes this answer
        WatchMark mark;
    };
    int64_t max_bytes = 0;                 // of all records; the first batch is sent whole
    int64_t throttled_max = INT64_MAX;     // bytes, of all records that count for the quota of leaders
    NodeId replica = NodeId(-1);           // follower id; -1: consumer, -2: debugging consumer
    BrokerEpoch replica_epoch{-1};         // of a follower
    bool replica_eligible = false;         // the metadata would have this follower in an ISR
    bool progress = true;                  // false: a parked fetch looks again, its position is known
    bool will_wait = false;                // it parks without records, and so need not wait for the device here
    bool read_committed = false;
    bool leader_only = false;              // consumers below v11 and followers
    std::string rack;                      // of a consumer that may read from followers
    std::string listener;                  // by which it reaches them
    Subscriber subscriber;

    static void serve(Shard& owner, const std::shared_ptr<PartitionRequest<ReadRecords>>& request);
};

/// Guards for transactional batches that begin a transaction here (KIP-890). No guard, no error:
/// one of this epoch is open, or the append will say what is wrong.
struct StartVerification {
    struct Part : PartitionPart {
        ProducerId producer_id;
        ProducerEpoch producer_epoch;
        int32_t base_sequence = -1;
        ErrorCode error = ErrorCode::None;
        storage::VerificationGuard guard;
    };
    bool supports_epoch_bump = false;

    static void serve(Shard& owner,
                      const std::shared_ptr<PartitionRequest<StartVerification>>& request);
};

struct OffsetLookup {
    ErrorCode error = ErrorCode::None;
    int64_t timestamp = -1;
    int64_t offset = -1;
    int32_t leader_epoch = -1;
    storage::MissingBytes missing;  // set: it has to be loaded for the answer
};

/// ListOffsets: the offset for a timestamp or one of Kafka's special numbers.
struct FindOffsets {
    struct Part : PartitionPart {
        int64_t timestamp = -1;
        int32_t current_leader_epoch = -1;
        OffsetLookup found;
        size_t loads = 0;  // of what its look-up needed
    };
    NodeId replica = NodeId(-1);
    bool read_committed = false;
    Duration timeout;  // of look-ups in the store; 0: remote.list.offsets.request.timeout.ms

    static void serve(Shard& owner, const std::shared_ptr<PartitionRequest<FindOffsets>>& request);
};

/// OffsetForLeaderEpoch: where an epoch ends.
struct FindEpochEnds {
    struct Part : PartitionPart {
        int32_t leader_epoch = -1;
        int32_t current_leader_epoch = -1;
        OffsetLookup found;
    };
    static void serve(Shard& owner, const std::shared_ptr<PartitionRequest<FindEpochEnds>>& request);
};

/// What DeleteRecords did here; the followers hear of it in their fetches.
struct DeletionOutcome {
    ErrorCode error = ErrorCode::None;
    int64_t low_watermark = -1;
    /// Set when a live replica still has to delete; see Partition::when_deleted.
    Offset required = kNoOffset;
};

/// DeleteRecords: answered when no live replica has records below the offset, or the time is up.
struct DeleteRecords {
    struct Part : PartitionPart {
        int64_t offset = -1;  // -1: the high watermark
        DeletionOutcome outcome;
    };
    Duration timeout;

    static void serve(Shard& owner, const std::shared_ptr<PartitionRequest<DeleteRecords>>& request);
};

/// The end of a transaction; answered when it is committed.
struct WriteMarkers {
    struct Part : PartitionPart {
        coordinator::Marker marker;
        ErrorCode error = ErrorCode::None;
    };
    static void serve(Shard& owner, const std::shared_ptr<PartitionRequest<WriteMarkers>>& request);
};

/// DescribeProducers.
struct ListProducers {
    struct Part : PartitionPart {
        ErrorCode error = ErrorCode::None;
        std::vector<storage::ActiveProducer> producers;
    };
    static void serve(Shard& owner, const std::shared_ptr<PartitionRequest<ListProducers>>& request);
};

}  // namespace millrace::broker
