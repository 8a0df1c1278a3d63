// tests/unit/balancer/model_cluster.h: a cluster that carries out plans at once and checks each
// move.
#pragma once

#include <fmt/core.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <map>
#include <set>

#include "millrace/balancer/balancer.h"
#include "millrace/base/rng.h"
#include "millrace/placement/planner.h"
#include "millrace/plans/cluster_view.h"
#include "millrace/plans/plan_grant.h"

namespace millrace::balancer {

inline constexpr int64_t kMiB = int64_t{1} << 20;
using Ids = std::vector<int32_t>;

/// Broker 1 + fd + 3 * ud. With three replicas, no single one can move.
inline std::vector<std::string> grid_racks() {
    return {"FD0UD0", "FD1UD0", "FD2UD0", "FD0UD1", "FD1UD1",
            "FD2UD1", "FD0UD2", "FD1UD2", "FD2UD2"};
}
inline std::vector<Ids> grid_diagonals() { return {{1, 5, 9}, {2, 6, 7}, {3, 4, 8}}; }

inline bool lists(const Ids& ids, int32_t id) { return std::count(ids.begin(), ids.end(), id) > 0; }

class ModelCluster {
  public:
    static constexpr int64_t kMidnightMs = 20'000 * Memory::kDayMs;

    /// Brokers 1, 2, ... with these racks, in mode continuous.
    explicit ModelCluster(const std::vector<std::string>& racks) {
        input.settings.mode = Mode::Continuous;
        input.wall = WallMs{kMidnightMs};
        for (const std::string& rack : racks)
            add_broker(rack);
    }

    Input input;
    Settings& settings = input.settings;
    Balancer balancer;
    std::map<std::string, plans::StoredPlan> stored;
    std::vector<Decision> carried_out;

    Broker& add_broker(const std::string& rack) {
        Broker& added = input.cluster.brokers.emplace_back();
        added.id = static_cast<int32_t>(input.cluster.brokers.size());
        added.rack = rack;
        added.dirs.push_back({"/a", -1, 0, false});
        return added;
    }
    Broker& broker(int32_t id) { return input.cluster.brokers.at(static_cast<size_t>(id - 1)); }

    /// Partition i gets sets[i % sets.size()], rotated so that the leaders are even.
    Topic& add_topic(const std::string& name, size_t count, const std::vector<Ids>& sets,
                     int64_t size = kMiB) {
        Topic& topic = input.cluster.topics.emplace_back(Topic{name, {}});
        for (size_t i = 0; i < count; ++i) {
            Ids ids = sets[i % sets.size()];
            std::rotate(ids.begin(), ids.begin() + static_cast<int>(i / sets.size() % ids.size()),
                        ids.end());
            topic.partitions.push_back({static_cast<int32_t>(i), ids, ids, ids[0], false, size, 0,
                                        std::vector<int16_t>(ids.size(), 0)});
        }
        return topic;
    }
    Partition& partition(const plans::TopicPartition& name) {
        auto& topics = input.cluster.topics;
        return std::find_if(topics.begin(), topics.end(),
                            [&](const Topic& topic) { return topic.name == name.topic; })
            ->partitions.at(static_cast<size_t>(name.partition));
    }
    template <class Visit>
    void each(const Visit& visit) {
        for (Topic& topic : input.cluster.topics)
            std::for_each(topic.partitions.begin(), topic.partitions.end(), visit);
    }

    void set_up(int32_t id, bool up) {
        broker(id).up = up;
        broker(id).epoch += up ? 1 : 0;
        each([&](Partition& p) {
            std::erase(p.isr, id);
            if (up && lists(p.replicas, id)) p.isr.push_back(id);
            elect(p);
        });
    }

    /// Replicas of a topic, or of all topics, on a broker.
    int64_t replicas_on(int32_t id, const std::string& name = "") const {
        int64_t count = 0;
        for (const Topic& topic : input.cluster.topics) {
            for (const Partition& p : topic.partitions)
                count += (name.empty() || topic.name == name) && lists(p.replicas, id) ? 1 : 0;
        }
        return count;
    }
    int64_t spread(const std::string& name = "") const {
        std::set<int64_t> counts;
        for (const Broker& one : input.cluster.brokers) {
            if (one.up && !one.cordoned) counts.insert(replicas_on(one.id, name));
        }
        return *counts.rbegin() - *counts.begin();
    }
    int64_t bytes_copied() const {
        int64_t bytes = 0;
        for (const Decision& decision : carried_out)
            bytes += decision.bytes;
        return bytes;
    }

