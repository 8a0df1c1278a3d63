// src/quorum/quorum_driver_impl.h: the driver behind quorum/quorum_driver.h.
#pragma once

#include <deque>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <vector>

#include "millrace/base/lifetime.h"
#include "millrace/env/clock.h"
#include "millrace/env/timer.h"
#include "millrace/env/timers.h"
#include "millrace/quorum/quorum_driver.h"
#include "quorum/history_files.h"
#include "quorum/mend_plan.h"
#include "quorum/quorum_log.h"
#include "quorum/quorum_wire.h"
#include "quorum/snapshot_verifier.h"

namespace millrace::quorum {

/// Read from the log and handed to listeners in one call at most.
inline constexpr size_t kDeliverBytesMax = 1024 * 1024;
/// KafkaMetadataLogCleaner: how often snapshots and log are looked at.
inline constexpr Duration kCleanInterval = seconds(60);
/// A problem with a peer is said again when it lasts this long.
inline constexpr Duration kProblemInterval = seconds(60);
inline constexpr size_t kProblemsMax = 64;
/// How long a stop waits for the others to hear that the leader goes.
inline constexpr Duration kFarewellTime = milliseconds(500);

class QuorumDriverImpl : public QuorumDriver {
  public:
    QuorumDriverImpl(env::Env& env, QuorumDriverConfig config);
    ~QuorumDriverImpl() override;
    Status load();

    void add_listener(QuorumListener* listener) override;
    void start() override;
    raft::ProposeResult propose(LeaderEpoch epoch, std::vector<Buffer> records) override;
    Offset next_offset() const override { return quorum_->next_offset(); }
    Result<std::unique_ptr<MetadataSnapshotSink>> begin_snapshot(Offset last_offset) override;
    void resign(LeaderEpoch epoch) override;
    void shutdown(MoveFunction<void(Status)> done) override;
    void refuse_waiting() override;
    QuorumStatus status() const override;
    const std::deque<QuorumElection>& elections() const override { return elections_; }
    Offset log_start_offset() const override;
    std::optional<env::PeerAddress> leader_address() const override;
    void vote(QuorumCaller who, wire::VoteRequest request,
              Reply<wire::VoteResponse> reply) override;
    void begin_epoch(QuorumCaller who, wire::BeginQuorumEpochRequest request,
                     Reply<wire::BeginQuorumEpochResponse> reply) override;
    void end_epoch(QuorumCaller who, wire::EndQuorumEpochRequest request,
                   Reply<wire::EndQuorumEpochResponse> reply) override;
    void fetch(QuorumCaller who, wire::FetchRequest request,
               Reply<wire::FetchResponse> reply) override;
    void fetch_snapshot(QuorumCaller who, wire::FetchSnapshotRequest request,
                        Reply<wire::FetchSnapshotResponse> reply) override;

    void add_voter(QuorumCaller who, wire::AddRaftVoterRequest request,
                   Reply<wire::AddRaftVoterResponse> reply) override;
    void remove_voter(QuorumCaller who, wire::RemoveRaftVoterRequest request,
                      Reply<wire::RemoveRaftVoterResponse> reply) override;
    void update_voter(QuorumCaller who, wire::UpdateRaftVoterRequest request,
                      Reply<wire::UpdateRaftVoterResponse> reply) override;
    std::optional<std::string> kraft_upgrade_problem() const override {
        return quorum_->kraft_upgrade_problem();
    }
    void upgrade_kraft_version() override;

    /// A sink finished: the snapshot is there.
    Status on_snapshot_finished(const raft::SnapshotId& id);
    /// Before start only.
    void set_scrub_interval(Duration interval) { scrub_interval_ = interval; }

  private:
    /// Runs one event of the machine and carries its output out; never inside another.
    template <class Event>
    void event(Event&& run);
    void carry_out(raft::QuorumOutput& out);
    Status change_log(raft::QuorumOutput& out);
    Status store_snapshot(const raft::SnapshotChunk& chunk);
    void note_voters(const raft::AppendBatch& batch);
    void check_same_voters(const raft::LeaderChange& change);
    Status check_former_voters() const;
    Status check_sole_voter() const;
    Status check_spared_state(const Status& unreadable) const;
    void report_loss();
    Status end_loss();
    void after_event();
    void begin_sync();
    void on_synced(uint64_t generation, Offset end, const Status& status);

