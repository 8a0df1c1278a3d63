// tests/unit/replication/fetcher_test.cc: sessions, pauses and positions towards one leader.
#include "millrace/replication/fetcher.h"

#include <gtest/gtest.h>

namespace millrace::replication {
namespace {

const FetchKey kA{Uuid{1, 1}, PartitionIndex(0)};
const FetchKey kB{Uuid{1, 1}, PartitionIndex(1)};

FetchPosition at(int64_t offset, int32_t epoch = 0) {
    return {LeaderEpoch(epoch), Offset(offset), LeaderEpoch(epoch), Offset(0)};
}
Instant ms(int64_t n) { return Instant{} + milliseconds(n); }

bool any_key(const FetchKey&) { return true; }

TEST(Fetcher, AsksAsideForWhatALongPollLacks) {
    Fetcher fetcher({});
    fetcher.follow(kA, at(0));
    ASSERT_TRUE(fetcher.next(ms(0)).has_value());
    EXPECT_FALSE(fetcher.next_side(ms(1), any_key).plan.has_value());
    fetcher.follow(kB, at(5));
    EXPECT_EQ(fetcher.next_side(ms(1), any_key).wake_at, ms(2)) << "a busy leader answers before that";
    EXPECT_FALSE(fetcher.next_side(ms(2), [](const FetchKey&) { return false; }).plan.has_value());
    auto plan = fetcher.next_side(ms(2), any_key).plan;
    ASSERT_TRUE(plan.has_value());
    EXPECT_EQ(plan->session_epoch, -1);
    EXPECT_EQ(plan->changed, (std::vector{std::pair(kB, at(5))}));
    EXPECT_EQ(fetcher.asked_aside(kB), at(5));
    EXPECT_EQ(fetcher.asked_for(kB), std::nullopt);
    EXPECT_FALSE(fetcher.next_side(ms(3), any_key).plan.has_value()) << "one at a time";

    // The long poll ends first. The next one leaves the partition out, and is short.
    EXPECT_TRUE(fetcher.on_answered(ms(3), ErrorCode::None, 77));
    plan = fetcher.next(ms(3));
    ASSERT_TRUE(plan.has_value());
    EXPECT_TRUE(plan->changed.empty());
    EXPECT_EQ(plan->pause_ends, ms(3) + Fetcher::kSideWait);
    fetcher.on_position(kB, at(6));
    fetcher.on_side_ended(true);
    EXPECT_FALSE(fetcher.next_side(ms(6), any_key).plan.has_value());
    EXPECT_TRUE(fetcher.on_answered(ms(8), ErrorCode::None, 77));
    EXPECT_EQ(fetcher.next(ms(8))->changed, (std::vector{std::pair(kB, at(6))}));
}

TEST(Fetcher, ASideAnswerOfAnotherEpochOrAFailureCountsForNothing) {
    Fetcher fetcher({});
    fetcher.follow(kA, at(0));
    ASSERT_TRUE(fetcher.next(ms(0)).has_value());
    fetcher.follow(kB, at(5));
    ASSERT_TRUE(fetcher.next_side(ms(10), any_key).plan.has_value());
    fetcher.unfollow(kB);
    fetcher.follow(kB, at(5, 1));
    EXPECT_EQ(fetcher.asked_aside(kB), std::nullopt);
    fetcher.on_side_ended(false);
    EXPECT_FALSE(fetcher.next_side(ms(20), any_key).plan.has_value());
    EXPECT_TRUE(fetcher.on_answered(ms(500), ErrorCode::None, 77));
    EXPECT_EQ(fetcher.next(ms(500))->changed, (std::vector{std::pair(kB, at(5, 1))}));
}

TEST(Fetcher, WaitsForALateLeaderLittleLongerThanItIsLate) {
    Fetcher fetcher({});
    fetcher.follow(kA, at(0));
    Instant now = ms(0);
    Duration pause;
    for (int i = 0; i < 30; ++i) {
        pause = fetcher.pause_for_leader(now, kA);
        EXPECT_LE(pause, Duration{(now - ms(0)).nanos / 4} + Fetcher::kLagPauseFirst);
        EXPECT_EQ(fetcher.wake_at(now), now + pause);
        now = now + pause;
    }
    EXPECT_EQ(pause, seconds(1));
}

TEST(Fetcher, OpensASessionAndSendsOnlyWhatChanged) {
    Fetcher fetcher({});
    EXPECT_FALSE(fetcher.next(ms(0)).has_value()) << "nothing is followed";
    fetcher.follow(kA, at(0));
    fetcher.follow(kB, at(5));
    auto plan = fetcher.next(ms(0));
    ASSERT_TRUE(plan.has_value());
    EXPECT_EQ(plan->session_id, 0);
    EXPECT_EQ(plan->session_epoch, 0);
    EXPECT_EQ(plan->changed.size(), 2U);
    EXPECT_FALSE(fetcher.next(ms(0)).has_value()) << "one request in flight";
    EXPECT_EQ(fetcher.asked_for(kB), at(5));
    fetcher.on_position(kA, at(3));
    EXPECT_TRUE(fetcher.on_answered(ms(1), ErrorCode::None, 77));

    plan = fetcher.next(ms(1));
    ASSERT_TRUE(plan.has_value());
    EXPECT_EQ(plan->session_id, 77);
    EXPECT_EQ(plan->session_epoch, 1);
    ASSERT_EQ(plan->changed.size(), 1U);
    EXPECT_EQ(plan->changed[0].second, at(3));
    EXPECT_TRUE(fetcher.on_answered(ms(2), ErrorCode::None, 77));

    fetcher.unfollow(kB);
    plan = fetcher.next(ms(2));
    ASSERT_TRUE(plan.has_value());
    EXPECT_EQ(plan->session_epoch, 2);
    EXPECT_TRUE(plan->changed.empty());
    EXPECT_EQ(plan->forgotten, std::vector<FetchKey>{kB});
}

TEST(Fetcher, HoldsAThrottledPartitionWhileOthersGoOn) {
    Fetcher fetcher({});
    fetcher.follow(kA, at(0));
    fetcher.follow(kB, at(5));
    fetcher.hold(kA, ms(500));
    auto plan = fetcher.next(ms(0));
    ASSERT_TRUE(plan.has_value());
    ASSERT_EQ(plan->changed.size(), 1U);
    EXPECT_EQ(plan->changed[0].first, kB);
    EXPECT_TRUE(fetcher.on_answered(ms(1), ErrorCode::None, 7));
    fetcher.hold(kB, ms(300));
    fetcher.hold(kB, ms(200));
    EXPECT_FALSE(fetcher.next(ms(299)).has_value());
    EXPECT_EQ(fetcher.wake_at(ms(299)), ms(300));
    fetcher.follow(kA, at(1));
    plan = fetcher.next(ms(299));
    ASSERT_TRUE(plan.has_value()) << "a new leader or epoch starts without a hold";
    EXPECT_EQ(plan->changed.at(0).first, kA);
}

TEST(Fetcher, PausesOnePartitionAndComesBackToIt) {
    Fetcher fetcher({milliseconds(100)});
    fetcher.follow(kA, at(0));
    ASSERT_TRUE(fetcher.next(ms(0)).has_value());
    fetcher.pause(ms(1), kA);
    EXPECT_TRUE(fetcher.on_answered(ms(1), ErrorCode::None, 7));
    EXPECT_FALSE(fetcher.next(ms(1)).has_value());
    EXPECT_EQ(fetcher.wake_at(ms(1)), ms(21));
    EXPECT_TRUE(fetcher.next(ms(21)).has_value());
    fetcher.suspend(kA);
    EXPECT_TRUE(fetcher.on_answered(ms(22), ErrorCode::None, 7));
    EXPECT_EQ(fetcher.wake_at(ms(22)), Instant::never()) << "only follow() takes it up again";
    fetcher.follow(kA, at(9));
    EXPECT_TRUE(fetcher.next(ms(22)).has_value());
}

TEST(Fetcher, ARequestWithoutAPausedPartitionEndsWithThePause) {
    Fetcher fetcher({});
    fetcher.follow(kA, at(0));
    fetcher.follow(kB, at(0));
    fetcher.pause(ms(0), kA);
    EXPECT_EQ(fetcher.next(ms(1))->pause_ends, ms(20));
    EXPECT_TRUE(fetcher.on_answered(ms(2), ErrorCode::None, 77));
    EXPECT_EQ(fetcher.next(ms(2))->pause_ends, ms(20));
    EXPECT_TRUE(fetcher.on_answered(ms(20), ErrorCode::None, 77));
    fetcher.suspend(kB);
    EXPECT_EQ(fetcher.next(ms(20))->pause_ends, Instant::never());
}

TEST(Fetcher, PausesGrowAndBeginAgainAfterAGoodWhile) {
    for (const bool all : {false, true}) {  // one partition pauses, or the leader does not answer
        Fetcher fetcher({milliseconds(100)});
        fetcher.follow(kA, at(0));
        int64_t now = 0;
        const auto fail = [&] {
            ASSERT_TRUE(fetcher.next(ms(now)).has_value());
            if (all) return fetcher.on_failed(ms(now));
            fetcher.pause(ms(now), kA);
            EXPECT_TRUE(fetcher.on_answered(ms(now), ErrorCode::None, 7));
        };
        for (const int64_t wait : {20, 40, 80, 100, 100}) {
            fail();
            EXPECT_EQ(fetcher.wake_at(ms(now)), ms(now + wait));
            now += wait;
        }
        now += 100;
        fail();
        EXPECT_EQ(fetcher.wake_at(ms(now)), ms(now + 20));
    }
}

TEST(Fetcher, WhatLeavesTheSessionIsForgottenOnceAndWhatComesBackIsSentAgain) {
    Fetcher fetcher({milliseconds(100)});
    fetcher.follow(kA, at(0));
    fetcher.follow(kB, at(0));
    ASSERT_TRUE(fetcher.next(ms(0)).has_value());
    fetcher.unfollow(kA);
    EXPECT_TRUE(fetcher.on_answered(ms(1), ErrorCode::None, 7));
    auto plan = fetcher.next(ms(1));
    ASSERT_TRUE(plan.has_value());
    EXPECT_TRUE(plan->changed.empty());
    EXPECT_EQ(plan->forgotten, std::vector<FetchKey>{kA});
    fetcher.follow(kA, at(0));
    EXPECT_TRUE(fetcher.on_answered(ms(2), ErrorCode::None, 7));
    plan = fetcher.next(ms(2));
    ASSERT_TRUE(plan.has_value());
    ASSERT_EQ(plan->changed.size(), 1U);
    EXPECT_EQ(plan->changed[0].first, kA);
    EXPECT_TRUE(plan->forgotten.empty());
    // Gone and back between two requests: the leader has it, so it is sent as changed.
    fetcher.unfollow(kA);
    fetcher.follow(kA, at(3));
    EXPECT_TRUE(fetcher.on_answered(ms(3), ErrorCode::None, 7));
    plan = fetcher.next(ms(3));
    ASSERT_TRUE(plan.has_value());
    EXPECT_EQ(plan->changed.size(), 1U);
    EXPECT_TRUE(plan->forgotten.empty());
    // Back, but held: the leader must not go on reading it.
    fetcher.unfollow(kA);
    fetcher.follow(kA, at(3));
    fetcher.hold(kA, ms(100));
    EXPECT_TRUE(fetcher.on_answered(ms(4), ErrorCode::None, 7));
    plan = fetcher.next(ms(4));
    ASSERT_TRUE(plan.has_value());
    EXPECT_TRUE(plan->changed.empty());
    EXPECT_EQ(plan->forgotten, std::vector<FetchKey>{kA});
}

TEST(Fetcher, AForgottenSessionIsOpenedAgainAtOnceAFailureWaits) {
    Fetcher fetcher({milliseconds(100)});
    fetcher.follow(kA, at(0));
    ASSERT_TRUE(fetcher.next(ms(0)).has_value());
    EXPECT_TRUE(fetcher.on_answered(ms(1), ErrorCode::None, 7));
    ASSERT_TRUE(fetcher.next(ms(1)).has_value());
    EXPECT_FALSE(fetcher.on_answered(ms(2), ErrorCode::FetchSessionIdNotFound, 0));
    auto plan = fetcher.next(ms(2));
    ASSERT_TRUE(plan.has_value());
    EXPECT_EQ(plan->session_id, 0);
    EXPECT_EQ(plan->session_epoch, 0);
    EXPECT_EQ(plan->changed.size(), 1U);
    EXPECT_TRUE(fetcher.on_answered(ms(3), ErrorCode::None, 8));
    ASSERT_TRUE(fetcher.next(ms(3)).has_value());
    fetcher.on_failed(ms(4));
    EXPECT_FALSE(fetcher.next(ms(5)).has_value());
    EXPECT_EQ(fetcher.wake_at(ms(5)), ms(24));
    plan = fetcher.next(ms(24));
    ASSERT_TRUE(plan.has_value());
    EXPECT_EQ(plan->session_id, 8) << "so that the leader closes the old one";
    EXPECT_EQ(plan->session_epoch, 0);
    EXPECT_EQ(plan->changed.size(), 1U);
}

TEST(Fetcher, WhatWasMovedMeanwhileIsNotAnswered) {
    Fetcher fetcher({});
    fetcher.follow(kA, at(0, 1));
    ASSERT_TRUE(fetcher.next(ms(0)).has_value());
    fetcher.follow(kA, at(0, 2));
    EXPECT_FALSE(fetcher.asked_for(kA).has_value()) << "the answer is of the old leadership";
    EXPECT_FALSE(fetcher.asked_for(kB).has_value());
}

}  // namespace
}  // namespace millrace::replication
