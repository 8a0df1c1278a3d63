// include/millrace/broker/partition.h: one partition on this node: its log and its leader machine.
//
// Driver: translates requests into events of replication::Leader and calls of storage::Log, and
// carries the outputs out; while another broker leads, takes that one's batches into the log. Decides nothing about the protocol.
// Owner: broker/shard (partition table); touched on that shard only.
// Promises: an answer "ok" to acks=all is given only at or below the high watermark; after a disk
//   failure every call answers KAFKA_STORAGE_ERROR and the directory is reported once.
// Sources: api/KAFKA.md B.2, B.4, C.3, D.1-D.3; kafka.cluster.Partition.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "millrace/base/error_code.h"
#include "millrace/base/lifetime.h"
#include "millrace/base/move_function.h"
#include "millrace/base/time.h"
#include "millrace/base/uuid.h"
#include "millrace/broker/append_queue.h"
#include "millrace/broker/fetch_wait.h"
#include "millrace/broker/partition_request.h"
#include "millrace/broker/partition_state.h"
#include "millrace/broker/tier_requests.h"
#include "millrace/broker/topic_settings.h"
#include "millrace/env/clock.h"
#include "millrace/metadata/image.h"
#include "millrace/record/batch_validate.h"
#include "millrace/replication/compacted_copy.h"
#include "millrace/replication/fetcher.h"
#include "millrace/replication/follower.h"
#include "millrace/replication/gap_query.h"
#include "millrace/replication/leader.h"
#include "millrace/replication/write_order.h"
#include "millrace/storage/free_space.h"
#include "millrace/storage/log.h"

namespace millrace::storage {
enum class RemovalReason : uint8_t;
struct Removal;
}

