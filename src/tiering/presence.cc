// src/tiering/presence.cc: the walk over segments, and the offsets of missing ones.
#include "millrace/tiering/presence.h"

#include <algorithm>

#include "millrace/tiering/continuation.h"
#include "millrace/tiering/expiry.h"

namespace millrace::tiering {

const RemoteSegment* SegmentWalk::next(const Catalog& catalog, OffsetRange range,
                                       bool only_missing) {
    const RemoteSegment* best = nullptr;
    const std::deque<RemoteSegment>& segments = catalog.segments();
    for (size_t i = catalog.first_reaching(std::max(range.from, last_.first));
         i < segments.size() && segments[i].start < range.until; ++i) {
        const RemoteSegment& segment = segments[i];
        if (best != nullptr && segment.start > best->start) break;
        if (!segment.finished() || segment.end < range.from) continue;
        if (only_missing && !segment.missing) continue;
        if (std::pair(segment.start, segment.id) <= last_) continue;
        if (best == nullptr || segment.id < best->id) best = &segment;
    }
    last_ = best == nullptr ? std::pair(kNoOffset, Uuid()) : std::pair(best->start, best->id);
    return best;
}

const RemoteSegment* SegmentWalk::next_unproven(const Catalog& catalog, OffsetRange range,
                                                const std::set<Uuid>& intact) {
    // The rest of this walk, then a whole one.
    for (int walks = 0; walks < 2; ++walks) {
        while (const RemoteSegment* segment = next(catalog, range, false)) {
            if (!segment->missing && !intact.contains(segment->id)) return segment;
        }
    }
    return nullptr;
}

bool has_missing_segment(const LeaderView& view, Offset from, Offset until) {
    SegmentWalk walk;
    while (const RemoteSegment* segment = walk.next(view.catalog, {from, until}, true)) {
        if (is_valid(*segment, view.lineage())) return true;
        // A follower that is far behind has only the segment's first records.
        const Offset first = std::max(from, segment->start);
        if (until == view.log_end && agreed_until(*segment, view.lineage(), first) == until)
            return true;
    }
    return false;
}

std::vector<OffsetRange> missing_offsets(const LeaderView& view) {
    std::vector<OffsetRange> ranges;
    if (view.catalog.missing_count() == 0) return ranges;
    const Lineage lineage = view.lineage();
    // The segment that a read takes can change only where one begins or ends.
    std::vector<Offset> bounds;
    for (const RemoteSegment& segment : view.catalog.segments()) {
        const Offset from =
            std::max({view.log_start, segment.start, segment.epochs.front().start_offset});
        bounds.push_back(from);
        bounds.push_back(agreed_until(segment, lineage, from));
    }
    std::ranges::sort(bounds);
    for (size_t i = 0; i + 1 < bounds.size(); ++i) {
        if (bounds[i] == bounds[i + 1]) continue;
        const RemoteSegment* read = view.catalog.holding(bounds[i], lineage);
        if (read == nullptr || !read->missing) continue;
        if (ranges.empty() || ranges.back().until != bounds[i]) ranges.push_back({bounds[i]});
        ranges.back().until = bounds[i + 1];
    }
    return ranges;
}

Offset first_unexpired(const LeaderView& view, bool mounted) {
    if (!mounted) return inherited_log_start(view);
    const auto& segments = view.catalog.segments();
    return std::max(view.log_start, segments.empty() ? view.local_start : segments.front().start);
}

std::optional<UnreadableRange> first_unreadable(const LeaderView& view, bool mounted) {
    const Lineage lineage = view.lineage();
    const auto& segments = view.catalog.segments();
    for (Offset at = first_unexpired(view, mounted); at < view.local_start;) {
        const RemoteSegment* segment = view.catalog.holding(at, lineage);
        if (segment == nullptr) {
            const auto later = std::ranges::upper_bound(segments, at, {}, &RemoteSegment::start);
            const Offset until = later == segments.end() ? view.local_start : later->start;
            return UnreadableRange{{at, std::min(until, view.local_start)}, false};
        }
        const Offset until = std::min(agreed_until(*segment, lineage, at), view.local_start);
        if (segment->missing) return UnreadableRange{{at, until}, true};
        at = until;
    }
    return std::nullopt;
}

bool has_unrecorded_offsets(const LeaderView& view, OffsetRange range) {
    const Offset until = std::min(range.until, view.local_start);
    for (Offset at = std::max(range.from, inherited_log_start(view)); at < until;) {
        const RemoteSegment* segment = view.catalog.holding(at, view.lineage());
        if (segment == nullptr) return true;
        at = agreed_until(*segment, view.lineage(), at);
    }
    return false;
}

bool is_needed(const LeaderView& view, const RemoteSegment& found) {
    const Offset from = std::max({view.log_start, found.start, found.epochs.front().start_offset});
    return has_unrecorded_offsets(view, {from, agreed_until(found, view.lineage(), from)});
}

bool is_needed_to_continue(const LeaderView& view, const RemoteSegment& found) {
    const LeaderEpoch epoch = last_epoch_of(found);
    if (epoch > view.leader_epoch || found.end < view.log_start ||
        view.catalog.holding(found.end, epoch) != nullptr)
        return false;
    // A late put may have brought back an object after its deletion.
    if (std::ranges::any_of(view.catalog.deleted_ends(), [&](const TieredEnd& deleted) {
            return deleted.epoch == epoch && deleted.offset >= found.end;
        }))
        return false;
    if (is_ahead(found, view.lineage(), view.high_watermark)) return true;
    const RemoteSegment* last = segment_to_continue(view.catalog, view.leader_epoch);
    return last != nullptr && is_ahead(*last, view.lineage(), view.high_watermark) &&
           epoch_at(view.epochs, found.end) == epoch;
}

}  // namespace millrace::tiering
