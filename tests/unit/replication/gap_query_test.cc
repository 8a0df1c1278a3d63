// tests/unit/replication/gap_query_test.cc: whether a leader has compacted what a follower cuts.
#include "millrace/replication/gap_query.h"

#include <gtest/gtest.h>

namespace millrace::replication {
namespace {

constexpr LeaderEpoch kEpoch{3};

TEST(GapQuery, AsksOnceForEachTruncation) {
    GapQuery query;
    ASSERT_TRUE(query.ask(Offset(10), kEpoch, Offset(30)));
    query.on_answer(Offset(20));
    EXPECT_FALSE(query.ask(Offset(10), kEpoch, Offset(30)));
    EXPECT_EQ(query.take_end(), Offset(20));
    EXPECT_TRUE(query.ask(Offset(5), kEpoch, Offset(30)));
}

TEST(GapQuery, AGapAfterTheBoundExplainsNothing) {
    GapQuery query;
    EXPECT_FALSE(query.ask(Offset(10), kEpoch, Offset(10)));
    EXPECT_EQ(query.take_end(), kNoOffset);
    ASSERT_TRUE(query.ask(Offset(10), kEpoch, Offset(15)));
    query.on_answer(Offset(20));
    EXPECT_EQ(query.take_end(), Offset(15));
}

TEST(GapQuery, FollowsOnlyALowerDivergence) {
    GapQuery query;
    ASSERT_TRUE(query.ask(Offset(10), kEpoch, Offset(30)));
    ASSERT_TRUE(query.ask(Offset(5), LeaderEpoch(1), Offset(30)));
    EXPECT_FALSE(query.ask(Offset(5), LeaderEpoch(1), Offset(30)));
    query.on_answer(kNoOffset);
    EXPECT_EQ(query.take_end(), kNoOffset);
}

}  // namespace
}  // namespace millrace::replication
