// tests/unit/storage/log_deferred_test.cc: appends that wait for one write, and everything that must not wait.
#include <gtest/gtest.h>

#include "unit/storage/log_fixture.h"

namespace millrace::storage {
namespace {

class Deferred : public ::testing::Test {
  protected:
    void SetUp() override { ASSERT_TRUE(w.create().ok()); }
    int64_t defer(const BatchSpec& spec = {}) {
        const Result<AppendOutcome> outcome = w.append_deferred(spec);
        EXPECT_TRUE(outcome.ok()) << outcome.status().to_string();
        return outcome.ok() ? outcome->base_offset.value : -2;
    }
    uint64_t file_bytes(const std::string& name = "00000000000000000000.log") {
        return w.world.disk.stat("/data/t-0/" + name).value()->size_bytes;
    }
    LogWorld w;
};

TEST_F(Deferred, OffsetsAreGivenAtOnceAndTheBytesAreOneWrite) {
    EXPECT_EQ(defer({.records = 3}), 0);
    EXPECT_EQ(defer({.records = 2}), 3);
    EXPECT_EQ(w.log->log_end_offset(), Offset(5));
    EXPECT_EQ(file_bytes(), 0U);
    EXPECT_EQ(w.log->deferred_bytes(), w.log->size_bytes());
    const uint64_t before = w.world.disk.steps();
    ASSERT_TRUE(w.log->write_out().ok());
    EXPECT_EQ(w.world.disk.steps(), before + 1);
    EXPECT_EQ(w.log->deferred_bytes(), 0U);
    EXPECT_EQ(file_bytes(), w.log->size_bytes());
    ASSERT_TRUE(w.log->write_out().ok()) << "nothing left is fine";
    EXPECT_EQ(w.world.disk.steps(), before + 1);
}

TEST_F(Deferred, TheFileIsAsIfEachHadBeenWrittenAtOnce) {
    LogWorld plain;
    ASSERT_TRUE(plain.create().ok());
    for (int i = 0; i < 100; ++i) {
        const BatchSpec spec{.records = i % 3 + 1, .timestamp = 1000 + i, .value_bytes = 200};
        defer(spec);
        ASSERT_TRUE(plain.append(spec).ok());
        if (i % 7 == 6) {
            ASSERT_TRUE(w.log->write_out().ok());
        }
        if (i % 10 == 9) {
            ASSERT_TRUE(w.append(spec).ok() && plain.append(spec).ok());
        }
    }
    ASSERT_TRUE(w.log->write_out().ok());
    EXPECT_EQ(w.read_all(), plain.read_all());
    ASSERT_TRUE(w.log->close(w.world.clock.wall()).ok());
    ASSERT_TRUE(plain.log->close(plain.world.clock.wall()).ok());
    for (const char* suffix : {".log", ".index", ".timeindex"}) {
        const std::string path = std::string("/data/t-0/00000000000000000000") + suffix;
        const auto bytes = [&](LogWorld& world) {
            const auto file = world.world.disk.open(path, env::OpenMode::ReadOnly).value();
            std::string text(file->size().value(), ' ');
            EXPECT_TRUE(file->read_at(0, {reinterpret_cast<uint8_t*>(text.data()), text.size()}).ok());
            return text;
        };
        EXPECT_EQ(bytes(w), bytes(plain)) << suffix;
    }
}

TEST_F(Deferred, WhoeverChangesTheFilesWritesThemFirst) {
    w.config->segment_bytes = 400;
    for (int i = 0; i < 20; ++i) defer({.value_bytes = 50});  // rolls several times
    EXPECT_GT(w.log->segment_count(), 3U);
    const uint64_t written = w.log->size_bytes() - w.log->deferred_bytes();
    EXPECT_EQ(w.read_all().size(), written) << "a reader does not";
    defer();
    ASSERT_TRUE(w.log->flush_blocking().ok());
    EXPECT_EQ(w.log->deferred_bytes(), 0U);
    EXPECT_EQ(w.log->recovery_point(), w.log->log_end_offset());
    defer();
    ASSERT_TRUE(w.log->truncate_to(Offset(21), w.world.clock.wall()).ok());
    EXPECT_EQ(w.log->log_end_offset(), Offset(21));
    EXPECT_EQ(defer(), 21);
    ASSERT_TRUE(w.log->close(w.world.clock.wall()).ok());
    ASSERT_TRUE(w.load({.clean = true, .recovery_point = 22}).ok());
    EXPECT_EQ(w.log->log_end_offset(), Offset(22));
}

TEST_F(Deferred, AWriteThatFailsKillsTheLog) {
    defer();
    w.world.disk.fail_at(w.world.disk.steps() + 1, Errc::IoError);
    EXPECT_EQ(w.log->write_out().errc(), Errc::IoError);
    EXPECT_TRUE(w.log->failed());
    EXPECT_FALSE(w.append_deferred({}).ok());
    EXPECT_FALSE(w.log->write_out().ok()) << "nothing is retried";
}

TEST_F(Deferred, LookUpsSeeThemAndReadersOnlyWhatIsWritten) {
    w.config->index_interval_bytes = 100;
    LogWorld plain;
    plain.config->index_interval_bytes = 100;
    ASSERT_TRUE(plain.create().ok());
    w.world.disk.set_slow([](const std::string& path) { return path.ends_with(".log"); });
    int ended = 0;
    for (int i = 0; i < 90; ++i) {
        const BatchSpec spec{.timestamp = 1000 + i, .value_bytes = 70};
        defer(spec);
        ASSERT_TRUE(plain.append(spec).ok());
        if (i == 19 || i == 39) w.log->write_out_async([&](const Status& status) { ended += status.ok() ? 1 : 0; });
        if (i == 19) w.world.disk.run_posted();
    }
    w.world.disk.count_waits();
    const auto readable = [&](int64_t offset) {
        return w.log->read({Offset(offset), 1 << 20, Offset(90), false, false, false}).value().records.size();
    };
    for (const int64_t written : {20, 40}) {
        EXPECT_EQ(w.log->written_end_offset(), Offset(written));
        const uint64_t end = plain.log->position_of(Offset(written))->position;
        EXPECT_EQ(file_bytes(), end);
        for (int64_t i = 0; i < 90; ++i) {
            const uint64_t position = plain.log->position_of(Offset(i))->position;
            EXPECT_EQ(w.log->position_of(Offset(i))->position, position);
            EXPECT_EQ(w.log->offset_for_timestamp(WallMs{1000 + i})->value_or(TimestampOffset{}).offset, Offset(i));
            EXPECT_EQ(readable(i), end - std::min(end, position));
        }
        w.world.disk.run_posted();
    }
    EXPECT_EQ(ended, 2);
    EXPECT_EQ(w.world.disk.waits(), 0U);
    ASSERT_TRUE(w.log->write_out().ok());
    EXPECT_EQ(w.read_all(), plain.read_all());
}

TEST_F(Deferred, TheEndOfAWriteThatSomebodyWaitedForIsNotTheNextOnes) {
    std::vector<MoveFunction<void()>> ends;
    w.world.disk.set_post([&](MoveFunction<void()> end) { ends.push_back(std::move(end)); });
    defer();
    w.log->write_out_async([](const Status&) {});
    ASSERT_TRUE(w.log->write_out().ok());
    defer();
    w.log->write_out_async([](const Status&) {});
    ends.at(0)();
    EXPECT_EQ(w.log->written_end_offset(), Offset(1));
    ends.at(1)();
    EXPECT_EQ(w.log->written_end_offset(), Offset(2));
    w.world.disk.set_post(nullptr);
}

TEST_F(Deferred, AFlushCoversOnlyWhatIsWritten) {
    ASSERT_TRUE(w.append({}).ok());
    defer();
    w.log->flush_async([](const Status& status) { EXPECT_TRUE(status.ok()); });
    w.world.background.run_all();
    w.world.disk.run_posted();
    EXPECT_EQ(w.log->recovery_point(), Offset(1));
}

TEST_F(Deferred, WithoutSpaceTheyCanBeDropped) {
    ASSERT_TRUE(w.append({.producer_id = 7, .producer_epoch = 0, .sequence = 0}).ok());
    const uint64_t bytes = file_bytes();
    defer({.value_bytes = 5000, .producer_id = 7, .producer_epoch = 0, .sequence = 1});
    w.world.disk.fail_at(w.world.disk.steps() + 1, Errc::NoSpace);
    w.log->write_out_async([](const Status& status) { EXPECT_TRUE(status.ok()); });
    w.world.disk.run_posted();
    ASSERT_TRUE(w.log->is_out_of_space());
    EXPECT_GT(file_bytes(), bytes) << "a part stands there";
    ASSERT_TRUE(w.log->write_out_or_drop(w.world.clock.wall()).ok());
    EXPECT_EQ(file_bytes(), bytes);
    EXPECT_FALSE(w.log->is_out_of_space());
    const auto again = w.append({.producer_id = 7, .producer_epoch = 0, .sequence = 1});
    EXPECT_FALSE(again->duplicate);
    EXPECT_EQ(again->base_offset, Offset(1));
}

TEST_F(Deferred, WhoWaitsForAWriteWithoutSpaceDoesNotKillTheLog) {
    ASSERT_TRUE(w.append({}).ok());
    defer();
    w.log->write_out_async([](const Status&) {});
    w.world.disk.fail_at(w.world.disk.steps() + 1, Errc::NoSpace);
    EXPECT_EQ(w.append({})->error, ErrorCode::KafkaStorageError);
    w.world.disk.run_posted();
    w.log->write_out_async([](const Status&) {});
    w.world.disk.fail_at(w.world.disk.steps() + 1, Errc::NoSpace);
    ASSERT_TRUE(w.log->close(w.world.clock.wall()).ok());
    ASSERT_TRUE(w.load({.clean = true, .recovery_point = 1}).ok());
    EXPECT_EQ(w.log->log_end_offset(), Offset(1));
}

TEST_F(Deferred, AFollowerTakesWhatFitsItsSegment) {
    LogWorld leader;
    ASSERT_TRUE(leader.create().ok());
    for (int i = 0; i < 20; ++i) ASSERT_TRUE(leader.append({.value_bytes = 50}).ok());
    w.config->segment_bytes = 400;
    w.world.disk.set_slow([](const std::string& path) { return path.ends_with(".log"); });
    w.world.disk.count_waits();
    const Buffer all = Buffer::copy_of(leader.read_all());
    for (size_t at = 0; at < all.size();) {
        const auto taken = w.log->defer_as_follower(all.slice(at, all.size() - at), LeaderEpoch(0), w.world.clock.wall());
        ASSERT_GT(taken->bytes, 0U);
        ASSERT_LE(taken->bytes, 400U);
        at += taken->bytes;
        w.log->write_out_async([](const Status&) {});
        w.world.disk.run_posted();
    }
    EXPECT_EQ(w.world.disk.waits(), 0U);
    EXPECT_EQ(w.read_all(), all.text());
}

TEST_F(Deferred, ManyAreWrittenInTime) {
    for (int i = 0; i < 1000; ++i) EXPECT_EQ(defer(), i);
    ASSERT_TRUE(w.log->write_out().ok());
    EXPECT_EQ(file_bytes(), w.log->size_bytes());
}

}  // namespace
}  // namespace millrace::storage
