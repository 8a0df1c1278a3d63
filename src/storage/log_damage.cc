// src/storage/log_damage.cc: a log's record of its damage, and the checks of reads.
#include "millrace/storage/log_damage.h"

#include <fmt/core.h>

#include <algorithm>
#include <array>

#include "millrace/base/crc32c.h"
#include "millrace/base/log.h"
#include "millrace/record/batch_builder.h"
#include "millrace/storage/presumed_gaps.h"
#include "storage/checked_batches.h"
#include "storage/checkpoint_file.h"
#include "storage/index_trust.h"
#include "storage/log_state.h"
#include "storage/producer_snapshot.h"
#include "storage/read_errors.h"
#include "storage/segment_digests.h"
#include "storage/txn_index_check.h"

namespace millrace::storage {
namespace {

constexpr LogChannel kDamageLog{"storage"};
constexpr OffsetRange kNoRange{kOffsetMax, kOffsetMax};
constexpr std::string_view kDamageVersion = "1\n";

bool g_checks_files = true;

struct NamedRanges {
    std::string_view name;
    OffsetRanges LogDamage::*ranges;
};
constexpr std::array<NamedRanges, 4> kNamedRanges{{{"missing", &LogDamage::missing},
                                                   {"presumed", &LogDamage::presumed},
                                                   {"doubted", &LogDamage::doubted},
                                                   {"unreplayed", &LogDamage::unreplayed}}};

bool has_transactions(const Log::State& log) {
    const auto indexed = [](const auto& segment) { return segment->txns().exists(); };
    const auto ended_one = [](const auto& producer) {
        return producer.second.coordinator_epoch >= 0;
    };
    return log.met_transactions || std::ranges::any_of(log.segments, indexed) ||
           (log.producers && std::ranges::any_of(log.producers->producers(), ended_one));
}

bool is_mixed_with_transactions(const Log::State& log) {
    return log.known_damage().is_mixed() && log.may_be_compacted() && has_transactions(log);
}

Status settle_status(Log::State& log, Status status) {
    return status.ok() ? status : log.fail(std::move(status));
}

/// A patch of a compacted log may bring back earlier batches of a transaction that is open at the
/// base of the next segment. The snapshot there and that segment's index must then follow.
Status pass_open_transactions(Log::State& log, size_t next) {
    const Offset base = log.segments[next]->base();
    OpenTransactions open;
    if (log.producers) {
        for (const auto& [id, entry] : log.producers->producers()) {
            if (entry.has_transaction()) open.emplace(id, entry.current_txn_first_offset);
        }
    }
    MILLRACE_TRY_ASSIGN(const auto stored, open_at(log, base));
    if (stored == open) return {};
    const bool is_active = next + 1 == log.segments.size();
    const OffsetRange offsets{base, is_active ? kOffsetMax : log.end_of_segment(next)};
    LogDamage damage = log.known_damage();
    // A doubted segment is replayed after its own patch.
    if (!damage.doubted.overlaps(offsets)) damage.unreplayed.add(offsets);
    MILLRACE_TRY(log.store_damage(std::move(damage)));
    return log.write_snapshot(base, encode_producer_snapshot(log.producers.get()).view());
}

Status replay_range(Log::State& log, OffsetRange range, WallMs now) {
    const bool to_end = range.end == kOffsetMax;
    size_t index = log.segment_index(range.begin);
    const auto later =
        to_end ? Log::State::LaterSnapshots::Remove : Log::State::LaterSnapshots::Keep;
    const Offset base = log.segments[index]->base();
    // The repair has filled that gap, or this replay notes it again.
    if (to_end && log.producers_gap.begin() >= std::max(base, log.local_start))
        log.producers_gap = {};
    MILLRACE_TRY(log.rebuild_producers(base, now, later));
    for (; index < log.segments.size() && log.segments[index]->base() < range.end; ++index) {
        Segment& segment = *log.segments[index];
        log.replay_from(segment.base());
        if (to_end && log.known_damage().suspects.empty()) MILLRACE_TRY(log.take_snapshot());
        MILLRACE_TRY(segment.remove_txn_index());
        MILLRACE_TRY(log.replay_checked(index, log.log_end, true));
        if (!to_end && log.may_be_compacted() && log.known_damage().suspects.empty())
            MILLRACE_TRY(pass_open_transactions(log, index + 1));
        if (!segment.txns().exists()) continue;
        MILLRACE_TRY_ASSIGN(const auto file, segment.txns().handle().open());
        MILLRACE_TRY(file->sync());
    }
    if (to_end) log.replay_from(log.log_end);
    log.producers_end = log.log_end;
    MILLRACE_TRY(log.unmark_restored_producers());
    return log.home.files->sync_directory(log.home.directory);
}

}  // namespace

std::string LogDamage::to_text() const {
    std::string text =
        fmt::format("{}end {} {}\n", kDamageVersion, int{lost_end}, committed_end.value);
    for (const auto& [name, ranges] : kNamedRanges) {
        for (const OffsetRange& range : (this->*ranges).all()) {
            text += fmt::format("{} {} {}\n", name, range.begin.value, range.end.value);
        }
    }
    return text + fmt::format("{}\n", crc32c(ByteView(text)));
}

std::optional<LogDamage> LogDamage::from_text(std::string_view text) {
    LogDamage damage;
    std::string_view line;
    for (std::string_view rest = text; next_line(rest, line);) {
        const size_t first = line.find(' ');
        const size_t second = line.rfind(' ');
        OffsetRange range;
        if (first == second ||
            !parse_number(line.substr(first + 1, second - first - 1), range.begin.value) ||
            !parse_number(line.substr(second + 1), range.end.value)) {
            continue;
        }
        if (line.starts_with("end ")) {
            damage.lost_end = range.begin.value != 0;
            damage.committed_end = range.end;
        }
        for (const auto& [name, ranges] : kNamedRanges) {
            if (line.substr(0, first) == name) (damage.*ranges).add(range);
        }
    }
    return damage.to_text() == text ? std::optional(std::move(damage)) : std::nullopt;
}

void Patch::append(Buffer batch, Offset end) {
    bytes += batch.size();
    batches.push_back(std::move(batch));
    range.end = end;
}

void Patch::pad_to(Offset end, const LeaderEpochs& epochs) {
    while (range.end < end) {
        const auto next =
            std::ranges::upper_bound(epochs.entries(), range.end, {}, &EpochEntry::start_offset);
        const Offset until =
            next == epochs.entries().end() ? end : std::min(end, next->start_offset);
        MILLRACE_ASSERT(until - range.end <= INT32_MAX, "a patch fits into a segment");
        record::BatchOptions options;
        options.base_offset = range.end;
        options.leader_epoch = epochs.epoch_at(range.end).value_or(kNoLeaderEpoch);
        record::BatchBuilder builder;
        builder.start(options);
        // With the time 0 it does not delay retention.
        append(builder.finish(static_cast<int32_t>(until - range.end - 1), WallMs{0}), until);
    }
}

const LogDamage& Log::State::known_damage() const {
    static const LogDamage none;
    return markers.damage() != nullptr ? *markers.damage() : none;
}

Offset Log::State::end_of_segment(size_t index) const {
    return index + 1 < segments.size() ? segments[index + 1]->base() : log_end;
}

uint64_t Log::State::written_bytes(size_t index) const {
    const bool deferred = index + 1 == segments.size() && !home.unwritten.empty();
    return deferred ? home.unwritten.begin().position : segments[index]->size_bytes();
}

Offset Log::State::dense_from() const {
    if (config->cleanup_compact || markers.may_have_gaps()) return kOffsetMax;
    return std::max(local_start, markers.gaps_below().value_or(Offset(0)));
}

Offset Log::State::dense_from(size_t index) const {
    const OffsetRange offsets{segments[index]->base(), end_of_segment(index)};
    return known_damage().missing.overlaps(offsets) ? kOffsetMax : dense_from();
}

bool Log::State::has_many_gaps(size_t index) const {
    const auto is_here = [&](OffsetRange one) {
        return one.begin >= segments[index]->base() && one.end <= end_of_segment(index);
    };
    return static_cast<size_t>(std::ranges::count_if(known_damage().missing.all(), is_here)) >
           kClosedGapsMax;
}

bool Log::State::may_be_compacted() const {
    return config->cleanup_compact || markers.was_compacted(local_start);
}

Status Log::State::store_damage(LogDamage next) {
    OffsetRanges settled = next.outdated;
    for (const OffsetRange& range : next.doubted.all())
        settled.remove(range);
    for (const OffsetRange& range : settled.all())
        next.outdated.remove(range);
    if (next.doubted.empty()) next.mixed_end = kNoOffset;
    if (next == known_damage()) return {};
    // First, or after a crash the repaired segments would pass for older copies, and the file of
    // damaged offsets for lost.
    if (known_damage().needs_repair() && !next.needs_repair())
        MILLRACE_TRY(markers.list_cleaned(home, sealed_segments(*this)));
    if (known_damage().needs_repair() && !has_stored_offsets(next))
        MILLRACE_TRY(store_digests(*this, DigestsAt::RepairEnd));
    MILLRACE_TRY(markers.store_damage(home, std::move(next), log_end == Offset(0)));
    MILLRACE_TRY(store_digests(*this));
    if (damage_listener) damage_listener();
    return {};
}

Status Log::State::trim_damage() {
    if (markers.damage() == nullptr) return {};
    LogDamage next = known_damage();
    for (OffsetRanges* ranges : {&next.missing, &next.presumed, &next.doubted}) {
        ranges->remove({Offset(0), segments.front()->base()});
        ranges->remove({log_end, kOffsetMax});
        // A range that contains the log start keeps its begin, because so may a batch.
        const auto kept = ranges->next(local_start);
        ranges->remove({Offset(0), kept ? kept->begin : kOffsetMax});
    }
    if (next.committed_end <= log_end) next.committed_end = kNoOffset;
    std::erase_if(next.suspects,
                  [this](Offset base) { return segments[segment_index(base)]->base() != base; });
    return store_damage(std::move(next));
}

void Log::State::suspect(size_t index, std::string_view reason) {
    if (!heals) return;
    Segment& segment = *segments[index];
    segment.unchecked = {0, segment.size_bytes()};
    if (tells_of_unreadable(reason) && !std::exchange(segment.is_unreadable, true) &&
        keeper != nullptr)
        keeper->on_unreadable(reason);
    if (!markers.add_suspect(segment.base())) return;
    log_error(kDamageLog, "{} is damaged: {}", segment.log_path(), reason);
    if (damage_listener) damage_listener();
}

bool Log::State::blame(const Status& damage) {
    const auto file = segment_file_in(damage);
    if (!heals || !file) return false;
    const size_t index = segment_index(file->base);
    if (segments[index]->base() != file->base) return true;  // it has been deleted since
    // A rewrite would note no further gap, and a reader's retries would delay the repair.
    if (damage.message().ends_with(kHoleProblem) && has_many_gaps(index)) return true;
    if (file->file != SegmentFile::TxnIndex) {
        suspect(index, damage.message());
        return true;
    }
    log_error(kDamageLog, "{}; the index is derived from the batches again", damage.message());
    segments[index]->txns().distrust();
    if (is_unreadable(damage) && !std::exchange(segments[index]->txns().is_unreadable, true) &&
        keeper != nullptr)
        keeper->on_unreadable(damage.message());
    return true;
}

Status Log::State::replay_later(Offset from) {
    LogDamage next = known_damage();
    next.unreplayed.add({from, kOffsetMax});
    return store_damage(std::move(next));
}

bool Log::State::lacks_producers() const {
    return markers.damage()->unreplayed.next(kOffsetMax - 1).has_value();
}

Offset Log::State::readable_end(const ReadInput& input) const {
    if (input.aborted_transactions && markers.damage()->doubted.next(input.start_offset) &&
        is_mixed_with_transactions(*this))
        return input.start_offset;
    const auto hole = markers.damage()->missing.next(input.start_offset);
    // The marker that aborts an earlier batch may be among the missing ones.
    const bool unsure = input.aborted_transactions &&
                        (hole || markers.damage()->unreplayed.next(input.start_offset)) &&
                        (lacks_producers() || has_transactions(*this));
    const auto outdated =
        input.takes_outdated ? std::nullopt : markers.damage()->outdated.next(input.start_offset);
    return unsure ? input.start_offset
                  : std::min(hole.value_or(kNoRange).begin, outdated.value_or(kNoRange).begin);
}

Status Log::State::check_batches(size_t index, Offset from, uint64_t stop) {
    Segment& segment = *segments[index];
    CheckedBatches::Options options;
    options.size = written_bytes(index);
    if (options.size == 0) return {};
    // The batch before tells whether a gap at `from` is real.
    MILLRACE_TRY_ASSIGN(options.from, position_before(segment, std::max(from - 1, segment.base())));
    options.offsets = {segment.base(), end_of_segment(index)};
    options.stop = std::min(stop, options.size);
    if (options.from >= options.stop) options.from = 0;
    const size_t bytes = options.stop - options.from;
    options.chunk_bytes =
        std::clamp(bytes, BatchScanner::kLookupChunkBytes, BatchScanner::kRecoveryChunkBytes);
    MILLRACE_TRY_ASSIGN(const auto file, segment.log_file());
    if (home.missing != nullptr && !file->in_memory(options.from, bytes)) {
        *home.missing = {file, options.from, bytes};
        segment.unchecked = {0, options.size};
        return {Errc::Busy, "not in memory"};
    }
    CheckedBatches walk(*file, options);
    const char* problem = nullptr;
    uint64_t checked_from =
        options.from == 0 ? 0 : UINT64_MAX;  // nothing confirms the first batch's offset
    const Offset dense = dense_from();
    while (problem == nullptr) {
        const Offset expected = checked_from == UINT64_MAX ? kOffsetMax : walk.next_offset();
        MILLRACE_TRY_ASSIGN(const bool more, walk.next());
        problem = walk.problem();
        if (!more) break;
        checked_from = std::min(checked_from, walk.position());
        const record::BatchView header = walk.batch().header();
        met_transactions = met_transactions || header.is_transactional();
        if (leaves_hole(header, expected, dense) &&
            !known_damage().missing.overlaps({expected, header.base_offset()})) {
            problem = kHoleProblem;
            if (has_many_gaps(index)) return {Errc::Corrupt, segment.log_path() + ": " + problem};
        }
        if (!segment.has_odd_epochs && contradicts(epochs, header)) {
            problem = "the batch's leader epoch differs from that in leader-epoch-checkpoint";
        }
    }
    if (problem == nullptr) {
        segment.unchecked.remove(checked_from, walk.position());
        return {};
    }
    suspect(index, fmt::format("near position {}: {}", walk.position(), problem));
    return {Errc::Corrupt, segment.log_path() + ": " + problem};
}

Status Log::State::check_read(Offset start, const Located& from, uint64_t bytes) {
    for (size_t i = segment_index(start); i < from.segment; ++i)
        MILLRACE_TRY(check_batches(i, start, UINT64_MAX));
    return check_batches(from.segment, start, from.position + bytes);
}

Status Log::State::replay_checked(size_t index, Offset end, bool indexes) {
    Segment& segment = *segments[index];
    const Offset from = producers_end;
    const auto replay = [&]() -> Status {
        CheckedBatches::Options options;
        options.size = segment.size_bytes();
        options.offsets = {segment.base(), std::max(end_of_segment(index), end)};
        if (from > segment.base()) {
            MILLRACE_TRY_ASSIGN(options.from, position_before(segment, from));
        }
        MILLRACE_TRY_ASSIGN(const auto file, segment.log_file());
        CheckedBatches walk(*file, options);
        while (true) {
            MILLRACE_TRY_ASSIGN(const bool more, walk.next());
            const record::BatchView header = walk.batch().header();
            if (!more || header.base_offset() >= end) break;
            if (header.last_offset() < from) continue;
            MILLRACE_TRY_ASSIGN(const auto marker, end_marker_of(walk.batch()));
            MILLRACE_TRY(replay_batch(header, marker, indexes ? &segment : nullptr));
        }
        return walk.problem() == nullptr ? Status{} : Status(Errc::Corrupt, walk.problem());
    };
    Status replayed = replay();
    if (replayed.errc() != Errc::Corrupt) return replayed;
    suspect(index, replayed.message());
    return replay_later(from);
}

void switch_off_file_checks() { g_checks_files = false; }
bool are_files_checked() { return g_checks_files; }

const LogDamage& damage_of(const Log& log) { return log.state().known_damage(); }

bool needs_new_copy(const Log& log) { return log.state().lacks_remote_state; }

void watch_for_damage(Log& log, MoveFunction<void()> listener) {
    log.state().heals = are_files_checked();
    log.state().damage_listener = std::move(listener);
}

void suspect_segment(Log& log, Offset offset, std::string_view reason) {
    log.state().suspect(log.state().segment_index(offset), reason);
}

bool note_failed_read(Log& log, const Status& failure) {
    const bool of_read = failure.errc() == Errc::IoError || failure.errc() == Errc::Corrupt;
    return of_read && !log.failed() && log.state().blame(as_damage(failure));
}

Status store_damage(Log& log, const LogDamage& damage) {
    Log::State& s = log.state();
    MILLRACE_TRY(s.alive());
    MILLRACE_TRY(settle_status(s, s.store_damage(damage)));
    return settle_status(s, s.trim_damage());
}

Status reserve_lost_offsets(Log& log, WallMs now) {
    const CheckedChange checked(log.state());
    Log::State& s = log.state();
    LogDamage next = s.known_damage();
    const Offset end = next.committed_end;
    if (end <= s.log_end) return {};
    MILLRACE_TRY(s.ready());
    log_error(kDamageLog, "{}: the committed offsets {}-{} are missing at the end of the log",
              s.partition.to_string(), s.log_end.value, end.value - 1);
    next.missing.add({s.log_end, end});
    next.unreplayed.add({s.active().base(), kOffsetMax});
    MILLRACE_TRY(settle_status(s, s.store_damage(std::move(next))));
    s.batches_end = end;
    s.note_unreplayed({s.log_end, end});
    MILLRACE_TRY(settle_status(s, s.roll_to(end, now)));
    s.update_high_watermark(end);
    return log.flush_blocking();
}

bool may_be_compacted(const Log& log) { return log.state().may_be_compacted(); }

Offset cleaned_below(const Log& log) { return log.state().markers.cleaned_below(); }

bool withholds_transactions(const Log& log) { return is_mixed_with_transactions(log.state()); }

Status report_mixed(Log& log) {
    if (!withholds_transactions(log)) return {};
    const LogDamage& damage = damage_of(log);
    const Offset end = std::max(damage.mixed_end, damage.doubted.all().back().end);
    UnconfirmedOffsets next = unconfirmed_of(log);
    next.served.add({log.log_start_offset(), std::min(end, log.log_end_offset())});
    if (next == unconfirmed_of(log)) return {};
    log_error(kDamageLog,
              "{}: no intact replica is left for the copy; a transaction may lack its marker",
              log.partition().to_string());
    return store_unconfirmed(log, next);
}

Status replay_repaired(Log& log, WallMs now) {
    const CheckedChange checked(log.state());
    Log::State& s = log.state();
    MILLRACE_TRY(s.ready());
    OffsetRange range = s.known_damage().unreplayed.all().front();
    // The active segment's index grows with the producer state.
    if (range.end > s.active().base()) range.end = kOffsetMax;
    std::unique_ptr<ProducerState> current = std::move(s.producers);
    MILLRACE_TRY(settle_status(s, replay_range(s, range, now)));
    if (range.end != kOffsetMax) s.producers = std::move(current);
    MILLRACE_TRY(settle_status(s, s.end_deleted_transactions()));
    s.update_high_watermark(s.high_watermark);
    LogDamage next = s.known_damage();
    if (next.suspects.empty()) next.unreplayed.remove(range);
    s.note_truncation(range.begin);  // an upload or a cleaning begins anew
    s.flush_in_background();
    return store_damage(log, next);
}

void sync_leader_epochs(Log& log, MoveFunction<void(Status)> done) {
    Log::State& s = log.state();
    FlushWork work;
    work.files = s.home.files;
    work.paths.push_back(join_path(s.home.directory, kLeaderEpochFile));
    work.directories.push_back(s.home.directory);
    auto status = std::make_shared<Status>();
    s.background->run([work, status] { *status = work.run(); },
                      [status, then = std::move(done)]() mutable { then(*status); });
}

Status Log::State::note_epoch_after_gap(LeaderEpoch epoch, Offset base) {
    const bool is_known =
        epoch == kNoLeaderEpoch || (epochs.latest() && epochs.latest()->epoch == epoch);
    // The file also says that the log has gaps, which this replica's cleaner has not made.
    if (is_known && (epoch == kNoLeaderEpoch || markers.was_copied_with_gaps())) return {};
    sync.on_name_changed();
    return markers.doubt_epochs_to(home, is_known ? markers.epochs_unsure_to() : base);
}

Result<bool> confirm_epoch_end(Log& log, Offset end) {
    Log::State& s = log.state();
    // The last batch was checked at the start, or written since.
    if (!s.heals || end < s.local_start || end >= s.written_end()) return true;
    for (const Offset offset : {std::max(end - 1, s.local_start), end}) {
        const UncheckedBytes& unchecked = s.segments[s.segment_index(offset)]->unchecked;
        if (unchecked.from >= unchecked.to) continue;
        MILLRACE_TRY_ASSIGN(const ReadOutcome read, log.read({offset, 1, s.log_end, true}));
        if (read.error == ErrorCode::CorruptMessage) return false;
    }
    return true;
}

Result<Offset> certain_epoch_end(Log& log, Offset offset) {
    Log::State& s = log.state();
    if (offset > s.markers.epochs_unsure_to() || offset >= s.log_end || offset <= s.local_start ||
        s.known_damage().impairs())
        return offset;
    for (size_t i = s.segment_index(offset - 1) + 1; i-- > 0;) {
        Segment& segment = *s.segments[i];
        if (segment.size_bytes() == 0) continue;
        MILLRACE_TRY_ASSIGN(const uint64_t from, position_before(segment, offset - 1));
        MILLRACE_TRY_ASSIGN(LookUpFile file, segment.look_up_file());
        BatchScanner scanner(file, from, segment.size_bytes(), BatchScanner::kLookupChunkBytes);
        Offset end = kNoOffset;
        while (true) {
            MILLRACE_TRY_ASSIGN(const bool more, scanner.next());
            if (!more || scanner.header().base_offset() >= offset) break;
            end = scanner.header().next_offset();
        }
        if (end != kNoOffset) return std::clamp(end, s.local_start, offset);
    }
    return s.local_start;
}

}  // namespace millrace::storage
