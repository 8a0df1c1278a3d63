// src/tiering/mount.cc: the choice of a branch, from the newest segment backwards.
#include "millrace/tiering/mount.h"

#include <algorithm>
#include <tuple>
#include <utility>

namespace millrace::tiering {
namespace {

LeaderEpoch mounted_epoch_near(const RemoteSegment& segment, Offset offset) {
    return epoch_at(segment.epochs.view(), std::min(offset, segment.end))
        .value_or(segment.epochs.front().epoch);
}

/// The segment that comes before `later` in its branch, after a gap if need be. An overlap in the
/// same epoch is proof. Otherwise it is one that ends just there, and the one uploaded last.
const RemoteSegment* mounted_predecessor(const Catalog& all, const RemoteSegment& later) {
    const Offset border = later.start;
    const LeaderEpoch epoch = mounted_epoch_near(later, border);
    const auto rank = [&](const RemoteSegment& segment) {
        return std::tuple(std::min(segment.end + 1, border),
                          segment.end >= border && mounted_epoch_near(segment, border) == epoch,
                          segment.end < border, segment.event_time, segment.id);
    };
    const auto& segments = all.segments();
    const RemoteSegment* best = nullptr;
    auto at = std::ranges::lower_bound(segments, border, {}, &RemoteSegment::start);
    while (at != segments.begin()) {
        --at;
        const auto position = static_cast<size_t>(at - segments.begin());
        if (best != nullptr && position < all.first_reaching(std::min(best->end, border - 1)))
            break;
        if (mounted_epoch_near(*at, border - 1) > epoch) continue;
        if (best == nullptr || rank(*at) > rank(*best)) best = &*at;
    }
    return best;
}

MountedRange mounted_run(const Catalog& catalog, Offset start, Offset end) {
    for (size_t i = catalog.first_reaching(end); i < catalog.segments().size(); ++i) {
        const RemoteSegment& segment = catalog.segments()[i];
        if (segment.start > end) return {start, end, segment.start};
        end = std::max(end, segment.end + 1);
    }
    return {start, end};
}

}  // namespace

Catalog mounted_catalog(std::vector<RemoteSegment> segments) {
    std::ranges::sort(segments, {}, [](const auto& one) { return std::pair(one.start, one.id); });
    Catalog all;
    for (RemoteSegment& segment : segments)
        all.insert(std::move(segment));
    Catalog branch;
    if (all.empty()) return branch;
    const RemoteSegment* segment = &*std::ranges::max_element(all.segments(), {}, [](auto& one) {
        return std::pair(mounted_epoch_near(one, one.end), one.end);
    });
    for (const RemoteSegment* later = nullptr; segment != nullptr;) {
        RemoteSegment taken = *segment;
        if (later != nullptr) {
            const Lineage lineage{later->epochs.view(), later->end + 1};
            taken.end = std::min(taken.end, agreed_until(taken, lineage, later->start) - 1);
        }
        taken.epochs = std::vector<EpochEntry>{{kMountedEpoch, taken.start}};
        branch.insert(std::move(taken));
        later = segment;
        segment = mounted_predecessor(all, *later);
    }
    return branch;
}

MountedRange advance_mounted(const Catalog& catalog, Offset start, Offset end) {
    const auto first =
        std::ranges::find_if(catalog.segments(), [&](const auto& one) { return one.end >= start; });
    if (first == catalog.segments().end()) return {start, end};
    start = std::max(start, first->start);
    MountedRange best = mounted_run(catalog, start, std::max(start, end));
    if (end > Offset(0)) return best;
    for (MountedRange run = best; run.resumes_at;) {
        run = mounted_run(catalog, *run.resumes_at, *run.resumes_at);
        if (run.end - run.start > best.end - best.start) best = run;
    }
    return best;
}

}  // namespace millrace::tiering
