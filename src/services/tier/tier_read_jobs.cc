// src/services/tier/tier_read_jobs.cc: Fetch, look-ups by time and a new replica's start.
#include "services/tier/tier_read_jobs.h"

#include <fmt/core.h>

#include <algorithm>
#include <tuple>
#include <utility>

#include "millrace/tiering/keys.h"

namespace millrace::services {

namespace {

using tiering::IndexKind;
using tiering::RemoteSegment;
using tiering::Scan;

/// Requested beyond the answer, for the batches between an index entry and the first wanted one.
constexpr uint64_t kScanSlackBytes = uint64_t{16} << 10;
constexpr uint64_t kTimeScanBytes = uint64_t{256} << 10;
/// One partition's answer has at most so many ranges, whatever the request allows.
constexpr uint64_t kAnswerRangesMax = 2;
/// Batches outside transactions need no list of aborts, so no more segments are searched for it.
constexpr size_t kNeedlessAbortSegmentsMax = 16;
constexpr uint64_t kIndexFingerprint = UINT64_MAX;

std::string object_problem(const ReadTarget& target, tiering::ObjectKind kind,
                           std::string_view problem) {
    const ReplicaView& replica = target.replica;
    return fmt::format("{}: {}",
                       replica.store->location(object_key(replica.stored_as, target.segment, kind)),
                       problem);
}

}  // namespace

void ReadJob::advance() {
    if (done_ || computing_) return;
    do {
        again_ = false;
        waits_for_catalog_ = false;
        wait.pinned.resize(kept_pins_);
        wait.retry_at = Instant::never();
        wait.stalled = false;
        const ReplicaView* const replica = loader_.view(id_, wait.call);
        if (replica == nullptr) return;
        if (!replica->catalog) return wait_for_catalog();
        go_on(*replica);
    } while (again_ && !done_);
    if (!wait.problem.empty()) {
        error_ = ErrorCode::KafkaStorageError;
        done_ = true;
    }
    // Others may need the room that this one holds while it waits for room itself.
    if (wait.retry_at != Instant::never()) wait.pinned.resize(kept_pins_);
}

void ReadJob::fail(const ReplicaView& replica, std::string problem) {
    loader_.report(replica.name, problem);
    wait.problem = std::move(problem);
    finish();
}

void ReadJob::fail_for_lack_of(const ReplicaView& replica, Offset offset) {
    if (replica.serial > older_views_) {
        return fail(replica, fmt::format("no remote segment has offset {}", offset.value));
    }
    loader_.views().outdate(id_);
    again_ = true;
}

void ReadJob::wait_for_catalog() {
    waits_for_catalog_ = true;
    wait.stalled = true;
    wait.retry_at = loader_.time_now() + TierLoader::kRetryPause;
}

void ReadJob::compute(MoveFunction<void()> work, MoveFunction<void()> done) {
    computing_ = true;
    loader_.compute(std::move(work), [self = weak_from_this(), done = std::move(done)]() mutable {
        const std::shared_ptr<ReadJob> job = self.lock();
        if (!job) return;
        job->computing_ = false;
        done();
        job->wake();
    });
}

bool ReadJob::is_confirmed(const ReadTarget& target, uint64_t fingerprint) {
    if (loader_.buffer().confirms(target.cached, fingerprint, loader_.time_now())) {
        loader_.suspect(id_, target.segment.start);
        return true;
    }
    again_ = true;
    if (++rereads_ > kRereadsMax) {
        fail(target.replica,
             object_problem(target, tiering::ObjectKind::Log, "each read gives other bytes"));
    }
    return false;
}

// --- scans

ScanJob::ScanJob(TierLoader& loader, broker::RemoteSpan span)
    : ReadJob(loader, {span.topic_id, span.partition}), span_(std::move(span)), at_(span_.from) {
    wanted_.usual_batch_bytes_max = loader.buffer().limit();
}

Offset ScanJob::stretch_end(const RemoteSegment& segment) const {
    return std::min(span_.upper, tiering::agreed_until(segment, lineage(), at_));
}

void ScanJob::restart() {
    place_.reset();
    scan_.reset();
    needed_bytes_ = 0;
    kept_pins_ = 0;
    wait.pinned.clear();
}

void ScanJob::move_to(Offset offset) {
    at_ = offset;
    restart();
}

Scan* ScanJob::scan(const ReadTarget& target) {
    if (segment_id_ != target.segment.id || generation_ != target.cached.generation) {
        segment_id_ = target.segment.id;
        generation_ = target.cached.generation;
        restart();
    }
    if (scan_) judge(target);
    if (is_done() || again_) return nullptr;
    if (scan_) return &*scan_;
    if (!place_ && !wanted_.time) {
        if (const auto cursor = target.cached.cursor_for(at_)) {
            window_ = cursor->window;
            if (cursor->first.position != UINT64_MAX) place_ = cursor->first;
        }
        if (at_ == target.segment.start) place_ = {0, at_};
    }
    const auto stored = loader_.manifest(target, wait);
    if (!place_) {
        std::optional<Buffer> indexes = loader_.indexes(target, wait);
        if (stored && indexes) locate(target, stored, *std::move(indexes));
    } else if (stored) {
        scan_from_place(target, stored);
    }
    return nullptr;
}

/// Leaves `scan_` only if it is an answer.
void ScanJob::judge(const ReadTarget& target) {
    const Scan::End end = scan_->end;
    if (end == Scan::End::More) {
        const tiering::ScanPlace next = scan_->next;
        const uint64_t needed = scan_->needed_bytes;
        restart();
        place_ = next;
        needed_bytes_ = needed;
        return;
    }
    if (end != Scan::End::Odd && end != Scan::End::Damaged) return;
    const Scan bad = *std::move(scan_);
    restart();
    if (end == Scan::End::Odd && target.cached.irregular) return;
    if (!is_confirmed(target, bad.fingerprint)) return;
    if (end == Scan::End::Odd) {
        target.cached.irregular = true;
    } else if (bad.fingerprint == kIndexFingerprint) {
        fail(target.replica, object_problem(target, tiering::ObjectKind::Indexes, bad.problem));
    } else {
        fail(target.replica,
             object_problem(target, tiering::ObjectKind::Log,
                            fmt::format("{} at byte {}", bad.problem, bad.next.position)));
    }
}

void ScanJob::locate(const ReadTarget& target, std::shared_ptr<const tiering::OpenedSegment> stored,
                     Buffer indexes) {
    const auto found = std::make_shared<std::optional<tiering::IndexedPlace>>();
    compute([found, stored = std::move(stored), indexes = std::move(indexes),
             start = target.segment.start, from = at_, last = stretch_end(target.segment) - 1,
             time = wanted_.time] { *found = stored->locate(indexes, start, from, last, time); },
            [this, found] {
                if (*found) {
                    at_ = (*found)->from;
                    place_ = (*found)->place;
                    return;
                }
                scan_.emplace().end = Scan::End::Damaged;
                scan_->problem = "an index is damaged";
                scan_->fingerprint = kIndexFingerprint;
            });
}

void ScanJob::scan_from_place(const ReadTarget& target,
                              const std::shared_ptr<const tiering::OpenedSegment>& stored) {
    const auto file_end = static_cast<uint64_t>(target.segment.size);
    const uint64_t from = std::min(place_->position, file_end);
    const uint64_t slack = place_->offset == at_ ? 0 : kScanSlackBytes;
    const uint64_t usual = wanted_.time ? kTimeScanBytes : wanted_.max_bytes + slack;
    const uint64_t size = std::min(std::max(usual, needed_bytes_), file_end - from);
    std::optional<BufferChain> bytes =
        loader_.records(target, stored, {from, size}, !wanted_.time, wait);
    waited_ = waited_ || !bytes;
    if (window_ > 0 && !wanted_.time && !wait.stalled) {
        const tiering::ReadPiece& last = *wait.pinned.back();
        loader_.read_ahead(target, std::max(from, last.position + (size > 0 ? last.size : 0)),
                           tiering::ReadBuffer::next_window(window_, waited_), lineage(), at_,
                           span_.upper);
    }
    if (!bytes) return;
    tiering::ScanRequest request = wanted_;
    request.segment = target.segment;
    request.at = *place_;
    request.from = at_;
    request.upper = stretch_end(target.segment);
    request.irregular = target.cached.irregular;
    request.foreign = target.replica.mounted;
    kept_pins_ = wait.pinned.size();
    const auto result = std::make_shared<Scan>();
    compute([result, bytes = *std::move(bytes),
             request = std::move(request)] { *result = tiering::scan_batches(bytes, request); },
            [this, result] { scan_ = std::move(*result); });
}

// --- Fetch

FetchJob::FetchJob(TierLoader& loader, broker::RemoteRead read, int64_t max_bytes)
    : ScanJob(loader, std::move(read.span)), read_committed_(read.read_committed) {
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
    if (at_ >= span_.upper) {
        const auto epoch =
            replica.mounted ? std::nullopt : tiering::epoch_at(lineage().epochs, span_.from);
        answer_.records.append(
            tiering::empty_batch(span_.from, span_.upper, epoch.value_or(kNoLeaderEpoch)));
        return finish();
    }
    const RemoteSegment* const segment = replica.catalog->holding(at_, lineage());
    if (segment == nullptr) return fail_for_lack_of(replica, at_);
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

/// The search is for the whole segment, so that its later fetches find it done.
bool FetchJob::collect_aborts(const ReadTarget& target, const Scan& found) {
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
            if (!index) {
                if (found.transactional || wait.problem.empty()) return false;
                wait.problem.clear();
                break;
            }
            const Result<bool> complete =
                tiering::collect_aborts(index->view(), search.next, until, upper, search.aborts);
            if (!complete.ok()) {
                if (is_confirmed(other, kIndexFingerprint)) {
                    fail(target.replica, object_problem(other, tiering::ObjectKind::Indexes,
                                                        complete.status().message()));
                }
                return false;
            }
            search.complete = *complete;
        }
        search.next = until;
        ++search.segments;
    }
    auto& aborted = answer_.aborted;
    for (const tiering::RemoteAbort& abort : search.aborts) {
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

// --- ListOffsets

TimeJob::TimeJob(TierLoader& loader, broker::RemoteLookup lookup)
    : ScanJob(loader, std::move(lookup.span)),
      answer_(std::move(lookup.local)),
      local_largest_(lookup.local_largest) {
    if (lookup.timestamp >= 0) wanted_.time = WallMs{lookup.timestamp};
}

broker::OffsetLookup TimeJob::answer() const {
    if (is_done() && error() == ErrorCode::None) return answer_;
    broker::OffsetLookup failed;
    failed.error = is_done() ? error() : ErrorCode::RequestTimedOut;
    return failed;
}

/// Null: `at_` has passed some offsets that no segment has.
const RemoteSegment* TimeJob::next_segment(const ReplicaView& replica) {
    const tiering::Catalog& catalog = *replica.catalog;
    if (const RemoteSegment* const segment = catalog.holding(at_, lineage())) return segment;
    const auto later = std::ranges::upper_bound(catalog.segments(), at_, {}, &RemoteSegment::start);
    move_to(later == catalog.segments().end() ? span_.upper : later->start);
    return nullptr;
}

void TimeJob::go_on(const ReplicaView& replica) {
    for (size_t passed = 0; at_ < span_.upper; ++passed) {
        if (passed == kSegmentsInARowMax) return yield();
        const RemoteSegment* const segment = next_segment(replica);
        if (segment == nullptr) continue;
        if (!wanted_.time && segment->max_timestamp > largest_) {
            largest_ = segment->max_timestamp;
            largest_at_ = at_;
        }
        if (wanted_.time && segment->max_timestamp >= *wanted_.time) {
            const Scan* const found = scan(loader_.target(replica, *segment));
            if (found == nullptr) return;
            if (found->end == Scan::End::Found) {
                answer_ = {};
                answer_.timestamp = found->record.timestamp.value;
                answer_.offset = found->record.offset.value;
                answer_.leader_epoch = found->record.leader_epoch.value;
                return finish();
            }
        }
        move_to(stretch_end(*segment));
    }
    if (wanted_.time || largest_at_ == kNoOffset || largest_.value < local_largest_) {
        return finish();
    }
    wanted_.time = largest_;
    move_to(largest_at_);
    again_ = true;
}

// --- a new replica

ReplicaStartJob::ReplicaStartJob(TierLoader& loader, broker::ReplicaStartQuery query)
    : ReadJob(loader, {query.topic_id, query.partition}), query_(std::move(query)) {}

broker::ReplicaStart ReplicaStartJob::answer() const {
    if (is_done() && error() == ErrorCode::None) return *opened_;
    if (waits_for_catalog()) {
        return {ErrorCode::ReplicaNotAvailable,
                fmt::format("no remote segment is known to have offset {} in leader epoch {}",
                            query_.offset.value, query_.epoch.value),
                kNoOffset,
                {},
                {}};
    }
    return {ErrorCode::KafkaStorageError,
            is_done() ? wait.problem : "the store does not answer",
            kNoOffset,
            {},
            {}};
}

const RemoteSegment* ReplicaStartJob::choose(const tiering::Catalog& catalog) const {
    const RemoteSegment* best = nullptr;
    const auto& segments = catalog.segments();
    for (size_t i = catalog.first_reaching(query_.offset);
         i < segments.size() && segments[i].start <= query_.offset; ++i) {
        const RemoteSegment& segment = segments[i];
        if (!segment.dependable() || !segment.contains(query_.offset)) continue;
        if (tiering::epoch_at(segment.epochs.view(), query_.offset) != query_.epoch) continue;
        const auto names_it = [&segment](const auto& rejected) {
            return rejected.end_offset == segment.end + 1 &&
                   rejected.epoch == tiering::epoch_at(segment.epochs.view(), segment.end);
        };
        if (std::ranges::any_of(query_.rejected, names_it)) continue;
        if (best == nullptr || segment.end < best->end) best = &segment;
    }
    return best;
}

void ReplicaStartJob::go_on(const ReplicaView& replica) {
    const RemoteSegment* const segment = choose(*replica.catalog);
    if (segment == nullptr) return wait_for_catalog();
    const ReadTarget target = loader_.target(replica, *segment);
    if (opened_ && opened_id_ == segment->id) {
        if (opened_->error == ErrorCode::None) {
            // If the log refuses these bytes, the next attempt reads them again.
            loader_.buffer().forget(target.cached);
            return finish();
        }
        const std::string reason = std::exchange(opened_, std::nullopt)->reason;
        if (is_confirmed(target, kIndexFingerprint)) {
            fail(replica, object_problem(target, tiering::ObjectKind::Indexes, reason));
        }
        return;
    }
    auto stored = loader_.manifest(target, wait);
    std::optional<Buffer> indexes = loader_.indexes(target, wait);
    if (!stored || !indexes) return;
    const auto start = std::make_shared<broker::ReplicaStart>();
    start->end = segment->end + 1;
    // A mounted topic has none of the other cluster's leader epochs.
    const std::string own_epochs = replica.mounted ? "0\n1\n0 0\n" : "";
    compute(
        [start, own_epochs, stored = std::move(stored), indexes = *std::move(indexes)] {
            const Result<Buffer> epochs = stored->index(IndexKind::LeaderEpoch, indexes);
            const Result<Buffer> snapshot = stored->index(IndexKind::ProducerSnapshot, indexes);
            if (!epochs.ok() || !snapshot.ok()) {
                start->error = ErrorCode::KafkaStorageError;
                start->reason = (epochs.ok() ? snapshot : epochs).status().message();
                return;
            }
            start->epoch_checkpoint = own_epochs.empty() ? *epochs : Buffer::copy_of(own_epochs);
            start->producer_snapshot = *snapshot;
        },
        [this, start, id = segment->id] {
            opened_ = std::move(*start);
            opened_id_ = id;
        });
}

}  // namespace millrace::services
