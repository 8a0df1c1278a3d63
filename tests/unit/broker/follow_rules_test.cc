// tests/unit/broker/follow_rules_test.cc: which answers count, and where an empty copy begins.
#include "broker/follow_rules.h"

#include <gtest/gtest.h>

#include "millrace/record/batch_builder.h"

namespace millrace::broker {
namespace {

TEST(FollowRules, AnAnswerOutlivesAMoveOfTheLogStartOnly) {
    using replication::FetchPosition;
    const FetchPosition asked{LeaderEpoch(3), Offset(10), LeaderEpoch(2), Offset(0)};
    FetchPosition here = asked;
    here.log_start = Offset(5);
    EXPECT_TRUE(continues(asked, here));
    for (auto change : {+[](FetchPosition& p) { p.leader_epoch = LeaderEpoch(4); },
                        +[](FetchPosition& p) { p.fetch_offset = Offset(11); },
                        +[](FetchPosition& p) { p.last_fetched_epoch = LeaderEpoch(3); }}) {
        FetchPosition other = asked;
        change(other);
        EXPECT_FALSE(continues(asked, other));
    }
}

TEST(FollowRules, AThrottleHoldsWhoLagsAndNobodyInSync) {
    metadata::PartitionImage state;
    state.replicas = {NodeId(1), NodeId(2), NodeId(3)};
    state.isr = {NodeId(1), NodeId(2)};
    EXPECT_FALSE(lags(&state, NodeId(2), false)) << "a change of leader says nothing of its log";
    EXPECT_TRUE(lags(&state, NodeId(3), false));
    EXPECT_FALSE(lags(&state, NodeId(3), true)) << "it has all that is committed";
    EXPECT_TRUE(lags(nullptr, NodeId(3), false));
}

TEST(FollowRules, ALogThatStartsWhereTheCopyEndsConfirmsNothingOfAnOlderEpoch) {
    const CopyEnd deposed{LeaderEpoch(4), Offset(718), Offset(728)};
    EXPECT_TRUE(ends_unconfirmed(deposed, LeaderEpoch(5), Offset(728)));
    EXPECT_FALSE(ends_unconfirmed(deposed, LeaderEpoch(5), Offset(727))) << "its epochs tell";
    EXPECT_FALSE(ends_unconfirmed(deposed, LeaderEpoch(4), Offset(728))) << "it wrote them itself";
    EXPECT_FALSE(ends_unconfirmed({LeaderEpoch(4), Offset(728), Offset(728)}, LeaderEpoch(5), Offset(728)))
        << "all is committed";
}

TEST(FollowRules, AnEmptyCopyBeginsAtTheBatchThatTheStartCuts) {
    record::BatchBuilder builder;
    builder.start(record::BatchOptions{});
    for (int i = 0; i < 10; ++i) {
        record::NewRecord record;
        record.value = ByteView(std::string_view("x"));
        builder.append(record);
    }
    const Buffer batch = builder.finish();  // offsets 0 to 9
    EXPECT_EQ(begins_within(batch.view(), Offset(4), Offset(4)), Offset(0));
    EXPECT_EQ(begins_within(batch.view(), Offset(9), Offset(9)), Offset(0));
    EXPECT_EQ(begins_within(batch.view(), Offset(0), Offset(0)), std::nullopt);    // it just follows
    EXPECT_EQ(begins_within(batch.view(), Offset(10), Offset(10)), std::nullopt);  // nothing new
    EXPECT_EQ(begins_within(batch.view(), Offset(0), Offset(4)), std::nullopt);    // it has records
    EXPECT_EQ(begins_within({}, Offset(4), Offset(4)), std::nullopt);
}

TEST(FollowRules, CompactionShowsAsMissingOffsets) {
    const auto batch_at = [](int64_t base, int32_t last_delta) {
        record::BatchOptions options;
        options.base_offset = Offset(base);
        record::BatchBuilder builder;
        builder.start(options);
        builder.append(record::NewRecord{});
        return std::string(builder.finish(last_delta).view().text());
    };
    EXPECT_FALSE(lacks_offsets(ByteView(batch_at(5, 0) + batch_at(6, 0)), Offset(5)));
    EXPECT_TRUE(lacks_offsets(ByteView(batch_at(6, 0)), Offset(5)));
    EXPECT_TRUE(lacks_offsets(ByteView(batch_at(5, 0) + batch_at(7, 0)), Offset(5)));
    EXPECT_TRUE(lacks_offsets(ByteView(batch_at(5, 1)), Offset(5)));
}

TEST(FollowRules, OnlyDescendingTruncationsAreUnlimited) {
    const auto allowed = [](std::initializer_list<int64_t> offsets) {
        RepeatedCuts cuts;
        int count = 0;
        for (const int64_t offset : offsets) {
            if (!cuts.allows(Offset(offset))) break;
            cuts.on_cut(Offset(offset));
            ++count;
        }
        return count;
    };
    EXPECT_EQ(allowed({90, 70, 50, 30, 10, 0}), 6);
    EXPECT_EQ(allowed({45, 45, 45, 45, 45, 45}), 3);
    EXPECT_EQ(allowed({45, 40, 45, 40, 45, 40}), 4);
    EXPECT_EQ(allowed({10, 20, 30, 40, 50, 60}), 3);
}

TEST(FollowRules, TombstonesAreKeptForAReplicaThatIsCatchingUp) {
    const auto kept = [](bool in_sync, bool fenced, Uuid directory) {
        auto broker = std::make_shared<metadata::BrokerImage>();
        broker->fenced = fenced;
        broker->directories = {Uuid{9, 9}};
        metadata::ClusterImage cluster;
        cluster.brokers.set(NodeId(2), broker);
        metadata::PartitionImage state;
        state.replicas = {NodeId(1), NodeId(2)};
        state.directories = {Uuid{8, 8}, directory};
        state.isr = in_sync ? state.replicas : std::vector{NodeId(1)};
        return keeps_tombstones(cluster, state);
    };
    EXPECT_TRUE(kept(false, false, Uuid{9, 9}));
    EXPECT_TRUE(kept(false, false, metadata::kDirectoryUnassigned));
    EXPECT_FALSE(kept(true, false, Uuid{9, 9}));
    EXPECT_FALSE(kept(false, true, Uuid{9, 9}));
    EXPECT_FALSE(kept(false, false, metadata::kDirectoryLost));
}

}  // namespace
}  // namespace millrace::broker
