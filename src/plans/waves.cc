// src/plans/waves.cc: starts the moves of a plan wave by wave and follows each to its end.
#include "plans/waves.h"

#include <fmt/core.h>

#include <algorithm>
#include <utility>

#include "millrace/base/assert.h"
#include "millrace/base/error_code.h"
#include "plans/replica_lists.h"

namespace millrace::plans {
namespace {

/// A reassignment that is neither in progress nor complete for so long was ended by somebody else.
constexpr Duration kEndGrace = seconds(10);
/// The same for one that no view has shown in progress. The view may be old.
constexpr Duration kStartGrace = seconds(60);
/// An election or a new connection takes this long. It is no reason to open the next wave.
constexpr Duration kBriefObstacle = seconds(3);
constexpr Duration kWishEvery = seconds(3);
constexpr Duration kWishPatience = seconds(30);
/// Small moves are complete after a moment.
constexpr Duration kFirstPoll = milliseconds(100);
/// Each open move lengthens the time between two polls, so that large plans cost little.
constexpr Duration kPollPerMove = microseconds(50);
/// How long stalled moves hold up a pause, or a wave when they are too many.
constexpr Duration kCrowdedPatience = seconds(60);

constexpr const char* kRecreatedReason = "the topic was deleted and created again";
constexpr const char* kReassignedReason = "somebody else has reassigned the partition";
constexpr const char* kCancelledReason = "somebody else has cancelled the reassignment";

bool needs_election(const PlannedMove& move) {
    if (move.replaces) return true;
    if (move.from.empty()) return false;
    return move.from == move.to ? move.wanted_dirs().empty() : move.from.front() != move.to.front();
}

}  // namespace

/// What one step collects.
struct Waves::Pass {
    Instant now;
    Surroundings around;
    bool may_start;
    Output& out;
    Targets targets{};
    std::set<TopicPartition> elections{};
    std::map<PartitionReplica, std::string> dir_moves{};
    std::set<PartitionReplica> watched{};
    std::set<int32_t> urgent{};
    std::set<PartitionReplica> suspects{};
    std::vector<std::pair<TopicPartition, std::string>> set_aside{};  // stalled, with the reason
    Reasons skipped{};
    Reasons stalled{};
};

Waves::Waves(StoredPlan& plan) : plan_(plan), wave_count_(plan.waves()) {
    for (const PlannedMove& move : plan.moves) {
        if (move.to.empty() || !moves_.emplace(move.partition, &move).second) continue;
        if (move.wave >= plan.wave) unopened_[move.wave].push_back(&move);
    }
    // Only a resume tries these again.
    for (const auto& [partition, reason] : plan.skipped.named) {
        if (reason == kReassignedReason || reason == kCancelledReason) given_up_.insert(partition);
    }
}

void Waves::check_invariants() const {
    MILLRACE_ASSERT(open_.size() <= moves_.size(), "only moves of the plan are open");
    if (!is_verifying()) return;
    for (const auto& [partition, one] : open_) {
        MILLRACE_ASSERT(moves_.contains(partition) && one.move->partition == partition,
                        "only moves of the plan are open");
        MILLRACE_ASSERT(!given_up_.contains(partition), "a skipped move does not open again");
    }
    for (const auto& [partition, responded] : unconfirmed_)
        MILLRACE_ASSERT(moves_.contains(partition), "only moves of the plan are started");
}

Waves::Open& Waves::open(const PlannedMove& move) {
    const auto [at, added] = open_.try_emplace(move.partition);
    Open& one = at->second;
    if (!added) return one;
    one.move = &move;
    for (const auto& [broker, path] : move.wanted_dirs())
        one.wishes[broker].path = path;
    // An earlier driver has skipped it.
    if (plan_.skipped.named.erase(move.partition) > 0) --plan_.skipped.count;
    return one;
}

bool Waves::adopt(const ClusterView& view) {
    bool any = false;
    for (const auto& [partition, ongoing] : view.ongoing) {
        const auto found = moves_.find(partition);
        if (found == moves_.end() || given_up_.contains(partition)) continue;
        if (replicas_state(*found->second, view) != MoveState::Moving) continue;
        open(*found->second).started = true;
        any = true;
    }
    // A wave that has begun runs to its end, also in a plan that is Pausing.
    const auto first = unopened_.begin();
    if (first != unopened_.end() && std::ranges::any_of(first->second, [this](const auto* move) {
            return open_.contains(move->partition);
        })) {
        for (const PlannedMove* move : first->second) {
            if (!given_up_.contains(move->partition)) open(*move);
        }
        unopened_.erase(first);
    }
    check_invariants();
    return any;
}

void Waves::accept(const ClusterView& view) {
    for (const auto& [partition, move] : moves_) {
        if (replicas_state(*move, view) == MoveState::Drifted)
            accepted_[partition] = assignment_in(view, partition);
    }
}

void Waves::widen(ViewScope& scope) const {
    for (const auto& [partition, one] : open_)
        scope.partitions.insert(scope.partitions.end(), partition);
    scope.brokers.merge(dirs_.cordoned_brokers());
    reports_.widen(scope);
}

Waves::Outcome Waves::skip(const Open& one, const std::string& reason, Pass& pass) {
    const TopicPartition& partition = one.move->partition;
    given_up_.insert(partition);
    plan_.skipped.add(partition, reason);
    pass.skipped.add(partition, reason);
    if (one.started) abandoned_.push_back(*one.move);
    return Outcome::Closed;
}

Waves::Outcome Waves::wait_out(Open& one, const Obstacle& obstacle, Pass& pass) {
    if (!one.obstacle_since) one.obstacle_since = pass.now;
    const Duration waited = pass.now - *one.obstacle_since;
    if (waited >= obstacle.patience) {
        if (obstacle.broker >= 0) plan_.absent.insert(obstacle.broker);
        return skip(one, obstacle.reason, pass);
    }
    one.copy = {};
    if (waited >= kBriefObstacle) pass.stalled.add(one.move->partition, obstacle.reason);
    if (!one.started) one.admitted = false;
    return one.started && waited < kBriefObstacle ? Outcome::Working : Outcome::Waiting;
}

Waves::Outcome Waves::watch_copy(Open& one, Pass& pass) {
    const auto stall = one.copy.look(pass.now, *one.move, pass.around, transfers_, pass.suspects);
    const bool was_paced = std::exchange(one.paced, stall && stall->paced);
    if (!stall) return Outcome::Working;
    if (was_paced && !stall->paced) {
        one.copy = {};  // the silence so far was the throttle's
        return Outcome::Working;
    }
    // Drains and the balancer's goals have to wait for this plan.
    if (stall->lasting) return skip(one, stall->reason, pass);
    pass.stalled.add(one.move->partition, stall->reason);
    if (stall->paced) return Outcome::Working;
    pass.set_aside.emplace_back(one.move->partition, stall->reason);
    return Outcome::Waiting;
}

bool Waves::limit_stalled(size_t limit, Pass& pass) {
    auto& stalled = pass.set_aside;
    if (stalled.size() <= limit) return true;
    if (!crowded_since_) crowded_since_ = pass.now;
    if (pass.now - *crowded_since_ < kCrowdedPatience) return false;
    // Those that have copied the least lose the least.
    std::ranges::stable_sort(stalled, std::greater{},
                             [this](const auto& one) { return open_.at(one.first).copy.copied(); });
    for (; stalled.size() > limit; stalled.pop_back()) {
        const auto& [partition, reason] = stalled.back();
        skip(open_.at(partition), reason, pass);
        open_.erase(partition);
    }
    return false;
}

std::optional<Obstacle> Waves::advance_wishes(Open& one, Pass& pass, bool arrived) {
    const TopicPartition& partition = one.move->partition;
    std::optional<Obstacle> blocking;
    for (auto at = one.wishes.begin(); at != one.wishes.end();) {
        const int32_t broker = at->first;
        Wish& wish = at->second;
        const ReplicaDirs* dirs = dirs_.find(broker, partition);
        const bool copying = dirs != nullptr && dirs->future == wish.path;
        const bool placed = dirs != nullptr && dirs->current == wish.path && !dirs->future;
        if (placed && has(rebuilt_brokers(*one.move), broker) &&
            has(awaited_brokers(*one.move, pass.around.view), broker)) {
            // The new log is empty at first. The move lasts until the replica is in sync.
            add_watched(*one.move, pass.around.view, pass.watched);
            blocking = directory_obstacle(broker, wish.path, pass.around);
            ++at;
            continue;
        }
        if (placed || (wish.accepted && dirs_.is_hidden(broker))) {
            at = one.wishes.erase(at);
            continue;
        }
        std::optional<Obstacle> obstacle = directory_obstacle(broker, wish.path, pass.around);
        const bool idle = arrived && one.started && !copying && !obstacle;
        wish.idle_since = idle ? std::optional(wish.idle_since.value_or(pass.now)) : std::nullopt;
        if (wish.idle_since && pass.now - *wish.idle_since >= kWishPatience)
            wish.error = "the broker does not start the copy";
        if (!wish.error.empty()) {
            obstacle = Obstacle{fmt::format("broker {} cannot use log directory {}: {}", broker,
                                            wish.path, wish.error),
                                Duration{}};
        }
        if (obstacle && !one.move->keeps_brokers() && (arrived || !wish.error.empty())) {
            // The replica stays in the directory that its broker has chosen.
            pass.out.lines.push_back(fmt::format(
                "cannot set the log directory of replica {}-{}: {}", partition.to_string(), broker,
                wish.error.empty() ? obstacle->reason : wish.error));
            if (copying && dirs->current) pass.dir_moves[{broker, partition}] = *dirs->current;
            at = one.wishes.erase(at);
            continue;
        }
        ++at;
        pass.watched.insert({broker, partition});
        if (arrived) pass.urgent.insert(broker);
        if (obstacle && one.move->keeps_brokers()) blocking = obstacle;
        if (obstacle || copying || !one.started || !pass.may_start) continue;
        if (wish.asked && pass.now - *wish.asked < kWishEvery) continue;
        wish.asked = pass.now;
        pass.dir_moves[{broker, partition}] = wish.path;
    }
    return blocking;
}

bool Waves::is_changed(const PlannedMove& move, const ClusterView& view) const {
    const wire::ExpectedReplicas now = assignment_in(view, move.partition);
    const auto accepted = accepted_.find(move.partition);
    if (accepted != accepted_.end() && accepted->second == now) return false;
    if (view.ongoing.contains(move.partition)) return !move.replaces || now.replicas != move.from;
    if (move.keeps_brokers() && !move.replaces) return now.replicas != move.from;
    // A cancelled reassignment leaves another order, and so may one that this move has adopted.
    return !same_brokers(now.replicas, move.to) &&
           (move.replaces || !same_brokers(now.replicas, move.from));
}

/// The reassignment is not in progress and not complete.
Waves::Outcome Waves::start(Open& one, Pass& pass) {
    const PlannedMove& move = *one.move;
    const ClusterView& view = pass.around.view;
    if (is_changed(move, view)) {
        // The view of a command comes from two requests, which may show different moments.
        const bool at_once = plan_.origin == PlanOrigin::Balancer && !one.started;
        return wait_out(one, {kReassignedReason, at_once ? Duration{} : kSeenLimit}, pass);
    }
    if (one.outdated_since && !one.acknowledged && pass.now - *one.outdated_since >= kStartGrace)
        return skip(one, kReassignedReason, pass);
    const bool placed = same_brokers(view.replicas.at(move.partition), move.to);
    // An earlier driver has made the move, and somebody has chosen another order since.
    if (placed && plan_.origin == PlanOrigin::Balancer && !one.started && !move.keeps_brokers() &&
        !view.ongoing.contains(move.partition))
        return Outcome::Closed;
    if (one.acknowledged || (one.seen_moving && !placed)) {
        if (!one.idle_since) one.idle_since = pass.now;
        if (pass.now - *one.idle_since < (one.seen_moving ? kEndGrace : kStartGrace))
            return Outcome::Working;
        return skip(one, placed ? kReassignedReason : kCancelledReason, pass);
    }
    if (const auto obstacle = reassignment_obstacle(move, false, pass.around))
        return wait_out(one, *obstacle, pass);
    one.obstacle_since.reset();
    // A plan that is pausing admits no move, and waits for those that have started.
    if (!one.admitted && !one.started) return Outcome::Waiting;
    if (!pass.may_start || pass.now < one.retry_at) return Outcome::Working;
    if (!std::exchange(one.started, true) && !one.wishes.empty()) {
        // A broker that knows the directory in advance creates the replica there.
        advance_wishes(one, pass, false);
        pass.out.wake = pass.now;
        return Outcome::Working;
    }
    pass.targets[move.partition] = {move.to, assignment_in(view, move.partition)};
    unconfirmed_[move.partition] = false;
    return Outcome::Working;
}

/// The reassignment is in progress.
Waves::Outcome Waves::follow(Open& one, Pass& pass) {
    const PlannedMove& move = *one.move;
    one.started = one.seen_moving = true;
    one.idle_since.reset();
    one.outdated_since.reset();
    advance_wishes(one, pass, false);
    if (const auto obstacle = reassignment_obstacle(move, true, pass.around))
        return wait_out(one, *obstacle, pass);
    one.obstacle_since.reset();
    return watch_copy(one, pass);
}

/// The partition has its planned replicas. Directories and the election are left.
Waves::Outcome Waves::finish(Open& one, Pass& pass) {
    const PlannedMove& move = *one.move;
    arrived_.insert(move.partition);
    if (const auto obstacle = advance_wishes(one, pass, true))
        return wait_out(one, *obstacle, pass);
    one.obstacle_since.reset();
    if (one.wishes.empty() && !needs_election(move)) return Outcome::Closed;
    if (!one.started) {
        if (!one.admitted) return Outcome::Waiting;
        if (!pass.may_start) return Outcome::Working;
        one.started = true;
        advance_wishes(one, pass, true);
    }
    if (!one.wishes.empty()) {
        unconfirmed_[move.partition] = true;
        return watch_copy(one, pass);
    }
    if (pass.now >= one.retry_at) pass.elections.insert(move.partition);
    return Outcome::Working;
}

Waves::Outcome Waves::advance(Open& one, Pass& pass) {
    const MoveState state = replicas_state(*one.move, pass.around.view);
    if (is_recreated(*one.move, pass.around.view)) {
        one.started = false;  // nothing is left to cancel
        return skip(one, kRecreatedReason, pass);
    }
    if (state == MoveState::Gone) return Outcome::Closed;
    if (state == MoveState::Done) return finish(one, pass);
    if (state == MoveState::Moving || !one.admitted)
        add_watched(*one.move, pass.around.view, pass.watched);
    return state == MoveState::Moving ? follow(one, pass) : start(one, pass);
}

/// Moves whose obstacle has gone come before a new wave.
bool Waves::open_wave(const Pass& pass) {
    std::optional<int32_t> wave;
    const auto is_ready = [](const Open& one) { return !one.admitted && !one.obstacle_since; };
    for (const auto& [partition, one] : open_) {
        if (is_ready(one)) wave = std::min(one.move->wave, wave.value_or(one.move->wave));
    }
    if (wave) {
        for (auto& [partition, one] : open_) {
            if (is_ready(one) && one.move->wave == *wave) one.admitted = true;
        }
    } else if (!unopened_.empty()) {
        wave = unopened_.begin()->first;
        for (const PlannedMove* move : unopened_.begin()->second) {
            if (!given_up_.contains(move->partition)) open(*move);
        }
        unopened_.erase(unopened_.begin());
    }
    unstarted_wave_ = wave;
    if (wave) pass.out.wake = pass.now;
    return wave.has_value();
}

void Waves::report(Pass& pass) {
    if (pass.skipped.count > 0) pass.out.lines.push_back("skipped " + pass.skipped.text());
    Reasons news;
    for (const auto& [partition, reason] : pass.stalled.named) {
        const auto known = plan_.stalled.named.find(partition);
        if (known == plan_.stalled.named.end() || known->second != reason)
            news.add(partition, reason);
    }
    if (news.count > 0) pass.out.lines.push_back("no progress on " + news.text());
    plan_.stalled = std::move(pass.stalled);
    // The next driver starts with the first wave that has an open move.
    plan_.wave = unopened_.empty() ? wave_count_ : unopened_.begin()->first;
    for (const auto& [partition, one] : open_)
        plan_.wave = std::min(plan_.wave, one.move->wave);
}

Waves::Status Waves::step(Instant now, const ClusterView& view, bool may_start, Output& out) {
    std::erase_if(plan_.absent, [&](int32_t id) { return view.living.contains(id); });
    const bool pausing = plan_.phase != PlanPhase::Running;
    if (pausing && unstarted_wave_) {
        for (auto& [partition, one] : open_) {
            if (!one.started) one.admitted = false;
        }
    }
    Pass pass{now, {plan_, view, dirs_, reports_}, may_start, out};
    out.wake = std::min(out.wake, now + kPoll + kPollPerMove * std::ssize(open_));
    bool working = false;
    bool in_progress = false;
    for (auto at = open_.begin(); at != open_.end();) {
        Open& one = at->second;
        const Outcome outcome = advance(one, pass);
        if (one.started && one.move->wave == unstarted_wave_) unstarted_wave_.reset();
        working = working || outcome == Outcome::Working;
        in_progress = in_progress || (one.started && outcome != Outcome::Closed);
        at = outcome == Outcome::Closed ? open_.erase(at) : std::next(at);
    }
    MILLRACE_ASSERT(may_start || pass.targets.empty(), "a move starts only when it is allowed to");
    add_dir_moves(pass.dir_moves, out.calls);
    add_reassignments(pass.targets, out.calls);
    add_elections(pass.elections, out.calls);
    if (!pass.targets.empty()) out.wake = std::min(out.wake, now + kFirstPoll);
    if (!pass.elections.empty()) out.wake = now;
    dirs_.ask(now, pass.watched, pass.urgent, view, out.calls);
    reports_.ask(now, std::move(pass.suspects), dirs_, view, out.calls);
    const bool has_next = !unopened_.empty() || std::ranges::any_of(open_, [](const auto& one) {
        return !one.second.admitted && !one.second.obstacle_since;
    });
    if (working || !(pausing || has_next) || limit_stalled(pausing ? 0 : kStalledMovesMax, pass))
        crowded_since_.reset();
    working = working || crowded_since_.has_value();
    const bool opened = !working && !pausing && open_wave(pass);
    report(pass);
    check_invariants();
    if (opened) return Status::WaveOpened;
    const bool ended = !working && (pausing ? !in_progress : open_.empty());
    return ended ? Status::Ended : Status::Working;
}

void Waves::take_results(Instant now, const Reassign& call) {
    for (const auto& [partition, result] : results_of(call)) {
        const auto found = open_.find(partition);
        if (found == open_.end()) continue;
        if (is_transient(result.error_code)) {
            found->second.retry_at = now + kPoll;
            continue;
        }
        unconfirmed_[partition] = true;
        // A later view shows what has changed. It may be an earlier copy of this request.
        if (result.error_code == wire_error(ErrorCode::InvalidUpdateVersion) ||
            result.error_code == wire_error(ErrorCode::UnknownTopicId)) {
            found->second.retry_at = now + kPoll;
            if (!found->second.outdated_since) found->second.outdated_since = now;
            continue;
        }
        found->second.acknowledged = true;
        if (result.error_code == 0) continue;
        open_.erase(found);
        if (result.error_code == wire_error(ErrorCode::UnknownTopicOrPartition)) continue;
        if (!refusal_) refusal_ = result;
        if (++refusals_ > kRefusalsShown) continue;
        plan_.note += fmt::format("{}{}: {}", plan_.note.empty() ? "" : "; ", partition.to_string(),
                                  refusal_text(result));
    }
}

void Waves::take_results(const MoveDirs& call) {
    if (!call.response) return;
    for (const auto& topic : call.response->results) {
        for (const auto& result : topic.partitions) {
            const auto found = open_.find({topic.topic_name, result.partition_index});
            // Either the view or the broker learns of a re-created topic later.
            if (found == open_.end() || is_transient(result.error_code) ||
                result.error_code == wire_error(ErrorCode::UnknownTopicId))
                continue;
            const auto wish = found->second.wishes.find(call.broker);
            if (wish == found->second.wishes.end()) continue;
            // A broker without the replica remembers the directory.
            if (result.error_code == 0 ||
                result.error_code == wire_error(ErrorCode::ReplicaNotAvailable))
                wish->second.accepted = true;
            else
                wish->second.error = refusal_text({result.error_code, ""});
        }
    }
}

/// An election that is not needed, or not possible now, is no failure of the plan.
void Waves::take_results(Instant now, const Elect& call) {
    std::set<TopicPartition> again;
    const bool all_again = !call.response || is_transient(call.response->error_code);
    if (!all_again) {
        for (const auto& topic : call.response->replica_election_results) {
            for (const auto& result : topic.partition_result) {
                if (is_transient(result.error_code))
                    again.insert({topic.topic, result.partition_id});
            }
        }
    }
    for (const auto& topic : *call.request.topic_partitions) {
        for (const int32_t index : topic.partitions) {
            const auto found = open_.find({topic.topic, index});
            if (found == open_.end()) continue;
            if (all_again || again.contains(found->first))
                found->second.retry_at = now + kPoll;
            else
                open_.erase(found);
        }
    }
}

void Waves::answered(Instant now, const Call& call) {
    if (const auto* reassign = std::get_if<Reassign>(&call)) take_results(now, *reassign);
    if (const auto* moved = std::get_if<MoveDirs>(&call)) take_results(*moved);
    if (const auto* elect = std::get_if<Elect>(&call)) take_results(now, *elect);
    if (const auto* described = std::get_if<DescribeDirs>(&call)) dirs_.answered(now, *described);
    if (const auto* report = std::get_if<AskService>(&call)) reports_.answered(*report);
    check_invariants();
}

std::vector<PlannedMove> Waves::take_abandoned() { return std::exchange(abandoned_, {}); }

void Waves::confirm() {
    std::erase_if(unconfirmed_,
                  [this](const auto& one) { return one.second || !open_.contains(one.first); });
}

std::vector<PlannedMove> Waves::unconfirmed() const {
    std::vector<PlannedMove> moves;
    moves.reserve(unconfirmed_.size());
    for (const auto& [partition, responded] : unconfirmed_)
        moves.push_back(*moves_.at(partition));
    return moves;
}

int64_t Waves::count_missing(const ClusterView& view) {
    int64_t missing = 0;
    int64_t recreated = 0;
    for (const auto& [partition, move] : moves_) {
        const MoveState state = replicas_state(*move, view);
        const bool skipped = plan_.skipped.named.contains(partition);
        const bool given_up = skipped || given_up_.contains(partition);
        // The view does not show log directories.
        const bool misplaced = given_up && move->keeps_brokers() && !move->wanted_dirs().empty();
        // What happens to a partition after its move is no fault of the plan.
        const bool arrived =
            state == MoveState::Done || (arrived_.contains(partition) && !given_up);
        if (given_up && is_recreated(*move, view)) {
            ++recreated;
        } else if (state != MoveState::Gone && (!arrived || misplaced)) {
            ++missing;
        } else if (skipped) {
            plan_.skipped.named.erase(partition);
            --plan_.skipped.count;
        }
    }
    plan_.skipped.count = std::min(plan_.skipped.count, missing + recreated);
    if (plan_.skipped.count < std::ssize(plan_.skipped.named)) plan_.skipped = {};
    return missing;
}

}  // namespace millrace::plans
