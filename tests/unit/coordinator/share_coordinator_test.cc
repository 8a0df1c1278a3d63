// tests/unit/coordinator/share_coordinator_test.cc: fencing, snapshots and pruning of share state.
#include "millrace/coordinator/share_coordinator.h"

#include <gtest/gtest.h>

#include "millrace/base/rng.h"

namespace millrace::coordinator {
namespace {

using StateOp = share::StateOperation;

/// A share coordinator whose log commits at once.
struct ShareLog {
    static constexpr int32_t kPartitions = 3;
    const Uuid topic_id = *Uuid::parse("AAAAAAAAAAcAAAAAAAAABw");
    ShareCoordinatorSettings settings;
    Tick tick{Instant(), WallMs{1'000'000}};
    metadata::ImagePtr image;
    metadata::MissingTopics missing{0};
    std::vector<CoordinatorRecord> log;
    int64_t start = 0;
    std::unique_ptr<ShareCoordinator> machine;

    ShareLog() {
        settings.updates_per_snapshot = 4;
        auto topic = std::make_shared<metadata::TopicImage>();
        for (int32_t i = 0; i < kPartitions; ++i) {
            topic->partitions.set(PartitionIndex(i), std::make_shared<metadata::PartitionImage>());
        }
        auto with_topic = std::make_shared<metadata::Image>();
        with_topic->topics.by_id.set(topic_id, topic);
        image = with_topic;
        elect();
    }
    Offset end() const { return Offset(static_cast<int64_t>(log.size())); }

