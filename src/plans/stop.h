// src/plans/stop.h: cancels the reassignments and directory moves of some moves of a plan.
#pragma once

#include "millrace/plans/executor.h"
#include "plans/calls.h"
#include "plans/dir_watch.h"

namespace millrace::plans {

/// The view of each step needs the partitions of the moves and `min_isr`.
class Revert {
  public:
    Revert(std::vector<PlannedMove> moves, PlanOrigin origin, bool force);

    void widen(ViewScope& scope) const;
    /// True when it has ended.
    bool step(Instant now, const ClusterView& view, Output& out);
    void answered(Instant now, const Call& call);

    /// Whether the responses are for this object.
    bool has_asked() const { return has_asked_; }
    const Stopped& result() const { return result_; }
    /// The reassignments that were not cancelled.
    const std::set<TopicPartition>& continuing() const { return continuing_; }
    const std::optional<Refusal>& refusal() const { return refusal_; }
    /// The cluster did not list its reassignments, so none was cancelled.
    bool failed() const { return failed_; }

  private:
    enum class Stage : uint8_t { List, Cancel, Reorder, FindDirs, CancelDirs, Ended };

    void choose(const ClusterView& view);
    /// False while the view does not show how a cancellation without a response ended.
    bool resolve_unsure(Instant now, const ClusterView& view);
    void restore_order(const TopicPartition& partition, const std::vector<int32_t>& replicas);
    void take_list(Instant now, const ListMoves& call);
    void take_results(Instant now, const Reassign& call);
    void cancel_dirs(const ClusterView& view, Calls& calls);

    StoredPlan plan_;  // only its moves and origin
    std::map<TopicPartition, std::vector<int32_t>> original_;
    bool force_;
    Stage stage_ = Stage::List;
    std::map<TopicPartition, OngoingReassignment> ongoing_;
    std::set<TopicPartition> unsure_;
    std::optional<Instant> unsure_since_;
    Targets reorders_;
    DirWatch dirs_;
    Instant retry_at_;
    Stopped result_;
    std::set<TopicPartition> cancelled_;
    std::set<TopicPartition> continuing_;
    std::optional<Refusal> refusal_;
    bool failed_ = false;
    bool has_asked_ = false;
};

}  // namespace millrace::plans
