// src/storage/segment_digests.cc: writes a log's digests, and holds the segments against them.
#include "storage/segment_digests.h"

#include <algorithm>
#include <utility>

#include "millrace/base/log.h"
#include "storage/log_state.h"

namespace millrace::storage {
namespace {

constexpr LogChannel kDigestsLog{"storage"};

/// Without its aborts. Nothing if the segment's end is damaged, which its repair will mend.
Result<std::optional<SegmentDigest>> digest_of(Log::State& log, size_t index) {
    Segment& segment = *log.segments[index];
    // A change of the log must not fail because its bytes have left the page cache.
    const LookUp waits(log.home, nullptr);
    const Result<Offset> end =
        index + 1 < log.segments.size() ? segment.next_offset() : log.batches_end;
    if (end.status().errc() == Errc::Corrupt) return std::optional<SegmentDigest>();
    MILLRACE_TRY(end.status());
    return std::optional(
        SegmentDigest{segment.base(), static_cast<int64_t>(segment.size_bytes()), *end});
}

enum class Listing : uint8_t { Silent, Has, Lacks };

/// What the list of the last cleaning says of a segment. It has the versions before and after that
/// cleaning. A crash may leave either, which is safe because a tombstone outlives the values before
/// it by one cleaning at least.
Listing listing_of(const std::optional<GapsBelow>& gaps, const Segment& segment) {
    Listing listing = Listing::Silent;
    if (!gaps) return listing;
    for (const CleanedSegment& listed : gaps->segments) {
        if (listed.base == segment.base() && listed.size_bytes == segment.size_bytes())
            return Listing::Has;
        // Above the offset, a truncation may have changed it.
        if (listed.base <= segment.base() && segment.base() < listed.next_base &&
            listed.next_base <= gaps->offset)
            listing = Listing::Lacks;
    }
    return listing;
}

/// Whether the digest is of the last version that the list has. No later swap can then explain
/// another segment. The list has only sizes, which an older copy may have by chance.
bool is_last_version(const GapsBelow& gaps, const SegmentDigests& digests, Offset base) {
    const auto last = std::find_if(gaps.segments.rbegin(), gaps.segments.rend(),
                                   [&](const CleanedSegment& one) { return one.base == base; });
    return last != gaps.segments.rend() && digests.had_gap_after(*last);
}

}  // namespace

Status store_digests(Log::State& log, DigestsAt at) {
    if (!log.heals || (log.keeper == nullptr && at != DigestsAt::LoadEnd)) return {};
    const LogDamage& damage = log.known_damage();
    const bool is_wanted = log.met_transactions || log.config->cleanup_compact ||
                           log.config->tiered || has_stored_offsets(damage) ||
                           log.markers.awaits_comparison();
    if (!log.markers.has_digests() && (!is_wanted || log.log_end == log.segments.front()->base()))
        return {};
    SegmentDigests digests{log.markers.cleaned_to(), log.met_transactions,
                           has_stored_offsets(damage) && at != DigestsAt::RepairEnd};
    digests.awaits_comparison = log.markers.awaits_comparison();
    if (at != DigestsAt::RepairEnd) digests.outdated = damage.outdated;
    for (size_t i = 0; i < log.segments.size(); ++i) {
        MILLRACE_TRY_ASSIGN(std::optional<SegmentDigest> digest, digest_of(log, i));
        if (!digest) continue;
        const TxnIndex& index = log.segments[i]->txns();
        const OffsetRange offsets{digest->base, log.end_of_segment(i)};
        if (index.is_checked() && !damage.missing.overlaps(offsets) &&
            !damage.unreplayed.overlaps(offsets)) {
            digest->aborts = index.count();
            digest->aborts_crc = index.crc();
        }
        digests.segments.push_back(*digest);
    }
    return log.markers.store_digests(log.home, log.sync, digests);
}

std::vector<CleanedSegment> sealed_segments(const Log::State& log) {
    std::vector<CleanedSegment> sealed;
    for (size_t i = 0; i + 1 < log.segments.size(); ++i) {
        sealed.push_back(
            {log.segments[i]->base(), log.segments[i]->size_bytes(), log.end_of_segment(i)});
    }
    return sealed;
}

bool is_recorded_size(const std::optional<SegmentDigests>& digests,
                      const std::optional<GapsBelow>& gaps, Offset base, uint64_t size_bytes) {
    if (const SegmentDigest* known = digests ? digests->find(base) : nullptr)
        return std::cmp_equal(size_bytes, known->size_bytes);
    return gaps && std::ranges::any_of(gaps->segments, [&](const CleanedSegment& listed) {
               return listed.base == base && listed.size_bytes == size_bytes;
           });
}

Result<DigestFindings> compare_with_digests(Log::State& log,
                                            const std::optional<SegmentDigests>& digests,
                                            const std::optional<GapsBelow>& gaps) {
    DigestFindings found;
    const Offset cleaned_to = log.markers.cleaned_to();
    const bool is_list_older = gaps && gaps->offset < cleaned_to;
    log.met_transactions = log.met_transactions || (digests && digests->has_transactions);
    for (size_t i = 0; i < log.segments.size(); ++i) {
        Segment& segment = *log.segments[i];
        TxnIndex& index = segment.txns();
        log.met_transactions = log.met_transactions || index.exists();
        const SegmentDigest* known = digests ? digests->find(segment.base()) : nullptr;
        std::optional<SegmentDigest> now;
        if (known != nullptr) {
            MILLRACE_TRY_ASSIGN(now, digest_of(log, i));
        }
        const bool is_same =
            now && now->size_bytes == known->size_bytes && now->next_offset == known->next_offset;
        if (is_same && !index.is_checked() && known->aborts == index.count()) {
            index.vouch(static_cast<uint32_t>(known->aborts_crc));
        } else if (is_same && !index.is_checked() && known->aborts != SegmentDigest::kUnchecked) {
            found.wrong_indexes.push_back(segment.base());
        }
        if (!is_same) log.markers.on_not_cleaned(segment.base());
        const OffsetRange offsets{segment.base(), log.end_of_segment(i)};
        const bool is_smaller = now && now->size_bytes < known->size_bytes;
        if (i + 1 == log.segments.size() && is_smaller && now->next_offset == known->next_offset) {
            found.changed.add(offsets);
            found.shrunk.add(offsets);
        }
        if (segment.size_bytes() == 0 || i + 1 == log.segments.size()) continue;
        const Listing listing = listing_of(gaps, segment);
        // A crash in a cleaning leaves the digests behind the segments, and the list explains that.
        const bool is_unexplained = !is_same && log.end_of_segment(i) <= cleaned_to &&
                                    (listing != Listing::Has || is_list_older);
        // Also above `cleaned_to`, where a partial cleaning has swapped segments.
        const bool is_earlier = !is_same && now && gaps && offsets.end <= gaps->offset &&
                                is_last_version(*gaps, *digests, segment.base());
        if (listing == Listing::Lacks || is_unexplained || is_earlier) {
            if (is_same && digests->is_damaged) found.repaired.add(offsets);
            found.outdated.add(offsets);
        } else if (!is_same && listing == Listing::Silent && digests &&
                   !digests->segments.empty() && segment.base() < digests->segments.back().base) {
            found.changed.add(offsets);
            if (is_smaller) found.shrunk.add(offsets);
        }
    }
    if (gaps) log.markers.on_not_cleaned(gaps->offset);
    return found;
}

Status doubt_uncleaned(Log::State& log, const OffsetRanges& segments) {
    log_error(kDigestsLog,
              "{}: the segments of offsets {} have records that the cleaner has removed, according "
              "to its checkpoint; deleted keys may be back",
              log.partition.to_string(), segments.to_string());
    UnconfirmedOffsets unconfirmed = log.markers.unconfirmed();
    for (const OffsetRange& range : segments.all())
        unconfirmed.served.add(range);
    MILLRACE_TRY(log.store_unconfirmed(std::move(unconfirmed)));
    LogDamage damage = log.known_damage();
    damage.doubted.add(
        {log.segments.front()->base(), std::max(log.high_watermark, log.markers.claimed_clean())});
    log.markers.on_claim_refuted();
    return log.store_damage(std::move(damage));
}

}  // namespace millrace::storage
