// tests/unit/balancer/evening_test.cc: the balancer agrees with `--balance` and drains, and keeps
// what users did.
#include "unit/balancer/model_cluster.h"

namespace millrace::balancer {
namespace {

using RackList = std::vector<std::string>;

const std::vector<RackList>& doubling_racks() {
    static const std::vector<RackList> all = {
        {"a", "b", "c", "a", "b", "c"},
        {"a", "b", "c", "d", "e", "f"},
        {"FD0UD0", "FD1UD1", "FD2UD2", "FD0UD3", "FD1UD4", "FD2UD0"},
        {"FD0UD0", "FD1UD1", "FD2UD2", "FD0UD1", "FD1UD2", "FD2UD0"}};
    return all;
}

/// On brokers 1 to 3. Returns the bytes of all replicas, of which the topic "big" has about 90%.
int64_t add_uneven_topics(ModelCluster& cluster, Rng& rng) {
    int64_t bytes = 0;
    for (Partition& p : cluster.add_topic("big", 24 + rng.below(25), {{1, 2, 3}}).partitions)
        bytes += 3 * (p.size_bytes = rng.between(100, 1'000) * kMiB);
    for (Partition& p :
         cluster.add_topic("small", 1 + rng.below(40), {{1, 2}, {2, 3}, {3, 1}}).partitions)
        bytes += 2 * (p.size_bytes = rng.between(0, 300) * kMiB);
    cluster.add_topic("__consumer_offsets", 50, {{1, 2, 3}}, 0);
    return bytes;
}

/// Carries the request out, and returns the moves.
std::vector<plans::PlannedMove> run_request(ModelCluster& cluster,
                                            const placement::Request& request) {
    std::vector<plans::PlannedMove> moves;
    for (const placement::Change& change : make_plan(cluster.snapshot(), request).plan.changes) {
        moves.push_back(
            {{change.name.topic, change.name.partition}, change.from, change.to, {}, 0, 0});
        cluster.apply(moves.back());
    }
    return moves;
}

placement::Request balancing() {
    placement::Request request;
    request.balance = request.by_load = true;
    return request;
}

placement::Request emptying(int32_t id) {
    placement::Request request;
    request.away_from = {id};
    return request;
}

TEST(Evening, FillsNewBrokersWithBytesNearTheLowerBound) {
    for (uint64_t seed = 0; seed < 12; ++seed) {
        SCOPED_TRACE(fmt::format("seed {}", seed));
        ModelCluster cluster(doubling_racks()[seed % doubling_racks().size()]);
        Rng rng(seed);
        const int64_t bytes = add_uneven_topics(cluster, rng);
        EXPECT_LE(cluster.settle().findings.bytes_imbalance_percent, 10);
        EXPECT_EQ(cluster.carried_out.size(), 1U);
        EXPECT_LE(cluster.spread(), 1);
        EXPECT_LE(cluster.spread("big"), 2);
        EXPECT_LE(cluster.bytes_copied(), bytes / 2 * 115 / 100);
    }
}

/// No plan is stored, so no hold protects the results.
TEST(Evening, FindsNothingToDoAfterBalanceOrADrain) {
    for (uint64_t seed = 0; seed < 16; ++seed) {
        SCOPED_TRACE(fmt::format("seed {}", seed));
        const size_t shape = seed % doubling_racks().size();
        ModelCluster cluster(doubling_racks()[shape]);
        Rng rng(seed);
        add_uneven_topics(cluster, rng);
        run_request(cluster, balancing());
        EXPECT_EQ(cluster.next_plan().verdict, Verdict::Balanced);
        if (shape > 1) continue;  // there the fewest copies of a drain leave the counts uneven
        placement::Request drain = emptying(6);
        drain.only_leaving = drain.by_load = true;
        const std::vector<plans::PlannedMove> drained = run_request(cluster, drain);
        cluster.broker(6).cordoned = true;
        cluster.settle();
        // With three racks, broker 3 is now alone in its own, and the others relieve it.
        EXPECT_TRUE(shape == 0 || cluster.carried_out.empty()) << cluster.carried_out.at(0).reason;
        for (const plans::PlannedMove& move : drained)
            EXPECT_TRUE(move.partition.topic != "big" ||
                        lists(cluster.partition(move.partition).replicas, move.adding()[0]));
    }
}

TEST(Evening, SpreadsATopicThatIsClearlyUneven) {
    for (const size_t partitions : {size_t{2}, size_t{8}}) {
        ModelCluster cluster({"", ""});
        cluster.add_topic("left", partitions, {{1}});
        cluster.add_topic("right", partitions, {{2}});
        cluster.settle();
        EXPECT_EQ(cluster.spread("left"), 2);
        EXPECT_EQ(cluster.carried_out.size(), partitions == 2 ? 0U : 1U);
        for (const Decision& decision : cluster.carried_out)
            EXPECT_NE(decision.reason.find("spread unevenly"), std::string::npos)
                << decision.reason;
    }
}

TEST(Evening, MovesReplicasForTrafficThatLeadersCannotShift) {
    ModelCluster cluster({"", ""});
    for (Partition& p : cluster.add_topic("t", 8, {{1}, {2}}, 100 * kMiB).partitions)
        p.traffic = p.leader == 1 ? 10 * kMiB : 0;
    for (int minute = 0; minute < 60; ++minute)
        cluster.decide();
    EXPECT_EQ(cluster.settle().findings.leader_imbalance_percent, 0);
    EXPECT_EQ(cluster.bytes_copied(), 400 * kMiB);
}

TEST(Leaders, CountWhereTheyAreElected) {
    for (const bool elected_evenly : {true, false}) {
        ModelCluster cluster({"a", "b"});
        for (Partition& p : cluster.add_topic("t", 10, {{1, 2}}).partitions) {
            p.traffic = 100'000;
            if (elected_evenly)
                p.replicas = {1, 2};
            else
                p.leader = 1;
        }
        for (int minute = 0; minute < 30; ++minute)
            cluster.decide();
        EXPECT_EQ(cluster.settle().findings.leader_imbalance_percent, 0);
        EXPECT_EQ(cluster.carried_out.size(), elected_evenly ? 0U : 1U);
    }
}

TEST(Leaders, OfAnIdleClusterStay) {
    for (const int64_t earlier : {0, 1'000'000}) {
        ModelCluster cluster({"a", "b"});
        cluster.settings.mode = Mode::Repair;
        cluster.add_topic("t", 100, {{1, 2}});
        cluster.each([&](Partition& p) {
            p = {p.index, {1, 2}, {1, 2}, 1, false, kMiB, earlier, p.dirs};
        });
        for (int minute = 0; minute < 30; ++minute)
            cluster.decide();
        cluster.each([](Partition& p) { p.traffic = 0; });
        cluster.settings.mode = Mode::Continuous;
        EXPECT_EQ(cluster.next_plan().verdict, Verdict::Balanced);
    }
}

class UsersResult : public testing::Test, public ModelCluster {
  public:
    UsersResult() : ModelCluster({"a", "b", "c", "d"}) {
        add_topic("t", 12, {{1, 2, 3}, {2, 3, 4}, {3, 4, 1}, {4, 1, 2}});
    }

    plans::StoredPlan& run(const placement::Request& request) {
        return store(run_request(*this, request), plans::PlanPhase::Done);
    }
};

TEST_F(UsersResult, AnEmptiedBrokerStaysEmptyUntilTheHoldIsEnded) {
    run(emptying(4));
    decide();
    stored.clear();
    add_broker("e");
    decide(milliseconds(30 * Memory::kDayMs));
    EXPECT_EQ(settle().verdict, Verdict::Balanced);
    EXPECT_EQ(replicas_on(4), 0);
    EXPECT_EQ(replicas_on(5), 9);
    ASSERT_EQ(input.memory.holds().size(), 1U);
    EXPECT_NE(input.memory.holds()[0].text().find("emptied broker 4"), std::string::npos);
    input.memory.forget_holds();
    settle();
    EXPECT_LE(spread(), 1);
}

TEST_F(UsersResult, APlanThatFillsTheBrokerEndsTheHold) {
    run(emptying(4));
    decide();
    run(balancing());
    decide();
    EXPECT_FALSE(input.memory.is_emptied(4));
}

TEST_F(UsersResult, AnUndrainedBrokerIsFilledAgain) {
    run(emptying(4)).reason = std::string(kDrainReason) + "4";
    settle();
    EXPECT_EQ(spread(), 0);
}

TEST_F(UsersResult, ARepairUsesAnEmptiedBrokerOnlyWithoutAnotherPlace) {
    add_broker("e");
    run(emptying(4));
    decide();
    set_up(1, false);
    settle();
    EXPECT_EQ(replicas_on(1) + replicas_on(4), 0);
    set_up(2, false);
    settle();
    EXPECT_EQ(replicas_on(2), 0);
    EXPECT_EQ(replicas_on(4), 12);
}

TEST_F(UsersResult, PlacedPartitionsStayAndOthersEvenOut) {
    std::vector<plans::PlannedMove> moves;
    for (const int32_t index : {1, 5}) {
        moves.push_back({{"t", index}, partition({"t", index}).replicas, {1, 2, 3}, {}, 0, 0});
        apply(moves.back());
    }
    store(moves, plans::PlanPhase::Done);
    settle();
    EXPECT_EQ(spread(), 0);
    for (const plans::PlannedMove& move : moves)
        EXPECT_EQ(partition(move.partition).replicas, move.to);
    EXPECT_TRUE(input.memory.is_placed("t", 1));
    add_broker("e");
    decide();
    EXPECT_TRUE(input.memory.holds().empty()) << "the brokers have changed";
}

TEST_F(UsersResult, TheStoredFormHasOnlyWhatEarlierReleasesRead) {
    run(emptying(4));
    decide();
    std::string text = input.memory.encode();
    const size_t at = text.find("hold r-00001 1 placed:4 ");
    ASSERT_NE(at, std::string::npos) << text;
    EXPECT_EQ(goal_of("placed:4"), Goal::None);
    // As an earlier release writes it back.
    const Memory earlier = Memory::decode(text.replace(text.find("placed:4"), 8, "none")).value();
    EXPECT_EQ(earlier.holding(Goal::Separation, input.cluster.brokers, input.wall), nullptr);
    EXPECT_FALSE(Memory::decode("balancer-memory 1\nhold r 1 placed:x 0 0 0\nend\n"));
}

}  // namespace
}  // namespace millrace::balancer
