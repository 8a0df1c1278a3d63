// src/balancer/balancer.cc: goes through the goals in order; the first with moves makes the plan.
#include "millrace/balancer/balancer.h"

#include <fmt/core.h>

#include "balancer/averages.h"
#include "balancer/disk_faults.h"
#include "balancer/goals.h"
#include "balancer/waits.h"
#include "millrace/base/assert.h"

namespace millrace::balancer {
namespace {

constexpr int32_t kCopiesPerBrokerAndWave = 5;
constexpr size_t kLeadersPerWave = 200;
/// A broker that has just come up may not have reported its replicas, and copies at full speed.
constexpr Duration kRefillWatchTime = seconds(10);
constexpr Duration kRefillWatchEvery = seconds(1);

/// plans::split_waves counts only replicas that are new to a broker.
void assign_waves(Goal goal, std::vector<plans::PlannedMove>& moves) {
    plans::split_waves(moves, kCopiesPerBrokerAndWave);
    std::map<int32_t, int32_t> dir_moves;
    for (size_t i = 0; i < moves.size(); ++i) {
        if (goal == Goal::Leaders) moves[i].wave = static_cast<int32_t>(i / kLeadersPerWave);
        if (moves[i].from != moves[i].to) continue;
        for (const auto& [broker, dir] : moves[i].wanted_dirs())
            moves[i].wave = dir_moves[broker]++ / kCopiesPerBrokerAndWave;
    }
}

void check_decision(const Decision& decision, const Settings& settings) {
    const bool starts = decision.verdict == Verdict::Start;
    MILLRACE_ASSERT(decision.moves.empty() != (starts || decision.verdict == Verdict::Advice),
                    "exactly a plan and advice have moves");
    MILLRACE_ASSERT(decision.moves.size() <= kMovesMax, "the moves of a plan are limited");
    MILLRACE_ASSERT(!starts || !settings.paused, "a paused balancer starts no plan");
    MILLRACE_ASSERT(!decision.reason.empty(), "every decision has a reason");
    if (!is_verifying()) return;
    std::set<plans::TopicPartition> partitions;
    for (const plans::PlannedMove& move : decision.moves) {
        partitions.insert(move.partition);
        const std::set<int32_t> brokers(move.to.begin(), move.to.end());
        MILLRACE_ASSERT(!brokers.empty() && brokers.size() == move.to.size(),
                        "a partition gets replicas, on distinct brokers");
    }
    MILLRACE_ASSERT(partitions.size() == decision.moves.size(), "a partition moves once in a plan");
}

/// One decision. Each step returns true when it has set the verdict.
class Decider {
  public:
    Decider(const Input& input, Averages& averages, Fruitless& fruitless, DiskFaults& disks)
        : input_(input),
          settings_(input.settings),
          averages_(averages),
          fruitless_(fruitless),
          layout_(input),
          absent_(absent_brokers(layout_)),
          faults_(disks.update(input.now, layout_)) {
        averages.update(input.now, layout_);
        survey();
    }

    Decision run() {
        if (settings_.paused) {
            conclude(Verdict::Paused, Goal::None, "balancer.paused is true");
        } else if (!off() && !waits(Goal::None, wait_for_maintenance(input_)) &&
                   !repair_or_refill() && !yields() && !restore_separation() && !even_out()) {
            conclude_without_moves();
        }
        // The time until that repair matters more than the wait of a later goal.
        if (decision_.verdict == Verdict::Waiting && decision_.goal != Goal::Repair)
            waits(Goal::Repair, domain_wait_);
        return std::move(decision_);
    }

  private:
    bool advises() const { return settings_.mode == Mode::Advise; }

    void survey() {
        Findings& findings = decision_.findings;
        findings.brokers_down = std::ssize(absent_);
        findings.on_bad_disks = faults_.due.replicas + faults_.recent.replicas;
        for (const Part& part : layout_.parts) {
            const SetView set = layout_.set(part);
            if (part.healthy || std::all_of(set.begin(), set.end(),
                                            [this](size_t n) { return layout_.nodes[n].up; }))
                continue;
            ++findings.under_replicated;
        }
        for (const Node& node : layout_.nodes) {
            for (const Dir& dir : node.dirs) {
                if (!node.up || dir.space(settings_.high_water_percent) >= 0) continue;
                if (findings.full_dirs++ == 0) first_full_ = {node.id, dir.source->path};
            }
        }
        bytes_ = bytes_load(layout_);
        leaders_ = leader_load(layout_, unmeasured_);
        findings.replica_spread = replica_spread(layout_, &Node::replicas);
        findings.bytes_imbalance_percent = bytes_.imbalance_percent();
        findings.leader_imbalance_percent = leaders_.imbalance_percent();
    }

