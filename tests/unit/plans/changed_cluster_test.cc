// tests/unit/plans/changed_cluster_test.cc: plans that meet re-created topics and the reassignments
// of others, and moves that replace a reassignment.
#include <gtest/gtest.h>

#include "fake_cluster.h"
#include "millrace/plans/plan_grant.h"

namespace millrace::plans::fake {
namespace {

TopicPartition part_a() { return {"a", 0}; }
TopicPartition part_b() { return {"b", 0}; }
constexpr int64_t kEndless = int64_t{1} << 40;

/// Holds the driver's first output that has a call of this type.
template <class Exchange>
void hold_first(World& world, Driver& driver) {
    bool held = false;
    driver.holds = [&](const Output& out) {
        return held = std::ranges::any_of(out.calls, [](const Call& call) {
                   return std::holds_alternative<Exchange>(call);
               });
    };
    EXPECT_TRUE(world.until([&] { return held; }));
    driver.holds = nullptr;
}

TEST(ChangedCluster, NoCancelDropsAReplicaThatMayHaveTheOnlyCopy) {
    StoredPlan plan;
    plan.moves.push_back({part_a(), {1}, {2, 3}, {}, 0, 0});
    ClusterView view;
    // The controller has kept broker 4 of an earlier target.
    view.replicas[part_a()] = {2, 3, 1, 4};
    view.ongoing[part_a()] = {{2, 3, 1, 4}, {2, 3}, {1, 4}};
    for (const bool force : {false, true}) {
        for (const Ids& isr : {Ids{}, Ids{2}, Ids{4}}) {
            view.isr[part_a()] = isr;
            const Stopped stopped = judge_stop(plan, view, force);
            EXPECT_EQ(stopped.back.size(), isr == Ids{4} ? 1U : 0U);
            EXPECT_EQ(stopped.back.size() + stopped.bound.size(), 1U);
        }
    }
}

TEST(ChangedCluster, ARecreatedTopicIsSkippedByNameWithAnyController) {
    for (const bool checks : {true, false}) {
        for (const bool stored_with_ids : {true, false}) {
            World world;
            world.cluster.checks_expectations = checks;
            world.add(part_a(), {1}, {2}, 0);
            world.add(part_b(), {1}, {2}, 1).log_dirs = {"/b"};
            if (!stored_with_ids) world.plan.moves.back().topic_id = {};
            world.plan.throttle = 200'000;
            Driver& driver = world.start();
            ASSERT_TRUE(world.moving());
            world.cluster.recreate(part_b(), {1});
            world.cluster.topic_configs[{"b", kLeaderListKey}] = "0:1";
            world.cluster.change([](StoredPlan& plan) { plan.throttle = 300'000; });
            ASSERT_TRUE(world.ends());
            EXPECT_EQ(world.at(part_b()).replicas, Ids{1});
            EXPECT_TRUE(world.at(part_b()).preferred_dirs.empty());
            EXPECT_EQ(world.cluster.topic_configs, (ConfigValues{{{"b", kLeaderListKey}, "0:1"}}));
            EXPECT_EQ(world.cluster.stored().phase, PlanPhase::Done);
            EXPECT_EQ(world.cluster.stored().skipped.text(),
                      "b-0: the topic was deleted and created again");
            EXPECT_TRUE(driver.said("skipped b-0"));
        }
    }
}

template <class Exchange>
void expect_late_request_is_refused(const Ids& to, const std::vector<std::string>& dirs) {
    World world;
    world.add(part_a(), {1, 2}, to).log_dirs = dirs;
    if (std::is_same_v<Exchange, AlterConfigs>) world.plan.throttle = 1'000'000;
    hold_first<Exchange>(world, world.start());
    world.cluster.recreate(part_a(), {1, 2}).leader = 2;
    ASSERT_TRUE(world.ends());
    EXPECT_EQ(world.at(part_a()).replicas, (Ids{1, 2}));
    EXPECT_EQ(world.at(part_a()).leader, 2);
    EXPECT_EQ(world.at(part_a()).logs.at(1).dir, "/a");
    EXPECT_FALSE(world.at(part_a()).logs.at(1).future);
    EXPECT_TRUE(world.is_clean());
    EXPECT_EQ(world.cluster.stored().phase, PlanPhase::Done) << world.cluster.stored().note;
}

TEST(ChangedCluster, NoRequestThatIsUnderWayChangesARecreatedTopic) {
    expect_late_request_is_refused<Reassign>({1, 3}, {});
    expect_late_request_is_refused<AlterConfigs>({1, 3}, {});
    expect_late_request_is_refused<Elect>({1, 2}, {});
    expect_late_request_is_refused<MoveDirs>({1, 2}, {"/b", "any"});
}

TEST(ChangedCluster, ARequestThatIsUnderWayDoesNotReplaceAnotherReassignment) {
    World world;
    world.add(part_a(), {1, 2}, {1, 3}, 0, kEndless);
    world.add(part_b(), {1, 2}, {1, 3}, 1);
    hold_first<Reassign>(world, world.start());
    world.cluster.reassign(part_a(), Ids{1, 4});
    ASSERT_TRUE(world.ends());
    EXPECT_EQ(world.at(part_a()).adding, Ids{4});
    EXPECT_EQ(world.at(part_b()).replicas, (Ids{1, 3}));
    EXPECT_EQ(world.cluster.stored().note,
              "skipped a-0: somebody else has reassigned the partition");
}

TEST(ChangedCluster, ACancelLeavesANewerReassignmentAlone) {
    World world;
    world.add(part_a(), {1, 2}, {3, 1}, 0, kEndless);
    world.start();
    ASSERT_TRUE(world.moving());
    world.drivers.clear();
    hold_first<Reassign>(world, world.cancel());
    world.cluster.reassign(part_a(), Ids{4, 1});
    ASSERT_TRUE(world.ends());
    EXPECT_EQ(world.at(part_a()).adding, Ids{4});
    EXPECT_EQ(world.cluster.stored().phase, PlanPhase::Cancelled);
}

TEST(ChangedCluster, OnlyAForcedResumeMovesAChangedPartitionAndNoneOfARecreatedTopic) {
    World world;
    const TopicPartition later{"c", 0};
    world.add(part_a(), {1, 2}, {1, 3}, 0, 30'000'000);
    world.add(part_b(), {1, 2}, {1, 3});
    world.add(later, {1, 2}, {1, 3}, 1);
    world.cluster.create(part_a(), {1, 4}, 30'000'000);
    world.cluster.create(later, {1, 4}, 1);
    world.cluster.recreate(part_b(), {1, 4});
    world.start();
    ASSERT_TRUE(world.ends());
    world.start("second", Claim::Resume);
    ASSERT_TRUE(world.ends());
    EXPECT_EQ(world.at(part_a()).replicas, (Ids{1, 4}));
    EXPECT_EQ(world.cluster.stored().skipped.count, 3);

    world.cluster.change([](StoredPlan& plan) {
        reopen(plan);
        plan.driver = "third";
        plan.forced = true;
    });
    world.start("third");
    ASSERT_TRUE(world.moving());
    world.cluster.create(later, {1, 5}, 1);
    ASSERT_TRUE(world.ends());
    EXPECT_EQ(world.at(part_a()).replicas, (Ids{1, 3}));
    EXPECT_EQ(world.at(part_b()).replicas, (Ids{1, 4}));
    EXPECT_EQ(world.at(later).replicas, (Ids{1, 5})) << "it changed after the resume";
    EXPECT_FALSE(world.cluster.stored().forced);
}

TEST(ChangedCluster, AMoveThatARepairHasTakenBackIsNotStartedAgainByTheNextDriver) {
    World world;
    world.add(part_a(), {1, 2}, {1, 3}, 0, kEndless);
    world.add(part_b(), {1, 2}, {1, 4}, 0, kEndless);
    world.start();
    ASSERT_TRUE(world.moving());
    world.drivers.clear();
    world.start("node", Claim::TakeOver);
    world.pass(1);
    world.cluster.reassign(part_a(), Ids{1, 2});
    world.pass(15);
    world.drivers.clear();
    world.start("next", Claim::TakeOver);
    world.pass(15);
    EXPECT_EQ(world.at(part_a()).replicas, (Ids{1, 2}));
    EXPECT_EQ(world.cluster.stored().skipped.text(),
              "a-0: somebody else has cancelled the reassignment");
}

TEST(ChangedCluster, AChangeAfterAMoveHasArrivedIsNoFailure) {
    World world;
    world.add(part_a(), {1, 2}, {1, 3}, 0);
    world.add(part_b(), {1, 2}, {1, 3}, 1, 200'000'000);
    world.start();
    ASSERT_TRUE(world.until([&] { return world.at(part_b()).reassigning(); }));
    world.cluster.reassign(part_a(), Ids{1, 4});
    ASSERT_TRUE(world.ends());
    EXPECT_EQ(world.cluster.stored().phase, PlanPhase::Done);
    EXPECT_EQ(world.at(part_a()).replicas, (Ids{1, 4}));
}

/// Somebody moves a-0 from {1, 2, 3} to `stuck`, and broker 5 is lost. The plan repairs that.
void add_repair(World& world, const Ids& stuck, const Ids& to, int64_t bytes = 1'000'000) {
    world.plan.origin = PlanOrigin::Balancer;
    PlannedMove& move = world.add(part_a(), {1, 2, 3}, to, 0, bytes);
    world.cluster.set_up(5, false);
    world.cluster.reassign(part_a(), stuck);
    move.from = world.at(part_a()).replicas;
    move.replaces = true;
}

TEST(ChangedCluster, ARepairReplacesTheReassignmentThatItWasMadeFor) {
    for (const Ids& to : {Ids{1, 2, 4}, Ids{1, 2, 3}, Ids{4, 2, 3}}) {
        World world;
        add_repair(world, {1, 2, 5}, to);
        world.start();
        ASSERT_TRUE(world.ends(3));
        EXPECT_EQ(world.cluster.stored().phase, PlanPhase::Done) << world.cluster.stored().note;
        EXPECT_EQ(world.at(part_a()).replicas, to);
        EXPECT_EQ(world.at(part_a()).leader, to.front());
    }
    for (const std::optional<Ids>& other : {std::optional<Ids>(), std::optional(Ids{1, 5, 3})}) {
        World world;
        add_repair(world, {1, 2, 5}, {1, 2, 4});
        world.cluster.reassign(part_a(), other);
        const Ids replicas = world.at(part_a()).replicas;
        world.start();
        ASSERT_TRUE(world.ends(3));
        EXPECT_EQ(world.at(part_a()).replicas, replicas);
        EXPECT_EQ(world.cluster.stored().skipped.count, 1);
    }
}

TEST(ChangedCluster, AStoppedRepairKeepsTheIsrAndTheReplicationFactor) {
    const auto after_stop = [](const Ids& stuck, const Ids& to, const Ids& isr) {
        World world(6);
        add_repair(world, stuck, to, kEndless);
        world.cluster.partitions[part_a()].isr = isr;
        world.cluster.partitions[part_a()].unfetched = true;
        world.start();
        EXPECT_TRUE(world.until([&] { return !among(world.at(part_a()).replicas, 5); }));
        world.cancel(true);
        EXPECT_TRUE(world.ends());
        EXPECT_EQ(world.at(part_a()).isr, isr);
        return world.at(part_a()).replicas;
    };
    EXPECT_EQ(after_stop({1, 2, 5}, {1, 2, 4}, {1, 2, 3}), (Ids{1, 2, 3}));
    EXPECT_EQ(after_stop({1, 4, 5}, {1, 4, 6}, {1, 2, 4}), (Ids{1, 4, 6, 2, 3}));
    EXPECT_EQ(after_stop({1, 2, 3, 5}, {1, 2, 3, 4}, {1, 2, 3}), (Ids{1, 2, 3, 4}));
}

TEST(MoveSafety, AllowsRepairsBesideReplicasThatAreOutOfSync) {
    ClusterView view;
    view.living = {{1, "a"}, {2, "b"}, {3, "c"}, {4, "a"}, {6, "d"}, {7, "e"}};
    const auto reason = [&](const OngoingReassignment& now, const Ids& isr, const Ids& to) {
        PlannedMove move{part_a(), now.replicas, to, {}, 1, 0};
        move.replaces = !now.adding.empty();
        view.replicas[part_a()] = now.replicas;
        view.ongoing = {{part_a(), now}};
        view.isr[part_a()] = isr;
        return unsafe_reason(move, view).value_or("safe");
    };
    EXPECT_EQ(reason({{1, 2, 3}, {}, {}}, {1, 2}, {1, 2, 4}), "safe") << "broker 3's disk failed";
    EXPECT_EQ(reason({{1, 2, 3}, {}, {}}, {1}, {1, 2, 6}), "safe") << "broker 2 stays behind";
    EXPECT_EQ(reason({{1, 2, 5, 3}, {5}, {3}}, {1, 2, 3}, {1, 2, 3}), "safe");
    EXPECT_EQ(reason({{1, 6, 5, 2, 3}, {5, 6}, {2, 3}}, {1, 2, 3, 6}, {1, 6, 7}), "safe");
    EXPECT_EQ(reason({{1, 6, 5, 2, 3}, {5, 6}, {2, 3}}, {1, 6}, {1, 4, 7}),
              "the move would shrink the ISR from 2 to 1");
    EXPECT_EQ(reason({{1, 2, 5, 3}, {5}, {3}}, {1, 2, 3}, {1, 2, 4}),
              "the move would lower the separation on axis rack");
}

TEST(ChangedCluster, TheTopicIdIsStoredAndLeavesTheDigestAsItWas) {
    World world;
    world.add(part_a(), {1}, {2}).replaces = true;
    world.store();
    const std::vector<PlannedMove>& stored = world.cluster.stored().moves;
    EXPECT_EQ(stored.at(0).topic_id, world.cluster.topic_ids.at("a"));
    EXPECT_TRUE(stored.at(0).replaces);
    EXPECT_EQ(moves_digest(stored), moves_digest({{part_a(), {1}, {2}, {}, 1'000'000, 0}}));
}

}  // namespace
}  // namespace millrace::plans::fake
