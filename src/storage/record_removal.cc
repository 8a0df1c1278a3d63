// src/storage/record_removal.cc: deletes records or sets them aside, by the reason.
#include "millrace/storage/record_removal.h"

#include <algorithm>

#include "millrace/base/log.h"
#include "millrace/storage/earlier_producers.h"
#include "millrace/storage/log_store.h"
#include "millrace/storage/set_aside.h"
#include "storage/log_state.h"
#include "storage/segment_removal.h"

namespace millrace::storage {
namespace {

constexpr LogChannel kRemovalLog{"storage"};
/// By so much the leader's clock may be ahead.
constexpr int64_t kClockSkewMs = 60'000;
/// The leader's newer records may be so many times as large as this replica's.
constexpr double kRecordGrowth = 1.25;

/// Before the log start moves, because a start deletes the segments below it.
Status set_start_aside(Log::State& s, Offset start, const Removal& removal) {
    if (start == s.log_end && s.home.unwritten.empty() &&
        (removal.may_roll || removal.spare_bytes > 0))
        MILLRACE_TRY(s.roll_to(s.log_end, removal.now));
    const size_t count = s.segment_index(start);
    log_warn(kRemovalLog,
             "{}: nothing confirms the log start offset {}; the {} before it are set aside",
             s.partition.to_string(), start.value,
             removal.spare_bytes > 0 ? "records" : "whole segments");
    const Offset first = std::max(s.segments[count]->base(), s.local_start);
    if (removal.spare_bytes > 0)
        MILLRACE_TRY(copy_aside(s, {first, start}, removal.spare_bytes, removal.now, false));
    if (count > 0 && s.sync.needs_journal()) MILLRACE_TRY(s.flush_now());
    MILLRACE_TRY(s.segments.set_aside_below(s, start, removal.now));
    MILLRACE_TRY(s.raise_log_start(start));
    MILLRACE_TRY(s.mark_start(start));  // now without an epoch: see is_start_deliberate()
    return count == 0 ? Status{} : s.delete_oldest_segments(count, removal.now);
}

/// The log must be emptied next.
Status set_all_aside(Log& log, const Removal& removal) {
    if (!removal.sets_aside() || log.local_start_offset() == log.log_end_offset()) return {};
    Log::State& s = log.state();
    MILLRACE_TRY(s.write_or_drop(removal.now));
    Status moved = s.segments.set_aside_from(s, s.segments.front()->base(), removal.now);
    return moved.ok() ? moved : s.fail(std::move(moved));
}

Result<bool> is_expired_below(Log::State& s, Offset start, WallMs now) {
    if (s.config->retention_ms < 0 || s.config->retention_ms > now.value) return false;
    const WallMs oldest{now.value - s.config->retention_ms + kClockSkewMs};
    for (size_t i = s.segment_index(s.local_start); i <= s.segment_index(start - 1); ++i) {
        Segment& segment = *s.segments[i];
        if (segment.size_bytes() == 0) continue;
        MILLRACE_TRY_ASSIGN(const WallMs largest, segment.largest_timestamp_or_modified());
        if (largest < oldest) continue;
        MILLRACE_TRY_ASSIGN(const auto young, segment.find_timestamp(oldest, s.local_start));
        if (!young.found || young.found->offset < start) return false;
    }
    return true;
}

Result<uint64_t> bytes_from(Log::State& s, Offset offset) {
    const size_t index = s.segment_index(offset);
    MILLRACE_TRY_ASSIGN(const auto place, s.segments[index]->find(offset));
    uint64_t bytes = place ? s.segments[index]->size_bytes() - place->position : 0;
    for (size_t i = index + 1; i < s.segments.size(); ++i)
        bytes += s.segments[i]->size_bytes();
    return bytes;
}

Result<bool> is_past_retention(Log::State& s, Offset start, int64_t offsets_ahead, WallMs now) {
    MILLRACE_TRY_ASSIGN(const uint64_t all, bytes_from(s, s.local_start));
    MILLRACE_TRY_ASSIGN(const uint64_t kept, bytes_from(s, start));
    if (kept == all) return true;
    if (!s.config->cleanup_delete) return false;
    const double unfetched = static_cast<double>(offsets_ahead) /
                             static_cast<double>(s.log_end - s.local_start) *
                             static_cast<double>(all) * kRecordGrowth;
    const auto limit = static_cast<double>(s.config->retention_bytes);
    if (limit >= 0 && static_cast<double>(kept) + unfetched >= limit) return true;
    return is_expired_below(s, start, now);
}

}  // namespace

Result<bool> remove_from(Log& log, Offset offset, const Removal& removal) {
    const bool sets_aside = removal.sets_aside() && offset < log.log_end_offset();
    if (sets_aside)
        MILLRACE_TRY(truncate_and_set_aside(log, offset, removal.spare_bytes, removal.now,
                                            removal.may_wait));
    MILLRACE_TRY_ASSIGN(const bool is_cut, log.truncate_to(offset, removal.now));
    return sets_aside || is_cut;
}

Result<ErrorCode> remove_below(Log& log, Offset offset, const Removal& removal) {
    Log::State& s = log.state();
    if (!removal.sets_aside() || offset <= s.log_start || offset > s.log_end)
        return log.advance_start(offset);
    const CheckedChange checked(s);
    MILLRACE_TRY(s.alive());
    if (Status moved = set_start_aside(s, offset, removal); !moved.ok())
        return s.fail(std::move(moved));
    return ErrorCode::None;
}

Status remove_all(Log& log, const Removal& removal) {
    if (!removal.sets_aside()) return log.delete_all_records(removal.now);
    Log::State& s = log.state();
    MILLRACE_TRY(s.write_or_drop(removal.now));
    const auto run = [&]() -> Status {
        MILLRACE_TRY(s.roll_to(s.log_end, removal.now));
        // The roll's snapshot is all that will tell of the producers.
        MILLRACE_TRY(s.sync_last_snapshot());
        if (s.sync.needs_journal()) MILLRACE_TRY(s.flush_now());
        MILLRACE_TRY(s.segments.set_aside_below(s, s.log_end, removal.now));
        MILLRACE_TRY(log.delete_all_records(removal.now));
        return s.mark_start(s.log_start);
    };
    Status removed = run();
    return removed.ok() ? removed : s.fail(std::move(removed));
}

Status restart_at(Log& log, Offset offset, const Removal& removal, const Log* producers) {
    const auto earlier =
        producers != nullptr ? producers_below(*producers, offset) : EarlierProducers();
    MILLRACE_TRY(set_all_aside(log, removal));
    MILLRACE_TRY(log.truncate_fully_and_start_at(offset, removal.now));
    return producers != nullptr ? adopt_producers(log, offset, earlier) : Status{};
}

Status restart_at(Log& log, const LogBeginning& beginning, const Removal& removal) {
    MILLRACE_TRY(check_beginning(beginning));
    MILLRACE_TRY(set_all_aside(log, removal));
    return log.begin_at(beginning, removal.now);
}

Status remove_log(LogStore& store, const TopicPartition& partition, RemovalReason reason,
                  Instant due) {
    return reason == RemovalReason::OneWitness ? store.set_aside(partition)
                                               : store.remove(partition, due, {});
}

Status remove_future_log(LogStore& store, const TopicPartition& partition, RemovalReason reason,
                         Instant due) {
    return reason == RemovalReason::OneWitness ? store.set_future_aside(partition)
                                               : store.remove_future(partition, due, {});
}

Status reject_log(LogStore& store, const TopicPartition& partition) {
    const FileHome& home = store.find(partition)->state().home;
    // A repair takes only a directory that has its topic's id.
    Status removed = home.files->remove(join_path(home.directory, kPartitionMetadataFile));
    if (removed.errc() != Errc::NotFound) MILLRACE_TRY(removed);
    MILLRACE_TRY(home.files->sync_directory(home.directory));
    return store.set_aside(partition);
}

Status remove_oldest(Log::State& log, size_t count, RemovalReason reason, bool at_once) {
    if (reason == RemovalReason::Upload) {
        MILLRACE_ASSERT(log.config->tiered, "only a tiered log has records in the store");
    } else {
        MILLRACE_ASSERT(
            reason == RemovalReason::Retention && log.segments[count]->base() <= log.log_start,
            "the log start has passed the segments");
    }
    return log.segments.drop_oldest(log, count, at_once);
}

Result<bool> replace_segments(Log::State& log, const SegmentList::Replacement& by,
                              RemovalReason reason, MoveFunction<Status()> rename) {
    MILLRACE_ASSERT(
        reason == (by.is_cleaned ? RemovalReason::Compaction : RemovalReason::OneWitness),
        "only the cleaner and a repair replace segments");
    return log.segments.replace(log, by, std::move(rename));
}

bool is_start_deliberate(const Log& log) {
    const Log::State& s = log.state();
    // A mark that a load has written for the first segment has no epoch.
    const auto& mark = s.markers.start();
    return mark && mark->log_start == s.log_start && mark->epoch != kNoLeaderEpoch &&
           !s.markers.unconfirmed().skipped.overlaps({s.log_start - 1, s.log_start});
}

bool retention_explains(Log& log, Offset start, Offset leader_end, WallMs now) {
    Log::State& s = log.state();
    const int64_t offsets_ahead = std::max<int64_t>(0, leader_end - std::max(start, s.log_end));
    start = std::min(start, s.log_end);
    if (start <= s.log_start) return true;
    // Only the leader knows the times and sizes of remote segments.
    if (start <= s.local_start) return false;
    const Result<bool> is_past = is_past_retention(s, start, offsets_ahead, now);
    // Bytes that cannot be read explain nothing. The scrubber finds them.
    return is_past.ok() && *is_past;
}

}  // namespace millrace::storage
