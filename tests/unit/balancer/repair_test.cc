// tests/unit/balancer/repair_test.cc: lost brokers, outages and separation.
#include "unit/balancer/model_cluster.h"

namespace millrace::balancer {
namespace {

int64_t violations_in(const ModelCluster& cluster) {
    return placement::make_plan(cluster.snapshot(), {}).plan.summary.violations_before;
}

TEST(Repair, StartsWhenTheDelayIsOverAndKeepsBothAxes) {
    ModelCluster cluster(grid_racks());
    cluster.settings.mode = Mode::Repair;
    cluster.add_topic("t", 18, grid_diagonals());
    cluster.set_up(6, false);
    const Decision early = cluster.decide(seconds(299));
    EXPECT_TRUE(waits_for(early, "broker 6 is down"));
    EXPECT_EQ(early.retry_after, seconds(1));
    const Decision due = cluster.decide(seconds(1));
    EXPECT_EQ(due.goal, Goal::Repair);
    EXPECT_EQ(due.findings.under_replicated, 6);
    cluster.carry_out(due);
    EXPECT_EQ(cluster.replicas_on(6), 0);
    EXPECT_EQ(violations_in(cluster), 0);
    EXPECT_EQ(cluster.settle().verdict, Verdict::Balanced);
    EXPECT_EQ(cluster.carried_out.size(), 1U) << "mode repair does not even out";
}

TEST(Repair, EachModeRepairsOnlyAsDocumented) {
    for (const Mode mode : {Mode::Off, Mode::Advise}) {
        ModelCluster cluster({"a", "b", "c", "d"});
        cluster.settings.mode = mode;
        cluster.add_topic("t", 3, {{1, 2, 3}});
        cluster.set_up(3, false);
        EXPECT_EQ(cluster.next_plan().verdict, mode == Mode::Off ? Verdict::Off : Verdict::Advice);
        cluster.set_up(3, true);
        cluster.decide();
        cluster.settings.repair_delay = seconds(4);
        cluster.set_up(3, false);
        cluster.carry_out(cluster.decide(seconds(4)));
        EXPECT_EQ(cluster.replicas_on(3), 0);
    }
}

TEST(Repair, WaitsForAWholeDomainOrALargePart) {
    const std::vector<std::pair<Ids, std::string>> cases = {
        {{3, 6, 9}, "a whole domain"}, {{4, 5, 6}, "a whole domain"}, {{1, 2, 4, 9}, "4 of 9"}};
    for (const auto& [down, words] : cases) {
        ModelCluster cluster(grid_racks());
        cluster.add_topic("t", 9, grid_diagonals());
        for (const int32_t id : down)
            cluster.set_up(id, false);
        EXPECT_TRUE(waits_for(cluster.decide(seconds(1'799)), words));
        EXPECT_EQ(cluster.next_plan().verdict,
                  down.size() == 3 ? Verdict::Start : Verdict::Waiting);
    }
}

TEST(Repair, TheOnlyBrokerOfANeededDomainIsReplacedSoonerWithoutTheModes) {
    ModelCluster cluster({"a", "b", "c", "a"});
    cluster.settings.repair_delay = seconds(1);
    cluster.add_topic("t", 6, {{1, 2, 3}});
    cluster.set_up(3, false);
    EXPECT_TRUE(waits_for(cluster.decide(seconds(1)), "keep the replicas separated"));
    cluster.settings.mode = Mode::Off;
    cluster.carry_out(cluster.decide(seconds(1)));
    EXPECT_EQ(cluster.settle().verdict, Verdict::Off);
    EXPECT_EQ(cluster.replicas_on(3), 0);
}

TEST(Repair, GivesUpADomainAfterSixDelaysAndSeparatesWhenItReturns) {
    struct Case {
        std::vector<std::string> racks;
        std::vector<Ids> sets;
        Ids down;
    };
    const Case cases[] = {
        {{"FD0UD0", "FD1UD1", "FD2UD2", "FD0UD3"}, {{1, 2, 3}, {4, 2, 3}}, {2}},
        {{"a", "a", "b", "b", "c"}, {{1, 3, 5}, {2, 4, 5}}, {5}},
        {{"a", "a", "a", "a", "b", "b", "b", "b"}, {{1, 2, 5, 6}, {3, 4, 7, 8}}, {5, 6, 7, 8}},
        {grid_racks(), grid_diagonals(), {3, 6, 9}},
    };
    for (const auto& [racks, sets, down] : cases) {
        SCOPED_TRACE(racks.size());
        ModelCluster cluster(racks);
        cluster.add_topic("t", 6, sets);
        // The second loss meets the memory of the first.
        for (const Mode mode : {Mode::Repair, Mode::Continuous}) {
            cluster.settings.mode = mode;
            for (const int32_t id : down)
                cluster.set_up(id, false);
            const Decision early = cluster.decide(seconds(1'799));
            EXPECT_TRUE(waits_for(early, "1s more before a repair in the remaining domains"));
            EXPECT_EQ(early.retry_after, seconds(1));
            cluster.carry_out(cluster.decide(seconds(1)));
            EXPECT_EQ(cluster.settle().verdict, Verdict::Balanced);
            for (const int32_t id : down) {
                EXPECT_EQ(cluster.replicas_on(id), 0);
                cluster.set_up(id, true);
            }
            EXPECT_EQ(cluster.settle().verdict, Verdict::Balanced);
            EXPECT_EQ(violations_in(cluster), 0);
        }
    }
}

TEST(Repair, KeepsADomainWhoseOtherBrokerIsNotReady) {
    ModelCluster cluster({"a", "a", "b", "b", "c", "c"});
    cluster.add_topic("t", 1, {{1, 3, 5}});
    cluster.set_up(5, false);
    cluster.input.cluster.brokers.back().reported = false;
    const Decision decision = cluster.decide(seconds(2'000));
    ASSERT_EQ(decision.moves.size(), 1U);
    EXPECT_EQ(std::ranges::count(decision.moves[0].to, 6), 1);
}

TEST(Repair, TheLimitOfOfflineBrokersLeavesOutOnlyOneDomain) {
    ModelCluster cluster(grid_racks());
    cluster.add_topic("t", 9, grid_diagonals());
    for (int32_t id = 1; id <= 6; ++id)
        cluster.set_up(id, false);
    EXPECT_TRUE(waits_for(cluster.next_plan(), "6 of 9"));
}

TEST(Repair, UnregisteredBrokersWaitForNoDelayAndNoOutage) {
    ModelCluster cluster({"a", "a", "b", "b", "a", "c", "c"});
    cluster.add_topic("t", 1, {{1, 2, 3, 4}});
    cluster.add_topic("in-outage", 1, {{1, 6, 7}});
    const auto decide = [&] {
        Input input = cluster.input;
        std::erase_if(input.cluster.brokers, [](const Broker& one) { return one.rack == "b"; });
        input.stability.observe(input.now, input.cluster.brokers);
        input.now = input.now + seconds(10);
        return Balancer().decide(input);
    };
    for (const int32_t id : {3, 4})
        cluster.set_up(id, false);
    EXPECT_EQ(decide().verdict, Verdict::Start);
    for (const int32_t id : {6, 7})
        cluster.set_up(id, false);
    EXPECT_EQ(decide().moves.at(0).adding(), Ids{5}) << "as many as there are brokers for";
    cluster.add_broker("a");
    const Decision decision = decide();
    ASSERT_EQ(decision.moves.size(), 1U) << decision.reason;
    EXPECT_TRUE(std::ranges::is_permutation(decision.moves[0].to, Ids{1, 2, 5, 8}));
}

TEST(Repair, PartitionsThatCannotMoveHoldUpNoOthers) {
    ModelCluster cluster({"a", "b", "c", "d"});
    cluster.settings.excluded_topics = {"*"};
    cluster.settings.max_bytes_per_day = 0;
    cluster.settings.quiet_hours = {{0, 24 * 60}};
    cluster.add_topic("single", 1, {{1}});
    cluster.add_topic("wide", 1, {{1, 2, 3, 4}});
    cluster.add_topic("t", 6, {{1, 2, 3}});
    cluster.set_up(1, false);
    cluster.settle();
    EXPECT_EQ(cluster.replicas_on(1, "t"), 0);
    EXPECT_EQ(cluster.replicas_on(1), 2);
}

TEST(Repair, PassesTheHighWaterMarkOnlyWithoutAnotherPlace) {
    ModelCluster cluster({"a", "b", "c", "d"});
    cluster.settings.mode = Mode::Repair;
    cluster.add_topic("t", 20, {{1, 2}});
    cluster.broker(3).dirs[0].capacity_bytes = cluster.broker(4).dirs[0].capacity_bytes = 10 * kMiB;
    cluster.set_up(1, false);
    EXPECT_TRUE(waits_for(cluster.settle(), "disk space"));
    EXPECT_EQ(cluster.replicas_on(3), 9);
    EXPECT_EQ(cluster.replicas_on(4), 9);
}

TEST(Repair, AvoidsAFullBrokerWhereBothAxesAreTight) {
    ModelCluster cluster(grid_racks());
    cluster.settings.mode = Mode::Repair;
    cluster.add_topic("t", 18, grid_diagonals());
    cluster.broker(2).dirs[0].capacity_bytes = 6 * kMiB;
    cluster.set_up(9, false);
    EXPECT_EQ(cluster.settle().verdict, Verdict::Balanced);
    EXPECT_EQ(cluster.replicas_on(9), 0);
    EXPECT_EQ(cluster.bytes_copied(), 12 * kMiB);
}

/// The copies of the first plan that a later plan removed.
int64_t copies_in_vain(ModelCluster& cluster) {
    int64_t count = 0;
    for (const plans::PlannedMove& move : cluster.carried_out.at(0).moves) {
        for (const int32_t id : move.adding())
            count += lists(cluster.partition(move.partition).replicas, id) ? 0 : 1;
    }
    return count;
}

TEST(Repair, LeavesUserTopicsEvenAlthoughInternalTopicsAreNot) {
    ModelCluster cluster({"", "", "", ""});
    cluster.add_topic("t", 24, {{1, 2}, {3, 4}, {1, 3}, {2, 4}, {1, 4}, {2, 3}});
    cluster.add_topic("__consumer_offsets", 24, {{1, 4}, {2, 4}, {1, 3}, {2, 3}}, 0);
    cluster.set_up(4, false);
    cluster.carry_out(cluster.next_plan());
    EXPECT_EQ(cluster.spread("t"), 0);
    cluster.settle();
    EXPECT_EQ(cluster.bytes_copied(), 12 * kMiB);
}

TEST(Repair, WithTheNextPlansItCopiesNoMoreThanOneEvenPlan) {
    for (int32_t lost = 1; lost <= 10; ++lost) {
        ModelCluster cluster(grid_racks());
        cluster.add_topic("t", 12, grid_diagonals());
        cluster.add_broker("FD0UD1");
        cluster.settle();
        cluster.carried_out.clear();
        cluster.set_up(lost, false);
        placement::Request request;
        request.balance = true;
        const int64_t least = make_plan(cluster.snapshot(), request).plan.summary.bytes_moved;
        cluster.settle();
        EXPECT_EQ(copies_in_vain(cluster), 0) << lost;
        EXPECT_EQ(cluster.bytes_copied(), least) << lost;
    }
}

TEST(Repair, ABrokerThatKeepsRestartingDelaysItOnlySoLong) {
    ModelCluster cluster({"a", "b", "c", "d"});
    cluster.add_topic("t", 3, {{1, 2, 3}});
    cluster.set_up(1, false);
    for (int minute = 1; minute < 15; ++minute) {
        cluster.set_up(2, true);
        EXPECT_EQ(cluster.decide().verdict, Verdict::Waiting);
    }
    EXPECT_EQ(cluster.decide().verdict, Verdict::Start);
}

TEST(Repair, ReplacesABrokerThatIsNoLongerRegistered) {
    ModelCluster cluster({"a", "b", "c", "d"});
    cluster.add_topic("t", 1, {{1, 2, 4}});
    cluster.set_up(4, false);
    Input input = cluster.input;
    input.cluster.brokers.pop_back();
    input.stability.observe(input.now, input.cluster.brokers);
    input.now = input.now + seconds(300);
    const Decision decision = Balancer().decide(input);
    ASSERT_EQ(decision.moves.size(), 1U) << decision.reason;
    EXPECT_EQ(decision.moves[0].adding(), Ids{3});
}

TEST(Separation, IsRestoredWithThePlannersBytes) {
    ModelCluster cluster(grid_racks());
    cluster.settings.mode = Mode::Repair;
    cluster.add_topic("t", 12, {{1, 4, 7}, {1, 2, 3}, {1, 5, 9}});
    const int64_t least = placement::make_plan(cluster.snapshot(), {}).plan.summary.bytes_moved;
    EXPECT_EQ(cluster.settle().verdict, Verdict::Balanced);
    EXPECT_EQ(cluster.carried_out.at(0).findings.not_separated, 8);
    EXPECT_EQ(violations_in(cluster), 0);
    EXPECT_EQ(cluster.bytes_copied(), least);
}

TEST(Separation, AvoidsABrokerThatHasSomeSpaceButTooLittle) {
    ModelCluster cluster({"FD2UD0", "FD1UD2", "FD0UD1", "FD2UD2", "FD1UD1", "FD0UD0"});
    cluster.settings.mode = Mode::Repair;
    cluster.add_topic("t", 1, {{5, 1, 2}});
    cluster.broker(3).dirs[0].capacity_bytes = kMiB / 2;
    cluster.settle();
    EXPECT_EQ(violations_in(cluster), 0);
}

TEST(Separation, IsNotJudgedWhileABrokerHasNoRack) {
    ModelCluster cluster({"a", "a", "b", ""});
    cluster.settings.mode = Mode::Repair;
    cluster.add_topic("t", 2, {{1, 2}});
    EXPECT_TRUE(waits_for(cluster.next_plan(), "broker 4 has no rack"));
}

}  // namespace
}  // namespace millrace::balancer
