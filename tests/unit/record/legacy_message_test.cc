// tests/unit/record/legacy_message_test.cc: messages of the formats 0 and 1, written by Kafka's
// classes.
#include "millrace/record/legacy_message.h"

#include <gtest/gtest.h>

#include <fstream>
#include <iterator>

#include "millrace/record/batch_iterator.h"
#include "support/source_dir.h"

namespace millrace::record {
namespace {

constexpr int64_t kTime = 1'500'000'000'000;

/// tests/golden/legacy/OldMessages.java says what is in there.
const Buffer& golden() {
    static const Buffer bytes = [] {
        const std::string path = support::source_dir() + "/tests/golden/legacy/mixed.log";
        std::ifstream in(path, std::ios::binary);
        using Read = std::istreambuf_iterator<char>;
        const std::string text{Read(in), Read()};
        return Buffer::copy_of(ByteView(text));
    }();
    return bytes;
}

int64_t time_of(int64_t offset) {
    if (offset < 9) return -1;  // format 0 knows no time
    if (offset == 14 || offset == 15) return kTime + 14000;  // the wrapper's append time
    return kTime + 1000 * offset;
}

TEST(LegacyMessage, AllFormatsOfOneLogAreReadAsBatches) {
    BatchIterator walk(golden().view());
    int64_t offset = 0;
    std::string magics;
    while (walk.next()) {
        magics += static_cast<char>('0' + walk.header().magic());
        EXPECT_TRUE(walk.valid_crc());
        const BatchView batch = walk.batch();
        EXPECT_TRUE(batch.valid_crc());
        EXPECT_EQ(batch.base_offset().value, offset);
        EXPECT_EQ(batch.last_offset(), walk.header().last_offset());
        EXPECT_EQ(batch.max_timestamp(), walk.header().max_timestamp());
        Result<BatchRecords> records = BatchRecords::open(batch, kInflatedBytesMax);
        ASSERT_TRUE(records.ok()) << records.status().to_string();
        RecordView record;
        while (records->next(record)) {
            EXPECT_EQ(record_offset(batch, record).value, offset);
            EXPECT_EQ(record_timestamp(batch, record).value, time_of(offset)) << offset;
            EXPECT_EQ(record.key.has_value(), offset != 10);
            const std::string key = "k" + std::to_string(offset % 5);
            EXPECT_EQ(record.key.value_or(ByteView(key)).text(), key);
            EXPECT_EQ(record.value.has_value(), offset % 7 != 6);
            const std::string value = "v" + std::to_string(offset);
            EXPECT_EQ(record.value.value_or(ByteView(value)).text(), value);
            ++offset;
        }
        EXPECT_EQ(records->end_reason(), RecordsEnd::Complete);
    }
    EXPECT_EQ(offset, 25);
    EXPECT_EQ(magics, "00000111111212");
    EXPECT_EQ(walk.end(), WalkEnd::Clean);
    EXPECT_EQ(walk.valid_bytes(), golden().size());
}

TEST(LegacyMessage, IsWrittenAsKafkaWritesIt) {
    BatchIterator walk(golden().view());
    while (walk.next()) {
        if (!walk.is_legacy()) continue;
        const BatchView header = walk.header();
        Result<LegacyMessage> opened = LegacyMessage::open(walk.stored());
        ASSERT_TRUE(opened.ok());
        const Buffer again = make_legacy({header.magic(), *header.compression(),
                                          header.timestamp_type(), header.max_timestamp()},
                                         opened->records());
        if (header.is_compressed()) {  // a codec's output differs between its releases
            Result<LegacyMessage> reopened = LegacyMessage::open(again.view());
            ASSERT_TRUE(reopened.ok());
            ASSERT_EQ(reopened->records().size(), opened->records().size());
            for (size_t i = 0; i < opened->records().size(); ++i) {
                EXPECT_EQ(reopened->records()[i].offset, opened->records()[i].offset);
                EXPECT_EQ(reopened->records()[i].timestamp, opened->records()[i].timestamp);
                EXPECT_EQ(reopened->records()[i].crc, opened->records()[i].crc);
                EXPECT_TRUE(reopened->records()[i].crc_holds);
            }
        } else {
            EXPECT_EQ(again.view(), walk.stored());
        }
        // Format, attributes and time; and the descriptor of lz4, with its old checksum.
        EXPECT_EQ(again.view().sub(kMagicAt, 10), walk.stored().sub(kMagicAt, 10));
        const size_t value_at = header.magic() == kMagicV0 ? 26 : 34;
        if (header.compression() == CompressionType::Lz4) {
            EXPECT_EQ(again.view().sub(value_at, 7), walk.stored().sub(value_at, 7));
        }
    }
}

TEST(LegacyMessage, AWrongChecksumStaysWrongAndNoByteIsBelieved) {
    BatchIterator walk(golden().view());
    while (walk.next()) {
        if (!walk.is_legacy()) continue;
        for (size_t at = kMagicAt + 1; at < walk.stored().size; ++at) {
            const Buffer bad = Buffer::copy_of(walk.stored());
            bad.mutable_data()[at] ^= 0x41;
            EXPECT_FALSE(legacy_crc_holds(bad.view()));
            BatchIterator one(bad.view());
            ASSERT_TRUE(one.next());
            EXPECT_FALSE(one.valid_crc());
            EXPECT_FALSE(one.batch().valid_crc());
        }
        for (size_t size = 0; size < walk.stored().size; ++size) {
            BatchIterator cut(walk.stored().sub(0, size));
            EXPECT_FALSE(cut.next());
            EXPECT_EQ(cut.end(), size == 0 ? WalkEnd::Clean : WalkEnd::CutOff);
        }
    }
}

TEST(LegacyMessage, AWrapperMayHaveKeptItsFirstOffsetZero) {
    // Messages that a producer numbered and nobody renumbered: the wrapper says 0.
    const std::vector<LegacyRecord> records{{Offset(0), WallMs{5}}, {Offset(1), WallMs{6}}};
    const Buffer wrapper = make_legacy({kMagicV1, CompressionType::Gzip}, records);
    store_big(wrapper.mutable_data() + kBaseOffsetAt, int64_t{0});
    const Result<LegacyMessage> opened = LegacyMessage::open(wrapper.view());
    ASSERT_TRUE(opened.ok());
    EXPECT_EQ(opened->records().back().offset, Offset(1));
    // Any other offset below the last record's is a lie.
    const std::vector<LegacyRecord> more{{Offset(0)}, {Offset(9)}};
    const Buffer bad = make_legacy({kMagicV1, CompressionType::Gzip}, more);
    store_big(bad.mutable_data() + kBaseOffsetAt, int64_t{3});
    EXPECT_EQ(LegacyMessage::open(bad.view()).status().errc(), Errc::Corrupt);
}

TEST(LegacyMessage, ABombIsStoppedAtItsBound) {
    const std::string zeros(1 << 20, '\0');
    const Buffer bomb = make_legacy({kMagicV0, CompressionType::Gzip},
                                    {{Offset(0), kNoTimestamp, {}, ByteView(zeros)}});
    EXPECT_EQ(LegacyMessage::open(bomb.view(), 1000).status().errc(), Errc::LimitExceeded);
}

}  // namespace
}  // namespace millrace::record
