// include/millrace/tiering/stored_bytes.h: turns the bytes of a segment's objects into those of its
// files.
//
// The work is linear in the bytes, so callers do it off the shard. The bytes are untrusted.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>

#include "millrace/base/bytes.h"
#include "millrace/base/result.h"
#include "millrace/env/segment_cipher.h"
#include "millrace/tiering/batch_scan.h"
#include "millrace/tiering/manifest.h"
#include "millrace/tiering/segment_check.h"

namespace millrace::tiering {

struct IndexedPlace {
    Offset from;                     // no wanted record is below it
    std::optional<ScanPlace> place;  // nothing: the offset index is damaged
};

/// Immutable; any thread may use it. Methods fail with Corrupt.
class OpenedSegment {
  public:
    /// Fails if the manifest is not that of `segment`. Unsupported: no key pair opens it.
    static Result<OpenedSegment> open(ByteView manifest, const RemoteSegment& segment,
                                      std::shared_ptr<const env::SegmentCipher> cipher);

    const Manifest& manifest() const { return manifest_; }
    /// Ranges of the segment file begin and end at multiples of it, or at the file's end.
    uint64_t grain() const { return manifest_.transformed() ? manifest_.chunk_bytes : 1; }
    /// Where the object .log has that range of the file. REQUIRES: it is not empty.
    StoredRange stored_range(uint64_t position, uint64_t size) const;
    /// That range of the file, from the bytes of its stored_range().
    Result<Buffer> records(uint64_t position, uint64_t size, const Buffer& stored) const;
    /// `stored` are bytes of the object .indexes from `position` on.
    Result<Buffer> index(IndexKind kind, const Buffer& stored, uint64_t position = 0) const;
    /// Whether index() notices damage. Kafka's plugin writes no checksums, but may encrypt.
    bool can_check(IndexKind kind) const {
        return manifest_.index_crcs || (cipher_ && manifest_.index(kind).size > 0);
    }
    /// Where a scan begins for the first record in [from, last], or the first one with `time` or a
    /// later timestamp. The scan must confirm the place.
    IndexedPlace locate(const Buffer& indexes, const RemoteSegment& segment, Offset from,
                        Offset last, std::optional<WallMs> time) const;

  private:
    Result<Buffer> chunk(uint32_t number, Buffer stored) const;

    Manifest manifest_;
    std::shared_ptr<const env::SegmentCipher> cipher_;  // null unless it is encrypted
    env::SegmentKey key_;
};

/// Compares a whole segment file with the manifest's checksum. Without one, it checks the batches'
/// checksums and the order of their offsets.
class FileCheck {
  public:
    FileCheck(const Manifest& manifest, const RemoteSegment& segment);

    /// The bytes from position() on. They are ignored after a failure.
    void add(ByteView bytes);
    uint64_t position() const { return position_; }
    bool has_passed() const { return position_ == size_ && status_.ok(); }
    /// Corrupt as soon as damage is found.
    const Status& status() const { return status_; }

  private:
    uint64_t size_;
    std::optional<uint32_t> expected_crc_;
    SegmentCheck batches_;
    uint64_t position_ = 0;
    uint32_t crc_ = 0;
    Status status_;
};

}  // namespace millrace::tiering