    placement::Snapshot snapshot() const {
        placement::Snapshot all;
        for (const Broker& one : input.cluster.brokers) {
            using State = placement::BrokerState;
            const State state = !one.up ? State::Dead : one.cordoned ? State::Cordoned : State::Up;
            all.brokers.push_back({one.id, placement::labels_of_rack(one.rack), state, {}});
        }
        all.axes = placement::axes_of_labels(all.brokers);
        for (const Topic& topic : input.cluster.topics) {
            all.topics.push_back({topic.name, {}});
            for (const Partition& p : topic.partitions)
                all.topics.back().partitions.push_back(
                    {p.index, p.replicas, {}, {}, p.size_bytes, 0});
        }
        return all;
    }

    /// Notes the present state, lets the time pass, and decides.
    Decision decide(Duration after = seconds(60)) {
        observe();
        input.now = input.now + after;
        input.wall.value += after.millis();
        observe();
        Decision decision = balancer.decide(input);
        EXPECT_FALSE(decision.reason.empty());
        EXPECT_EQ(decision.moves.empty(),
                  decision.verdict != Verdict::Start && decision.verdict != Verdict::Advice);
        return decision;
    }
    /// The first decision that does not wait, or the last one after two hours.
    Decision next_plan() {
        Decision decision = decide();
        for (int i = 0; i < 12 && decision.verdict == Verdict::Waiting; ++i)
            decision = decide(seconds(600));
        return decision;
    }
    /// Carries out plans until there is none. Returns the decision without one.
    Decision settle(int plans_max = 30) {
        for (int i = 0; i < plans_max; ++i) {
            Decision decision = next_plan();
            if (decision.verdict != Verdict::Start) return decision;
            carry_out(decision);
        }
        ADD_FAILURE() << "the balancer does not settle: " << carried_out.back().reason;
        return {};
    }

    plans::StoredPlan& store(std::vector<plans::PlannedMove> moves, plans::PlanPhase phase) {
        const std::string id = fmt::format("r-{:05}", stored.size() + 1);
        plans::StoredPlan& plan = stored[id];
        plan.id = id;
        plan.writer = "w";
        plan.by = "ann@host";
        plan.phase = phase;
        plan.created_ms = input.wall.value;
        plan.moves = std::move(moves);
        return plan;
    }
    plans::StoredPlan& start(const Decision& decision) {
        EXPECT_EQ(decision.verdict, Verdict::Start) << decision.reason;
        EXPECT_EQ(goal_of(decision.reason), decision.goal);
        plans::StoredPlan& plan = store(decision.moves, plans::PlanPhase::Running);
        plan.origin = plans::PlanOrigin::Balancer;
        plan.by = plans::kBalancerName;
        plan.reason = decision.reason;
        observe();
        return plan;
    }
    plans::StoredPlan& carry_out(const Decision& decision) {
        plans::StoredPlan& plan = start(decision);
        std::set<plans::TopicPartition> names;
        for (const plans::PlannedMove& move : decision.moves) {
            EXPECT_TRUE(names.insert(move.partition).second) << move.partition.to_string();
            check(move, decision);
            apply(move);
        }
        plan.phase = plans::PlanPhase::Done;
        carried_out.push_back(decision);
        return plan;
    }
    void undo(const plans::StoredPlan& plan) {
        std::vector<plans::PlannedMove> back;
        for (const plans::PlannedMove& move : plan.moves) {
            back.push_back({move.partition, move.to, move.from, move.from_dirs, move.bytes, 0});
            apply(back.back());
        }
        store(back, plans::PlanPhase::Done).undo_of = plan.id;
    }
    /// Disk space is not given back before the next decision.
    void apply(const plans::PlannedMove& move) {
        Partition& p = partition(move.partition);
        std::vector<int16_t> dirs;
        for (const int32_t id : move.to) {
            const bool kept = lists(p.replicas, id);
            const int16_t before = kept ? dir_of(p, id) : int16_t{-1};
            dirs.push_back(wanted_dir(move, id).value_or(kept ? before : int16_t{0}));
            if (dirs.back() != before)
                broker(id).dirs[static_cast<size_t>(dirs.back())].used_bytes += p.size_bytes;
            if (!lists(p.isr, id) && (!kept || lists(p.adding, id))) p.isr.push_back(id);
        }
        for (const int32_t id : std::exchange(p.offline, {})) {
            if (lists(move.to, id)) (wanted_dir(move, id) ? p.isr : p.offline).push_back(id);
        }
        p.adding = p.removing = {};
        p.reassigning = false;
        std::erase_if(p.isr, [&](int32_t id) { return !lists(move.to, id); });
        p.replicas = move.to;
        p.dirs = dirs;
        elect(p);
    }

