// tests/unit/storage/log_gaps_test.cc: gaps of the cleaner stay, lost ends of segments are cut.
#include "millrace/storage/cleaner.h"
#include "storage/file_names.h"
#include "unit/storage/log_fixture.h"

namespace millrace::storage {
namespace {

constexpr const char* kMark = "/data/t-0/gaps-below.deleted";

/// A compacted log whose segments hold five records of one batch each.
struct GapsWorld : LogWorld {
    size_t batch = make_batch({.key = "k00"}).size();

    GapsWorld() {
        config->cleanup_compact = true;
        config->cleanup_delete = false;
        config->segment_bytes = static_cast<int64_t>(5 * batch);
        EXPECT_TRUE(create().ok());
    }
    void fill(int count, int keys) {
        for (int i = 0; i < count; ++i) {
            const std::string key = std::to_string(100 + i % keys);
            ASSERT_TRUE(append({.key = key}).ok());
        }
    }
    /// Everything up to the log end.
    void clean() {
        log->set_high_watermark(log->log_end_offset());
        ASSERT_TRUE(log->roll(world.clock.wall()).ok());
        ASSERT_TRUE(log->flush_blocking().ok());
        const auto plan = plan_cleaning(*log, {}, world.clock.wall());
        ASSERT_TRUE(plan.ok());
        auto job = LogCompaction::create(world.disk, *log, *plan, {}, world.clock.wall());
        ASSERT_TRUE(job.ok());
        while (true) {
            const auto step = (*job)->step(1U << 20U);
            ASSERT_TRUE(step.ok()) << step.status().to_string();
            if (step->progress == LogCompaction::Progress::Done) return;
            if (step->progress == LogCompaction::Progress::GroupReady) {
                ASSERT_TRUE((*job)->swap().ok());
            }
        }
    }
    /// Two cleanings, the second of which empties what the first one kept: a gap from 0 to 20.
    void leave_gap() {
        fill(20, 3);
        clean();
        fill(20, 3);
        clean();
        const auto& segments = log->state().segments;
        ASSERT_GT(segments.size(), 2U);
        ASSERT_LT(segments[0]->read_next_offset().value(), segments[1]->base());
    }
    /// What a crash of the machine leaves of a segment whose end was not synced.
    void lose_last_batch(int64_t base) {
        const std::string path =
            join_path("/data/t-0", segment_file_name(Offset(base), SegmentFile::Log));
        const std::string bytes = world.disk.contents(path);
        ASSERT_EQ(bytes.size(), 5 * batch);
        world.disk.put(path, bytes.substr(0, 4 * batch));
    }
    /// Without the list of cleaned segments that follows.
    std::optional<std::string> mark() {
        if (!world.disk.stat(kMark)->has_value()) return std::nullopt;
        const std::string text = world.disk.contents(kMark);
        return text.substr(0, text.rfind('\n', text.find(' ')) + 1);
    }
};

TEST(LogGaps, ALostEndBehindTheCleanersGapsIsCut) {
    GapsWorld w;
    w.leave_gap();
    EXPECT_EQ(w.mark(), "0\n40\n40\n");
    const std::string cleaned = w.read_all();
    w.fill(20, 3);
    const std::string all = w.read_all();
    w.stop();
    w.world.disk.kill_process();
    ASSERT_TRUE(w.load({.recovery_point = 0}).ok());
    EXPECT_EQ(w.read_all(), all);
    w.stop();
    w.lose_last_batch(45);
    ASSERT_TRUE(w.load({.recovery_point = 40}).ok());
    EXPECT_EQ(w.log->log_end_offset(), Offset(49));
    EXPECT_EQ(w.read_all(), all.substr(0, cleaned.size() + 9 * w.batch));
}

TEST(LogGaps, WhereKafkaHadTheLogEveryGapMayBeItsCleaners) {
    GapsWorld w;
    w.leave_gap();
    w.fill(20, 3);
    w.stop();
    w.lose_last_batch(45);  // stands for a cleaning of Kafka's
    ASSERT_TRUE(w.world.disk.remove(kMark).ok());
    ASSERT_TRUE(w.load({.recovery_point = 40}).ok());
    EXPECT_EQ(w.log->log_end_offset(), Offset(60));
    // Nobody knows until all that was found is synced and our cleaner was there.
    w.fill(10, 3);
    EXPECT_EQ(w.mark(), std::nullopt);
    w.clean();
    EXPECT_EQ(w.mark(), "0\n70\n70\n");
}

TEST(LogGaps, ATruncationBelowTheCleanersGapsLowersTheMark) {
    GapsWorld w;
    w.fill(40, 40);
    w.clean();
    EXPECT_EQ(w.mark(), "0\n40\n40\n");
    ASSERT_TRUE(w.log->truncate_to(Offset(10), w.world.clock.wall()).value());
    EXPECT_EQ(w.mark(), "0\n10\n10\n");
    w.fill(25, 40);
    w.stop();
    w.lose_last_batch(20);
    ASSERT_TRUE(w.load({.recovery_point = 40}).ok());
    EXPECT_EQ(w.log->log_end_offset(), Offset(24));
}

TEST(LogGaps, AfterATruncationACleanedSegmentThatLostItsBatchesIsStillNoticed) {
    GapsWorld w;
    w.fill(40, 40);
    w.clean();
    ASSERT_TRUE(w.log->truncate_to(Offset(38), w.world.clock.wall()).value());
    w.stop();
    w.world.disk.put("/data/t-0/00000000000000000000.log", "");
    ASSERT_TRUE(w.load({.recovery_point = 38, .heals = true}).ok());
    EXPECT_TRUE(damage_of(*w.log).missing.contains({Offset(0), Offset(5)}));
}

TEST(LogGaps, AnUnreadableMarkCutsNothing) {
    GapsWorld w;
    w.leave_gap();
    const std::string all = w.read_all();
    w.stop();
    w.world.disk.put(kMark, "0\n8\n40\n");
    ASSERT_TRUE(w.load({.recovery_point = 0}).ok());
    EXPECT_EQ(w.read_all(), all);
    EXPECT_EQ(w.mark(), std::nullopt);
}

/// One batch as a leader sends it, at `offset`.
std::string batch_at(int64_t offset) {
    const Buffer batch = make_batch({.key = "k"});
    record::stamp_base_offset({batch.mutable_data(), batch.size()}, Offset(offset));
    record::stamp_leader_epoch({batch.mutable_data(), batch.size()}, LeaderEpoch(1));
    return std::string(batch.text());
}

TEST(LogGaps, AFollowerOfACleanedLogRollsWithoutAGap) {
    GapsWorld w;
    for (const int64_t offset : {0, 5}) {
        const std::string bytes = batch_at(offset);
        ASSERT_TRUE(w.log->append_as_follower(ByteView(bytes), LeaderEpoch(1), WallMs{1}).ok());
    }
    ASSERT_TRUE(w.log->truncate_to(Offset(3), WallMs{1}).value());
    EXPECT_EQ(w.log->log_end_offset(), Offset(3));
    ASSERT_TRUE(w.log->roll(WallMs{1}).ok());
    EXPECT_EQ(w.log->log_end_offset(), Offset(3));
    EXPECT_EQ(w.append({}, 1)->base_offset, Offset(3));
    const std::string all = w.read_all();
    w.stop();
    w.world.disk.kill_process();
    ASSERT_TRUE(w.load({.recovery_point = 0}).ok());
    EXPECT_EQ(w.log->log_end_offset(), Offset(4));
    EXPECT_EQ(w.read_all(), all);
}

TEST(LogGaps, AGapTooWideForOneSegmentIsNotCut) {
    GapsWorld w;
    for (const int64_t offset : {int64_t{0}, int64_t{3'000'000'000}}) {
        const std::string bytes = batch_at(offset);
        ASSERT_TRUE(w.log->append_as_follower(ByteView(bytes), LeaderEpoch(1), WallMs{1}).ok());
    }
    EXPECT_EQ(w.log->segment_count(), 2U);
    w.stop();
    w.world.disk.kill_process();
    ASSERT_TRUE(w.load({.recovery_point = 0}).ok());
    EXPECT_EQ(w.log->log_end_offset(), Offset(3'000'000'001));
}

}  // namespace
}  // namespace millrace::storage