    // quorum_peers.cc
    using Answer = MoveFunction<void(raft::PeerResponse)>;
    /// A request on its way, in the version that the peer speaks too.
    struct Outgoing {
        uint64_t correlation = 0;
        raft::PeerRequest request;
        int16_t version = 0;
    };
    void send(raft::PeerSend request);
    void transmit(const env::PeerAddress& to, Outgoing outgoing);
    void ask_versions(const env::PeerAddress& to);
    void on_versions(const env::PeerAddress& to, Result<Buffer> frame);
    void fail_later(Outgoing outgoing, Status why);
    void on_answer(const env::PeerAddress& to, const Outgoing& outgoing, Result<Buffer> frame);
    /// One line about what stands between this node and another, not one for each try.
    void note_problem(const std::string& who, const std::string& text);
    /// True when the request never reaches the quorum; then it is answered, and said why.
    template <class Response>
    bool refuse(const char* api, const QuorumCaller& who, ErrorCode error, const wire::UnknownTags& tags,
                Reply<Response>& reply);
    std::optional<env::PeerAddress> address_of(const raft::Endpoints& endpoints) const;
    void answer_ready();
    /// What the answer needs from the device; without a file: nothing.
    storage::MissingBytes missing_for(const raft::PeerResponse& response);
    /// `refusal`: what it is told when this node stops first.
    raft::RequestId park(raft::PeerResponse refusal, Answer answer);
    Result<BufferChain> records_for(const raft::FetchResponse& response);
    void close_now();
    void arm(Instant wake_at);
    void fail(Status cause);
    void note_commit();

    void schedule_delivery();
    void deliver();
    bool deliver_snapshot();
    bool deliver_batches();
    void note_election(const record::BatchView& batch, const std::vector<raft::ControlRecord>& records);
    void announce_roles();
    void check_snapshot_due();
    void clean();

    // quorum_history.cc
    Status check_refusal() const;
    /// Stops the node, and refuses its later starts.
    void refuse_to_run(const std::string& reason);
    Status open_history();
    void find_origin();
    const raft::History& history();
    void on_delivered(const raft::SnapshotId& end);
    /// Copies the log (log_copies.h), and warns.
    Status keep_copy(const std::string& who, const std::string& reason, std::optional<Offset> cut = {});
    /// Before `out` changes the log.
    Status keep_replaced(const raft::QuorumOutput& out);
    Status save_progress();
    void schedule_progress_sync();
    Status close_progress();
    /// Also logs that, or stops the node.
    bool is_foreign(const std::string& who, const raft::History& peer);
    Status check_history(const env::PeerAddress& from, const wire::UnknownTags& tags,
                         const Result<raft::PeerResponse>& response);
    std::optional<StoredBatch> last_shared_batch(const raft::FetchResponse& fetched);
    /// True: the response was taken. on_answer() gets it again later, or a failure in its place.
    bool compares_last_batch(const env::PeerAddress& from, const Outgoing& outgoing, const Result<Buffer>& frame,
                             const Result<raft::PeerResponse>& response);
    void tell_lost_voters();
    /// True: the response was taken, and release_votes() gives it to the quorum.
    bool holds_vote(const Outgoing& request, const Result<raft::PeerResponse>& response);
    void release_votes();
    /// No vote counts while another voter has committed records that this log lacks.
    void discount_vote(raft::PeerResponse& response) const;
    raft::EpochEndOffset log_end() const { return {log_->last_epoch(), log_->log_end_offset()}; }

    // quorum_damage.cc
    struct Scrub;
    /// The log cannot be read at `offset`: mends it, or stops the node.
    void on_read_failed(Offset offset, const Status& cause);
    Status close_damaged_segment();
    Status replan_after(const raft::Truncation& truncation);
    bool is_damaged(const raft::SnapshotId& id) const;
    void on_snapshot_checked(const raft::SnapshotId& id, const Status& status);
    /// True: the reply was taken, and returns to ready_ when its snapshot has been checked.
    bool defer_for_check(raft::PeerReply& reply);
    void answer_checked(const raft::SnapshotId& id, const Status& status);
    /// Reports damage in a leader's response. A damaged snapshot chunk becomes an error.
    void check_fetched(const std::string& peer, const raft::PeerRequest& request, raft::PeerResponse& response);
    void arm_scrub();
    void scrub();
    void on_scrubbed(const Scrub& pass);

    env::Env& env_;
    QuorumDriverConfig config_;
    std::unique_ptr<QuorumLog> log_;
    std::unique_ptr<raft::Quorum> quorum_;
    raft::QuorumStart start_;
    std::vector<QuorumListener*> listeners_;
    Lifetime alive_;

    raft::Participation participation_ = raft::Participation::Full;
    bool in_event_ = false;
    bool started_ = false;
    bool stopped_ = false;
    env::TimerId timer_ = env::kNoTimer;
    env::TimerId clean_timer_ = env::kNoTimer;

