// src/services/tier/tier_read_jobs.cc: scans, look-ups by time and a new replica's start.
#include "services/tier/tier_read_jobs.h"

#include <fmt/core.h>

#include <algorithm>
#include <utility>

#include "millrace/tiering/continuation.h"
#include "millrace/tiering/keys.h"
#include "millrace/tiering/presence.h"

namespace millrace::services {

namespace {

using tiering::IndexKind;
using tiering::RemoteSegment;
using tiering::Scan;

/// Requested beyond the answer, for the batches between an index entry and the first wanted one.
constexpr uint64_t kScanSlackBytes = uint64_t{16} << 10;
constexpr uint64_t kTimeScanBytes = uint64_t{256} << 10;
constexpr uint64_t kIndexFingerprint = UINT64_MAX;
Result<Buffer> confirmed_checkpoint(const tiering::Catalog& catalog, const RemoteSegment& segment,
                                    const Buffer& stored) {
    MILLRACE_TRY_ASSIGN(const auto epochs,
                        tiering::confirmed_epochs(catalog, segment, stored.text()));
    return Buffer::copy_of(epochs.to_text());
}

}  // namespace

std::string ReadJob::object_problem(const ReadTarget& target, tiering::ObjectKind kind,
                                    std::string_view problem) {
    const ReplicaView& replica = target.replica;
    return fmt::format("{}: {}",
                       replica.store->location(object_key(replica.stored_as, target.segment, kind)),
                       problem);
}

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
    if (done_) on_done();
    // Others may need the room that this one holds while it waits for room itself.
    if (wait.retry_at != Instant::never()) wait.pinned.resize(kept_pins_);
}

void ReadJob::fail(const ReplicaView& replica, std::string problem) {
    loader_.report(replica.name, problem);
    wait.problem = std::move(problem);
    finish();
}

void ReadJob::fail_for_lack_of(const ReplicaView& replica, Offset offset) {
    if (!renews(replica))
        fail(replica, fmt::format("no remote segment has offset {}", offset.value));
}

bool ReadJob::renews(const ReplicaView& replica) {
    if (replica.serial > older_views_) return false;
    loader_.views().outdate(id_);
    again_ = true;
    return true;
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
    if (!recurs(target, fingerprint)) return false;
    loader_.suspect(id_, target.segment.start);
    return true;
}

