// include/millrace/replication/leader.h: the leader side of one partition as a pure machine.
//
// What it is: owner of the high watermark, the in-sync replicas and the produce requests that wait
//   for them (acks=all). It never sees bytes; it is told where the log ends, what followers asked
//   for, and what the controller decided.
// Owner: broker/partition, on the partition's shard; one per partition this node leads.
// Promises: the high watermark never moves back within an epoch and never passes the end of any
//   in-sync replica's log, nor of one that is about to join them; an acks=all waiter is released
//   without error only at or below it; at most one proposal of a new ISR is in flight.
// Requires: events in the order they happened; the caller carries out the output before the next.
// Sources: kafka.cluster.Partition (maybeIncrementLeaderHW, maybeExpandIsr, maybeShrinkIsr,
//   checkEnoughReplicasReachOffset), KIP-497 (AlterPartition), KIP-841 (eligible replicas),
//   KIP-966 (strict min ISR), KIP-679 (acks), broker/KAFKA.md 3.4, api/KAFKA.md B.4.
#pragma once

#include <cstdint>
#include <optional>
#include <vector>

#include "millrace/base/error_code.h"
#include "millrace/base/ids.h"
#include "millrace/base/time.h"
#include "millrace/replication/ack_waiters.h"

namespace millrace::replication {

struct AckDone {
    AckWaiterId waiter = 0;
    ErrorCode error = ErrorCode::None;
};

/// A replica as AlterPartition names it; epoch -1 where it was never told.
struct ReplicaWithEpoch {
    NodeId id;
    BrokerEpoch epoch{-1};
    friend bool operator==(const ReplicaWithEpoch&, const ReplicaWithEpoch&) = default;
};

/// What the controller is to make the ISR (AlterPartition).
struct IsrProposal {
    LeaderEpoch epoch;
    int32_t partition_epoch = 0;
    std::vector<ReplicaWithEpoch> isr;  // the leader's own epoch is the driver's to fill in
    friend bool operator==(const IsrProposal&, const IsrProposal&) = default;
};

/// The controller's answer for one partition.
struct IsrDecision {
    ErrorCode error = ErrorCode::None;
    LeaderEpoch epoch;
    int32_t partition_epoch = 0;
    std::vector<NodeId> isr;
};

/// A fetch of a follower, with what the metadata says of its sender.
struct FollowerFetch {
    NodeId id;
    Offset fetch_offset;        // it has everything below
    BrokerEpoch broker_epoch{-1};  // as it says itself; -1: it does not say
    bool eligible = true;       // unfenced, not stopping, and registered with that epoch
    Offset log_start = kNoOffset;  // of its own log
    Offset leader_log_start{0};
};

/// Carried out top to bottom by the driver, then cleared.
struct LeaderOutput {
    bool high_watermark_moved = false;
    std::vector<AckDone> acks;                // answers that became due
    std::optional<IsrProposal> propose;       // on_isr_decision answers it
    Instant wake_at = Instant::never();       // next deadline; on_tick then

    void clear() {
        high_watermark_moved = false;
        acks.clear();
        propose.reset();
        wake_at = Instant::never();
    }
};

struct LeaderStart {
    NodeId self;
    LeaderEpoch epoch;
    int32_t partition_epoch = 0;
    std::vector<NodeId> replicas;
    std::vector<NodeId> isr;
    int32_t min_insync_replicas = 1;
    Offset log_end;
    Offset high_watermark;
    Duration replica_lag_time_max = seconds(30);  // replica.lag.time.max.ms
    Instant now{};
    Offset unsynced_end{0};  // if above log_end: where the log ends, with records that are being synced
};

/// A follower as the leader sees it; for fetch-from-follower and for printing.
struct FollowerView {
    NodeId id;
    Offset log_end = kNoOffset;
    bool in_isr = false;
    Offset log_start = kNoOffset;  // as of its last fetch in this epoch
};

class Leader {
  public:
    explicit Leader(LeaderStart start);

    Offset high_watermark() const { return high_watermark_; }
    LeaderEpoch epoch() const { return epoch_; }
    int32_t partition_epoch() const { return partition_epoch_; }
    /// Where this epoch's own records begin; below it the watermark is still inherited.
    Offset epoch_start() const { return epoch_start_; }
    /// As the controller last decided.
    const std::vector<NodeId>& isr() const { return isr_; }
    bool has_followers() const { return !followers_.empty(); }
    std::vector<FollowerView> followers() const;
    /// A member of the ISR has not fetched in this epoch: acks=all waits for its first fetch.
    bool awaits_first_fetch() const;
    /// The high watermark waits for this follower outside the ISR, or will after its fetch at that offset.
    bool is_joining(Instant now, NodeId follower, Offset fetch_offset) const;

    /// The follower is in sync and has all of the log. Another fetch at that offset would only show that
    /// it is alive, which on_still_fetching() can say later.
    bool is_idle(NodeId follower, Offset fetch_offset) const;

