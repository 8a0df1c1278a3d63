// tests/fuzz/dedup_fuzz.cc: any bytes as a log to rebuild a window from, and as a batch's records.
//
// The first byte picks the codec and the second the number of records. The streaming reader must
// agree with BatchRecords, and a thinned batch must be readable and have no duplicates left.
#include <cstdint>
#include <cstdlib>
#include <string>

#include "millrace/dedup/filter.h"

namespace {

using namespace millrace;
using namespace millrace::record;

constexpr const char* kHeader = "i";

void require(bool holds) {
    if (!holds) std::abort();
}

Buffer batch_around(ByteView payload, CompressionType codec, int32_t count) {
    BatchBuilder builder;
    builder.start({});
    std::string bytes(builder.finish(count - 1).text());
    bytes += codec == CompressionType::None ? Buffer::copy_of(payload).text()
                                            : compress_all(codec, payload).text();
    Buffer batch = Buffer::copy_of(bytes);
    uint8_t* header = batch.mutable_data();
    store_big(header + kLengthAt, static_cast<int32_t>(batch.size() - kLogOverheadBytes));
    store_big(header + kAttributesAt, static_cast<int16_t>(codec));
    store_big(header + kRecordCountAt, count);
    store_big(header + kCrcAt, BatchView(batch).compute_crc());
    return batch;
}

/// Whether the batch is well formed.
bool compare_readers(const BatchView& batch, RecordReader& reader) {
    Result<BatchRecords> whole = BatchRecords::open(batch, kInflatedBytesMax);
    require(whole.ok());
    reader.start(batch);
    RecordView streamed;
    for (RecordView record; whole->next(record);) {
        require(reader.next(streamed) && streamed.key == record.key &&
                streamed.value == record.value && streamed.header_bytes == record.header_bytes);
    }
    const bool complete = whole->end_reason() == RecordsEnd::Complete;
    require(!reader.next(streamed) && complete == (reader.end() == RecordReader::End::Complete));
    return complete;
}

}  // namespace

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
    if (size < 3) return 0;
    static dedup::Scratch scratch;
    const ByteView bytes(data + 2, size - 2);
    dedup::StoredIds stored;
    dedup::read_stored_ids(bytes, kHeader, 1, stored);

    const int32_t count = 1 + data[1] % 8;
    Buffer batch = batch_around(bytes, *compression_from_id(data[0] % 5), count);
    const bool well_formed = compare_readers(BatchView(batch), scratch.reader);
    const dedup::Rules rules{kHeader, seconds(1), 4};
    dedup::Filter filter(rules, 1);
    filter.read(batch, scratch);
    const dedup::Admission first = filter.admit(batch, {}, false, Instant{}, scratch);
    require(well_formed == (first.error == ErrorCode::None));
    require(filter.window().size() == first.added);
    if (!well_formed) return 0;

    const BatchView thinned(batch);
    require(thinned.valid_crc() && compare_readers(thinned, scratch.reader));
    require(thinned.last_offset_delta() == count - 1);
    require(thinned.record_count() == count - static_cast<int32_t>(first.duplicates));
    filter.read(batch, scratch);
    const dedup::Admission again = dedup::Filter(rules, 2).admit(batch, {}, false, {}, scratch);
    require(again.duplicates == 0 && again.added == first.added);
    return 0;
}
