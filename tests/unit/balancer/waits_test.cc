// tests/unit/balancer/waits_test.cc: when no plan starts, and when a running plan stops.
#include "unit/balancer/model_cluster.h"

namespace millrace::balancer {
namespace {

/// Broker 4 is empty, so there is always something to do.
class Waits : public testing::Test, public ModelCluster {
  public:
    Waits() : ModelCluster({"a", "b", "c", "d"}) { add_topic("t", 12, {{1, 2, 3}}); }

    std::string stop_reason(const plans::StoredPlan& plan) {
        return reason_to_stop(plan, input.cluster.brokers, settings, input.stability, input.now,
                              input.wall)
            .value_or("");
    }
};

TEST_F(Waits, OnlyContinuousEvensOut) {
    const std::pair<const char*, Verdict> cases[] = {{"off", Verdict::Off},
                                                     {"advise", Verdict::Advice},
                                                     {"repair", Verdict::Balanced},
                                                     {"continuous", Verdict::Start}};
    for (const auto& [name, verdict] : cases) {
        settings.mode = parse_mode(name).value();
        EXPECT_STREQ(mode_name(settings.mode), name);
        EXPECT_EQ(next_plan().verdict, verdict) << name;
    }
    settings.paused = true;
    EXPECT_EQ(next_plan().verdict, Verdict::Paused);
    EXPECT_FALSE(parse_mode("on"));
}

TEST_F(Waits, ARollingRestartStartsNothing) {
    for (int32_t id = 1; id <= 4; ++id) {
        set_up(id, false);
        EXPECT_EQ(decide(seconds(290)).verdict, Verdict::Waiting);
        set_up(id, true);
        EXPECT_TRUE(waits_for(decide(seconds(290)), fmt::format("broker {} came up", id)));
    }
    ++broker(2).epoch;
    EXPECT_TRUE(waits_for(decide(seconds(299)), "broker 2 restarted"));
    EXPECT_EQ(decide(seconds(1)).verdict, Verdict::Start);
}

TEST_F(Waits, MaintenanceHoldsRepairAndItsTimeDoesNotCount) {
    broker(1).maintenance = true;
    set_up(1, false);
    EXPECT_TRUE(waits_for(next_plan(), "broker 1 is in maintenance"));
    broker(1).maintenance = false;
    EXPECT_TRUE(waits_for(decide(seconds(299)), "may return"));
    EXPECT_EQ(decide(seconds(1)).verdict, Verdict::Start);
}

TEST_F(Waits, OnlyPartitionsThatAreNotAtRestStay) {
    partition({"t", 0}).reassigning = true;
    partition({"t", 3}).isr = partition({"t", 6}).isr = {1, 2};
    broker(2).reported = false;
    EXPECT_TRUE(waits_for(settle(), "a reassignment of 1 partition"));
    EXPECT_EQ(replicas_on(4), 9);
    for (const int32_t index : {0, 3, 6})
        EXPECT_EQ(partition({"t", index}).replicas, (Ids{1, 2, 3}));
}

TEST_F(Waits, ABrokerGetsReplicasWhenItHasReportedAndCaughtUp) {
    broker(4).reported = false;
    EXPECT_TRUE(waits_for(next_plan(), "broker 4 has not reported"));
    broker(4).reported = true;
    Partition& lagging = add_topic("lagging", 1, {{1, 4}}).partitions[0];
    lagging.isr = {1};
    EXPECT_TRUE(waits_for(next_plan(), "broker 4 has 1 replica out of sync"));
    lagging.isr = {1, 4};
    EXPECT_EQ(decide().verdict, Verdict::Start);
}

TEST_F(Waits, TheClusterIsNotCalledBalancedWhileAMoveIsOnlyPutOff) {
    settle();
    Partition& added = add_topic("new", 1, {{1, 2}}).partitions[0];
    added.traffic = -1;
    EXPECT_TRUE(waits_for(decide(), "still being measured"));
    EXPECT_EQ(next_plan().verdict, Verdict::Balanced) << "its leader reports no traffic";

    settings.excluded_topics = {"t", "new"};
    Partition& lagging = add_topic("lagging", 1, {{1, 2}}).partitions[0];
    lagging.isr = {1};
    EXPECT_TRUE(waits_for(next_plan(), "1 partition with a replica out of sync"));
    lagging.isr = {1, 2};
    EXPECT_EQ(decide().verdict, Verdict::Start);
}

TEST_F(Waits, QuietHoursMayPassMidnight) {
    settings.quiet_hours = {{23 * 60, 90}};
    const Decision quiet = decide(seconds(3'600));
    EXPECT_TRUE(waits_for(quiet, "until 01:30 UTC"));
    EXPECT_EQ(quiet.retry_after, seconds(1'800));
    EXPECT_EQ(decide(seconds(1'800)).verdict, Verdict::Start);
    EXPECT_EQ(decide(seconds(int64_t{22} * 3'600)).retry_after, seconds(7'200));
}

TEST_F(Waits, AUsersPlanComesFirst) {
    input.user_is_active = true;
    plans::StoredPlan& plan = store({}, plans::PlanPhase::Running);
    EXPECT_TRUE(waits_for(next_plan(), "a user's plan is running"));
    input.user_is_active = false;
    plan.phase = plans::PlanPhase::Paused;
    EXPECT_TRUE(waits_for(next_plan(), "was paused by a user"));
    plan.phase = plans::PlanPhase::Done;
    EXPECT_TRUE(waits_for(decide(seconds(299)), "a user's plan ended"));
    EXPECT_EQ(decide(seconds(1)).verdict, Verdict::Start);
}

TEST_F(Waits, ThePauseAfterAFailureDoubles) {
    Decision decision = next_plan();
    for (const int64_t pause : {300, 600, 1'200, 2'400, 3'600, 3'600}) {
        start(decision).phase = plans::PlanPhase::Failed;
        EXPECT_TRUE(waits_for(decide(seconds(pause - 1)), "did not complete"));
        decision = decide(seconds(1));
    }
    carry_out(decision);
    decide();
    EXPECT_EQ(input.memory.times().failures, 0);
}

TEST_F(Waits, APlanGoesOnThroughARestartButStopsForARepair) {
    const plans::StoredPlan& plan = start(next_plan());
    set_up(1, false);
    decide(seconds(299));
    EXPECT_EQ(stop_reason(plan), "");
    const Decision repair = decide(seconds(1));
    EXPECT_EQ(stop_reason(plan), "broker 1 is lost, and its repair comes first");

    const plans::StoredPlan& repairing = start(repair);
    settings.mode = Mode::Repair;
    EXPECT_EQ(stop_reason(plan), "balancer.mode is now repair");
    EXPECT_EQ(stop_reason(repairing), "");
    set_up(1, true);
    decide(seconds(300));
    EXPECT_EQ(stop_reason(repairing), "the lost brokers are up again");
    broker(2).maintenance = true;
    EXPECT_EQ(stop_reason(repairing), "broker 2 is in maintenance");
    settings.paused = true;
    EXPECT_EQ(stop_reason(repairing), "the balancer was paused");
}

TEST_F(Waits, ABrokerThatCannotBeReplacedDoesNotStopEveryPlan) {
    add_broker("e");
    add_topic("single", 1, {{5}});
    set_up(5, false);
    const plans::StoredPlan& plan = start(next_plan());
    decide();
    EXPECT_EQ(goal_of(plan.reason), Goal::Replicas);
    EXPECT_EQ(stop_reason(plan), "");
}

}  // namespace
}  // namespace millrace::balancer
