// tests/unit/plans/stalled_moves_test.cc: moves without progress leave their wave and name the
// cause.
#include <gtest/gtest.h>

#include "fake_cluster.h"
#include "millrace/plans/stall_survey.h"

namespace millrace::plans::fake {
namespace {

TopicPartition stuck_part() { return {"t", 0}; }
TopicPartition next_part() { return {"u", 0}; }

struct StallCase {
    const char* reason;
    std::function<void(Cluster&)> cause;
};

/// For a move of t-0 from {1, 2} to {1, 3}.
std::vector<StallCase> stall_cases() {
    return {
        {"broker 1 has a damaged log, and no running replica has offsets 20 to 39",
         [](Cluster& cluster) { cluster.partitions[stuck_part()].logs[1].damaged = true; }},
        {"broker 3 waits for the object store (the store does not answer)",
         [](Cluster& cluster) { cluster.partitions[stuck_part()].store_hangs = true; }},
        {"broker 3 does not respond", [](Cluster& cluster) { cluster.brokers[3].hung = true; }},
        {"broker 3 does not fetch from broker 1",
         [](Cluster& cluster) { cluster.partitions[stuck_part()].unfetched = true; }},
        {"no data arrives; the move waits for the throttle leader.replication.throttled.rate=2 on "
         "broker 1",
         [](Cluster& cluster) {
             cluster.topic_configs[{"t", kLeaderListKey}] = "0:1";
             cluster.broker_configs[{"1", kLeaderRateKey}] = "2";
             cluster.broker_configs[{"3", kFollowerRateKey}] = "1";  // not in force without a list
         }},
        {"broker 3 is down", [](Cluster& cluster) { cluster.set_up(3, false); }},
        {"broker 3 has no free space in log directory /a",
         [](Cluster& cluster) { cluster.brokers[3].full = {"/a"}; }},
        {"the partition has no leader and broker 1 has an offline log directory, /a",
         [](Cluster& cluster) {
             cluster.brokers[1].offline = {"/a"};
             cluster.partitions[stuck_part()].isr.clear();
             cluster.partitions[stuck_part()].leader = -1;
         }},
    };
}

TEST(StalledMoves, LeaveTheirWaveAndNameTheCause) {
    for (const auto& [reason, cause] : stall_cases()) {
        SCOPED_TRACE(reason);
        World world;
        world.add(stuck_part(), {1, 2}, {1, 3}, 0);
        world.add(next_part(), {2, 5}, {2, 4}, 1);
        cause(world.cluster);
        Driver& driver = world.start();
        EXPECT_TRUE(world.until([&] { return world.at(next_part()).replicas == Ids{2, 4}; }, 15));
        world.pass(5);
        EXPECT_TRUE(driver.said(std::string("t-0: ") + reason)) << world.cluster.trace;
    }
}

Reasons survey(Cluster& cluster) {
    StallSurvey survey(cluster.view({{stuck_part()}, {}, {}}).ongoing);
    const Instant limit = cluster.now + StallSurvey::kWatchTime + seconds(2);
    while (!survey.ended() && cluster.now < limit) {
        Output out = survey.step(cluster.now, cluster.view(survey.scope()));
        for (Call& call : out.calls)
            cluster.serve(call);
        survey.answered(cluster.now, out.calls);
        while (cluster.now < out.wake)
            cluster.tick();
    }
    EXPECT_TRUE(survey.ended());
    return survey.stalled();
}

TEST(StalledMoves, ASurveyNamesTheSameCausesForReassignmentsOfOtherTools) {
    for (const auto& [reason, cause] : stall_cases()) {
        Cluster cluster(5);
        cluster.create(stuck_part(), {1, 2}, 1'000'000);
        cluster.reassign(stuck_part(), Ids{1, 3});
        cause(cluster);
        cluster.tick();
        EXPECT_EQ(survey(cluster).text(), std::string("t-0: ") + reason);
    }
    Cluster cluster(5);
    cluster.create(stuck_part(), {1, 2}, int64_t{1} << 40);
    cluster.reassign(stuck_part(), Ids{1, 3});
    const Instant begin = cluster.now;
    EXPECT_EQ(survey(cluster).count, 0);
    EXPECT_LT(cluster.now - begin, seconds(2));
}

TEST(StalledMoves, GoOnWhenTheCauseIsGone) {
    World world;
    world.add(stuck_part(), {1, 2}, {1, 3});
    world.cluster.partitions[stuck_part()].logs[1].damaged = true;
    world.start();
    EXPECT_FALSE(world.ends(590));
    world.cluster.partitions[stuck_part()].logs[1].damaged = false;
    ASSERT_TRUE(world.ends(5));
    EXPECT_EQ(world.cluster.stored().phase, PlanPhase::Done);
}

TEST(StalledMoves, TheWritesToANewReplicaThatIsInSyncAreNoProgressOfAnother) {
    World world;
    world.add(stuck_part(), {1, 2}, {3, 4});
    world.cluster.partitions[stuck_part()].write_rate = 1'000;
    world.cluster.brokers[4].hung = true;
    world.start();
    world.pass(15);
    EXPECT_EQ(world.cluster.stored().stalled.text(), "t-0: broker 4 does not respond");
}

TEST(StalledMoves, AMoveThatWaitsForThePlansOwnThrottleKeepsItsWave) {
    World world;
    world.add(stuck_part(), {1, 2}, {1, 3}, 0);
    world.add(next_part(), {1, 2}, {1, 3}, 1);
    world.plan.throttle = 1;
    world.start();
    world.pass(100);
    EXPECT_FALSE(world.at(next_part()).reassigning());
    EXPECT_TRUE(is_pace_of_plan(world.cluster.stored().stalled.named.at(stuck_part())));
}

TEST(StalledMoves, TheExcessOverTheLimitIsSkippedSoThatLaterWavesRun) {
    World world;
    for (int32_t i = 0; i < static_cast<int32_t>(Reasons::kNamedMax) + 3; ++i)
        world.add({"t", i}, {1, 2}, {1, 3}, 0);
    world.add(next_part(), {1, 2}, {1, 4}, 1);
    world.cluster.brokers[3].hung = true;
    world.start();
    world.pass(60);
    EXPECT_EQ(world.at(next_part()).replicas, (Ids{1, 2}));
    world.pass(20);
    EXPECT_EQ(world.at(next_part()).replicas, (Ids{1, 4}));
    EXPECT_EQ(world.cluster.stored().skipped.count, 3);
    EXPECT_EQ(world.cluster.stored().stalled.count, Reasons::kNamedMax);
}

TEST(StalledMoves, DoNotHoldUpAPauseForEver) {
    World world;
    world.add(stuck_part(), {1, 2}, {1, 3});
    world.cluster.brokers[3].hung = true;
    world.start();
    ASSERT_TRUE(world.moving());
    world.cluster.change([](StoredPlan& plan) { plan.phase = PlanPhase::Pausing; });
    ASSERT_TRUE(world.ends(80));
    EXPECT_EQ(world.cluster.stored().phase, PlanPhase::Paused);
    EXPECT_EQ(world.cluster.stored().skipped.text(), "t-0: broker 3 does not respond");
    EXPECT_TRUE(world.is_clean());
}

TEST(StalledMoves, AFullSourceAndAReplicaThatStaysBehindAreNoObstacles) {
    World world;
    world.plan.origin = PlanOrigin::Balancer;
    world.add(stuck_part(), {1, 2, 3}, {4, 2, 3});
    world.cluster.brokers[1].full = world.cluster.brokers[2].full = {"/a", "/b"};
    world.cluster.partitions[stuck_part()].isr = {1, 3};
    world.start();
    ASSERT_TRUE(world.ends(3));
    EXPECT_EQ(world.cluster.stored().phase, PlanPhase::Done);
}

}  // namespace
}  // namespace millrace::plans::fake