namespace millrace::broker {

class DedupWindows;
class Partition;
class PartitionDedup;
class PartitionSchemas;
class SchemaUses;
class PartitionTier;

/// What a partition needs of its shard.
struct PartitionHost {
    NodeId node_id;
    env::Clock& clock;
    env::Timers& timers;
    record::ValidateScratch& scratch;
    /// The first disk failure of this partition's log.
    MoveFunction<void(const std::string& directory, const Status&)> on_disk_failure;
    bool high_watermarks_moved = false;  // since the last checkpoint of them
    Duration replica_lag_time_max = seconds(30);  // replica.lag.time.max.ms
    /// The leader wants another ISR; Partition::on_isr_decision brings the answer.
    MoveFunction<void(Partition&, replication::IsrProposal)> on_isr_proposal;
    /// Somebody waits here for what followers say in their next fetch: theirs are to end now.
    MoveFunction<void()> call_followers = [] {};
    /// Whether the metadata has this broker as registered and unfenced.
    MoveFunction<bool(NodeId)> is_alive = [](NodeId) { return true; };
    /// What the device of that directory has for so many bytes more.
    MoveFunction<storage::Room(const Uuid& directory, storage::SpaceUse, size_t bytes)> room_for =
        [](const Uuid&, storage::SpaceUse, size_t) { return storage::Room::Plenty; };
    /// Records were refused for want of space.
    MoveFunction<void(Partition&)> on_no_room = [](Partition&) {};
    size_t waiting_bytes = 0;  // of batches that wait for their turn
    /// Whether retention may create the files of a segment in that directory.
    MoveFunction<bool(const Uuid& directory)> may_roll = [](const Uuid&) { return true; };
    /// A follower discarded its log, and copies it again.
    MoveFunction<void(Partition&)> on_log_emptied = [](Partition&) {};
    /// A follower has synced its log start offset, and its next fetch can name it.
    MoveFunction<void(Partition&)> on_start_stored = [](Partition&) {};
    DedupWindows* dedup_windows = nullptr;
    MoveFunction<SchemaUses&()> schema_uses{};
    MoveFunction<bool(const Uuid& directory)> is_short_of_space = [](const Uuid&) { return false; };
    /// TierPort::on_replica and on_replica_gone.
    MoveFunction<void(ReplicaState)> on_tiered_replica = [](const ReplicaState&) {};
    MoveFunction<void(const Uuid&, PartitionIndex)> on_tiered_replica_gone = [](const Uuid&, PartitionIndex) {};
    /// storage::damage_of() has changed; it may only take a note.
    MoveFunction<void(const Uuid&, PartitionIndex)> on_damage = [](const Uuid&, PartitionIndex) {};
    /// Whether that replica must get this one's report of unconfirmed offsets before it joins the ISR.
    MoveFunction<bool(const Partition&, NodeId)> awaits_report = [](const Partition&, NodeId) { return false; };
    /// A new replica waits for a log that storage::withholds_copies().
    MoveFunction<void(const Uuid&, PartitionIndex)> on_copy_withheld = [](const Uuid&, PartitionIndex) {};
    /// Committed records are to be set aside in that directory: how many bytes may be copied.
    MoveFunction<uint64_t(const Uuid& directory, bool truncates)> set_aside_room =
        [](const Uuid&, bool) { return UINT64_MAX; };
    /// Calls `done` when the checkpoint files have the present offsets. May be empty.
    MoveFunction<void(MoveFunction<void()> done)> write_checkpoints{};
};

/// A transaction marker to be appended.
struct MarkerAppend {
    ProducerId producer_id;
    ProducerEpoch producer_epoch;
    bool commit = false;
    CoordinatorEpoch coordinator_epoch;
    int transaction_version = 0;
};

struct PartitionFetch {
    int64_t fetch_offset = 0;
    int64_t log_start = -1;           // of a follower's log
    int32_t max_bytes = 0;
    int32_t current_leader_epoch = -1;
    int32_t last_fetched_epoch = -1;
    NodeId replica = NodeId(-1);      // follower id; -1: consumer, -2: debugging consumer
    bool read_committed = false;
    BrokerEpoch replica_epoch{-1};    // of a follower
    bool replica_eligible = false;    // the metadata would have this follower in the ISR
    bool progress = true;             // false: a parked fetch looks again, its position is known
    bool leader_only = false;         // consumers below v11 and followers
    bool min_one_message = false;
    bool may_wait = true;             // false: PartitionRead::missing instead of waiting for the device
};

/// One partition of a leader's answer to this node's fetch.
struct FetchedRecords {
    BufferChain records;
    Offset high_watermark;
    Offset log_start;
    std::optional<replication::EpochEndPoint> diverging;
    Offset latest_epoch_end = kNoOffset;  // wire/latest_epoch_end.h
    /// Of a leader that does not send that field: a gap that caused the divergence ends no later.
    Offset gap_bound = kNoOffset;
};
enum class FollowResult {
    Done,    // fetch on from follow_position()
    Pause,   // the leader's bytes are no good; the same again later
    Full,    // no room for the records: the same again much later; marks were taken over
    Failed,  // the disk refused: nothing more comes from here
    Stale,   // a compacted log must be copied again: rebuild(), once the leader's log is known to be intact
};

/// What clients brought and took since this node has the partition, and apart from it what replicas copied.
struct PartitionTraffic {
    uint64_t produce_requests = 0;
    uint64_t failed_produce_requests = 0;
    uint64_t records_in = 0;
    uint64_t bytes_in = 0;
    uint64_t fetch_requests = 0;
    uint64_t failed_fetch_requests = 0;
    uint64_t bytes_out = 0;
    uint64_t replicated_bytes_in = 0;  // as a follower
    uint64_t replicated_bytes_out = 0;
    uint64_t reassigned_bytes_in = 0;  // the part of it that made new replicas
    uint64_t reassigned_bytes_out = 0;
    PartitionTraffic& operator+=(const PartitionTraffic& more);
};

class Partition {
  public:
    Partition(PartitionHost& host, TopicPartition name, Uuid topic_id, storage::Log& log,
              Uuid directory_id, std::shared_ptr<const TopicSettings> settings);
    ~Partition();
    Partition(const Partition&) = delete;
    Partition& operator=(const Partition&) = delete;

