// src/storage/log_read.cc: reads by offset and by timestamp.
#include <algorithm>

#include "storage/log_state.h"
#include "storage/txn_index_check.h"

namespace millrace::storage {

Result<Log::State::Located> Log::State::locate(Offset offset) {
    if (offset == log_end) return Located{segments.size() - 1, active().size_bytes()};
    if (offset == written_end()) return Located{segments.size() - 1, home.unwritten.begin().position};
    size_t index = segment_index(offset);
    const Segment& first = *segments[index];
    if (offset <= first.base() && first.size_bytes() > 0) return Located{index, 0};
    for (const OffsetPosition& hint : segments.hints()) {
        // A hint at the file's end says nothing: the offset may have gone to the next segment.
        if (hint.offset == offset && hint.segment_base == first.base() &&
            hint.position < first.size_bytes()) {
            return Located{index, hint.position};
        }
    }
    for (; index < segments.size(); ++index) {
        MILLRACE_TRY_ASSIGN(const auto place, segments[index]->find(offset));
        if (place) return Located{index, place->position};
    }
    return Located{segments.size() - 1, active().size_bytes()};
}

Result<ReadOutcome> Log::State::read(const ReadInput& input) {
    ReadOutcome outcome;
    MissingBytes missing;
    const LookUp look_up(home, input.may_wait ? nullptr : &missing);
    Status status = read_into(outcome, input);
    if (status.ok()) return outcome;
    if (missing.file == nullptr && status.errc() == Errc::Busy) {
        outcome = {};
        outcome.error = ErrorCode::KafkaStorageError;  // until a transaction index is checked
        return outcome;
    }
    if (missing.file == nullptr) return status;
    if (const Segment& segment = *segments[segment_index(input.start_offset)]; segment.is_unreadable) {
        return Status(Errc::Corrupt, segment.log_path() + ": it has an unreadable block");
    }
    outcome = {};
    outcome.missing = std::move(missing);
    return outcome;
}

Status Log::State::read_into(ReadOutcome& outcome, const ReadInput& input) {
    const Offset start = input.start_offset;
    if (start < local_start || start > log_end) {
        outcome.error = ErrorCode::OffsetOutOfRange;
        return {};
    }
    Offset bound = std::min(input.upper_bound, written_end());
    if (markers.damage() != nullptr && start < bound) [[unlikely]] {
        bound = std::min(bound, readable_end(input));
        if (start >= bound) outcome.error = ErrorCode::KafkaStorageError;
    }
    if (start >= bound) {
        outcome.start.offset = start;
        if (start == log_end) {
            outcome.start = {start, active().base(), active().size_bytes()};
            segments.remember(outcome.start);
        }
        return {};
    }
    MILLRACE_TRY_ASSIGN(const Located from, locate(start));
    Segment& segment = *segments[from.segment];
    outcome.start = {start, segment.base(), from.position};
    uint64_t end = segment.size_bytes();
    const bool bound_here =
        from.segment + 1 == segments.size() || bound < segments[from.segment + 1]->base();
    if (bound_here) {
        MILLRACE_TRY_ASSIGN(const Located to, locate(bound));
        if (to.segment == from.segment) end = to.position;
        if (end > from.position) segments.remember({bound, segment.base(), end});
    }
    const uint64_t available = end > from.position ? end - from.position : 0;
    uint64_t bytes = std::min<uint64_t>(input.max_bytes, available);
    if (bytes < available) {
        // Cut: at least the first batch must be whole, or nothing is sent (KIP-74).
        MILLRACE_TRY_ASSIGN(const auto first, segment.batch_at(from.position));
        MILLRACE_ASSERT(first.has_value(), "bytes below the segment's end");
        if (bytes < first->size_bytes) bytes = input.min_one_message ? first->size_bytes : 0;
    }
    std::shared_ptr<env::File> file;
    if (bytes > 0) {
        MILLRACE_TRY_ASSIGN(file, segment.log_file());
        if (heals && !file->in_memory(from.position, bytes)) segment.unchecked = {0, segment.size_bytes()};
    }
    const bool unchecked = from.position < segment.unchecked.to && from.position + bytes >= segment.unchecked.from;
    if ((unchecked || input.verify || start < segment.base()) && heals) [[unlikely]] {
        // Nothing is available also if the batch here has too high an offset.
        MILLRACE_TRY(check_read(start, from, available == 0 ? input.max_bytes : bytes));
        // The check may have met the log's first transaction.
        if (markers.damage() != nullptr && readable_end(input) <= start) {
            outcome.error = ErrorCode::KafkaStorageError;
            return {};
        }
    }
    if (bytes > 0) outcome.records.append(FileSlice{std::move(file), from.position, bytes});
    // Bytes from before the start have just been checked, so a transaction among them has been met.
    if (input.aborted_transactions && (met_transactions || !heals)) {
        MILLRACE_TRY(collect_aborted(from.segment, from.position + bytes, start, outcome.aborted));
    }
    return {};
}

Status Log::State::collect_aborted(size_t segment, uint64_t end_position, Offset fetch_offset,
                                   std::vector<AbortedTransaction>& out) {
    const auto any = [this](const auto& one) { return one->txns().exists() || (heals && !one->txns().is_checked()); };
    if (std::none_of(segments.begin() + static_cast<std::ptrdiff_t>(segment), segments.end(), any)) {
        return {};
    }
    // The index is sparse, so the bound may lie behind the bytes read: a superset is allowed.
    MILLRACE_TRY_ASSIGN(const auto bound,
                        segments[segment]->offsets().first_at_position(end_position));
    Offset upper = segment + 1 < segments.size() ? segments[segment + 1]->base() : log_end;
    if (bound) {
        // Its batch is asked, not the entry: too low an offset would hide an aborted transaction.
        const auto place = segments[segment]->batch_at(bound->position);
        if (place.status().errc() == Errc::Busy) return place.status();
        if (place.ok() && *place) upper = std::min(upper, (*place)->last_offset);
    }
    return collect_checked_aborts(*this, segment, fetch_offset, upper, out);
}

namespace {

/// Look-ups by time read headers without their checksums. So a segment is checked if its time index has another
/// largest timestamp than its batches.
Status confirm_largest_time(Log::State& s, size_t index) {
    Segment& segment = *s.segments[index];
    MILLRACE_TRY_ASSIGN(const TimeIndexEntry largest, segment.largest_timestamp());
    const WallMs indexed = segment.times().last().timestamp;
    const bool is_sealed = index + 1 < s.segments.size();
    const bool differs = is_sealed ? indexed != largest.timestamp : indexed > largest.timestamp;
    const bool is_misplaced = largest.offset < segment.base() || largest.offset >= s.end_of_segment(index);
    if (!s.heals || !(differs || is_misplaced) || segment.unchecked.from >= segment.unchecked.to) return {};
    return s.check_batches(index, segment.base(), UINT64_MAX);
}

/// The batches that the answer rests on are checked too.
Result<std::optional<TimestampOffset>> checked_time(Log::State& s, size_t index, Result<Segment::TimeScan> scan) {
    MILLRACE_TRY(scan.status());
    if (s.heals && scan->from < s.written_end()) MILLRACE_TRY(s.check_batches(index, scan->from, scan->end_position));
    return scan->found;
}

}  // namespace

Result<std::optional<TimestampOffset>> Log::offset_for_timestamp(WallMs target,
                                                                  MissingBytes* missing) {
    State& s = *state_;
    MILLRACE_TRY(s.alive());
    const LookUp look_up(s.home, missing);
    for (size_t i = 0; i < s.segments.size(); ++i) {
        const auto& segment = s.segments[i];
        if (segment->size_bytes() == 0) continue;
        MILLRACE_TRY(confirm_largest_time(s, i));
        MILLRACE_TRY_ASSIGN(const WallMs largest, segment->largest_timestamp_or_modified());
        if (largest < target) continue;
        // Its records of that time may all lie below the log start.
        MILLRACE_TRY_ASSIGN(const auto found, checked_time(s, i, segment->find_timestamp(target, s.log_start)));
        if (found) return found;
    }
    return std::optional<TimestampOffset>{};
}

Result<std::optional<TimestampOffset>> Log::max_timestamp(MissingBytes* missing) {
    State& s = *state_;
    MILLRACE_TRY(s.alive());
    const LookUp look_up(s.home, missing);
    std::optional<size_t> youngest;
    TimeIndexEntry largest;
    for (size_t i = 0; i < s.segments.size(); ++i) {
        const auto& segment = s.segments[i];
        if (segment->size_bytes() == 0) continue;
        MILLRACE_TRY(confirm_largest_time(s, i));
        MILLRACE_TRY_ASSIGN(const TimeIndexEntry entry, segment->largest_timestamp());
        if (entry.timestamp <= largest.timestamp) continue;
        largest = entry;
        youngest = i;
    }
    if (!youngest) {
        // No record knows its time: as in Kafka the first one stands for all of them.
        return checked_time(s, 0, s.segments.front()->find_record_at(kNoTimestamp, s.segments.front()->base()));
    }
    return checked_time(s, *youngest, s.segments[*youngest]->find_record_at(largest.timestamp, largest.offset));
}

}  // namespace millrace::storage
