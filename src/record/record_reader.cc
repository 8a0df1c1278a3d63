// src/record/record_reader.cc: a record is read inside a decompressed chunk, or copied from
// several.
#include "millrace/record/record_reader.h"

#include <optional>
#include <vector>

#include "millrace/record/batch_validate.h"
#include "record/record_skim.h"

namespace millrace::record {

namespace {
/// The memory of a larger record is given back after its batch.
constexpr size_t kKeptRecordBytesMax = size_t{1} << 20;
}  // namespace

struct RecordReader::State {
    RecordIterator plain{{}, 0};
    Decompressor decompressor;
    std::optional<InflatedStream> stream;  // while a compressed batch is read
    int32_t left = 0;
    std::vector<uint8_t> joined;
    End end = End::Complete;

    bool next_inflated(RecordView& out);
    bool finish(End why);
};

bool RecordReader::State::finish(End why) {
    end = stream->failure() == SkimEnd::LimitReached  ? End::TooLarge
          : stream->failure() == SkimEnd::Undecodable ? End::Malformed
                                                      : why;
    stream.reset();
    if (joined.capacity() > kKeptRecordBytesMax) std::vector<uint8_t>().swap(joined);
    return false;
}

bool RecordReader::State::next_inflated(RecordView& out) {
    if (left <= 0) return finish(left == 0 && stream->at_end() ? End::Complete : End::Malformed);
    --left;
    if (const uint8_t* after = decode_record(stream->at(), stream->end(), out)) {
        stream->move_to(after);
        return true;
    }
    uint64_t length_bytes = kVarintBytesMax;
    int32_t body = 0;
    if (!stream_varint(*stream, length_bytes, body) || body < 1) return finish(End::Malformed);
    if (static_cast<size_t>(body) > kRebuiltRecordBytesMax) return finish(End::TooLarge);
    joined.resize(varint_size(body));
    write_varint(joined.data(), body);
    const bool whole = stream->read(static_cast<uint64_t>(body), joined) &&
                       decode_record(joined.data(), joined.data() + joined.size(), out) != nullptr;
    return whole || finish(End::Malformed);
}

RecordReader::RecordReader() : state_(std::make_unique<State>()) {}
RecordReader::~RecordReader() = default;

void RecordReader::start(const BatchView& batch) {
    State& s = *state_;
    const std::optional<CompressionType> codec = batch.compression();
    s.stream.reset();
    s.plain = {{}, 0};
    s.end = codec ? End::Complete : End::Malformed;
    if (!codec) return;
    // An emptied batch may keep its codec bits, but has no payload.
    if (*codec == CompressionType::None || batch.record_count() == 0) {
        s.plain = {batch.payload(), batch.record_count()};
        return;
    }
    s.decompressor.start(*codec, batch.payload());
    s.stream.emplace(s.decompressor);
    s.left = batch.record_count();
}

bool RecordReader::next(RecordView& out) {
    return state_->stream ? state_->next_inflated(out) : state_->plain.next(out);
}

RecordReader::End RecordReader::end() const {
    return state_->plain.end_reason() == RecordsEnd::Malformed ? End::Malformed : state_->end;
}

}  // namespace millrace::record
