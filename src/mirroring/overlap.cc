// src/mirroring/overlap.cc: compares the records that the target and the source both have.
#include <utility>

#include "millrace/mirroring/batches.h"
#include "millrace/record/batch_iterator.h"
#include "millrace/record/legacy_message.h"
#include "millrace/record/record_reader.h"

namespace millrace::mirroring {
namespace {

/// The records of whole batches below an offset, one after the other.
class RecordCursor {
  public:
    RecordCursor(ByteView batches, Offset end) : walk_(batches), end_(end) {}

    bool next() {
        while (status_.ok()) {
            if (batch_ && reader_.next(record_)) return true;
            if (batch_ && reader_.end() == record::RecordReader::End::TooLarge) return false;
            if (batch_) status_ = reader_.status();
            if (!status_.ok() || !walk_.next()) return false;
            const Offset base = walk_.header().base_offset();
            if (base < Offset(0) || base >= end_) return false;
            status_ = open();
        }
        return false;
    }
    const Status& status() const { return status_; }
    Offset offset() const { return record::record_offset(*batch_, record_); }
    bool equals(const RecordCursor& other) const {
        return timestamp() == other.timestamp() && record_.key == other.record_.key &&
               record_.value == other.record_.value;
    }

  private:
    WallMs timestamp() const { return record::record_timestamp(*batch_, record_); }

    Status open() {
        if (!walk_.valid_crc()) return {Errc::Corrupt, "it fails its checksum"};
        ByteView bytes = walk_.stored();
        if (walk_.is_legacy()) {
            MILLRACE_TRY_ASSIGN(converted_, record::as_batch(bytes, kLegacyInflatedBytesMax));
            bytes = converted_.view();
        }
        batch_.emplace(bytes);
        reader_.start(*batch_);
        return {};
    }

    record::BatchIterator walk_;
    Offset end_;
    Buffer converted_;
    std::optional<record::BatchView> batch_;
    record::RecordReader reader_;
    record::RecordView record_;
    Status status_;
};

}  // namespace

Result<Overlap> compare_overlap(ByteView local, ByteView source, Offset from, bool is_compacted) {
    Offset end = from;
    for (record::BatchIterator walk(local); walk.next();)
        end = walk.header().next_offset();
    RecordCursor ours(local, end);
    RecordCursor theirs(source, end);
    Overlap overlap;
    bool has_ours = ours.next();
    while (theirs.next() && theirs.offset() < end) {
        if (theirs.offset() < from) continue;
        while (has_ours && ours.offset() < theirs.offset())
            has_ours = ours.next();
        if (!ours.status().ok()) return overlap;  // it was copied as it is, or awaits its repair
        const bool is_common = has_ours && ours.offset() == theirs.offset();
        if (is_common ? !ours.equals(theirs) : !is_compacted) {
            overlap.differs_at = theirs.offset();
            return overlap;
        }
        overlap.equal_records += is_common ? 1 : 0;
    }
    if (theirs.status().ok()) return overlap;
    return {Errc::Corrupt,
            "the last copied batch cannot be read again: " + theirs.status().message()};
}

}  // namespace millrace::mirroring
