// src/record/record_reader.cc: a record is read inside a decompressed chunk, or from several.
#include "millrace/record/record_reader.h"

#include <fmt/core.h>

#include <algorithm>
#include <optional>

#include "millrace/base/sha2.h"
#include "millrace/record/batch_builder.h"
#include "millrace/record/batch_validate.h"
#include "record/record_skim.h"

namespace millrace::record {

namespace {

/// The memory of a larger record is given back after its batch.
constexpr size_t kKeptRecordBytesMax = size_t{1} << 20;

}  // namespace

/// Collects a key. Whenever it outgrows kWholeKeyBytesMax, its digest replaces it, so the result
/// does not depend on the sizes of the pieces.
class ShortKey {
  public:
    void clear() { bytes_.clear(); }
    void add(ByteView piece) {
        while (!piece.empty()) {
            if (bytes_.size() == RecordReader::kWholeKeyBytesMax) {
                const std::vector<uint8_t> digest = sha2(ShaKind::Sha256, view());
                bytes_.assign(digest.begin(), digest.end());
            }
            const size_t taken =
                std::min(piece.size, RecordReader::kWholeKeyBytesMax - bytes_.size());
            bytes_.insert(bytes_.end(), piece.begin(), piece.begin() + taken);
            piece = piece.from(taken);
        }
    }
    ByteView view() const { return {bytes_.data(), bytes_.size()}; }

  private:
    std::vector<uint8_t> bytes_;
};

struct RecordReader::State {
    size_t record_bytes_max = 0;
    RecordIterator plain{{}, 0};
    Buffer whole;  // what `plain` reads, after start_whole()
    Decompressor decompressor;
    std::optional<InflatedStream> stream;  // while a compressed batch is read
    int32_t left = 0;
    std::vector<uint8_t> joined;
    ShortKey key;
    Status status;

