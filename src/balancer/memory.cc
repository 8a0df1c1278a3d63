// src/balancer/memory.cc: learns from the stored plans, and forgets.
#include "millrace/balancer/memory.h"

#include <fmt/format.h>

#include <algorithm>
#include <iterator>

#include "balancer/hash.h"
#include "balancer/memory_limits.h"
#include "millrace/base/assert.h"
#include "millrace/placement/snapshot.h"
#include "millrace/plans/plan_grant.h"

namespace millrace::balancer {
namespace {

using Plans = std::map<std::string, plans::StoredPlan>;

constexpr int64_t kHourMs = 3'600'000;

/// Stored in Memory::seen_.
enum class PlanState : uint8_t { Running, UserPaused, UserCancelled, Done, Failed, Stopped };

PlanState plan_state_of(const plans::StoredPlan& plan) {
    const bool by_user = plan.by != plans::kBalancerName;
    switch (plan.phase) {
        case plans::PlanPhase::Running: return PlanState::Running;
        case plans::PlanPhase::Pausing: return by_user ? PlanState::UserPaused : PlanState::Running;
        case plans::PlanPhase::Paused:
            return by_user && !plan.incomplete ? PlanState::UserPaused : PlanState::Failed;
        case plans::PlanPhase::Cancelled:
            return by_user ? PlanState::UserCancelled : PlanState::Stopped;
        case plans::PlanPhase::Done: return PlanState::Done;
        case plans::PlanPhase::Failed: break;
    }
    return PlanState::Failed;
}

uint64_t partition_key(std::string_view topic, int32_t index) {
    return Hash().text(topic).number(index).value();
}

uint64_t partition_key(const plans::PlannedMove& move) {
    return partition_key(move.partition.topic, move.partition.partition);
}

uint32_t replicas_key(const std::vector<int32_t>& replicas) {
    Hash hash;
    for (const int32_t id : replicas)
        hash.number(id);
    return static_cast<uint32_t>(hash.value() ^ (hash.value() >> 32));
}

uint64_t members_key(const std::vector<Broker>& brokers) {
    std::set<int32_t> ids;
    for (const Broker& broker : brokers)
        ids.insert(broker.id);
    Hash hash;
    for (const int32_t id : ids)
        hash.number(id);
    return hash.value();
}

/// For a hold that keeps a result. It never equals members_key(), so an earlier release stops no
/// goal for it.
uint64_t open_members_key(const std::vector<Broker>& brokers) {
    std::vector<Broker> open;
    std::ranges::copy_if(brokers, std::back_inserter(open),
                         [](const Broker& b) { return !b.cordoned_on_purpose(); });
    return ~members_key(open);
}

int64_t capped_sum(int64_t a, int64_t b) {
    return std::min(a + std::clamp<int64_t>(b, 0, kStoredNumberMax), kStoredNumberMax);
}

int64_t bytes_of_plan(const plans::StoredPlan& plan) {
    int64_t bytes = 0;
    for (const plans::PlannedMove& move : plan.moves) {
        for (size_t n = std::max(move.adding().size(), move.wanted_dirs().size()); n > 0; --n)
            bytes = capped_sum(bytes, move.bytes);
    }
    return bytes;
}

/// Such a hold lasts for as long as the plan is paused.
bool is_paused_own(const Hold& hold) {
    return hold.cause == Hold::Cause::Paused && hold.goal != Goal::None;
}

}  // namespace

class Memory::Learner {
  public:
    Learner(Memory& memory, const Plans& plans, const std::vector<Broker>& brokers, WallMs now,
            const std::function<bool(int32_t)>& is_empty)
        : memory_(memory),
          plans_(plans),
          brokers_(brokers),
          is_empty_(is_empty),
          now_(std::clamp<int64_t>(now.value, 0, kStoredNumberMax)) {
        for (const Broker& broker : brokers) {
            up_[broker.id] = broker.up;
            if (broker.cordoned) cordoned_.insert(broker.id);
        }
    }

    bool run() {
        std::map<uint64_t, uint8_t> seen;
        auto at = plans_.begin();
        if (plans_.size() > kSeenMax) std::advance(at, plans_.size() - kSeenMax);
        for (; at != plans_.end(); ++at) {
            const plans::StoredPlan& plan = at->second;
            if (!plan.is_whole()) continue;
            const uint64_t key = Hash().text(plan.id).value();
            const PlanState state = plan_state_of(plan);
            seen[key] = static_cast<uint8_t>(state);
            const auto before = memory_.seen_.find(key);
            const bool is_new = before == memory_.seen_.end();
            if (is_new || before->second != seen[key]) take(plan, state, is_new);
        }
        changed_ = changed_ || seen != memory_.seen_;
        memory_.seen_ = std::move(seen);
        expire();
        trim();
        return changed_;
    }

