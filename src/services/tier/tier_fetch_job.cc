// src/services/tier/tier_fetch_job.cc: Fetch, and the aborted transactions that it lists.
#include <algorithm>
#include <tuple>
#include <utility>

#include "services/tier/tier_read_jobs.h"

namespace millrace::services {

namespace {

using tiering::IndexKind;
using tiering::RemoteSegment;
using tiering::Scan;

/// One partition's answer has at most so many ranges, whatever the request allows.
constexpr uint64_t kAnswerRangesMax = 2;
/// Batches outside transactions need no list of aborts, so no more segments are searched for it.
constexpr size_t kNeedlessAbortSegmentsMax = 16;
/// Ranges that are read ahead of a scan through a whole segment.
constexpr uint32_t kWalkWindow = 2;

bool continues(const std::optional<tiering::DerivedAborts>& derived, LeaderEpoch leader_epoch,
               Offset upper) {
    return derived && derived->leader_epoch == leader_epoch && derived->walk.upper() == upper;
}

/// The leader knows the markers from its local start on.
bool has_decided(const tiering::TransactionWalk& walk, Offset offset, Offset local_start) {
    return walk.has_decided(offset) || walk.next() >= local_start;
}

}  // namespace

// --- aborted transactions without an index

TransactionJob::TransactionJob(TierLoader& loader, broker::RemoteSpan span, RemoteSegment segment,
                               Offset upper, Offset wanted)
    : ScanJob(loader, std::move(span)),
      segment_(std::move(segment)),
      upper_(upper),
      wanted_offset_(wanted) {
    span_.upper = span_.local_start;  // a marker may lie above the last stable offset
    wanted_.max_bytes = loader.buffer().range_bytes();
    wanted_.min_one_batch = true;
    wanted_.lists_transactions = true;
    window_ = kWalkWindow;
}

void TransactionJob::go_on(const ReplicaView& replica) {
    std::optional<tiering::DerivedAborts>& derived =
        loader_.target(replica, segment_).cached.derived;
    if (!continues(derived, span_.leader_epoch, upper_))
        derived = {span_.leader_epoch, tiering::TransactionWalk(segment_.start, upper_)};
    const Offset next = derived->walk.next();
    if (has_decided(derived->walk, wanted_offset_, span_.local_start)) return finish();
    const bool is_own = next < upper_;
    const RemoteSegment* const segment =
        is_own ? &segment_ : replica.catalog->holding(next, lineage());
    if (segment == nullptr) return fail_for_lack_of(replica, next);
    const ReadTarget target = loader_.target(replica, *segment);
    if (at_ != next || scanned_id_ != segment->id) {
        scanned_id_ = segment->id;
        move_to(next, target,
                derived->segment_id == segment->id ? std::optional(derived->place) : std::nullopt);
    }
    const Scan* const found = scan(target);
    if (found == nullptr) return;
    const bool has_batches = found->end == Scan::End::Found;
    const Status status =
        derived->walk.add(found->steps, has_batches ? found->next.offset : stretch_end(*segment));
    if (!status.ok())
        return fail(replica, object_problem(target, tiering::ObjectKind::Log, status.message()));
    derived->segment_id = segment->id;
    derived->place = found->next;
    again_ = true;
}

/// Its segment may begin below the replica's epochs.
Offset TransactionJob::stretch_end(const RemoteSegment& segment) const {
    return at_ < upper_ ? std::min(upper_, span_.upper) : ScanJob::stretch_end(segment);
}

// --- Fetch

FetchJob::FetchJob(TierLoader& loader, broker::RemoteRead read, int64_t max_bytes)
    : ScanJob(loader, std::move(read.span)),
      read_committed_(read.read_committed),
      of_repair_(read.of_repair),
      began_(loader.time_now()) {
    answer_.aborted = std::move(read.aborted);
    wanted_.max_bytes = std::min(static_cast<uint64_t>(std::max<int64_t>(max_bytes, 0)),
                                 kAnswerRangesMax * loader.buffer().range_bytes());
    wanted_.min_one_batch = read.local_bytes_before == 0;
}

int64_t FetchJob::expected_bytes() const {
    return static_cast<int64_t>(std::min(wanted_.max_bytes, segment_bytes_));
}

void FetchJob::go_on(const ReplicaView& replica) {
    // It expired meanwhile. The partition says so in its next answer.
    if (span_.from < replica.log_start) return finish();
    if (transactions_) return await_transactions();
    if (at_ >= span_.upper) {
        const auto epoch =
            replica.mounted ? std::nullopt : tiering::epoch_at(lineage().epochs, span_.from);
        answer_.records.append(
            tiering::empty_batch(span_.from, span_.upper, epoch.value_or(kNoLeaderEpoch)));
        return finish();
    }
    const RemoteSegment* const segment = replica.catalog->holding(at_, lineage());
    if (segment == nullptr)
        return of_repair_ ? note_absence(replica) : fail_for_lack_of(replica, at_);
    segment_bytes_ = static_cast<uint64_t>(segment->size);
    const ReadTarget target = loader_.target(replica, *segment);
    Scan* const found = scan(target);
    if (found == nullptr) return;
    if (found->end == Scan::End::Exhausted) {
        move_to(stretch_end(*segment));
        again_ = true;
        return;
    }
    if (found->end == Scan::End::Found) {
        if (read_committed_ && !collect_aborts(target, *found)) return;
        answered_from_ = *segment;
        cursor_ = {found->first, found->next, tiering::ReadBuffer::next_window(window_, waited_)};
        answer_.records = std::move(found->records);
    }
    finish();
}

/// A repair that found no batches has not shown that a client could read them.
void FetchJob::on_done() {
    if (!of_repair_ || size() > 0 || error() != ErrorCode::None) ScanJob::on_done();
}

/// The epochs of missing offsets may be wrong, so a segment with other epochs proves no absence.
void FetchJob::note_absence(const ReplicaView& replica) {
    if (renews(replica)) return;
    if (at_ > span_.from) {  // a segment has shown a gap up to there
        span_.upper = at_;
        again_ = true;
        return;
    }
    const RemoteSegment* const earlier = replica.catalog->preceding(at_, lineage());
    if (earlier != nullptr && !std::ranges::equal(span_.epochs, earlier->epochs)) {
        span_.epochs.assign(earlier->epochs.begin(), earlier->epochs.end());
        span_.upper = std::min(span_.upper, earlier->end + 1);
        again_ = true;
        return;
    }
    const Offset until = std::min(replica.catalog->next_stored(at_), span_.upper);
    if (until <= at_) return finish();
    // A catalog that lags may lack an upload, and the repair would then give its offsets up.
    if (!replica.mounted && replica.complete_at < began_) {
        loader_.views().catch_up(replica.name.id());
        return wait_for_catalog();
    }
    answer_.lacks_until = until;
    finish();
}

/// Afterwards the batches are read again. Meanwhile this job keeps none of them in memory.
void FetchJob::await_transactions() {
    transactions_->advance();
    if (!transactions_->is_done()) {
        wait.retry_at = transactions_->wait.retry_at;
        wait.stalled = transactions_->wait.stalled;
        return;
    }
    wait.problem = std::exchange(transactions_, nullptr)->wait.problem;
    again_ = wait.problem.empty();
}

/// The search is for the whole segment, so that its later fetches find it done.
bool FetchJob::search_indexes(const ReadTarget& target, const Scan& found) {
    tiering::AbortSearch& search = target.cached.aborts;
    const Offset upper = tiering::agreed_until(target.segment, lineage(), at_);
    if (search.leader_epoch != span_.leader_epoch || search.upper != upper) {
        search = {span_.leader_epoch, upper, target.segment.start, 0, false, {}};
    }
    for (size_t passed = 0; !search.complete && search.next < span_.local_start; ++passed) {
        if (!found.transactional && search.segments >= kNeedlessAbortSegmentsMax) break;
        if (passed == kSegmentsInARowMax) {
            yield();
            return false;
        }
        const bool is_own = search.segments == 0;
        const RemoteSegment* const segment =
            is_own ? &target.segment : target.replica.catalog->holding(search.next, lineage());
        if (segment == nullptr) {
            if (!found.transactional) break;
            fail_for_lack_of(target.replica, search.next);
            return false;
        }
        const Offset until =
            is_own ? upper : tiering::agreed_until(*segment, lineage(), search.next);
        if (!segment->txn_index_empty) {
            const ReadTarget other = loader_.target(target.replica, *segment);
            wait.pinned.resize(kept_pins_);
            const std::optional<Buffer> index = loader_.aborts(other, wait);
            if (!index && std::exchange(wait.problem, {}).empty()) return false;
            const Result<bool> complete =
                index ? tiering::collect_aborts(index->view(), search.next, until, upper,
                                                search.aborts)
                      : Result<bool>(Status(Errc::Corrupt, "it is missing or damaged"));
            const auto stored = complete.ok() ? loader_.manifest(other, wait) : nullptr;
            if (!stored || !stored->can_check(IndexKind::Transaction)) search.is_unsure = true;
            search.complete = !complete.ok() || *complete;
        }
        search.next = until;
        ++search.segments;
    }
    return true;
}

bool FetchJob::collect_aborts(const ReadTarget& target, const Scan& found) {
    if (!search_indexes(target, found)) return false;
    const tiering::AbortSearch& search = target.cached.aborts;
    const bool derives = search.is_unsure && found.transactional;
    std::vector<tiering::RemoteAbort> from_batches;
    if (derives) {
        const std::optional<tiering::DerivedAborts>& derived = target.cached.derived;
        if (!continues(derived, span_.leader_epoch, search.upper) ||
            !has_decided(derived->walk, found.next.offset, span_.local_start)) {
            transactions_ = std::make_shared<TransactionJob>(loader_, span_, target.segment,
                                                             search.upper, found.next.offset);
            transactions_->wait.call = wait.call;
            transactions_->wake = wake;
            move_to(at_, found.first);
            again_ = true;
            return false;
        }
        from_batches = derived->walk.aborts(search.aborts);
        // The leader has listed these already, perhaps with an earlier first offset.
        std::erase_if(from_batches, [&](auto& one) { return one.marker >= span_.local_start; });
    }
    auto& aborted = answer_.aborted;
    for (const tiering::RemoteAbort& abort : derives ? from_batches : search.aborts) {
        if (abort.marker >= at_) aborted.push_back(abort.transaction);
    }
    std::erase_if(aborted, [&](const auto& one) { return one.first_offset >= found.next.offset; });
    std::sort(aborted.begin(), aborted.end(), [](const auto& a, const auto& b) {
        return std::tie(a.first_offset, a.producer_id) < std::tie(b.first_offset, b.producer_id);
    });
    aborted.erase(std::unique(aborted.begin(), aborted.end()), aborted.end());
    return true;
}

broker::RemoteRecords FetchJob::deliver() {
    wait.pinned.clear();
    if (!answered_from_) answer_.aborted.clear();
    const ReplicaView* const replica = loader_.views().last({span_.topic_id, span_.partition});
    if (replica == nullptr || size() == 0) return std::move(answer_);
    loader_.count_fetch(replica->name, size());
    if (!answered_from_) return std::move(answer_);

    tiering::CachedSegment& cached = loader_.target(*replica, *answered_from_).cached;
    cached.keep_cursor(at_, cursor_);
    loader_.buffer().pass(cached, cursor_.first.position, cursor_.next.position);
    const Offset next = cursor_.next.offset;
    if (next >= stretch_end(*answered_from_) && next < span_.upper) {
        if (const RemoteSegment* const segment = replica->catalog->holding(next, lineage())) {
            // The window goes with the reader.
            const tiering::ScanPlace place{segment->start == next ? 0 : UINT64_MAX, next};
            tiering::CachedSegment& following = loader_.target(*replica, *segment).cached;
            if (!following.cursor_for(next)) {
                following.keep_cursor(next, {place, place, cursor_.window});
            }
        }
    }
    return std::move(answer_);
}

}  // namespace millrace::services
