// tests/unit/broker/partition_tier_test.cc: a tiered replica, with the test as its tier service.
#include <gtest/gtest.h>

#include <cstdlib>
#include <set>

#include "millrace/broker/tier_port.h"
#include "millrace/broker/tier_reads.h"
#include "support/fake_async_objects.h"
#include "unit/broker/node_world.h"

namespace millrace::broker {
namespace {

class TieredReplica : public ::testing::Test, public TierPort {
  protected:
    using Configs = std::vector<std::pair<std::string, std::string>>;

    void TearDown() override { w.kill(); }
    void start(Configs configs) {
        w.objects = &objects;
        w.settings["log.dirs"] = "/data,/other";
        w.settings["log.retention.check.interval.ms"] = "1000";
        w.settings["log.initial.task.delay.ms"] = "1000";
        w.settings["remote.log.storage.system.enable"] = "true";
        w.settings["remote.log.storage.url"] = "file:///store";
        w.start();
        w.node->shard().tier = this;
        configs.emplace_back("remote.storage.enable", "true");
        w.create_topic("t", 1, configs);
    }
    /// Each record has a segment of its own.
    void start_with_records(int count, Configs configs, size_t bytes = 1500) {
        configs.emplace_back("internal.segment.bytes", std::to_string(bytes + 200));
        start(std::move(configs));
        for (int i = 0; i < count; ++i) {
            ASSERT_EQ(w.produce(replica(), "k", std::string(bytes, 'v')), ErrorCode::None);
            w.run(milliseconds(10));
        }
    }
    Partition& replica() { return *w.partition("t", 0); }
    bool upload_through(int64_t last, int64_t first = 0, int32_t epoch = 0) {
        const bool accepted =
            replica().set_tiered_end({Offset(first), Offset(last), LeaderEpoch(epoch)});
        w.run(milliseconds(10));
        return accepted;
    }

    void on_replica(ReplicaState state) override {
        seen = std::move(state);
        if (!confirms || seen.unconfirmed_end == kNoOffset) return;
        replica().confirm_stored(seen.generation, seen.unconfirmed_end);
    }
    void on_replica_gone(const Uuid&, PartitionIndex) override { gone = true; }
    void find_replica_start(const ReplicaStartQuery&, Reply<ReplicaStart>) override {
        std::abort();
    }
    void check_switch_off(const std::vector<std::string>&, Reply<SwitchOffRefusals>) override {
        std::abort();
    }
    void find_offset(RemoteLookup, Reply<OffsetLookup>) override { std::abort(); }