    void reset(const BatchView& batch);
    /// Reads the next record if it lies in memory as a whole. Else `across` reads it from the
    /// stream.
    template <class Across>
    bool read(RecordView& out, const Across& across);
    bool join(RecordView& out);
    bool finish(bool complete);
};

/// Afterwards `plain` reads the payload as it is.
void RecordReader::State::reset(const BatchView& batch) {
    stream.reset();
    whole = {};
    if (joined.capacity() > kKeptRecordBytesMax) std::vector<uint8_t>().swap(joined);
    plain = {batch.payload(), batch.record_count()};
    if (!status.ok()) status = {};
    if (batch.compression()) return;
    plain = {{}, 0};
    status = {Errc::Corrupt, "a batch has an unknown compression type"};
}

template <class Across>
bool RecordReader::State::read(RecordView& out, const Across& across) {
    if (!stream) return plain.next(out);
    if (left <= 0) return finish(left == 0 && stream->at_end());
    --left;
    if (const uint8_t* after = decode_record(stream->at(), stream->end(), out)) {
        stream->move_to(after);
        return true;
    }
    return across() || finish(false);
}

bool RecordReader::State::join(RecordView& out) {
    uint64_t length_bytes = kVarintBytesMax;
    int32_t body = 0;
    if (!stream_varint(*stream, length_bytes, body) || body < 1) return false;
    if (static_cast<size_t>(body) > record_bytes_max) {
        status = {Errc::LimitExceeded,
                  fmt::format("a record decompresses to more than {} MiB", record_bytes_max >> 20)};
        return false;
    }
    joined.clear();
    joined.reserve(varint_size(body) + static_cast<size_t>(body));
    joined.resize(varint_size(body));
    write_varint(joined.data(), body);
    return stream->read(static_cast<uint64_t>(body), joined) &&
           decode_record(joined.data(), joined.data() + joined.size(), out) != nullptr;
}

bool RecordReader::State::finish(bool complete) {
    if (stream->failure() != SkimEnd::Complete) {
        status = decompressor.next().status();  // it repeats its failure
    } else if (!complete && status.ok()) {
        status = {Errc::Corrupt, "a record is malformed"};
    }
    stream.reset();
    if (joined.capacity() > kKeptRecordBytesMax) std::vector<uint8_t>().swap(joined);
    return false;
}

RecordReader::RecordReader() : RecordReader(kRebuiltRecordBytesMax) {}
RecordReader::RecordReader(size_t record_bytes_max) : state_(std::make_unique<State>()) {
    state_->record_bytes_max = record_bytes_max;
}
RecordReader::~RecordReader() = default;

void RecordReader::start(const BatchView& batch) {
    State& s = *state_;
    s.reset(batch);
    // An emptied batch may keep its codec bits, but has no payload.
    if (!s.status.ok() || !batch.is_compressed() || batch.record_count() == 0) return;
    s.plain = {{}, 0};
    s.decompressor.start(*batch.compression(), batch.payload());
    s.stream.emplace(s.decompressor);
    s.left = batch.record_count();
}

bool RecordReader::start_whole(const BatchView& batch, size_t bytes_max) {
    State& s = *state_;
    const Result<BatchRecords> opened = BatchRecords::open(batch, bytes_max);
    if (opened.status().errc() == Errc::LimitExceeded) {
        start(batch);
        return false;
    }
    s.reset(batch);
    s.status = opened.status();
    s.plain = opened.ok() ? opened->records() : RecordIterator({}, 0);
    if (opened.ok()) s.whole = opened->inflated();
    return true;
}

bool RecordReader::next(RecordView& out) {
    State& s = *state_;
    return s.read(out, [&] { return s.join(out); });
}

void RecordReader::keep(RecordView& record, std::vector<Buffer>& kept) const {
    const State& s = *state_;
    if (!s.stream) {
        const bool is_kept =
            s.whole.empty() || (!kept.empty() && kept.back().data() == s.whole.data());
        if (!is_kept) kept.push_back(s.whole);
        return;
    }
    const auto copy = [&kept](ByteView bytes) {
        return bytes.empty() ? bytes : kept.emplace_back(Buffer::copy_of(bytes)).view();
    };
    if (record.key) record.key = copy(*record.key);
    if (record.value) record.value = copy(*record.value);
    record.header_bytes = copy(record.header_bytes);
    if (s.joined.capacity() > kKeptRecordBytesMax) std::vector<uint8_t>().swap(state_->joined);
}

bool RecordReader::next_key(RecordView& out) {
    State& s = *state_;
    const bool found = s.read(out, [&] {
        SkimmedRecord record;
        s.key.clear();
        const PieceSink on_key = [&s](ByteView piece) { s.key.add(piece); };
        if (!skim_record_streamed(*s.stream, record, &on_key)) return false;
        out = {};
        out.timestamp_delta = record.timestamp_delta;
        out.offset_delta = record.offset_delta;
        if (record.key_size >= 0) out.key = s.key.view();
        if (record.value_size >= 0) out.value = ByteView();
        return true;
    });
    if (found && out.key) out.key = short_key(*out.key);
    return found;
}

ByteView RecordReader::short_key(ByteView key) {
    if (key.size <= kWholeKeyBytesMax) return key;
    state_->key.clear();
    state_->key.add(key);
    return state_->key.view();
}

bool RecordReader::copy_next(const BatchView& batch, BatchBuilder& builder) {
    State& s = *state_;
    RecordView record;
    bool is_copied = false;
    const bool found = s.read(record, [&] {
        SkimmedRecord head;
        uint64_t tail_bytes = 0;
        if (!stream_record_head(*s.stream, tail_bytes, head)) return false;
        record.timestamp_delta = head.timestamp_delta;
        builder.begin_copy(head.offset_delta, record_timestamp(batch, record), tail_bytes);
        is_copied = true;
        return s.stream->pass(tail_bytes,
                              [&builder](ByteView piece) { builder.append_piece(piece); });
    });
    if (found && !is_copied) {
        builder.append_copy(record.offset_delta, record_timestamp(batch, record), record);
    }
    return found;
}

RecordReader::End RecordReader::end() const {
    const State& s = *state_;
    if (s.status.errc() == Errc::LimitExceeded) return End::TooLarge;
    const bool complete = s.status.ok() && s.plain.end_reason() != RecordsEnd::Malformed;
    return complete ? End::Complete : End::Malformed;
}

Status RecordReader::status() const {
    if (state_->status.ok() && end() == End::Malformed)
        return {Errc::Corrupt, "a record is malformed"};
    return state_->status;
}

}  // namespace millrace::record
