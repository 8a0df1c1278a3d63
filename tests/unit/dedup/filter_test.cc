// tests/unit/dedup/filter_test.cc: which records are duplicates, and the batches without them.
#include "millrace/dedup/filter.h"

#include <gtest/gtest.h>

#include "millrace/base/rng.h"
#include "unit/dedup/id_batches.h"

namespace millrace::dedup {
namespace {

using record::BatchView;
using record::CompressionType;

class DedupFilter : public ::testing::Test {
  protected:
    Admission admit(Buffer& batch, bool needs_key = false) {
        filter.read(batch, scratch);
        return filter.admit(batch, produce, needs_key, now, scratch);
    }
    Buffer store(Buffer batch) {
        const Admission admission = admit(batch);
        EXPECT_EQ(admission.error, ErrorCode::None);
        filter.on_stored(admission);
        early = filter.trim(now, UINT64_MAX);
        return batch;
    }
    ValuesByOffset store_ids(const std::vector<std::string>& ids) {
        return values_in(store(batch_with_ids(ids, WallMs{1000})));
    }

    Filter filter{{kTestHeader, seconds(60), 5}, 7};
    record::ProduceRules produce;
    Scratch scratch;
    Instant now{1'000'000'000};
    ForgottenEarly early;
};

TEST_F(DedupFilter, ABatchWithoutDuplicatesKeepsItsBytes) {
    const Buffer sent = batch_with_ids({"a", "", "b", ""}, WallMs{1000});
    EXPECT_EQ(store(sent).data(), sent.data());
    EXPECT_EQ(filter.window().size(), 2U);
}

TEST_F(DedupFilter, AThinnedBatchKeepsOffsetsProducerAndCodec) {
    for (int codec = 0; codec < 5; ++codec) {
        filter = {filter.rules(), 7};
        store_ids({"a", "z"});
        record::BatchOptions options;
        options.compression = *record::compression_from_id(codec);
        options.producer_id = ProducerId(9);
        options.producer_epoch = ProducerEpoch(2);
        options.base_sequence = 40;
        // The long id lies in several chunks of the codec.
        const std::string longer(200'000, 'x');
        const Buffer stored =
            store(batch_with_ids({"a", longer, "b", longer, "", "z"}, WallMs{1234}, options));
        EXPECT_TRUE(values_in(stored) == (ValuesByOffset{{1, longer}, {2, "b"}, {4, ""}})) << codec;
        const BatchView batch(stored);
        EXPECT_EQ(batch.compression(), options.compression);
        EXPECT_EQ(batch.last_offset_delta(), 5);
        EXPECT_EQ(batch.producer_id(), ProducerId(9));
        EXPECT_EQ(batch.producer_epoch(), ProducerEpoch(2));
        EXPECT_EQ(batch.last_sequence(), 45);
        EXPECT_EQ(batch.max_timestamp(), WallMs{1234});
    }
}

TEST_F(DedupFilter, AnEmptiedBatchIsNotTheNewest) {
    store_ids({"a", "b"});
    record::BatchOptions options;
    options.compression = CompressionType::Zstd;
    const Buffer stored = store(batch_with_ids({"b", "a"}, WallMs{5000}, options));
    EXPECT_EQ(stored.size(), record::kBatchHeaderBytes);
    EXPECT_TRUE(values_in(stored).empty());
    EXPECT_EQ(BatchView(stored).last_offset_delta(), 1);
    EXPECT_EQ(BatchView(stored).max_timestamp(), WallMs{1000});
}

TEST_F(DedupFilter, TheLastHeaderOfTheNameIsTheId) {
    store_ids({"a"});
    const auto text = [](const char* value) { return ByteView(std::string_view(value)); };
    const std::vector<std::vector<record::RecordHeader>> records = {
        {{kTestHeader, text("b")}, {kTestHeader, text("a")}},
        {{kTestHeader, text("a")}, {kTestHeader, std::nullopt}},
        {{kTestHeader, text("")}},
        {{kTestHeader, text("")}},
        {{"Message-Id", text("a")}},
    };
    record::BatchBuilder builder;
    builder.start({});
    for (const auto& headers : records) {
        builder.append({WallMs{1}, std::nullopt, text("v"), headers.data(), headers.size()});
    }
    EXPECT_EQ(values_in(store(builder.finish())),
              (ValuesByOffset{{1, "v"}, {2, "v"}, {3, "v"}, {4, "v"}}));
}

TEST_F(DedupFilter, TransactionalBatchesAreNeitherCheckedNorRemembered) {
    store_ids({"a"});
    record::BatchOptions options;
    options.is_transactional = true;
    EXPECT_EQ(values_in(store(batch_with_ids({"a", "b"}, WallMs{1}, options))).size(), 2U);
    EXPECT_EQ(store_ids({"b"}).size(), 1U);
}

TEST_F(DedupFilter, ARefusedBatchNeitherAddsNorEvictsIds) {
    store_ids(numbered_ids(0, 5));
    Buffer keyless = batch_with_ids({"", "k"}, WallMs{1}, {}, false);
    const Admission refused = admit(keyless, true);
    EXPECT_EQ(refused.error, ErrorCode::InvalidRecord);
    EXPECT_EQ(refused.keyless, 1);
    Buffer out_of_sequence = batch_with_ids(numbered_ids(3, 100), WallMs{1});
    filter.on_not_stored(admit(out_of_sequence));
    produce.max_message_bytes = 40;
    Buffer large = batch_with_ids(numbered_ids(3, 100), WallMs{1});
    EXPECT_EQ(admit(large).error, ErrorCode::MessageTooLarge);
    produce = {};
    EXPECT_EQ(store_ids({"0", "4", "5", "k"}), (ValuesByOffset{{2, "5"}, {3, "k"}}));
}

TEST_F(DedupFilter, IdsLeaveByCountAfterTheBatchAndByTime) {
    store_ids(numbered_ids(0, 5));
    EXPECT_EQ(store_ids({"5", "6", "0"}).size(), 2U);
    EXPECT_EQ(early.for_count, 2U);
    EXPECT_EQ(store_ids({"1", "2"}), (ValuesByOffset{{0, "1"}}));
    now = now + seconds(60);
    EXPECT_TRUE(store_ids({"6"}).empty());
    now = now + seconds(1);
    EXPECT_EQ(store_ids({"6"}).size(), 1U);
    EXPECT_EQ(early.for_count, 0U);
}

TEST_F(DedupFilter, ValidationAgreesWithTheFullCheckWhateverTheHeaderClaims) {
    record::ValidateScratch validate_scratch;
    const TopicPartition name{"t", PartitionIndex(0)};
    const WallMs wall{1000};
    Rng rng(1);
    for (int round = 0; round < 2000; ++round) {
        record::BatchOptions options;
        options.compression = rng.chance(1, 4) ? CompressionType::None : CompressionType::Lz4;
        scratch.builder.start(options);
        const int64_t times[] = {500, 900, -1, -7, INT64_MIN, 9'000'000};
        int32_t delta = -1;
        for (int i = 0; i < 3; ++i) {
            delta += rng.chance(1, 12) ? 2 : 1;
            const std::string value(rng.below(60), 'v');
            const WallMs time{times[rng.below(rng.chance(1, 5) ? 6 : 2)]};
            scratch.builder.append_at(delta, {time, std::nullopt, ByteView(value)});
        }
        Buffer batch = scratch.builder.finish();
        uint8_t* header = batch.mutable_data();
        store_big<int32_t>(header + record::kLastOffsetDeltaAt, 2);
        if (rng.chance(1, 4)) store_big(header + record::kMaxTimestampAt, times[rng.below(6)]);
        if (rng.chance(1, 12)) header[record::kAttributesAt + 1] |= record::kTimestampTypeBit;
        store_big(header + record::kCrcAt, BatchView(batch).compute_crc());
        produce = {};
        if (rng.chance(1, 4)) produce.timestamp_type = record::TimestampType::LogAppendTime;
        if (rng.chance(1, 4)) produce.max_decompressed_message_bytes = 50;
        if (rng.chance(1, 8)) produce.timestamp_before_max_ms = 300;
        Buffer copy = Buffer::copy_of(batch.view());
        const auto full = record::validate_produce(copy, produce, name, wall, validate_scratch);
        const auto ours = filter.validate(batch, produce, name, wall, validate_scratch, scratch);
        ASSERT_EQ(ours.error, full.error) << round;
        ASSERT_EQ(ours.record_errors.size(), full.record_errors.size()) << round;
        ASSERT_TRUE(batch == copy) << round;
    }
}

TEST_F(DedupFilter, RestoresTheNewestIdsOfReadableBatches) {
    std::string log(batch_with_ids(numbered_ids(0, 7), WallMs{500}).text());
    log += batch_with_ids({"damaged"}, WallMs{900}).text();
    log.back() ^= 1;
    log += batch_with_ids({"cut off"}, WallMs{900}).text().substr(0, 70);
    StoredIds stored;
    read_stored_ids(ByteView(log), kTestHeader, filter.seed(), stored);
    EXPECT_EQ(stored.unreadable, 1U);
    filter.restore(stored, now);
    EXPECT_EQ(BatchView(store(batch_with_ids({"6"}, WallMs{1000}))).max_timestamp(), WallMs{500});
    EXPECT_EQ(store_ids({"1", "2", "6"}), (ValuesByOffset{{0, "1"}}));
}

}  // namespace
}  // namespace millrace::dedup