  private:
    void take(const plans::StoredPlan& plan, PlanState state, bool is_new) {
        const int64_t at =
            is_new ? std::clamp<int64_t>(std::max(plan.created_ms, plan.beat_ms), 0, now_) : now_;
        std::erase_if(memory_.holds_, [&](const Hold& hold) {
            return hold.plan == stored_id(plan.id) && hold.cause == Hold::Cause::Paused;
        });
        if (plan.origin == plans::PlanOrigin::Balancer)
            take_own(plan, state, is_new, at);
        else
            take_users(plan, state, is_new, at);
    }

    void take_own(const plans::StoredPlan& plan, PlanState state, bool is_new, int64_t at) {
        const Goal goal = goal_of(plan.reason);
        Times& times = memory_.times_;
        if (goal == Goal::Disk) times.disk_ms = std::max(times.disk_ms, at);
        if (is_new && evens_out(goal)) {
            int64_t& copied = memory_.copied_[at / kHourMs];
            copied = capped_sum(copied, bytes_of_plan(plan));
        }
        if (state == PlanState::UserPaused) add_hold(plan, Hold::Cause::Paused, at);
        if (state == PlanState::UserCancelled) add_hold(plan, Hold::Cause::Cancelled, at);
        if (state == PlanState::Failed) {
            times.failure_ms = at;
            times.failures = capped_sum(times.failures, 1);
        }
        if (state != PlanState::Done) return;
        times.failures = 0;
        for (const plans::PlannedMove& move : plan.moves) {
            if (move.from != move.to)
                memory_.moved_[partition_key(move)] = {replicas_key(move.from), at};
        }
    }

    void take_users(const plans::StoredPlan& plan, PlanState state, bool is_new, int64_t at) {
        memory_.times_.user_ms = std::max(memory_.times_.user_ms, at);
        for (const plans::PlannedMove& move : plan.moves) {
            const auto moved = memory_.moved_.find(partition_key(move));
            if (moved == memory_.moved_.end()) continue;
            if (moved->second.from == replicas_key(move.to) && !is_drain(plan, move))
                moved->second.at_ms = std::max(moved->second.at_ms, at);
            else
                memory_.moved_.erase(moved);
        }
        if (state == PlanState::UserPaused) add_hold(plan, Hold::Cause::Paused, at);
        const auto undone = plans_.find(plan.undo_of);
        const bool objects =
            undone != plans_.end() && undone->second.origin == plans::PlanOrigin::Balancer;
        if (is_new && objects) add_hold(undone->second, Hold::Cause::Undone, at);
        if (state != PlanState::Done) return;
        const std::set<int32_t> filled = end_emptied(plan);
        if (!objects && plan.cordon.broker < 0 && !plan.reason.starts_with(kDrainReason))
            keep_result(plan, filled, at);
    }

    /// Returns the brokers that got a replica of a user topic. They no longer count as emptied.
    std::set<int32_t> end_emptied(const plans::StoredPlan& plan) {
        std::set<int32_t> filled;
        for (const plans::PlannedMove& move : plan.moves) {
            if (placement::is_internal_topic(move.partition.topic)) continue;
            const std::vector<int32_t> adding = move.adding();
            filled.insert(adding.begin(), adding.end());
        }
        for (Hold& hold : memory_.holds_)
            std::erase_if(hold.emptied, [&](int32_t id) { return filled.contains(id); });
        return filled;
    }

    void keep_result(const plans::StoredPlan& plan, const std::set<int32_t>& filled, int64_t at) {
        Hold hold;
        hold.plan = stored_id(plan.id);
        hold.cause = Hold::Cause::Placed;
        hold.since_ms = at;
        hold.members = open_members_key(brokers_);
        std::set<int32_t> left;
        for (const plans::PlannedMove& move : plan.moves) {
            if (is_drain(plan, move)) continue;
            if (hold.partitions.size() < kHeldPartitionsMax)
                hold.partitions.insert(partition_key(move));
            if (placement::is_internal_topic(move.partition.topic)) continue;
            const std::vector<int32_t> removing = move.removing();
            left.insert(removing.begin(), removing.end());
        }
        for (const int32_t id : left) {
            if (hold.emptied.size() < kSparedMax && !filled.contains(id) && is_empty_ &&
                is_empty_(id))
                hold.emptied.insert(id);
        }
        memory_.holds_.push_back(std::move(hold));
    }

    void expire_result(Hold& hold) {
        drop_if(hold.emptied,
                [this](int32_t id) { return !up_.contains(id) || cordoned_.contains(id); });
        const bool over =
            now_ - hold.since_ms >= kPartitionHoldMs || hold.members != open_members_key(brokers_);
        if (over) drop_if(hold.partitions, [](uint64_t) { return true; });
        hold.cause = hold.emptied.empty() ? Hold::Cause::Placed : Hold::Cause::Emptied;
    }

