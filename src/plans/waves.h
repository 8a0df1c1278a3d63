// src/plans/waves.h: starts the moves of a plan wave by wave and follows each to its end.
//
// The next wave opens when no move is working. A move with an obstacle is not working: it waits
// beside the later waves, and is skipped when its patience is over. A stalled move is not working
// either, and stays in progress beside the later waves. A move starts only on the topic and the
// replicas that it was planned for, and never again after somebody else has ended it.
#pragma once

#include "plans/calls.h"
#include "plans/copy_watch.h"

namespace millrace::plans {

class Waves {
  public:
    /// The stalled moves beside which another wave opens. All of them are named in the state.
    static constexpr size_t kStalledMovesMax = Reasons::kNamedMax;

    /// Keeps the plan's wave, skipped, stalled, absent and note up to date. The plan must outlive
    /// this object, and its moves must not change.
    explicit Waves(StoredPlan& plan);

    /// Follows the reassignments of the plan that are in progress, unless this object has skipped
    /// them. True if there are any. The view needs all partitions.
    bool adopt(const ClusterView& view);
    /// The moves expect the replicas that this view shows. It needs all partitions.
    void accept(const ClusterView& view);
    void widen(ViewScope& scope) const;
    bool has_open_moves() const { return !open_.empty(); }

    enum class Status : uint8_t { Working, WaveOpened, Ended };
    /// Starts moves only if `may_start`. A Pausing plan opens no wave.
    Status step(Instant now, const ClusterView& view, bool may_start, Output& out);
    void answered(Instant now, const Call& call);

    /// The skipped moves that may be in progress. The caller cancels them.
    std::vector<PlannedMove> take_abandoned();
    /// The plan was seen to be this driver's. Whoever takes it later sees what was acknowledged.
    void confirm();
    /// The moves that a driver who has taken the plan may not have seen.
    std::vector<PlannedMove> unconfirmed() const;

    /// Counts the moves that have not arrived, and removes the others from `skipped`. Those of a
    /// re-created topic stay there, but are not counted. The view needs all partitions.
    int64_t count_missing(const ClusterView& view);
    const std::optional<Refusal>& refusal() const { return refusal_; }

  private:
    /// A log directory that a replica has not reached.
    struct Wish {
        std::string path;
        std::optional<Instant> asked;
        std::optional<Instant> idle_since;
        bool accepted = false;
        std::string error;
    };
    struct Open {
        const PlannedMove* move = nullptr;
        bool admitted = true;  // it may start
        bool started = false;
        bool acknowledged = false;
        bool seen_moving = false;
        bool paced = false;  // at the last look
        Instant retry_at;
        std::optional<Instant> idle_since;
        std::optional<Instant> obstacle_since;
        /// Since when the controller has other replicas than the view shows.
        std::optional<Instant> outdated_since;
        std::map<int32_t, Wish> wishes;
        CopyWatch copy;
    };
    struct Pass;
    enum class Outcome : uint8_t { Working, Waiting, Closed };

    Open& open(const PlannedMove& move);
    bool open_wave(const Pass& pass);
    Outcome advance(Open& one, Pass& pass);
    bool is_changed(const PlannedMove& move, const ClusterView& view) const;
    Outcome start(Open& one, Pass& pass);
    Outcome follow(Open& one, Pass& pass);
    Outcome finish(Open& one, Pass& pass);
    /// Returns the obstacle of a move that exists only to change directories.
    std::optional<Obstacle> advance_wishes(Open& one, Pass& pass, bool arrived);
    Outcome watch_copy(Open& one, Pass& pass);
    Outcome wait_out(Open& one, const Obstacle& obstacle, Pass& pass);
    Outcome skip(const Open& one, const std::string& reason, Pass& pass);
    /// False while more than `limit` moves are stalled. After a time it skips the excess.
    bool limit_stalled(size_t limit, Pass& pass);
    void take_results(Instant now, const Reassign& call);
    void take_results(const MoveDirs& call);
    void take_results(Instant now, const Elect& call);
    void report(Pass& pass);
    void check_invariants() const;

    StoredPlan& plan_;
    std::map<TopicPartition, const PlannedMove*> moves_;
    std::map<int32_t, std::vector<const PlannedMove*>> unopened_;  // by wave
    int32_t wave_count_ = 0;
    std::map<TopicPartition, Open> open_;
    /// Opened last. A pause closes it again if none of its moves has started.
    std::optional<int32_t> unstarted_wave_;
    std::set<TopicPartition> given_up_;
    std::set<TopicPartition> arrived_;
    std::map<TopicPartition, wire::ExpectedReplicas> accepted_;
    std::optional<Instant> crowded_since_;
    std::vector<PlannedMove> abandoned_;
    std::map<TopicPartition, bool> unconfirmed_;  // true: the controller has responded
    size_t refusals_ = 0;
    std::optional<Refusal> refusal_;
    DirWatch dirs_;
    ReplicaReports reports_;
    Transfers transfers_;
};

}  // namespace millrace::plans
