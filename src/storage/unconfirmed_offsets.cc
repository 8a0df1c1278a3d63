// src/storage/unconfirmed_offsets.cc: a log's record of what no second file has confirmed.
#include "millrace/storage/unconfirmed_offsets.h"

#include <fmt/core.h>

#include <algorithm>
#include <array>

#include "millrace/base/crc32c.h"
#include "millrace/base/log.h"
#include "millrace/storage/record_removal.h"
#include "storage/checkpoint_file.h"
#include "storage/log_state.h"

namespace millrace::storage {
namespace {

constexpr LogChannel kUnconfirmedLog{"storage"};
constexpr size_t kMergedRangesMax = 1000;

struct UnconfirmedKind {
    std::string_view name;
    OffsetRanges UnconfirmedOffsets::*ranges;
};
constexpr std::array<UnconfirmedKind, 6> kUnconfirmedKinds{
    {{"skipped", &UnconfirmedOffsets::skipped},
     {"served", &UnconfirmedOffsets::served},
     {"differing", &UnconfirmedOffsets::differing},
     {"uncompared", &UnconfirmedOffsets::uncompared},
     {"accepted", &UnconfirmedOffsets::accepted},
     {"unlisted", &UnconfirmedOffsets::unlisted}}};

/// Keeps a range whole, so that it reads the same in each report.
void drop_ranges_below(OffsetRanges& ranges, Offset offset) {
    const auto kept = ranges.next(offset);
    ranges.remove({Offset(0), kept ? kept->begin : kOffsetMax});
}

}  // namespace

void UnconfirmedOffsets::skip(OffsetRange range) {
    if (!range.empty() && !accepted.contains(range)) skipped.add(range);
}

void UnconfirmedOffsets::merge(const UnconfirmedOffsets& other) {
    for (const OffsetRange& range : other.skipped.all())
        skip(range);
    for (const OffsetRange& range : other.served.all())
        served.add(range);
    for (const OffsetRange& range : other.differing.all())
        differing.add(range);
    for (const OffsetRange& range : other.uncompared.all())
        uncompared.add(range);
    for (OffsetRanges* ranges : {&skipped, &served, &differing, &uncompared}) {
        if (ranges->all().size() > kMergedRangesMax)
            ranges->add({ranges->all().front().begin, ranges->all().back().end});
    }
}

bool UnconfirmedOffsets::accept(OffsetRange range) {
    if (!skipped.overlaps(range) && !served.overlaps(range) && !differing.overlaps(range) &&
        !uncompared.overlaps(range))
        return false;
    for (const OffsetRange& gap : skipped.all())
        accepted.add({std::max(gap.begin, range.begin), std::min(gap.end, range.end)});
    skipped.remove(range);
    served.remove(range);
    differing.remove(range);
    uncompared.remove(range);
    return true;
}

void UnconfirmedOffsets::trim(Offset log_start) {
    // A range that ends at the log start may be the reason for that start.
    drop_ranges_below(skipped, log_start - 1);
    drop_ranges_below(served, log_start);
    drop_ranges_below(differing, log_start);
    drop_ranges_below(uncompared, log_start);
    drop_ranges_below(accepted, log_start);
    if (start <= log_start) start = kNoOffset;
}

std::string UnconfirmedOffsets::to_text() const {
    std::string text = fmt::format("1\nstart {}\n", start.value);
    for (const auto& [name, ranges] : kUnconfirmedKinds) {
        for (const OffsetRange& range : (this->*ranges).all())
            text += fmt::format("{} {} {}\n", name, range.begin.value, range.end.value);
    }
    return text + fmt::format("{}\n", crc32c(ByteView(text)));
}

std::optional<UnconfirmedOffsets> UnconfirmedOffsets::from_text(std::string_view text) {
    UnconfirmedOffsets found;
    std::string_view line;
    for (std::string_view rest = text; next_line(rest, line);) {
        const size_t first = line.find(' ');
        const size_t last = line.rfind(' ');
        OffsetRange range;
        if (!parse_number(line.substr(last + 1), range.end.value)) continue;
        if (line.starts_with("start ")) found.start = range.end;
        if (first == last ||
            !parse_number(line.substr(first + 1, last - first - 1), range.begin.value))
            continue;
        for (const auto& [name, ranges] : kUnconfirmedKinds) {
            if (line.substr(0, first) == name) (found.*ranges).add(range);
        }
    }
    return found.to_text() == text ? std::optional(std::move(found)) : std::nullopt;
}

Status Log::State::store_unconfirmed(UnconfirmedOffsets next) {
    next.trim(log_start);
    const bool changes = next != markers.unconfirmed();
    MILLRACE_TRY(markers.store_unconfirmed(home, std::move(next)));
    if (changes && damage_listener) damage_listener();
    return {};
}

const UnconfirmedOffsets& unconfirmed_of(const Log& log) {
    return log.state().markers.unconfirmed();
}

bool is_unconfirmed_saved(const Log& log) { return log.state().markers.is_unconfirmed_saved(); }

Status store_unconfirmed(Log& log, const UnconfirmedOffsets& offsets) {
    Log::State& s = log.state();
    MILLRACE_TRY(s.alive());
    Status stored = s.store_unconfirmed(offsets);
    return stored.ok() ? stored : s.fail(std::move(stored));
}

Status compare_unconfirmed_start(Log& log, Offset leader_start) {
    if (leader_start < Offset(0) || unconfirmed_of(log).start <= leader_start) return {};
    UnconfirmedOffsets next = unconfirmed_of(log);
    // The leader's checkpoint may be the damaged one.
    const OffsetRange disputed{std::max(leader_start, log.log_start_offset()),
                               std::min(next.start, log.log_end_offset())};
    if (!disputed.empty()) {
        log_error(kUnconfirmedLog,
                  "{}: the checkpoint had the log start offset {}, but the leader has {}",
                  log.partition().to_string(), next.start.value, leader_start.value);
    }
    next.served.add(disputed);
    next.start = kNoOffset;
    return store_unconfirmed(log, next);
}

Status take_unconfirmed_start(Log& log, WallMs now) {
    Log::State& s = log.state();
    const Offset start = std::min(s.markers.unconfirmed().start, s.log_end);
    if (start <= s.log_start) return compare_unconfirmed_start(log, s.log_start);
    const CheckedChange checked(s);
    UnconfirmedOffsets next = s.markers.unconfirmed();
    MILLRACE_TRY(s.ready());
    log_warn(kUnconfirmedLog, "{}: no other replica confirms the log start offset {}",
             s.partition.to_string(), start.value);
    next.skip({s.log_start, start});
    next.start = start;  // it stays until the log starts there, in case of a crash
    MILLRACE_TRY(store_unconfirmed(log, next));
    // The first segment keeps the rest of those records.
    return remove_below(log, start, {RemovalReason::OneWitness, now}).status();
}

}  // namespace millrace::storage
