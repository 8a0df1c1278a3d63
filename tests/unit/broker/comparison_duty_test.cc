// tests/unit/broker/comparison_duty_test.cc: when the comparisons of a log end, and with what
// report.
#include "broker/repair/comparison_duty.h"

#include <gtest/gtest.h>

#include "millrace/base/rng.h"

namespace millrace::broker {
namespace {

using DutyAction = ComparisonDuty::Action;
using DutyOthers = std::vector<ComparisonDuty::Other>;

TEST(ComparisonDuty, EndsAfterEachOtherReplica) {
    ComparisonDuty duty;
    DutyOthers others{{NodeId(2), true}, {NodeId(3), false}};
    EXPECT_EQ(duty.next({}, others, false).other, NodeId(2));
    duty.on_compared(NodeId(2));
    EXPECT_EQ(duty.next(Instant{} + seconds(1000), others, false).action, DutyAction::Wait);
    others[1].is_comparable = true;
    EXPECT_EQ(duty.next(Instant{} + seconds(1001), others, false).other, NodeId(3));
    duty.on_compared(NodeId(3));
    EXPECT_EQ(duty.next(Instant{} + seconds(1002), others, false).action, DutyAction::End);
}

TEST(ComparisonDuty, TheRemovalOfTheLastOtherReplicaIsReportedUnlessOneWasCompared) {
    ComparisonDuty duty;
    EXPECT_EQ(duty.next({}, {}, false).action, DutyAction::EndUnconfirmed);
    duty.on_compared(NodeId(2));
    EXPECT_EQ(duty.next({}, {}, false).action, DutyAction::End);
}

TEST(ComparisonDuty, AComparisonFromBeforeAPatchDoesNotCount) {
    ComparisonDuty duty;
    duty.on_compared(NodeId(2));
    duty.on_patched();
    EXPECT_EQ(duty.next({}, {{NodeId(2), true}}, false).action, DutyAction::Compare);
    EXPECT_EQ(duty.next({}, {}, false).action, DutyAction::EndUnconfirmed);
}

TEST(ComparisonDuty, ALaterCopyWaitsAnew) {
    ComparisonDuty duty;
    const DutyOthers others{{NodeId(2), false}, {NodeId(3), false}};
    duty.on_copy_withheld({});
    EXPECT_EQ(duty.next({}, others, true).action, DutyAction::Wait);
    const Instant later = Instant{} + seconds(300);
    duty.on_copy_withheld(later);
    EXPECT_EQ(duty.next(later, others, true).action, DutyAction::Wait);
    EXPECT_EQ(duty.next(later + kCopyWaitMax, others, true).action, DutyAction::EndUnconfirmed);
}

TEST(ComparisonDuty, AReplicaThatLeavesTheIsrDuringALongComparisonIsWaitedFor) {
    ComparisonDuty duty;
    EXPECT_EQ(duty.next({}, {{NodeId(2), false}}, true).action, DutyAction::Wait);
    EXPECT_EQ(duty.next({}, {{NodeId(2), true}}, true).action, DutyAction::Compare);
    duty.on_failed();
    EXPECT_EQ(duty.next(Instant{} + seconds(100), {{NodeId(2), false}}, true).action,
              DutyAction::Wait);
}

TEST(ComparisonDuty, ALogThatHasQueuedForLongStillTriesEachReplica) {
    ComparisonDuty duty;
    const DutyOthers others{{NodeId(2), true}, {NodeId(3), true}};
    std::multiset<NodeId> tried;
    for (Instant now{};; now = now + seconds(100)) {
        const ComparisonDuty::Turn turn = duty.next(now, others, true);
        if (turn.action != DutyAction::Compare) break;
        tried.insert(turn.other);
        duty.on_failed();
    }
    EXPECT_GE(tried.count(NodeId(2)), 3U);
    EXPECT_GE(tried.count(NodeId(3)), 3U);
}

TEST(ComparisonDuty, AWaitingCopyEndsItInTimeAndNeverInSilenceWithoutAWitness) {
    for (uint64_t seed = 1; seed <= 500; ++seed) {
        Rng rng(seed);
        ComparisonDuty duty;
        bool has_witness = false;
        for (int64_t second = 0;; ++second) {
            const Instant now = Instant{} + seconds(second);
            ASSERT_LE(now, Instant{} + kCopyWaitMax + kCopyWaitMax + seconds(10)) << seed;
            const DutyOthers others{
                {NodeId(2), rng.chance(1, 5)}, {NodeId(3), rng.chance(1, 5)}, {NodeId(4), false}};
            duty.on_copy_withheld(now);
            const ComparisonDuty::Turn turn = duty.next(now, others, true);
            if (turn.action == DutyAction::Wait) continue;
            if (turn.action != DutyAction::Compare) {
                EXPECT_EQ(turn.action == DutyAction::End, has_witness) << seed;
                EXPECT_TRUE(has_witness || now >= Instant{} + kCopyWaitMax) << seed;
                break;
            }
            EXPECT_TRUE(others[static_cast<size_t>(turn.other.value - 2)].is_comparable) << seed;
            const bool succeeds = rng.chance(1, 4);
            succeeds ? duty.on_compared(turn.other) : duty.on_failed();
            has_witness = has_witness || succeeds;
        }
    }
}

}  // namespace
}  // namespace millrace::broker