bool ReadJob::recurs(const ReadTarget& target, uint64_t fingerprint) {
    if (loader_.buffer().confirms(target.cached, fingerprint, loader_.time_now())) return true;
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

void ScanJob::on_done() {
    const tiering::PartitionId id{span_.topic_id, span_.partition};
    if (error() == ErrorCode::None) return loader_.note_success(id, span_.from, at_);
    loader_.note_failure(id, at_, wait.problem);
}

void ScanJob::restart() {
    place_.reset();
    scan_.reset();
    needed_bytes_ = 0;
    passed_bytes_ = 0;
    kept_pins_ = 0;
    wait.pinned.clear();
}

void ScanJob::move_to(Offset offset, std::optional<tiering::ScanPlace> place) {
    at_ = offset;
    restart();
    place_ = place;
}

void ScanJob::move_to(Offset offset, const ReadTarget& target,
                      std::optional<tiering::ScanPlace> place) {
    follow(target);
    move_to(offset, place);
}

/// Drops what the job knows of another segment, or of bytes that were forgotten.
void ScanJob::follow(const ReadTarget& target) {
    loader_.buffer().note_missing(target.cached, target.segment.missing);
    if (segment_id_ == target.segment.id && generation_ == target.cached.generation) return;
    segment_id_ = target.segment.id;
    generation_ = target.cached.generation;
    index_failed_ = false;
    checks_file_ = false;
    checked_.reset();
    restart();
}

Scan* ScanJob::scan(const ReadTarget& target) {
    follow(target);
    if (scan_) judge(target);
    if (is_done() || again_) return nullptr;
    if (scan_) return &*scan_;
    const auto stored = loader_.manifest(target, wait);
    if (!wait.problem.empty()) return nullptr;
    if (checks_file_) {
        if (stored) check_file(target, stored);
    } else if (!place_) {
        find_place(target, stored);
    } else if (stored) {
        scan_from_place(target, stored);
    }
    return nullptr;
}

/// `stored` is null while the manifest is on its way.
void ScanJob::find_place(const ReadTarget& target,
                         const std::shared_ptr<const tiering::OpenedSegment>& stored) {
    tiering::CachedSegment& cached = target.cached;
    if (!wanted_.time) {
        if (const auto cursor = cached.cursor_for(at_)) {
            window_ = cursor->window;
            if (cursor->first.position != UINT64_MAX) place_ = cursor->first;
        }
        if (at_ == target.segment.start) place_ = {0, at_};
    }
    if (!place_ && !cached.lacks_index && !index_failed_) {
        std::optional<Buffer> indexes = loader_.indexes(target, wait);
        if (stored && indexes) return locate(target, stored, *std::move(indexes));
        if (std::exchange(wait.problem, {}).empty()) return;
        index_failed_ = true;
    }
    if (index_failed_ && !std::exchange(cached.lacks_index, true))
        loader_.suspect({span_.topic_id, span_.partition}, target.segment.start);
    if (!place_) place_ = cached.place_for(at_, target.segment.start);
    if (index_failed_) {
        again_ = true;  // without the wait for the indexes
    } else if (stored) {
        scan_from_place(target, stored);
    }
}

/// Leaves `scan_` only if it is an answer.
void ScanJob::judge(const ReadTarget& target) {
    const Scan::End end = scan_->end;
    if (end == Scan::End::More) {
        const tiering::ScanPlace next = scan_->next;
        const uint64_t needed = scan_->needed_bytes;
        const uint64_t passed = passed_bytes_ + (next.position - place_->position);
        move_to(at_, next);
        needed_bytes_ = needed;
        passed_bytes_ = passed;
        if (target.cached.lacks_index) target.cached.keep_place(next);
        return;
    }
    if (end != Scan::End::Odd && end != Scan::End::Damaged) return;
    const Scan bad = *std::move(scan_);
    restart();
    if (end == Scan::End::Odd && target.cached.irregular) return;
    if (!recurs(target, bad.fingerprint)) return;
    if (bad.next.offset == kNoOffset) {
        // Only the offset index says that a batch begins there.
        index_failed_ = true;
    } else if (end == Scan::End::Odd) {
        checks_file_ = true;
    } else {
        loader_.suspect({span_.topic_id, span_.partition}, target.segment.start);
        fail(target.replica,
             object_problem(target, tiering::ObjectKind::Log,
                            fmt::format("{} at byte {}", bad.problem, bad.next.position)));
    }
}

/// No batch's checksum covers its offset and its epoch. So a gap or another epoch is believed only
/// after a check of the whole file. Jobs take turns at it, one range at a time.
void ScanJob::check_file(const ReadTarget& target,
                         const std::shared_ptr<const tiering::OpenedSegment>& stored) {
    tiering::CachedSegment& cached = target.cached;
    if (const auto checked = std::exchange(checked_, std::nullopt)) {
        restart();
        if (cached.check && cached.check->position() < checked->position()) cached.check = checked;
    }
    if (loader_.time_now() < cached.check_again_at) return fail(target.replica, cached.damage);
    if (!cached.check) cached.check.emplace(stored->manifest(), target.segment);
    if (cached.check->has_passed() || stored->manifest().encryption) {
        cached.irregular = true;
        checks_file_ = false;
        again_ = true;
        return;
    }
    if (const Status status = cached.check->status(); !status.ok()) {
        cached.damage = object_problem(target, tiering::ObjectKind::Log, status.message());
        cached.check_again_at = loader_.time_now() + tiering::ReadBuffer::kDoubtAge;
        cached.check.reset();
        loader_.buffer().forget(cached);
        loader_.suspect({span_.topic_id, span_.partition}, target.segment.start);
        return fail(target.replica, cached.damage);
    }
    const uint64_t from = cached.check->position();
    const uint64_t size =
        std::min(loader_.buffer().range_bytes(), static_cast<uint64_t>(target.segment.size) - from);
    std::optional<BufferChain> bytes = loader_.records(target, stored, {from, size}, true, wait);
    if (!bytes) return;
    kept_pins_ = wait.pinned.size();
    const auto check = std::make_shared<tiering::FileCheck>(*cached.check);
    compute(
        [check, bytes = *std::move(bytes)] {
            for (const ChainPiece& piece : bytes.pieces())
                check->add(piece.memory.view());
        },
        [this, check] { checked_ = *check; });
}

void ScanJob::locate(const ReadTarget& target, std::shared_ptr<const tiering::OpenedSegment> stored,
                     Buffer indexes) {
    const auto found = std::make_shared<tiering::IndexedPlace>();
    compute([found, stored = std::move(stored), indexes = std::move(indexes),
             segment = target.segment, from = at_, last = stretch_end(target.segment) - 1,
             time = wanted_.time] { *found = stored->locate(indexes, segment, from, last, time); },
            [this, found] {
                at_ = found->from;
                place_ = found->place;
                if (place_) return;
                scan_.emplace().end = Scan::End::Damaged;
                scan_->fingerprint = kIndexFingerprint;
            });
}

void ScanJob::scan_from_place(const ReadTarget& target,
                              const std::shared_ptr<const tiering::OpenedSegment>& stored) {
    const auto file_end = static_cast<uint64_t>(target.segment.size);
    const uint64_t from = std::min(place_->position, file_end);
    const uint64_t slack = place_->offset == at_ ? 0 : kScanSlackBytes;
    // A search by time is long only without a usable time index. Its reads then grow.
    const uint64_t usual =
        wanted_.time
            ? std::max(kTimeScanBytes, std::min(passed_bytes_, loader_.buffer().range_bytes()))
            : wanted_.max_bytes + slack;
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
    request.corrects_epochs =
        request.irregular && !stored->manifest().log_crc && !stored->manifest().encryption;
    request.foreign = target.replica.mounted;
    kept_pins_ = wait.pinned.size();
    const auto result = std::make_shared<Scan>();
    compute([result, bytes = *std::move(bytes),
             request = std::move(request)] { *result = tiering::scan_batches(bytes, request); },
            [this, result] { scan_ = std::move(*result); });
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

/// No segment has `at_`. Unless it has expired, the wanted record may be there.
void TimeJob::pass_expired(const ReplicaView& replica) {
    const Offset kept =
        tiering::first_unexpired({.catalog = *replica.catalog,
                                  .log_start = std::max(span_.from, replica.log_start),
                                  .local_start = span_.local_start,
                                  .high_watermark = span_.local_start,
                                  .log_end = span_.log_end,
                                  .epochs = span_.epochs},
                                 replica.mounted);
    if (kept <= at_) return fail_for_lack_of(replica, at_);
    move_to(kept);
    again_ = true;
}

void TimeJob::go_on(const ReplicaView& replica) {
    for (size_t passed = 0; at_ < span_.upper; ++passed) {
        if (passed == kSegmentsInARowMax) return yield();
        const RemoteSegment* const segment = replica.catalog->holding(at_, lineage());
        if (segment == nullptr) return pass_expired(replica);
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
        const bool is_usable =
            query_.accepts_missing ? tiering::can_be_continued(segment) : segment.dependable();
        if (!is_usable || !segment.contains(query_.offset)) continue;
        if (tiering::epoch_at(segment.epochs.view(), query_.offset) != query_.epoch) continue;
        const auto names_it = [&segment](const auto& rejected) {
            return rejected.end_offset == segment.end + 1 &&
                   rejected.epoch == tiering::epoch_at(segment.epochs.view(), segment.end);
        };
        if (std::ranges::any_of(query_.rejected, names_it)) continue;
        if (best == nullptr ||
            std::pair(segment.end, segment.missing) < std::pair(best->end, best->missing))
            best = &segment;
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
        [start, own_epochs, stored = std::move(stored), indexes = *std::move(indexes),
         catalog = replica.catalog, segment] {
            Result<Buffer> epochs = stored->index(IndexKind::LeaderEpoch, indexes);
            if (epochs.ok() && own_epochs.empty() && !stored->can_check(IndexKind::LeaderEpoch))
                epochs = confirmed_checkpoint(*catalog, *segment, *epochs);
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