    bool conclude(Verdict verdict, Goal goal, std::string reason) {
        std::replace_if(
            reason.begin(), reason.end(), [](char c) { return c >= 0 && c < ' '; }, ' ');
        decision_.verdict = verdict;
        decision_.goal = goal;
        decision_.reason = std::move(reason);
        return true;
    }

    bool waits(Goal goal, const MaybeWait& wait) {
        if (!wait) return false;
        decision_.retry_after = wait->left;
        return conclude(Verdict::Waiting, goal, wait->reason);
    }

    /// Advice is shown at any time.
    bool waits_before(Goal goal) { return !advises() && waits(goal, wait_before(input_, goal)); }

    /// Makes the plan of the moves, if there are any.
    bool plans_moves(Goal goal, const std::string& why) {
        layout_.reset_steps();
        if (layout_.moves().empty()) return false;
        decision_.moves = goal == Goal::Repair ? by_urgency(layout_) : layout_.moves();
        decision_.bytes = layout_.bytes_copied();
        assign_waves(goal, decision_.moves);
        const int64_t count = std::ssize(decision_.moves);
        const std::string what = goal == Goal::Leaders
                                     ? "change " + count_text(count, "leader")
                                     : fmt::format("move {} ({})", count_text(count, "partition"),
                                                   size_text(decision_.bytes));
        const bool runs = !advises() || (goal == Goal::Repair && settings_.repairs());
        return conclude(runs ? Verdict::Start : Verdict::Advice, goal,
                        fmt::format("{}: {}; {}", goal_name(goal), why, what));
    }

    /// Notes work for which there is no move. Later goals go on, and the first note is reported.
    void stuck(Goal goal, std::string reason, std::optional<Duration> left = std::nullopt) {
        if (!stuck_) stuck_.emplace(goal, Wait{std::move(reason), left});
    }

    bool is_damaged() const { return !absent_.empty() || decision_.findings.on_bad_disks > 0; }

    bool off() {
        if (settings_.mode != Mode::Off || is_damaged()) return false;
        return conclude(Verdict::Off, Goal::None,
                        "balancer.mode is off, and no broker needs to be replaced");
    }

    /// A refill also starts while a repair waits.
    bool repair_or_refill() {
        const bool concluded = repair();
        return !decision_.moves.empty() || refill() || concluded;
    }

    bool refill() {
        const std::optional<RunningPlan>& running = input_.running;
        if (running && running->refills)
            decision_.stop_running = reason_to_end_refill(layout_, *running);
        if (settings_.mode < Mode::Repair || input_.user_is_active ||
            (running && !running->moves.empty()) || wait_before_refill(input_))
            return false;
        Refill found = find_refill(layout_, input_);
        if (found.moves.empty()) {
            if (input_.stability.stable_for(input_.now) < kRefillWatchTime &&
                (faults_.recent.replicas > 0 || std::ranges::any_of(layout_.nodes, &Node::unready)))
                due_in(kRefillWatchEvery);
            return false;
        }
        decision_.moves = std::move(found.moves);
        decision_.bytes = found.bytes;
        decision_.retry_after.reset();
        return conclude(
            Verdict::Start, Goal::Repair,
            fmt::format("{}: {} {} lacks {}; {} {}", goal_name(Goal::Repair), kDirectoryWords,
                        brokers_text(layout_, found.brokers), size_text(found.bytes), kRefillWords,
                        count_text(std::ssize(decision_.moves), "partition")));
    }

    void due_in(Duration left) {
        decision_.repair_due_in = std::min(left, decision_.repair_due_in.value_or(left));
    }

    /// The absent brokers, by what a repair does with them.
    struct Losses {
        Set registered;
        Set lost;          // of those
        Set unregistered;  // and to be replaced
        Duration longest;  // that a lost one has been down
        std::optional<Duration> shortest;
        MaybeWait returning;  // of the others: the wait that ends first
    };