    ReplicaState seen;
    bool gone = false;
    bool confirms = true;
    NodeWorld w{{"/data", "/other"}};
    support::FakeObjectStore bucket;
    support::ObjectLink link;
    support::FakeAsyncObjects objects{bucket, link, w.clock, w.timers};
};

TEST_F(TieredReplica, RollsAt128MiBUnlessTheTopicSaysOtherwise) {
    start({});
    EXPECT_EQ(replica().log().config().segment_bytes, int64_t{128} << 20);
    w.create_topic("own", 1, {{"remote.storage.enable", "true"}, {"segment.bytes", "1073741824"}});
    EXPECT_EQ(w.partition("own", 0)->log().config().segment_bytes, int64_t{1} << 30);
}

TEST_F(TieredReplica, DeletesOnlyUnderAChainOfItsOwnLineage) {
    start_with_records(6, {{"local.retention.bytes", "1"}});
    EXPECT_TRUE(seen.is_leader);
    EXPECT_EQ(seen.closed.size(), 5U);
    EXPECT_GE(seen.last_stable, Offset(5));
    EXPECT_FALSE(upload_through(3, 1));
    EXPECT_FALSE(upload_through(3, 0, 1));
    EXPECT_FALSE(upload_through(6));
    EXPECT_EQ(seen.local_start, Offset(0));
    EXPECT_TRUE(upload_through(3));
    EXPECT_EQ(seen.local_start, Offset(4));
    EXPECT_EQ(seen.log_start, Offset(0));
    replica().go_offline();
    w.run(milliseconds(10));
    EXPECT_TRUE(gone);
}

TEST_F(TieredReplica, DeletesOnlyWhatTheStoreHasJustShown) {
    confirms = false;
    start_with_records(6, {{"local.retention.bytes", "1"}});
    replica().confirm_stored(seen.generation, Offset(5));
    w.run(milliseconds(10));
    EXPECT_TRUE(upload_through(3));
    EXPECT_EQ(seen.local_start, Offset(0)) << "nothing was due at the confirmation";
    EXPECT_EQ(seen.unconfirmed_end, Offset(4));
    replica().confirm_stored(seen.generation, Offset(2));
    replica().confirm_stored(seen.generation + 1, Offset(4));
    w.run(milliseconds(10));
    EXPECT_EQ(seen.local_start, Offset(2));
}

TEST_F(TieredReplica, ReportsNoBytesOfSegmentsBelowItsLogStart) {
    start_with_records(6, {});
    const uint64_t all = replica().log().size_bytes();
    ASSERT_EQ(replica().raise_log_start(LeaderEpoch(0), Offset(4)), ErrorCode::None);
    ASSERT_EQ(replica().log().size_bytes(), all) << "they stay until the next retention check";
    EXPECT_EQ(replica().inspect(nullptr)->local_bytes, all / 6 * 2);
}

TEST_F(TieredReplica, RollsForLocalRetentionOncePerCheck) {
    start({{"local.retention.ms", "1"}});
    std::set<Offset> rolled_at;
    for (int i = 0; i < 100; ++i) {
        ASSERT_EQ(w.produce(replica(), "k", "v"), ErrorCode::None);
        w.run(milliseconds(10));
        EXPECT_TRUE(upload_through(replica().log().active_segment_base().value - 1));
        rolled_at.insert(replica().log().active_segment_base());
    }
    EXPECT_LE(rolled_at.size(), 5U);
    EXPECT_TRUE(upload_through(replica().log().active_segment_base().value - 1));
    w.run(seconds(2));
    EXPECT_EQ(replica().log().active_segment_base(), Offset(100));
}

TEST_F(TieredReplica, KeepsTheWindowOfMessageIdsOnDisk) {
    start_with_records(
        4, {{"local.retention.bytes", "1"}, {"dedup.header", "id"}, {"dedup.window.ms", "60000"}});
    EXPECT_TRUE(upload_through(2));
    w.run(seconds(55));
    EXPECT_EQ(seen.local_start, Offset(0));
    w.run(seconds(10));
    EXPECT_EQ(seen.local_start, Offset(3));
}

TEST_F(TieredReplica, GivesUpUploadedSegmentsBeforeTheDiskIsFull) {
    w.disk.set_capacity_bytes(uint64_t{64} << 20);
    start_with_records(40, {}, 500'000);
    EXPECT_TRUE(upload_through(29));
    EXPECT_EQ(seen.local_start, Offset(0));
    for (int i = 0; i < 80; ++i) {
        ASSERT_EQ(w.produce(replica(), "k", std::string(500'000, 'v')), ErrorCode::None) << i;
        w.run(milliseconds(500));
    }
    EXPECT_EQ(seen.local_start, Offset(30));
}

TEST_F(TieredReplica, MovesItsTailToAnotherDirectory) {
    start_with_records(6, {{"local.retention.bytes", "1"}});
    EXPECT_TRUE(upload_through(3));
    const uint64_t generation = seen.generation;
    const std::string to = replica().log().directory() == "/data/t-0" ? "/other" : "/data";
    EXPECT_EQ(w.node->shard().alter_log_dir({"t", PartitionIndex(0)}, to), ErrorCode::None);
    w.run(seconds(5));
    EXPECT_NE(seen.generation, generation);
    w.kill();
    w.start();
    const storage::Log& log = replica().log();
    EXPECT_EQ(log.directory(), to + "/t-0");
    EXPECT_EQ(log.log_start_offset(), Offset(0));
    EXPECT_EQ(log.local_start_offset(), Offset(4));
    EXPECT_EQ(log.log_end_offset(), Offset(6));
}

}  // namespace
}  // namespace millrace::broker