  private:
    static void elect(Partition& p) {
        const auto first = std::find_if(p.replicas.begin(), p.replicas.end(),
                                        [&](int32_t id) { return lists(p.isr, id); });
        p.leader = first == p.replicas.end() ? -1 : *first;
    }
    static int16_t dir_of(const Partition& p, int32_t id) {
        const auto slot = std::find(p.replicas.begin(), p.replicas.end(), id) - p.replicas.begin();
        return p.dirs[static_cast<size_t>(slot)];
    }
    std::optional<int16_t> wanted_dir(const plans::PlannedMove& move, int32_t id) {
        auto wanted = move.wanted_dirs();
        for (size_t dir = 0; dir < broker(id).dirs.size(); ++dir) {
            if (broker(id).dirs[dir].path == wanted[id]) return static_cast<int16_t>(dir);
        }
        return std::nullopt;
    }

    void observe() {
        for (Broker& one : input.cluster.brokers) {
            for (Directory& dir : one.dirs)
                dir.used_bytes = 0;
        }
        each([this](const Partition& p) {
            for (const int32_t id : p.replicas)
                broker(id).dirs[static_cast<size_t>(dir_of(p, id))].used_bytes += p.size_bytes;
        });
        input.stability.observe(input.now, input.cluster.brokers);
        // As on another broker: only what was stored is left.
        Memory memory = input.memory;
        const auto is_empty = [this](int32_t id) { return replicas_on(id) == 0; };
        if (memory.learn(stored, input.cluster.brokers, input.wall, is_empty))
            input.memory = Memory::decode(memory.encode()).value();
        EXPECT_TRUE(memory == input.memory);
    }

    void check(const plans::PlannedMove& move, const Decision& decision) {
        SCOPED_TRACE(move.partition.to_string() + ", " + decision.reason);
        const Partition& p = partition(move.partition);
        EXPECT_EQ(move.from, p.replicas);
        EXPECT_EQ(std::set(move.to.begin(), move.to.end()).size(),
                  p.replicas.size() - p.removing.size());
        EXPECT_GE(p.leader, 0);
        plans::ClusterView view;
        view.replicas[move.partition] = p.replicas;
        view.isr[move.partition] = p.isr;
        EXPECT_EQ(move.replaces, p.reassigning);
        if (p.reassigning) view.ongoing[move.partition] = {p.replicas, p.adding, p.removing};
        view.leaders[move.partition] = p.leader;
        for (const Broker& one : input.cluster.brokers) {
            if (one.up) view.living[one.id] = one.rack;
        }
        EXPECT_EQ(plans::unsafe_reason(move, view).value_or(""), "");
        if (decision.goal == Goal::Leaders) {
            EXPECT_TRUE(move.adding().empty() && !broker(move.to[0]).cordoned);
        }
        const int64_t percent =
            decision.goal == Goal::Repair ? kRepairFillPercent : settings.high_water_percent;
        for (const int32_t id : move.to) {
            if (lists(move.from, id) && !wanted_dir(move, id)) continue;
            const Directory& dir =
                broker(id).dirs[static_cast<size_t>(wanted_dir(move, id).value_or(0))];
            EXPECT_TRUE(broker(id).up && !broker(id).cordoned && !dir.cordoned);
            EXPECT_TRUE(dir.capacity_bytes < 0 ||
                        (dir.used_bytes + p.size_bytes) * 100 <= dir.capacity_bytes * percent);
        }
    }
};

/// Whether the decision waits, for a reason that has these words.
inline testing::AssertionResult waits_for(const Decision& decision, const std::string& words) {
    if (decision.verdict == Verdict::Waiting && decision.reason.find(words) != std::string::npos)
        return testing::AssertionSuccess();
    return testing::AssertionFailure() << verdict_name(decision.verdict) << ": " << decision.reason;
}

}  // namespace millrace::balancer
