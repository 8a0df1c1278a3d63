// tests/unit/plans/beside_test.cc: a repair beside a user's plan, and beside other tools' rates.
#include <gtest/gtest.h>

#include "fake_cluster.h"
#include "millrace/plans/plan_grant.h"

namespace millrace::plans::fake {
namespace {

class Beside : public testing::Test, public World {
  public:
    static constexpr int64_t kRepairRate = 2'000'000;
    static constexpr int64_t kHuge = int64_t{1} << 40;

    Beside() : World(6) {}

    Executor& run(const std::string& id, PlanOrigin origin, int64_t rate,
                  std::vector<PlannedMove> moves) {
        StoredPlan made;
        made.id = id;
        made.origin = origin;
        made.reason = origin == PlanOrigin::Balancer ? "repair: broker 2 is lost" : "";
        made.driver = node_driver(1);
        made.throttle = rate;
        made.moves = std::move(moves);
        cluster.append(new_plan_records(made, "creator"));
        return drivers.emplace_back(cluster, ExecutorOptions{made.driver, id}, 1, id).executor;
    }
    PlannedMove move(int32_t index, const Ids& from, const Ids& to, int32_t wave = 0) {
        cluster.create({"t", index}, from, kHuge);
        return {{"t", index}, from, to, {}, kHuge, wave};
    }
    std::string rate(int32_t id, const char* key) const {
        const auto found = cluster.broker_configs.find({std::to_string(id), key});
        return found == cluster.broker_configs.end() ? "" : found->second;
    }
    testing::AssertionResult lists(const char* key, const std::string& entries) {
        const auto value = [&] {
            const auto found = cluster.topic_configs.find({"t", key});
            return found == cluster.topic_configs.end() ? "" : found->second;
        };
        const auto wanted = placement::list_entries(entries);
        if (until([&] { return placement::list_entries(value()) == wanted; }, 15))
            return testing::AssertionSuccess();
        return testing::AssertionFailure() << key << " is " << value();
    }
};

TEST_F(Beside, ARepairUsesAnotherRateOnlyWhileItIsHighEnough) {
    cluster.broker_configs[{"1", kLeaderRateKey}] = "10000";
    Executor& repair = run("r-2", PlanOrigin::Balancer, kRepairRate, {move(0, {1, 2}, {1, 3})});
    ASSERT_TRUE(moving());
    EXPECT_TRUE(lists(kLeaderListKey, "0:2"));
    EXPECT_TRUE(lists(kFollowerListKey, "0:3"));
    cluster.broker_configs[{"1", kLeaderRateKey}] = "9000000";
    EXPECT_TRUE(lists(kLeaderListKey, "0:1,0:2"));
    cluster.broker_configs[{"3", kFollowerRateKey}] = "5";
    EXPECT_TRUE(lists(kFollowerListKey, ""));

    repair.hand_over("more is lost");
    ASSERT_TRUE(ends());
    EXPECT_EQ(cluster.stored("r-2").phase, PlanPhase::Cancelled);
    EXPECT_TRUE(cluster.any_reassigning());
    EXPECT_TRUE(cluster.topic_configs.empty());
    EXPECT_EQ(cluster.broker_configs,
              (ConfigValues{{{"1", kLeaderRateKey}, "9000000"}, {{"3", kFollowerRateKey}, "5"}}));
}

TEST_F(Beside, ARepairDropsTheEntriesThatAStoppedPlanOfTheBalancerHasKept) {
    const PlannedMove later = move(0, {1, 2}, {1, 3}, 1);
    run("r-1", PlanOrigin::Balancer, kRepairRate, {move(1, {1}, {4}), later});
    ASSERT_TRUE(moving());
    drivers.clear();
    StoredPlan stopped = cluster.stored("r-1");
    stopped.phase = PlanPhase::Paused;
    cluster.append({next_state(stopped, "stopper")});
    cluster.broker_configs[{"1", kLeaderRateKey}] = "10";
    run("r-2", PlanOrigin::Balancer, kRepairRate,
        {{later.partition, later.from, later.to, {}, kHuge}});
    EXPECT_TRUE(lists(kLeaderListKey, "0:2,1:1"));
}

TEST_F(Beside, AUsersRateReplacesThatOfTheRepairAndOutlastsIt) {
    Executor& repair = run("r-1", PlanOrigin::Balancer, kRepairRate, {move(0, {1, 2}, {1, 3})});
    ASSERT_TRUE(moving());
    run("r-2", PlanOrigin::User, 1'000, {move(1, {1}, {4})});
    EXPECT_TRUE(lists(kLeaderListKey, "0:2,1:1"));
    EXPECT_EQ(rate(1, kLeaderRateKey), "1000");
    EXPECT_EQ(rate(3, kFollowerRateKey), std::to_string(kRepairRate));
    repair.stop(PlanPhase::Cancelled, "", false);
    ASSERT_TRUE(until([&] { return repair.ending().has_value(); }));
    EXPECT_EQ(rate(1, kLeaderRateKey), "1000");
    EXPECT_TRUE(lists(kLeaderListKey, "1:1"));
}

TEST_F(Beside, AUsersPlanDoesNotThrottleAPartitionThatIsBeingRepaired) {
    const PlannedMove shared = move(1, {1, 2}, {1, 4}, 1);
    Executor& users = run("r-1", PlanOrigin::User, 1'000, {move(0, {1}, {4}), shared});
    ASSERT_TRUE(lists(kLeaderListKey, "0:1,1:1,1:2"));
    Executor& repair = run("r-2", PlanOrigin::Balancer, kRepairRate, {shared});
    EXPECT_TRUE(lists(kLeaderListKey, "0:1"));
    EXPECT_TRUE(lists(kFollowerListKey, "0:4"));
    EXPECT_EQ(newest_unfinished(cluster.book.plans())->id, "r-1");

    users.stop(PlanPhase::Paused, "", false);
    EXPECT_TRUE(until([&] { return rate(4, kFollowerRateKey) == std::to_string(kRepairRate); }));
    repair.stop(PlanPhase::Cancelled, "", false);
    ASSERT_TRUE(ends());
    EXPECT_TRUE(is_clean());
}

TEST_F(Beside, AMoveThatBothPlansHaveStaysThrottledAndIsNotCancelledByTheRepair) {
    const PlannedMove users = move(0, {1, 2}, {1, 4});
    run("r-1", PlanOrigin::User, 2 * kRepairRate, {users});
    ASSERT_TRUE(moving());
    PlannedMove taken = users;
    taken.from = at({"t", 0}).replicas;
    taken.replaces = true;
    Executor& repair = run("r-2", PlanOrigin::Balancer, kRepairRate, {taken});
    const auto is_unlisted = [&] {
        const std::string& list = cluster.topic_configs[{"t", kFollowerListKey}];
        return !placement::list_entries(list).contains("0:4");
    };
    EXPECT_FALSE(until(is_unlisted, 10));
    repair.set_rate(10 * kRepairRate);
    EXPECT_FALSE(until(is_unlisted, 10));
    repair.stop(PlanPhase::Cancelled, "the lost brokers are up again", false);
    ASSERT_TRUE(until([&] { return repair.ending().has_value(); }));
    EXPECT_EQ(at({"t", 0}).adding, Ids{4});
    EXPECT_EQ(cluster.stored("r-2").phase, PlanPhase::Cancelled);
}

TEST_F(Beside, AListThatNoConfigCanHoldBecomesAStarUnlessItHasOtherEntries) {
    std::vector<PlannedMove> moves;
    for (int32_t index = 0; index < 4'000; ++index)
        moves.push_back(move(index, {1, 2}, {1, 3}, index));
    cluster.topic_configs[{"t", kFollowerListKey}] = "7:9";
    Executor& repair = run("r-1", PlanOrigin::Balancer, kRepairRate, std::move(moves));
    ASSERT_TRUE(moving());
    EXPECT_TRUE(lists(kLeaderListKey, "*"));
    const std::string followers = cluster.topic_configs[{"t", kFollowerListKey}];
    EXPECT_LE(followers.size(), 32'767U);
    EXPECT_TRUE(placement::list_entries(followers).contains("0:3"));
    repair.stop(PlanPhase::Cancelled, "", false);
    ASSERT_TRUE(ends());
    EXPECT_EQ(cluster.topic_configs, (ConfigValues{{{"t", kFollowerListKey}, "7:9"}}));
}

TEST(Throttles, ARebuiltReplicaIsThrottledLikeANewOne) {
    StoredPlan plan;
    plan.moves = {{{"t", 0}, {1, 2}, {1, 2}, {"any", "/b"}, 1, 0, {"any", "any"}},
                  {{"t", 1}, {1, 2}, {1, 2}, {"any", "/b"}, 1, 0, {"any", "/a"}}};
    EXPECT_EQ(throttle_lists(plan).followers.at("t"), std::set<std::string>{"0:2"});
}

TEST(PlanGrants, AnEarlierReleaseReadsTheUsersGrantOfTwo) {
    const PlanGrant users{"r-1", "a", "User:${x}", PlanOrigin::User, 3, true, false};
    const PlanGrant repair{"r-2", "b", "", PlanOrigin::Balancer, 1, true, false};
    const PlanGrants both{{users.origin, users}, {repair.origin, repair}};
    EXPECT_EQ(read_grants(grants_json(both)), both);
    EXPECT_EQ(read_grant(grants_json(both)), users);
    EXPECT_EQ(grants_json({{repair.origin, repair}}), grant_json(repair));
    EXPECT_TRUE(keeps_repair(prepare_json(true)));
    EXPECT_FALSE(keeps_repair(prepare_json(false)) || keeps_repair(empty_body()));
}

}  // namespace
}  // namespace millrace::plans::fake
