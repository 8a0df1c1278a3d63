// tests/unit/balancer/balancer_test.cc: evening out replicas, bytes, disks and leaders.
#include "unit/balancer/model_cluster.h"

namespace millrace::balancer {
namespace {

/// The planner's proven lower bound for an even spread.
int64_t bytes_bound(const ModelCluster& cluster, const Ids& away_from = {}) {
    placement::Request request;
    request.topics = {"events"};
    request.balance = true;
    request.away_from = away_from;
    const placement::Summary summary = make_plan(cluster.snapshot(), request).plan.summary;
    return summary.bytes_moved - summary.gap_bytes;
}

/// As `millrace broker drain` does it. Returns the bytes moved.
int64_t drain_broker(ModelCluster& cluster, int32_t id) {
    placement::Request request;
    request.away_from = {id};
    request.only_leaving = request.by_load = true;
    const placement::Plan plan = make_plan(cluster.snapshot(), request).plan;
    std::vector<plans::PlannedMove> moves;
    for (const placement::Change& change : plan.changes) {
        moves.push_back(
            {{change.name.topic, change.name.partition}, change.from, change.to, {}, 0, 0});
        cluster.apply(moves.back());
    }
    cluster.broker(id).cordoned = true;
    cluster.store(moves, plans::PlanPhase::Done);
    return plan.summary.bytes_moved;
}

TEST(Balancer, GrowsFromThreeToSixAndShrinksToFourNearTheBound) {
    for (const size_t offsets : {size_t{0}, size_t{50}}) {
        ModelCluster cluster({"FD0UD0", "FD1UD1", "FD2UD2"});
        Rng rng(offsets);
        for (Partition& p : cluster.add_topic("events", 48, {{1, 2, 3}}).partitions)
            p.size_bytes = 16 * kMiB + rng.between(0, 200'000);
        for (const char* rack : {"FD3UD3", "FD0UD1", "FD2UD3"})
            cluster.add_broker(rack);
        int64_t bound = bytes_bound(cluster);
        cluster.add_topic("__millrace_plans", 1, {{1, 2, 3}}, 5'000);
        cluster.add_topic("__consumer_offsets", offsets, {{1, 2, 3}}, 100);
        EXPECT_EQ(cluster.settle().verdict, Verdict::Balanced);
        EXPECT_EQ(cluster.spread("events"), 0);
        EXPECT_LE(cluster.spread(), 1);
        int64_t drained = 0;
        for (const int32_t id : {6, 5}) {
            bound += bytes_bound(cluster, {id});
            drained += drain_broker(cluster, id);
            EXPECT_EQ(cluster.settle().verdict, Verdict::Balanced);
            EXPECT_EQ(cluster.replicas_on(id), 0);
        }
        EXPECT_LE(cluster.spread("events"), 1);
        EXPECT_LE(cluster.spread(), 1);
        EXPECT_LE(cluster.bytes_copied() + drained, bound * 11 / 10);
    }
}

TEST(Balancer, FillsNewBrokersOfALargeClusterInSeveralPlans) {
    ModelCluster cluster({"a", "b", "c", "a", "b", "c"});
    cluster.add_topic("t", 4'200, {{1, 2, 3}});
    EXPECT_EQ(cluster.settle().verdict, Verdict::Balanced);
    EXPECT_EQ(cluster.spread(), 0);
    EXPECT_EQ(cluster.bytes_copied(), 6'300 * kMiB);
    std::map<std::pair<int32_t, int32_t>, int> copies;
    for (const plans::PlannedMove& move : cluster.carried_out.at(0).moves)
        ASSERT_LE(++copies[std::pair(move.wave, move.adding().at(0))], 5);
}

TEST(Balancer, ChangesSeveralReplicasAtOnceWhereBothAxesAreTight) {
    ModelCluster cluster({"FD0UD0", "FD1UD1", "FD2UD2", "FD0UD1", "FD1UD2", "FD2UD0"});
    cluster.add_topic("t", 1'100, {{1, 2, 3}});
    cluster.settle();
    EXPECT_EQ(cluster.spread(), 0);
    EXPECT_EQ(cluster.bytes_copied(), 1'650 * kMiB);
}

TEST(Balancer, ALargeClusterWithOverlappingDomainsGrowsNearTheBound) {
    ModelCluster cluster({"FD0UD0", "FD1UD1", "FD2UD2", "FD3UD3", "FD0UD1", "FD2UD3"});
    cluster.add_topic("events", 1'200, {{1, 2, 3}});
    const int64_t bound = bytes_bound(cluster);
    cluster.settle();
    EXPECT_LE(cluster.spread(), 1);
    EXPECT_LE(cluster.bytes_copied(), bound * 11 / 10);
}

TEST(Balancer, ExchangesLargeForSmallReplicasAndKeepsTheCounts) {
    ModelCluster cluster({"", "", "", ""});
    cluster.add_topic("large", 16, {{1, 2}}, 100 * kMiB);
    cluster.add_topic("small", 16, {{3, 4}}, kMiB);
    EXPECT_LE(cluster.settle().findings.bytes_imbalance_percent, 10);
    EXPECT_EQ(cluster.carried_out.at(0).goal, Goal::Bytes);
    EXPECT_EQ(cluster.spread(), 0);
    EXPECT_LE(cluster.bytes_copied(), 16 * 101 * kMiB);
}

TEST(Balancer, ExchangesWholeSetsWhereBothAxesAreTight) {
    ModelCluster cluster(grid_racks());
    for (Partition& p : cluster.add_topic("t", 36, grid_diagonals()).partitions)
        p.size_bytes = lists(p.replicas, 1) ? 100 * kMiB : kMiB;
    EXPECT_LE(cluster.settle().findings.bytes_imbalance_percent, 10);
    EXPECT_EQ(cluster.spread(), 0);
    EXPECT_EQ(cluster.bytes_copied(), kMiB * 8 * 3 * 101);
}

TEST(Balancer, LeavesExcludedTopicsAndCordonedBrokersAlone) {
    ModelCluster cluster({"", "", "", ""});
    cluster.settings.excluded_topics = {"keep-*", "one"};
    for (const char* name : {"keep-1", "one", "one-more"})
        cluster.add_topic(name, 4, {{1, 2}});
    cluster.broker(4).dirs[0].cordoned = true;
    cluster.settle();
    EXPECT_EQ(cluster.replicas_on(3), 4);
    EXPECT_EQ(cluster.replicas_on(3, "one-more"), 4);
    EXPECT_EQ(cluster.replicas_on(4), 0);
}

TEST(Balancer, CopiesNoMoreThanTheDailyLimit) {
    ModelCluster cluster({"", "", ""});
    cluster.settings.max_bytes_per_day = 5 * kMiB;
    cluster.add_topic("t", 12, {{1, 2}});
    EXPECT_TRUE(waits_for(cluster.settle(), "balancer.max.bytes.per.day"));
    EXPECT_EQ(cluster.bytes_copied(), 5 * kMiB);
    EXPECT_EQ(cluster.decide(seconds(int64_t{21} * 3'600)).verdict, Verdict::Waiting);
    cluster.decide(seconds(int64_t{3} * 3'600));
    EXPECT_EQ(cluster.settle().verdict, Verdict::Balanced);
    EXPECT_EQ(cluster.bytes_copied(), 8 * kMiB);
}

TEST(Disks, AFullDirectoryIsRelievedWithinItsBrokerFirst) {
    ModelCluster cluster({"a", "b", "c"});
    cluster.add_topic("t", 90, {{1, 2, 3}});
    cluster.broker(1).dirs = {
        {"/a", 100 * kMiB, 0, false}, {"/b", 900 * kMiB, 0, true}, {"/c", 100 * kMiB, 0, false}};
    EXPECT_EQ(cluster.settle().findings.full_dirs, 0);
    ASSERT_EQ(cluster.carried_out.size(), 1U);
    const Decision& plan = cluster.carried_out[0];
    EXPECT_EQ(plan.reason,
              "disk: /a on broker 1 is more than 85% full; move 10 partitions (10.5 MB)");
    EXPECT_EQ(plan.moves.back().wave, 1);
    EXPECT_EQ(cluster.broker(1).dirs[2].used_bytes, 10 * kMiB);
    cluster.undo(cluster.stored.begin()->second);
    EXPECT_EQ(cluster.settle().findings.full_dirs, 1);
}

TEST(Disks, ASmallBrokerIsNotFilledAgainToEvenTheCounts) {
    ModelCluster cluster({"", "", ""});
    cluster.add_topic("t", 135, {{1, 2}, {2, 3}, {3, 1}});
    cluster.broker(1).dirs[0].capacity_bytes = 100 * kMiB;
    EXPECT_TRUE(waits_for(cluster.settle(), "no suitable log directory has space"));
    EXPECT_EQ(cluster.replicas_on(1), 80);
    EXPECT_EQ(cluster.bytes_copied(), 10 * kMiB);
}

TEST(Disks, AFullBrokerIsRelievedWhereBothAxesAreTight) {
    ModelCluster cluster(grid_racks());
    cluster.add_topic("t", 54, grid_diagonals());
    cluster.broker(1).dirs[0].capacity_bytes = 20 * kMiB;
    EXPECT_EQ(cluster.settle().findings.full_dirs, 0);
    EXPECT_EQ(cluster.carried_out.at(0).goal, Goal::Disk);
    EXPECT_EQ(cluster.carried_out.at(0).bytes, 4 * kMiB) << "two partitions, two copies each";
    EXPECT_EQ(cluster.replicas_on(1), 16);
}

TEST(Disks, SpaceThatRetentionFreesForAWhileIsNotFilled) {
    ModelCluster cluster({"", "", ""});
    cluster.add_topic("t", 45, {{1, 2}, {2, 3}, {3, 1}});
    cluster.broker(1).dirs[0].capacity_bytes = 2'700 * kMiB;
    size_t settled = 0;
    for (int64_t step = 0; step < 200; ++step) {
        // From 90 to 102 MiB, in two groups that drop at nearly the same time.
        cluster.each([&](Partition& p) { p.size_bytes = (90 + (step + p.index % 2) % 13) * kMiB; });
        const Decision decision = cluster.decide(seconds(600));
        if (decision.verdict == Verdict::Start) cluster.carry_out(decision);
        if (step == 40) settled = cluster.carried_out.size();
    }
    EXPECT_GT(settled, 0U);
    EXPECT_EQ(cluster.carried_out.size(), settled) << cluster.carried_out.back().reason;
}

TEST(Disks, TheNextPlanWaitsUntilFilesAreDeleted) {
    ModelCluster cluster({"", ""});
    cluster.settings.delay = seconds(1);
    cluster.add_topic("t", 180, {{1}, {2}});
    cluster.broker(1).dirs[0].capacity_bytes = 100 * kMiB;
    cluster.start(cluster.decide()).phase = plans::PlanPhase::Done;
    EXPECT_TRUE(waits_for(cluster.decide(seconds(89)), "may not be deleted yet"));
    EXPECT_EQ(cluster.decide(seconds(1)).verdict, Verdict::Start);
}

TEST(Disks, OtherGoalsDoNotWaitForThatDeletion) {
    ModelCluster cluster({"", "", ""});
    cluster.settings.delay = seconds(1);
    cluster.add_topic("t", 90, {{1}});
    cluster.broker(1).dirs[0].capacity_bytes = 100 * kMiB;
    const Decision disk = cluster.decide();
    ASSERT_EQ(disk.goal, Goal::Disk);
    cluster.start(disk).phase = plans::PlanPhase::Done;
    const Decision next = cluster.decide(seconds(2));
    EXPECT_EQ(next.verdict, Verdict::Start) << next.reason;
    EXPECT_EQ(next.goal, Goal::Replicas);
}

TEST(Leaders, FollowTrafficAndComeBeforeCopies) {
    ModelCluster cluster({"a", "b", "c", "d"});
    for (Partition& p : cluster.add_topic("t", 18, {{1, 2, 3}}).partitions)
        p.traffic = p.leader == 1 ? 1'000'000 : 0;
    cluster.settings.delay = seconds(1'200);
    for (int minute = 1; minute < 20; ++minute)
        EXPECT_EQ(cluster.decide().verdict, Verdict::Waiting);
    const Decision first = cluster.decide();
    EXPECT_EQ(first.goal, Goal::Leaders);
    EXPECT_EQ(first.bytes, 0);
    cluster.carry_out(first);
    const Decision second = cluster.decide();
    EXPECT_LE(second.findings.leader_imbalance_percent, 10);
    EXPECT_EQ(second.goal, Goal::Replicas);
}

TEST(Balancer, MakesNoMoveInADayOfSteadyNoisyLoad) {
    for (uint64_t seed = 1; seed <= 3; ++seed) {
        ModelCluster cluster({"a", "b", "c", "a", "b", "c"});
        Rng rng(seed);
        std::vector<Partition>& all = cluster.add_topic("t", 36, {{1, 2, 3}}).partitions;
        const std::vector<int64_t> usual = [&] {
            std::vector<int64_t> rates(all.size());
            for (int64_t& rate : rates)
                rate = rng.between(1, 10) * rng.between(1, 10) * 20'000;
            rates[0] *= seed == 1 ? 50 : 1;  // no assignment evens this one out
            return rates;
        }();
        const auto minutes_pass = [&](int count) {
            for (int minute = 0; minute < count; ++minute) {
                for (size_t i = 0; i < all.size(); ++i) {
                    all[i].traffic = usual[i] * rng.between(50, 150) / 100;
                    // Retention deletes a segment of 100 MiB now and then.
                    all[i].size_bytes = usual[i] * 200 + (500 * kMiB) +
                                        (cluster.input.now.nanos / seconds(60).nanos * 3 +
                                         static_cast<int64_t>(i * i)) %
                                            100 * kMiB;
                }
                const Decision decision = cluster.decide();
                if (decision.verdict == Verdict::Start) cluster.carry_out(decision);
            }
        };
        minutes_pass(120);
        const size_t settled = cluster.carried_out.size();
        EXPECT_LE(cluster.spread(), 1);
        minutes_pass(12 * 60);
        cluster.balancer = Balancer();  // another broker becomes responsible
        minutes_pass(12 * 60);
        EXPECT_EQ(cluster.carried_out.size(), settled) << cluster.carried_out.back().reason;
    }
}

TEST(Balancer, MakesNoMoveInADayOfGrowingLogs) {
    for (const bool tight : {false, true}) {
        ModelCluster cluster(tight ? grid_racks() : std::vector<std::string>(9, ""));
        Rng rng(7);
        std::vector<Partition>& all = cluster.add_topic("t", 45, grid_diagonals()).partitions;
        std::vector<int64_t> usual(all.size());
        for (size_t i = 0; i < all.size(); ++i) {
            usual[i] = rng.between(1, 10) * rng.between(1, 10) * (i % 3 == 0 ? 30'000 : 10'000);
            all[i].size_bytes = usual[i] * 3'600;
        }
        size_t settled = 0;
        for (int minute = 0; minute < 26 * 60; minute += 2) {
            for (size_t i = 0; i < all.size(); ++i) {
                all[i].traffic = usual[i] * rng.between(50, 150) / 100;
                all[i].size_bytes += all[i].traffic * 120;
            }
            const Decision decision = cluster.decide(seconds(120));
            if (decision.verdict == Verdict::Start) cluster.carry_out(decision);
            if (minute == 120) settled = cluster.carried_out.size();
        }
        EXPECT_LE(cluster.decide().findings.bytes_imbalance_percent, 10);
        ASSERT_GT(settled, 0U);
        EXPECT_EQ(cluster.carried_out.size(), settled) << cluster.carried_out.back().reason;
    }
}

TEST(Balancer, SurvivesInputThatMakesNoSense) {
    constexpr int64_t kHuge = std::numeric_limits<int64_t>::max();
    ModelCluster cluster({"a", "b", "c"});
    cluster.add_topic("t", 6, {{1, 2}}, kHuge);
    Input input = cluster.input;
    input.cluster.brokers.push_back(input.cluster.brokers[0]);
    input.cluster.brokers[0].dirs = {{"/a\nb", 10, kHuge, false}, {"/c", kHuge, -5, false}};
    std::vector<Partition>& all = input.cluster.topics[0].partitions;
    all[0].replicas = {};
    all[1].replicas = {1, 1};
    all[2].replicas = {-1, 2};
    all[3].dirs = {9};
    all[4].traffic = kHuge;
    input.settings.delay = {};
    const Decision decision = Balancer().decide(input);
    EXPECT_EQ(decision.goal, Goal::Disk);
    EXPECT_EQ(decision.reason.find('\n'), std::string::npos);
    input.cluster = {};
    EXPECT_EQ(Balancer().decide(input).verdict, Verdict::Balanced);
}

}  // namespace
}  // namespace millrace::balancer