    Losses find_losses() const {
        Losses losses;
        for (const size_t n : absent_) {
            const int32_t id = layout_.nodes[n].id;
            const bool registered = layout_.nodes[n].broker != nullptr;
            if (registered) losses.registered.push_back(n);
            MaybeWait wait =
                registered ? wait_for_return(input_, id) : wait_for_objection(input_, id);
            if (wait) {
                MaybeWait& first = losses.returning;
                if (!first || !first->left || (wait->left && wait->left < first->left))
                    first = std::move(wait);
            } else if (registered) {
                losses.lost.push_back(n);
                const Duration time = input_.stability.down_for(id, input_.now);
                losses.longest = std::max(losses.longest, time);
                losses.shortest = std::min(time, losses.shortest.value_or(time));
            } else {
                losses.unregistered.push_back(n);
            }
        }
        return losses;
    }

    /// They cannot return, so they do not wait with the other faults.
    bool replaces_only_unregistered(const Set& brokers) {
        if (brokers.empty()) return false;
        if (waits(Goal::Repair, wait_before_replacing_unregistered(input_))) return true;
        faults_.due = {};
        for (Part& part : layout_.parts)
            part.stranded.clear();
        return replaces_failed(brokers, "unregistered");
    }

    bool repair() {
        if (!is_damaged()) return false;
        auto [registered, lost, unregistered, down, shortest, returning] = find_losses();
        MaybeWait held = wait_for_outage(input_, layout_, registered);
        if (!held && returning && returning->left) due_in(*returning->left);
        if (!held && faults_.recent.replicas > 0)
            due_in(settings_.lost_after() - faults_.recent.longest);
        const FaultGroup& due = faults_.due;
        if (due.replicas > 0) shortest = std::min(due.shortest, shortest.value_or(due.shortest));
        if (!held && shortest)
            held = wait_before_repair(input_, *shortest, std::max(down, due.longest));
        if (held || !shortest) {
            if (replaces_only_unregistered(unregistered) || waits(Goal::Repair, held)) return true;
        } else {
            const std::string state = lost.empty() ? "unregistered" : "down for " + time_text(down);
            lost.insert(lost.end(), unregistered.begin(), unregistered.end());
            if (replaces_failed(lost, state)) return true;
        }
        // While a broker may be restarting, nothing else starts either.
        if (returning && returning->left) return waits(Goal::Repair, returning);
        if (returning) stuck(Goal::Repair, returning->reason);
        if (const FaultGroup& recent = faults_.recent; recent.replicas > 0) {
            const Wait wait = *wait_until(recent.longest, settings_.lost_after(),
                                          recent.text(layout_) + ", and may recover");
            stuck(Goal::Repair, wait.reason, wait.left);
        }
        return false;
    }

    bool replaces_failed(const Set& lost, const std::string& state) {
        for (const size_t n : lost) {
            Node& node = layout_.nodes[n];
            node.lost = true;
            node.given_up =
                node.broker == nullptr || time_to_give_up(input_, node.id) <= Duration{};
        }
        const Unrepaired left = replace_failed(layout_, input_);
        if (input_.running && !layout_.moves().empty() && !outdoes(layout_, *input_.running))
            return conclude(Verdict::Waiting, Goal::Repair, "the running plan repairs what it can");
        const auto causes = [&](const std::string& time) {
            std::string text = faults_.due.text(layout_);
            if (lost.empty()) return text;
            return fmt::format("{} {} lost{}{}{}", brokers_text(layout_, lost),
                               lost.size() == 1 ? "is" : "are", time, text.empty() ? "" : " and ",
                               text);
        };
        if (plans_moves(Goal::Repair, causes(" (" + state + ")"))) return true;
        if (left.resting) {
            stuck(Goal::Repair, causes("") + ", but " + left.resting->reason, left.resting->left);
        } else if (left.domain_kept_for) {
            domain_wait_ = wait_for_domain(causes("") + ", but " + unrepaired_text(left),
                                           *left.domain_kept_for);
            stuck(Goal::Repair, domain_wait_->reason, domain_wait_->left);
        } else if (left.no_place + left.no_leader > 0) {
            stuck(Goal::Repair, causes("") + ", but " + unrepaired_text(left));
        } else if (left.in_users_plan > 0) {
            stuck(Goal::Repair, causes("") + "; a user's plan moves the replicas");
        } else {
            stuck(Goal::Repair, causes("") + "; the reassignments in progress will free space");
        }
        return false;
    }

    /// Only a repair starts beside another plan.
    bool yields() {
        if (!input_.user_is_active && !input_.running) return false;
        if (stuck_) return waits(stuck_->first, stuck_->second);
        return conclude(
            Verdict::Waiting, Goal::None,
            input_.running ? "the balancer's plan is running" : "a user's plan is running");
    }

