// src/storage/presumed_gaps.cc: a log with many unexplained gaps becomes a copy of a compacted one.
#include "millrace/storage/presumed_gaps.h"

#include "millrace/base/log.h"
#include "storage/log_state.h"
#include "storage/segment_digests.h"

namespace millrace::storage {
namespace {
constexpr LogChannel kGapsLog{"storage"};
}  // namespace

OffsetRanges presumed_gaps(const Log& log, Offset offset) {
    const Log::State& s = log.state();
    const size_t index = s.segment_index(offset);
    OffsetRanges gaps;
    for (const OffsetRange& range : s.known_damage().presumed.all()) {
        // One at the segment's end may stand for a lost segment.
        if (range.begin >= s.segments[index]->base() && range.end < s.end_of_segment(index))
            gaps.add(range);
    }
    return gaps;
}

bool is_start_presumed(const Log& log) {
    const Log::State& s = log.state();
    return s.known_damage().presumed.overlaps({s.log_start, s.log_start + 1}) &&
           !s.epochs.epoch_at(s.log_start);
}

// A log keeps its digests from its first stored damage on.
bool may_have_been_repaired(const Log& log) { return log.state().markers.has_digests(); }

Status accept_gaps(Log& log, const OffsetRanges& gaps, GapFindings findings) {
    Log::State& s = log.state();
    MILLRACE_TRY(s.alive());
    LogDamage damage = s.known_damage();
    UnconfirmedOffsets unconfirmed = s.markers.unconfirmed();
    for (const OffsetRange& gap : gaps.all()) {
        damage.missing.remove(gap);
        damage.presumed.remove(gap);
        if (!findings.has_witness) unconfirmed.skip(gap);
    }
    log_warn(kGapsLog,
             "{}: a segment has {} or more gaps from offset {} on, {}. The log counts as a copy of "
             "a compacted one. Readers skip its other gaps too, which are compared with the other "
             "replicas",
             s.partition.to_string(), gaps.all().size(), gaps.all().front().begin.value,
             findings.has_witness ? "like another replica" : "which no replica confirms");
    if (findings.may_be_patched) {
        log_error(kGapsLog, "{}: other gaps may have been filled; deleted keys may be back",
                  s.partition.to_string());
        unconfirmed.served.add({s.log_start, s.log_end});
    }
    const auto store = [&]() -> Status {
        MILLRACE_TRY(s.store_unconfirmed(std::move(unconfirmed)));
        MILLRACE_TRY(s.markers.require_comparison(s.home));
        MILLRACE_TRY(s.markers.allow_gaps(s.home));
        return s.store_damage(std::move(damage));
    };
    Status stored = store();
    return stored.ok() ? stored : s.fail(std::move(stored));
}

bool has_several_batches(const Log& log, OffsetRange offsets) {
    const Log::State& s = log.state();
    const auto last = s.segments[s.segment_index(offsets.end - 1)]->find(offsets.end - 1);
    return last.ok() && *last && (*last)->base_offset > offsets.begin;
}

bool awaits_comparison(const Log& log) { return log.state().markers.awaits_comparison(); }

bool withholds_copies(const Log& log) {
    if (!awaits_comparison(log)) return false;
    // The copy gets such a report too.
    const UnconfirmedOffsets& reported = log.state().markers.unconfirmed();
    return reported.differing.empty() && reported.uncompared.empty();
}

Offset uncleaned_from(const Log& log) {
    return log.config().cleanup_compact ? kOffsetMax : log.state().markers.may_be_cleaned_below();
}

Status require_comparison(Log& log) {
    Log::State& s = log.state();
    MILLRACE_TRY(s.alive());
    Status stored = s.markers.require_comparison(s.home);
    if (stored.ok()) stored = store_digests(s);
    return stored.ok() ? stored : s.fail(std::move(stored));
}

Status inherit_comparison(Log& copy, const Log& original) {
    if (!awaits_comparison(original)) return {};
    copy.state().markers.on_checkpoint_found(original.state().markers.may_be_cleaned_below());
    return require_comparison(copy);
}

Status end_comparison(Log& log) {
    Log::State& s = log.state();
    MILLRACE_TRY(s.alive());
    if (!s.markers.awaits_comparison()) return {};
    Status ended = s.markers.end_comparison(s.home);
    if (ended.ok()) ended = store_digests(s);
    return ended.ok() ? ended : s.fail(std::move(ended));
}

}  // namespace millrace::storage