    const TopicPartition& name() const { return name_; }
    Uuid topic_id() const { return topic_id_; }
    Uuid directory_id() const { return directory_id_; }
    /// Of its present directory; see switch_log.
    storage::Log& log() { return *log_; }
    const TopicSettings& settings() const { return *settings_; }
    /// What this replica sends to followers, or takes from a leader, counts for the broker's quota.
    bool leader_throttled() const { return leader_throttled_; }
    bool follower_throttled() const { return follower_throttled_; }
    bool is_leader() const { return leader_ != nullptr; }
    bool offline() const { return offline_; }
    Offset high_watermark() const;
    /// Leads, and does not know yet how much was committed before its epoch (KIP-207).
    bool inherits_watermark() const;
    LeaderEpoch leader_epoch() const { return leader_epoch_; }
    /// Leads, and has led without a break since that epoch. The end of a reassignment raises the epoch, and may
    /// keep the leader.
    bool leads_since(LeaderEpoch epoch) const { return leader_ != nullptr && led_.first_epoch <= epoch; }
    const PartitionTraffic& traffic() const { return traffic_; }
    /// Committed records of the leader that this replica has yet to copy, as of its last fetch.
    int64_t follower_lag() const;
    /// Requests that wait for followers: writes with acks=all, and deletions.
    size_t parked_writes() const { return acks_.size() - free_acks_.size(); }
    size_t parked_deletions() const { return deletions_.size(); }

    void set_settings(std::shared_ptr<const TopicSettings> settings);
    /// The copy in another directory holds all that the log does, and takes its place.
    void switch_log(storage::Log& log, Uuid directory_id);
    /// New state from the metadata image; starts or stops leading.
    Status apply(const metadata::PartitionImage& image);
    /// Its directory failed: every waiter is answered, every later call refused.
    void go_offline();
    /// Deleted or no longer assigned here.
    void stop(ErrorCode error);

    /// The last leader names this broker as the leader of that epoch, and tells producers the same. Their batches
    /// wait for the image that says so, for a limited time.
    void expect_election(LeaderEpoch epoch);
    /// False: the device is behind, the window of message ids is being read, or an election is expected, and the
    /// part has to wait for when_its_turn(). May check its contents.
    bool takes_now(AppendRecords::Part& part);
    /// takes_now(), and produce_once() would do no more than produce().
    bool takes_plainly(AppendRecords::Part& part) {
        return !dedup_ && !schemas_ &&
               ((leader_ && queue_.empty() && log_->deferred_bytes() == 0) || !has_to_wait(part));
    }
    /// Calls `done` once, in the order of these calls: with None it is to produce_once() at once. `part` lives
    /// till then. `timeout` bounds only the wait for the window of message ids.
    void when_its_turn(const AppendRecords::Part& part, Duration timeout, MoveFunction<void(ErrorCode)> done);
    /// Appends the part's batch and fills in its outcome. `acks` is -1, 0 or 1.
    void produce(AppendRecords::Part& part, int16_t acks);
    /// The same without the records whose message ids are known, where the topic has dedup.header.
    void produce_once(AppendRecords::Part& part, int16_t acks);
    /// A coordinator's own records, built by this node, with the checks of acks=all.
    ProduceOutcome append_internal(Buffer batch, storage::VerificationGuard guard = {});
    /// Ends the transaction of a producer; the checks of acks=all, epochs as the log knows them.
    ProduceOutcome append_marker(const MarkerAppend& marker);
    /// Called inside every call that moved the high watermark; it may only take a note.
    void set_high_watermark_listener(MoveFunction<void()> listener) {
        on_high_watermark_ = std::move(listener);
    }
    /// Calls `done` once, now or later: at the high watermark (acks -1) or, for other acks, at the
    /// write, and where flush.messages asks for it the sync, that covers `required`.
    void when_acked(Offset required, int16_t acks, Instant deadline,
                    MoveFunction<void(ErrorCode)> done);
    /// True when `produce` with these acks has to wait for `required`.
    bool must_wait(Offset required, int16_t acks) const;

