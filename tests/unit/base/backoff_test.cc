// tests/unit/base/backoff_test.cc: pauses between retries.
#include "millrace/base/backoff.h"

#include <gtest/gtest.h>

#include <set>

namespace millrace {
namespace {

TEST(Backoff, DoublesUpToItsLimit) {
    Backoff pause(milliseconds(100), milliseconds(500));
    for (const int64_t wanted : {100, 200, 400, 500, 500})
        EXPECT_EQ(pause.take().millis(), wanted);
    pause.reset();
    EXPECT_FALSE(pause.has_failed());
    EXPECT_EQ(pause.take().millis(), 100);
    EXPECT_EQ(Backoff(Duration{1}, Duration{INT64_MAX}).after(INT64_MAX).nanos, INT64_MAX);
    EXPECT_EQ(Backoff({}, seconds(1)).after(INT64_MAX).nanos, 0);
    EXPECT_EQ(Backoff(seconds(2), seconds(1)).after(1).millis(), 1000);
}

TEST(Backoff, JitterFollowsFromTheSeed) {
    constexpr Backoff kPause(milliseconds(100), seconds(1));
    Rng one(7);
    Rng other(7);
    std::set<Duration> seen;
    for (int i = 0; i < 100; ++i) {
        const Duration pause = kPause.jittered(2, one);
        EXPECT_TRUE(pause == kPause.jittered(2, other));
        seen.insert(pause);
    }
    EXPECT_GT(seen.size(), 50U);
    EXPECT_GE(seen.begin()->millis(), 100);
    EXPECT_LE(seen.rbegin()->millis(), 200);
}

}  // namespace
}  // namespace millrace
