// src/plans/stop.cc: cancels the reassignments and directory moves of some moves of a plan.
#include "plans/stop.h"

#include <fmt/core.h>

#include <limits>

#include "millrace/base/error_code.h"
#include "plans/replica_lists.h"

namespace millrace::plans {
namespace {

/// The controller does not go back to the reassignment that a repair has replaced. It only drops
/// the adding replicas, and Apache Kafka keeps those of the replaced reassignment.
bool must_finish_repair(const PlannedMove& move, const ClusterView& view) {
    const auto ongoing = view.ongoing.find(move.partition);
    if (!move.replaces || ongoing == view.ongoing.end()) return false;
    if (takes_over(move)) return true;  // it is for whoever began it to cancel it
    const auto& [replicas, adding, removing] = ongoing->second;
    const auto isr = view.isr.find(move.partition);
    return without(replicas, adding).size() != move.to.size() || isr == view.isr.end() ||
           without(isr->second, adding) != isr->second;
}

/// No original replica is in sync, so an adding one may have the only copy of committed records.
/// With unclean.leader.election.enable, a controller would drop it.
bool may_drop_last_copy(const TopicPartition& partition, const ClusterView& view) {
    const auto ongoing = view.ongoing.find(partition);
    const auto isr = view.isr.find(partition);
    return ongoing != view.ongoing.end() && isr != view.isr.end() &&
           !ongoing->second.adding.empty() && without(isr->second, ongoing->second.adding).empty();
}

}  // namespace

Stopped judge_stop(const StoredPlan& plan, const ClusterView& view, bool force) {
    std::map<std::string, int32_t> least = view.min_isr;
    // A plan of the balancer keeps as many in-sync replicas as the replication factor allows.
    if (plan.origin == PlanOrigin::Balancer) {
        for (const PlannedMove& move : plan.moves)
            least[move.partition.topic] = std::numeric_limits<int32_t>::max();
    }
    Stopped stopped;
    if (!force) stopped.bound = bound_to_go_on(plan.moves, view, least);
    const std::set<TopicPartition> bound(stopped.bound.begin(), stopped.bound.end());
    for (const PlannedMove& move : plan.moves) {
        if (state_of(move, view) != MoveState::Moving || bound.contains(move.partition)) continue;
        const bool goes_on =
            may_drop_last_copy(move.partition, view) ||
            (plan.origin == PlanOrigin::Balancer && must_finish_repair(move, view));
        (goes_on ? stopped.bound : stopped.back).push_back(move.partition);
    }
    return stopped;
}

Revert::Revert(std::vector<PlannedMove> moves, PlanOrigin origin, bool force) : force_(force) {
    plan_.moves = std::move(moves);
    plan_.origin = origin;
    for (const PlannedMove& move : plan_.moves)
        original_.emplace(move.partition, move.from);
    if (plan_.moves.empty()) stage_ = Stage::Ended;
}

void Revert::widen(ViewScope& scope) const {
    for (const PlannedMove& move : plan_.moves) {
        scope.partitions.insert(move.partition);
        scope.topics.insert(move.partition.topic);
    }
}

/// The controller's list is newer than the view.
void Revert::choose(const ClusterView& view) {
    ClusterView fresh;
    fresh.min_isr = view.min_isr;
    fresh.topic_ids = view.topic_ids;
    for (const auto& [partition, ongoing] : ongoing_) {
        fresh.replicas[partition] = ongoing.replicas;
        fresh.ongoing[partition] = ongoing;
        const auto isr = view.isr.find(partition);
        if (isr != view.isr.end()) fresh.isr[partition] = isr->second;
    }
    Stopped judged = judge_stop(plan_, fresh, force_);
    result_.bound = std::move(judged.bound);
    result_.back = std::move(judged.back);
    std::erase_if(result_.back, [this](const auto& one) { return continuing_.contains(one); });
}

/// A cancelled reassignment leaves the replicas in another order, with another preferred leader.
void Revert::restore_order(const TopicPartition& partition, const std::vector<int32_t>& replicas) {
    const std::vector<int32_t>& original = original_.at(partition);
    if (replicas != original && same_brokers(replicas, original))
        reorders_[partition] = {original, {replicas}};
}

bool Revert::resolve_unsure(Instant now, const ClusterView& view) {
    if (!unsure_since_) unsure_since_ = now;
    const bool stale = std::ranges::any_of(unsure_, [&](const TopicPartition& partition) {
        return view.ongoing.contains(partition) && !continuing_.contains(partition);
    });
    if (stale && now - *unsure_since_ < kSeenLimit) return false;
    for (const PlannedMove& move : plan_.moves) {
        const TopicPartition& partition = move.partition;
        if (!unsure_.contains(partition) || is_recreated(move, view)) continue;
        const auto replicas = view.replicas.find(partition);
        if (replicas == view.replicas.end() || view.ongoing.contains(partition) ||
            !same_brokers(replicas->second, original_.at(partition)))
            continue;
        cancelled_.insert(partition);
        restore_order(partition, replicas->second);
    }
    unsure_.clear();
    return true;
}

/// A request for the directory that has the replica cancels the move to another one.
void Revert::cancel_dirs(const ClusterView& view, Calls& calls) {
    std::map<PartitionReplica, std::string> paths;
    for (const PlannedMove& move : plan_.moves) {
        if (continuing_.contains(move.partition) || is_recreated(move, view)) continue;
        for (const auto& [broker, path] : move.wanted_dirs()) {
            const ReplicaDirs* dirs = dirs_.find(broker, move.partition);
            if (dirs == nullptr || !dirs->current || dirs->future != path) continue;
            paths[{broker, move.partition}] = *dirs->current;
            cancelled_.insert(move.partition);
        }
    }
    add_dir_moves(paths, calls);
}

bool Revert::step(Instant now, const ClusterView& view, Output& out) {
    has_asked_ = true;
    out.wake = std::max(now, retry_at_);
    if (now < retry_at_) return false;
    if (stage_ == Stage::List) {
        ListMoves call;
        call.request.timeout_ms = kControllerTimeoutMs;
        out.calls.emplace_back(std::move(call));
        return false;
    }
    if (stage_ == Stage::Cancel) {
        choose(view);
        Targets cancels;
        for (const TopicPartition& partition : result_.back) {
            const auto& [replicas, adding, removing] = ongoing_.at(partition);
            cancels[partition].expected = {replicas, adding, removing};
        }
        add_reassignments(cancels, out.calls);
        continuing_.insert(result_.bound.begin(), result_.bound.end());
        stage_ = Stage::Reorder;  // unless a response is missing
        if (!cancels.empty()) return false;
    }
    if (stage_ == Stage::Reorder) {
        if (!resolve_unsure(now, view)) {
            out.wake = now + kPoll;
            return false;
        }
        add_reassignments(reorders_, out.calls);
        if (!reorders_.empty()) return false;
        stage_ = Stage::FindDirs;
    }
    if (stage_ == Stage::FindDirs) {
        std::set<PartitionReplica> replicas;
        for (const PlannedMove& move : plan_.moves) {
            for (const auto& [broker, path] : move.wanted_dirs())
                replicas.insert({broker, move.partition});
        }
        dirs_.ask(now, replicas, {}, view, out.calls);
        stage_ = Stage::CancelDirs;
        if (!out.calls.empty()) return false;
    }
    if (stage_ == Stage::CancelDirs) {
        cancel_dirs(view, out.calls);
        stage_ = Stage::Ended;
        result_.back.assign(cancelled_.begin(), cancelled_.end());
    }
    return out.calls.empty();
}

void Revert::take_list(Instant now, const ListMoves& call) {
    if (!call.response || is_transient(call.response->error_code)) {
        retry_at_ = now + Executor::kRetry;
        return;
    }
    if (call.response->error_code != 0) {
        refusal_ = Refusal{call.response->error_code, call.response->error_message.value_or("")};
        failed_ = true;
        stage_ = Stage::Ended;
        return;
    }
    ongoing_.clear();
    for (const auto& topic : call.response->topics) {
        for (const auto& one : topic.partitions) {
            const TopicPartition partition{topic.name, one.partition_index};
            if (original_.contains(partition))
                ongoing_[partition] = {one.replicas, one.adding_replicas, one.removing_replicas};
        }
    }
    stage_ = Stage::Cancel;
}

void Revert::take_results(Instant now, const Reassign& call) {
    const bool cancels = !call.request.topics.front().partitions.front().replicas;
    for (const auto& [partition, result] : results_of(call)) {
        const auto error = static_cast<ErrorCode>(result.error_code);
        if (is_transient(result.error_code)) {
            retry_at_ = now + Executor::kRetry;
            if (!cancels) continue;
            unsure_.insert(partition);
            stage_ = Stage::List;
        } else if (!cancels) {
            reorders_.erase(partition);
        } else if (error == ErrorCode::None) {
            const OngoingReassignment& was = ongoing_.at(partition);
            unsure_.erase(partition);
            cancelled_.insert(partition);
            restore_order(partition, without(was.replicas, was.adding));
        } else if (error == ErrorCode::InvalidUpdateVersion) {
            retry_at_ = now + Executor::kRetry;  // it has ended, or is somebody else's by now
            stage_ = Stage::List;
        } else if (error != ErrorCode::NoReassignmentInProgress &&
                   error != ErrorCode::UnknownTopicId &&
                   error != ErrorCode::UnknownTopicOrPartition) {
            continuing_.insert(partition);
            if (!refusal_) refusal_ = result;
            if (continuing_.size() <= result_.bound.size() + kRefusalsShown) {
                result_.refused +=
                    fmt::format("; {}: {}", partition.to_string(), refusal_text(result));
            }
        }
    }
}

void Revert::answered(Instant now, const Call& call) {
    if (const auto* list = std::get_if<ListMoves>(&call)) take_list(now, *list);
    if (const auto* reassign = std::get_if<Reassign>(&call)) take_results(now, *reassign);
    if (const auto* described = std::get_if<DescribeDirs>(&call)) dirs_.answered(now, *described);
}

}  // namespace millrace::plans
