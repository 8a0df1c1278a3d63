// src/storage/compactor_swap.cc: the shard's side of a cleaning: planning it, and the swap.
#include <fmt/core.h>

#include <algorithm>

#include "millrace/base/log.h"
#include "millrace/storage/segment_age.h"
#include "storage/compactor.h"
#include "storage/segment_digests.h"
#include "storage/segment_removal.h"
#include "storage/txn_index_check.h"

namespace millrace::storage {
namespace {

const LogChannel kChannel{"cleaner"};

CleanerSegment describe(Segment& segment) {
    CleanerSegment facts;
    facts.base = segment.base();
    facts.size_bytes = segment.size_bytes();
    facts.offset_index_bytes =
        uint64_t{segment.offsets().file().count()} * OffsetIndex::kEntryBytes;
    facts.time_index_bytes = uint64_t{segment.times().file().count()} * TimeIndex::kEntryBytes;
    return facts;
}

}  // namespace

Result<CleaningPlan> plan_cleaning(Log& log, std::optional<Offset> checkpoint, WallMs now,
                                   MissingBytes* missing) {
    Log::State& s = log.state();
    MILLRACE_TRY(s.alive());
    const LookUp look_up(s.home, missing);
    CleanerFacts facts;
    facts.log_start = s.log_start;
    facts.log_end = s.log_end;
    facts.last_stable = std::min(s.stable_offset(), s.held_from);
    facts.recovery_point = s.sync.recovery_point();
    for (const auto& segment : s.segments) facts.segments.push_back(describe(*segment));
    FirstDirty dirty = first_dirty_offset(s.log_start, s.log_end, checkpoint);
    // No cleaner leaves a checkpoint inside the active segment: that is the line of an earlier log.
    s.markers.on_checkpoint_used(dirty.offset <= s.active().base() ? dirty.offset : Offset(0));
    // Too high a checkpoint would let a tombstone go before the values that it deletes.
    if (const Offset confirmed = std::max(s.markers.cleaned_to(), s.log_start); s.heals && dirty.offset > confirmed) {
        dirty = {confirmed, s.markers.claimed_clean() <= confirmed};  // a claim must outlast a restart
    }
    // Timestamps may cost a read each: only where a lag is asked for.
    const bool largest = s.config->min_compaction_lag_ms > 0;
    const bool first = s.config->max_compaction_lag_ms < LogConfig::kForever;
    const size_t begin = segment_of(facts.segments, dirty.offset);
    for (size_t i = begin; (largest || first) && i + 1 < s.segments.size(); ++i) {
        Segment& segment = *s.segments[i];
        CleanerSegment& known = facts.segments[i];
        if (largest) {
            MILLRACE_TRY_ASSIGN(known.largest_timestamp, s.settle_look_up(segment.largest_timestamp_or_modified(), missing));
        }
        if (first && segment.size_bytes() > 0) {
            MILLRACE_TRY_ASSIGN(known.first_batch_timestamp, s.settle_look_up(segment.first_batch_timestamp(), missing));
        }
    }
    // A new leader reads message ids from these segments. Followers spare them too, for they may lead next.
    for (size_t i = begin; s.config->dedup_window_ms > 0 && i + 1 < s.segments.size(); ++i) {
        MILLRACE_TRY_ASSIGN(const WallMs appended, last_append_time(*s.home.files, s.segments[i]->log_path(), now));
        if (now.value - appended.value > s.config->dedup_window_ms) continue;
        facts.last_stable = std::min(facts.last_stable, s.segments[i]->base());
        break;
    }
    CleaningPlan plan = decide_cleaning(facts, dirty, *s.config, now);
    if (!plan.worth_it(*s.config)) return plan;
    const LookUp waits(s.home, nullptr);
    const Status checked = s.settle_look_up(check_txn_indexes(s, 0, s.segments.size() - 1, false), nullptr);
    if (checked.errc() == Errc::Busy) plan.dirty_bytes = 0;  // until a later round
    if (checked.errc() != Errc::Busy) MILLRACE_TRY(checked);
    return plan;
}

std::optional<Offset> take_lowest_truncation(Log& log) {
    return std::exchange(log.state().lowest_truncation, std::nullopt);
}

Result<std::unique_ptr<LogCompaction>> LogCompaction::create(env::FileSystem& files, Log& log,
                                                             const CleaningPlan& plan,
                                                             const CleanerMemory& memory,
                                                             WallMs now, MissingBytes* missing) {
    Log::State& s = log.state();
    const LookUp look_up(s.home, missing);
    MILLRACE_ASSERT(plan.dirty_bytes > 0, "a cleaning has something to clean");
    auto inner = std::make_unique<Inner>(files, s, plan, memory, now);
    for (const auto& segment : s.segments) {
        if (segment->base() < plan.first_uncleanable) inner->sources.push_back(describe(*segment));
        if (s.heals && !segment->txns().is_checked()) return Status(Errc::Busy, "a transaction index is not checked");
        if (segment->txns().count() > 0) {
            inner->txn_files.push_back({segment->base(), segment->txns().count(),
                                        segment->txns().is_checked() ? std::optional(segment->txns().crc()) : std::nullopt});
        }
    }
    MILLRACE_ASSERT(inner->sources.size() < s.segments.size(), "the active segment is left alone");
    inner->first_dirty_source = segment_of(inner->sources, plan.first_dirty);
    Segment& dirty = *s.segments[inner->first_dirty_source];
    MILLRACE_TRY_ASSIGN(const auto place, s.settle_look_up(dirty.find(plan.first_dirty), missing));
    inner->first_dirty_position = place ? place->position : dirty.size_bytes();
    inner->gaps_below = s.markers.gaps_below_for(plan.first_uncleanable, s.sync.recovery_point());
    inner->claimed_clean = s.markers.claimed_clean();
    inner->sealed = sealed_segments(s);
    inner->refresh_last_records(s);
    return std::unique_ptr<LogCompaction>(new LogCompaction(std::move(inner)));
}

void LogCompaction::Inner::refresh_last_records(const Log::State& log) {
    last_records.clear();
    if (!log.producers) return;
    for (const auto& [id, entry] : log.producers->producers()) {
        last_records[id] = {entry.last_offset(), entry.epoch};
    }
}

std::optional<size_t> LogCompaction::Inner::find_group(const Log::State& log) const {
    const SegmentGroup& wanted = groups[group];
    const size_t count = wanted.last - wanted.first;
    const size_t at = log.segment_index(sources[wanted.first].base);
    if (at + count >= log.segments.size()) return std::nullopt;  // never the active one
    for (size_t i = 0; i < count; ++i) {
        const Segment& segment = *log.segments[at + i];
        const CleanerSegment& source_segment = sources[wanted.first + i];
        if (segment.base() != source_segment.base ||
            segment.size_bytes() != source_segment.size_bytes) {
            return std::nullopt;
        }
    }
    return at;
}

bool LogCompaction::Inner::overtaken() const {
    const Log::State* log = *token;
    if (log == nullptr || log->failed || log->sync.generation() != generation) return true;
    if (!log->config->cleanup_compact || log->known_damage().needs_repair()) return true;
    // While keys are collected all sources are needed; retention takes them from the front.
    if (groups.empty()) return !sources.empty() && log->segments.front()->base() > sources.front().base;
    return group < groups.size() && !find_group(*log);
}

Status LogCompaction::Inner::swap() {
    MILLRACE_ASSERT(phase == Phase::AwaitSwap, "a group waits to be swapped in");
    if (overtaken()) return {Errc::Cancelled, "the log changed during cleaning"};
    Log::State& log = **token;
    const CheckedChange checked(log);
    if (!uncleaned.empty()) {
        const Status doubted = doubt_uncleaned(log, uncleaned);
        return doubted.ok() ? Status(Errc::Cancelled, "a segment is an older copy") : log.fail(doubted);
    }
    if (gaps_below) {
        const Status taken = log.markers.take_prepared_gaps(log.home, *gaps_below);
        if (!taken.ok()) return log.fail(taken);
    }
    const Status swapped = swap_files(log, *find_group(log));
    if (!swapped.ok()) return log.fail(swapped);
    cleaned.reset();
    directory_dirty = true;
    ++group;
    refresh_last_records(log);
    phase = group == groups.size() ? Phase::Done : Phase::Clean;
    if (!gaps_below) log.markers.on_cleaned_unlisted(false);
    if (phase == Phase::Done) log.markers.on_cleaned(end_offset);
    const Status stored = store_digests(log);
    return stored.ok() ? stored : log.fail(stored);
}

Status LogCompaction::Inner::swap_files(Log::State& log, size_t at) {
    const SegmentGroup& run = groups[group];
    const size_t count = run.last - run.first;
    const Offset base = cleaned->base();
    const auto path = [&](SegmentFile file, FileStage stage) {
        return join_path(log.home.directory, segment_file_name(base, file, stage));
    };
    // From the moment that all are .swap a crash completes the swap; before, it undoes it. The log
    // goes first when the suffix falls: a start that finds it live has nothing to decide any more.
    const auto rename_all = [&](FileStage from, FileStage to) -> Status {
        for (const SegmentFile file : kSegmentFiles) {
            if (file == SegmentFile::TxnIndex && !cleaned->txns().exists()) continue;
            MILLRACE_TRY(log.home.files->rename(path(file, from), path(file, to)));
        }
        return {};
    };
    std::vector<std::string> old_paths;
    std::vector<Offset> old_bases;
    const auto rename = [&]() -> Status {
        MILLRACE_TRY(rename_all(FileStage::Cleaned, FileStage::Swap));
        for (size_t i = at; i < at + count; ++i) {
            old_bases.push_back(log.segments[i]->base());
            MILLRACE_TRY_ASSIGN(std::vector<std::string> renamed, log.segments[i]->rename_deleted());
            old_paths.insert(old_paths.end(), renamed.begin(), renamed.end());
        }
        return rename_all(FileStage::Swap, FileStage::Live);
    };
    MILLRACE_TRY_ASSIGN(const bool good, replace_segments(log, {at, count, cleaned->size_bytes(), true, now},
                                                          RemovalReason::Compaction, rename));
    if (!good) return {Errc::Corrupt, log.segments[at]->log_path() + ": the new indexes cannot be read"};
    log.segments[at]->txns().vouch(cleaned->txns().crc());
    // Snapshots live as long as the segment that starts with them.
    MILLRACE_TRY(log.remove_snapshots_if([&](Offset snapshot) {
        return snapshot != base &&
               std::find(old_bases.begin(), old_bases.end(), snapshot) != old_bases.end();
    }));
    log_debug(kChannel, "{}: merged {} segments from offset {} into one of {} bytes",
              log.partition.to_string(), count, base.value, cleaned->size_bytes());
    return log.remove_later(std::move(old_paths));
}

}  // namespace millrace::storage
