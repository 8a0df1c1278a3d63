// src/storage/segment_list.cc: each change of a log's segments, with its duties.
#include "storage/segment_list.h"

#include "millrace/storage/set_aside.h"
#include "storage/journal_writer.h"
#include "storage/log_state.h"

namespace millrace::storage {
namespace {

/// Both keep a replay from writing to bytes that are about to change, and may wait for the device.
Status leave_journal_before_cut(Log::State& log, Offset from) {
    if (from >= log.sync.journaled_end()) return {};
    MILLRACE_TRY(log.journal->release(log, kOffsetMax));
    log.sync.on_journal_left();
    return {};
}

Status leave_journal_before_replacing(Log::State& log, Offset bases_below) {
    if (log.sync.journaled_end() == Offset(0)) return {};
    return log.journal->release(log, bases_below);
}

Status move_aside(Log::State& log, const Segment& segment, WallMs now) {
    if (segment.size_bytes() == 0) return {};
    return log.home.files->rename(segment.log_path(), returnable_path(log, segment.base(), now));
}

Status sync_moved_aside(Log::State& log) {
    const std::string& folder = log.home.directory;
    return log.home.files->sync_directory(folder.substr(0, folder.rfind('/')));
}

}  // namespace

void SegmentList::adopt(Entry segment) {
    MILLRACE_ASSERT(empty() || back()->base() < segment->base(), "segment bases rise");
    segments_.push_back(std::move(segment));
}

Status SegmentList::add(Log::State& log, Offset base, WallMs now, bool folder_new) {
    MILLRACE_ASSERT(empty() || back()->base() < base, "segment bases rise");
    auto segment = std::make_unique<Segment>(log.home, base, now, log.draw_jitter());
    MILLRACE_TRY(segment->create(*log.config, folder_new));
    segments_.push_back(std::move(segment));
    log.sync.on_name_changed();
    // A copy was marked while it was empty, before its first message showed an old format.
    if (size() == 2 && (!log.markers.start() || log.lacks_epoch_at(log.log_start)))
        MILLRACE_TRY(log.mark_start(log.log_start));
    return log.mark_tier(log.first_base());
}

Status SegmentList::insert(Log::State& log, size_t index, Offset base, WallMs now) {
    auto segment = std::make_unique<Segment>(log.home, base, now, 0);
    LogConfig config = *log.config;
    config.preallocate = false;
    MILLRACE_TRY(segment->create(config));
    MILLRACE_TRY(segment->seal(config));
    log.sync.on_name_changed();
    segment->synced = index == 0 || segments_[index - 1]->synced;
    segments_.insert(begin() + static_cast<std::ptrdiff_t>(index), std::move(segment));
    return {};
}

Status SegmentList::drop_oldest(Log::State& log, size_t count, bool at_once) {
    return drop(log, 0, count, at_once);
}

Status SegmentList::set_aside_below(Log::State& log, Offset offset, WallMs now) {
    const size_t count = offset > log.log_end ? size() : log.segment_index(offset);
    for (size_t i = 0; i < count; ++i)
        MILLRACE_TRY(move_aside(log, *segments_[i], now));
    return count == 0 ? Status{} : sync_moved_aside(log);
}

Status SegmentList::prepare_cut(Log::State& log, Offset end) {
    MILLRACE_TRY(leave_journal_before_cut(log, end));
    // First, or a crash would leave a log that ends below its recovery point.
    MILLRACE_TRY(LogMarkers::lower_point(log.home, log.sync, end, log.sync.recovery_point()));
    MILLRACE_TRY(log.markers.lower_gaps(log.home, end));
    if (const auto& mark = log.markers.start(); mark && end < mark->log_start)
        MILLRACE_TRY(log.markers.set_start(log.home, log.sync, std::nullopt));
    forget_positions();
    return {};
}

Result<Offset> SegmentList::cut_at(Log::State& log, Offset offset, WallMs now) {
    const size_t index = log.segment_index(offset);
    MILLRACE_TRY_ASSIGN(const auto cut, segments_[index]->find(offset));
    const Offset end = cut ? std::min(offset, cut->base_offset) : offset;
    MILLRACE_TRY(prepare_cut(log, end));
    log.note_truncation(end);
    MILLRACE_TRY(drop(log, index + 1, size() - index - 1));
    MILLRACE_TRY(back()->truncate(offset, now).status());
    back()->synced = false;
    log.sync.on_cut(end);
    return end;
}

Status SegmentList::cut_all(Log::State& log, Offset base, WallMs now) {
    MILLRACE_TRY(prepare_cut(log, Offset(0)));
    log.note_truncation(base);
    // A tiered log loses its first segment last. After a crash, all below that segment counts as
    // uploaded.
    if (log.config->tiered) MILLRACE_TRY(drop(log, 1, size() - 1));
    MILLRACE_TRY(drop(log, 0, size()));
    // First, or after a crash the old epochs would claim remote records up to the new segment.
    if (log.config->tiered) MILLRACE_TRY(log.forget_remote_epochs());
    MILLRACE_TRY(add(log, base, now));
    log.sync.on_emptied(base);
    log.markers.on_emptied();
    return {};
}

Status SegmentList::set_aside_from(Log::State& log, Offset offset, WallMs now) {
    MILLRACE_TRY(prepare_cut(log, offset));
    for (auto at = segments_.rbegin(); at != segments_.rend() && (*at)->base() >= offset; ++at)
        MILLRACE_TRY(move_aside(log, **at, now));
    if (const size_t index = log.segment_index(offset); segments_[index]->base() == offset) {
        segments_[index]->close_files();
        MILLRACE_TRY(insert(log, index, offset, now));
        erase(index + 1, 1);
    }
    return sync_moved_aside(log);
}

Status SegmentList::cut_torn(Log::State& log, size_t index, uint64_t valid_bytes) {
    MILLRACE_TRY(segments_[index]->truncate_bytes(valid_bytes));
    MILLRACE_TRY(drop(log, index + 1, size() - index - 1));
    return log.home.files->sync_directory(log.home.directory);
}

Result<bool> SegmentList::replace(Log::State& log, const Replacement& by,
                                  MoveFunction<Status()> rename) {
    const Offset last_base = segments_[by.first + by.count - 1]->base();
    MILLRACE_TRY(leave_journal_before_replacing(log, last_base + 1));
    MILLRACE_TRY(rename());
    Entry& segment = segments_[by.first];
    const bool synced = by.is_cleaned || segment->synced;
    segment = std::make_unique<Segment>(log.home, segment->base(), by.now, 0);
    segment->adopt(by.size_bytes);
    segment->synced = synced;
    erase(by.first + 1, by.count - 1);
    ++swaps_;
    return segments_[by.first]->check_indexes();
}

Status SegmentList::lower_first_base(Log::State& log, Offset base, WallMs now) {
    MILLRACE_ASSERT(size() > 1 && front()->size_bytes() == 0, "no batch is dropped");
    MILLRACE_TRY(leave_journal_before_replacing(log, back()->base()));
    MILLRACE_TRY(insert(log, 0, base, now));
    return drop(log, 1, 1, true);
}

Status SegmentList::drop(Log::State& log, size_t from, size_t count, bool at_once) {
    if (from == 0) {
        MILLRACE_TRY(
            log.mark_tier(count < size() ? std::optional(segments_[count]->base()) : std::nullopt));
    }
    // From the outer end inwards, so that a crash half-way leaves no hole in the middle.
    std::vector<std::string> paths;
    for (size_t n = 0; n < count; ++n) {
        Segment& segment = *segments_[from == 0 ? n : from + count - 1 - n];
        MILLRACE_TRY_ASSIGN(const std::vector<std::string> renamed, segment.rename_deleted());
        paths.insert(paths.end(), renamed.begin(), renamed.end());
    }
    erase(from, count);
    return log.remove_later(std::move(paths), at_once);
}

void SegmentList::erase(size_t from, size_t count) {
    const auto first = begin() + static_cast<std::ptrdiff_t>(from);
    segments_.erase(first, first + static_cast<std::ptrdiff_t>(count));
    forget_positions();
}

}  // namespace millrace::storage
