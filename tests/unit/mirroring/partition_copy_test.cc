// tests/unit/mirroring/partition_copy_test.cc: a copy against sources that batch, lose and change
// records.
#include "millrace/mirroring/partition_copy.h"
#include "millrace/mirroring/group_offsets.h"

#include <gtest/gtest.h>

#include <map>
#include <string>

#include "millrace/base/endian.h"
#include "millrace/base/rng.h"
#include "millrace/record/batch_builder.h"
#include "millrace/record/legacy_message.h"

namespace millrace::mirroring {
namespace {

using Values = std::map<int64_t, std::string>;

/// As a source that does not store batches: each response divides the records anew.
std::string batched(const Values& values, int64_t from, Rng& rng) {
    std::string bytes;
    auto at = values.lower_bound(std::max<int64_t>(0, from - rng.between(0, 3)));
    for (int batches = 0; at != values.end() && batches < 6; ++batches) {
        const auto codec =
            rng.chance(1, 2) ? record::CompressionType::Gzip : record::CompressionType::None;
        std::vector<record::LegacyRecord> records;
        for (int64_t left = rng.between(1, 4); left > 0 && at != values.end(); --left, ++at)
            records.push_back(
                {Offset(at->first), WallMs{at->first}, std::nullopt, ByteView(at->second)});
        if (rng.chance(1, 3)) {
            bytes += record::make_legacy({record::kMagicV1, codec}, records).text();
            continue;
        }
        record::BatchOptions options;
        options.base_offset = records.front().offset;
        options.compression = codec;
        record::BatchBuilder builder;
        builder.start(options);
        for (const record::LegacyRecord& one : records)
            builder.append_at(static_cast<int32_t>(one.offset - options.base_offset),
                              {one.timestamp, one.key, one.value});
        bytes += builder.finish().text();
    }
    return bytes;
}

class CopyTest : public testing::Test {
  protected:
    CopyOutput answer(const std::string& bytes, int64_t high_watermark, int64_t start = 0,
                      int64_t stable = -1) {
        SourceAnswer source{Offset(high_watermark), Offset(stable), Offset(start),
                            Buffer::copy_of(bytes), Buffer::copy_of(stored)};
        CopyOutput out;
        copy.on_answer(now, log, source, ids, out);
        const Buffer appended = *out.append.flatten();
        stored += appended.text();
        for (record::BatchIterator walk(appended.view()); walk.next();) {
            const record::BatchView batch = walk.header();
            EXPECT_TRUE(walk.valid_crc() && !walk.is_legacy());
            EXPECT_TRUE(log.is_compacted ? batch.base_offset() >= log.end
                                         : batch.base_offset() == log.end);
            log.end = log.high_watermark = batch.next_offset();
            auto records = record::BatchRecords::open(batch, 1 << 20);
            for (record::RecordView one; records->next(one);)
                copied[record::record_offset(batch, one).value] =
                    one.value.value_or(ByteView()).text();
        }
        return out;
    }
    CopyOutput fetch(const Values& source) {
        const int64_t from = copy.on_fetch(log).value;
        return answer(batched(source, from, rng), source.empty() ? 0 : source.rbegin()->first + 1);
    }
    std::string reason_after(int fetches, const std::function<CopyOutput()>& step) {
        for (; fetches > 0; --fetches) {
            if (const auto failure = step().failure) return failure->reason;
        }
        return "";
    }

