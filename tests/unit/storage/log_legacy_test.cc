// tests/unit/storage/log_legacy_test.cc: logs with messages from before Kafka 0.11.
#include <fstream>
#include <iterator>

#include "millrace/record/legacy_message.h"
#include "millrace/storage/log_damage.h"
#include "millrace/storage/set_aside.h"
#include "millrace/storage/unconfirmed_offsets.h"
#include "storage/cleaner_filter.h"
#include "support/source_dir.h"
#include "unit/storage/log_fixture.h"

namespace millrace::storage {
namespace {

constexpr int64_t kTime = 1'500'000'000'000;
constexpr const char* kLogPath = "/data/t-0/00000000000000000000.log";

/// Every format, in one segment; tests/golden/legacy/OldMessages.java says what is in there.
std::string golden() {
    std::ifstream in(support::source_dir() + "/tests/golden/legacy/mixed.log", std::ios::binary);
    return {std::istreambuf_iterator<char>(in), std::istreambuf_iterator<char>()};
}

/// The golden log below `end`. From offset 20 on it has epochs.
std::string golden_below(int64_t end) {
    const std::string bytes = golden();
    record::BatchIterator walk{ByteView(bytes)};
    while (walk.next() && walk.header().next_offset() < Offset(end)) {}
    return bytes.substr(0, walk.valid_bytes());
}

TEST(LogLegacy, IsRecoveredWholeWithoutARecoveryPoint) {
    LogWorld w;
    w.config->index_interval_bytes = 100;
    w.world.disk.put(kLogPath, golden());
    ASSERT_TRUE(w.load({}).ok());
    EXPECT_TRUE(w.report.recovered);
    EXPECT_EQ(w.report.truncated_bytes, 0U);
    EXPECT_EQ(w.log->log_end_offset(), Offset(25));
    EXPECT_EQ(w.read_all(100), golden());
    EXPECT_EQ(w.log->latest_epoch(), LeaderEpoch(0));  // of the batches at 20 to 24
    // And with what the recovery left, after a clean stop.
    ASSERT_TRUE(w.log->close(w.world.clock.wall()).ok());
    ASSERT_TRUE(w.load({.clean = true, .recovery_point = 25}).ok());
    EXPECT_EQ(w.report.rebuilt_indexes, 0U);
    EXPECT_EQ(w.read_all(), golden());
}

TEST(LogLegacy, WithoutEpochsTheCheckpointAloneHasTheLogStart) {
    for (const bool cleanly : {false, true}) {
        LogWorld w;
        w.world.disk.put(kLogPath, golden_below(9));
        ASSERT_TRUE(w.load({cleanly, 9, 3, 9, true}).ok());
        EXPECT_EQ(w.log->latest_epoch(), kNoLeaderEpoch);
        EXPECT_EQ(damage_of(*w.log).lost_end, cleanly);
        // The next checkpoint has the lower offset.
        ASSERT_TRUE(w.log->close(w.world.clock.wall()).ok());
        ASSERT_TRUE(w.load({true, 9, 0, 9, true}).ok());
        ASSERT_TRUE(compare_unconfirmed_start(*w.log, Offset(3)).ok());
        ASSERT_TRUE(take_unconfirmed_start(*w.log, w.world.clock.wall()).ok());
        EXPECT_EQ(w.log->log_start_offset(), Offset(3));
        EXPECT_EQ(unconfirmed_of(*w.log).skipped.to_string(), "0-2");
    }
}

TEST(LogLegacy, AnotherLeaderPrevailsOverTheCheckpoint) {
    LogWorld w;
    w.world.disk.put(kLogPath, golden_below(9));
    ASSERT_TRUE(w.load({true, 9, 3, 9, true}).ok());
    ASSERT_TRUE(compare_unconfirmed_start(*w.log, Offset(0)).ok());
    ASSERT_TRUE(take_unconfirmed_start(*w.log, w.world.clock.wall()).ok());
    EXPECT_EQ(w.log->log_start_offset(), Offset(0));
    EXPECT_EQ(unconfirmed_of(*w.log).served.to_string(), "0-2");
}

TEST(LogLegacy, TheMarkKeepsTheLogStartWithoutTheCheckpoint) {
    LogWorld w;
    w.world.disk.put(kLogPath, golden_below(9));
    ASSERT_TRUE(w.load({true, 9, 0, 9, true}).ok());
    ASSERT_TRUE(w.log->advance_start(Offset(3)).ok());
    ASSERT_TRUE(w.log->close(w.world.clock.wall()).ok());
    ASSERT_TRUE(w.load({true, 9, 0, 9, true}).ok());
    EXPECT_EQ(w.log->log_start_offset(), Offset(3));
}

TEST(LogLegacy, AfterTheFirstStartTheCheckpointAloneDeletesNothing) {
    for (const int64_t end : {9, 25}) {
        for (const int64_t flipped : {4, 16, 64}) {
            for (const bool alone : {false, true}) {
                SCOPED_TRACE(testing::Message() << end << " " << flipped << " " << alone);
                LogWorld w;
                w.is_only_replica = alone;
                w.world.disk.put(kLogPath, golden_below(end));
                ASSERT_TRUE(w.load({false, 0, 0, end, true}).ok());
                ASSERT_TRUE(w.log->close(w.world.clock.wall()).ok());
                ASSERT_TRUE(w.load({true, end, flipped, end, true}).ok());
                EXPECT_EQ(w.log->log_start_offset(), Offset(0));
                EXPECT_EQ(w.read_all(), golden_below(end));
                EXPECT_EQ(unconfirmed_of(*w.log).served.empty(), !alone);
            }
        }
    }
}

TEST(LogLegacy, TheFirstStartSetsAsideWhatOnlyTheCheckpointDeletes) {
    const std::string all = golden_below(20);
    const std::string first = golden_below(9);
    for (const auto& [start, kept] : {std::pair(3, size_t{0}), {9, first.size()}, {64, all.size()}}) {
        SCOPED_TRACE(start);
        LogWorld w;
        w.is_only_replica = true;
        w.world.disk.put(kLogPath, first);
        w.world.disk.put("/data/t-0/00000000000000000009.log", all.substr(first.size()));
        ASSERT_TRUE(w.load({true, 20, start, 20, true}).ok());
        EXPECT_EQ(w.log->log_start_offset(), Offset(start));
        const auto aside = expire_set_aside(w.world.disk, "/data", WallMs{0}, UINT64_MAX);
        ASSERT_TRUE(aside.ok());
        uint64_t bytes = 0;
        for (const SetAsideFile& file : *aside) bytes += file.bytes;
        EXPECT_EQ(bytes, kept);
        EXPECT_TRUE(unconfirmed_of(*w.log).skipped.contains({Offset(0), Offset(start)}));
    }
}

TEST(LogLegacy, ANewCopyNoticesThatItsFirstSegmentIsLost) {
    LogWorld w;
    w.config->segment_bytes = 200;
    ASSERT_TRUE(w.create().ok());
    watch_for_damage(*w.log, nullptr);
    const WallMs now = w.world.clock.wall();
    ASSERT_TRUE(w.log->truncate_fully_and_start_at(Offset(9), now).ok());
    const std::string bytes = golden_below(20).substr(golden_below(9).size());
    ASSERT_TRUE(w.log->append_as_follower(ByteView(bytes), LeaderEpoch(3), now).ok());
    ASSERT_GT(w.log->segment_count(), 1U);
    ASSERT_TRUE(w.log->close(now).ok());
    ASSERT_TRUE(w.world.disk.remove("/data/t-0/00000000000000000009.log").ok());
    ASSERT_TRUE(w.load({true, 20, 0, 20, true}).ok());
    EXPECT_EQ(w.log->log_start_offset(), Offset(9));
    EXPECT_TRUE(damage_of(*w.log).missing.contains({Offset(9), Offset(10)}));
}

TEST(LogLegacy, IsFoundByTime) {
    LogWorld w;
    w.config->index_interval_bytes = 100;
    w.world.disk.put(kLogPath, golden());
    ASSERT_TRUE(w.load({}).ok());
    const auto at = [&](int64_t time) {
        const auto found = w.log->offset_for_timestamp(WallMs{time});
        return found.ok() && *found ? (*found)->offset.value : -1;
    };
    EXPECT_EQ(at(0), 9);  // the first that knows its time
    for (const int64_t offset : {9, 11, 12, 13, 14, 16, 17, 18, 19, 20, 22, 24}) {
        EXPECT_EQ(at(kTime + 1000 * offset), offset);
    }
    EXPECT_EQ(at(kTime + 1000 * 15), 16);  // 15 has the time of 14, its wrapper's
    EXPECT_EQ(at(kTime + 1000 * 25), -1);
    EXPECT_EQ((*w.log->max_timestamp())->offset, Offset(24));
}

TEST(LogLegacy, WithoutAnyTimeTheFirstRecordStandsForAll) {
    LogWorld w;
    ASSERT_TRUE(w.create().ok());
    EXPECT_FALSE(w.log->max_timestamp()->has_value());
    for (int i = 0; i < 3; ++i) ASSERT_TRUE(w.append({.timestamp = -1}).ok());
    ASSERT_TRUE(w.log->max_timestamp()->has_value());
    EXPECT_EQ((*w.log->max_timestamp())->offset, Offset(0));
    EXPECT_EQ((*w.log->max_timestamp())->timestamp, kNoTimestamp);
    // Format 0 has no field for it, and so no answer.
    LogWorld old;
    const std::string bytes = golden();
    record::BatchIterator walk{ByteView(bytes)};
    while (walk.next() && walk.header().last_offset() < Offset(8)) {}
    old.world.disk.put(kLogPath, bytes.substr(0, walk.valid_bytes()));
    ASSERT_TRUE(old.load({}).ok());
    EXPECT_EQ(old.log->log_end_offset(), Offset(9));
    EXPECT_FALSE(old.log->max_timestamp()->has_value());
}

TEST(LogLegacy, IsCopiedToAFollower) {
    LogWorld w;
    w.config->segment_bytes = 300;
    ASSERT_TRUE(w.create().ok());
    const std::string bytes = golden();
    const auto done =
        w.log->append_as_follower(ByteView(bytes), LeaderEpoch(3), w.world.clock.wall());
    ASSERT_TRUE(done.ok());
    EXPECT_EQ(done->error, ErrorCode::None) << done->reason;
    EXPECT_EQ(done->end_offset, Offset(25));
    EXPECT_GT(w.log->segment_count(), 3U);
    EXPECT_EQ(w.read_all(), bytes);
    ASSERT_TRUE(w.load({}).ok());
    EXPECT_EQ(w.log->log_end_offset(), Offset(25));
    // Cut inside a wrapper: it is copied again as a whole.
    ASSERT_TRUE(w.log->truncate_to(Offset(12), w.world.clock.wall()).ok());
    EXPECT_EQ(w.log->log_end_offset(), Offset(12));
    record::BatchIterator walk{ByteView(bytes)};
    while (walk.next() && walk.header().last_offset() < Offset(12)) {}
    const ByteView rest = ByteView(bytes).from(walk.start());
    const auto again = w.log->append_as_follower(rest, LeaderEpoch(3), w.world.clock.wall());
    EXPECT_EQ(again->error, ErrorCode::None) << again->reason;
    EXPECT_EQ(w.read_all(), bytes);
}

TEST(LogLegacy, ATornTailIsCutAndABadChecksumToo) {
    for (const bool torn : {true, false}) {
        LogWorld w;
        const std::string all = golden();
        record::BatchIterator walk{ByteView(all)};
        while (walk.next() && walk.header().last_offset() < Offset(13)) {}
        std::string bytes = all.substr(0, walk.valid_bytes());  // ends with the wrapper of 11 to 13
        if (torn) bytes.pop_back();
        else bytes.back() ^= 1;
        w.world.disk.put(kLogPath, bytes);
        ASSERT_TRUE(w.load({}).ok());
        EXPECT_EQ(w.log->log_end_offset(), Offset(11));
        EXPECT_GT(w.report.truncated_bytes, 0U);
    }
}

TEST(LogLegacy, ABatchOfALaterFormatIsNeverCut) {
    for (const bool clean : {true, false}) {
        LogWorld w;
        std::string bytes = golden();
        const size_t before = bytes.size();
        Buffer batch = make_batch({});
        record::stamp_base_offset({batch.mutable_data(), batch.size()}, Offset(25));
        batch.mutable_data()[record::kMagicAt] = 3;
        bytes += batch.text();
        w.world.disk.put(kLogPath, bytes);
        const Status status = w.load({.clean = clean});
        EXPECT_EQ(status.errc(), Errc::Corrupt);
        EXPECT_NE(status.message().find("message format 3"), std::string::npos) << status.message();
        ASSERT_TRUE(w.report.corruption.has_value());
        EXPECT_EQ(w.report.corruption->position, before);
        EXPECT_EQ(w.world.disk.contents(kLogPath), bytes);
    }
}

class FilterLegacy : public ::testing::Test {
  protected:
    FilterLegacy()
        : map(24 * 100, 0.9), txns(std::vector<AbortedEntry>{}),
          filter({Offset(100), WallMs{1}, 1}, map, txns) {
        for (const auto& [key, offset] : {std::pair{"a", 7}, {"b", 5}, {"c", 6}}) {
            map.put(ByteView(std::string_view(key)), Offset(offset));
        }
        map.set_latest_offset(Offset(50));
    }
    std::vector<int64_t> offsets_after(const Buffer& message, bool keep_tombstones) {
        outcome = filter.apply_legacy(message.view(), keep_tombstones).value();
        std::vector<int64_t> offsets;
        if (!outcome.kept) return offsets;
        const record::BatchView batch(*outcome.kept);
        EXPECT_EQ(batch.magic(), record::kMagicV2);
        EXPECT_TRUE(batch.valid_crc());
        auto records = record::BatchRecords::open(batch, record::kInflatedBytesMax);
        record::RecordView record;
        while (records->next(record)) {
            offsets.push_back(record::record_offset(batch, record).value);
        }
        return offsets;
    }
    static record::LegacyRecord record(const char* key, int64_t offset, bool tombstone = false) {
        record::LegacyRecord made{Offset(offset), WallMs{offset * 10}};
        made.key = ByteView(std::string_view(key));
        if (!tombstone) made.value = ByteView("value");
        return made;
    }