    std::string unrepaired_text(const Unrepaired& left) const {
        if (left.no_place > 0 && left.no_place == left.too_few_brokers) {
            return "too few brokers remain for " + count_text(left.no_place, "partition") +
                   "; add brokers";
        }
        if (left.no_place > 0) {
            return fmt::format(
                "no other broker can take a replica of {} {}",
                count_text(left.no_place, "partition"),
                layout_.lacked_space ? "within its disk space" : "and keep the replicas separated");
        }
        return "there is no leader to copy " + count_text(left.no_leader, "partition") + " from";
    }

    bool restore_separation() {
        if (settings_.mode == Mode::Off) return false;
        if (waits_before(Goal::Separation)) {
            decision_.goal = Goal::None;
            return true;
        }
        if (layout_.unlabelled) {
            stuck(Goal::Separation,
                  fmt::format("separation is not checked, because broker {} has no rack in the "
                              "format of the others",
                              *layout_.unlabelled));
            return false;
        }
        layout_.lacked_space = false;
        layout_.lacked_readiness.reset();
        const int64_t count = decision_.findings.not_separated = separate(layout_);
        if (count == 0) return false;
        const std::string why =
            "the replicas of " + count_text(count, "partition") + " are not in separate domains";
        if (plans_moves(Goal::Separation, why)) return true;
        note_unready(Goal::Separation, why);
        stuck(Goal::Separation,
              why + (layout_.lacked_space
                         ? ", and no suitable broker has disk space"
                         : ", but they are held or being reassigned, or have no safe move"));
        return false;
    }

    bool even_out() {
        if (settings_.mode != Mode::Continuous && !advises()) return false;
        if (settings_.max_bytes_per_day >= 0 && !advises()) {
            layout_.budget = std::max<int64_t>(
                0, settings_.max_bytes_per_day - input_.memory.bytes_today(input_.wall));
        }
        layout_.reserve_for_swings();
        if (relieve()) return true;
        if (waits_before(Goal::Leaders)) {
            decision_.goal = Goal::None;
            return true;
        }
        even_leaders(layout_);
        if (plans_moves(Goal::Leaders, deviation_text(leaders_, "leader traffic is"))) return true;

        layout_.lacked_space = false;
        const std::string counts = counts_text();
        even_replicas(layout_, fruitless_);
        if (plans_moves(Goal::Replicas, counts)) return true;
        note_limits(Goal::Replicas, counts);
        // Exchanges would use up the next day's budget before the counts are even.
        if (layout_.lacked_budget) return false;

        const std::string bytes = even_bytes(layout_).value_or(deviation_text(bytes_, "bytes are"));
        if (plans_moves(Goal::Bytes, bytes)) return true;
        note_limits(Goal::Bytes, bytes);
        return false;
    }

    bool relieve() {
        if (decision_.findings.full_dirs == 0) return false;
        if (waits_before(Goal::Disk)) return true;
        if (const MaybeWait wait = advises() ? std::nullopt : wait_for_deletion(input_)) {
            stuck(Goal::Disk, wait->reason, wait->left);
            return false;
        }
        std::string why = fmt::format("{} on broker {} is more than {}% full", first_full_.second,
                                      first_full_.first, settings_.high_water_percent);
        if (decision_.findings.full_dirs > 1)
            why += fmt::format(" (and {} more)", decision_.findings.full_dirs - 1);
        relieve_disks(layout_);
        if (plans_moves(Goal::Disk, why)) return true;
        note_limits(Goal::Disk, why);
        stuck(Goal::Disk, why + ", but none of its replicas can move");
        return false;
    }

    void note_unready(Goal goal, const std::string& why) {
        if (!layout_.lacked_readiness) return;
        const Node& node = layout_.nodes[*layout_.lacked_readiness];
        stuck(goal, fmt::format("{}, but broker {} has {}", why, node.id,
                                node.broker->reported
                                    ? count_text(node.lagging, "replica") + " out of sync"
                                    : "not reported its load"));
    }

    void note_limits(Goal goal, const std::string& why) {
        note_unready(goal, why);
        if (layout_.lacked_budget)
            stuck(goal, why + ", but a move would exceed balancer.max.bytes.per.day");
        else if (layout_.lacked_space)
            stuck(goal, why + ", but no suitable log directory has space");
    }

    std::string deviation_text(const Load& load, const char* subject) const {
        if (load.brokers.empty()) return "";
        const size_t n = load.furthest();
        return fmt::format("broker {}'s {} {}% {} the average", layout_.nodes[n].id, subject,
                           load.imbalance_percent(), load.of[n] > load.average ? "above" : "below");
    }