    PartitionRead read(const PartitionFetch& fetch);
    /// For a reader that sends only a part, and reports that with count_bytes_out().
    PartitionRead read_uncounted(const PartitionFetch& fetch) { return read_records(fetch); }
    /// Loads what a read for a follower outside the ISR missed, and wakes the followers' fetches then. So the other
    /// partitions of that fetch do not wait for the device. False: the reader has to wait itself.
    bool load_for_follower(NodeId follower, const storage::MissingBytes& missing);
    /// Of records that a consumer got from the store.
    void count_bytes_out(size_t bytes) { traffic_.bytes_out += bytes; }
    /// A call of the log has failed, and the directory goes offline.
    void on_load_failed(const Status& status) { fail(status); }
    /// The device refused bytes that a read asked for. True: their segment is repaired, and reads fail until
    /// then. False: the directory is offline.
    bool on_read_failed(const Status& status);
    /// The in-sync follower that a consumer in this rack had better ask, reachable by `listener`;
    /// -1 when nobody is nearer than this leader.
    NodeId nearer_replica(const metadata::Image& image, std::string_view listener,
                          std::string_view rack, Offset fetch_offset) const;
    /// Consumers wait for the high watermark, followers for the log end.
    FetchWatchList& watches(bool of_follower = false) {
        return of_follower ? follower_watches_ : watches_;
    }
    /// What that list was told last, and what it would have been told since: bytes, or
    /// kWakeEveryFetch.
    WatchMark watch_mark(bool of_follower) const;
    int64_t told_since(const WatchMark& mark, bool of_follower) const;
    /// Whether a read at that offset finds nothing and changes nothing, until watches() are told. `replica`
    /// as in PartitionFetch.
    bool is_idle_for(NodeId replica, Offset fetch_offset) const;
    /// A hash of all that the answer to an idle reader depends on.
    uint64_t state_for_reader(NodeId replica) const;
    void on_still_fetching(Instant when, NodeId follower, Offset fetch_offset) {
        if (leader_) leader_->on_still_fetching(when, follower, fetch_offset);
    }
    /// Offset that bounds what this fetch may see.
    Offset upper_bound(const PartitionFetch& fetch) const;

    /// ListOffsets for one timestamp or special number (api/KAFKA.md D.1). `may_wait`: for the device.
    OffsetLookup list_offset(int64_t timestamp, int32_t current_leader_epoch, NodeId replica,
                             bool read_committed, bool may_wait);
    OffsetLookup offset_for_leader_epoch(int32_t leader_epoch, int32_t current_leader_epoch);
    // --- DeleteRecords (partition_delete.cc)
    DeletionOutcome delete_records(int64_t offset);
    /// Raises the log start over records that later ones replace, once those are synced.
    void prune(Offset start);
    /// Calls `done` once, now or later: when no live replica's log starts below `required`, with
    /// the low watermark of then, or with an error.
    void when_deleted(Offset required, Instant deadline,
                      MoveFunction<void(ErrorCode, int64_t low_watermark)> done);
    /// Checks the leader epoch a client knows, and leadership where it is needed.
    ErrorCode check_epoch(int32_t current_leader_epoch, bool leader_needed) const;

    // --- replication (partition_follow.cc)
    /// The broker whose log is to be copied; nothing while this node leads or nobody does.
    std::optional<NodeId> followed_leader() const;
    replication::FetchPosition follow_position() const;
    /// What the leader answered to a fetch at `asked`; stale answers change nothing.
    FollowResult on_fetched(const replication::FetchPosition& asked, FetchedRecords fetched);
    /// The log's last batches are not in its file yet, or a follower has to sync them; follow_position() is
    /// before them.
    bool is_writing() const { return !offline_ && (log_->deferred_bytes() > 0 || order_.holds_fetch()); }
    /// Calls `done` once, when that is over, or the partition stops, or leads and has written; it may only take
    /// a note. REQUIRES: is_writing().
    void when_written(MoveFunction<void()> done);
    /// The position lies outside the leader's log, which spans these offsets.
    FollowResult reposition(Offset leader_start, Offset leader_end);
    /// See StartWitness.
    Offset inherited_start() const { return start_witness_.inherited(log_->log_start_offset()); }
    void on_witnessed_start(Offset start) { start_witness_.on_told(start); }
    /// Raises the log start over missing offsets that no replica gives. That explains nothing to a follower.
    Status skip_lost_start(Offset start);
    /// An operator has chosen the leader's log over this one. The replica is offline until it is replaced.
    void reject();
    bool is_rejected() const { return is_rejected_; }
    /// Discards the log, after FollowResult::Stale.
    FollowResult rebuild(Offset leader_start);
    void on_isr_decision(const replication::IsrProposal& proposal,
                         const replication::IsrDecision& decision);
    /// The metadata's word on a broker that may be one of the followers.
    void on_broker_changed(NodeId broker, bool eligible);
    /// The metadata has this broker as fenced.
    void on_fenced() { compacted_copy_.on_fenced(); }
    const replication::Leader* leader() const { return leader_.get(); }

