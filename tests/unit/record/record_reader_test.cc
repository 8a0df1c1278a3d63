// tests/unit/record/record_reader_test.cc: every way of reading a batch gives the same records.
#include "millrace/record/record_reader.h"

#include <gtest/gtest.h>

#include <optional>
#include <string>
#include <vector>

#include "millrace/record/abort_filter.h"
#include "millrace/record/control_record.h"
#include "test_batches.h"

namespace millrace::record {
namespace {

constexpr size_t kLongKeyBytes = RecordReader::kWholeKeyBytesMax * 2 + 5;

BatchOptions with_codec(CompressionType codec) {
    BatchOptions options;
    options.compression = codec;
    options.levels.gzip = 1;
    return options;
}

/// Records of very different sizes, so that some lie inside a chunk of the codec and some across
/// many.
Buffer uneven_batch(CompressionType codec, uint64_t seed) {
    Rng rng(seed);
    BatchBuilder builder;
    builder.start(with_codec(codec));
    for (int i = 0; i < 40; ++i) {
        const auto text = [&] { return std::string(rng.below(size_t{1} << rng.below(18)), 'a'); };
        const std::string key = text() + std::to_string(i);
        const std::string value = text();
        const RecordHeader header{"h", view_of(key)};
        NewRecord record{.timestamp = WallMs{rng.between(0, 1'000'000)}};
        if (!rng.chance(1, 8)) record.key = view_of(key);
        if (!rng.chance(1, 8)) record.value = view_of(value);
        record.headers = &header;
        record.header_count = rng.below(2);
        builder.append(record);
    }
    return builder.finish();
}

Buffer batch_with_keys(CompressionType codec, const std::vector<std::string>& keys) {
    BatchBuilder builder;
    builder.start(with_codec(codec));
    for (const std::string& key : keys)
        builder.append({.timestamp = WallMs{1}, .key = view_of(key)});
    return builder.finish();
}

TEST(RecordReader, KeptRecordsOutliveTheReader) {
    for (const CompressionType codec : kAllCodecs) {
        const Buffer bytes = uneven_batch(codec, 1);
        const BatchView batch(bytes);
        const std::vector<PlainRecord> wanted = records_of(batch);
        for (const size_t whole_max : {size_t{1000}, RecordReader::kWholeBatchBytesMax}) {
            std::vector<Buffer> kept;
            std::vector<RecordView> records;
            {
                RecordReader reader;
                const bool whole = reader.start_whole(batch, whole_max);
                EXPECT_EQ(whole, whole_max > 1000 || codec == CompressionType::None);
                for (RecordView record; reader.next(record); records.push_back(record))
                    reader.keep(record, kept);
                EXPECT_TRUE(reader.status().ok());
                EXPECT_EQ(kept.size() <= 1, whole);
            }
            ASSERT_EQ(records.size(), wanted.size());
            for (size_t i = 0; i < wanted.size(); ++i) {
                EXPECT_TRUE(wanted[i].key == (records[i].key ? records[i].key->text() : "(null)"));
                EXPECT_TRUE(wanted[i].value ==
                            (records[i].value ? records[i].value->text() : "(null)"));
            }
        }
    }
}

TEST(RecordReader, KeysAndCopiesNeedNoWholeRecord) {
    for (uint64_t seed = 0; seed < 20; ++seed) {
        const CompressionType codec = kAllCodecs[seed % 5];
        const Buffer bytes = uneven_batch(codec, seed);
        const BatchView batch(bytes);
        RecordReader reader(0);
        BatchBuilder builder;
        builder.start(with_codec(codec));
        reader.start(batch);
        Rng rng(seed);
        std::vector<PlainRecord> copied;
        RecordView record;
        for (const PlainRecord& wanted : records_of(batch)) {
            if (rng.chance(1, 2)) {
                ASSERT_TRUE(reader.copy_next(batch, builder));
                copied.push_back(wanted);
                continue;
            }
            ASSERT_TRUE(reader.next_key(record));
            EXPECT_EQ(record.offset_delta, wanted.offset_delta);
            EXPECT_EQ(record_timestamp(batch, record).value, wanted.timestamp);
            EXPECT_TRUE(wanted.key == (record.key ? record.key->text() : "(null)"));
            EXPECT_EQ(record.value.has_value(), wanted.value != "(null)");
        }
        EXPECT_FALSE(reader.next_key(record));
        EXPECT_TRUE(reader.status().ok());
        const Buffer rebuilt = builder.finish();
        EXPECT_TRUE(records_of(BatchView(rebuilt)) == copied) << seed;
    }
}

TEST(RecordReader, ALongKeyHasOneDigestUnderEveryCodec) {
    std::vector<std::string> keys(3, std::string(kLongKeyBytes, 'k'));
    keys[1].front() = keys[2].back() = 'x';
    RecordReader reader;
    std::vector<std::string> digests;
    digests.reserve(keys.size());
    for (const std::string& key : keys)
        digests.emplace_back(reader.short_key(view_of(key)).text());
    EXPECT_TRUE(digests[0] != digests[1] && digests[0] != digests[2]);
    EXPECT_LE(digests[0].size(), RecordReader::kWholeKeyBytesMax);
    for (const CompressionType codec : kAllCodecs) {
        const Buffer bytes = batch_with_keys(codec, keys);
        reader.start(BatchView(bytes));
        for (const std::string& digest : digests) {
            RecordView record;
            ASSERT_TRUE(reader.next_key(record));
            EXPECT_TRUE(record.key->text() == digest);
        }
    }
}

TEST(RecordReader, SaysWhyItStopped) {
    const Buffer bytes =
        batch_with_keys(CompressionType::Zstd, {"a", std::string(kLongKeyBytes, 'k')});
    RecordReader small(size_t{1} << 20);
    RecordView record;
    small.start(BatchView(bytes));
    EXPECT_TRUE(small.next(record));
    EXPECT_FALSE(small.next(record));
    EXPECT_EQ(small.end(), RecordReader::End::TooLarge);
    EXPECT_EQ(small.status().message(), "a record decompresses to more than 1 MiB");

    const ByteView payload = BatchView(bytes).payload();
    RecordReader reader;
    for (const Buffer& bad : {with_payload(bytes, payload.sub(0, payload.size - 4)),
                              with_field(bytes, kRecordCountAt, int32_t{3}),
                              with_field(bytes, kRecordCountAt, int32_t{1}),
                              with_field(bytes, kAttributesAt, int16_t{7})}) {
        for (const bool whole : {false, true}) {
            whole ? void(reader.start_whole(BatchView(bad))) : reader.start(BatchView(bad));
            while (reader.next_key(record)) {}
            EXPECT_EQ(reader.status().errc(), Errc::Corrupt);
            reader.start(BatchView(bytes));
            while (reader.next(record)) {}
            EXPECT_TRUE(reader.status().ok());
        }
    }
}

TEST(AbortFilter, ATransactionEndsWithItsMarker) {
    AbortFilter filter({{ProducerId(1), 6}, {ProducerId(1), 0}});
    int64_t offset = 0;
    const auto is_aborted = [&](const Buffer& batch) {
        stamp_base_offset({batch.mutable_data(), batch.size()}, Offset(offset++));
        return filter.is_aborted(BatchView(batch));
    };
    const auto data = [](int64_t producer, bool transactional = true) {
        BatchOptions options;
        options.producer_id = ProducerId(producer);
        options.is_transactional = transactional;
        return sample_batch(1, options);
    };
    const auto marker = [](bool commit) {
        return make_end_txn_batch(ProducerId(1), ProducerEpoch(0), {commit, {}}, WallMs{1});
    };
    EXPECT_TRUE(is_aborted(data(1)));
    EXPECT_FALSE(is_aborted(data(2)));
    EXPECT_FALSE(is_aborted(data(1, false)));
    EXPECT_FALSE(is_aborted(marker(false)));
    EXPECT_FALSE(is_aborted(data(1)));
    EXPECT_FALSE(is_aborted(marker(true)));
    EXPECT_TRUE(is_aborted(data(1)));
}

}  // namespace
}  // namespace millrace::record
