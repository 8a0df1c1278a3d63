// src/storage/batch_scanner.cc: walks the batches of a file, reading ahead in chunks.
#include "storage/batch_scanner.h"

#include <algorithm>
#include <cstring>

#include "millrace/base/crc32.h"
#include "millrace/base/crc32c.h"
#include "millrace/record/legacy_message.h"
#include "storage/read_errors.h"

namespace millrace::storage {
namespace {

/// Formats that may come. A byte above it is a rotten one, not a number of a format.
constexpr int8_t kMagicMax = 7;

}  // namespace

Result<const uint8_t*> BatchScanner::window(uint64_t position, size_t size) {
    MILLRACE_ASSERT(size <= chunk_, "a window fits the chunk");
    if (position < window_start_ || position + size > window_start_ + window_size_) {
        if (chunk_ > sizeof small_ && !large_) large_ = std::make_unique_for_overwrite<uint8_t[]>(chunk_);
        const size_t wanted = static_cast<size_t>(std::min<uint64_t>(chunk_, end_ - position));
        window_size_ = 0;
        MILLRACE_TRY_ASSIGN(const size_t got, read_stored(file_, position, {buffer(), wanted}));
        window_start_ = position;
        window_size_ = got;
        if (got < size) return Status(Errc::Corrupt, "file is shorter than expected");
    }
    return static_cast<const uint8_t*>(buffer() + (position - window_start_));
}

Result<bool> BatchScanner::next() {
    if (end_reason_ != record::WalkEnd::NotReached) return false;
    const uint64_t left = end_ - next_;
    if (left < record::kBatchHeaderBytes) return next_other(left);
    MILLRACE_TRY_ASSIGN(const uint8_t* at, window(next_, record::kBatchHeaderBytes));
    if (at[record::kMagicAt] != record::kMagicV2) return next_other(left);
    const int64_t size =
        int64_t{load_big<int32_t>(at + record::kLengthAt)} + int64_t{record::kLogOverheadBytes};
    // Offsets that would overflow, or a last one before the first, are of no batch either.
    const int64_t base_offset = load_big<int64_t>(at + record::kBaseOffsetAt);
    const bool offsets_bad = base_offset < 0 || base_offset > kBaseOffsetMax ||
                             load_big<int32_t>(at + record::kLastOffsetDeltaAt) < 0;
    if (size < int64_t{record::kBatchHeaderBytes} || offsets_bad) {
        end_reason_ = record::WalkEnd::Corrupt;
        return false;
    }
    if (static_cast<uint64_t>(size) > left) {
        end_reason_ = record::WalkEnd::CutOff;
        return false;
    }
    std::memcpy(header_, at, sizeof header_);
    position_ = next_;
    next_ += static_cast<uint64_t>(size);
    return true;
}

Result<bool> BatchScanner::next_other(uint64_t left) {
    end_reason_ = left == 0 ? record::WalkEnd::Clean : record::WalkEnd::CutOff;
    if (left <= record::kMagicAt) return false;
    const auto head =
        static_cast<size_t>(std::min<uint64_t>(left, record::kLegacyHeaderBytesMax));
    MILLRACE_TRY_ASSIGN(const uint8_t* at, window(next_, head));
    const auto magic = static_cast<int8_t>(at[record::kMagicAt]);
    if (magic == record::kMagicV2) return false;  // its header is cut off
    const int64_t offset = load_big<int64_t>(at + record::kBaseOffsetAt);
    const int32_t length = load_big<int32_t>(at + record::kLengthAt);
    const uint64_t size = static_cast<uint64_t>(std::max(length, 0)) + record::kLogOverheadBytes;
    if (magic < 0 || magic > kMagicMax || length < record::length_min(magic) || offset < 0 ||
        offset > kBaseOffsetMax) {
        end_reason_ = record::WalkEnd::Corrupt;
        return false;
    }
    if (size > left) return false;
    if (magic > record::kMagicV2) {
        end_reason_ = record::WalkEnd::Unknown;
        std::memcpy(header_, at, head);
        return false;
    }
    end_reason_ = record::WalkEnd::NotReached;
    record::as_batch_header({at, head}, header_);
    position_ = next_;
    next_ += size;
    return true;
}

Result<bool> BatchScanner::verify_crc() {
    MILLRACE_TRY_ASSIGN(const uint32_t difference, crc_difference());
    return difference == 0;
}

Result<uint32_t> BatchScanner::crc_difference() {
    const bool legacy = record::is_legacy(header());
    uint64_t at = position_ + (legacy ? record::kMagicAt : record::kAttributesAt);
    uint32_t crc = legacy ? crc32({}) : crc32c({});
    while (at < next_) {
        const size_t piece = static_cast<size_t>(std::min<uint64_t>(next_ - at, chunk_));
        MILLRACE_TRY_ASSIGN(const uint8_t* bytes, window(at, piece));
        crc = legacy ? crc32_extend(crc, {bytes, piece}) : crc32c_extend(crc, {bytes, piece});
        at += piece;
    }
    return crc ^ header().crc();
}

Result<size_t> BatchScanner::peek(MutableByteView out) {
    if (next_ < window_start_ || next_ + out.size > window_start_ + window_size_) return read_stored(file_, next_, out);
    std::memcpy(out.data, buffer() + (next_ - window_start_), out.size);
    return out.size;
}

Result<ByteView> BatchScanner::bytes() {
    if (size_bytes() > chunk_) return ByteView{};
    const size_t size = static_cast<size_t>(size_bytes());
    MILLRACE_TRY_ASSIGN(const uint8_t* at, window(position_, size));
    return ByteView(at, size);
}

}  // namespace millrace::storage
