// src/dedup/message_ids.cc: finds the header of each record and hashes its value.
#include "millrace/dedup/message_ids.h"

#include <xxhash.h>

#include <algorithm>

namespace millrace::dedup {

namespace {
ByteView message_id_of(const record::RecordView& record, std::string_view name) {
    ByteView last;
    record::HeaderIterator headers = record.headers();
    for (record::HeaderView header; headers.next(header);) {
        if (header.key == name) last = header.value.value_or(ByteView());
    }
    return last;
}
}  // namespace

RecordsRead read_ids(const record::BatchView& batch, std::string_view header, uint64_t seed,
                     record::RecordReader& reader, std::vector<RecordId>& out) {
    // An aborted record must not suppress its retry.
    if (batch.is_transactional() || batch.is_control()) return {};
    const size_t size_max = out.size() + kBatchIdsMax;
    bool regular = true;
    WallMs newest = kNoTimestamp;
    size_t largest = 0;
    reader.start(batch);
    record::RecordView record;
    for (int32_t index = 0; reader.next(record); ++index) {
        const WallMs timestamp = record::record_timestamp(batch, record);
        regular = regular && record.offset_delta == index && timestamp >= kNoTimestamp;
        newest = std::max(newest, timestamp);
        largest = std::max(largest, record.size_bytes);
        const ByteView id = message_id_of(record, header);
        if (id.empty()) continue;
        if (out.size() == size_max) return {ErrorCode::MessageTooLarge};
        const XXH128_hash_t hash = XXH3_128bits_withSeed(id.data, id.size, seed);
        out.push_back({{hash.low64, hash.high64}, index, record.key.has_value()});
    }
    switch (reader.end()) {
        case record::RecordReader::End::Complete: break;
        case record::RecordReader::End::Malformed: return {ErrorCode::InvalidRecord};
        case record::RecordReader::End::TooLarge: return {ErrorCode::MessageTooLarge};
    }
    return {ErrorCode::None, regular && newest == batch.max_timestamp(), largest};
}

void read_stored_ids(ByteView bytes, std::string_view header, uint64_t seed, StoredIds& stored) {
    record::RecordReader reader;
    std::vector<RecordId> found;
    record::BatchIterator walk(bytes);
    while (walk.next()) {
        const record::BatchView batch = walk.header();
        if (stored.first == kNoOffset) stored.first = batch.base_offset();
        stored.next = batch.next_offset();
        if (walk.is_legacy()) continue;  // old messages have no headers
        found.clear();
        if (!walk.valid_crc() ||
            read_ids(batch, header, seed, reader, found).error != ErrorCode::None) {
            ++stored.unreadable;
        }
        if (found.empty()) continue;
        stored.largest_timestamp = std::max(stored.largest_timestamp, batch.max_timestamp());
        for (const RecordId& record : found) {
            stored.ids.push_back(record.id);
        }
    }
    if (walk.end() == record::WalkEnd::Corrupt) ++stored.unreadable;
}

}  // namespace millrace::dedup
