// src/broker/repair/log_repair.h: restores the damaged logs of one shard from other replicas.
//
// A log's steps, in this order: rewrite its suspects, patch its missing offsets, replay
// transactions, and replace doubted batches (storage/log_damage.h). One step runs at a time, and
// the logs take turns. Owner: broker/shard. It does nothing while no log is damaged.
#pragma once

#include <map>
#include <memory>
#include <set>

#include "broker/repair/absent_gaps.h"
#include "broker/repair/patch_search.h"
#include "broker/repair/unconfirmed_reports.h"
#include "millrace/base/lifetime.h"
#include "millrace/base/reply.h"
#include "millrace/broker/log_health.h"
#include "millrace/env/timer.h"
#include "millrace/storage/aside_reader.h"

namespace millrace::broker {

class ClusterClient;
class KeptChecks;
class LogScrubber;
class Partition;
class ReplicaComparer;
class ReplicaDigests;

/// The first ranges from `start` on, for a report.
std::vector<DamagedReplica::Range> shown_ranges(storage::OffsetRanges ranges, Offset start);

/// Abandons the reply if the node stops while it waits for the device.
template <class T>
struct OwedReply {
    explicit OwedReply(Reply<T> owed) : reply(std::move(owed)) {}
    ~OwedReply() { reply.abandon(); }
    Reply<T> reply;
};

class LogRepair {
  public:
    using Key = std::pair<Uuid, PartitionIndex>;

    explicit LogRepair(Shard& shard);
    ~LogRepair();
    LogRepair(const LogRepair&) = delete;
    LogRepair& operator=(const LogRepair&) = delete;

    void start();
    void stop();
    /// The log's damage has changed. It only takes a note.
    void on_damage(const Key& key);
    /// For a log that storage::awaits_comparison().
    void compare(const Key& key, bool is_copy_waiting);
    /// A follower has set committed records aside.
    void on_set_aside(bool truncates);
    /// See reject_replica().
    ErrorCode reject(const Key& key, int64_t leader);
    /// False unless they are all missing, or all wait for a copy.
    bool give_up(const Key& key, storage::OffsetRange range);
    /// Batches from a mirror's source, for offsets that no replica gives. They are used if those
    /// are still missing in this generation of the log.
    void offer(const Key& key, uint32_t generation, storage::Patch patch);

    UnconfirmedReports& unconfirmed() { return unconfirmed_; }
    /// Null unless this broker has that replica, and it is online.
    Partition* online(const Key& key);
    /// Replaces the partition's entry in health().
    void publish_unconfirmed(const Key& key, std::optional<UnconfirmedReplica> replica);
    /// For calls to other replicas.
    ClusterClient& client();
    /// Of the whole node, on the control shard.
    LogHealth& health() { return health_; }
    /// The same. Null before start() and after stop().
    ReplicaDigests* digests() { return digests_.get(); }
    storage::AsideReader& aside_reader() { return aside_reader_; }
    void start_kept_checks(const std::function<void()>& on_news);
    const std::vector<std::unique_ptr<KeptChecks>>& kept_checks() const { return kept_checks_; }

  private:
    /// A round asks the replicas once for each missing or doubted range.
    struct Round {
        Offset next{0};
        bool of_doubts = false;
        storage::OffsetRanges unavailable;
        std::set<NodeId> silent;
        PatchSearch::Holders holders;
        bool awaits_store = false;
        std::set<NodeId> mixed;  // see ReplicaBatches::is_mixed
    };
    struct Work {
        Round round;
        Round last;
        storage::OffsetRanges given_up;
        PatchSearch::Holders overruled;  // those that were reported at the last order
        AbsentGaps absent_gaps;
        Instant due{};
        /// From then on, a compacted log no longer waits for a replica that is not mixed.
        Instant accepts_mixed_at = Instant::never();
        /// Followers that cannot join the ISR before this log is copied again; since the last
        /// round.
        std::set<NodeId> held_back;
        int64_t failures = 0;  // in a row
        bool lacks_space = false;
        /// The device has refused to read the first suspect. It is read again from then on.
        Instant unreadable_until{};
        size_t checks = 0;
        size_t refusals = 0;
        std::optional<std::pair<uint32_t, storage::Patch>> offered;
    };
    struct Search {
        Key key;
        Uuid directory;
        uint32_t generation = 0;
        std::string topic;
        bool refuses_mixed = false;
        PatchSearch machine;
    };

    void take_notes();
    void publish(const Key& key, bool repaired = false);
    void schedule();
    void step(const Key& key);
    void drop_unreadable(const Key& key, Partition& partition);
    void search(const Key& key, Partition& partition);
    void find_held_back(const Key& key, Partition& partition);
    void ask();
    void on_searched(Search& search);
    void on_gap_absent(const Key& key, Partition& partition, const PatchSearch& search);
    Status accept_gaps(const Key& key, storage::Log& log, const storage::OffsetRanges& gaps,
                       bool has_witness);
    void close_gap(const Key& key, Partition& partition, const PatchSearch& search);
    void rewrite(const Key& key, Partition& partition, storage::Patch patch);
    void end_step(const Key& key, const Status& status);
    /// After each event. It reads only this object's own state, never a peer's answer or a log.
    void check_invariants() const;

    Shard& shard_;
    std::unique_ptr<ClusterClient> client_;      // made when it is first needed
    std::unique_ptr<ReplicaDigests> digests_;    // of the control shard
    std::unique_ptr<LogScrubber> scrubber_;      // the same
    std::unique_ptr<ReplicaComparer> comparer_;  // the same, made when it is first needed
    std::vector<std::unique_ptr<KeptChecks>> kept_checks_;
    storage::AsideReader aside_reader_;
    std::set<Key> noted_;
    UnconfirmedReports unconfirmed_;
    std::map<Key, Work> work_;
    std::optional<Search> search_;
    bool busy_ = false;
    bool stopped_ = false;
    env::Timer timer_;
    LogHealth health_;
    Lifetime alive_;
};

}  // namespace millrace::broker
