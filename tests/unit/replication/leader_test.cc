// tests/unit/replication/leader_test.cc: high watermark and acks=all of one leader.
#include "millrace/replication/leader.h"

#include <gtest/gtest.h>

namespace millrace::replication {
namespace {

LeaderStart start_with(std::vector<NodeId> replicas, std::vector<NodeId> isr, int32_t min_isr) {
    LeaderStart start;
    start.self = NodeId(1);
    start.epoch = LeaderEpoch(0);
    start.replicas = std::move(replicas);
    start.isr = std::move(isr);
    start.min_insync_replicas = min_isr;
    start.log_end = Offset(0);
    start.high_watermark = Offset(0);
    return start;
}

TEST(Leader, SoleReplicaCommitsAtAppend) {
    Leader leader(start_with({NodeId(1)}, {NodeId(1)}, 2));
    EXPECT_EQ(leader.check_acks_all(), ErrorCode::None) << "min ISR is capped by the RF";
    LeaderOutput output;
    leader.on_appended(Instant{0}, Offset(5), output);
    EXPECT_TRUE(output.high_watermark_moved);
    EXPECT_EQ(leader.high_watermark(), Offset(5));
}

TEST(Leader, AcksWaitForTheSlowestInSyncReplica) {
    const std::vector<NodeId> all{NodeId(1), NodeId(2), NodeId(3)};
    Leader leader(start_with(all, all, 2));
    LeaderOutput output;
    leader.on_appended(Instant{0}, Offset(10), output);
    leader.park_ack(7, Offset(10), Instant{1000}, Instant{0}, output);
    EXPECT_TRUE(output.acks.empty());
    EXPECT_EQ(output.wake_at, Instant{1000});
    leader.on_follower_fetch(Instant{0}, {NodeId(2), Offset(10)}, output);
    EXPECT_TRUE(output.acks.empty());
    leader.on_follower_fetch(Instant{0}, {NodeId(3), Offset(10)}, output);
    ASSERT_EQ(output.acks.size(), 1U);
    EXPECT_EQ(output.acks[0].waiter, 7U);
    EXPECT_EQ(output.acks[0].error, ErrorCode::None);
}

TEST(Leader, AReplicaJoinsOnlyWithTheLeadersLogStart) {
    LeaderStart start = start_with({NodeId(1), NodeId(2)}, {NodeId(1)}, 1);
    start.log_end = start.high_watermark = Offset(10);
    Leader leader(start);
    LeaderOutput output;
    FollowerFetch fetch{NodeId(2), Offset(10), BrokerEpoch(1), true, Offset(0), Offset(5)};
    leader.on_follower_fetch(Instant{0}, fetch, output);
    EXPECT_FALSE(output.propose);
    leader.on_eligibility(Instant{0}, NodeId(2), true, output);
    EXPECT_FALSE(leader.is_joining(Instant{0}, NodeId(2), Offset(10)));
    fetch.log_start = Offset(5);
    leader.on_follower_fetch(Instant{0}, fetch, output);
    EXPECT_TRUE(output.propose);
}

TEST(Leader, FollowersMayConfirmRecordsBeforeTheLeaderHasSyncedThem) {
    const std::vector<NodeId> all{NodeId(1), NodeId(2), NodeId(3)};
    Leader leader(start_with(all, all, 2));
    LeaderOutput output;
    leader.on_offered(Instant{0}, Offset(10), output);
    EXPECT_FALSE(leader.is_idle(NodeId(2), Offset(0)));
    leader.park_ack(7, Offset(10), Instant{1000}, Instant{0}, output);
    leader.on_follower_fetch(Instant{0}, {NodeId(2), Offset(10)}, output);
    leader.on_follower_fetch(Instant{0}, {NodeId(3), Offset(10)}, output);
    EXPECT_EQ(leader.high_watermark(), Offset(0));
    leader.on_appended(Instant{0}, Offset(4), output);
    EXPECT_EQ(leader.high_watermark(), Offset(4));
    EXPECT_TRUE(output.acks.empty());
    leader.on_appended(Instant{0}, Offset(10), output);
    EXPECT_EQ(output.acks.size(), 1U) << "no further fetch is needed";
}

TEST(Leader, AnIdlePartitionNeedsNoTimerAndItsFollowersCountFromTheirLastFetch) {
    const std::vector<NodeId> all{NodeId(1), NodeId(2), NodeId(3)};
    const auto after = [](int64_t count) { return Instant{} + seconds(count); };
    Leader leader(start_with(all, all, 2));
    LeaderOutput output;
    for (const NodeId follower : {NodeId(2), NodeId(3)}) {
        leader.on_follower_fetch(after(0), {follower, Offset(0)}, output);
        EXPECT_TRUE(leader.is_idle(follower, Offset(0)));
    }
    output.clear();
    leader.on_tick(after(15), output);
    EXPECT_EQ(output.wake_at, Instant::never());
    leader.on_still_fetching(after(1000), NodeId(2), Offset(0));
    leader.on_still_fetching(after(100), NodeId(3), Offset(0));
    leader.on_appended(after(1000), Offset(1), output);
    EXPECT_FALSE(leader.is_idle(NodeId(2), Offset(0)));
    ASSERT_LE(output.wake_at, after(1015));
    leader.on_tick(output.wake_at, output);
    ASSERT_TRUE(output.propose.has_value());
    ASSERT_EQ(output.propose->isr.size(), 2U);
    EXPECT_EQ(output.propose->isr[1].id, NodeId(2));
}

TEST(Leader, AProposalEndsWithItsEpoch) {
    const std::vector<NodeId> all{NodeId(1), NodeId(2), NodeId(3)};
    Leader leader(start_with(all, {NodeId(1), NodeId(2)}, 2));
    LeaderOutput output;
    leader.on_follower_fetch(Instant{0}, {NodeId(3), Offset(0)}, output);
    ASSERT_TRUE(output.propose.has_value());
    const IsrProposal old = *output.propose;
    leader.on_appended(Instant{0}, Offset(5), output);
    output.clear();
    leader.on_next_epoch(Instant{1}, Offset(6), 1, all, {NodeId(1), NodeId(2)}, output);
    EXPECT_TRUE(leader.awaits_first_fetch());
    leader.on_isr_decision(Instant{2}, old, {ErrorCode::None, LeaderEpoch(0), 1, all}, output);
    EXPECT_FALSE(leader.in_isr(NodeId(3)));
    leader.on_follower_fetch(Instant{2}, {NodeId(3), Offset(5)}, output);
    EXPECT_FALSE(output.propose.has_value()) << "it lacks a record of the last epoch";
    leader.on_appended(Instant{3}, Offset(6), output);
    leader.on_follower_fetch(Instant{3}, {NodeId(3), Offset(6)}, output);
    ASSERT_TRUE(output.propose.has_value());
    EXPECT_EQ(output.propose->epoch, LeaderEpoch(1));
}

TEST(Leader, AFollowerIsJoiningExactlyWhenTheWatermarkWaitsForIt) {
    Leader leader(start_with({NodeId(1), NodeId(2)}, {NodeId(1)}, 1));
    LeaderOutput output;
    leader.on_appended(Instant{0}, Offset(10), output);
    EXPECT_FALSE(leader.is_joining(Instant{0}, NodeId(2), Offset(0)));
    leader.on_follower_fetch(Instant{0}, {NodeId(2), Offset(0)}, output);
    leader.on_appended(Instant{1}, Offset(11), output);
    EXPECT_EQ(leader.high_watermark(), Offset(11));
    EXPECT_FALSE(leader.is_joining(Instant{2}, NodeId(2), Offset(9)));
    EXPECT_TRUE(leader.is_joining(Instant{2}, NodeId(2), Offset(10)));
    leader.on_follower_fetch(Instant{2}, {NodeId(2), Offset(10)}, output);
    leader.on_appended(Instant{3}, Offset(12), output);
    EXPECT_EQ(leader.high_watermark(), Offset(11));
    EXPECT_TRUE(leader.is_joining(Instant{3}, NodeId(2), Offset(10)));
    EXPECT_FALSE(leader.is_joining(Instant{3}, NodeId(2), Offset(0))) << "it copies the log again";
}

TEST(Leader, WaiterTimesOutWithKafkasCode) {
    const std::vector<NodeId> all{NodeId(1), NodeId(2)};
    Leader leader(start_with(all, all, 1));
    LeaderOutput output;
    leader.on_appended(Instant{0}, Offset(1), output);
    leader.park_ack(1, Offset(1), Instant{50}, Instant{0}, output);
    output.clear();
    leader.on_tick(Instant{49}, output);
    EXPECT_TRUE(output.acks.empty());
    leader.on_tick(Instant{50}, output);
    ASSERT_EQ(output.acks.size(), 1U);
    EXPECT_EQ(output.acks[0].error, ErrorCode::RequestTimedOut);
}

TEST(Leader, BelowTheMinimumNothingIsCommitted) {
    const std::vector<NodeId> all{NodeId(1), NodeId(2)};
    Leader leader(start_with(all, all, 2));
    LeaderOutput output;
    leader.on_appended(Instant{0}, Offset(1), output);
    leader.park_ack(1, Offset(1), Instant{50}, Instant{0}, output);
    leader.on_partition_change(Instant{0}, 1, all, {NodeId(1)}, output);
    EXPECT_EQ(leader.high_watermark(), Offset(0)) << "KIP-966";
    EXPECT_TRUE(output.acks.empty());
    EXPECT_EQ(leader.check_acks_all(), ErrorCode::NotEnoughReplicas);
    leader.on_tick(Instant{50}, output);
    ASSERT_EQ(output.acks.size(), 1U);
    EXPECT_EQ(output.acks[0].error, ErrorCode::RequestTimedOut);
}

const std::vector<NodeId> kAll{NodeId(1), NodeId(2), NodeId(3)};
const std::vector<NodeId> kTwo{NodeId(1), NodeId(2)};

IsrProposal proposed_at(int32_t partition_epoch) { return {LeaderEpoch(0), partition_epoch, {}}; }

FollowerFetch fetch_of(int32_t node, int64_t offset, int64_t broker_epoch = -1) {
    return {NodeId(node), Offset(offset), BrokerEpoch(broker_epoch), true};
}
std::vector<NodeId> nodes_of(const IsrProposal& proposal) {
    std::vector<NodeId> nodes;
    for (const ReplicaWithEpoch& replica : proposal.isr) nodes.push_back(replica.id);
    return nodes;
}
Instant at(int64_t ms) { return Instant{} + milliseconds(ms); }

TEST(Leader, AReplicaThatCaughtUpIsProposedAndCountsAtOnce) {
    Leader leader(start_with(kAll, kTwo, 1));
    LeaderOutput output;
    leader.on_appended(at(0), Offset(10), output);
    EXPECT_EQ(leader.on_follower_fetch(at(1), fetch_of(2, 10), output), ErrorCode::None);
    EXPECT_EQ(leader.high_watermark(), Offset(10));
    leader.on_follower_fetch(at(2), fetch_of(3, 4), output);
    EXPECT_FALSE(output.propose.has_value()) << "it lacks committed records";
    leader.on_follower_fetch(at(3), fetch_of(3, 10, 7), output);
    ASSERT_TRUE(output.propose.has_value());
    EXPECT_EQ(nodes_of(*output.propose), kAll);
    EXPECT_EQ(output.propose->isr[2].epoch, BrokerEpoch(7));
    output.clear();
    leader.on_appended(at(4), Offset(12), output);
    leader.on_follower_fetch(at(5), fetch_of(2, 12), output);
    EXPECT_EQ(leader.high_watermark(), Offset(10)) << "the one on its way in is waited for";
    EXPECT_FALSE(output.propose.has_value()) << "one proposal in flight";
    leader.on_isr_decision(at(6), proposed_at(0), {ErrorCode::None, LeaderEpoch(0), 1, kAll}, output);
    EXPECT_EQ(leader.isr(), kAll);
    leader.on_follower_fetch(at(7), fetch_of(3, 12, 7), output);
    EXPECT_EQ(leader.high_watermark(), Offset(12));
}

TEST(Leader, ItIsKnownWhoseFirstFetchIsAwaited) {
    Leader leader(start_with(kAll, kTwo, 1));
    LeaderOutput output;
    EXPECT_TRUE(leader.awaits_first_fetch());
    leader.on_follower_fetch(at(1), fetch_of(2, 0), output);
    EXPECT_FALSE(leader.awaits_first_fetch()) << "3 is not in the ISR: nobody waits for it";
    EXPECT_FALSE(Leader(start_with({NodeId(1)}, {NodeId(1)}, 1)).awaits_first_fetch());
}

TEST(Leader, DecisionsOnAProposal) {
    struct Case {
        ErrorCode error;
        bool again;      // proposed once more
        bool in_flight;  // still counts as proposed
    };
    const Case cases[] = {
        {ErrorCode::IneligibleReplica, false, false},
        {ErrorCode::OperationNotAttempted, false, false},
        {ErrorCode::FencedLeaderEpoch, false, true},
        {ErrorCode::InvalidUpdateVersion, false, true},
        {ErrorCode::UnknownTopicId, false, true},
        {ErrorCode::RequestTimedOut, true, true},
        {ErrorCode::StaleBrokerEpoch, true, true},
    };
    for (const Case& c : cases) {
        Leader leader(start_with(kAll, kTwo, 1));
        LeaderOutput output;
        leader.on_follower_fetch(at(1), fetch_of(3, 0), output);
        ASSERT_TRUE(output.propose.has_value());
        output.clear();
        leader.on_isr_decision(at(2), proposed_at(0), {c.error, LeaderEpoch(0), 0, {}}, output);
        EXPECT_EQ(output.propose.has_value(), c.again) << error_code_name(c.error);
        output.clear();
        leader.on_follower_fetch(at(3), fetch_of(3, 0), output);
        EXPECT_EQ(output.propose.has_value(), !c.in_flight) << error_code_name(c.error);
    }
}

TEST(Leader, NewerMetadataSettlesAProposal) {
    Leader leader(start_with(kAll, kTwo, 1));
    LeaderOutput output;
    leader.on_follower_fetch(at(1), fetch_of(3, 0), output);
    output.clear();
    leader.on_partition_change(at(2), 1, kAll, kTwo, output);
    leader.on_follower_fetch(at(3), fetch_of(3, 0), output);
    ASSERT_TRUE(output.propose.has_value());
    EXPECT_EQ(output.propose->partition_epoch, 1);
}

TEST(Leader, ALateAnswerDoesNotSettleTheNextProposal) {
    Leader leader(start_with(kAll, kTwo, 1));
    LeaderOutput output;
    leader.on_follower_fetch(at(1), fetch_of(3, 0), output);
    leader.on_partition_change(at(2), 1, kAll, kTwo, output);
    leader.on_follower_fetch(at(3), fetch_of(3, 0), output);
    ASSERT_EQ(output.propose->partition_epoch, 1);
    leader.on_appended(at(4), Offset(5), output);
    leader.on_isr_decision(at(5), proposed_at(0), {ErrorCode::IneligibleReplica, {}, 0, {}}, output);
    leader.on_eligibility(at(6), NodeId(3), false, output);
    leader.on_follower_fetch(at(7), fetch_of(2, 5), output);
    EXPECT_EQ(leader.high_watermark(), Offset(0)) << "the controller may be letting 3 in";
}

TEST(Leader, WhoFallsBehindLeavesTheIsr) {
    Leader leader(start_with(kAll, kAll, 1));
    LeaderOutput output;
    leader.on_appended(at(0), Offset(5), output);
    for (int64_t now = 1'000; now <= 45'000; now += 1'000) {
        leader.on_follower_fetch(at(now), fetch_of(2, 5), output);
        leader.on_tick(at(now), output);
        if (now < 45'000) {
            EXPECT_FALSE(output.propose.has_value()) << now;
        }
    }
    ASSERT_TRUE(output.propose.has_value()) << "30 s of silence, looked at every 15 s";
    EXPECT_EQ(nodes_of(*output.propose), kTwo);
    EXPECT_EQ(leader.high_watermark(), Offset(0)) << "until it is decided the old ISR counts";
    leader.on_isr_decision(at(45'001), proposed_at(0),
                           {ErrorCode::None, LeaderEpoch(0), 1, kTwo}, output);
    EXPECT_EQ(leader.high_watermark(), Offset(5));
}

TEST(Leader, WhomTheControllerTookOutIsNotWaitedFor) {
    Leader leader(start_with(kAll, kAll, 2));
    LeaderOutput output;
    for (const int32_t node : {2, 3}) leader.on_follower_fetch(at(0), fetch_of(node, 0), output);
    leader.on_appended(at(1), Offset(5), output);
    leader.park_ack(1, Offset(5), at(30'000), at(1), output);
    leader.on_follower_fetch(at(2), fetch_of(2, 5), output);
    EXPECT_TRUE(output.acks.empty());
    // The disk of 3 is full: it did not take the records, and its broker said so.
    leader.on_partition_change(at(3), 1, kAll, kTwo, output);
    ASSERT_EQ(output.acks.size(), 1U);
    EXPECT_EQ(output.acks[0].error, ErrorCode::None);
    // It asks on, for what it could not take.
    for (int64_t now = 5'000; now < 60'000; now += 5'000) {
        const Offset end = leader.high_watermark() + 1;
        output.clear();
        leader.on_follower_fetch(at(now), fetch_of(3, 0), output);
        leader.on_appended(at(now + 1), end, output);
        leader.on_follower_fetch(at(now + 2), fetch_of(2, end.value), output);
        EXPECT_EQ(leader.high_watermark(), end);
        EXPECT_FALSE(output.propose.has_value());
    }
}

TEST(Leader, WhoIsAlmostInSyncIsWaitedForWhileItComes) {
    Leader leader(start_with(kAll, kTwo, 1));
    LeaderOutput output;
    leader.on_appended(at(0), Offset(10), output);
    leader.on_follower_fetch(at(1), fetch_of(2, 10), output);
    leader.on_follower_fetch(at(2), fetch_of(3, 4), output);
    leader.on_appended(at(3), Offset(20), output);
    leader.on_follower_fetch(at(4), fetch_of(2, 12), output);
    EXPECT_EQ(leader.high_watermark(), Offset(12)) << "3 is far behind";
    leader.on_follower_fetch(at(5), fetch_of(3, 10), output);
    output.clear();
    leader.on_follower_fetch(at(6), fetch_of(2, 20), output);
    EXPECT_EQ(leader.high_watermark(), Offset(12)) << "3 was in sync at its last fetch";
    EXPECT_EQ(output.wake_at, at(2'005));
    leader.on_tick(at(2'005), output);
    EXPECT_EQ(leader.high_watermark(), Offset(20)) << "it does not come";
}

/// It came where the leader was, and then its disk was full: it asks for the next record every 5 s.
TEST(Leader, WhoStandsStillIsNotWaitedFor) {
    Leader leader(start_with(kAll, kTwo, 1));
    LeaderOutput output;
    leader.on_appended(at(0), Offset(10), output);
    leader.on_follower_fetch(at(1), fetch_of(2, 10), output);
    leader.on_follower_fetch(at(2), fetch_of(3, 4), output);
    leader.on_appended(at(3), Offset(20), output);
    leader.on_follower_fetch(at(4), fetch_of(3, 10), output);
    leader.on_partition_change(at(5), 1, kAll, kTwo, output);  // its broker wants it out
    leader.on_follower_fetch(at(6), fetch_of(2, 20), output);
    EXPECT_EQ(leader.high_watermark(), Offset(10)) << "it may yet come";
    leader.on_tick(at(2'005), output);
    EXPECT_EQ(leader.high_watermark(), Offset(20));
    for (int64_t now = 5'000; now < 25'000; now += 5'000) {
        leader.on_follower_fetch(at(now), fetch_of(3, 10), output);
        leader.on_appended(at(now + 1), Offset(now), output);
        leader.on_follower_fetch(at(now + 2), fetch_of(2, now), output);
        EXPECT_EQ(leader.high_watermark(), Offset(now));
    }
}

/// Each fetch takes it 4 s, and the others are faster: without a pause it would never get in.
TEST(Leader, ASlowFollowerGetsInUnderLoad) {
    Leader leader(start_with(kAll, kTwo, 1));
    LeaderOutput output;
    int64_t end_at_last_fetch = 0;
    for (int64_t now = 0; now <= 12'000 && !output.propose; now += 100) {
        const int64_t end = now / 100 + 1;
        leader.on_appended(at(now), Offset(end), output);
        leader.on_follower_fetch(at(now), fetch_of(2, end), output);
        if (now % 4'000 == 0) {
            leader.on_follower_fetch(at(now), fetch_of(3, end_at_last_fetch), output);
            end_at_last_fetch = end;
        }
        leader.on_tick(at(now), output);
    }
    ASSERT_TRUE(output.propose.has_value());
    EXPECT_EQ(nodes_of(*output.propose), kAll);
}

/// 10,000 clients wait for acks=all on one partition: another record costs what it costs alone.
TEST(Leader, AnAppendDoesNotLookAtWhoWaits) {
    Leader leader(start_with(kAll, kAll, 1));
    LeaderOutput output;
    int64_t end = 0;
    const auto append_and_park = [&] {
        const uint64_t before = leader.waiters().comparisons();
        leader.on_appended(at(end), Offset(end + 1), output);
        ++end;
        leader.park_ack(static_cast<AckWaiterId>(end), Offset(end), at(end + 30'000), at(end), output);
        return leader.waiters().comparisons() - before;
    };
    while (leader.waiters().size() < 10'000) EXPECT_LE(append_and_park(), 4U);
    const uint64_t before = leader.waiters().comparisons();
    leader.on_appended(at(end), Offset(end + 1), output);
    EXPECT_EQ(leader.waiters().comparisons(), before);
    leader.on_tick(at(end), output);
    EXPECT_EQ(leader.waiters().comparisons(), before);
    EXPECT_TRUE(output.acks.empty());
}

TEST(Leader, ASilentReplicaWithTheWholeLogStays) {
    Leader leader(start_with(kAll, kAll, 1));
    LeaderOutput output;
    leader.on_follower_fetch(at(1), fetch_of(2, 0), output);
    leader.on_follower_fetch(at(1), fetch_of(3, 0), output);
    leader.on_tick(at(60'000), output);
    EXPECT_FALSE(output.propose.has_value()) << "nothing was written meanwhile";
}

TEST(Leader, RefusesStrangersAndOldRegistrations) {
    Leader leader(start_with(kAll, kAll, 1));
    LeaderOutput output;
    EXPECT_EQ(leader.on_follower_fetch(at(1), fetch_of(9, 0), output),
              ErrorCode::UnknownLeaderEpoch);
    EXPECT_EQ(leader.on_follower_fetch(at(1), fetch_of(2, 0, 20), output), ErrorCode::None);
    EXPECT_EQ(leader.on_follower_fetch(at(2), fetch_of(2, 0, 19), output),
              ErrorCode::NotLeaderOrFollower);
}

TEST(Leader, AFencedBrokerIsNeitherProposedNorWaitedFor) {
    Leader leader(start_with(kAll, kTwo, 1));
    LeaderOutput output;
    FollowerFetch fetch = fetch_of(3, 0);
    fetch.eligible = false;
    leader.on_follower_fetch(at(1), fetch, output);
    EXPECT_FALSE(output.propose.has_value());
    leader.on_follower_fetch(at(2), fetch_of(2, 0), output);
    leader.on_appended(at(3), Offset(3), output);
    leader.on_follower_fetch(at(4), fetch_of(2, 3), output);
    EXPECT_EQ(leader.high_watermark(), Offset(3));
}

TEST(Leader, ResignAnswersEveryWaiter) {
    const std::vector<NodeId> all{NodeId(1), NodeId(2)};
    Leader leader(start_with(all, all, 1));
    LeaderOutput output;
    leader.on_appended(Instant{0}, Offset(2), output);
    leader.park_ack(1, Offset(1), Instant{50}, Instant{0}, output);
    leader.park_ack(2, Offset(2), Instant{50}, Instant{0}, output);
    output.clear();
    leader.on_resign(ErrorCode::NotLeaderOrFollower, output);
    ASSERT_EQ(output.acks.size(), 2U);
    EXPECT_EQ(output.acks[1].error, ErrorCode::NotLeaderOrFollower);
}

TEST(Leader, AFollowersLogStartIsUnknownUntilItFetchesInThisEpoch) {
    Leader leader(start_with(kTwo, kTwo, 1));
    LeaderOutput output;
    EXPECT_EQ(leader.followers().at(0).log_start, kNoOffset);
    FollowerFetch fetch = fetch_of(2, 0);
    fetch.log_start = Offset(0);
    leader.on_follower_fetch(at(1), fetch, output);
    EXPECT_EQ(leader.followers().at(0).log_start, Offset(0));
}

}  // namespace
}  // namespace millrace::replication
