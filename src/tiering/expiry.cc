// src/tiering/expiry.cc: retention across both tiers, and segments that nobody needs.
#include "millrace/tiering/expiry.h"

#include <algorithm>

namespace millrace::tiering {

namespace {

/// The bytes of [from, until) in a segment that holds [base, end), if its records are of one size.
int64_t bytes_of_part(int64_t size, Offset base, Offset end, Offset from, Offset until) {
    from = std::max(from, base);
    if (from >= until) return 0;
    if (from == base && until == end) return size;
    return static_cast<int64_t>(static_cast<double>(size) * static_cast<double>(until - from) /
                                static_cast<double>(end - base));
}

/// Visits the replica's records in the store once each, from `start` on, until `visit` is false.
/// Stops at a hole that local segments will fill. Returns the end of what was accepted.
Offset walk_remote_log(
    const LeaderView& view, Offset start,
    const std::function<bool(const RemoteSegment&, Offset until, int64_t bytes)>& visit) {
    const std::deque<RemoteSegment>& segments = view.catalog.segments();
    for (size_t i = view.catalog.first_reaching(start); i < segments.size(); ++i) {
        const RemoteSegment& segment = segments[i];
        if (segment.start > std::max(start, view.local_start)) break;
        if (!segment.finished()) continue;
        const Offset from = std::max({start, segment.start, segment.epochs.front().start_offset});
        const Offset until = agreed_until(segment, view.lineage(), from);
        if (until <= from) continue;
        const int64_t bytes =
            bytes_of_part(segment.size, segment.start, segment.end + 1, from, until);
        if (!visit(segment, until, bytes)) break;
        start = until;
    }
    return start;
}

int64_t local_bytes_from(const LeaderView& view, Offset from) {
    auto active = static_cast<int64_t>(view.local_bytes);
    int64_t bytes = 0;
    for (const storage::ClosedSegment& segment : view.closed) {
        const auto size = static_cast<int64_t>(segment.size_bytes);
        active -= size;
        bytes += bytes_of_part(size, segment.base, segment.end, from, segment.end);
    }
    const Offset base = view.closed.empty() ? view.local_start : view.closed.back().end;
    return bytes + bytes_of_part(active, base, view.log_end, from, view.log_end);
}

int64_t log_bytes_from(const LeaderView& view, Offset start) {
    int64_t sum = 0;
    const Offset end =
        walk_remote_log(view, start, [&](const RemoteSegment&, Offset, int64_t bytes) {
            sum += bytes;
            return true;
        });
    return sum + local_bytes_from(view, end);
}

/// Whether other valid segments, which stay, have all of the replica's records in `segment`.
bool is_covered_by_others(const LeaderView& view, const RemoteSegment& segment,
                          const std::function<bool(const Uuid&)>& in_hand) {
    Offset from = std::max({view.log_start, segment.start, segment.epochs.front().start_offset});
    const Offset until = agreed_until(segment, view.lineage(), from);
    const std::deque<RemoteSegment>& segments = view.catalog.segments();
    for (size_t i = view.catalog.first_reaching(from); i < segments.size() && from < until; ++i) {
        const RemoteSegment& other = segments[i];
        if (other.start > from) break;
        if (segment.finished() && other.superseded) continue;  // or two could cover each other
        if (other.dependable() && !in_hand(other.id) && other.epochs.front().start_offset <= from &&
            is_valid(other, view.lineage())) {
            from = std::max(from, other.end + 1);
        }
    }
    return from >= until;
}

bool is_too_old(const TierPolicy& policy, const RemoteSegment& segment, WallMs now) {
    return policy.retention_ms >= 0 &&
           segment.max_timestamp.value <= now.value - policy.retention_ms;
}

bool is_garbage(const LeaderView& view, const RemoteSegment& segment, WallMs now, Duration settle,
                const std::function<bool(const Uuid&)>& in_hand) {
    const LeaderEpoch epoch = segment.epochs.back().epoch;
    if (epoch > view.leader_epoch) return false;
    if (segment.state == SegmentState::DeleteStarted || segment.end < view.log_start) return true;
    if (view.epochs.empty() || view.epochs.front().start_offset > view.log_start) return false;
    // The leader knows nothing of these records, so this may be their only copy.
    if (epoch < view.epochs.front().epoch) return is_too_old(view.policy, segment, now);
    if (segment.finished() && segment.missing) {
        return is_valid(segment, view.lineage()) && is_covered_by_others(view, segment, in_hand);
    }
    const bool old = has_passed(settle, segment.event_time, now);
    // Also an upload of this broker: its COPY_FINISHED may be on the way since before a restart. It
    // would replace the other segment in Kafka's index, and its deletion would leave a hole there.
    if (!old) return false;
    if (segment.finished()) {
        if (!segment.superseded || !is_valid(segment, view.lineage())) return false;
    } else if (epoch == view.leader_epoch && segment.end >= view.log_end) {
        return false;
    }
    return is_covered_by_others(view, segment, in_hand);
}

}  // namespace

Offset inherited_log_start(const LeaderView& view) {
    if (view.log_start >= view.local_start) return view.log_start;
    Offset deleted = view.log_start;
    for (const TieredEnd& end : view.catalog.deleted_ends()) {
        const auto own = std::ranges::find(view.epochs, end.epoch, &EpochEntry::epoch);
        if (own == view.epochs.end() || end.offset < own->start_offset) continue;
        const Offset own_end = own + 1 == view.epochs.end() ? view.log_end : own[1].start_offset;
        deleted = std::max(deleted, std::min(end.offset + 1, own_end));
    }
    // A duplicate is deleted too, and so is everything when tiering is switched off.
    Offset kept = view.local_start;
    walk_remote_log(view, view.log_start, [&](const RemoteSegment& segment, Offset, int64_t) {
        kept = std::min(kept, segment.start);
        return false;
    });
    return std::max(view.log_start, std::min({deleted, kept, view.high_watermark}));
}

Offset retained_log_start(const LeaderView& view, WallMs now) {
    const Offset start = inherited_log_start(view);
    const TierPolicy& policy = view.policy;
    int64_t excess =
        policy.retention_bytes < 0 ? -1 : log_bytes_from(view, start) - policy.retention_bytes;
    const Offset limit = std::min(view.high_watermark, view.held_from.value_or(view.log_end));
    return walk_remote_log(
        view, start, [&](const RemoteSegment& segment, Offset until, int64_t bytes) {
            const bool too_large = excess > 0 && excess >= bytes;
            if (excess > 0) excess -= bytes;
            return (too_large || is_too_old(policy, segment, now)) && until <= limit;
        });
}

std::optional<Offset> first_disowned(const LeaderView& view, WallMs now) {
    if (!view.is_start_inherited) return std::nullopt;
    std::optional<Offset> first;
    for (const RemoteSegment& segment : view.catalog.segments()) {
        if (first || segment.start >= view.log_start) break;
        if (segment.finished() && segment.end < view.log_start &&
            segment.sweep == SweepStage::None && !is_too_old(view.policy, segment, now))
            first = segment.start;
    }
    const int64_t limit = view.policy.retention_bytes;
    return first && limit >= 0 && log_bytes_from(view, view.log_start) >= limit ? std::nullopt
                                                                                : first;
}

void Garbage::add(const RemoteSegment& segment, WallMs now, Duration settle) {
    if (segments.size() < kSegmentsMax) return segments.push_back(doom(segment, now, settle));
    more_segments += 1;
    more_bytes += segment.size;
}

void Garbage::leave_all() {
    for (const Doomed& doomed : segments) {
        more_segments += 1;
        more_bytes += doomed.segment.size;
    }
    segments.clear();
}

Garbage find_garbage(const LeaderView& view, WallMs now, Duration settle,
                     const std::function<bool(const Uuid&)>& in_hand) {
    Garbage garbage;
    const std::optional<Offset> disowned = first_disowned(view, now);
    for (const RemoteSegment& segment : view.catalog.segments()) {
        if (disowned && segment.finished() && segment.end >= *disowned &&
            segment.end < view.log_start)
            continue;
        if (is_garbage(view, segment, now, settle, in_hand) && !in_hand(segment.id)) {
            garbage.add(segment, now, settle);
        }
    }
    return garbage;
}

}  // namespace millrace::tiering