    /// A drain may put replicas back where they were. That is no objection to the earlier move.
    bool is_drain(const plans::StoredPlan& plan, const plans::PlannedMove& move) const {
        const std::vector<int32_t> removing = move.removing();
        return std::any_of(removing.begin(), removing.end(), [&](int32_t id) {
            return id == plan.cordon.broker || cordoned_.contains(id) || !is_up(id);
        });
    }

    void add_hold(const plans::StoredPlan& plan, Hold::Cause cause, int64_t at) {
        Hold hold;
        hold.plan = stored_id(plan.id);
        hold.cause = cause;
        if (plan.origin == plans::PlanOrigin::Balancer) hold.goal = goal_of(plan.reason);
        hold.since_ms = at;
        hold.members = members_key(brokers_);
        for (plans::PlannedMove move : plan.moves) {
            if (is_refill(plan.reason)) move.partition.topic += kHeldRefillSuffix;
            if (hold.partitions.size() < kHeldPartitionsMax)
                hold.partitions.insert(partition_key(move));
            if (hold.goal != Goal::Repair) continue;
            for (const int32_t id : move.removing()) {
                if (id >= 0 && !is_up(id) && hold.spared.size() < kSparedMax)
                    hold.spared.insert(id);
            }
        }
        // An undo replaces the cancellation of the same plan.
        std::erase_if(memory_.holds_, [&](const Hold& old) { return old.plan == hold.plan; });
        memory_.holds_.push_back(std::move(hold));
    }

    static std::string stored_id(const std::string& id) {
        std::string text = id.empty() ? "?" : id.substr(0, kPlanIdMax);
        std::replace_if(
            text.begin(), text.end(), [](char c) { return !is_word_char(c); }, '?');
        return text;
    }

    bool is_up(int32_t id) const {
        const auto found = up_.find(id);
        return found != up_.end() && found->second;
    }

    /// A time in the future, from another clock or forged, must not hold the balancer for ever.
    void clamp_time(int64_t& ms) {
        changed_ = changed_ || ms > now_;
        ms = std::min(ms, now_);
    }

    template <class Container, class Predicate>
    void drop_if(Container& container, const Predicate& predicate) {
        if (std::erase_if(container, predicate) > 0) changed_ = true;
    }

    void expire() {
        Times& times = memory_.times_;
        for (int64_t* ms : {&times.user_ms, &times.disk_ms, &times.failure_ms})
            clamp_time(*ms);
        for (Hold& hold : memory_.holds_) {
            clamp_time(hold.since_ms);
            if (hold.keeps_result()) expire_result(hold);
            const bool old = now_ - hold.since_ms >= kPartitionHoldMs;
            drop_if(hold.spared,
                    [&](int32_t id) { return is_up(id) || (old && !up_.contains(id)); });
        }
        drop_if(memory_.holds_, [this](const Hold& hold) {
            if (hold.keeps_result()) return hold.partitions.empty() && hold.emptied.empty();
            if (is_paused_own(hold)) return !plans_.contains(hold.plan);
            return hold.spared.empty() && now_ - hold.since_ms >= kPartitionHoldMs;
        });
        for (auto& [key, moved] : memory_.moved_)
            clamp_time(moved.at_ms);
        drop_if(memory_.moved_, [this](const auto& e) { return now_ - e.second.at_ms >= kDayMs; });
        const int64_t hour = now_ / kHourMs;
        drop_if(memory_.copied_, [hour](const auto& entry) {
            return entry.first > hour + 1 || entry.first < hour - kDayMs / kHourMs;
        });
    }

    /// Only what take() added can exceed a limit, so `changed_` is already set.
    void trim() {
        std::vector<Hold>& holds = memory_.holds_;
        // What a user placed gives way to the other holds.
        while (holds.size() > kHoldsMax) {
            const auto placed = std::ranges::find(holds, Hold::Cause::Placed, &Hold::cause);
            holds.erase(placed == holds.end() ? holds.begin() : placed);
        }
        size_t left = kHeldPartitionsMax;
        for (const bool results : {false, true}) {
            for (auto hold = holds.rbegin(); hold != holds.rend(); ++hold) {
                if (hold->keeps_result() != results) continue;
                while (hold->partitions.size() > left)
                    hold->partitions.erase(hold->partitions.begin());
                left -= hold->partitions.size();
            }
        }
        while (memory_.copied_.size() > kHoursMax)
            memory_.copied_.erase(memory_.copied_.begin());
        if (memory_.moved_.size() <= kMovedMax) return;
        std::vector<std::pair<int64_t, uint64_t>> by_age;
        by_age.reserve(memory_.moved_.size());
        for (const auto& [key, moved] : memory_.moved_)
            by_age.emplace_back(moved.at_ms, key);
        std::sort(by_age.begin(), by_age.end());
        for (size_t i = 0; i + kMovedMax < by_age.size(); ++i)
            memory_.moved_.erase(by_age[i].second);
    }

