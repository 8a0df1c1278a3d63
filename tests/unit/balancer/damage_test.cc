// tests/unit/balancer/damage_test.cc: each partition moves, whatever else is broken in the cluster.
#include "unit/balancer/model_cluster.h"

namespace millrace::balancer {
namespace {

class Damage : public testing::Test, public ModelCluster {
  public:
    Damage() : ModelCluster({"", "", "", "", "", ""}) { settings.mode = Mode::Repair; }

    void fail_replica(Partition& p, int32_t id) {
        p.offline.push_back(id);
        std::erase(p.isr, id);
        p.leader = p.isr.front();
    }
    void fill_disk(int32_t id, int64_t capacity) {
        Directory& dir = broker(id).dirs[0];
        dir.capacity_bytes = capacity;
        dir.full = dir.cordoned = true;
    }
    /// As the controller begins it.
    static void reassign(Partition& p, const Ids& to) {
        for (const int32_t id : to) {
            if (!lists(p.replicas, id)) p.adding.push_back(id);
        }
        for (const int32_t id : p.replicas) {
            if (!lists(to, id)) p.removing.push_back(id);
        }
        p.replicas = to;
        p.replicas.insert(p.replicas.end(), p.removing.begin(), p.removing.end());
        p.dirs.resize(p.replicas.size());
        p.reassigning = true;
    }
    void start_users_plan(std::vector<plans::PlannedMove> moves, Duration age) {
        input.user_is_active = true;
        input.users_plan = {std::make_shared<decltype(moves)>(std::move(moves)), {}, age};
    }
    void give_up(const Decision& decision, const plans::TopicPartition& name) {
        plans::StoredPlan& plan = start(decision);
        plan.phase = plans::PlanPhase::Failed;
        plan.incomplete = true;
        plan.skipped.add(name, "the source is damaged");
        input.setbacks = Setbacks::of(stored, 0, input.wall);
    }
    static Ids sorted(Ids ids) {
        std::sort(ids.begin(), ids.end());
        return ids;
    }
};

TEST_F(Damage, AFailedDirectoryIsRepairedAfterTheDelay) {
    add_topic("t", 4, {{1, 2, 3}});
    decide(seconds(600));
    fail_replica(partition({"t", 1}), 1);
    const Decision early = decide();
    EXPECT_TRUE(waits_for(early, "a log directory of broker 1 has failed, and may recover"));
    EXPECT_EQ(early.repair_due_in, seconds(300));
    EXPECT_EQ(decide(seconds(299)).verdict, Verdict::Waiting);
    const Decision repair = decide(seconds(1));
    ASSERT_EQ(repair.moves.size(), 1U) << "the broker's other replicas stay";
    EXPECT_EQ(repair.moves[0].removing(), Ids{1});
    EXPECT_FALSE(reason_to_stop(start(repair), input.cluster.brokers, settings, input.stability,
                                input.now, input.wall));
}

TEST_F(Damage, TheRepairDelayAloneRepairsDisksToo) {
    settings.mode = Mode::Off;
    settings.repair_delay = seconds(10);
    fail_replica(add_topic("t", 1, {{1, 2, 3}}).partitions[0], 3);
    EXPECT_EQ(settle().verdict, Verdict::Off);
    EXPECT_EQ(partition({"t", 0}).isr.size(), 3U);
}

TEST_F(Damage, WithoutAnotherBrokerTheReplicaIsRebuiltInAnotherDirectory) {
    fail_replica(add_topic("t", 1, {{1, 2, 3}}).partitions[0], 3);
    broker(4).cordoned = broker(5).cordoned = broker(6).cordoned = true;
    EXPECT_EQ(settle().verdict, Verdict::Balanced);
    EXPECT_EQ(carried_out.at(0).moves.at(0).wanted_dirs(),
              (std::map<int32_t, std::string>{{3, "/a"}}));
}

TEST_F(Damage, TheRepairDelayAlonePutsTheFactorBeforeTheDomainOfAFullBroker) {
    for (balancer::Broker& one : input.cluster.brokers)
        one.rack = one.id == 3 ? "c" : one.id % 2 == 0 ? "a" : "b";
    settings.repair_delay = seconds(10);
    add_topic("t", 1, {{1, 2, 3}}).partitions[0].isr = {1, 2};
    fill_disk(3, 1);
    decide(seconds(600));
    EXPECT_EQ(decide(seconds(10)).verdict, Verdict::Waiting) << "the mode repair keeps the domains";
    settings.mode = Mode::Off;
    const Decision repair = decide(seconds(1));
    ASSERT_EQ(repair.moves.size(), 1U);
    EXPECT_EQ(repair.moves[0].removing(), Ids{3});
}

TEST_F(Damage, ADamagedReplicaThatIsInSyncStays) {
    add_topic("t", 1, {{1, 2, 3}}).partitions[0].offline = {3};
    EXPECT_EQ(next_plan().verdict, Verdict::Balanced);
}

TEST_F(Damage, OnlyEnoughLeavesAFullDirectory) {
    add_topic("t", 20, {{1, 2, 3}});
    fill_disk(1, 20 * kMiB);
    each([](Partition& p) { std::erase(p.isr, 1), p.leader = 2; });
    partition({"t", 17}).isr = {2};
    const Decision repair = next_plan();
    ASSERT_EQ(repair.moves.size(), 4U) << "from 100% to 80%";
    EXPECT_EQ(repair.moves[0].partition.partition, 17);
    carry_out(repair);
}

TEST_F(Damage, ADirectoryThatIsFullMostOfTheTimeIsRepairedToo) {
    add_topic("t", 10, {{1, 2, 3}});
    decide(seconds(600));
    broker(1).cordoned_itself = true;
    Decision decision;
    for (int round = 0; round < 5; ++round) {
        fill_disk(1, 10 * kMiB);
        Directory& dir = broker(1).dirs[0];
        broker(1).cordoned = dir.full = dir.cordoned = round % 2 == 0;
        decision = decide(seconds(100));
    }
    EXPECT_EQ(decision.verdict, Verdict::Start) << decision.reason;
}

TEST_F(Damage, AFullDirectoryIsEmptiedIntoAnotherOneOfItsBrokerFirst) {
    add_topic("t", 5, {{1, 2, 3}});
    fill_disk(1, 5 * kMiB);
    broker(1).dirs.push_back({"/b", 100 * kMiB, 0, false});
    const Decision repair = next_plan();
    ASSERT_EQ(repair.moves.size(), 1U);
    EXPECT_EQ(repair.moves[0].wanted_dirs(), (std::map<int32_t, std::string>{{1, "/b"}}));
}

TEST_F(Damage, TheGoalDiskMovesReplicasThatAreOutOfSync) {
    settings.mode = Mode::Continuous;
    settings.repair_delay = seconds(86'400);
    add_topic("t", 10, {{2, 3, 1}});
    fill_disk(1, 10 * kMiB);
    each([](Partition& p) { std::erase(p.isr, 1), p.leader = 2; });
    const Decision relief = next_plan();
    EXPECT_EQ(relief.goal, Goal::Disk) << relief.reason;
    carry_out(relief);
    EXPECT_EQ(replicas_on(1), 8);
}

TEST_F(Damage, AReassignmentToALostBrokerGoesBackWithoutACopy) {
    reassign(add_topic("t", 1, {{1, 2, 3}}).partitions[0], {1, 2, 4});
    set_up(4, false);
    const Decision repair = next_plan();
    ASSERT_EQ(repair.moves.size(), 1U);
    EXPECT_TRUE(repair.moves[0].replaces);
    EXPECT_EQ(repair.moves[0].to, (Ids{1, 2, 3}));
    EXPECT_EQ(repair.bytes, 0);
}

TEST_F(Damage, AReassignmentThatCannotEndIsReplaced) {
    reassign(add_topic("t", 1, {{1, 2, 3}}).partitions[0], {1, 2, 4});
    set_up(4, false);
    set_up(2, false);
    settle();
    EXPECT_EQ(sorted(partition({"t", 0}).isr), (Ids{1, 3, 5}));
}

TEST_F(Damage, ATargetOnAFullDiskIsReplacedAndADrainIsNotReversed) {
    reassign(add_topic("t", 1, {{1, 2, 3}}).partitions[0], {1, 2, 4});
    broker(3).cordoned = true;
    fill_disk(4, kMiB);
    settle();
    EXPECT_EQ(partition({"t", 0}).replicas, (Ids{1, 2, 5}));
}

TEST_F(Damage, WithoutAnyTargetTheReassignmentIsTakenBack) {
    reassign(add_topic("t", 1, {{1, 2}}).partitions[0], {1, 2, 4});
    broker(3).cordoned = broker(5).cordoned = broker(6).cordoned = true;
    set_up(4, false);
    const Decision repair = next_plan();
    ASSERT_EQ(repair.moves.size(), 1U);
    EXPECT_EQ(repair.moves[0].to, (Ids{1, 2}));
}

TEST_F(Damage, ANewReplicaThatIsInSyncTakesThePlaceOfAFormerOneThatIsNot) {
    Partition& p = add_topic("t", 1, {{1, 2, 3}}).partitions[0];
    reassign(p, {1, 4, 5});
    p.isr = {1, 2, 4};
    broker(6).cordoned = broker(3).cordoned = true;
    fill_disk(5, kMiB);
    const Decision repair = next_plan();
    ASSERT_EQ(repair.moves.size(), 1U);
    EXPECT_EQ(sorted(repair.moves[0].to), (Ids{1, 2, 4}));
}

TEST_F(Damage, AReplacementIsNeverLessSeparatedThanTheFormerReplicas) {
    int32_t id = 0;
    for (const char* rack : {"a", "b", "c", "a", "a", "b"})
        broker(++id).rack = rack;
    reassign(add_topic("t", 1, {{1, 2, 3}}).partitions[0], {2, 4, 5});
    set_up(2, false);
    settle();
    EXPECT_EQ(sorted(partition({"t", 0}).isr), (Ids{3, 4, 6}));
}

TEST_F(Damage, ARepairRunsBesideAnEarlierPlanOfAUserAndTakesItsTargets) {
    add_topic("t", 3, {{1, 2, 3}});
    const Ids second = partition({"t", 1}).replicas;
    reassign(partition({"t", 0}), {1, 2, 6});
    start_users_plan(
        {{{"t", 0}, {1, 2, 3}, {1, 2, 6}, {}, kMiB, 0}, {{"t", 1}, second, {2, 6, 1}, {}, kMiB, 1}},
        seconds(86'400));
    EXPECT_TRUE(waits_for(next_plan(), "a user's plan is running"));
    set_up(3, false);
    const Decision repair = next_plan();
    ASSERT_EQ(repair.moves.size(), 3U);
    EXPECT_EQ(repair.moves[0].to, (Ids{1, 2, 6}));
    EXPECT_EQ(repair.moves[1].to, (Ids{2, 6, 1}));
}

TEST_F(Damage, AUsersOwnRepairIsLeftAloneUntilItStalls) {
    add_topic("t", 1, {{1, 2, 3}});
    set_up(3, false);
    start_users_plan({{{"t", 0}, {1, 2, 3}, {1, 2, 6}, {}, kMiB, 0}}, seconds(10));
    EXPECT_TRUE(waits_for(next_plan(), "a user's plan moves the replicas"));
    input.users_plan->troubled = {{"t", 0}};
    EXPECT_EQ(decide().verdict, Verdict::Start);
}

TEST_F(Damage, ASecondLossOutdoesTheRunningRepairAndGoesFirst) {
    add_topic("t", 30, {{1, 2, 3}});
    add_topic("u", 1, {{1, 3, 4}});
    set_up(3, false);
    const Decision first = next_plan();
    input.running = {first.moves, {}};
    reassign(partition({"t", 0}), first.moves[0].to);
    EXPECT_TRUE(waits_for(decide(), "the running plan"));
    set_up(4, false);
    const Decision second = next_plan();
    ASSERT_EQ(second.verdict, Verdict::Start);
    EXPECT_EQ(second.moves[0].partition.topic, "u");
    EXPECT_EQ(second.moves[0].wave, 0);
    input.running = {second.moves, {}};
    EXPECT_TRUE(waits_for(decide(), "the running plan"));
}

TEST_F(Damage, TheRunningRepairDoesNotCoverAPartitionThatWasMovedBack) {
    for (const int32_t id : {5, 6})
        broker(id).cordoned = true;
    add_topic("t", 2, {{1, 2, 3}});
    set_up(3, false);
    const Decision first = next_plan();
    input.running = {first.moves, {}};
    const plans::PlannedMove& done = first.moves.at(0);
    apply(done);
    EXPECT_TRUE(waits_for(decide(), "the running plan"));
    Ids back = done.to;
    std::ranges::replace(back, 4, 3);
    reassign(partition(done.partition), back);
    EXPECT_EQ(decide().verdict, Verdict::Start);
}

/// Broker 3 is back with an empty disk.
class EmptyDisk : public Damage {
  public:
    EmptyDisk() {
        add_topic("t", 8, {{1, 2, 3}}, 100 * kMiB).min_isr = 2;
        add_topic("strict", 1, {{1, 2, 3}}, 100 * kMiB).min_isr = 3;
        set_copied(0);
    }
    void set_copied(int64_t bytes) {
        each([&](Partition& p) {
            p.isr = {1, 2};
            p.leader = 1;
            p.lagging_sizes = {{3, bytes}};
        });
    }
};

TEST_F(EmptyDisk, IsThrottledAtOnceExceptBelowMinIsr) {
    const Decision refill = decide(milliseconds(1));
    const plans::StoredPlan& plan = start(refill);
    EXPECT_TRUE(is_refill(plan.reason));
    EXPECT_EQ(refill.bytes, 800 * kMiB);
    auto followers = plans::throttle_lists(plan).followers;
    EXPECT_EQ(followers["t"].size(), 8U);
    EXPECT_TRUE(followers["t"].contains("0:3") && followers["strict"].empty());
    EXPECT_GT(plans::rate_floor(plan.moves, {{{"t", 0}, kMiB}}).enough, kMiB);

    input.running = {refill.moves, {}, true};
    EXPECT_FALSE(decide(seconds(600)).stop_running);
    EXPECT_FALSE(reason_to_stop(plan, input.cluster.brokers, settings, input.stability, input.now,
                                input.wall));
    set_up(2, false);
    EXPECT_EQ(decide().stop_running, "t-0 is below min.insync.replicas");
    EXPECT_FALSE(next_plan().moves.at(0).adding().empty()) << "a repair comes first";
}

TEST_F(EmptyDisk, IsNotThrottledWithoutTheModesOrAfterAMereRestart) {
    settings.mode = Mode::Off;
    settings.repair_delay = seconds(1);
    EXPECT_TRUE(decide().moves.empty());
    settings.mode = Mode::Repair;
    set_copied(60 * kMiB);
    EXPECT_TRUE(decide().moves.empty());
}

TEST_F(EmptyDisk, StaysUnthrottledWhenAUserCancelsThePlan) {
    plans::StoredPlan& plan = start(decide());
    plan.phase = plans::PlanPhase::Cancelled;
    plan.by = "ann@host";
    const plans::TopicPartition name = plan.moves.front().partition;
    EXPECT_TRUE(decide().moves.empty());
    EXPECT_EQ(input.memory.sparing(name.topic, name.partition, input.wall), nullptr);
}

TEST_F(EmptyDisk, ItsPartitionsAreBalancedAfterwards) {
    settings.mode = Mode::Continuous;
    carry_out(decide());
    set_up(3, true);
    settle();
    EXPECT_LE(spread(), 1);
}

TEST_F(Damage, OnlyThePartitionThatFailedRestsAndItThenTriesAnotherTarget) {
    add_topic("t", 2, {{1, 2, 3}});
    set_up(3, false);
    const Decision first = next_plan();
    give_up(first, first.moves[0].partition);
    const Decision rest = decide(milliseconds(1));
    ASSERT_EQ(rest.moves.size(), 1U);
    EXPECT_EQ(rest.moves[0].partition, first.moves[1].partition);
    carry_out(rest);
    EXPECT_TRUE(waits_for(decide(milliseconds(1)), "the source is damaged"));
    const Decision again = decide(seconds(1));
    ASSERT_EQ(again.moves.size(), 1U);
    EXPECT_NE(again.moves[0].adding(), first.moves[0].adding());
}

TEST_F(Damage, ACancelledRepairOfADiskDoesNotStartAgainForADay) {
    fail_replica(add_topic("t", 1, {{1, 2, 3}}).partitions[0], 3);
    plans::StoredPlan& plan = start(next_plan());
    plan.phase = plans::PlanPhase::Cancelled;
    plan.by = "ann@host";
    EXPECT_TRUE(waits_for(next_plan(), "was cancelled by a user"));
    EXPECT_EQ(decide(seconds(86'400)).verdict, Verdict::Start);
}

TEST_F(Damage, ABrokerWithoutAReportIsTheLastResortOfARepair) {
    add_topic("t", 1, {{1, 2, 3}});
    set_up(3, false);
    broker(4).reported = broker(5).reported = false;
    EXPECT_EQ(next_plan().moves.at(0).adding(), Ids{6});
    broker(6).cordoned = true;
    EXPECT_EQ(next_plan().moves.size(), 1U);
}

TEST_F(Damage, TheSafeguardsHoldForDisksToo) {
    fail_replica(add_topic("t", 2, {{1, 2, 3}, {4, 5, 6}}).partitions[0], 3);
    broker(6).maintenance = true;
    EXPECT_TRUE(waits_for(next_plan(), "in maintenance"));
    broker(6).maintenance = false;
    for (const int32_t id : {4, 5, 6})
        set_up(id, false);
    EXPECT_TRUE(waits_for(next_plan(), "balancer.max.offline.percent"));
}

TEST_F(Damage, ADomainIsNotEvacuatedWhenItsFirstBrokerReturns) {
    int32_t id = 0;
    for (const char* rack : {"a", "a", "b", "b", "c", "c"})
        broker(++id).rack = rack;
    add_topic("t", 2, {{1, 3, 5}, {2, 4, 6}});
    set_up(5, false);
    set_up(6, false);
    EXPECT_TRUE(waits_for(decide(seconds(1'200)), "a whole domain is down"));
    set_up(6, true);
    EXPECT_TRUE(waits_for(decide(seconds(299)), "others may follow"));
    EXPECT_EQ(decide(seconds(1)).verdict, Verdict::Start);
}

TEST_F(Damage, RandomFaultsEndWithEveryPartitionThatHasALeaderInSync) {
    for (uint64_t seed = 1; seed <= 200; ++seed) {
        SCOPED_TRACE(seed);
        Rng rng(seed);
        ModelCluster cluster(std::vector<std::string>(9, ""));
        cluster.settings.mode = rng.below(2) == 0 ? Mode::Repair : Mode::Continuous;
        const auto three = [&] {
            Ids ids;
            while (ids.size() < 3) {
                const auto id = static_cast<int32_t>(1 + rng.below(9));
                if (!lists(ids, id)) ids.push_back(id);
            }
            return ids;
        };
        cluster.add_topic("t", 24, {three(), three(), three(), three(), three(), three()});
        const Ids faulty = three();  // lost, failed directory, full directory
        cluster.each([&](Partition& p) {
            if (rng.below(4) != 0) return;
            if (const Ids to = three(); sorted(to) != sorted(p.replicas)) reassign(p, to);
        });
        Directory& dir = cluster.broker(faulty[2]).dirs[0];
        dir.full = dir.cordoned = true;
        cluster.each([&](Partition& p) {
            if (lists(p.replicas, faulty[1])) p.offline = {faulty[1]};
            std::erase(p.isr, faulty[1]);
            if (p.isr.size() > 2) std::erase(p.isr, faulty[2]);
        });
        cluster.set_up(faulty[0], false);
        cluster.settle();
        cluster.each([&](const Partition& p) {
            if (p.leader < 0) return;
            EXPECT_TRUE(p.offline.empty()) << p.index;
            EXPECT_FALSE(lists(p.replicas, faulty[0]) || lists(p.replicas, faulty[2])) << p.index;
            EXPECT_TRUE(p.reassigning || p.isr.size() == 3) << p.index;
        });
    }
}

}  // namespace
}  // namespace millrace::balancer
