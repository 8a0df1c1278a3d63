// src/tiering/verify.cc: missing objects, gaps in a log, and objects without a record.
#include "millrace/tiering/verify.h"

#include <algorithm>
#include <set>
#include <utility>

namespace millrace::tiering {
namespace {

std::set<Uuid> recorded_ids(const Catalog& catalog, bool only_finished) {
    std::set<Uuid> ids;
    for (const RemoteSegment& segment : catalog.segments()) {
        if (segment.finished() || !only_finished) ids.insert(segment.id);
    }
    return ids;
}

bool describes_its_segment(const StoredSegment& stored) {
    return stored.manifest && stored.manifest->has_segment;
}

bool is_stored_elsewhere(const RemoteSegment& segment, std::string_view location) {
    std::string prefix = object_prefix(segment).value_or("");
    if (prefix.ends_with('/')) prefix.pop_back();
    return !location.ends_with(prefix);
}

void find_damaged(const VerifyInput& input, std::string_view location,
                  std::vector<Finding>& findings) {
    const std::set<Uuid> finished_before = recorded_ids(input.before, true);
    const auto name = [](const StoredSegment& stored) {
        return std::pair(stored.start, stored.id);
    };
    for (const RemoteSegment& segment : input.after.segments()) {
        if (!segment.finished() || !finished_before.contains(segment.id)) continue;
        if (segment.end < input.log->log_start) continue;
        const std::pair wanted(segment.start, segment.id);
        const auto stored = std::ranges::lower_bound(input.stored, wanted, {}, name);
        const bool is_there = stored != input.stored.end() && name(*stored) == wanted;
        if (!is_there && is_stored_elsewhere(segment, location)) continue;
        std::string problem = is_there ? stored->problem : "it has no objects";
        if (is_there && stored->manifest && stored->manifest->segment.size != segment.size) {
            problem = "its manifest and its record differ in size";
        }
        if (problem.empty()) continue;
        findings.push_back({Finding::Kind::Damaged, segment.start, segment.end, nullptr,
                            "segment " + segment.id.to_string() + ": " + problem});
    }
}

/// Walks the log from its start. Returns the unrecorded segments that it needed.
std::set<Uuid> find_gaps(const VerifyInput& input,
                         const std::vector<const StoredSegment*>& unrecorded,
                         std::vector<Finding>& findings) {
    struct Piece {
        const RemoteSegment* segment;
        const StoredSegment* unrecorded;  // null if it has a record
        Offset start() const { return std::max(segment->start, segment->epochs[0].start_offset); }
    };
    std::vector<Piece> pieces;
    for (const RemoteSegment& segment : input.after.segments()) {
        if (segment.finished()) pieces.push_back({&segment, nullptr});
    }
    for (const StoredSegment* stored : unrecorded) {
        if (describes_its_segment(*stored)) pieces.push_back({&stored->manifest->segment, stored});
    }
    std::ranges::stable_sort(pieces, {}, &Piece::start);

    const LiveLog& log = *input.log;
    const auto reach = [&log](const RemoteSegment& segment, Offset from) {
        if (log.epochs.empty()) return segment.end + 1;
        return agreed_until(segment, {log.epochs, log.log_end}, from);
    };
    std::set<Uuid> needed;
    std::vector<Piece> open;  // that begin at or below `at`, and have the log's record there
    size_t next = 0;
    // A follower may have less on its disk than the leader.
    const Offset end =
        log.log_start < log.local_start ? std::max(log.log_end, log.local_start) : log.local_start;
    for (Offset at = log.log_start; at < end;) {
        for (; next < pieces.size() && pieces[next].start() <= at; ++next) {
            open.push_back(pieces[next]);
        }
        std::erase_if(open, [&](const Piece& piece) { return reach(*piece.segment, at) <= at; });
        if (open.empty()) {
            const Offset until = next < pieces.size() ? pieces[next].start() : end;
            if (at < log.local_start) {
                findings.push_back({Finding::Kind::Gap, at, std::min(until, log.local_start) - 1,
                                    nullptr, "no segment has these offsets"});
            }
            at = until;
            continue;
        }
        const Piece best = *std::ranges::max_element(open, {}, [&](const Piece& piece) {
            return std::pair(piece.unrecorded == nullptr, reach(*piece.segment, at));
        });
        if (best.unrecorded != nullptr) {
            needed.insert(best.segment->id);
            findings.push_back({Finding::Kind::Unrecorded, best.segment->start, best.segment->end,
                                best.unrecorded,
                                "segment " + best.segment->id.to_string() + " has no record"});
        }
        at = reach(*best.segment, at);
    }
    return needed;
}

/// Whether the objects may be the only copy of offsets that are damaged or, if their own end is
/// not known, in a gap.
bool may_mend(const StoredSegment& stored, Offset last, const std::vector<Finding>& findings) {
    if (!stored.sizes[static_cast<size_t>(ObjectKind::Log)]) return false;
    return std::ranges::any_of(findings, [&](const Finding& found) {
        if (found.kind == Finding::Kind::Unrecorded || stored.start > found.last) return false;
        return last == kNoOffset || (found.kind == Finding::Kind::Damaged && found.first <= last);
    });
}

}  // namespace

bool has_unrecorded_segments(const Catalog& catalog, const std::vector<StoredSegment>& stored) {
    const std::set<Uuid> known = recorded_ids(catalog, false);
    return std::ranges::any_of(stored, [&known](const StoredSegment& one) {
        return describes_its_segment(one) && !known.contains(one.id);
    });
}

std::vector<Finding> verify_partition(const VerifyInput& input, std::string_view location) {
    std::set<Uuid> known = recorded_ids(input.before, false);
    known.merge(recorded_ids(input.after, false));
    std::vector<const StoredSegment*> unrecorded;
    for (const StoredSegment& stored : input.stored) {
        if (!known.contains(stored.id)) unrecorded.push_back(&stored);
    }
    std::vector<Finding> findings;
    std::set<Uuid> needed;
    if (input.log) {
        find_damaged(input, location, findings);
        needed = find_gaps(input, unrecorded, findings);
    }
    const std::vector<Finding> losses = findings;
    for (const StoredSegment* stored : unrecorded) {
        const Offset last =
            describes_its_segment(*stored) ? stored->manifest->segment.end : kNoOffset;
        if (needed.contains(stored->id) || may_mend(*stored, last, losses)) continue;
        findings.push_back({Finding::Kind::Orphan, stored->start, last, stored,
                            "segment " + stored->id.to_string() + " has no record"});
    }
    return findings;
}

}  // namespace millrace::tiering
