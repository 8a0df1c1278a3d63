// src/tiering/catalog.cc: replay of a partition's records, and look-ups by lineage.
#include "millrace/tiering/catalog.h"

#include <algorithm>
#include <tuple>
#include <utility>

namespace millrace::tiering {
namespace {

/// The offset at which the epoch that has `offset` ends, at most `end`.
Offset stretch_end(std::span<const EpochEntry> epochs, Offset offset, Offset end) {
    const auto next = std::ranges::upper_bound(epochs, offset, {}, &EpochEntry::start_offset);
    return next == epochs.end() ? end : std::min(end, next->start_offset);
}

bool may_follow(SegmentState from, SegmentState to) {
    switch (to) {
        case SegmentState::CopyStarted: return false;
        case SegmentState::CopyFinished: return from == SegmentState::CopyStarted;
        case SegmentState::DeleteStarted: return from < SegmentState::DeleteStarted;
        case SegmentState::DeleteFinished: return from == SegmentState::DeleteStarted;
    }
    return false;
}

}  // namespace

Offset agreed_until(const RemoteSegment& segment, const Lineage& lineage, Offset from) {
    const Offset end = std::min(segment.end + 1, lineage.log_end);
    Offset at = from;
    while (segment.start <= at && at < end) {
        const std::optional<LeaderEpoch> epoch = epoch_at(segment.epochs.view(), at);
        if (!epoch || epoch != epoch_at(lineage.epochs, at)) break;
        at = stretch_end(lineage.epochs, at, stretch_end(segment.epochs.view(), at, end));
    }
    return at;
}

bool is_valid(const RemoteSegment& segment, const Lineage& lineage) {
    if (lineage.epochs.empty() || segment.epochs.empty()) return false;
    // A segment that was uploaded after the log start had moved into it has no epoch below that.
    const Offset from = std::max(
        {segment.start, segment.epochs.front().start_offset, lineage.epochs.front().start_offset});
    return from <= segment.end && agreed_until(segment, lineage, from) > segment.end;
}

Catalog::Applied Catalog::apply(const SegmentRecord& record) {
    const RemoteSegment& given = record.segment;
    if (!record.is_update) {
        if (given.state != SegmentState::CopyStarted) return Applied::Dropped;
        if (insert(given)) return Applied::Changed;
        return find(given.id)->state == given.state ? Applied::Repeated : Applied::Dropped;
    }
    const size_t position = position_of(given.id);
    if (position == segments_.size()) return Applied::Dropped;
    RemoteSegment& segment = segments_[position];
    if (given.state == segment.state) return Applied::Repeated;
    if (!may_follow(segment.state, given.state)) return Applied::Dropped;
    if (given.state == SegmentState::DeleteFinished) {
        erase(given.id);
        return Applied::Changed;
    }
    if (segment.finished()) {
        const LeaderEpoch last = segment.epochs.back().epoch;
        note_deleted({segment.end, epoch_at(segment.epochs.view(), segment.end).value_or(last)});
    }
    count(segment, -1);
    segment.state = given.state;
    if (given.state == SegmentState::DeleteStarted) segment.sweep = SweepStage::None;
    segment.broker = given.broker;
    segment.event_time = given.event_time;
    segment.custom = given.custom;
    count(segment, 1);
    if (segment.finished()) mark_superseded_by(segment);
    return Applied::Changed;
}

Catalog::Applied Catalog::apply(const SweepStep& step, Offset at) {
    SweepStage from = SweepStage::Marked;
    SweepStage to = SweepStage::None;
    if (step.kind == SweepStep::Kind::Mark) {
        mark_ = at;
        std::swap(from, to);
    } else if (step.kind == SweepStep::Kind::Confirm) {
        if (open_mark() != step.mark) return Applied::Dropped;
        to = SweepStage::Confirmed;
    }
    Applied applied = Applied::Repeated;
    for (RemoteSegment& segment : segments_) {
        if (segment.sweep != from || segment.state == SegmentState::DeleteStarted) continue;
        count(segment, -1);
        segment.sweep = to;
        count(segment, 1);
        applied = Applied::Changed;
    }
    return applied;
}

/// Kafka's index has, for each epoch, one segment for each first offset. A segment that reaches the
/// highest offset also replaces those that begin after it.
void Catalog::mark_superseded_by(const RemoteSegment& newer) {
    bool is_highest = true;
    for (size_t i = first_reaching(newer.end + 1); is_highest && i < segments_.size(); ++i) {
        is_highest = !segments_[i].finished() || segments_[i].end <= newer.end;
    }
    const Lineage lineage{newer.epochs.view(), newer.end + 1};
    for (auto older = std::ranges::lower_bound(segments_, newer.start, {}, &RemoteSegment::start);
         older != segments_.end() && older->start <= (is_highest ? newer.end : newer.start);
         ++older) {
        if (&*older == &newer || !older->finished()) continue;
        if (agreed_until(*older, lineage, older->start) > older->end) older->superseded = true;
    }
}

bool Catalog::insert(RemoteSegment segment) {
    const auto same = std::ranges::equal_range(segments_, segment.start, {}, &RemoteSegment::start);
    if (std::ranges::find(same, segment.id, &RemoteSegment::id) != same.end()) return false;
    widest_ = std::max(widest_, segment.end - segment.start);
    count(segment, 1);
    segments_.insert(same.end(), std::move(segment));
    return true;
}

void Catalog::erase(const Uuid& id) {
    const size_t position = position_of(id);
    if (position == segments_.size()) return;
    count(segments_[position], -1);
    segments_.erase(segments_.begin() + static_cast<std::ptrdiff_t>(position));
    if (segments_.empty()) widest_ = 0;
}

void Catalog::set_missing(const Uuid& id, bool missing) {
    const size_t position = position_of(id);
    if (position == segments_.size()) return;
    RemoteSegment& segment = segments_[position];
    count(segment, -1);
    segment.missing = missing;
    count(segment, 1);
}

void Catalog::count(const RemoteSegment& segment, int sign) {
    ++revision_;
    const auto adjust = [sign](size_t& sum) { sum = sign > 0 ? sum + 1 : sum - 1; };
    if (segment.sweep == SweepStage::Marked) adjust(marked_count_);
    if (segment.sweep == SweepStage::Confirmed) adjust(confirmed_count_);
    if (!segment.finished()) return;
    adjust(finished_count_);
    if (segment.missing) adjust(missing_count_);
    finished_bytes_ += int64_t{sign} * segment.size;
}

/// Uploads change the last segments and expiry the first, so the search begins at both ends.
size_t Catalog::position_of(const Uuid& id) const {
    const size_t size = segments_.size();
    for (size_t step = 0; step * 2 < size; ++step) {
        if (segments_[size - 1 - step].id == id) return size - 1 - step;
        if (segments_[step].id == id) return step;
    }
    return size;
}

const RemoteSegment* Catalog::find(const Uuid& id) const {
    const size_t position = position_of(id);
    return position == segments_.size() ? nullptr : &segments_[position];
}

size_t Catalog::first_reaching(Offset offset) const {
    if (offset.value <= widest_) return 0;
    const auto first =
        std::ranges::lower_bound(segments_, offset - widest_, {}, &RemoteSegment::start);
    return static_cast<size_t>(first - segments_.begin());
}

const RemoteSegment* Catalog::holding(Offset offset, LeaderEpoch epoch) const {
    const RemoteSegment* best = nullptr;
    for (size_t i = first_reaching(offset); i < segments_.size(); ++i) {
        const RemoteSegment& segment = segments_[i];
        if (segment.start > offset) break;
        if (!segment.finished() || segment.end < offset) continue;
        if (epoch_at(segment.epochs.view(), offset) != epoch) continue;
        if (best == nullptr || segment.end >= best->end) best = &segment;
    }
    return best;
}

const RemoteSegment* Catalog::holding(Offset offset, const Lineage& lineage) const {
    const RemoteSegment* best = nullptr;
    std::tuple<bool, bool, Offset> best_rank{false, false, offset};
    for (size_t i = first_reaching(offset); i < segments_.size(); ++i) {
        const RemoteSegment& segment = segments_[i];
        if (segment.start > offset) break;
        if (!segment.finished() || segment.end < offset) continue;
        const Offset until = agreed_until(segment, lineage, offset);
        if (until == offset) continue;
        const std::tuple rank{!segment.missing, is_valid(segment, lineage), until};
        if (rank < best_rank) continue;
        best = &segment;
        best_rank = rank;
    }
    return best;
}

const RemoteSegment* Catalog::preceding(Offset offset, const Lineage& lineage) const {
    const auto is_continued = [&](const RemoteSegment* segment) {
        while (segment != nullptr && !segment->epochs.empty()) {
            const LeaderEpoch last = segment->epochs.back().epoch;
            const auto own = std::ranges::find(lineage.epochs, last, &EpochEntry::epoch);
            if (own != lineage.epochs.end() && own->start_offset > offset)
                return stretch_end(lineage.epochs, own->start_offset, lineage.log_end) >
                       segment->end;
            segment = holding(segment->end + 1, last);
        }
        return false;
    };
    for (size_t i = first_reaching(offset); i < segments_.size(); ++i) {
        const RemoteSegment& segment = segments_[i];
        if (segment.start > offset) break;
        if (segment.finished() && segment.end >= offset && is_continued(&segment)) return &segment;
    }
    return nullptr;
}

Offset Catalog::next_stored(Offset from) const {
    for (size_t i = first_reaching(from); i < segments_.size(); ++i) {
        const RemoteSegment& segment = segments_[i];
        if (segment.finished() && segment.end >= from) return std::max(segment.start, from);
    }
    return Offset(INT64_MAX);
}

const RemoteSegment* Catalog::first_at_time(WallMs time, Offset from,
                                            const Lineage& lineage) const {
    for (size_t i = first_reaching(from); i < segments_.size(); ++i) {
        const RemoteSegment& segment = segments_[i];
        if (segment.finished() && segment.end >= from && segment.max_timestamp >= time &&
            is_valid(segment, lineage)) {
            return &segment;
        }
    }
    return nullptr;
}

TieredEnd Catalog::chain_end(Offset local_start, const Lineage& lineage) const {
    Offset next = local_start;
    bool found = false;
    for (size_t i = first_reaching(next - 1); i < segments_.size(); ++i) {
        const RemoteSegment& segment = segments_[i];
        if (segment.start > next) break;
        if (!segment.dependable() || segment.end + 1 < next) continue;
        if (segment.epochs.front().start_offset > next || !is_valid(segment, lineage)) continue;
        next = segment.end + 1;
        found = true;
    }
    if (!found) return {};
    return {next - 1, epoch_at(lineage.epochs, next - 1).value_or(kNoLeaderEpoch)};
}

void Catalog::note_deleted(TieredEnd end) {
    const auto place = std::ranges::lower_bound(deleted_ends_, end.epoch, {}, &TieredEnd::epoch);
    if (place != deleted_ends_.end() && place->epoch == end.epoch) {
        place->offset = std::max(place->offset, end.offset);
        return;
    }
    deleted_ends_.insert(place, end);
    if (deleted_ends_.size() > kDeletedEndsMax) deleted_ends_.erase(deleted_ends_.begin());
}

}  // namespace millrace::tiering
