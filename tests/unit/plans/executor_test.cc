// tests/unit/plans/executor_test.cc: the executor against a fake cluster, one situation a test.
#include <gtest/gtest.h>

#include "fake_cluster.h"

namespace millrace::plans::fake {
namespace {

constexpr int64_t kSlow = 1'000;  // bytes a second: no move ends within a test
constexpr int64_t kFast = 5'000'000;

TopicPartition tp(int32_t index) { return {"t", index}; }

std::string broker_value(const World& world, int32_t id, const char* key) {
    const auto found = world.cluster.broker_configs.find({std::to_string(id), key});
    return found == world.cluster.broker_configs.end() ? "" : found->second;
}

void order_rate(World& world, int64_t rate) {
    world.cluster.change([rate](StoredPlan& plan) { plan.throttle = rate; });
}

TEST(Executor, RunsWavesInOrderAndElectsTheNewPreferredLeaders) {
    World world;
    world.add(tp(0), {1, 2}, {3, 1}, 0);
    world.add(tp(1), {1, 2}, {1, 4}, 1);
    world.add(tp(2), {1, 2}, {2, 1}, 7);
    world.plan.throttle = 500'000;
    Driver& driver = world.start();
    ASSERT_TRUE(world.moving());
    EXPECT_EQ(broker_value(world, 3, kFollowerRateKey), "500000") << "set before the first move";
    EXPECT_EQ((world.cluster.topic_configs[{"t", kFollowerListKey}]), "0:3,1:4");
    EXPECT_FALSE(world.at(tp(1)).reassigning());
    ASSERT_TRUE(world.ends());
    EXPECT_EQ(driver.executor.ending(), Ending::Finished);
    EXPECT_EQ(world.cluster.stored().phase, PlanPhase::Done);
    EXPECT_EQ(world.cluster.stored().driver, "");
    EXPECT_EQ(world.at(tp(0)).leader, 3);
    EXPECT_EQ(world.at(tp(1)).replicas, (Ids{1, 4}));
    EXPECT_EQ(world.at(tp(2)).leader, 2);
    EXPECT_TRUE(world.is_clean());
}

TEST(Executor, APlanWithoutMovesIsDoneAndAnUnchangedMoveElects) {
    World empty;
    empty.plan.throttle = kFast;
    empty.start();
    ASSERT_TRUE(empty.ends(1));
    EXPECT_EQ(empty.cluster.stored().phase, PlanPhase::Done);

    World world;
    world.add(tp(0), {1, 2}, {1, 2});
    world.cluster.partitions[tp(0)].leader = 2;
    world.start();
    ASSERT_TRUE(world.ends(1));
    EXPECT_EQ(world.at(tp(0)).leader, 1);
}

TEST(Executor, KeepsAnOperatorsThrottles) {
    World world;
    world.add(tp(0), {1, 2}, {1, 3});
    world.cluster.topic_configs[{"t", kLeaderListKey}] = "0:1,7:9";
    world.cluster.topic_configs[{"t", kFollowerListKey}] = "*";
    world.cluster.broker_configs[{"1", kLeaderRateKey}] = "100000";
    const ConfigValues topics = world.cluster.topic_configs;
    world.plan.throttle = kFast;
    Driver& driver = world.start();
    ASSERT_TRUE(world.moving());
    world.cluster.broker_configs[{"2", kLeaderRateKey}] = "77";
    ASSERT_TRUE(world.ends());
    EXPECT_TRUE(
        driver.said("broker 1 keeps its existing leader.replication.throttled.rate=100000"));
    EXPECT_EQ(world.cluster.topic_configs, topics);
    EXPECT_EQ(world.cluster.broker_configs,
              (ConfigValues{{{"1", kLeaderRateKey}, "100000"}, {{"2", kLeaderRateKey}, "77"}}));
}

TEST(Executor, TheThrottleChangesWhileThePlanRuns) {
    World world;
    world.add(tp(0), {1, 2}, {1, 3}, 0, int64_t{1} << 40);
    world.plan.throttle = kSlow;
    Driver& driver = world.start();
    ASSERT_TRUE(world.moving());
    const auto applied = [&](int64_t rate) {
        return world.until([&] { return world.cluster.stored().throttle_set == rate; }, 3) &&
               broker_value(world, 3, kFollowerRateKey) == (rate ? std::to_string(rate) : "");
    };
    order_rate(world, 2'000);
    EXPECT_TRUE(applied(2'000));
    driver.executor.set_rate(3'000);
    EXPECT_TRUE(applied(3'000));
    order_rate(world, 0);
    EXPECT_TRUE(applied(0));
    EXPECT_TRUE(world.cluster.topic_configs.empty());
    order_rate(world, 4'000);
    EXPECT_TRUE(applied(4'000));
    driver.executor.set_rate(5'000);
    order_rate(world, 6'000);
    EXPECT_TRUE(applied(6'000)) << "the user's rate counts";
}

TEST(Executor, SetsThrottlesAgainThatTheClusterHasRemoved) {
    World world;
    world.add(tp(0), {1, 2}, {1, 3}, 0, int64_t{1} << 40);
    world.plan.throttle = kSlow;
    world.start();
    ASSERT_TRUE(world.moving());
    world.cluster.topic_configs.clear();
    world.cluster.broker_configs.clear();
    world.cluster.append(world.cluster.book.note_records("r-1", {}));
    world.pass(7);
    EXPECT_EQ(broker_value(world, 3, kFollowerRateKey), "1000");
    EXPECT_FALSE(world.cluster.stored().throttles.empty());
}

TEST(Executor, TheNotesOfABrokerThatIsDownStayUntilASweep) {
    World world;
    world.add(tp(0), {1, 2}, {1, 3});
    world.plan.throttle = 500'000;
    Driver& driver = world.start();
    ASSERT_TRUE(world.moving());
    world.cluster.set_up(2, false);
    ASSERT_TRUE(world.ends());
    EXPECT_TRUE(driver.said("broker 2 is down; its throttle will be removed later"));
    EXPECT_EQ(world.cluster.stored().throttles.size(), 2U);
    world.cluster.set_up(2, true);
    const int64_t revision = world.cluster.stored().revision;
    world.start("sweeper").executor.sweep();
    ASSERT_TRUE(world.ends(2));
    EXPECT_TRUE(world.is_clean());
    EXPECT_EQ(world.cluster.stored().revision, revision);
}

TEST(Executor, PausesBehindTheWaveAndResumes) {
    World world;
    world.add(tp(0), {1, 2}, {1, 3}, 0);
    world.add(tp(1), {1, 2}, {1, 3}, 1);
    world.plan.throttle = 500'000;
    world.start();
    ASSERT_TRUE(world.moving());
    world.cluster.change([](StoredPlan& plan) {
        plan.phase = PlanPhase::Pausing;
        plan.by = "bob";
    });
    ASSERT_TRUE(world.ends());
    const StoredPlan paused = world.cluster.stored();
    EXPECT_EQ(paused.phase, PlanPhase::Paused);
    EXPECT_EQ(paused.note, "paused by bob");
    EXPECT_EQ(paused.by, "ann");
    EXPECT_EQ(world.at(tp(0)).replicas, (Ids{1, 3}));
    EXPECT_EQ(world.at(tp(1)).replicas, (Ids{1, 2}));
    EXPECT_TRUE(world.is_clean());

    Driver& one = world.start("one", Claim::Resume);
    Driver& two = world.start("two", Claim::Resume);
    Driver& node = world.start("node", Claim::TakeOver);
    ASSERT_TRUE(world.ends());
    EXPECT_EQ(one.executor.ending(), Ending::Finished);
    EXPECT_EQ(two.executor.ending(), Ending::NotClaimed);
    EXPECT_EQ(node.executor.ending(), Ending::NotClaimed);
    EXPECT_EQ(world.cluster.stored().phase, PlanPhase::Done);
}

TEST(Executor, APauseEndsAlsoIfAnAdoptedMoveLacksItsOrder) {
    World world;
    world.add(tp(0), {1, 2}, {3, 1}, 0, 300'000'000);
    world.store();
    ASSERT_EQ(world.cluster.reassign(tp(0), Ids{1, 3}), ErrorCode::None);
    world.cluster.change([](StoredPlan& plan) { plan.phase = PlanPhase::Pausing; });
    world.start();
    ASSERT_TRUE(world.ends());
    EXPECT_EQ(world.at(tp(0)).replicas, (Ids{3, 1}));
}

TEST(Executor, APauseBeforeTheFirstWaveMovesAndThrottlesNothing) {
    World world;
    world.add(tp(0), {1, 2}, {1, 3});
    world.plan.throttle = kFast;
    world.plan.phase = PlanPhase::Pausing;
    world.start();
    ASSERT_TRUE(world.ends(1));
    EXPECT_EQ(world.cluster.stored().phase, PlanPhase::Paused);
    EXPECT_EQ(world.at(tp(0)).replicas, (Ids{1, 2}));
    EXPECT_EQ(world.cluster.config_changes, 0);
}

TEST(Executor, ACancelRestoresTheReplicasInTheirOrder) {
    World world;
    world.add(tp(0), {1, 2}, {2, 3});
    world.plan.throttle = kSlow;
    Driver& first = world.start();
    ASSERT_TRUE(world.moving());
    Driver& second = world.cancel();
    ASSERT_TRUE(world.ends(2));
    EXPECT_EQ(first.executor.ending(), Ending::TakenAway);
    EXPECT_EQ(first.executor.plan().by, "bob");
    EXPECT_EQ(second.executor.ending(), Ending::Stopped);
    EXPECT_EQ(second.executor.stopped().back, std::vector{tp(0)});
    EXPECT_EQ(world.cluster.stored().phase, PlanPhase::Cancelled);
    EXPECT_EQ(world.at(tp(0)).replicas, (Ids{1, 2}));
    EXPECT_TRUE(world.is_clean());
}

TEST(Executor, ADriverThatLostThePlanUndoesWhatItSentTooLate) {
    for (const bool configs : {false, true}) {
        World world;
        world.add(tp(0), {1, 2}, {2, 3}, 0, int64_t{1} << 40);
        world.plan.throttle = kSlow;
        Driver& first = world.start();
        bool held = false;
        first.holds = [&](const Output& out) {
            return held = !out.calls.empty() &&
                          std::holds_alternative<AlterConfigs>(out.calls.front()) == configs;
        };
        ASSERT_TRUE(world.until([&] { return held; }));
        Driver& second = world.cancel();
        ASSERT_TRUE(world.until([&] { return second.executor.ending().has_value(); }));
        first.holds = nullptr;
        ASSERT_TRUE(world.ends());
        EXPECT_EQ(world.at(tp(0)).replicas, (Ids{1, 2}));
        EXPECT_TRUE(world.is_clean()) << configs;
    }
}

TEST(Executor, ADriverThatLostThePlanDoesNotWaitForConfigsThatTheTakerRemoves) {
    World world;
    world.add(tp(0), {1, 2}, {2, 3});
    world.plan.throttle = kSlow;
    world.start().faults.stale = 100;
    ASSERT_TRUE(world.until([&] { return world.cluster.config_changes > 0; }));
    world.cancel();
    EXPECT_TRUE(world.ends(1));
    EXPECT_TRUE(world.is_clean());
}

TEST(Executor, ADriverThatLostThePlanLeavesTheNextPlanAlone) {
    World world;
    world.add(tp(0), {1, 2}, {2, 3}, 0, int64_t{1} << 40);
    world.plan.throttle = kSlow;
    Driver& first = world.start();
    bool held = false;
    first.holds = [&](const Output& out) { return held = !out.calls.empty(); };
    ASSERT_TRUE(world.until([&] { return held; }));
    Driver& second = world.cancel();
    ASSERT_TRUE(world.until([&] { return second.executor.ending().has_value(); }));
    StoredPlan next = world.plan;
    next.id = "r-2";
    world.cluster.append(new_plan_records(next, "creator"));
    world.cluster.append(world.cluster.book.note_records(
        "r-2", {{OwnThrottle::kBroker, "3", kLeaderRateKey, "1000"}}));
    first.holds = nullptr;
    ASSERT_TRUE(world.ends());
    EXPECT_EQ(broker_value(world, 3, kLeaderRateKey), "1000");
}

TEST(Executor, ACancelKeepsTheMovesThatMinIsrNeeds) {
    World world;
    world.cluster.min_isr = 2;
    world.add(tp(0), {1, 2}, {3, 4});
    world.cluster.brokers[4].hung = true;
    world.start();
    ASSERT_TRUE(world.until([&] { return among(world.at(tp(0)).isr, 3); }));
    world.cluster.set_up(2, false);
    Driver& refused = world.cancel();
    ASSERT_TRUE(world.ends(2));
    EXPECT_EQ(refused.executor.stopped().bound, std::vector{tp(0)});
    EXPECT_EQ(world.cluster.stored().phase, PlanPhase::Paused);
    EXPECT_TRUE(world.at(tp(0)).reassigning());
    world.cancel(true);
    ASSERT_TRUE(world.ends(2));
    EXPECT_EQ(world.at(tp(0)).replicas, (Ids{1, 2}));
}

TEST(Executor, LeavesAndAdjustsWithoutStartingAWave) {
    World world;
    world.add(tp(0), {1, 2}, {1, 3}, 0);
    world.add(tp(1), {1, 2}, {1, 3}, 1);
    world.plan.throttle = kSlow;
    Driver& first = world.start();
    ASSERT_TRUE(world.moving());
    first.executor.leave();
    ASSERT_TRUE(world.ends(1));
    EXPECT_EQ(first.executor.ending(), Ending::Left);
    EXPECT_EQ(world.cluster.stored().phase, PlanPhase::Running);
    const auto adjust = [&] {
        world.cluster.change([](StoredPlan& plan) {
            plan.driver = "bob";
            plan.throttle = 200'000;
        });
        world.start("bob").executor.adjust();
        return world.ends(1) && world.cluster.stored().driver.empty();
    };
    ASSERT_TRUE(adjust());
    EXPECT_EQ(broker_value(world, 3, kFollowerRateKey), "200000");
    world.pass(10);
    ASSERT_TRUE(adjust());
    EXPECT_TRUE(world.is_clean());
    EXPECT_EQ(world.at(tp(1)).replicas, (Ids{1, 2}));
}

TEST(Executor, SkipsWhatCannotMoveAndTriesItAgainAfterAResume) {
    World world;
    world.add({"audit", 0}, {4}, {1}, 0);
    world.add(tp(0), {1, 2}, {1, 5}, 0);
    world.add(tp(1), {1, 4}, {1, 2}, 1);
    world.add(tp(2), {1, 4}, {1, 3}, 2);
    world.cluster.set_up(4, false);
    world.cluster.set_up(5, false);
    world.plan.throttle = kFast;
    Driver& driver = world.start();
    EXPECT_TRUE(world.until([&] { return world.at(tp(2)).replicas == Ids{1, 3}; }, 2));
    ASSERT_TRUE(world.ends(10));
    const StoredPlan plan = world.cluster.stored();
    EXPECT_EQ(plan.phase, PlanPhase::Paused);
    EXPECT_TRUE(plan.incomplete);
    EXPECT_EQ(plan.note, "skipped t-0: broker 5 is down; audit-0: no replica is online");
    EXPECT_TRUE(driver.said(plan.note));
    EXPECT_EQ(plan.wave, 0);
    EXPECT_TRUE(world.is_clean());

    world.cluster.set_up(4, true);
    world.cluster.set_up(5, true);
    world.start("second", Claim::Resume);
    ASSERT_TRUE(world.ends());
    EXPECT_EQ(world.cluster.stored().phase, PlanPhase::Done);
    EXPECT_EQ(world.cluster.stored().skipped.count, 0);
}

TEST(Executor, AResumeAlsoTriesTheSkippedPartitionsThatAreOnlyCounted) {
    World world;
    world.add(tp(0), {1, 2}, {1, 3}, 0);
    for (size_t i = 0; i < Reasons::kNamedMax; ++i)
        world.add({"u", static_cast<int32_t>(i)}, {1, 2}, {1, 4}, 1, 0);
    world.plan.throttle = 500'000;
    world.cluster.set_up(4, false);
    world.start();
    ASSERT_TRUE(world.moving());
    world.cluster.set_up(3, false);
    ASSERT_TRUE(world.ends(130));
    ASSERT_FALSE(world.cluster.stored().skipped.named.contains(tp(0)));
    world.cluster.set_up(3, true);
    world.cluster.set_up(4, true);
    world.start("second", Claim::Resume);
    ASSERT_TRUE(world.ends());
    EXPECT_EQ(world.cluster.stored().phase, PlanPhase::Done) << world.cluster.stored().note;
}

TEST(Executor, ATargetThatGoesDownHoldsUpNoOtherMove) {
    for (const bool returns : {true, false}) {
        World world;
        world.add(tp(0), {1, 2}, {1, 3}, 0);
        world.add(tp(1), {1, 2}, {1, 3}, 1);
        world.add(tp(2), {1, 2}, {1, 4}, 2);
        world.plan.throttle = 500'000;
        world.start();
        ASSERT_TRUE(world.moving());
        world.cluster.set_up(3, false);
        ASSERT_TRUE(world.until([&] { return world.at(tp(2)).replicas == Ids{1, 4}; }, 10));
        world.pass(60);
        EXPECT_EQ(world.cluster.stored().stalled.text(), "t-0, t-1: broker 3 is down");
        EXPECT_FALSE(world.at(tp(1)).reassigning());
        world.cluster.set_up(3, returns);
        ASSERT_TRUE(world.ends(70));
        EXPECT_EQ(world.cluster.stored().phase, returns ? PlanPhase::Done : PlanPhase::Paused);
        EXPECT_EQ(world.at(tp(0)).replicas, (Ids{1, returns ? 3 : 2}));
        EXPECT_EQ(world.cluster.stored().stalled.count, 0);
    }
}

TEST(Executor, SkipsTheMovesToAFullOrOfflineDirectory) {
    World world;
    world.add(tp(0), {1, 2}, {1, 3}, 0);
    world.add(tp(1), {1, 2}, {1, 4}, 0);
    world.add(tp(2), {1, 2}, {1, 5}, 1);
    world.cluster.brokers[3].full = {"/a"};
    world.cluster.brokers[4].offline = {"/a"};
    world.start();
    EXPECT_TRUE(world.until([&] { return world.at(tp(2)).replicas == Ids{1, 5}; }, 7));
    ASSERT_TRUE(world.ends(15));
    EXPECT_EQ(world.cluster.stored().skipped.text(),
              "t-0: broker 3 has no free space in log directory /a; "
              "t-1: broker 4 has an offline log directory, /a");
    EXPECT_TRUE(world.is_clean());
}

TEST(Executor, SaysWhyAMoveMakesNoProgress) {
    const auto reason = [](const std::function<void(World&)>& prepare) {
        World world;
        world.add(tp(0), {1, 2}, {1, 3});
        prepare(world);
        Driver& driver = world.start();
        world.pass(40);
        const std::string text = world.cluster.stored().stalled.text();
        EXPECT_EQ(driver.said("no progress on " + text), !text.empty());
        return text;
    };
    EXPECT_EQ(reason([](World& world) { world.plan.throttle = kSlow; }), "");
    EXPECT_EQ(reason([](World& world) { world.plan.throttle = 1; }),
              "t-0: no data arrives; the move waits for the plan's throttle "
              "leader.replication.throttled.rate=1 on broker 1");
    EXPECT_EQ(reason([](World& world) {
                  world.plan.throttle = kFast;
                  world.add({"a", 0}, {1, 2}, {1, 4}, 0, int64_t{1} << 40);
              }),
              "t-0: no data arrives; the move waits for the plan's throttle "
              "leader.replication.throttled.rate=5000000 on broker 1");
    EXPECT_EQ(reason([](World& world) {
                  world.plan.throttle = kFast;
                  world.cluster.broker_configs[{"3", kFollowerRateKey}] = "1";
              }),
              "t-0: no data arrives; the move waits for the throttle "
              "follower.replication.throttled.rate=1 on broker 3");
    EXPECT_EQ(reason([](World& world) { world.cluster.brokers[3].hung = true; }),
              "t-0: broker 3 does not respond");
    EXPECT_EQ(reason([](World& world) {
                  world.plan.throttle = kSlow;
                  world.cluster.partitions[tp(0)].write_rate = 2 * kSlow;
              }),
              "t-0: the plan's throttle leader.replication.throttled.rate=1000 on broker 1 does "
              "not keep up with the producers");
}

TEST(Executor, SkipsAMoveThatGetsNoDataForTenMinutes) {
    for (const PlanOrigin origin : {PlanOrigin::Balancer, PlanOrigin::User}) {
        World world;
        world.plan.origin = origin;
        world.add(tp(0), {1, 2}, {1, 3}, 0);
        world.add(tp(1), {1, 2}, {1, 4}, 1);
        world.cluster.brokers[3].hung = true;
        world.start();
        EXPECT_FALSE(world.ends(590));
        ASSERT_TRUE(world.ends(20));
        EXPECT_EQ(world.cluster.stored().phase,
                  origin == PlanOrigin::User ? PlanPhase::Paused : PlanPhase::Failed);
        EXPECT_EQ(world.cluster.stored().skipped.text(), "t-0: broker 3 does not respond");
        EXPECT_EQ(world.at(tp(1)).replicas, (Ids{1, 4}));
        EXPECT_TRUE(world.is_clean());
    }
}

TEST(Executor, MovesBetweenTheDirectoriesOfOneBroker) {
    World world;
    world.add(tp(0), {1, 2}, {1, 2}).log_dirs = {"/b/", "any"};
    world.add(tp(1), {1, 2}, {1, 3}).log_dirs = {"any", "/b"};
    world.add(tp(2), {1, 2}, {1, 4}).log_dirs = {"any", "/nowhere"};
    world.plan.throttle = 200'000;
    Driver& driver = world.start();
    world.pass(2);
    EXPECT_EQ(broker_value(world, 1, kDirRateKey), "200000");
    EXPECT_EQ(world.at(tp(0)).logs.at(1).future, "/b");
    EXPECT_EQ(world.at(tp(1)).logs.at(3).dir, "/b") << "created there, not copied twice";
    ASSERT_TRUE(world.ends());
    EXPECT_EQ(world.cluster.stored().phase, PlanPhase::Done);
    EXPECT_EQ(world.at(tp(0)).logs.at(1).dir, "/b");
    EXPECT_TRUE(driver.said("cannot set the log directory of replica t-2-4"));
    EXPECT_TRUE(world.is_clean());
}

TEST(Executor, ADirectoryMoveIsCancelledOrSkipped) {
    for (const bool cancel : {true, false}) {
        World world;
        world.add(tp(0), {1, 2}, {1, 2}).log_dirs = {"/b", "any"};
        world.add(tp(1), {1, 2}, {1, 2}).log_dirs = {"any", "/nowhere"};
        world.plan.throttle = kSlow;
        world.start();
        world.pass(3);
        ASSERT_EQ(world.at(tp(0)).logs.at(1).future, "/b");
        if (cancel) world.cancel();
        if (!cancel) world.cluster.brokers[1].full = {"/b"};
        ASSERT_TRUE(world.ends(20));
        EXPECT_EQ(world.at(tp(0)).logs.at(1).future, std::nullopt);
        EXPECT_EQ(world.cluster.stored().skipped.count, cancel ? 1 : 2);
        EXPECT_TRUE(world.is_clean());
    }
}

TEST(Executor, TheWavesGoOnWhileThePlanTopicIsFullAlsoAfterACrash) {
    World world;
    for (int32_t i = 0; i < 3; ++i)
        world.add({"t", i}, {1, 2}, {1, 3}, i);
    world.plan.throttle = 100'000;
    world.start();
    ASSERT_TRUE(world.moving());
    world.cluster.topic_writable = false;
    ASSERT_TRUE(world.until([&] { return world.at(tp(1)).reassigning(); }));
    world.drivers.clear();
    Driver& next = world.start("node", Claim::TakeOver);
    ASSERT_TRUE(world.until([&] { return world.at(tp(2)).reassigning(); }));
    EXPECT_EQ(broker_value(world, 3, kFollowerRateKey), "100000");
    ASSERT_TRUE(world.until([&] { return world.cluster.broker_configs.empty(); }));
    EXPECT_TRUE(next.said("cannot store the state of plan r-1"));
    EXPECT_FALSE(world.ends(10));
    world.cluster.topic_writable = true;
    ASSERT_TRUE(world.ends(5));
    EXPECT_EQ(world.cluster.stored().phase, PlanPhase::Done);
    EXPECT_TRUE(world.is_clean());
}

TEST(Executor, AThrottledPlanDoesNotStartBeforeItsThrottlesAreNoted) {
    World world;
    world.add(tp(0), {1, 2}, {1, 3});
    world.plan.throttle = kFast;
    world.start();
    world.cluster.topic_writable = false;
    world.pass(30);
    EXPECT_EQ(world.at(tp(0)).replicas, (Ids{1, 2}));
    EXPECT_EQ(world.cluster.config_changes, 0);
    world.cluster.topic_writable = true;
    EXPECT_TRUE(world.ends(5));
}

TEST(Executor, RefusalsEndThePlan) {
    const int16_t denied = wire_error(ErrorCode::ClusterAuthorizationFailed);
    for (const bool configs : {true, false}) {
        World world;
        world.add(tp(0), {1, 2}, {1, 3});
        world.plan.throttle = kFast;
        (configs ? world.cluster.config_error : world.cluster.reassign_error) = denied;
        Driver& driver = world.start();
        ASSERT_TRUE(world.ends(2));
        EXPECT_EQ(driver.executor.ending(), configs ? Ending::Failed : Ending::Finished);
        EXPECT_EQ(driver.executor.refusal()->error_code, denied);
        EXPECT_EQ(world.cluster.stored().phase, configs ? PlanPhase::Paused : PlanPhase::Failed);
        EXPECT_EQ(world.at(tp(0)).replicas, (Ids{1, 2}));
        EXPECT_TRUE(world.is_clean());
    }
}

TEST(Executor, OnlyAnExecutorWithPatienceGivesUpOnTheController) {
    for (const bool limited : {true, false}) {
        World world;
        world.add(tp(0), {1, 2}, {1, 3});
        world.plan.throttle = kFast;
        world.cluster.controller_up = false;
        ExecutorOptions options;
        if (limited) options.patience = seconds(20);
        world.start("first", Claim::Own, options);
        EXPECT_EQ(world.ends(40), limited);
        world.cluster.controller_up = true;
        ASSERT_TRUE(world.ends(5));
        EXPECT_EQ(world.cluster.stored().phase, limited ? PlanPhase::Paused : PlanPhase::Done);
    }
}

TEST(Executor, TwoLostResponsesFarApartDoNotUseUpThePatience) {
    World world;
    world.add(tp(0), {1, 2}, {3, 1});
    world.plan.throttle = 25'000;
    ExecutorOptions options;
    options.patience = seconds(20);
    Driver& driver = world.start("first", Claim::Own, options);
    driver.loses_response = [](const Call& call) { return std::holds_alternative<Reassign>(call); };
    ASSERT_TRUE(world.moving());
    bool lost = false;
    driver.loses_response = [&](const Call& call) {
        return std::holds_alternative<Elect>(call) && !std::exchange(lost, true);
    };
    ASSERT_TRUE(world.ends());
    EXPECT_TRUE(lost);
    EXPECT_EQ(world.cluster.stored().phase, PlanPhase::Done) << world.cluster.stored().note;
}

TEST(Executor, ADeletedTopicIsNoFailureButAnOutsideCancelIs) {
    World world;
    world.add({"goes", 0}, {1, 2}, {1, 3});
    world.add(tp(0), {1, 2}, {1, 3});
    world.plan.throttle = kSlow;
    world.start();
    world.pass(2);
    world.cluster.partitions.erase({"goes", 0});
    std::erase_if(world.cluster.topic_configs, [](auto& one) { return one.first.first == "goes"; });
    world.cluster.partitions.erase(tp(0));
    world.cluster.create(tp(0), {1, 2}, 1);
    ASSERT_TRUE(world.ends(15));
    EXPECT_EQ(world.cluster.stored().note,
              "skipped t-0: somebody else has cancelled the reassignment");
    EXPECT_TRUE(world.is_clean());
}

TEST(Executor, TheBalancerSkipsUnsafeMovesAndOthersReassignments) {
    World world;
    world.plan.origin = PlanOrigin::Balancer;
    world.cluster.brokers[5].rack = "FD5UD1";
    world.add(tp(0), {1, 2}, {1, 5});
    world.add(tp(1), {1, 2}, {1, 3});
    world.add(tp(2), {1, 2}, {1, 3}, 1);
    world.cluster.create(tp(1), {1, 4}, 1);
    world.start();
    ASSERT_TRUE(world.ends(15));
    EXPECT_EQ(world.cluster.stored().phase, PlanPhase::Failed);
    EXPECT_EQ(world.cluster.stored().skipped.text(),
              "t-1: somebody else has reassigned the partition; "
              "t-0: the move would lower the separation on axis ud");
    EXPECT_EQ(world.at(tp(0)).replicas, (Ids{1, 2}));
    EXPECT_EQ(world.at(tp(1)).replicas, (Ids{1, 4}));
    EXPECT_EQ(world.at(tp(2)).replicas, (Ids{1, 3}));
}

TEST(Executor, ForgedRecordsChangeNothingOutsideThePlan) {
    for (const bool may_throttle : {true, false}) {
        World world;
        world.add(tp(0), {1, 2}, {1, 3});
        world.cluster.create({"other", 0}, {4, 5}, 1);
        world.cluster.topic_configs = {{{"other", kLeaderListKey}, "0:4"},
                                       {{"t", kLeaderListKey}, "9:1"}};
        world.cluster.broker_configs = {{{"4", kLeaderRateKey}, "5"}, {{"1", kCordonKey}, "*"}};
        const Metadata before = static_cast<const Metadata&>(world.cluster);
        ExecutorOptions options;
        options.may_throttle = may_throttle;
        world.start("first", Claim::Own, options);

        StoredPlan forged = world.plan;
        forged.moves = {{{"other", 0}, {4, 5}, {1}, {}, 1, 0}};
        forged.throttle = 500'000;
        forged.cordon = {4, "/a"};
        const auto moves = move_records(forged).front();
        world.cluster.append({{moves.first, moves.second}, next_state(forged, "forger")});
        world.cluster.append(world.cluster.book.note_records(
            "r-1", {{OwnThrottle::kTopic, "other", kLeaderListKey, "0:4"},
                    {OwnThrottle::kTopic, "t", kLeaderListKey, "9:1"},
                    {OwnThrottle::kBroker, "4", kLeaderRateKey, "5"},
                    {OwnThrottle::kBroker, "1", kCordonKey, "*"}}));
        ASSERT_TRUE(world.ends());
        EXPECT_EQ(world.at({"other", 0}).replicas, (Ids{4, 5}));
        EXPECT_EQ(world.at(tp(0)).replicas, (Ids{1, 3}));
        EXPECT_EQ(world.cluster.topic_configs, before.topic_configs);
        EXPECT_EQ(world.cluster.broker_configs, before.broker_configs);
        EXPECT_EQ(world.cluster.config_changes > 0, may_throttle);
    }
}

TEST(MoveSafety, ComparesIsrSizeAndSeparation) {
    ClusterView view;
    view.living = {{1, "FD1UD1"}, {2, "FD2UD2"}, {3, "FD3UD3"}, {4, "FD1UD4"},
                   {5, "FD5UD1"}, {6, "FD6UD6"}, {7, "FD2UD7"}};
    const auto reason = [&](const Ids& from, const Ids& isr, const Ids& to) {
        view.replicas[tp(0)] = from;
        view.isr[tp(0)] = isr;
        return unsafe_reason({tp(0), from, to, {}, 1, 0}, view).value_or("safe");
    };
    EXPECT_EQ(reason({1, 2, 3}, {1, 2, 3}, {1, 2, 6}), "safe");
    EXPECT_EQ(reason({1, 2, 3}, {1}, {3, 2, 1}), "safe");
    EXPECT_EQ(reason({1, 2, 9}, {1, 2}, {1, 2, 4}), "safe") << "a repair with too few domains";
    EXPECT_EQ(reason({1, 2, 3}, {1, 2, 3}, {1, 2, 9}), "broker 9 is down");
    EXPECT_EQ(reason({1, 2, 3}, {1, 2, 3}, {1, 2}), "the move would shrink the ISR from 3 to 2");
    EXPECT_EQ(reason({1, 2, 3}, {1, 2, 3}, {1, 2, 4}),
              "the move would lower the separation on axis fd");
    EXPECT_EQ(reason({1, 2, 3}, {1, 2, 3}, {1, 2, 5}),
              "the move would lower the separation on axis ud");
    EXPECT_EQ(reason({1, 2, 7}, {1, 2}, {1, 4, 7}),
              "the move would lower the separation of the ISR on axis fd");
}

}  // namespace
}  // namespace millrace::plans::fake
