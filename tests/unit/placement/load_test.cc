// tests/unit/placement/load_test.cc: plans by load spread each topic, the bytes and the traffic,
// and copy little.
#include <gtest/gtest.h>

#include <cstdlib>

#include "millrace/placement/load.h"
#include "unit/placement/shapes.h"

namespace millrace::placement {
namespace {

using Racks = std::vector<std::string>;
constexpr int64_t kMegabyte = 1'000'000;

/// Three brokers and three new ones, in domains that allow even loads.
const std::vector<Racks>& doubled_shapes() {
    static const std::vector<Racks> shapes = {
        {"a", "b", "c", "a", "b", "c"},
        {"a", "b", "c", "d", "e", "f"},
        {"FD0UD0", "FD1UD1", "FD2UD2", "FD0UD3", "FD1UD4", "FD2UD0"},  // an availability set
        {"FD0UD0", "FD1UD1", "FD2UD2", "FD0UD1", "FD1UD2",
         "FD2UD0"},  // tight: only whole sets move
        {"FD0UD0", "FD1UD1", "FD2UD2", "FD0UD0", "FD1UD1", "FD2UD2"},
        {"FD0UD0", "FD1UD1", "FD2UD2", "FD3UD3", "FD0UD1", "FD2UD3"},
    };
    return shapes;
}

Request by_load() {
    Request request;
    request.balance = request.by_load = true;
    return request;
}

/// On brokers 0 to 2. The sizes are equal, uniform or skewed, and add up to about `bytes`.
Topic topic_on_three(Rng& rng, const std::string& name, int64_t partitions, int32_t copies,
                     int64_t bytes) {
    Topic topic{name, {}};
    const uint64_t kind = rng.below(3);
    int64_t sum = 0;
    for (int32_t p = 0; p < partitions; ++p) {
        std::vector<int32_t> replicas;
        for (int32_t i = 0; i < copies; ++i)
            replicas.push_back((p + i) % 3);
        const int64_t weight = kind == 0   ? 100
                               : kind == 1 ? rng.between(1, 100)
                                           : 10'000 / rng.between(1, 100);
        topic.partitions.push_back(test::partition(p, replicas, weight));
        sum += weight;
    }
    for (Partition& p : topic.partitions)
        p.size_bytes = bytes / copies * p.size_bytes / sum;
    return topic;
}

/// One topic has 90% of the bytes.
Snapshot doubled_cluster(Rng& rng, const Racks& racks) {
    Snapshot snapshot = test::cluster(racks, {});
    snapshot.topics = {topic_on_three(rng, "big", rng.between(6, 60), 3, 90'000 * kMegabyte),
                       topic_on_three(rng, "__consumer_offsets", 50, 3, 0)};
    const int64_t others = rng.between(1, 6);
    for (int64_t t = 0; t < others; ++t) {
        snapshot.topics.push_back(
            topic_on_three(rng, "small" + std::to_string(t), rng.between(1, 30),
                           static_cast<int32_t>(rng.between(1, 3)), 10'000 * kMegabyte / others));
    }
    return snapshot;
}

Snapshot after(Snapshot snapshot, const Plan& plan) {
    for (Topic& topic : snapshot.topics) {
        for (Partition& p : topic.partitions)
            p.replicas = test::planned(plan, topic.name, p);
    }
    return snapshot;
}

/// By broker id, for one topic or for all.
std::vector<int64_t> sums(const Snapshot& snapshot, int64_t Partition::*amount,
                          const std::string& name = "") {
    std::vector<int64_t> all(snapshot.brokers.size());
    for (const Topic& topic : snapshot.topics) {
        for (const Partition& p : topic.partitions) {
            for (const int32_t id : p.replicas)
                all[static_cast<size_t>(id)] += !name.empty() && topic.name != name ? 0
                                                : amount                            ? p.*amount
                                                                                    : 1;
        }
    }
    return all;
}

int64_t spread_of(const std::vector<int64_t>& all) {
    return std::ranges::max(all) - std::ranges::min(all);
}

TEST(Load, OnePlanFillsThreeNewBrokersNearTheLowerBound) {
    const char* seeds = std::getenv("MILLRACE_PLACEMENT_SEEDS");
    for (uint64_t seed = 0; seed < (seeds == nullptr ? 36 : std::strtoull(seeds, nullptr, 10));
         ++seed) {
        SCOPED_TRACE("seed " + std::to_string(seed));
        Rng rng(seed);
        const Snapshot before =
            doubled_cluster(rng, doubled_shapes()[seed % doubled_shapes().size()]);
        const Plan plan = make_plan(before, by_load()).plan;
        const Snapshot now = after(before, plan);
        const std::vector<int64_t> bytes = sums(now, &Partition::size_bytes);
        int64_t even = 0;
        for (const int64_t one : bytes)
            even += one / 6;
        int64_t largest = 0;
        for (const Topic& topic : before.topics)
            largest = std::max(
                largest, std::ranges::max(topic.partitions, {}, &Partition::size_bytes).size_bytes);
        for (const BrokerLine& line : plan.brokers) {
            EXPECT_EQ(line.bytes.after, bytes[static_cast<size_t>(line.id)]);
            EXPECT_LE(std::abs(line.bytes.after - even), std::max(even / 10, largest))
                << "broker " << line.id;
        }
        EXPECT_LE(plan.summary.bytes_moved, 3 * even * 115 / 100);
        EXPECT_EQ(plan.summary.violations_after, 0);
        EXPECT_LE(plan.summary.replica_spread.after, 1);
        EXPECT_LE(spread_of(sums(now, nullptr, "big")), 2);
        EXPECT_EQ(plan.summary.optimal,
                  plan.summary.gap_bytes == 0 && plan.summary.gap_replica_spread == 0);
        EXPECT_EQ(make_plan(now, by_load()).plan.changes.size(), 0U) << "a second plan";
    }
}

TEST(Load, EqualPartitionsMoveTheProvenMinimum) {
    for (const Racks& racks : doubled_shapes()) {
        Snapshot snapshot = test::cluster(racks, std::vector<std::vector<int32_t>>(12, {0, 1, 2}));
        snapshot.topics.push_back({"idle", snapshot.topics[0].partitions});
        for (size_t p = 0; p < 12; ++p) {
            snapshot.topics[0].partitions[p].size_bytes = kMegabyte;
            snapshot.topics[1].partitions[p].size_bytes = 0;
        }
        const Plan plan = make_plan(snapshot, by_load()).plan;
        EXPECT_EQ(sums(after(snapshot, plan), nullptr, "t"), std::vector<int64_t>(6, 6))
            << racks[4];
        EXPECT_EQ(plan.summary.bytes_moved, 18 * kMegabyte) << racks[4];
        EXPECT_TRUE(plan.summary.optimal) << racks[4];
    }
}

TEST(Load, SingleReplicasDoNotStandInForSetsWhereBothAxesAreTight) {
    for (const bool one_topic : {true, false}) {
        Rng rng(1);
        Snapshot snapshot = test::cluster(doubled_shapes()[3], {});
        snapshot.topics = {topic_on_three(rng, "empty", 90, 1, 0)};
        for (int32_t p = 0; p < 12; ++p) {
            if (p == 0 || !one_topic) snapshot.topics.push_back({"t" + std::to_string(p), {}});
            snapshot.topics.back().partitions.push_back(
                test::partition(p, {0, 1, 2}, 100 * kMegabyte));
        }
        const Summary sum = make_plan(snapshot, by_load()).plan.summary;
        EXPECT_EQ(sum.bytes_spread.after, 0) << one_topic;
        EXPECT_EQ(sum.replica_spread.after, 0) << one_topic;
    }
}

TEST(Load, TrafficIsSpreadWhereBytesAndCountsAreEven) {
    Snapshot snapshot = test::cluster({"a", "b"}, {});
    for (int32_t p = 0; p < 12; ++p)
        snapshot.topics[0].partitions.push_back(test::partition(p, {p % 2}, 100 * kMegabyte));
    EXPECT_TRUE(make_plan(snapshot, by_load()).plan.changes.empty());
    for (Partition& p : snapshot.topics[0].partitions)
        p.bytes_in_rate = p.replicas[0] * 10 * kMegabyte;
    const Plan plan = make_plan(snapshot, by_load()).plan;
    EXPECT_EQ(plan.changes.size(), 6U);
    EXPECT_EQ(spread_of(sums(after(snapshot, plan), &Partition::bytes_in_rate)), 0);
}

TEST(Load, ADrainSpreadsTheBytesAndCopiesNothingMore) {
    Snapshot snapshot = test::cluster({"a", "b", "c"}, {});
    snapshot.topics.clear();
    for (int32_t t = 0; t < 8; ++t)
        snapshot.topics.push_back(
            {"t" + std::to_string(t), {test::partition(0, {2}, t % 2 * 100 * kMegabyte)}});
    Request request;
    request.away_from = {2};
    request.only_leaving = request.by_load = true;
    const Summary sum = make_plan(snapshot, request).plan.summary;
    EXPECT_EQ(sum.bytes_spread.after, 0);
    EXPECT_EQ(sum.bytes_moved, 400 * kMegabyte);
    EXPECT_TRUE(sum.optimal);
}

TEST(Load, AnyClusterKeepsItsSeparationCountsAndDisks) {
    for (uint64_t seed = 1; seed <= 150; ++seed) {
        SCOPED_TRACE("seed " + std::to_string(seed));
        Rng rng(seed * 31);
        Snapshot snapshot = test::random_cluster(rng, {4, 10, 12, 4});
        for (Topic& topic : snapshot.topics) {
            for (Partition& p : topic.partitions)
                p.size_bytes *= kMegabyte;
        }
        const int64_t space = 15'000 * kMegabyte;
        if (seed % 3 == 0) snapshot.brokers[1].log_dirs = {{"/d", space / 9 * 10, 0}};
        Request request;
        request.balance = seed % 2 == 0;
        if (!request.balance) request.away_from = {snapshot.brokers[0].id};
        const Outcome by_counts = make_plan(snapshot, request);
        request.by_load = true;
        const Outcome outcome = make_plan(snapshot, request);
        ASSERT_EQ(outcome.refusal.has_value(), by_counts.refusal.has_value());
        if (outcome.refusal) continue;
        const Summary& sum = outcome.plan.summary;
        EXPECT_EQ(sum.violations_after, 0);
        EXPECT_TRUE(seed % 3 != 0 || outcome.plan.brokers[1].bytes_in <= space);
        if (seed % 3 == 0) continue;
        EXPECT_LE(sum.replica_spread.after, by_counts.plan.summary.replica_spread.after);
        EXPECT_TRUE(request.balance || sum.bytes_moved == by_counts.plan.summary.bytes_moved);
    }
}

TEST(Load, TheTableCountsElectedLeaders) {
    Snapshot snapshot = test::cluster({"a", "b", "c"}, {{0, 1}, {0, 1}});
    snapshot.topics[0].partitions[0].leader = 1;
    const Plan plan = make_plan(snapshot, {}).plan;
    EXPECT_EQ(plan.brokers[1].leaders.before, 1);
    EXPECT_EQ(plan.brokers[1].leaders.after, 1);
}

TEST(Load, SpaceInDirectoriesAllowsForWaste) {
    EXPECT_EQ(space_in_dirs({}, 5), kUnlimitedBytes);
    EXPECT_EQ(space_in_dirs(std::vector<int64_t>{100, 100, -7}, 10), 180);
    EXPECT_EQ(space_in_dirs(std::vector<int64_t>{100, 100}, 90), 100);
    EXPECT_LT(space_in_dirs(std::vector<int64_t>{-7}, 0), 0);
}

}  // namespace
}  // namespace millrace::placement