    bool sync_running_ = false;
    bool sync_again_ = false;
    uint64_t sync_generation_ = 0;           // a truncation makes running syncs say nothing
    std::optional<Offset> synced_in_event_;  // a sync that ended on the spot

    QuorumWireContext wire_;
    int32_t next_correlation_ = 1;
    raft::RequestId next_request_ = 1;
    struct Waiting {
        raft::PeerResponse refusal;
        Answer answer;
        bool loaded = false;  // what it reads was brought to memory
        bool checked = false;  // defer_for_check has seen it
    };
    /// First and last version of each API, as the peer said on its present connection.
    using Spoken = std::map<int16_t, std::pair<int16_t, int16_t>>;
    std::map<env::PeerAddress, Spoken> spoken_;
    std::map<env::PeerAddress, std::vector<Outgoing>> unasked_;  // until its versions are known
    struct Problem {
        std::string text;
        Instant said;
    };
    std::map<std::string, Problem> problems_;  // by peer, at most kProblemsMax
    std::map<raft::RequestId, Waiting> waiting_;  // requests of peers inside the machine
    std::deque<raft::PeerReply> ready_;           // to be sent when the event is over
    std::unique_ptr<storage::MetadataSnapshotWriter> partial_snapshot_;
    std::optional<raft::SnapshotId> fetched_snapshot_;  // complete; the quorum is yet to be told
    NodeId voted_for_ = kNoNode;  // in the present epoch
    std::string written_state_;   // quorum-state, as this process last wrote it
    QuorumChannel channel_;
    Offset timed_offset_ = kNoOffset;  // the proposal whose commit is awaited
    Instant timed_at_;
    Duration commit_time_;
    uint64_t farewells_ = 0;                            // EndQuorumEpoch requests unanswered
    MoveFunction<void(Status)> on_closed_;
    env::TimerId farewell_timer_ = env::kNoTimer;

    bool delivery_scheduled_ = false;
    std::optional<raft::SnapshotId> snapshot_to_load_;
    Offset delivered_{0};  // exclusive
    Offset committed_{0};  // exclusive
    std::deque<raft::RoleChange> role_changes_;
    NodeId former_leader_ = kNoNode;
    std::deque<QuorumElection> elections_;
    std::optional<LeaderEpoch> announced_epoch_;  // that listeners were told this node leads

    int64_t bytes_since_snapshot_ = 0;
    Instant last_snapshot_;

    /// What a snapshot needs to know of its last batch, which may be damaged or gone on disk.
    struct SnapshotPoint {
        raft::SnapshotId id;
        WallMs timestamp;
    };
    Result<SnapshotPoint> snapshot_point(Offset last_offset);
    std::optional<SnapshotPoint> last_delivered_;
    bool delivered_only_snapshot_ = false;  // listeners have had no on_commit since
    Offset leader_committed_ = kNoOffset;   // as of the last fetch, while that holds
    MendPlan mend_;
    uint64_t mends_ = 0;                               // times that damaged files were dropped
    std::vector<raft::SnapshotId> damaged_snapshots_;  // of the stored ones
    std::map<std::pair<Offset, LeaderEpoch>, std::vector<raft::PeerReply>> awaiting_check_;  // by snapshot
    SnapshotVerifier verifier_;                        // of the snapshot being fetched
    Duration scrub_interval_{};
    env::Timer scrub_timer_;

    StoredHistory past_;
    Offset uncopied_end_{0};  // of the records from before the start
    std::shared_ptr<env::File> unsynced_progress_;
    std::optional<Instant> progress_due_{Instant{}};  // of the next sync; nothing while one runs
    env::Timer progress_timer_;
    std::set<env::PeerAddress> foreign_;       // by their last responses; at most kProblemsMax
    std::map<env::PeerAddress, bool> untold_;  // lost voters; true while a request is in flight
    env::Timer notice_timer_;
    std::set<uint64_t> first_votes_;  // requests in flight, before this process has seen a commit
    std::map<uint64_t, raft::PeerResponse> held_votes_;
    env::Timer vote_timer_;
    struct Outrun {
        raft::EpochEndOffset log_end;  // of this node, when a voter said so
        Instant until;
    } outrun_;
    struct Matched {
        env::PeerAddress leader;  // it has had this node's last batch
        LeaderEpoch epoch;
        Instant until;
    } matched_;
};

template <class Event>
void QuorumDriverImpl::event(Event&& run) {
    if (stopped_) return;
    MILLRACE_ASSERT(!in_event_, "one event at a time");
    raft::QuorumOutput out;
    in_event_ = true;
    run(env_.clock.now(), out);
    carry_out(out);
    in_event_ = false;
    answer_ready();
    after_event();
}

}  // namespace millrace::quorum
