// src/tiering/stored_bytes.cc: decrypts and decompresses chunks and indexes.
#include "millrace/tiering/stored_bytes.h"

#include <algorithm>
#include <utility>

#include "millrace/base/crc32c.h"
#include "millrace/base/endian.h"
#include "millrace/record/compression.h"
#include "millrace/storage/index_bytes.h"

namespace millrace::tiering {

namespace {

/// A timestamp, then an offset relative to the segment's start.
constexpr size_t kTimeEntryBytes = 12;

int64_t entry_time(ByteView times, size_t entry) {
    return load_big<int64_t>(times.data + entry * kTimeEntryBytes);
}

/// The index of a closed segment ends with its largest timestamp. Bytes from another place do not.
bool is_time_index_of(ByteView times, const RemoteSegment& segment) {
    return !times.empty() && times.size % kTimeEntryBytes == 0 &&
           entry_time(times, times.size / kTimeEntryBytes - 1) == segment.max_timestamp.value;
}

/// No record up to this offset has `time` or a later timestamp. A scan cannot confirm that, so two
/// neighbouring entries must both say it.
Offset last_offset_before(ByteView times, Offset start, WallMs time) {
    size_t low = 0;
    for (size_t high = times.size / kTimeEntryBytes; low < high;) {
        const size_t middle = low + (high - low) / 2;
        if (entry_time(times, middle) < time.value) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    if (low < 2) return start;
    const auto by_entry = [&](size_t entry) {
        return storage::indexed_offset(times.sub(entry * kTimeEntryBytes, kTimeEntryBytes), start,
                                       time);
    };
    return std::min(by_entry(low - 2), by_entry(low - 1));
}

}  // namespace

Result<OpenedSegment> OpenedSegment::open(ByteView manifest, const RemoteSegment& segment,
                                          std::shared_ptr<const env::SegmentCipher> cipher) {
    OpenedSegment stored;
    MILLRACE_TRY_ASSIGN(stored.manifest_, parse_manifest(manifest.text()));
    if (!stored.manifest_.describes(segment)) {
        return Status(Errc::Corrupt, "the manifest describes another segment");
    }
    if (!stored.manifest_.encryption) return stored;
    const ManifestEncryption& encryption = *stored.manifest_.encryption;
    stored.key_ = {encryption.key_id, encryption.wrapped_key, encryption.aad, {}};
    if (cipher == nullptr || !cipher->unwrap(stored.key_).ok()) {
        return Status(Errc::Unsupported,
                      "the segment is encrypted, and no key pair in "
                      "rsm.config.encryption.key.pairs opens it");
    }
    stored.cipher_ = std::move(cipher);
    return stored;
}

StoredRange OpenedSegment::stored_range(uint64_t position, uint64_t size) const {
    if (!manifest_.transformed()) return {position, size};
    const StoredRange first = manifest_.stored_chunk(static_cast<uint32_t>(position / grain()));
    const StoredRange last =
        manifest_.stored_chunk(static_cast<uint32_t>((position + size - 1) / grain()));
    return {first.position, last.end() - first.position};
}

Result<Buffer> OpenedSegment::chunk(uint32_t number, Buffer stored) const {
    const uint32_t size = manifest_.original_chunk_bytes(number);
    if (cipher_) {
        MILLRACE_TRY_ASSIGN(stored, cipher_->open(key_, stored.view()));
    }
    if (manifest_.compressed) {
        MILLRACE_TRY_ASSIGN(
            stored, record::decompress_all(record::CompressionType::Zstd, stored.view(), size));
    }
    if (stored.size() != size) return Status(Errc::Corrupt, "a chunk has a wrong size");
    return stored;
}

Result<Buffer> OpenedSegment::records(uint64_t position, uint64_t size,
                                      const Buffer& stored) const {
    const StoredRange range = stored_range(position, size);
    if (stored.size() != range.size) return Status(Errc::Corrupt, "the object is too short");
    if (!manifest_.transformed()) return stored;
    auto number = static_cast<uint32_t>(position / grain());
    if (size <= grain()) return chunk(number, stored);
    Buffer joined = Buffer::allocate(size);
    for (uint64_t done = 0; done < size; done += grain(), ++number) {
        const StoredRange place = manifest_.stored_chunk(number);
        MILLRACE_TRY_ASSIGN(
            const Buffer bytes,
            chunk(number, stored.slice(place.position - range.position, place.size)));
        std::ranges::copy(bytes.view(), joined.mutable_data() + done);
    }
    return joined;
}

Result<Buffer> OpenedSegment::index(IndexKind kind, const Buffer& stored, uint64_t position) const {
    const StoredRange range = manifest_.index(kind);
    Buffer bytes;
    if (range.size > 0) {
        if (range.position < position || range.end() > position + stored.size()) {
            return Status(Errc::Corrupt, "the object is too short");
        }
        bytes = stored.slice(range.position - position, range.size);
        if (cipher_) {
            MILLRACE_TRY_ASSIGN(bytes, cipher_->open(key_, bytes.view()));
        }
    }
    if (manifest_.index_crcs &&
        (*manifest_.index_crcs)[static_cast<size_t>(kind)] != crc32c(bytes.view())) {
        return Status(Errc::Corrupt, "an index has a wrong checksum");
    }
    return bytes;
}

IndexedPlace OpenedSegment::locate(const Buffer& indexes, const RemoteSegment& segment, Offset from,
                                   Offset last, std::optional<WallMs> time) const {
    const Offset start = segment.start;
    if (time) {
        const Result<Buffer> times = index(IndexKind::Timestamp, indexes);
        if (times.ok() &&
            (can_check(IndexKind::Timestamp) || is_time_index_of(times->view(), segment))) {
            from = std::max(from, std::min(last, last_offset_before(times->view(), start, *time)));
        }
    }
    const Result<Buffer> offsets = index(IndexKind::Offset, indexes);
    if (!offsets.ok()) return {from, std::nullopt};
    // One batch earlier: it vouches for the offset of the first wanted one.
    const uint64_t position =
        from > start ? storage::indexed_position(offsets->view(), start, from - 1) : 0;
    return {from, ScanPlace{position, position == 0 ? start : kNoOffset}};
}

/// The segment may once have been compacted, so neither gaps nor epochs prove damage. The catalog
/// of a mounted topic may have only a part of it.
FileCheck::FileCheck(const Manifest& manifest, const RemoteSegment& segment)
    : size_(static_cast<uint64_t>(segment.size)),
      expected_crc_(manifest.log_crc),
      batches_(segment.start, std::max(segment.end, manifest.segment.end), Offset(INT64_MAX)) {}

void FileCheck::add(ByteView bytes) {
    if (!status_.ok()) return;
    position_ += bytes.size;
    if (expected_crc_) {
        crc_ = crc32c_extend(crc_, bytes);
        if (position_ == size_ && crc_ != *expected_crc_)
            status_ = {Errc::Corrupt, "it has a wrong checksum"};
        return;
    }
    status_ = batches_.add(bytes);
    if (position_ == size_ && status_.ok()) status_ = batches_.finish();
}

}  // namespace millrace::tiering