    Memory& memory_;
    const Plans& plans_;
    const std::vector<Broker>& brokers_;
    const std::function<bool(int32_t)>& is_empty_;
    const int64_t now_;
    std::map<int32_t, bool> up_;
    std::set<int32_t> cordoned_;
    bool changed_ = false;
};

std::string Hold::text() const {
    if (cause == Cause::Emptied) {
        return fmt::format(
            "a user's plan {} emptied {} {}; only a repair that has no other place puts replicas "
            "there",
            plan, emptied.size() == 1 ? "broker" : "brokers", fmt::join(emptied, ", "));
    }
    if (cause == Cause::Placed) {
        return fmt::format("a user's plan {} placed {} {}, which balancing leaves in place", plan,
                           partitions.size(), partitions.size() == 1 ? "partition" : "partitions");
    }
    const char* verb = "paused";
    if (cause == Cause::Cancelled) verb = "cancelled";
    if (cause == Cause::Undone) verb = "undone";
    return fmt::format("plan {} was {} by a user", plan, verb);
}

bool Memory::learn(const Plans& plans, const std::vector<Broker>& brokers, WallMs now,
                   const std::function<bool(int32_t)>& is_empty) {
    const bool changed = Learner(*this, plans, brokers, now, is_empty).run();
    check_invariants();
    return changed;
}

void Memory::check_invariants() const {
    MILLRACE_ASSERT(holds_.size() <= kHoldsMax && moved_.size() <= kMovedMax &&
                        seen_.size() <= kSeenMax && copied_.size() <= kHoursMax,
                    "the memory stays within the limits of its stored form");
    MILLRACE_VERIFY(decode(encode()) == *this, "the next responsible broker reads the same memory");
}

bool Memory::forget_holds() {
    const bool any = !holds_.empty() || !moved_.empty() || times_.failures > 0;
    holds_.clear();
    moved_.clear();
    times_.failures = 0;
    check_invariants();
    return any;
}

const Hold* Memory::holding(Goal goal, const std::vector<Broker>& brokers, WallMs now) const {
    if (holds_.empty() || goal == Goal::Repair) return nullptr;
    const uint64_t members = members_key(brokers);
    for (auto hold = holds_.rbegin(); hold != holds_.rend(); ++hold) {
        if (hold->keeps_result()) continue;
        if (!evens_out(goal) && hold->goal != goal && hold->goal != Goal::None) continue;
        if (is_paused_own(*hold)) return &*hold;
        if (hold->members == members && now.value - hold->since_ms < kGoalHoldMs) return &*hold;
    }
    return nullptr;
}

const Hold* Memory::sparing(int32_t broker) const {
    for (const Hold& hold : holds_) {
        if (hold.spared.contains(broker)) return &hold;
    }
    return nullptr;
}

const Hold* Memory::sparing(std::string_view topic, int32_t partition, WallMs now) const {
    for (const Hold& hold : holds_) {
        const bool lasts = is_paused_own(hold) || now.value - hold.since_ms < kGoalHoldMs;
        if (hold.goal == Goal::Repair && lasts &&
            hold.partitions.contains(partition_key(topic, partition)))
            return &hold;
    }
    return nullptr;
}

bool Memory::pins(std::string_view topic, const Partition& partition) const {
    if (holds_.empty() && moved_.empty()) return false;
    const uint64_t key = partition_key(topic, partition.index);
    for (const Hold& hold : holds_) {
        if (!hold.keeps_result() && hold.partitions.contains(key)) return true;
    }
    const auto moved = moved_.find(key);
    return moved != moved_.end() && moved->second.from == replicas_key(partition.replicas);
}

bool Memory::is_placed(std::string_view topic, int32_t partition) const {
    if (holds_.empty()) return false;
    const uint64_t key = partition_key(topic, partition);
    return std::ranges::any_of(holds_, [key](const Hold& hold) {
        return hold.keeps_result() && hold.partitions.contains(key);
    });
}

bool Memory::is_emptied(int32_t broker) const {
    return std::ranges::any_of(
        holds_, [broker](const Hold& hold) { return hold.emptied.contains(broker); });
}

int64_t Memory::bytes_today(WallMs now) const {
    int64_t bytes = 0;
    for (const auto& [hour, copied] : copied_) {
        if (hour >= (now.value - kDayMs) / kHourMs) bytes = capped_sum(bytes, copied);
    }
    return bytes;
}

}  // namespace millrace::balancer
