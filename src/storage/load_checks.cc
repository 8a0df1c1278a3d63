// src/storage/load_checks.cc: gaps, lost ends, and damage that no crash explains.
#include "storage/load_checks.h"

#include <algorithm>

#include "millrace/base/internal_topics.h"
#include "millrace/base/log.h"
#include "storage/checked_batches.h"
#include "storage/read_errors.h"
#include "storage/segment_digests.h"
#include "storage/txn_index_check.h"

namespace millrace::storage {
namespace {
constexpr LogChannel kLoadLog{"storage"};
constexpr size_t kForgottenHolesMax = 10'000;  // in one segment
}  // namespace

Result<bool> next_readable(BatchScanner& scanner) {
    Result<bool> more = scanner.next();
    return is_unreadable(more.status()) ? false : more;
}

Result<std::optional<EpochEntry>> first_epoch(Segment& segment) {
    MILLRACE_TRY_ASSIGN(const auto file, segment.log_file());
    BatchScanner scanner(*file, 0, segment.size_bytes(), record::kBatchHeaderBytes);
    MILLRACE_TRY_ASSIGN(const bool found, next_readable(scanner));
    if (!found) return std::optional<EpochEntry>{};
    const record::BatchView header = scanner.header();
    return std::optional(EpochEntry{header.leader_epoch(), header.base_offset()});
}

Status LoadChecks::begin(Log::State& log, Offset durable_below,
                         const std::optional<GapsBelow>& gaps,
                         const std::optional<SegmentDigests>& digests, bool epochs_were_lost) {
    log_ = &log;
    gaps_ = gaps;
    if (!input_.heals) return {};
    log.heals = true;
    stored_epochs_ = log.epochs;
    epochs_were_lost_ = epochs_were_lost;
    digests_ = digests;
    skipped_ = {};
    recovery_point_ = std::max(log.sync.recovery_point(), durable_below);
    // With flush.messages=1 a replica acknowledges only what it has synced.
    if (log.config->flush_messages == 1 && !log.sync.is_point_lowered()) {
        recovery_point_ = std::max(recovery_point_, input_.high_watermark);
    }
    bounds_ = {input_.clean ? kOffsetMax : recovery_point_,
               std::max(input_.high_watermark, Offset(0)), input_.leader_epoch};
    bounds_.is_only_copy = !input_.replicated;
    for (const auto& segment : log.segments)
        segment->unchecked = {0, segment->size_bytes()};
    MILLRACE_TRY_ASSIGN(const bool is_whole,
                        log.markers.load_damage(log.home, digests && digests->is_damaged));
    // An earlier attempt may have replaced the file.
    damage_is_whole_ = damage_is_whole_ && is_whole;
    const std::vector<OffsetRange>& doubted = log.known_damage().doubted.all();
    if (!mixed_end_) mixed_end_ = doubted.empty() ? kNoOffset : doubted.back().end;
    log.markers.assume_mixed(*mixed_end_);
    return check_start(epochs_were_lost);
}

Result<LoadChecks::CheckpointedStart> LoadChecks::log_start(bool epochs_rebuilt) const {
    const Offset claimed = input_.log_start;
    const auto first = epochs_rebuilt ? std::nullopt : stored_epochs_.earliest();
    if (!input_.heals || claimed <= Offset(0) || (first && first->start_offset == claimed))
        return CheckpointedStart{claimed};
    CheckpointedStart start{epochs_rebuilt ? Offset(0) : confirmed_by_epochs(claimed)};
    MILLRACE_TRY_ASSIGN(const auto epoch, epoch_of_first_batch());
    if (epoch == kNoLeaderEpoch) {
        // Messages of old formats have no epoch, so a later first epoch does not say that they
        // are deleted. Apache Kafka keeps their log start in the checkpoint only.
        const auto& mark = log_->markers.start();
        const bool is_contradicted =
            (mark && mark->is_exclusive) || (first && first->start_offset < claimed);
        start = {Offset(0), is_contradicted ? kNoOffset : claimed};
    } else if (!first && std::ranges::all_of(log_->segments, [](const auto& segment) {
                   return segment->size_bytes() == 0;
               })) {
        start.confirmed = claimed;  // there is no record to delete
    }
    // The other replicas may have records after this log's end, which it must not skip.
    if (input_.replicated && !first) start.confirmed = std::min(start.confirmed, log_->log_end);
    return start;
}

Status LoadChecks::note_unconfirmed(Offset start) {
    Log::State& s = *log_;
    UnconfirmedOffsets next = s.markers.unconfirmed();
    const bool is_put_back = next.skipped.overlaps({s.segments.front()->base(), s.log_start});
    // An operator may have put a lost segment back.
    for (size_t i = 0; i < s.segments.size(); ++i) {
        const OffsetRange offsets{s.segments[i]->base(), s.end_of_segment(i)};
        if (offsets.begin >= s.log_start && next.skipped.contains(offsets) &&
            s.segments[i]->size_bytes() > record::kBatchHeaderBytes)
            next.skipped.remove(offsets);
    }
    for (const OffsetRange& range : skipped_.all())
        next.skip(range);
    // A lost report stands for all offsets, and an empty log has only those that it has skipped.
    if (s.log_start >= s.log_end && next.served.next(kOffsetMax - 1))
        next.skip({Offset(0), s.log_start});
    next.served.remove({s.log_end, kOffsetMax});
    const bool takes_start = start > s.log_start && !input_.replicated;
    if (start > s.log_start) {
        log_warn(kLoadLog, "{}: only the checkpoint has the log start offset {}; {}",
                 input_.directory, start.value,
                 takes_start ? "segments before it are set aside" : "the leader decides");
        if (takes_start) next.skip({s.log_start, start});
        if (!takes_start) next.start = start;
        if (!takes_start && input_.clean) MILLRACE_TRY(lose_end());
    }
    MILLRACE_TRY(s.store_unconfirmed(std::move(next)));
    if (takes_start) s.log_start = start;
    if (!takes_start && !is_put_back) return {};
    return s.segments.set_aside_below(s, s.log_start, input_.now);
}

Offset LoadChecks::confirmed_by_epochs(Offset start) const {
    if (const auto first = stored_epochs_.earliest()) return std::min(start, first->start_offset);
    // A start removes the last entry of a log whose records are all deleted.
    return !epochs_were_lost_ && start >= log_->log_end ? start : Offset(0);
}

/// Nothing if the log has no batch, or if the first one cannot be read.
Result<std::optional<LeaderEpoch>> LoadChecks::epoch_of_first_batch() const {
    for (const auto& segment : log_->segments) {
        if (segment->size_bytes() == 0) continue;
        MILLRACE_TRY_ASSIGN(const auto first, first_epoch(*segment));
        return first ? std::optional(first->epoch) : std::nullopt;
    }
    return std::optional<LeaderEpoch>();
}

/// Records are deleted only on the word of two files. Any one of the three may be damaged or old.
Offset LoadChecks::marked_start() const {
    const auto& mark = log_->markers.start();
    if (!input_.heals || !mark) return Offset(0);
    // No other release leaves an exclusive mark behind, and an older copy of one is lower.
    if (mark->log_start <= log_->log_end &&
        (mark->is_exclusive || log_->epochs.epoch_at(mark->log_start - 1) == mark->epoch))
        return mark->log_start;
    return std::max(std::min(mark->log_start, input_.log_start),
                    confirmed_by_epochs(mark->log_start));
}

Status LoadChecks::check_lone_start(bool epochs_began_later, bool epochs_rebuilt) {
    Log::State& s = *log_;
    if (!input_.heals) return {};
    const auto& mark = s.markers.start();
    const bool is_marked = mark && mark->log_start == s.log_start;
    if (!is_marked || (!mark->is_exclusive && s.lacks_epoch_at(s.log_start)))
        MILLRACE_TRY(s.mark_start(s.log_start));
    if (s.markers.unconfirmed().start != kNoOffset) return {};
    if ((!input_.replicated || !input_.clean) && input_.log_start > s.log_start) {
        log_error(kLoadLog,
                  "{}: no other file confirms the log start offset {} of the checkpoint. If the "
                  "records before it were deleted, delete them again with `millrace topic trim`",
                  input_.directory, input_.log_start.value);
    }
    const auto first = epochs_rebuilt ? std::nullopt : stored_epochs_.earliest();
    const bool is_outvoted = is_marked && first && first->start_offset == s.log_start;
    Offset later = is_outvoted ? s.log_start : input_.log_start;
    if (epochs_began_later && first && !is_marked) later = std::max(later, first->start_offset);
    // After a crash of all replicas the longest log leads, whatever its start. A follower's report
    // ends as soon as it has the leader's later log start.
    if (input_.replicated && input_.clean) later = s.log_start;
    UnconfirmedOffsets next = s.markers.unconfirmed();
    next.served.add({s.log_start, std::min(later, s.log_end)});
    MILLRACE_TRY(s.store_unconfirmed(std::move(next)));
    // After a crash the replica is not eligible anyway, and the files may differ without damage.
    if (!input_.replicated || !input_.clean) return {};
    if (input_.log_start <= s.log_start && (!epochs_began_later || is_marked)) return {};
    log_error(kLoadLog, "{}: one file has a later log start offset than {}; the leader decides",
              input_.directory, s.log_start.value);
    return lose_end();
}

Status LoadChecks::keep_start_snapshot(Offset above) {
    if (!input_.heals) return {};
    const auto& mark = log_->markers.start();
    const Offset start = std::max(input_.log_start, mark ? mark->log_start : Offset(0));
    const auto after = std::ranges::upper_bound(log_->snapshots, start);
    const Offset at = after == log_->snapshots.begin() ? kNoOffset : *std::prev(after);
    // A recovery may have replaced the file that is kept already.
    if (at <= std::max(above, start_snapshot_at_)) return {};
    MILLRACE_TRY_ASSIGN(auto bytes, log_->read_snapshot(at));
    start_snapshot_ = std::move(bytes).value_or("");
    start_snapshot_at_ = at;
    is_start_snapshot_complete_ = log_->markers.producers_lost_from() >= at;
    return {};
}

Status LoadChecks::check_earlier_producers() {
    Log::State& s = *log_;
    if (!input_.heals) return {};
    const Offset first = s.segments.front()->base();
    // The later snapshots may have been written after its loss.
    if (first > Offset(0) && !std::ranges::binary_search(s.snapshots, first))
        s.producers_gap.on_lost(Offset(0));
    MILLRACE_TRY(s.end_deleted_transactions());
    MILLRACE_TRY(s.unmark_restored_producers());
    // Records below the log start were committed, so no truncation has outdated that snapshot.
    if (start_snapshot_at_ < first || start_snapshot_at_ > s.log_start) return {};
    return s.adopt_producers(start_snapshot_at_, ByteView(start_snapshot_),
                             is_start_snapshot_complete_);
}

/// The replica then leaves the ISR, and another one leads if it can.
Status LoadChecks::lose_end() {
    LogDamage damage = log_->known_damage();
    damage.lost_end = true;
    return log_->store_damage(std::move(damage));
}

/// Of the first segment that the digests list. Nothing unless they list the present first one too.
std::optional<Offset> LoadChecks::listed_first_base() const {
    if (!digests_ || digests_->find(log_->segments.front()->base()) == nullptr) return std::nullopt;
    return digests_->segments.front().base;
}

/// Where the local segments of a tiered log began. Nothing if no file says so.
std::optional<Offset> LoadChecks::uploaded_end() const {
    // Also if tiering was switched off while the broker was down.
    if (const auto& mark = log_->markers.tier()) return mark->first_segment;
    if (!log_->config->tiered) return Offset(0);
    // Old digests name segments that were uploaded, which local retention then removes again.
    return listed_first_base();
}

/// The leader epochs and the start mark give up a segment's offsets before retention deletes it.
Status LoadChecks::check_start(bool epochs_were_lost) {
    const auto first = stored_epochs_.earliest();
    const bool tiered = log_->config->tiered;
    // Epochs that were read from the batches cannot tell of a lost segment, but the mark can. The
    // same holds for messages of old formats, which have none.
    const auto& mark = log_->markers.start();
    bool lacks_epochs = epochs_were_lost && !tiered && mark;
    if (!lacks_epochs && !tiered && mark && mark->is_exclusive &&
        mark->log_start < log_->segments.front()->base()) {
        MILLRACE_TRY_ASSIGN(const auto epoch, epoch_of_first_batch());
        lacks_epochs = epoch == kNoLeaderEpoch;
    }
    // If no file confirms the first segment, the other replicas may have earlier ones.
    const bool is_unknown = epochs_were_lost && !tiered && !mark && input_.replicated && first &&
                            listed_first_base() != log_->segments.front()->base();
    lacks_epochs = lacks_epochs || is_unknown;
    const std::optional<Offset> uploaded = uploaded_end();
    if (!uploaded || (!first && !lacks_epochs)) return {};
    Offset began = lacks_epochs ? Offset(0) : first->start_offset;
    // The epochs of a copy of a compacted log begin with its first batch, after a gap.
    if (!log_->config->cleanup_delete) began = std::min(began, listed_first_base().value_or(began));
    const Offset marked = mark ? mark->log_start : Offset(0);
    const Offset needed = std::max({input_.log_start, *uploaded, marked});
    // Before its first upload, a tiered log has no second copy of its epochs.
    if (epochs_were_lost && tiered) began = std::min(began, needed);
    const OffsetRange lost{std::max(began, needed), log_->segments.front()->base()};
    if (lost.empty()) return {};
    // The only replica cannot replay them without their snapshot, so it reads them from the store.
    if (!input_.replicated && tiered && began < lost.begin &&
        !std::ranges::binary_search(log_->snapshots, lost.begin))
        return {};
    MILLRACE_TRY(note_missing(lost, !tiered));
    // As the leader it would give clients a log start that may be too low.
    if (is_unknown && input_.clean) MILLRACE_TRY(lose_end());
    // Operators remove the oldest segments to free space. The only replica then starts after them.
    if (!input_.replicated && !tiered) return {};
    MILLRACE_TRY(log_->segments.insert(*log_, 0, lost.begin, input_.now));
    log_->log_start = log_->log_end = lost.begin;
    return {};
}

Status LoadChecks::note_missing(OffsetRange range, bool presumed) {
    LogDamage damage = log_->known_damage();
    if (damage.missing.contains(range)) return {};
    // Only another replica or the store can tell a presumed loss from a gap of compaction.
    const bool is_skipped = presumed && !input_.replicated && !log_->config->tiered;
    if (is_skipped && log_->markers.unconfirmed().accepted.contains(range)) return {};
    log_error(kLoadLog, "{}: no segment has the offsets {}-{}", input_.directory, range.begin.value,
              range.end.value - 1);
    if (is_skipped) {
        skipped_.add(range);
        return {};
    }
    damage.missing.add(range);
    if (presumed) damage.presumed.add(range);
    return log_->store_damage(std::move(damage));
}

Status LoadChecks::mend(size_t index, std::string_view reason) {
    Segment& segment = *log_->segments[index];
    if (!input_.heals || mended_.contains(segment.base())) return {};
    const Result<Offset> end = segment.read_next_offset();
    mended_[segment.base()] = {segment.base(), static_cast<int64_t>(segment.size_bytes()),
                               end.ok() ? *end : kNoOffset};
    log_error(kLoadLog, "{} is damaged: {}", segment.log_path(), reason);
    if (log_->epochs.entries() !=
        stored_epochs_.entries()) {  // a recovery has believed the batches
        log_->epochs = stored_epochs_;
        MILLRACE_TRY(log_->write_epochs());
    }
    Status status = rewrite_at_load(*log_, index, bounds_, input_.now);
    if (status.errc() == Errc::NoSpace)
        return {Errc::Corrupt, std::string(reason) + "; " + status.message()};
    again_ = status.ok();
    return again_ ? Status(Errc::Cancelled, "a segment was rewritten") : status;
}

Status LoadChecks::replace(Log::State& log, const SegmentFileName& file, std::string_view reason) {
    if (file.file == SegmentFile::Log)
        return log_ == &log ? mend(log.segment_index(file.base), reason) : Status{};
    const std::string path = join_path(input_.directory, segment_file_name(file.base, file.file));
    if (!removed_.insert(path).second) return {};
    log_error(kLoadLog, "{}; the index is built again", reason);
    MILLRACE_TRY(log.home.files->remove(path));
    again_ = true;
    return {Errc::Cancelled, "an index was removed"};
}

Status LoadChecks::mend_unless_torn(size_t index, const SegmentRecovery::Outcome& found) {
    if (!input_.heals || found.reason.empty() || (found.unknown_format && !input_.replicated))
        return {};
    if (found.affected < bounds_.durable_below && found.next_offset < bounds_.durable_below)
        return mend(index, found.reason);
    Segment& segment = *log_->segments[index];
    CheckedBatches::Options options;
    options.from = found.valid_bytes;
    options.size = segment.size_bytes();
    options.offsets = {found.next_offset, kOffsetMax};
    options.stored_end = bounds_.stored_end;
    MILLRACE_TRY_ASSIGN(const auto file, segment.log_file());
    CheckedBatches walk(*file, options);
    MILLRACE_TRY(walk.next().status());
    if (walk.problem() != nullptr && found.affected >= bounds_.durable_below) {
        MILLRACE_TRY_ASSIGN(const bool is_damage, walk.skip_damage(true, bounds_.recovered));
        if (!is_damage) return {};
    }
    return mend(index, found.reason);
}

Status LoadChecks::keep_evidence(const Segment& segment) {
    // A second recovery would find only what the first one has indexed.
    if (!input_.heals || segment.size_bytes() == 0 || bounds_.recovered_base == segment.base())
        return {};
    bounds_.recovered_base = segment.base();
    MILLRACE_TRY_ASSIGN(bounds_.recovered,
                        read_batch_evidence(*log_->home.files, input_.directory, segment.base(),
                                            log_->config->max_message_bytes));
    return {};
}

void LoadChecks::expect_epochs(size_t index, SegmentRecovery::Options& options) const {
    if (!input_.heals || mended_.contains(log_->segments[index]->base())) return;
    options.is_wrong_epoch = [this](const record::BatchView& header) {
        const LeaderEpoch epoch = header.leader_epoch();
        if (epoch > deleted_epoch_max(stored_epochs_, header, bounds_.epoch_max).value_or(epoch))
            return true;
        return contradicts(stored_epochs_, header) &&
               (header.base_offset() < bounds_.durable_below || epoch > bounds_.epoch_max ||
                epoch.value < 0);
    };
}

Status LoadChecks::check_sealed(size_t index) {
    if (!input_.heals || index + 1 == log_->segments.size()) return {};
    const Result<Offset> end = log_->segments[index]->read_next_offset();
    if (end.status().errc() == Errc::Corrupt && !is_unreadable(end.status()))
        return mend(index, end.status().message());
    MILLRACE_TRY(end.status());
    return check_gap(index, *end);
}

bool LoadChecks::may_be_cleaned(Offset end) const {
    if (gaps_) return end < gaps_->offset;
    return input_.cleaned_to ? end < *input_.cleaned_to : log_->config->cleanup_compact;
}

Status LoadChecks::check_gap(size_t index, Offset end) {
    Log::State& s = *log_;
    if (!input_.heals || index + 1 == s.segments.size()) return {};
    const OffsetRange gap{end, s.end_of_segment(index)};
    if (gap.begin > gap.end)
        return mend(index, "its last batch ends after the next segment begins");
    // Above the recovery point a gap is cut off as a torn write, unless it may be the cleaner's.
    const bool is_torn = end >= bounds_.durable_below && !may_be_cleaned(end);
    if (gap.empty() || is_torn || s.known_damage().missing.contains(gap)) return {};
    const bool is_certain = gaps_ && end >= gaps_->offset;
    const CleanedSegment before{s.segments[index]->base(), s.segments[index]->size_bytes(),
                                gap.end};
    const bool is_cleaners =
        gaps_ ? gaps_->explains(before, end) : input_.cleaned_to || s.config->cleanup_compact;
    const bool is_listed = gaps_ && !gaps_->segments.empty();
    if (is_cleaners && (is_listed || !digests_ || digests_->had_gap_after(before))) return {};
    // The last batch may only have a wrong offset.
    if (const Status status = s.check_batches(index, end, UINT64_MAX); !status.ok()) {
        MILLRACE_TRY(status.errc() == Errc::Corrupt ? mend(index, status.message()) : status);
    }
    return note_missing(gap, !is_certain);
}

/// They alone say where the log ends, and in which epoch.
Status LoadChecks::check_last_batches() {
    size_t index = log_->segments.size() - 1;
    while (index > 0 && log_->segments[index]->size_bytes() == 0)
        --index;
    Segment& segment = *log_->segments[index];
    const bool is_active = index + 1 == log_->segments.size();
    if (segment.size_bytes() == 0 || (!is_active && log_->known_damage().impairs())) return {};
    MILLRACE_TRY_ASSIGN(OffsetIndexEntry entry, segment.offsets().last());
    CheckedBatches::Options options;
    // No other replica may have an uncommitted batch. Found later, it would stay missing.
    options.checksums = is_active && (log_->log_end != input_.recovery_point ||
                                      input_.high_watermark < log_->log_end);
    options.offsets = {segment.base(), options.checksums ? kOffsetMax : log_->log_end};
    if (options.checksums && entry.position > 0) {
        MILLRACE_TRY_ASSIGN(entry, segment.offsets().lookup(entry.offset - 1));
    }
    options.from = entry.position;
    options.size = segment.size_bytes();
    options.stored_end = bounds_.stored_end;
    options.chunk_bytes = BatchScanner::kLookupChunkBytes;
    MILLRACE_TRY_ASSIGN(const auto file, segment.log_file());
    CheckedBatches walk(*file, options);
    while (true) {
        MILLRACE_TRY_ASSIGN(const bool more, walk.next());
        if (!more) return walk.problem() == nullptr ? Status{} : mend(index, walk.problem());
        const record::BatchView header = walk.batch().header();
        if (contradicts(log_->epochs, header)) {
            return mend(index,
                        "a batch's leader epoch differs from that in leader-epoch-checkpoint");
        }
    }
}

/// A lost journal does not say how many records it had, and the only replica has nobody to ask.
Status LoadChecks::report_unknown_end() {
    Log::State& s = *log_;
    const bool syncs = std::min(s.config->flush_messages, s.config->flush_ms) < LogConfig::kForever;
    if (input_.replicated || input_.clean || !syncs || s.log_end == Offset(0)) return {};
    const Offset end = std::max({s.log_end, input_.recovery_point, input_.durable_below});
    // Zeros up to the end of a journal look like a torn write. Only the high watermark tells.
    const bool lacks_entries =
        s.known_damage().lost_end && !internal_topics::is_always_synced(s.partition.topic);
    if (!lacks_entries && recovery_point_ <= end) return {};
    log_error(
        kLoadLog,
        "{}: synced records from offset {} on may be lost, and their offsets may be used again",
        input_.directory, end.value);
    UnconfirmedOffsets next = s.markers.unconfirmed();
    next.uncompared.add({end, std::max(end, recovery_point_) + 1});
    return s.store_unconfirmed(std::move(next));
}

Status LoadChecks::check_end() {
    if (!input_.heals) return {};
    MILLRACE_TRY(check_last_batches());
    MILLRACE_TRY(report_unknown_end());
    if (log_->log_end >= recovery_point_) return {};
    log_error(kLoadLog, "{}: the log ends at offset {}, but was synced up to offset {}",
              input_.directory, log_->log_end.value, recovery_point_.value);
    LogDamage damage = log_->known_damage();
    // Two witnesses must say so, because either may be the damaged file. Journaled records raise no
    // recovery point, so the journal or the note of its damage stands in for that checkpoint.
    const Offset synced = std::exchange(damage.lost_end, true)
                              ? kOffsetMax
                              : std::max(input_.recovery_point, input_.durable_below);
    damage.committed_end =
        std::max(damage.committed_end, std::min({recovery_point_, synced, input_.high_watermark}));
    MILLRACE_TRY(log_->store_damage(std::move(damage)));
    // What is appended from now on is not synced, whatever the checkpoint says.
    return LogMarkers::lower_point(log_->home, log_->sync, log_->log_end, recovery_point_);
}

Status LoadChecks::finish() {
    Log::State& s = *log_;
    // A directory from a clean stop is asked for its log ends only if it is an older copy.
    const bool is_void = s.config->flush_messages != 1 || s.known_damage().lost_end;
    if (is_void || input_.clean) MILLRACE_TRY(s.markers.end_synced_acks(s.home, is_void));
    MILLRACE_TRY(s.trim_damage());
    // A crash interrupted a rewrite, or an operator has put the file back.
    for (const OffsetRange& range : s.known_damage().missing.all()) {
        for (size_t i = s.segment_index(range.begin); i <= s.segment_index(range.end - 1); ++i) {
            const auto place = s.segments[i]->find(range.begin);
            if (!place.ok() || (*place && (*place)->base_offset < range.end))
                s.suspect(i, "it has offsets that were missing");
        }
    }
    return input_.replicated ? note_uncommitted_gaps() : Status{};
}

/// No other replica may have the missing offsets above the high watermark.
Status LoadChecks::note_uncommitted_gaps() {
    const Offset high_watermark = bounds_.stored_end;
    LogDamage damage = log_->known_damage();
    OffsetRanges uncommitted = damage.missing;
    uncommitted.remove({Offset(0), high_watermark});
    if (uncommitted.empty()) return {};
    // A retry of their producer must not pass for a duplicate.
    damage.unreplayed.add({uncommitted.all().front().begin, kOffsetMax});
    // As the leader it would wait for them, and no follower could fetch past them. An eligible
    // replica has all committed records, so that one leads instead.
    for (const OffsetRange& range : damage.presumed.all())
        uncommitted.remove(range);
    damage.lost_end = damage.lost_end || (input_.clean && !uncommitted.empty());
    return log_->store_damage(std::move(damage));
}

/// Adds the gaps between the segment's batches that no compaction explains.
Status LoadChecks::find_holes(size_t index, OffsetRanges& found) const {
    Segment& segment = *log_->segments[index];
    CheckedBatches::Options options;
    options.size = segment.size_bytes();
    options.offsets = {segment.base(), log_->end_of_segment(index)};
    options.checksums = false;
    MILLRACE_TRY_ASSIGN(const auto file, segment.log_file());
    CheckedBatches walk(*file, options);
    const Offset dense = log_->dense_from(index);
    for (size_t holes = 0; holes < kForgottenHolesMax;) {
        const Offset expected = walk.next_offset();
        const Result<bool> more = walk.next();
        if (more.status().errc() != Errc::Corrupt) MILLRACE_TRY(more.status());
        if (!more.ok() || !*more) break;
        const record::BatchView header = walk.batch().header();
        if (!leaves_hole(header, expected, dense)) continue;
        found.add({expected, header.base_offset()});
        ++holes;
    }
    return {};
}

/// The file of damaged offsets may have lost lines, so the batches have to show the gaps.
Status LoadChecks::find_forgotten_damage() {
    Log::State& s = *log_;
    if (s.log_end == s.local_start) return {};
    bool may_have_gaps = false;
    LogDamage with_holes = s.known_damage();
    for (size_t i = 0; i < s.segments.size(); ++i) {
        const Offset base = s.segments[i]->base();
        may_have_gaps = may_have_gaps || s.dense_from(i) > std::max(base, s.local_start);
        MILLRACE_TRY(find_holes(i, with_holes.missing));
    }
    const bool knew_of_gaps = !s.known_damage().missing.empty();
    MILLRACE_TRY(s.store_damage(std::move(with_holes)));
    for (size_t i = 0; i < s.segments.size(); ++i) {
        const Status checked = s.check_batches(i, s.segments[i]->base(), UINT64_MAX);
        if (checked.errc() != Errc::Corrupt) MILLRACE_TRY(checked);
        if (!checked.ok()) s.suspect(i, checked.message());
    }
    const LogDamage& damage = s.known_damage();
    // The last snapshot may lack the producers of the missing batches.
    Offset first = damage.missing.next(Offset(0)).value_or(OffsetRange{kOffsetMax}).begin;
    if (!damage.suspects.empty()) first = std::min(first, *damage.suspects.begin());
    if (first != kOffsetMax)
        MILLRACE_TRY(s.replay_later(s.segments[s.segment_index(first)]->base()));
    if (!may_have_gaps || !input_.replicated) return {};
    OffsetRanges all;
    all.add({s.segments.front()->base(), s.log_end});
    MILLRACE_TRY(doubt_log(knew_of_gaps ? OffsetRanges() : all));
    s.markers.assume_mixed(s.log_end);
    return {};
}

/// A value and its tombstone must come from one replica, so the whole log is copied again.
Status LoadChecks::doubt_log(const OffsetRanges& outdated) {
    LogDamage damage = log_->known_damage();
    damage.doubted.add({log_->segments.front()->base(), log_->log_end});
    for (const OffsetRange& range : outdated.all())
        damage.outdated.add(range);
    return log_->store_damage(std::move(damage));
}

/// Without a list of what the cleaner has left, a lost or older segment looks like its work.
Status LoadChecks::check_cleaner_lists(const OffsetRanges& changed) {
    Log::State& s = *log_;
    s.markers.on_checkpoint_found(input_.cleaner_checkpoint);
    if (digests_ && digests_->awaits_comparison) MILLRACE_TRY(s.markers.require_comparison(s.home));
    const bool may_have_gaps = s.config->cleanup_compact || s.markers.was_copied_with_gaps();
    const bool is_unlisted = input_.cleaned_to ? !gaps_ || gaps_->offset == Offset(0)
                                               : !gaps_ && may_have_gaps && s.segments.size() > 1;
    // The digests show that a segment has changed, but not whether it has lost records.
    const bool is_unexplained =
        digests_ ? !changed.empty() && (is_unlisted || s.markers.may_have_gaps()) : is_unlisted;
    if (!is_unexplained || s.log_end == s.segments.front()->base()) return {};
    log_info(kLoadLog, "{}: no file explains its gaps, as after Apache Kafka. {}", input_.directory,
             input_.replicated ? "The log is compared with the other replicas"
                               : "It has no other replica, so a lost or older segment may go "
                                 "unnoticed");
    if (input_.replicated) return s.markers.require_comparison(s.home);
    // A repair has its own report. A crash in a cleaning without a list looks like a replacement.
    const OffsetRanges replaced = without_mended(changed);
    UnconfirmedOffsets next = s.markers.unconfirmed();
    for (const OffsetRange& range : replaced.all()) {
        log_error(kLoadLog, "{}: the segments of offsets {}-{} differ from their digests",
                  input_.directory, range.begin.value, range.end.value - 1);
        next.served.add(range);
    }
    return s.store_unconfirmed(std::move(next));
}

/// An older copy is rewritten too, if it is damaged or the index does not fit it. It may have the
/// right size by chance, so its last offset must be right before or after the rewrite.
bool LoadChecks::was_recorded_segment(const SegmentDigest& before) const {
    if (!is_recorded_size(digests_, gaps_, before.base, static_cast<uint64_t>(before.size_bytes)))
        return false;
    const SegmentDigest* known = digests_ ? digests_->find(before.base) : nullptr;
    if (known == nullptr || known->next_offset == before.next_offset) return true;
    const Result<Offset> end = log_->segments[log_->segment_index(before.base)]->next_offset();
    return end.ok() && *end == known->next_offset;
}

/// Cleaned segments that may be older copies, whatever size the loss of batches has left them.
OffsetRanges LoadChecks::unknown_mended() const {
    OffsetRanges found;
    for (const auto& [base, before] : mended_) {
        const OffsetRange offsets{base, log_->end_of_segment(log_->segment_index(base))};
        if (digests_ && base < digests_->cleaned_to &&
            log_->known_damage().missing.overlaps(offsets) && !was_recorded_segment(before))
            found.add(offsets);
    }
    return found;
}

OffsetRanges LoadChecks::without_mended(OffsetRanges offsets) const {
    for (const auto& [base, before] : mended_) {
        const size_t index = log_->segment_index(base);
        if (std::cmp_not_equal(log_->segments[index]->size_bytes(), before.size_bytes) &&
            was_recorded_segment(before))
            offsets.remove({base, log_->end_of_segment(index)});
    }
    return offsets;
}

Status LoadChecks::note_outdated(const DigestFindings& found) {
    OffsetRanges outdated = unknown_mended();
    for (const OffsetRange& range : found.outdated.all())
        outdated.add(range);
    const bool lacks_offsets = !log_->known_damage().missing.empty();
    if (lacks_offsets || (damage_is_whole_ && !log_->known_damage().doubted.empty())) {
        // What the repair has changed stays readable, because another replica may need it.
        if (lacks_offsets) outdated = without_mended(std::move(outdated));
        for (const OffsetRange& range : found.repaired.all())
            outdated.remove(range);
        for (const OffsetRange& range : log_->known_damage().missing.all())
            outdated.remove(range);
    }
    if (digests_) {
        for (const OffsetRange& range : digests_->outdated.all()) {
            if (!damage_is_whole_ || log_->known_damage().doubted.overlaps(range))
                outdated.add(range);
        }
    }
    if (outdated.empty()) return found.outdated.empty() ? Status{} : doubt_log({});
    log_error(kLoadLog,
              "{}: the segments of offsets {} are not those that the cleaner has left; {}",
              input_.directory, outdated.to_string(),
              input_.replicated ? "the log is copied again from another replica"
                                : "deleted keys may be back");
    return doubt_log(outdated);
}

Status LoadChecks::check_witnesses(std::vector<Offset> rebuilt) {
    Log::State& s = *log_;
    if (!input_.heals) return {};
    MILLRACE_TRY_ASSIGN(const DigestFindings found, compare_with_digests(s, digests_, gaps_));
    MILLRACE_TRY(note_outdated(found));
    if (!gaps_ && (!digests_ || digests_->cleaned_to == Offset(0))) s.markers.on_lists_absent();
    // Without a cleaner, a larger segment is one that an operator has put back.
    const bool has_cleaner = s.config->cleanup_compact || input_.cleaned_to;
    MILLRACE_TRY(check_cleaner_lists(has_cleaner ? found.changed : found.shrunk));
    if (!damage_is_whole_) MILLRACE_TRY(find_forgotten_damage());
    if (!s.met_transactions) return {};
    // Now, because Apache Kafka would believe a transaction index beside whole offset indexes.
    rebuilt.insert(rebuilt.end(), found.wrong_indexes.begin(), found.wrong_indexes.end());
    std::ranges::sort(rebuilt);
    for (const Offset base : rebuilt) {
        const size_t index = s.segment_index(base);
        if (Status checked = check_txn_indexes(s, index, index, true); checked.errc() != Errc::Busy)
            MILLRACE_TRY(checked);
    }
    return {};
}

}  // namespace millrace::storage
