// src/tiering/records.cc: Kafka's RemoteLogSegmentMetadataRecord and its update record, version 0.
#include "millrace/tiering/records.h"

#include <fmt/core.h>

#include <algorithm>
#include <array>
#include <memory>
#include <utility>

#include "millrace/base/endian.h"
#include "millrace/base/murmur2.h"
#include "millrace/metadata/topic_name.h"
#include "millrace/wire/record_frame.h"
#include "tiering/segment_fields.h"

namespace millrace::tiering {
namespace {

constexpr int16_t kSegmentRecordType = 0;
constexpr int16_t kUpdateRecordType = 1;
/// "sweep" and three zero bytes. The id of a segment is a UUID of version 4, and this has version
/// 0.
constexpr uint64_t kSweepIdHigh = 0x7377'6565'7000'0000;
constexpr uint32_t kTxnIndexEmptyTag = 0;
constexpr size_t kEpochBytesMin = 13;

void skip_tagged_fields(wire::Reader& reader) {
    wire::UnknownTags ignored;
    reader.unknown_tags(ignored);
}

void write_custom_and_state(wire::Writer& writer, const RemoteSegment& segment) {
    writer.uvarint(segment.custom ? static_cast<uint32_t>(segment.custom->size() + 1) : 0);
    if (segment.custom) writer.raw(ByteView(*segment.custom));
    writer.i8(static_cast<int8_t>(segment.state));
}

void read_custom_and_state(wire::Reader& reader, RemoteSegment& segment) {
    if (const std::optional<Buffer> custom = reader.nullable_bytes(true)) {
        segment.custom = std::make_shared<const std::string>(custom->text());
    }
    const int8_t state = reader.i8();
    if (state < 0 || state > static_cast<int8_t>(SegmentState::DeleteFinished)) {
        return reader.fail("unknown state");
    }
    segment.state = static_cast<SegmentState>(state);
}

/// Java's Long.hashCode.
uint32_t fold_halves(uint64_t bits) { return static_cast<uint32_t>(bits ^ (bits >> 32)); }

}  // namespace

void write_partition_fields(wire::Writer& writer, const RemotePartition& partition) {
    writer.string(partition.topic, true);
    writer.uuid(partition.topic_id);
    writer.i32(partition.index.value);
    writer.uvarint(0);
}

RemotePartition read_partition_fields(wire::Reader& reader) {
    RemotePartition partition;
    partition.topic = reader.string(true);
    partition.topic_id = reader.uuid();
    partition.index = PartitionIndex(reader.i32());
    skip_tagged_fields(reader);
    if (partition.index.value < 0 || metadata::topic_name_fault(partition.topic)) {
        reader.fail("invalid topic or partition");
    }
    return partition;
}

void write_segment_fields(wire::Writer& writer, const RemoteSegment& segment) {
    writer.uuid(segment.id);
    writer.uvarint(0);
    writer.i64(segment.start.value);
    writer.i64(segment.end.value);
    writer.i32(segment.broker.value);
    writer.i64(segment.max_timestamp.value);
    writer.i64(segment.event_time.value);
    writer.array_count(segment.epochs.size(), true);
    for (const EpochEntry& entry : segment.epochs) {
        writer.i32(entry.epoch.value);
        writer.i64(entry.start_offset.value);
        writer.uvarint(0);
    }
    writer.i32(segment.size);
    write_custom_and_state(writer, segment);
    writer.uvarint(segment.txn_index_empty ? 1 : 0);
    if (segment.txn_index_empty) {
        writer.uvarint(kTxnIndexEmptyTag);
        writer.uvarint(1);
        writer.boolean(true);
    }
}

RemoteSegment read_segment_fields(wire::Reader& reader) {
    RemoteSegment segment;
    segment.id = reader.uuid();
    skip_tagged_fields(reader);
    segment.start = Offset(reader.i64());
    segment.end = Offset(reader.i64());
    segment.broker = NodeId(reader.i32());
    segment.max_timestamp = WallMs{reader.i64()};
    segment.event_time = WallMs{reader.i64()};
    std::vector<EpochEntry> epochs;
    for (int32_t left = reader.array_count(true, kEpochBytesMin, sizeof(EpochEntry));
         left > 0 && reader.ok(); --left) {
        const LeaderEpoch epoch(reader.i32());
        epochs.push_back({epoch, Offset(reader.i64())});
        skip_tagged_fields(reader);
    }
    std::ranges::sort(epochs, {}, &EpochEntry::epoch);  // Kafka reads them into a sorted map
    segment.epochs = std::move(epochs);
    segment.size = reader.i32();
    read_custom_and_state(reader, segment);
    wire::UnknownTags ignored;
    for (wire::TagCursor tags = reader.begin_tags(); reader.next_tag(tags);) {
        if (tags.tag == kTxnIndexEmptyTag) {
            segment.txn_index_empty = reader.boolean();
        } else {
            reader.keep_tag(tags, ignored);
        }
    }
    if (!segment.well_formed()) reader.fail("invalid offsets, size or epochs");
    return segment;
}

SegmentRecord started_record(RemotePartition partition, RemoteSegment segment) {
    segment.state = SegmentState::CopyStarted;
    return {std::move(partition), false, std::move(segment)};
}

SegmentRecord update_record(RemotePartition partition, const RemoteSegment& segment,
                            SegmentState state, NodeId broker, WallMs now) {
    SegmentRecord record{std::move(partition), true, {}};
    record.segment.id = segment.id;
    record.segment.broker = broker;
    record.segment.event_time = now;
    record.segment.custom = segment.custom;
    record.segment.state = state;
    return record;
}

SegmentRecord sweep_record(RemotePartition partition, SweepStep step, NodeId broker, WallMs now) {
    RemoteSegment named;
    named.id = {kSweepIdHigh + static_cast<uint64_t>(step.kind),
                static_cast<uint64_t>(step.mark.value)};
    return update_record(std::move(partition), named, SegmentState::DeleteStarted, broker, now);
}

std::optional<SweepStep> sweep_step_of(const SegmentRecord& record) {
    const Uuid& id = record.segment.id;
    const uint64_t kind = id.high - kSweepIdHigh;
    if (!record.is_update || kind > static_cast<uint64_t>(SweepStep::Kind::Release)) {
        return std::nullopt;
    }
    return SweepStep{static_cast<SweepStep::Kind>(kind), Offset(static_cast<int64_t>(id.low))};
}

std::string encode_record(const SegmentRecord& record) {
    const RemoteSegment& segment = record.segment;
    wire::Writer writer;
    writer.uvarint(wire::kMetadataFrameVersion);
    writer.uvarint(
        static_cast<uint32_t>(record.is_update ? kUpdateRecordType : kSegmentRecordType));
    writer.uvarint(0);
    write_partition_fields(writer, record.partition);
    if (record.is_update) {
        writer.uuid(segment.id);
        writer.uvarint(0);
        writer.i32(segment.broker.value);
        writer.i64(segment.event_time.value);
        write_custom_and_state(writer, segment);
        writer.uvarint(0);
    } else {
        write_segment_fields(writer, segment);
    }
    return std::string(writer.finish_flat().text());
}

Result<SegmentRecord> decode_record(std::string_view value) {
    wire::Reader reader{ByteView(value)};
    wire::RecordFrame frame;
    if (!wire::decode_record_frame(reader, frame)) return {Errc::Corrupt, reader.error_text()};
    if (frame.type > kUpdateRecordType || frame.version != 0) {
        return {Errc::Unsupported,
                fmt::format("record type {} in version {}", frame.type, frame.version)};
    }
    SegmentRecord record;
    record.is_update = frame.type == kUpdateRecordType;
    record.partition = read_partition_fields(reader);
    if (record.is_update) {
        record.segment.id = reader.uuid();
        skip_tagged_fields(reader);
        record.segment.broker = NodeId(reader.i32());
        record.segment.event_time = WallMs{reader.i64()};
        read_custom_and_state(reader, record.segment);
        skip_tagged_fields(reader);
    } else {
        record.segment = read_segment_fields(reader);
    }
    if (!reader.ok()) return {Errc::Corrupt, reader.error_text()};
    return record;
}

PartitionIndex metadata_partition_of(const PartitionId& id, int32_t partitions) {
    MILLRACE_ASSERT(partitions > 0, "the metadata topic has a partition");
    const uint32_t hash =
        ((31 + fold_halves(id.topic_id.low)) * 31 + fold_halves(id.topic_id.high)) * 31 +
        static_cast<uint32_t>(id.index.value);
    std::array<uint8_t, 4> key{};
    store_big(key.data(), hash);
    const uint32_t positive = murmur2(ByteView(key.data(), key.size()).text()) & 0x7fffffff;
    return PartitionIndex(static_cast<int32_t>(positive) % partitions);
}

}  // namespace millrace::tiering
