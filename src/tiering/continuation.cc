// src/tiering/continuation.cc: the last segment, the epochs and the log start of a continued log.
#include "millrace/tiering/continuation.h"

#include <algorithm>
#include <map>
#include <optional>
#include <tuple>
#include <utility>

namespace millrace::tiering {
namespace {

/// A segment has no epochs below the log start of the time of its upload.
Offset first_with_epoch(const RemoteSegment& segment) {
    return std::max(segment.start, segment.epochs.front().start_offset);
}

/// The finished segments that know the epoch of `offset`, in any branch.
std::vector<const RemoteSegment*> segments_with(const Catalog& catalog, Offset offset) {
    std::vector<const RemoteSegment*> found;
    const auto& segments = catalog.segments();
    for (size_t i = catalog.first_reaching(offset);
         i < segments.size() && segments[i].start <= offset; ++i) {
        const RemoteSegment& segment = segments[i];
        if (segment.finished() && first_with_epoch(segment) <= offset && offset <= segment.end)
            found.push_back(&segment);
    }
    return found;
}

/// A first entry that begins too late would raise the replica's log start.
void lower_first_entry(const Catalog& catalog, std::vector<EpochEntry>& epochs) {
    EpochEntry& first = epochs.front();
    for (const RemoteSegment& segment : catalog.segments()) {
        if (!segment.finished()) continue;
        for (const EpochEntry& entry : segment.epochs) {
            if (entry.epoch == first.epoch)
                first.start_offset = std::min(first.start_offset, entry.start_offset);
        }
    }
}

/// Wherever the catalog has segments, one of them must have these epochs.
bool records_agree(const Catalog& catalog, const RemoteSegment& last, const Lineage& lineage) {
    if (agreed_until(last, lineage, first_with_epoch(last)) <= last.end) return false;
    const auto& segments = catalog.segments();
    for (Offset at = lineage.epochs.front().start_offset; at < last.start;) {
        if (const RemoteSegment* segment = catalog.holding(at, lineage)) {
            at = agreed_until(*segment, lineage, at);
        } else if (segments_with(catalog, at).empty()) {
            at = std::ranges::upper_bound(segments, at, {}, &RemoteSegment::start)->start;
        } else {
            return false;
        }
    }
    return true;
}

/// Goes back from `last`. Segments with the same epoch at one offset have the same earlier records.
std::optional<std::vector<EpochEntry>> derived_epochs(const Catalog& catalog,
                                                      const RemoteSegment& last) {
    std::vector<EpochEntry> epochs;  // the latest first
    Offset border = last.end + 1;
    for (const RemoteSegment* segment = &last; segment != nullptr;) {
        for (size_t i = segment->epochs.size(); i-- > 0;) {
            if (segment->epochs[i].start_offset < border) epochs.push_back(segment->epochs[i]);
        }
        if (epochs.empty()) return std::nullopt;
        border = epochs.back().start_offset;
        segment = nullptr;
        for (const RemoteSegment* before : segments_with(catalog, border - 1)) {
            const auto epoch = epoch_at(before->epochs.view(), border - 1);
            if (*epoch > epochs.back().epoch) continue;
            if (segment == nullptr) segment = before;
            if (epoch != epoch_at(segment->epochs.view(), border - 1)) return std::nullopt;
        }
    }
    const auto is_earlier = [border](const RemoteSegment& segment) {
        return segment.finished() && segment.end < border;
    };
    if (std::ranges::any_of(catalog.segments(), is_earlier)) return std::nullopt;
    std::ranges::reverse(epochs);
    return epochs;
}

}  // namespace

Result<storage::LeaderEpochs> confirmed_epochs(const Catalog& catalog, const RemoteSegment& last,
                                               std::string_view checkpoint) {
    std::optional<std::vector<EpochEntry>> entries;
    if (const auto stored = storage::LeaderEpochs::from_text(checkpoint);
        stored.ok() && !stored->entries().empty()) {
        entries = stored->entries();
        lower_first_entry(catalog, *entries);
    }
    if (!entries || !records_agree(catalog, last, {*entries, last.end + 1}))
        entries = derived_epochs(catalog, last);
    if (!entries)
        return Status(Errc::Corrupt, "its leader epochs contradict the segments' records");
    storage::LeaderEpochs epochs;
    for (const EpochEntry& entry : *entries)
        epochs.assign(entry.epoch, entry.start_offset);
    return epochs;
}

bool can_be_continued(const RemoteSegment& segment) {
    return segment.finished() && segment.sweep == SweepStage::None;
}

LeaderEpoch last_epoch_of(const RemoteSegment& segment) {
    return epoch_at(segment.epochs.view(), segment.end).value_or(segment.epochs.back().epoch);
}

const RemoteSegment* segment_to_continue(const Catalog& catalog, LeaderEpoch leader_epoch) {
    const auto rank = [](const RemoteSegment& segment) {
        return std::tuple(last_epoch_of(segment), segment.end, !segment.missing);
    };
    const RemoteSegment* best = nullptr;
    for (const RemoteSegment& segment : catalog.segments()) {
        if (!can_be_continued(segment) || last_epoch_of(segment) > leader_epoch) continue;
        if (best == nullptr || rank(segment) > rank(*best)) best = &segment;
    }
    return best;
}

bool is_ahead(const RemoteSegment& last, const Lineage& log, Offset high_watermark) {
    const std::optional<LeaderEpoch> own = epoch_at(log.epochs, log.log_end - 1);
    if (!own || *own == last_epoch_of(last)) return last.end >= log.log_end;
    // An older copy may end with records that a later leader has replaced.
    return *own < last_epoch_of(last) && last.end >= high_watermark;
}

bool is_own_upload(const Catalog& catalog, const Lineage& log, const RemoteSegment& segment) {
    const auto same =
        std::ranges::equal_range(catalog.segments(), segment.start, {}, &RemoteSegment::start);
    return std::ranges::count(same, segment.id, &RemoteSegment::id) > 0 &&
           epoch_at(log.epochs, segment.end).value_or(last_epoch_of(segment)) ==
               last_epoch_of(segment);
}

std::optional<Offset> first_unstored(const Catalog& catalog, const Lineage& log, Offset from,
                                     Offset until) {
    // A duplicate is deleted too, so only the offsets before the first segment count as expired.
    const auto first = std::ranges::find_if(catalog.segments(), can_be_continued);
    for (const TieredEnd& deleted : catalog.deleted_ends())
        from = std::max(from, std::min(deleted.offset + 1,
                                       first == catalog.segments().end() ? until : first->start));
    while (from < until) {
        const RemoteSegment* segment = catalog.holding(from, log);
        if (segment == nullptr || segment->missing) return from;
        from = agreed_until(*segment, log, from);
    }
    return std::nullopt;
}

std::vector<EpochEntry> recorded_epochs(const Catalog& catalog, const RemoteSegment& last) {
    std::map<LeaderEpoch, Offset> starts;
    for (const RemoteSegment& segment : catalog.segments()) {
        if (!can_be_continued(segment)) continue;
        for (const EpochEntry& entry : segment.epochs) {
            Offset& start = starts.try_emplace(entry.epoch, entry.start_offset).first->second;
            start = std::min(start, entry.start_offset);
        }
    }
    storage::LeaderEpochs epochs;
    for (const auto& [epoch, start] : starts) {
        if (epoch <= last_epoch_of(last)) epochs.assign(epoch, start);
    }
    return epochs.entries();
}

const RemoteSegment* segment_before(const Catalog& catalog, Offset end, const Lineage& lineage) {
    const RemoteSegment* best = nullptr;
    for (const RemoteSegment& segment : catalog.segments()) {
        if (!can_be_continued(segment) || segment.end >= end ||
            epoch_at(lineage.epochs, segment.end) != last_epoch_of(segment))
            continue;
        if (best == nullptr || segment.end > best->end) best = &segment;
    }
    return best;
}

storage::LogBeginning continued_log(const Catalog& catalog, std::vector<EpochEntry> epochs,
                                    Offset end) {
    std::optional<Offset> start;
    for (const RemoteSegment& segment : catalog.segments()) {
        if (!can_be_continued(segment) || epochs.empty()) continue;
        const Offset from = std::max(
            {segment.start, segment.epochs.front().start_offset, epochs.front().start_offset});
        if (agreed_until(segment, {epochs, end}, from) == from) continue;
        start = std::min(start.value_or(from), from);
    }
    // A log refuses a negative start. A start at `end` would have all segments deleted.
    return {start.value_or(kNoOffset), end, std::move(epochs), {}};
}

}  // namespace millrace::tiering