    OffsetMap map;
    CleanedTransactions txns;
    CleanerFilter filter;
    CleanerFilter::Outcome outcome;
};

TEST_F(FilterLegacy, WrappersBecomeBatchesWithTheNewestOfEachKey) {
    const std::vector<record::LegacyRecord> records{record("a", 4), record("b", 5),
                                                    record("c", 6, true), record("a", 7)};
    for (const int8_t magic : {record::kMagicV0, record::kMagicV1}) {
        const Buffer message =
            record::make_legacy({magic, record::CompressionType::Snappy}, records);
        EXPECT_EQ(offsets_after(message, true), (std::vector<int64_t>{5, 6, 7}));
        const record::BatchView batch(*outcome.kept);
        EXPECT_EQ(batch.compression(), record::CompressionType::Snappy);
        EXPECT_TRUE(batch.has_delete_horizon());
        EXPECT_EQ(offsets_after(message, false), (std::vector<int64_t>{5, 7}));
        EXPECT_FALSE(record::BatchView(*outcome.kept).has_delete_horizon());
    }
}

TEST_F(FilterLegacy, AMessageBecomesABatchOrGoes) {
    const Buffer newest = record::make_legacy({}, {record("a", 7)});
    EXPECT_EQ(offsets_after(newest, true).size(), 1U);
    EXPECT_TRUE(offsets_after(record::make_legacy({}, {record("a", 3)}), true).empty());
    EXPECT_FALSE(outcome.kept.has_value());
}

TEST_F(FilterLegacy, TheEndOfTheRangeStaysKnown) {
    map.set_latest_offset(Offset(99));
    const Buffer last = record::make_legacy({}, {record("z", 99, true)});
    outcome = filter.apply_legacy(last.view(), false).value();
    ASSERT_TRUE(outcome.kept.has_value());
    const record::BatchView empty(*outcome.kept);
    EXPECT_EQ(empty.magic(), record::kMagicV2);
    EXPECT_EQ(empty.record_count(), 0);
    EXPECT_EQ(empty.last_offset(), Offset(99));
}

}  // namespace
}  // namespace millrace::storage