    /// Retention, flush by time, producer expiry; called by broker/log_maintenance.
    void delete_old_segments();
    void flush_if_due();
    /// From the table's writer, or from the leader; see captured_offsets.h.
    void set_captured(const wire::CapturedOffset& captured);

    // --- tiered storage (partition_tier.cc; see tier_requests.h)
    bool is_tiered() const { return settings_->log->tiered; }
    /// Nothing while it is unknown. Its `last` is kNoOffset if nothing is uploaded.
    std::optional<TieredEnd> tiered_end() const;
    bool set_tiered_end(const TieredEnd& end);
    void confirm_stored(uint64_t generation, Offset end);
    /// Elected with a log that may be shorter than the store. It leads at the first apply() after end_store_wait().
    bool awaits_store() const;
    void end_store_wait();
    /// begin_at() for a log that awaits the store. Its own records are set aside.
    ErrorCode continue_at(storage::LogBeginning beginning);
    /// Those of this producer snapshot, whatever the size of the ISR.
    void abort_transactions_of(ByteView snapshot);
    /// With `missing` set afterwards, the state is incomplete.
    Result<ReplicaState> inspect(storage::MissingBytes* missing);
    ErrorCode open_segment(OpenSegments::Part& part, storage::MissingBytes* missing);
    ErrorCode raise_log_start(LeaderEpoch epoch, Offset offset);
    /// For a follower whose records all lie below its leader's local log. It can then upload those that the store has lost.
    void offer_all_to_store();
    /// begin_at() for a follower. It keeps its records if some are `unstored`, or nothing explains the leader's log start.
    ErrorCode skip_to(const storage::LogBeginning& beginning, Offset unstored);
    /// Discards the log. A leader leads again after apply().
    ErrorCode begin_at(const storage::LogBeginning& beginning);
    /// After the present event.
    void apply_local_retention();

    // --- a leader of a mirror topic (mirror/partition_mirror.cc)
    /// Whole batches with their offsets and this leader's epoch. It may take only the first ones.
    /// REQUIRES: not is_writing().
    Status append_mirrored(const Buffer& batches);
    /// Raises the log start as far as the high watermark and a table allow. True: it is at `start`.
    bool follow_source_start(Offset start);
    /// Records below it may be uploaded, or in a table.
    Offset kept_end() const;

  private:
    friend class PartitionTier;
    struct PendingDeletion {
        Offset required;
        Instant deadline;
        MoveFunction<void(ErrorCode, int64_t)> done;
    };
    using OrderEvent = void (replication::WriteOrder::*)(const replication::LogProgress&, replication::WriteOutput&);

    Status become_leader(const metadata::PartitionImage& image);
    Status lead_next_epoch(const metadata::PartitionImage& image);
    void begin_epoch();
    void call_absent_followers();
    Status become_follower(const metadata::PartitionImage& image);
    FollowResult on_divergence(const FetchedRecords& fetched, replication::EpochEndPoint told);
    /// The leader may have compacted the offsets below `compacted_to`.
    FollowResult cut_to(Offset offset, const char* why, Offset compacted_to = kNoOffset);
    FollowResult start_anew_at(Offset offset, storage::RemovalReason reason, const char* why, bool continues_log = false);
    storage::Removal removal(storage::RemovalReason reason, bool truncates = false);
    /// Why the records below the leader's log start go. The partition may be offline afterwards.
    storage::RemovalReason judge_leader_start(Offset start, Offset leader_end);
    ErrorCode restart_at(const storage::LogBeginning& beginning, storage::RemovalReason reason);
    FollowResult append_fetched(const FetchedRecords& fetched, bool defers);
    bool may_miss_tombstones(ByteView batches);
    storage::SpaceUse copied_use() const;
    void follow_marks(const FetchedRecords& fetched);
    void follow_watermark();
    void follow_start();
    void take_leader_start(Offset start);
    bool is_new_replica(const PartitionFetch& fetch) const;
    ErrorCode note_follower(const PartitionFetch& fetch);
    void watch_log();
    /// Something has changed that readers get with their next response, and do not wait for.
    void note_change();
    bool needs_check(const PartitionFetch& fetch) const;
    void store_log_start();
    /// Whether the batches agree that an epoch ends there. If not, the log is repaired.
    bool confirms_epoch_end(Offset end);
    Offset low_watermark();
    void settle_deletions();
    void arm_timer(Instant wake_at);
    void append(storage::AppendInput input, ProduceOutcome& outcome);
    void append_of_client(AppendRecords::Part& part, int16_t acks);
    PartitionRead read_records(const PartitionFetch& fetch);
    void refuse_for_space(ProduceOutcome& outcome);
    bool overtakes_first(ProducerId producer, int32_t sequence) const;
    void carry_out(replication::LeaderOutput& output);
    void read_below_local(const PartitionFetch& fetch, PartitionRead& result);
    // partition_tier.cc
    void update_tier();
    void on_tier_change();
    void note_completeness(const metadata::PartitionImage& image);
    bool must_ask_store(LeaderEpoch epoch) const;
    DeletionOutcome raise_start(int64_t offset);
    // mirror/partition_mirror.cc
    void refuse_mirrored(ProduceOutcome& outcome) const;
    std::optional<Offset> pending_cut() const;
    Status cut_mirrored(Offset offset);
    // partition_schemas.cc
    void update_schemas();
    void apply_schema_verdict(AppendRecords::Part& part);