    std::string counts_text() const {
        if (layout_.targets.empty()) return "";
        const bool user = replica_spread(layout_, &Node::user_replicas) > 1;
        const auto count = [&](size_t n) {
            return user ? layout_.nodes[n].user_replicas : layout_.nodes[n].replicas;
        };
        const auto [low, high] =
            std::minmax_element(layout_.targets.begin(), layout_.targets.end(),
                                [&](size_t a, size_t b) { return count(a) < count(b); });
        return fmt::format("broker {} has {}{} and broker {} has {}", layout_.nodes[*low].id,
                           count_text(count(*low), "replica"), user ? " of user topics" : "",
                           layout_.nodes[*high].id, count(*high));
    }

    /// These may have moves as soon as they are in sync, so the cluster is not balanced yet.
    int64_t lagging_while_uneven() const {
        const Findings& findings = decision_.findings;
        if (findings.replica_spread <= 1 && replica_spread(layout_, &Node::user_replicas) <= 1 &&
            std::max(findings.bytes_imbalance_percent, findings.leader_imbalance_percent) <=
                settings_.imbalance_percent)
            return 0;
        return std::count_if(layout_.parts.begin(), layout_.parts.end(), [](const Part& part) {
            return !part.healthy && part.source->leader >= 0;
        });
    }

    /// What has to end before the cluster can be called balanced.
    MaybeWait unsettled() const {
        int64_t reassigning = 0;
        for (const Part& part : layout_.parts) {
            if (auto wait = wait_after_setback(input_, part, Goal::Separation)) return wait;
            reassigning += part.source->reassigning ? 1 : 0;
        }
        if (reassigning > 0)
            return Wait{"a reassignment of " + count_text(reassigning, "partition") + " is running",
                        {}};
        for (const Node& node : layout_.nodes) {
            if (node.up && !node.broker->reported)
                return Wait{fmt::format("broker {} has not reported its load", node.id), {}};
        }
        return std::nullopt;
    }

    void conclude_without_moves() {
        if (stuck_) {
            waits(stuck_->first, stuck_->second);
        } else if (const MaybeWait wait = unsettled()) {
            waits(Goal::None, wait);
        } else if (settings_.mode == Mode::Repair) {
            conclude(Verdict::Balanced, Goal::None,
                     "no broker is lost, and replicas are separated");
        } else if (unmeasured_ && averages_.warming_up()) {
            conclude(Verdict::Waiting, Goal::Leaders, "the traffic is still being measured");
        } else if (const int64_t lagging = lagging_while_uneven(); lagging > 0) {
            conclude(Verdict::Waiting, Goal::None,
                     count_text(lagging, "partition") + " with a replica out of sync cannot move");
        } else if (decision_.findings.replica_spread > 1) {
            const bool kept = std::any_of(layout_.parts.begin(), layout_.parts.end(),
                                          [](const Part& part) { return !part.evens(); });
            conclude(Verdict::Balanced, Goal::None,
                     fmt::format("{}; the domains{} allow no more even counts", counts_text(),
                                 kept ? " and the excluded, held or offline partitions" : ""));
        } else {
            conclude(Verdict::Balanced, Goal::None, "no move would make the cluster more even");
        }
    }

    const Input& input_;
    const Settings& settings_;
    const Averages& averages_;
    Fruitless& fruitless_;
    Layout layout_;
    const Set absent_;
    DiskFaults::Found faults_;
    Decision decision_;

    // Before any move.
    Load bytes_;
    Load leaders_;
    bool unmeasured_ = false;
    std::pair<int32_t, std::string> first_full_;

    std::optional<std::pair<Goal, Wait>> stuck_;
    MaybeWait domain_wait_;
};

}  // namespace

struct Balancer::State {
    Averages averages;
    Fruitless fruitless;
    DiskFaults disks;
};

Balancer::Balancer() : state_(std::make_unique<State>()) {}
Balancer::Balancer(Balancer&&) noexcept = default;
Balancer& Balancer::operator=(Balancer&&) noexcept = default;
Balancer::~Balancer() = default;

Decision Balancer::decide(const Input& input) {
    if (input.settings.mode == Mode::Off && !input.settings.repairs()) {
        Decision decision;
        decision.reason = "balancer.mode is off";
        return decision;
    }
    Decision decision = Decider(input, state_->averages, state_->fruitless, state_->disks).run();
    check_decision(decision, input.settings);
    return decision;
}

}  // namespace millrace::balancer
