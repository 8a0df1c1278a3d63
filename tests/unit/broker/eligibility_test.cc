// tests/unit/broker/eligibility_test.cc: when a new leader keeps its lost offsets unused.
#include "broker/repair/eligibility.h"

#include "unit/storage/log_fixture.h"

namespace millrace::broker {
namespace {

/// The log end of a replica that has lost the offsets 0 to 9, once it leads in epoch 5.
int64_t end_as_leader(std::optional<LeaderEpoch> followed_in, bool controller_knows) {
    storage::LogWorld w;
    EXPECT_TRUE(w.create().ok());
    storage::LogDamage damage;
    damage.committed_end = Offset(10);
    damage.lost_end = !controller_knows;
    EXPECT_TRUE(storage::store_damage(*w.log, damage).ok());
    metadata::PartitionImage state;
    state.replicas = {NodeId(1), NodeId(2)};
    state.isr = {NodeId(1)};
    state.leader = NodeId(1);
    state.leader_epoch = LeaderEpoch(5);
    EXPECT_TRUE(settle_lost_end(*w.log, state, NodeId(1), followed_in, w.world.clock.wall()).ok());
    return w.log->log_end_offset().value;
}

TEST(Eligibility, OnlyAReplicaThatTakesOverFromItsLeaderForgetsItsLostEnd) {
    EXPECT_EQ(end_as_leader(LeaderEpoch(4), true), 0);
    EXPECT_EQ(end_as_leader(LeaderEpoch(4), false), 10);
    EXPECT_EQ(end_as_leader(LeaderEpoch(3), true), 10);
    EXPECT_EQ(end_as_leader(std::nullopt, true), 10);
}

TEST(Eligibility, AnEpochThatOnlyADoubtedLastBatchHasIsNotReported) {
    storage::LogWorld w;
    ASSERT_TRUE(w.create().ok());
    for (const int epoch : {2, 2, 3})
        ASSERT_TRUE(w.append({.records = 2}, epoch).ok());
    const auto last_epoch = [&](storage::OffsetRange doubted) {
        storage::LogDamage damage;
        damage.doubted.add(doubted);
        EXPECT_TRUE(storage::store_damage(*w.log, damage).ok());
        return end_of(*w.log).last_epoch.value;
    };
    EXPECT_EQ(last_epoch({}), 3);
    EXPECT_EQ(last_epoch({Offset(4), Offset(6)}), 2);
    EXPECT_EQ(last_epoch({Offset(0), Offset(6)}), 3) << "as while a compacted log is copied again";
}

}  // namespace
}  // namespace millrace::broker