    /// NOT_ENOUGH_REPLICAS when acks=all must be refused before the append.
    ErrorCode check_acks_all() const;
    /// The leader's own log reaches `log_end`, and may be committed up to there.
    void on_appended(Instant now, Offset log_end, LeaderOutput& output);
    /// Followers may copy up to `log_end`, but the leader has yet to sync it. on_appended follows.
    void on_offered(Instant now, Offset log_end, LeaderOutput& output);
    /// A follower was given what lies behind `fetch_offset`. An error is what it gets instead:
    /// UNKNOWN_LEADER_EPOCH when it is not (yet) a replica, NOT_LEADER_OR_FOLLOWER when it speaks
    /// for an earlier registration of its broker.
    ErrorCode on_follower_fetch(Instant now, const FollowerFetch& fetch, LeaderOutput& output);
    /// The follower was idle at `fetch_offset`, and went on fetching until `when`.
    void on_still_fetching(Instant when, NodeId follower, Offset fetch_offset);
    /// What the metadata says of a follower changed.
    void on_eligibility(Instant now, NodeId follower, bool eligible, LeaderOutput& output);
    /// Parks until the high watermark reaches `required` or `deadline` passes. Answers at once
    /// in `output` when it already has.
    void park_ack(AckWaiterId waiter, Offset required, Instant deadline, Instant now,
                  LeaderOutput& output);
    /// The controller published new replicas, ISR or configuration in the same leader epoch.
    void on_partition_change(Instant now, int32_t partition_epoch, std::vector<NodeId> replicas,
                             std::vector<NodeId> isr, LeaderOutput& output);
    /// The same with the next leader epoch, whose records begin at `epoch_start`. Nobody else has led
    /// meanwhile, so requests go on waiting. Every follower has to fetch in the new epoch.
    void on_next_epoch(Instant now, Offset epoch_start, int32_t partition_epoch, std::vector<NodeId> replicas,
                       std::vector<NodeId> isr, LeaderOutput& output);
    /// The answer to `proposal`; ignored when newer metadata has settled that one meanwhile, for
    /// the one in flight now is another and still counts.
    void on_isr_decision(Instant now, const IsrProposal& proposal, const IsrDecision& decision,
                         LeaderOutput& output);
    void set_min_insync_replicas(int32_t count) { min_insync_replicas_ = count; }
    void on_tick(Instant now, LeaderOutput& output);
    /// Leadership or the log is lost: every waiter is answered with `error`.
    void on_resign(ErrorCode error, LeaderOutput& output);

    const AckWaiters& waiters() const { return waiters_; }

    bool in_isr(NodeId node) const;

  private:
    struct Follower {
        NodeId id;
        Offset log_end = kNoOffset;
        Offset log_start = kNoOffset;
        BrokerEpoch broker_epoch{-1};
        bool eligible = false;
        bool lacks_deletion = false;  // its log starts below the leader's
        std::optional<Instant> last_caught_up;   // nothing: not in this epoch
        Instant last_fetch{};
        Duration fetch_interval{};               // between the last two
        Offset leader_end_at_last_fetch = kNoOffset;

        /// In the ISR it could be elected, and would serve records whose deletion was acknowledged.
        bool may_join() const { return eligible && !lacks_deletion; }
    };

    int32_t effective_min_isr() const;
    /// With a growing ISR in flight its new members count already; a shrinking one counts when it
    /// is decided.
    bool in_maximal_isr(NodeId node) const;
    bool caught_up(Instant now, const Follower& follower) const;
    void maybe_advance(Instant now, LeaderOutput& output);
    void maybe_expand(const Follower& follower, LeaderOutput& output);
    void maybe_shrink(Instant now, LeaderOutput& output);
    void propose(std::vector<NodeId> isr, LeaderOutput& output);
    void answer(ErrorCode error, LeaderOutput& output);
    bool has_follower_behind() const;
    void set_wake(Instant now, LeaderOutput& output);

    NodeId self_;
    LeaderEpoch epoch_;
    int32_t partition_epoch_;
    std::vector<NodeId> replicas_;
    std::vector<NodeId> isr_;
    std::vector<NodeId> proposed_isr_;  // in flight; empty: nothing is
    int32_t min_insync_replicas_;
    Offset log_end_;        // as followers see it
    Offset published_end_;  // the leader's own part in the high watermark
    Offset epoch_start_;
    Offset high_watermark_;
    Duration replica_lag_time_max_;
    Instant next_shrink_check_ = Instant::never();
    bool shrink_checks_pause_ = false;  // while every member of the ISR has all of the log
    Instant join_wait_ends_ = Instant::never();  // of followers outside the ISR that are waited for
    std::vector<Follower> followers_;   // every replica but self
    AckWaiters waiters_;
    std::vector<AckWaiterId> answered_;  // scratch
};

}  // namespace millrace::replication
