// tests/unit/replication/compacted_copy_test.cc: when a follower copies a compacted log again.
#include "millrace/replication/compacted_copy.h"

#include <gtest/gtest.h>

namespace millrace::replication {
namespace {

constexpr int64_t kHourMs = 3'600'000;
constexpr int64_t kRetentionMs = 24 * kHourMs;
WallMs hour(int64_t number) { return WallMs{number * kHourMs}; }

/// An empty log that has been copying from hour 100 to hour 130.
CompactedCopy long_copy() {
    CompactedCopy copy;
    copy.on_empty(hour(100));
    for (int64_t at = 101; at <= 130; ++at)
        copy.on_answer(hour(at), kRetentionMs, false);
    return copy;
}

TEST(CompactedCopy, AfterAStartTheNewestTimestampDecides) {
    EXPECT_FALSE(CompactedCopy().must_rebuild(hour(100), kRetentionMs, hour(89)));
    EXPECT_TRUE(CompactedCopy().must_rebuild(hour(100), kRetentionMs, hour(88)));
    EXPECT_TRUE(CompactedCopy().must_rebuild(hour(100), kRetentionMs, hour(101)));
    EXPECT_TRUE(CompactedCopy().must_rebuild(hour(1), kRetentionMs, kNoTimestamp));
    EXPECT_TRUE(CompactedCopy().must_rebuild(hour(100), 0, hour(100)));
}

TEST(CompactedCopy, OldTimestampsDoNotMatterSoonAfterItWasCaughtUp) {
    for (const int64_t away_hours : {1, 13}) {
        CompactedCopy copy;
        copy.on_answer(hour(100), kRetentionMs, true);
        copy.on_answer(hour(100), kRetentionMs, true);
        copy.on_answer(hour(100 + away_hours), kRetentionMs, false);
        EXPECT_EQ(copy.must_rebuild(hour(100 + away_hours), kRetentionMs, hour(1)),
                  away_hours == 13);
    }
}

TEST(CompactedCopy, AnAnswerThatWaitedDuringAPauseSaysNothingOfThePresent) {
    CompactedCopy copy;
    copy.on_answer(hour(100), kRetentionMs, true);
    copy.on_answer(hour(130), kRetentionMs, true);
    copy.on_answer(hour(130), kRetentionMs, false);
    EXPECT_TRUE(copy.must_rebuild(hour(130), kRetentionMs, hour(100)));
}

TEST(CompactedCopy, ACopyMayTakeLongerThanTheRetention) {
    EXPECT_FALSE(long_copy().must_rebuild(hour(130), kRetentionMs, hour(1)));
}

TEST(CompactedCopy, AnInterruptedCopyStartsAgain) {
    CompactedCopy fenced = long_copy();
    fenced.on_fenced();
    EXPECT_TRUE(fenced.must_rebuild(hour(130), kRetentionMs, hour(1)));
    CompactedCopy other_leader = long_copy();
    other_leader.on_leader_change();
    EXPECT_TRUE(other_leader.must_rebuild(hour(130), kRetentionMs, hour(1)));
    CompactedCopy paused = long_copy();
    paused.on_answer(hour(150), kRetentionMs, false);
    EXPECT_TRUE(paused.must_rebuild(hour(150), kRetentionMs, hour(1)));
}

TEST(CompactedCopy, AFinishedCopyProtectsNoLaterAbsence) {
    CompactedCopy copy;
    copy.on_empty(WallMs{1000});
    copy.on_answer(WallMs{1100}, 500, true);
    copy.on_answer(WallMs{9000}, 500, false);
    EXPECT_TRUE(copy.must_rebuild(WallMs{9000}, 500, WallMs{1000}));
}

}  // namespace
}  // namespace millrace::replication
