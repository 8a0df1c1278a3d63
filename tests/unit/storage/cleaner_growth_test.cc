// tests/unit/storage/cleaner_growth_test.cc: a batch that its producer compressed better than the
// cleaner's default settings do.
#include <gtest/gtest.h>

#include "millrace/base/rng.h"
#include "storage/cleaner_filter.h"

namespace millrace::storage {
namespace {

constexpr size_t kRepeatedBytes = size_t{1} << 20;
constexpr int32_t kRepeats = 24;

/// Every record begins with the same random bytes, further apart than zstd's default window.
std::string far_repeating_value() {
    Rng rng(1);
    std::string value(3 * kRepeatedBytes, '\0');
    std::generate_n(value.begin(), kRepeatedBytes, [&] { return static_cast<char>(rng.next()); });
    return value;
}

void append_repeats(record::BatchBuilder& builder, const std::string& value) {
    builder.append({WallMs{1}, std::nullopt, ByteView(value)});  // without a key: it goes
    for (int32_t i = 1; i < kRepeats; ++i)
        builder.append({WallMs{1}, ByteView(std::to_string(i)), ByteView(value)});
}

TEST(CleanerGrowth, AZstdBatchWithALargeWindowStaysSmall) {
    const std::string value = far_repeating_value();
    record::BatchOptions options;
    options.compression = record::CompressionType::Zstd;
    options.levels.zstd_window_log = 23;
    record::BatchBuilder builder;
    builder.start(options);
    append_repeats(builder, value);
    const Buffer batch = builder.finish();
    ASSERT_LT(batch.size(), 2 * kRepeatedBytes);

    OffsetMap map{1024, 0.9};
    map.set_latest_offset(Offset(kRepeats));
    std::vector<AbortedEntry> aborted;
    CleanedTransactions transactions(aborted);
    CleanerFilter filter({Offset(kRepeats), WallMs{2}}, map, transactions);
    const auto outcome = filter.apply(record::BatchView(batch.view()), {});
    ASSERT_TRUE(outcome.ok()) << outcome.status().to_string();
    EXPECT_LT(outcome->rebuilt.size(), 2 * kRepeatedBytes);

    record::RecordReader reader;
    reader.start(record::BatchView(outcome->rebuilt.view()));
    int32_t count = 0;
    for (record::RecordView record; reader.next(record);) {
        EXPECT_EQ(record.offset_delta, ++count);
        EXPECT_TRUE(record.value == ByteView(value));
    }
    EXPECT_EQ(count, kRepeats - 1);
}

TEST(CleanerGrowth, TheBuilderStopsAtItsLimitAndCanBeUsedAgain) {
    const std::string value = far_repeating_value();
    for (const auto codec : {record::CompressionType::Gzip, record::CompressionType::Snappy,
                             record::CompressionType::Lz4, record::CompressionType::Zstd}) {
        record::BatchOptions options;
        options.compression = codec;
        options.compressed_bytes_max = kRepeatedBytes;
        record::BatchBuilder builder;
        builder.start(options);
        append_repeats(builder, value);
        EXPECT_TRUE(builder.is_too_large());
        EXPECT_LT(builder.flushed_bytes(), 3 * kRepeatedBytes);

        builder.start(options);
        builder.append({WallMs{1}, std::nullopt, ByteView(std::string_view("small"))});
        const Buffer batch = builder.finish();
        record::RecordReader reader;
        reader.start(record::BatchView(batch.view()));
        record::RecordView record;
        ASSERT_TRUE(reader.next(record));
        EXPECT_EQ(record.value.value_or(ByteView()).text(), "small");
    }
}

}  // namespace
}  // namespace millrace::storage