    Rng rng{1};
    ProducerIdMap ids{"source", "target"};
    TargetLog log{Offset(0), Offset(0), Offset(0), LeaderEpoch(2), {}, false, 1000};
    Moment now{};
    PartitionCopy copy{{}, WallMs{0}};
    std::string stored;
    Values copied;
};

TEST_F(CopyTest, EqualsASourceWithGapsAndChangingBatches) {
    Values source;
    for (int64_t offset = 0; offset < 3000; offset += rng.chance(1, 8) ? rng.between(2, 9) : 1)
        source[offset] = std::to_string(rng.next());
    for (int step = 0; step < 5000 && copied != source; ++step) {
        if (rng.chance(1, 4)) copy.on_interrupted(now);
        ASSERT_FALSE(fetch(source).failure);
    }
    EXPECT_EQ(copied, source);
}

TEST_F(CopyTest, NoAnswerOfASourceBreaksAnInvariant) {
    const auto any_offset = [&] {
        const int64_t odd[] = {INT64_MIN, -2, -1, 0, kSourceOffsetMax.value + 1, INT64_MAX};
        return rng.chance(1, 4) ? odd[rng.below(std::size(odd))]
                                : log.end.value + rng.between(-5, 30);
    };
    Values source;
    for (int64_t offset = 0; offset < 3000; offset += rng.between(1, 3))
        source[offset] = "v";
    for (int step = 0; step < 2000; ++step) {
        const int64_t from = copy.on_fetch(log).value;
        now.at = now.at + seconds(1);
        CopyOutput out;
        if (rng.chance(1, 8)) {
            copy.on_source_start(now.at, log, Offset(any_offset()), out);
        } else {
            const std::string bytes = batched(source, from, rng);
            const int64_t high_watermark = any_offset();
            const int64_t start = any_offset();
            out = answer(bytes, high_watermark, start, any_offset());
        }
        if (out.failure || rng.chance(1, 10)) copy.on_interrupted(now);
    }
    EXPECT_FALSE(copied.empty());
}

TEST_F(CopyTest, AnotherRecordAtTheEndDiverges) {
    fetch({{0, "a"}, {1, "b"}});
    copy.on_interrupted(now);
    EXPECT_EQ(reason_after(2,
                           [&] {
                               return fetch({{0, "a"}, {1, "other"}, {2, "c"}});
                           }),
              "diverged");
    EXPECT_EQ(copied, (Values{{0, "a"}, {1, "b"}}));
}

TEST_F(CopyTest, ASourceMayEndBelowTheCopyForThirtySeconds) {
    fetch({{0, "a"}, {1, "b"}});
    const auto shorter = [&] {
        now.at = now.at + seconds(10);
        return fetch({{0, "a"}});
    };
    EXPECT_EQ(reason_after(3, shorter), "");
    EXPECT_EQ(reason_after(1, shorter), "diverged");
}

TEST_F(CopyTest, AnEmptyResponseIsNeitherAGapNorAnOverlap) {
    fetch({{0, "a"}});
    copy.on_interrupted(now);
    copy.on_fetch(log);
    answer("", 50);
    EXPECT_FALSE(copy.is_checked());
    EXPECT_EQ(log.end, Offset(1));
}

TEST_F(CopyTest, BadBytesStopTheTopicAtTheThirdAttempt) {
    record::BatchBuilder builder;
    builder.start({});
    builder.append({WallMs{1}, std::nullopt, ByteView(std::string_view("value"))});
    const std::string good(builder.finish().text());
    for (const size_t place : {good.size() - 2, record::kMagicAt, size_t{2}}) {
        std::string bad = good;
        bad[place] = 9;
        copy = PartitionCopy({}, WallMs{0});
        const auto step = [&] { return copy.on_fetch(log), answer(bad, 1); };
        EXPECT_EQ(reason_after(2, step), "") << place;
        EXPECT_EQ(reason_after(1, step), "unreadable") << place;
        EXPECT_TRUE(copied.empty());
    }
}

TEST_F(CopyTest, ADecidedTransactionNeedsItsMarker) {
    fetch({{0, "a"}});
    log.first_unstable = Offset(0);
    EXPECT_EQ(reason_after(9, [&] { return copy.on_fetch(log), answer("", 1, 0, 0); }), "");
    EXPECT_EQ(reason_after(9, [&] { return copy.on_fetch(log), answer("", 1, 0, 1); }),
              "unreadable");
}

TEST_F(CopyTest, ACompactedCopyIsStaleOnlyAfterALongInterruptionWithMissingOffsets) {
    log.is_compacted = true;
    fetch({{0, "a"}});
    copy.on_interrupted(now);
    now.wall = WallMs{1000};
    EXPECT_EQ(reason_after(3, [&] { return fetch({{0, "a"}, {5, "b"}}); }), "");
    copy.on_interrupted(now);
    now.wall = WallMs{5000};
    EXPECT_EQ(reason_after(3, [&] { return fetch({{5, "b"}, {6, "c"}}); }), "");
    copy.on_interrupted(now);
    now.wall = WallMs{9000};
    EXPECT_EQ(reason_after(3, [&] { return fetch({{6, "c"}, {8, "d"}}); }), "stale");
}

TEST_F(CopyTest, ACompactedCopyIsStaleIfItLagsLongWithoutAnInterruption) {
    log.is_compacted = true;
    const auto slowly = [&](int64_t offset, int64_t end, int64_t ms) {
        now.wall = WallMs{ms};
        copy.on_fetch(log);
        const CopyOutput out = answer(batched({{offset, "v"}}, offset, rng), end);
        copy.on_appended(now.at, log.end);
        return out.failure.has_value();
    };
    EXPECT_FALSE(slowly(0, 1, 0));
    EXPECT_FALSE(slowly(2, 10, 500'000)) << "it was caught up until this response";
    EXPECT_FALSE(slowly(4, 10, 500'000 + kStaleLagMsMin));
    EXPECT_TRUE(slowly(6, 10, 500'001 + kStaleLagMsMin));
}

TEST_F(CopyTest, ANewLeaderOfACompactedCopyStartsFromTheNotedTime) {
    log.is_compacted = true;
    fetch({{0, "a"}});
    now.wall = WallMs{9000};
    copy = PartitionCopy({}, WallMs{7000});
    EXPECT_EQ(reason_after(3, [&] { return fetch({{0, "a"}, {5, "b"}}); }), "stale");
    copy = PartitionCopy({}, WallMs{8500});
    EXPECT_EQ(reason_after(3, [&] { return fetch({{0, "a"}, {5, "b"}}); }), "");
    EXPECT_EQ(log.end, Offset(6));
}

TEST_F(CopyTest, AnEmptiedCopyComparesTheTimestampOfItsLastBatch) {
    const Values source{{8, "a"}, {9, "b"}, {10, "c"}};  // their timestamps are their offsets
    log.local_start = log.end = log.high_watermark = Offset(10);
    copy = PartitionCopy({}, WallMs{0}, {Offset(10), WallMs{8}});
    EXPECT_EQ(reason_after(1, [&] { return fetch(source); }), "diverged");
    EXPECT_TRUE(copied.empty());

    copy = PartitionCopy({}, WallMs{0}, {Offset(7), WallMs{0}});
    EXPECT_EQ(copy.on_fetch(log), Offset(10)) << "the note is of an earlier batch";

    copy = PartitionCopy({}, WallMs{0}, {Offset(10), WallMs{9}});
    EXPECT_EQ(copy.on_fetch(log), Offset(9));
    answer("", 11);
    EXPECT_FALSE(copy.is_checked());
    EXPECT_FALSE(fetch(source).failure);
    EXPECT_EQ(copied, (Values{{10, "c"}}));
}

TEST_F(CopyTest, ANewLeaderLearnsTheLastBatchFromItsLog) {
    record::BatchOptions options;
    options.producer_id = ProducerId(1);
    options.is_transactional = true;
    record::BatchBuilder builder;
    builder.start(options);
    builder.append({WallMs{77}});
    const std::string batch(builder.finish().text());
    for (int leader = 0; leader < 2; ++leader) {
        copy = PartitionCopy({}, WallMs{0});
        copy.on_fetch(log);
        answer(batch, 1);
        EXPECT_EQ(copy.last_batch().end, Offset(1)) << leader;
        EXPECT_EQ(copy.last_batch().max_timestamp.value, 77) << leader;
        EXPECT_TRUE(copy.is_transactional()) << leader;
    }
}

TEST(SourceOffsets, AnOffsetThatTheMirrorHasCommittedFallsWithoutAChange) {
    GroupOffset wanted{"t", Uuid(), 0, 20};
    EXPECT_TRUE(is_to_commit(wanted, CommittedOffset{30, "", true}, false));
    EXPECT_FALSE(is_to_commit(wanted, CommittedOffset{30, "", false}, true));
    EXPECT_FALSE(is_to_commit(wanted, CommittedOffset{20, "", true}, false));
    wanted.may_lower = true;
    EXPECT_TRUE(is_to_commit(wanted, CommittedOffset{30, "", false}, false));
}

TEST(SourceOffsets, MayLowerOnlyWhatHasChangedInTheSource) {
    SourceOffsets seen;
    const auto may_lower = [&](int64_t offset) {
        GroupOffset one{"t", Uuid(), 0, offset};
        seen.on_offset("g", 100, one);
        seen.on_listing_complete(true);
        seen.on_delivered("g");
        return one.may_lower;
    };
    EXPECT_FALSE(may_lower(20)) << "after a restart";
    EXPECT_FALSE(may_lower(20));
    EXPECT_TRUE(may_lower(30));
    seen.on_listing_complete(true);
    EXPECT_TRUE(may_lower(30)) << "the group was deleted, and has run again";
}

TEST_F(CopyTest, JumpsOnlyOverOffsetsThatTheSourceHasDeleted) {
    fetch({{0, "a"}});
    CopyOutput out;
    copy.on_fetch(log);
    copy.on_source_start(now.at, log, Offset(10), out);
    EXPECT_EQ(copy.on_fetch(log), Offset(10));
    answer("", 10, 0);  // another leader has the records
    EXPECT_EQ(log.end, Offset(1));
    copy.on_fetch(log);
    copy.on_source_start(now.at, log, Offset(10), out);
    copy.on_fetch(log);
    EXPECT_EQ(answer("", 10, 10).skipped, 9);
    EXPECT_EQ(log.end, Offset(10));
}

TEST(ProducerIds, ComeBackThroughAChain) {
    const ProducerIdMap a_to_b("a", "b");
    // The first 8 bytes of SHA-256("a") are ca978112ca1bbdca.
    EXPECT_EQ(a_to_b(ProducerId(0)).value, 0x4a978112ca1bbdca);
    EXPECT_EQ(a_to_b(kNoProducerId), kNoProducerId);
    for (const int64_t id : {int64_t{0}, int64_t{12345}, (int64_t{1} << 40) - 1}) {
        const ProducerId in_b = a_to_b(ProducerId(id));
        EXPECT_EQ(ProducerIdMap("b", "c")(in_b), in_b);
        EXPECT_EQ(ProducerIdMap("c", "a")(in_b), ProducerId(id));
    }
}

}  // namespace
}  // namespace millrace::mirroring
