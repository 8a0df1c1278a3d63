// include/millrace/record/legacy_message.h: messages from before Kafka 0.11, formats 0 and 1.
//
// Logs of old topics hold them, and they stay as they are: brokers keep, copy and serve the bytes.
// A message is one record, or a wrapper whose value is a compressed run of messages (src/record/FORMATS.md).
// Where only a batch's header matters (offsets, size, time), a message stands as the header of the
// batch it would be today; who wants its records opens it.
// Source: org.apache.kafka.common.record.internal: LegacyRecord, AbstractLegacyRecordBatch.
#pragma once

#include <cstdint>
#include <optional>
#include <vector>

#include "millrace/base/bytes.h"
#include "millrace/base/result.h"
#include "millrace/record/batch.h"
#include "millrace/record/compression.h"

namespace millrace::record {

inline constexpr int8_t kMagicV0 = 0;
inline constexpr int8_t kMagicV1 = 1;
inline constexpr size_t kLegacyCrcAt = 12;
inline constexpr size_t kLegacyAttributesAt = 17;
inline constexpr size_t kLegacyTimestampAt = 18;  // format 1 only
/// Everything that as_batch_header reads.
inline constexpr size_t kLegacyHeaderBytesMax = 26;

/// The smallest value of a length field in a log; 14 is a message of format 0 without key and
/// value.
constexpr int32_t length_min(int8_t magic) {
    if (magic == kMagicV0) return 14;
    return magic == kMagicV1 ? 22 : static_cast<int32_t>(kBatchHeaderBytes - kLogOverheadBytes);
}
/// Of a batch's header, or of one that stands for a message.
inline bool is_legacy(const BatchView& header) { return header.magic() < kMagicV2; }

/// Writes the header that says of a batch what `message` says of itself: its offset as first and
/// last one (the offset of a wrapper is that of its last record), size, codec, time, its own magic
/// and checksum; no epoch, no producer. REQUIRES: magic 0 or 1, a length of length_min at least,
/// and the message's beginning: all of it or kLegacyHeaderBytesMax bytes.
void as_batch_header(ByteView message, uint8_t (&out)[kBatchHeaderBytes]);

/// Whether the checksum holds. REQUIRES: a whole message.
bool legacy_crc_holds(ByteView message);

/// One record of an old message; views point into the message or what it was decompressed to.
struct LegacyRecord {
    Offset offset;
    WallMs timestamp = kNoTimestamp;
    std::optional<ByteView> key{};
    std::optional<ByteView> value{};
    int8_t magic = kMagicV1;  // of the record itself: in a damaged wrapper it may be another
    uint32_t crc = 0;
    bool crc_holds = true;
};

/// The records of one message.
class LegacyMessage {
  public:
    /// Corrupt: lengths that do not fit, an unknown codec, a payload that does not decompress or
    /// holds no message, offsets that do not rise. LimitExceeded as for BatchRecords. REQUIRES: a
    /// whole message of format 0 or 1, whose bytes outlive this object.
    static Result<LegacyMessage> open(ByteView message,
                                      uint64_t inflated_bytes_max = kInflatedBytesMax);
    /// One at least.
    const std::vector<LegacyRecord>& records() const { return records_; }

  private:
    Buffer inflated_;
    std::vector<LegacyRecord> records_;
};

/// The batch of format 2 with the same records, offsets and times, not compressed. Its checksum
/// holds exactly when the message's does. Fails like LegacyMessage::open.
Result<Buffer> as_batch(ByteView message, uint64_t inflated_bytes_max = kInflatedBytesMax);

struct LegacyOptions {
    int8_t magic = kMagicV1;
    CompressionType compression = CompressionType::None;
    TimestampType timestamp_type = TimestampType::CreateTime;
    WallMs log_append_time = kNoTimestamp;  // of the wrapper and its records under LogAppendTime
};
/// What Kafka's MemoryRecordsBuilder makes of these records: a wrapper, or without a codec one
/// message each. REQUIRES: one record at least, offsets that rise, a codec of the format (no zstd).
Buffer make_legacy(const LegacyOptions& options, const std::vector<LegacyRecord>& records);

}  // namespace millrace::record
