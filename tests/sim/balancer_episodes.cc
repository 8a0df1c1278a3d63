// tests/sim/balancer_episodes.cc: what happens to a cluster in daily operation.
#include <algorithm>
#include <iterator>
#include <string_view>
#include <utility>

#include <fmt/format.h>
#include <fmt/ranges.h>

#include "sim/balancer_run.h"

namespace millrace::sim {

namespace {

constexpr int kEpisodeDrawsMax = 20;
constexpr size_t kOfflinePercentMax = 34;       // the default of balancer.max.offline.percent
constexpr Duration kFencedWithin = seconds(3);  // after a broker is back, by an earlier request
/// Shorter than a session, so that only the followers' reports can replace the leader.
constexpr Duration kHangTime = seconds(7);
constexpr Duration kReplacedWithin = seconds(3);
constexpr Duration kReplacedWithElection = milliseconds(6500);
constexpr uint64_t kDiskReserveBytes = 16U << 20;  // with less, a node may end on a full disk

}  // namespace

void BalancerRun::run_episode() {
    struct Episode {
        bool (BalancerRun::*run)();
        Covered counter;
        const char* name;
    };
    constexpr Episode kEpisodes[] = {
        {&BalancerRun::join, Covered::Join, "join"},
        {&BalancerRun::join, Covered::Join, "join"},
        {&BalancerRun::lose_broker, Covered::Loss, "loss"},
        {&BalancerRun::lose_broker, Covered::Loss, "loss"},
        {&BalancerRun::roll, Covered::Roll, "roll"},
        {&BalancerRun::outage, Covered::Outage, "outage"},
        {&BalancerRun::maintenance, Covered::Maintenance, "maintenance"},
        {&BalancerRun::pause_balancer, Covered::Pause, "pause"},
        {&BalancerRun::preempt, Covered::Preemption, "preemption"},
        {&BalancerRun::undo, Covered::Undo, "undo"},
        {&BalancerRun::undo, Covered::Undo, "undo"},
        {&BalancerRun::fault_in_plan, Covered::FaultInPlan, "fault-in-plan"},
        {&BalancerRun::fault_in_plan, Covered::FaultInPlan, "fault-in-plan"},
        {&BalancerRun::hang, Covered::Hang, "hang"},
        {&BalancerRun::busy, Covered::Busy, "busy"},
    };
    world_.run_for(world_.random_delay(orders_.delay));
    for (int i = 0; i < kEpisodeDrawsMax; ++i) {
        const char* wanted = std::exchange(next_episode_, nullptr);
        const auto is_wanted = [&](const Episode& e) { return std::string_view(e.name) == wanted; };
        const Episode& episode = wanted != nullptr ? *std::ranges::find_if(kEpisodes, is_wanted)
                                                   : kEpisodes[rng_.below(std::size(kEpisodes))];
        world_.say(std::string("episode: ") + episode.name);
        if (!(this->*episode.run)()) continue;
        world_.title += std::string(" ") + episode.name;
        return coverage_.add(episode.counter);
    }
}

BalancerRun::Brokers BalancerRun::shuffled(Brokers brokers) {
    for (size_t i = brokers.size(); i > 1; --i)
        std::swap(brokers[i - 1], brokers[rng_.below(i)]);
    return brokers;
}

int BalancerRun::plan_leader() {
    const metadata::ImagePtr image = watch_.newest_image();
    const auto* partition = image->topics.partition(placement::kPlansTopic, PartitionIndex(0));
    return partition != nullptr && partition->has_leader() ? partition->leader.value
                                                           : draw_broker();
}

void BalancerRun::create_skewed_topic() {
    Brokers active = shuffled(judge_.active());
    // The controller refuses a broker whose directories are all full.
    std::erase_if(active, [this](int32_t id) { return judge_.is_damaged(id); });
    if (active.size() < kReplicas) return;
    Brokers replicas = domains_.neighbours(rng_.below(Domains::kAxes), active.front(), active);
    for (const int32_t other : active) {
        if (std::ranges::count(replicas, other) == 0) replicas.push_back(other);
    }
    replicas.resize(kReplicas);
    admin_.assign = [replicas] { return replicas; };
    admin_.create_topic(false);
}

bool BalancerRun::provoke_plan() {
    if (!orders_.separates() || judge_.may_wait()) return false;
    if (!judge_.runs_plan()) create_skewed_topic();
    if (judge_.work_left(orders_.mode).empty() && !judge_.runs_plan()) return false;
    return poll(orders_.delay * 3, [this] { return judge_.runs_plan(); });
}

void BalancerRun::take_down(int node, bool controlled) {
    world_.say(fmt::format("operator: {} node {}", controlled ? "stops" : "kills", node));
    judge_.excuse(node, Instant::never());
    cluster_.absent.insert(node);
    Process& process = cluster_.node(node);
    if (controlled) {
        process.stop();
        wait_until("a controlled stop", [&] { return process.state() == Process::State::Down; });
    } else {
        if (judge_.runs_plan()) coverage_.add(Covered::KillInPlan);
        process.kill(Crash::Process);
    }
}

void BalancerRun::bring_back(const Brokers& nodes) {
    for (const int32_t node : nodes)
        start(node);
    wait_until_serving(nodes);
    for (const int32_t node : nodes)
        judge_.excuse(node, world_.now());
}

void BalancerRun::cut_off(int node, bool cut) {
    for (int other = 1; other <= cluster_.size(); ++other) {
        for (const auto& [from, to] : {std::pair{node, other}, std::pair{other, node}}) {
            if (cut && from != to) cluster_.links.cut(from, to);
            if (!cut) cluster_.links.mend(from, to);
        }
    }
}

bool BalancerRun::join() {
    if (spare_.empty()) return false;
    const Brokers joining = rng_.chance(1, 2) ? spare_ : Brokers{spare_.back()};
    spare_.resize(spare_.size() - joining.size());
    bring_back(joining);
    return true;
}

/// Only a loss that the balancer does not wait out, and that leaves min.insync.replicas.
bool BalancerRun::may_lose(int broker) const {
    const Brokers active = judge_.active();
    if (votes(broker) || active.size() <= kReplicas) return false;
    if ((lost_.size() + 1) * 100 > (active.size() + lost_.size()) * kOfflinePercentMax)
        return false;
    return std::ranges::none_of(lost_, [&](int32_t earlier) {
        for (size_t axis = 0; axis < Domains::kAxes; ++axis) {
            if (!domains_.neighbours(axis, earlier, {broker}).empty()) return true;
        }
        return judge_.has_replicas(earlier);
    });
}

void BalancerRun::lose(int broker) {
    // A machine that vanishes closes no connection.
    if (rng_.chance(1, 3)) cut_off(broker, true);
    take_down(broker, false);
    lost_.push_back(broker);
    wait_until("the lost broker is fenced",
               [&] { return std::ranges::count(judge_.active(), broker) == 0; });
}

bool BalancerRun::lose_broker() {
    const int broker = rng_.chance(1, 3) ? plan_leader() : draw_broker();
    if (!may_lose(broker)) return false;
    wait_until("the replicas are in sync", [this] { return judge_.activity().empty(); });
    lose(broker);
    return true;
}

/// BalancerWatch checks the time between any broker's restart and the next plan.
bool BalancerRun::roll() {
    if (rng_.chance(1, 3)) provoke_plan();
    Brokers nodes = shuffled(judge_.active());
    if (cluster_.size() > brokers_ && rng_.chance(1, 2)) nodes.push_back(cluster_.size());
    for (const int32_t node : nodes) {
        take_down(node, rng_.chance(2, 3));
        if (node == nodes.front()) create_skewed_topic();
        world_.run_for(world_.random_delay(milliseconds(1200)));
        bring_back({node});
        world_.run_for(world_.random_delay(seconds(1)));
    }
    return true;
}

/// A domain of several brokers is away, or more brokers than balancer.max.offline.percent.
bool BalancerRun::outage() {
    const Brokers active = shuffled(judge_.active());
    Brokers away = domains_.neighbours(rng_.below(Domains::kAxes), active.front(), active);
    if (away.size() < 2) {
        away = active;
        std::erase_if(away, [this](int32_t node) { return votes(node); });
        away.resize(std::min(away.size(), size_t{2}));
        if (away.size() * 100 <= (active.size() + lost_.size()) * kOfflinePercentMax) return false;
    }
    const auto has_replicas = [this](int32_t node) { return judge_.has_replicas(node); };
    if (away.size() < 2 || !std::ranges::all_of(away, has_replicas)) return false;
    if (judge_.runs_plan()) return false;  // it may empty one of them
    // A partition whose whole ISR is killed waits for all its replicas, and these never return.
    if (kind_ == Kind::Episodes && std::ranges::any_of(lost_, has_replicas)) return false;
    for (const int32_t node : away)
        take_down(node, false);
    wait_until("the brokers are fenced",
               [&] { return judge_.active().size() + away.size() <= active.size(); });
    world_.run_for(seconds(1));
    // A plan that was decided before the fencing may have emptied one of them.
    if (!judge_.runs_plan() && std::ranges::all_of(away, has_replicas))
        judge_.hold(fmt::format("brokers {} are away", fmt::join(away, ",")));
    world_.run_for(orders_.lost_after() * rng_.between(1, 3) + seconds(3));
    judge_.release();
    bring_back(away);
    return true;
}

/// There is work for the balancer: a new topic, and perhaps a broker that is down for long.
void BalancerRun::stay_idle(const std::string& why, int broker) {
    judge_.hold(why);
    create_skewed_topic();
    const bool stops = rng_.chance(1, 2);
    if (stops) take_down(broker, true);
    world_.run_for(std::max(orders_.delay, orders_.lost_after()) + seconds(3));
    if (stops) bring_back({broker});
    judge_.release();
}

bool BalancerRun::maintenance() {
    if (rng_.chance(1, 3)) provoke_plan();
    const int broker = draw_broker();
    set_config("maintenance.brokers", std::to_string(broker));
    stay_idle(fmt::format("broker {} is in maintenance", broker), broker);
    set_config("maintenance.brokers", std::nullopt);
    return true;
}

bool BalancerRun::pause_balancer() {
    if (rng_.chance(1, 2)) provoke_plan();
    set_config("balancer.paused", "true");
    stay_idle("the balancer is paused", draw_broker());
    set_config("balancer.paused", "false");
    return true;
}

plans::StoredPlan BalancerRun::draft_user_plan(std::vector<plans::PlannedMove> moves,
                                               int64_t throttle) {
    plans::StoredPlan plan = plans_.draft(std::move(moves), throttle);
    world_.say("operator: runs " + plan.id);
    plan_watch_.on_drafted(plan, *watch_.newest_image());
    plan_watch_.on_submitted(plan.id);
    judge_.on_user_moves(plan.moves);
    return plan;
}

plans::StoredPlan BalancerRun::run_user_plan(std::vector<plans::PlannedMove> moves,
                                             const std::string& undo_of) {
    plans_.create_topic(kReplicas);
    plans::StoredPlan plan = draft_user_plan(std::move(moves), rng_.chance(1, 2) ? 0 : 50'000);
    plan.undo_of = undo_of;
    const auto stored = [&] { return plans_.refresh() ? plans_.book().find(plan.id) : nullptr; };
    wait_until("storing a plan", [&] { return stored() != nullptr || plans_.store(plan); });
    plan = *plans_.book().find(plan.id);
    wait_until("submitting a plan", [&] { return plans_.submit(plan) == ErrorCode::None; });
    wait_until("the end of a user's plan", [&] {
        world_.run_for(milliseconds(200));
        const plans::StoredPlan* now = stored();
        return now != nullptr && now->phase != plans::PlanPhase::Running;
    });
    judge_.on_user_moves({});
    plan = *plans_.book().find(plan.id);
    world_.say("operator: the plan is " + std::string(phase_name(plan.phase)) + " " + plan.note);
    if (plan.phase != plans::PlanPhase::Done) {
        judge_.on_overruled();
        return plan;
    }
    plan_watch_.check_done(plan);
    coverage_.add(Covered::PlanDone);
    return plan;
}

void BalancerRun::cancel_own_plan() {
    const std::string id = judge_.own_plan();
    world_.say("operator: cancels " + id);
    judge_.on_overruled();
    // Its state follows its grant.
    poll(seconds(2), [&] { return plans_.refresh() && plans_.book().find(id) != nullptr; });
    if (!poll(seconds(1), [&] { return plans_.take_over(id, false); })) return;
    cancel_as_command(id);
}

void BalancerRun::cancel_as_command(const std::string& id) {
    plans_.begin_command(*plans_.book().find(id))
        .stop(plans::PlanPhase::Cancelled, "cancelled by the operator", false);
    wait_until("a cancel", [this] {
        plans_.step_command();
        return !plans_.has_command();
    });
    coverage_.add(Covered::PlanCancelled);
}

/// A user cancels the balancer's plan or starts another one, with or without asking it to stop.
bool BalancerRun::preempt() {
    const bool interrupts = provoke_plan();
    if (interrupts && rng_.chance(1, 3)) {
        cancel_own_plan();
        return true;
    }
    if (interrupts) world_.run_for(world_.random_delay(milliseconds(500)));
    if (interrupts && rng_.chance(1, 2)) {
        wait_until("the balancer yields", [this] {
            const auto response = plans_.call({plans::kPrepareCall, plans::empty_body()});
            if (!response || response->error != ErrorCode::None) return false;
            return plans::read_prepared(response->body).value().stopping.empty();
        });
    }
    const metadata::ImagePtr image = watch_.newest_image();
    std::vector<plans::PlannedMove> moves;
    for (const TopicModel* topic : model_.live_topics()) {
        const auto* partition = image->topics.partition(topic->id, PartitionIndex(0));
        if (partition->is_reassigning() || moves.size() == 2) continue;
        Brokers to = shuffled(judge_.active());
        to.resize(kReplicas);
        moves.push_back({{topic->name, 0}, broker_ids(partition->replicas), to, {}});
    }
    if (moves.empty()) return false;
    run_user_plan(std::move(moves), "");
    return true;
}

bool BalancerRun::undo() {
    if (!provoke_plan()) return false;
    const std::string id = judge_.own_plan();
    wait_until("the end of the balancer's plan",
               [&] { return judge_.own_plan() != id && plans_.refresh(); });
    if (plans_.book().find(id) == nullptr) return false;
    const plans::StoredPlan own = *plans_.book().find(id);
    if (own.phase != plans::PlanPhase::Done || own.reason.starts_with("repair")) return false;
    if (run_user_plan(reversed_moves(own), id).phase != plans::PlanPhase::Done) return false;
    judge_.on_undone(own);
    if (rng_.chance(1, 2)) {  // the next responsible broker must know of it too
        const int broker = plan_leader();
        take_down(broker, false);
        bring_back({broker});
    }
    return true;
}

/// It hits the broker that runs the plan, another broker or a controller.
bool BalancerRun::fault_in_plan() {
    if (!provoke_plan()) return false;
    world_.run_for(world_.random_delay(milliseconds(rng_.chance(1, 2) ? 150 : 1000)));
    const uint64_t victim = rng_.below(4);
    const int node = victim < 2 ? plan_leader() : victim == 2 ? draw_broker() : cluster_.size();
    const bool runner = judge_.runs_plan() && node == plan_leader();
    const Duration time = milliseconds(rng_.between(100, 3000));
    Process& process = cluster_.node(node);
    const uint64_t kind = rng_.below(6);
    if (kind == 0 && node <= brokers_ && may_lose(node)) {
        lose(node);
    } else if (kind < 3) {
        take_down(node, kind == 1);
        world_.run_for(time);
        bring_back({node});
    } else if (kind < 5) {
        world_.say(fmt::format("nemesis: node {} is {}", node, kind == 3 ? "paused" : "cut off"));
        judge_.excuse(node, world_.now() + time + kFencedWithin);
        if (kind == 3) process.pause(time);
        if (kind == 4) cut_off(node, true);
        world_.run_for(time);
        if (kind == 4) cut_off(node, false);
        world_.run_for(kFencedWithin);
        wait_until_serving({node});
    } else {
        support::SimDisk& disk = process.disk();
        if (disk.reserved_bytes(process.log_dirs().front()) < kDiskReserveBytes) return false;
        world_.say(fmt::format("nemesis: the disk of node {} is full", node));
        if (judge_.runs_plan()) coverage_.add(Covered::FullDiskInPlan);
        judge_.on_full_disk(node, world_.now() + time + kFencedWithin);
        disk.set_capacity_bytes(disk.used_bytes() + rng_.below(8) * support::SimDisk::kPageBytes);
        world_.run_for(time);
        disk.set_capacity_bytes(support::SimDisk::kEndless);
        return true;
    }
    if (runner && kind < 3) coverage_.add(Covered::PlanTakenOver);
    return true;
}

/// A leader is paused or cut off. Its partitions get other leaders long before its session ends.
bool BalancerRun::hang() {
    wait_until("the replicas are in sync", [this] { return judge_.activity().empty(); });
    world_.run_for(seconds(1));
    const int node = draw_broker();
    const auto led = [&] {
        const metadata::ImagePtr image = watch_.newest_image();
        for (const auto& [id, topic] : image->topics.by_id) {
            for (const auto& [index, partition] : topic->partitions) {
                if (partition->leader.value == node && partition->isr.size() > 1)
                    return topic->name;
            }
        }
        return std::string();
    };
    if (led().empty() || !judge_.activity().empty()) return false;
    const bool paused = rng_.chance(1, 2);
    world_.say(fmt::format("nemesis: leader {} is {}", node, paused ? "paused" : "cut off"));
    const Instant end = world_.now() + kHangTime;
    judge_.excuse(node, end + kFencedWithin);
    if (paused) cluster_.node(node).pause(kHangTime);
    if (!paused) cut_off(node, true);
    if (!poll(votes(node) ? kReplacedWithElection : kReplacedWithin,
              [&] { return led().empty(); })) {
        world_.fail(kExitLiveness, "F2",
                    fmt::format("broker {} hangs and still leads {}", node, led()));
    }
    if (paused) world_.run_for(end - world_.now());
    if (!paused) cut_off(node, false);
    world_.run_for(seconds(1));
    wait_until_serving({node});
    return true;
}

/// Short pauses, stuck fetchers and a cut between two brokers. Nobody may be fenced.
bool BalancerRun::busy() {
    for (int i = 0; i < 6; ++i) {
        const Brokers brokers = shuffled(judge_.active());
        Process& process = cluster_.node(brokers[0]);
        const uint64_t kind = rng_.below(3);
        const bool cuts = kind == 2 && !votes(brokers[0]) && !votes(brokers[1]);
        world_.say(fmt::format("nemesis: node {} is busy ({})", brokers[0], kind));
        if (kind == 1) process.hold_fetches(milliseconds(rng_.between(500, 3000)));
        if (kind != 1 && !cuts) process.pause(milliseconds(rng_.between(100, 700)));
        if (cuts) cluster_.links.cut(brokers[0], brokers[1]);
        world_.run_for(milliseconds(cuts ? 2500 : rng_.between(800, 1200)));
        if (cuts) cluster_.links.mend(brokers[0], brokers[1]);
    }
    return true;
}

}  // namespace millrace::sim
