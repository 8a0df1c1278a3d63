// tests/unit/placement/damaged_test.cc: emptying a broker while replicas, disks or other brokers
// have failed.
#include <gtest/gtest.h>

#include "unit/placement/shapes.h"

namespace millrace::placement {
namespace {

using Ids = std::vector<int32_t>;

Request drain_of(int32_t id) {
    Request request;
    request.away_from = {id};
    request.only_leaving = true;
    request.move_what_can = true;
    return request;
}

bool names(const Ids& ids, int32_t id) { return std::ranges::count(ids, id) > 0; }

TEST(Damaged, EveryPartitionWithALeaderLeavesAndKeepsItsInSyncCount) {
    int64_t lagging_moves = 0;
    for (uint64_t seed = 1; seed <= 300; ++seed) {
        Rng rng(seed);
        Snapshot snapshot = test::random_cluster(rng, {6, 12, 10, 3});
        snapshot.brokers[0].state = BrokerState::Up;
        const int32_t leaving = snapshot.brokers[0].id;
        for (Topic& topic : snapshot.topics) {
            for (Partition& p : topic.partitions) {
                p.isr = test::sample(rng, p.replicas, 1 + rng.below(p.replicas.size()));
                p.leader = p.isr->front();
            }
        }
        const Outcome outcome = make_plan(snapshot, drain_of(leaving));
        if (outcome.refusal) continue;
        for (const Topic& topic : snapshot.topics) {
            for (const Partition& p : topic.partitions) {
                const Ids to = test::planned(outcome.plan, topic.name, p);
                EXPECT_FALSE(names(to, leaving)) << "seed " << seed;
                const auto in_sync = [&](int32_t id) {
                    return names(*p.isr, id) || !names(p.replicas, id);
                };
                EXPECT_GE(std::ranges::count_if(to, in_sync), std::ssize(*p.isr))
                    << "seed " << seed;
                lagging_moves += to != p.replicas && p.isr->size() < p.replicas.size() ? 1 : 0;
            }
        }
    }
    EXPECT_GT(lagging_moves, 200);
}

TEST(Damaged, FewerReplicasWaitForTheIsr) {
    Snapshot snapshot = test::cluster({"a", "b", "c", "d"}, {{0, 1, 2}});
    snapshot.topics[0].partitions[0].isr = Ids{0, 1};
    Request request = drain_of(0);
    request.replication_factor = 2;
    const Plan plan = make_plan(snapshot, request).plan;
    EXPECT_TRUE(plan.changes.empty());
    EXPECT_EQ(plan.skipped.size(), 1U);
}

TEST(Damaged, APartitionThatDoesNotFitHoldsUpNoOther) {
    Snapshot snapshot = test::cluster({"a", "b", "c", "d"}, {{0, 1}, {0, 1}, {0, 1}});
    snapshot.topics[0].partitions[1].size_bytes = 500;
    snapshot.brokers[2].log_dirs = {{"/full", 1'000, 1'000}};
    snapshot.brokers[3].log_dirs = {{"/full", 1'000, 990}, {"/some", 1'000, 800}};
    const Plan plan = make_plan(snapshot, drain_of(0)).plan;
    ASSERT_EQ(plan.changes.size(), 2U);
    for (const Change& change : plan.changes) {
        EXPECT_EQ(change.adding, Ids{3});
        EXPECT_EQ(std::ranges::count(change.log_dirs, "/some"), 1);
    }
    ASSERT_EQ(plan.skipped.size(), 1U);
    EXPECT_EQ(plan.skipped[0].name.partition, 1);

    snapshot.brokers[3].log_dirs.pop_back();
    EXPECT_EQ(make_plan(snapshot, drain_of(0)).refusal.value().rule, "disk") << "nothing can move";
}

TEST(Damaged, ABrokerThatIsDownHoldsUpOnlyWhatNeedsIt) {
    Snapshot snapshot = test::cluster({"a", "b", "c", ""}, {{0, 1, 2}, {0, 1}, {0, 3}});
    snapshot.brokers[3].state = BrokerState::Down;
    const Plan plan = make_plan(snapshot, drain_of(0)).plan;
    EXPECT_EQ(plan.changes.size(), 2U);
    ASSERT_EQ(plan.skipped.size(), 1U);
    EXPECT_EQ(plan.skipped[0].name.partition, 0);

    snapshot = test::cluster({"a", "b", "c"}, {{0, 1, 2}, {0, 1}});
    EXPECT_EQ(make_plan(snapshot, drain_of(0)).refusal.value().rule,
              "replication-factor-over-brokers")
        << "the cluster is too small, not damaged";
}

}  // namespace
}  // namespace millrace::placement