    void commit(ShareCoordinator::Output& out) {
        for (const CoordinatorBatch& batch : out.append) {
            log.insert(log.end(), batch.records.begin(), batch.records.end());
        }
        start = std::max(start, out.prune_below.value);
        machine->on_high_watermark(tick, end(), out);
    }
    void elect() {
        ShareCoordinator::Output out;
        machine = std::make_unique<ShareCoordinator>(settings);
        machine->set_missing_topics(missing);
        machine->on_elected(tick, LeaderEpoch(0), out);
        machine->on_image(tick, image, out);
        for (Offset at(start); at < end(); at = at + 1) {
            const CoordinatorRecord& one = log[static_cast<size_t>(at.value)];
            const LoadedBatch batch{at, at, {}, {}, {{at, one.key.view(), one.value}}};
            ASSERT_TRUE(machine->on_load_batch(tick, batch, end(), out).ok());
        }
        machine->on_loaded(tick, end(), end(), out);
        commit(out);
    }
    void pass_interval() {
        tick = {tick.now + settings.prune_interval,
                {tick.wall.value + settings.prune_interval.millis()}};
        ShareCoordinator::Output out;
        machine->on_tick(tick, out);
        commit(out);
    }
    share::StateResult call(StateOp operation, share::StoredState state = {}, int32_t index = 0) {
        ShareCoordinator::Output out;
        machine->run(tick, 1,
                     {operation, {"g", {topic_id, PartitionIndex(index)}}, std::move(state)}, out);
        EXPECT_EQ(out.replies.empty(), !out.append.empty()) << "a response waits for its record";
        commit(out);
        return out.replies.at(0).response;
    }
};

TEST(ShareCoordinator, OlderEpochsAndLateWritesDoNotChangeTheState) {
    ShareLog w;
    EXPECT_EQ(w.call(StateOp::Read).error, ErrorCode::InvalidRequest);
    EXPECT_EQ(w.call(StateOp::Initialize, {}, 9).error, ErrorCode::UnknownTopicOrPartition);
    w.call(StateOp::Initialize, {2, 0, 5});
    w.call(StateOp::Read, {0, 3});
    w.elect();
    EXPECT_EQ(w.call(StateOp::Read, {0, 2}).error, ErrorCode::FencedLeaderEpoch);
    EXPECT_EQ(w.call(StateOp::Write, {2, 2, 50}).error, ErrorCode::FencedLeaderEpoch);
    EXPECT_EQ(w.call(StateOp::Write, {1, 3, 50}).error, ErrorCode::FencedStateEpoch);
    EXPECT_EQ(w.call(StateOp::Initialize, {1}).error, ErrorCode::FencedStateEpoch);
    w.call(StateOp::Write, {7, 7, 9, 1});
    w.call(StateOp::Write, {2, 3, 6, 3});
    EXPECT_EQ(w.call(StateOp::Summarize).state, (share::StoredState{2, 3, 9, 1}));
}

share::Origin read_origin(ShareLog& w, int32_t leader_epoch = 0) {
    const share::StoredState request{0, leader_epoch, -1, -1, {}, share::Origin()};
    return w.call(StateOp::Read, request).state.origin.value_or(share::Origin());
}

TEST(ShareCoordinator, AWriteForAnEarlierInitializationIsFenced) {
    for (const bool deleted : {false, true}) {
        ShareLog w;
        w.call(StateOp::Initialize, {2, 0, 0});
        const share::StoredState write{2, 0, 50, 0, {}, read_origin(w)};
        if (deleted) w.call(StateOp::Delete);
        w.call(StateOp::Initialize, {2, 0, 0});
        w.elect();
        EXPECT_EQ(w.call(StateOp::Write, write).error, ErrorCode::FencedStateEpoch);
        EXPECT_EQ(w.call(StateOp::Read).state.start, 0);
    }
}

TEST(ShareCoordinator, KeepsTheEpochsOfTheLatestWriter) {
    ShareLog w;
    w.call(StateOp::Initialize);
    const share::Origin late{read_origin(w).id, {{0, 0}}};
    const share::Origin latest{late.id, {{0, 0}, {1, 5}}};
    for (int32_t epoch = 1; epoch < 9; ++epoch) {
        w.call(StateOp::Write, {0, epoch, 9, 0, {}, epoch % 2 == 1 ? latest : late});
        w.elect();
        EXPECT_EQ(read_origin(w, epoch), latest);
    }
    w.call(StateOp::Write, {0, 9, 20});
    EXPECT_EQ(read_origin(w, 9), share::Origin{late.id}) << "Kafka's leader names no epochs";
}

TEST(ShareCoordinator, ATruncationKeepsTheStateBelowItAndAppliesOnce) {
    using enum share::RecordState;
    ShareLog w;
    w.call(StateOp::Initialize);
    w.call(StateOp::Write,
           {0, 0, 2, 7, {{2, 2, Archiving, 1}, {4, 9, Acknowledged, 1}, {12, 12, Archived, 1}}});
    const share::StoredState cut{0, 0,  2,
                                 0, {}, share::Origin{read_origin(w, 1).id, {{0, 0}, {1, 6}}, 6}};
    w.call(StateOp::Initialize, cut);
    EXPECT_EQ(w.call(StateOp::Summarize).state,
              (share::StoredState{0, 1, 2, 2, {{2, 2, Archiving, 1}, {4, 5, Acknowledged, 1}}}));
    EXPECT_EQ(w.call(StateOp::Initialize, cut).error, ErrorCode::FencedStateEpoch);
    w.call(StateOp::Delete);
    EXPECT_EQ(w.call(StateOp::Initialize, cut).error, ErrorCode::InvalidRequest);
}

TEST(ShareCoordinator, ANewLeaderRemovesTheStateOfDeletedTopics) {
    ShareLog w;
    w.call(StateOp::Initialize);
    w.image = metadata::empty_image();
    w.elect();
    ASSERT_EQ(w.log.size(), 2U);
    EXPECT_FALSE(w.log.back().value);
}

TEST(ShareCoordinator, TheStateOfATopicThatMayBeLostStaysForTheRetention) {
    for (const bool is_lost : {false, true}) {
        ShareLog w;
        w.call(StateOp::Initialize);
        w.image = metadata::empty_image();
        metadata::ImageLoader::Published published;
        if (!is_lost) published.removed_topics = {w.topic_id};
        w.missing = metadata::MissingTopics(2 * w.settings.prune_interval.millis());
        w.missing.on_image(w.tick.now, published);
        w.elect();
        w.pass_interval();
        EXPECT_EQ(w.log.back().value.has_value(), is_lost);
        w.pass_interval();
        EXPECT_FALSE(w.log.back().value);
    }
}

TEST(ShareCoordinator, APrunedLogGivesTheSameState) {
    Rng rng(1);
    ShareLog pruned;
    ShareLog whole;
    for (int32_t round = 0; round < 3000; ++round) {
        const auto operation =
            rng.chance(2, 3) ? StateOp::Write : static_cast<StateOp>(rng.below(5));
        const auto index = static_cast<int32_t>(rng.below(ShareLog::kPartitions));
        const int64_t first = round + rng.between(0, 40);
        const share::StoredState state{round / 50,
                                       round / 20,
                                       round,
                                       1,
                                       {{first, first + 3, share::RecordState::Archived, 1}}};
        ASSERT_EQ(pruned.call(operation, state, index).error,
                  whole.call(operation, state, index).error);
        if (rng.chance(1, 5)) pruned.pass_interval();
        if (rng.chance(1, 20)) pruned.elect();
        ASSERT_EQ(pruned.call(StateOp::Summarize, {}, index).state,
                  whole.call(StateOp::Summarize, {}, index).state);
    }
    for (int i = 0; i < 4; ++i)
        pruned.pass_interval();
    const Offset idle_end = pruned.end();
    pruned.pass_interval();
    EXPECT_EQ(pruned.end(), idle_end);
    EXPECT_LE(idle_end.value - pruned.start, ShareLog::kPartitions);
}

}  // namespace
}  // namespace millrace::coordinator
