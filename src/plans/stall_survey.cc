// src/plans/stall_survey.cc: finds the reassignments that make no progress, whoever began them.
#include "millrace/plans/stall_survey.h"

#include "plans/calls.h"
#include "plans/copy_watch.h"
#include "plans/replica_lists.h"

namespace millrace::plans {

struct StallSurvey::State {
    struct Watched {
        PlannedMove move;
        CopyWatch copy{kWatchTime};
    };
    /// False while nothing can be said about the move.
    bool judge(Instant now, Watched& one, const ClusterView& view,
               std::set<PartitionReplica>& suspects);

    std::vector<Watched> moves;
    StoredPlan no_plan;
    DirWatch dirs;
    ReplicaReports reports;
    Transfers transfers;
    Reasons stalled;
    bool described = false;
    bool ended = false;
};

bool StallSurvey::State::judge(Instant now, Watched& one, const ClusterView& view,
                               std::set<PartitionReplica>& suspects) {
    const Surroundings around{no_plan, view, dirs, reports};
    if (const auto obstacle = reassignment_obstacle(one.move, true, around)) {
        stalled.add(one.move.partition, obstacle->reason);
        return true;
    }
    const auto stall = one.copy.look(now, one.move, around, transfers, suspects);
    if (one.copy.has_advanced()) return true;
    if (stall && !stall->paced) stalled.add(one.move.partition, stall->reason);
    return stall.has_value();
}

StallSurvey::StallSurvey(const std::map<TopicPartition, OngoingReassignment>& ongoing)
    : state_(std::make_unique<State>()) {
    for (const auto& [partition, one] : ongoing) {
        PlannedMove& move = state_->moves.emplace_back().move;
        move.partition = partition;
        move.from = without(one.replicas, one.adding);
        move.to = without(one.replicas, one.removing);
    }
    state_->ended = ongoing.empty();
}

StallSurvey::~StallSurvey() = default;

ViewScope StallSurvey::scope() const {
    ViewScope scope;
    for (const State::Watched& one : state_->moves)
        scope.partitions.insert(one.move.partition);
    scope.brokers = state_->dirs.cordoned_brokers();
    state_->reports.widen(scope);
    return scope;
}

Output StallSurvey::step(Instant now, const ClusterView& view) {
    State& state = *state_;
    std::erase_if(state.moves, [&](const State::Watched& one) {
        return replicas_state(one.move, view) != MoveState::Moving;
    });
    std::set<PartitionReplica> watched;
    std::set<PartitionReplica> suspects;
    state.stalled = {};
    state.ended = true;
    for (State::Watched& one : state.moves) {
        add_watched(one.move, view, watched);
        if (!state.described || !state.judge(now, one, view, suspects)) state.ended = false;
    }
    Output out;
    out.wake = state.described && !state.ended ? now + kPoll : now;
    if (state.ended) return out;
    state.described = true;
    state.dirs.ask(now, watched, {}, view, out.calls);
    state.reports.ask(now, std::move(suspects), state.dirs, view, out.calls);
    return out;
}

void StallSurvey::answered(Instant now, const Calls& calls) {
    for (const Call& call : calls) {
        if (const auto* dirs = std::get_if<DescribeDirs>(&call)) state_->dirs.answered(now, *dirs);
        if (const auto* report = std::get_if<AskService>(&call)) state_->reports.answered(*report);
    }
}

bool StallSurvey::ended() const { return state_->ended; }
const Reasons& StallSurvey::stalled() const { return state_->stalled; }

}  // namespace millrace::plans
