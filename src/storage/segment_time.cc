// src/storage/segment_time.cc: timestamps of a segment: the largest, and records found by time.
#include <fmt/core.h>

#include <limits>

#include "millrace/record/batch_iterator.h"
#include "millrace/record/legacy_message.h"
#include "storage/index_trust.h"
#include "storage/read_errors.h"

namespace millrace::storage {

Result<TimeIndexEntry> Segment::largest_timestamp() {
    if (largest_) return *largest_;
    TimeIndexEntry largest{kNoTimestamp, base_};
    if (size_bytes_ > 0) {
        MILLRACE_TRY_ASSIGN(largest, time_before(*this, WallMs{std::numeric_limits<int64_t>::max()}));
        // Batches behind the last time index entry may be younger.
        uint64_t from = 0;
        if (largest.timestamp != kNoTimestamp) {
            MILLRACE_TRY_ASSIGN(from, position_before(*this, largest.offset));
        }
        MILLRACE_TRY_ASSIGN(LookUpFile file, look_up_file());
        BatchScanner scanner(file, from, size_bytes_, BatchScanner::kLookupChunkBytes);
        while (true) {
            MILLRACE_TRY_ASSIGN(const bool more, scanner.next());
            if (!more) break;
            if (scanner.header().max_timestamp() > largest.timestamp) {
                largest = {scanner.header().max_timestamp(), scanner.header().last_offset()};
            }
        }
    }
    largest_ = largest;
    return largest;
}

Result<TimeIndexEntry> Segment::largest_timestamp_to_index() {
    Result<TimeIndexEntry> largest = largest_timestamp();
    // The repair of the damaged segment builds its indexes again.
    return largest.status().errc() == Errc::Corrupt ? times_.last() : largest;
}

Result<WallMs> Segment::largest_timestamp_or_modified() {
    MILLRACE_TRY_ASSIGN(const TimeIndexEntry largest, largest_timestamp());
    if (largest.timestamp.value >= 0) return largest.timestamp;
    MILLRACE_TRY_ASSIGN(const auto info, home_.files->stat(log_path()));
    if (!info) return Status(Errc::NotFound, log_path() + ": file no longer exists");
    return info->modified;
}

Result<Segment::TimeScan> Segment::scan_records(uint64_t from, uint64_t end, WallMs target, Offset from_offset,
                                                bool exact) {
    MILLRACE_TRY_ASSIGN(LookUpFile file, look_up_file());
    BatchScanner scanner(file, from, end, BatchScanner::kLookupChunkBytes);
    while (true) {
        MILLRACE_TRY_ASSIGN(const bool more, scanner.next());
        if (!more && scanner.end() != record::WalkEnd::Clean) {
            return Status(Errc::Corrupt, fmt::format("{}: no batch at position {}", log_path(), scanner.valid_end()));
        }
        if (!more) return TimeScan{std::nullopt, end};
        const record::BatchView header = scanner.header();
        if (header.max_timestamp() < target || header.last_offset() < from_offset) continue;
        // Format 0 has no times to compare, not even the one that says "none".
        if (exact && header.magic() == record::kMagicV0) return TimeScan{std::nullopt, end};
        Buffer bytes = Buffer::allocate(scanner.size_bytes());
        MILLRACE_TRY_ASSIGN(const size_t got, read_stored(file, scanner.position(),
                                                           {bytes.mutable_data(), bytes.size()}));
        if (got != bytes.size()) return Status(Errc::Corrupt, log_path() + ": file is shorter than expected");
        const auto unreadable = [&](const Status& why) {
            return Status(why.errc(), fmt::format("{} at {}: {}", log_path(), scanner.position(),
                                                  why.message()));
        };
        if (record::is_legacy(header)) {
            Result<Buffer> converted = record::as_batch(bytes.view());
            if (!converted.ok()) return unreadable(converted.status());
            bytes = std::move(converted).value();
        }
        const record::BatchView batch(bytes.view());
        std::optional<TimestampOffset> found;
        const Result<bool> any = record::any_record(batch, [&](WallMs timestamp, Offset offset) {
            if (offset < from_offset || (exact ? timestamp != target : timestamp < target)) {
                return false;
            }
            found = {timestamp, offset, batch.leader_epoch()};
            return true;
        });
        if (!any.ok()) return unreadable(any.status());
        if (*any) return TimeScan{found, scanner.valid_end()};
    }
}

Result<Segment::TimeScan> Segment::find_timestamp(WallMs target, Offset from) {
    if (size_bytes_ == 0) return TimeScan{};
    MILLRACE_TRY_ASSIGN(const TimeIndexEntry entry, time_before(*this, target));
    const Offset begin = std::max(entry.offset, from);
    MILLRACE_TRY_ASSIGN(const uint64_t place, position_before(*this, begin));
    Result<TimeScan> scan = scan_records(place, size_bytes_, target, from, false);
    if (scan.ok()) scan->from = begin;
    return scan;
}

Result<Segment::TimeScan> Segment::find_record_at(WallMs timestamp, Offset batch_last) {
    MILLRACE_TRY_ASSIGN(const auto place, find(batch_last));
    if (!place) return TimeScan{std::nullopt, size_bytes_, base_};
    Result<TimeScan> scan = scan_records(place->position, place->position + place->size_bytes, timestamp, base_, true);
    if (scan.ok()) scan->from = batch_last;
    return scan;
}

}  // namespace millrace::storage
