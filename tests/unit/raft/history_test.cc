// tests/unit/raft/history_test.cc: which histories are foreign.
#include "millrace/raft/history.h"

#include <gtest/gtest.h>

#include "millrace/base/rng.h"

namespace millrace::raft {
namespace {

/// What one node may know of a history whose epoch N began at the time 10 N.
History some_knowledge(Rng& rng) {
    History history{.last_epoch = LeaderEpoch(static_cast<int32_t>(rng.below(60)))};
    if (rng.chance(1, 2)) history.origin = Origin{10};
    for (int32_t epoch = 1; epoch <= history.last_epoch.value; ++epoch) {
        if (rng.chance(2, 3)) history.on_election(LeaderEpoch(epoch), WallMs{int64_t{10} * epoch});
    }
    return history;
}

TEST(History, PartsOfOneHistoryAgreeAndARecoverySupersedesThem) {
    const History recovered{Origin{77, LeaderEpoch(1000)}, {}, LeaderEpoch(1000)};
    for (uint64_t seed = 1; seed <= 500; ++seed) {
        Rng rng(seed);
        History one = some_knowledge(rng);
        const History other = some_knowledge(rng);
        EXPECT_EQ(compare_histories(one, other), Kinship::Same) << seed;
        one.adopt(other);
        EXPECT_EQ(compare_histories(other, one), Kinship::Same) << seed;
        EXPECT_LE(one.elections.size(), History::kElectionsMax);
        if (one.last_epoch == LeaderEpoch(0)) continue;
        EXPECT_EQ(compare_histories(one, recovered), Kinship::Superseded) << seed;
        EXPECT_EQ(compare_histories(recovered, one), Kinship::Foreign) << seed;
    }
    EXPECT_EQ(compare_histories({}, recovered), Kinship::Same);
    EXPECT_EQ(compare_histories({Origin{78, LeaderEpoch(1000)}}, recovered), Kinship::Foreign);
}

TEST(History, OnlyANodeWithPeersWaitsAfterALongAbsence) {
    const WallMs now{100'000};
    EXPECT_EQ(first_election_delay(WallMs{0}, now), Duration{});
    EXPECT_EQ(first_election_delay(WallMs{90'000}, now), Duration{});
    EXPECT_EQ(first_election_delay(WallMs{70'000}, now), seconds(2));
    EXPECT_EQ(first_election_delay(WallMs{200'000}, now), seconds(2)) << "the clock was set back";
}

TEST(History, ALaterEpochMustBeginAfterTheCommittedRecords) {
    History leader;
    leader.on_epoch_start(LeaderEpoch(2), Offset(0));
    leader.on_epoch_start(LeaderEpoch(5), Offset(40));
    History follower;
    follower.adopt(leader);
    EXPECT_TRUE(follower.overwrites({LeaderEpoch(2), Offset(41)}));
    EXPECT_FALSE(follower.overwrites({LeaderEpoch(2), Offset(40)}));
    EXPECT_FALSE(follower.overwrites({LeaderEpoch(5), Offset(90)}));
    EXPECT_FALSE(follower.overwrites({}));
}

TEST(History, AnEpochThatBeganTwiceIsForeign) {
    History own{Origin{10}, {{LeaderEpoch(2), WallMs{20}}}};
    EXPECT_EQ(compare_histories(own, {Origin{10}, {{LeaderEpoch(2), WallMs{25}}}}),
              Kinship::Foreign);
    EXPECT_EQ(compare_histories(own, {Origin{11}}), Kinship::Foreign);
    own.on_election(LeaderEpoch(3), WallMs{20});  // a flipped bit
    EXPECT_EQ(compare_histories(own, {Origin{10}, {{LeaderEpoch(3), WallMs{30}}}}), Kinship::Same);
}

}  // namespace
}  // namespace millrace::raft