    // partition_dedup.cc
    void update_dedup();
    bool reads_window() const;
    void end_late_turns();
    // partition_write.cc
    bool has_to_wait(AppendRecords::Part& part);
    bool would_wait(const Buffer& batch) const;
    void give_turns();
    void end_election_wait();
    replication::LogProgress log_progress() const;
    void tell_order(OrderEvent event);
    void on_appended();
    void on_written();
    void on_no_space();
    void carry_out(replication::WriteOutput& out);
    void write_deferred();
    void begin_sync();
    void publish(const replication::WriteOutput& out);

    void fail(const Status& status);
    void apply_retention(size_t loads);
    void hold_uncaptured();
    std::optional<storage::EpochEnd> divergence(const PartitionFetch& fetch, PartitionRead& result);

    PartitionHost& host_;
    TopicPartition name_;
    Uuid topic_id_;
    Uuid directory_id_;
    storage::Log* log_;
    std::shared_ptr<const TopicSettings> settings_;
    std::unique_ptr<replication::Leader> leader_;
    Leadership led_;
    LeaderEpoch leader_epoch_{-1};
    int32_t partition_epoch_ = -1;
    NodeId leader_id_ = kNoNode;       // of leader_epoch_, as the metadata says
    bool offline_ = false;
    bool is_mirrored_ = false;         // settings_->is_mirrored, for the produce path
    bool leader_throttled_ = false;
    bool follower_throttled_ = false;
    bool is_pruning_ = false;
    bool is_rejected_ = false;
    bool awaits_space_ = false;  // to truncate
    bool follows_in_sync_ = false;
    bool follows_unclean_election_ = false;
    bool retention_waits_ = false;     // for the device
    FollowerLoads follower_loads_;
    replication::WriteOrder order_;
    AppendQueue queue_;
    uint64_t bytes_told_ = 0;          // size of the log when watchers were last told
    FetchWatchList watches_;
    FetchWatchList follower_watches_;
    Offset follower_told_end_ = kNoOffset;  // log end when waiting followers were last told
    MoveFunction<void()> on_high_watermark_;
    replication::LeaderOutput output_;
    std::vector<MoveFunction<void(ErrorCode)>> acks_;  // an AckWaiterId is a place in it
    std::vector<replication::AckWaiterId> free_acks_;  // places of those answered
    std::vector<PendingDeletion> deletions_;
    std::unique_ptr<PartitionDedup> dedup_;    // while it leads a topic with dedup.header
    std::unique_ptr<PartitionSchemas> schemas_;  // while the topic validates schema ids
    std::shared_ptr<PartitionTier> tier_;      // of a tiered topic
    env::Timer timer_;
    PartitionTraffic traffic_;
    std::vector<NodeId> adding_;       // replicas that a reassignment makes
    Offset leader_mark_ = kNoOffset;   // the leader's high watermark, while this replica follows
    Offset leader_start_ = kNoOffset;  // and its log start
    StoredLogStart stored_start_;
    StartWitness start_witness_;
    wire::CapturedOffset captured_;
    replication::CompactedCopy compacted_copy_;
    replication::GapQuery gap_query_;
    Lifetime alive_;                   // with this log
};

}  // namespace millrace::broker
