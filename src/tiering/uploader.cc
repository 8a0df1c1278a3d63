// src/tiering/uploader.cc: which local segments are uploaded, and the order of the steps.
#include "millrace/tiering/uploader.h"

#include <fmt/core.h>

#include <algorithm>
#include <utility>

#include "millrace/tiering/presence.h"

namespace millrace::tiering {

namespace {

bool has_copy_lag(const TierPolicy& policy) {
    return policy.copy_lag_ms != 0 && policy.copy_lag_bytes != 0 &&
           (policy.copy_lag_ms > 0 || policy.copy_lag_bytes > 0);
}

/// The first closed segment that has a record at or above `from` which the store lacks.
const storage::ClosedSegment* first_missing_segment(const LeaderView& view, Offset from) {
    from = std::max(from, view.catalog.chain_end(from, view.lineage()).offset + 1);
    const auto found =
        std::ranges::upper_bound(view.closed, from, {}, &storage::ClosedSegment::end);
    return found == view.closed.end() ? nullptr : &*found;
}

}  // namespace

void Uploader::on_turn(Instant now, WallMs wall, const LeaderView* view, bool slot,
                       UploaderOutput& out) {
    const bool was_due = wait_ != UploadWait::None && wait_ != UploadWait::CopyLag &&
                         wait_ != UploadWait::CopyDisabled;
    if (!was_due) waits_since_ = now;
    if (view == nullptr || view->leader_epoch != leader_epoch_ || view->generation != generation_) {
        begin_term(view);
    }
    std::vector<Offset> wanted;
    wait_ = UploadWait::None;
    if (view != nullptr && view->catalog_ready) {
        on_inspected(wall, *view);
        for (Upload& upload : uploads_) {
            if (!upload.dropped) upload.dropped = is_void(now, upload, *view);
        }
        wanted = choose(now, *view);
    } else if (view != nullptr && !view->closed.empty()) {
        wait_ = view->policy.copy_disabled ? UploadWait::CopyDisabled : UploadWait::Metadata;
    }
    for (Upload& upload : uploads_) {
        if (std::ranges::find(wanted, upload.base) == wanted.end()) upload.dropped = true;
    }
    end_dropped(out);
    if (wanted.empty()) {
        pause_.reset();
        failure_ = {};
    } else if (pause_.holds(now)) {
        out.wake_at = pause_.until();
        for (Upload& upload : uploads_)
            upload.has_slot = upload.has_slot && upload.running;
    } else {
        start_steps(wanted, slot, out);
    }
    if (damage_pause_.holds(now)) out.wake_at = std::min(out.wake_at, damage_pause_.until());
    if (wait_ != UploadWait::Uploading) return;
    if (failure_.result != StepResult::Done) {
        wait_ = failed_in_;
    } else if (out.wants_slot && slots() == 0) {
        wait_ = UploadWait::Queued;
    }
}

void Uploader::on_inspected(WallMs wall, const LeaderView& view) {
    const TierPolicy& policy = view.policy;
    if (!has_copy_lag(policy) || view.leader_epoch != leader_epoch_) return;
    auto following = static_cast<int64_t>(view.local_bytes);
    for (const storage::ClosedSegment& segment : view.closed) {
        following -= static_cast<int64_t>(segment.size_bytes);
        if (segment.end <= lag_over_) continue;
        // A timestamp in the future must not hold back all later segments.
        const bool old = policy.copy_lag_ms > 0 && (segment.max_timestamp > wall ||
                                                    has_passed(milliseconds(policy.copy_lag_ms),
                                                               segment.max_timestamp, wall));
        if (!old && (policy.copy_lag_bytes < 0 || following < policy.copy_lag_bytes)) return;
        lag_over_ = segment.end;
    }
}

void Uploader::on_prepared(uint64_t upload, RemoteSegment segment) {
    upload_of(upload).segment = std::move(segment);
}

void Uploader::on_step_done(Instant now, uint64_t number, StepOutcome outcome) {
    Upload& upload = upload_of(number);
    upload.running = false;
    const StepResult result = outcome.result;
    upload.unclear = upload.unclear || result == StepResult::Unclear;
    if (result == StepResult::Done && upload.step == UploadStep::WriteFinished) {
        upload.dropped = true;
        pause_.reset();
        failure_ = {};
        waits_since_ = now;
    } else if (result == StepResult::Done) {
        upload.has_slot = upload.step < UploadStep::Store;
        upload.step = static_cast<UploadStep>(static_cast<int>(upload.step) + 1);
    } else if (result == StepResult::Refused) {
        upload.finish_sent = false;  // its deletion has begun, so it can never be finished
    }
    if (result == StepResult::Done || upload.dropped) return;
    upload.has_slot = false;
    upload.dropped = result != StepResult::Failed;
    if (result == StepResult::Damaged) return note_damage(now, upload.base, std::move(outcome));
    pause_.fail(now);
    if (result == StepResult::NotYet) return;
    const bool is_write =
        upload.step == UploadStep::WriteStarted || upload.step == UploadStep::WriteFinished;
    failed_in_ = is_write ? UploadWait::Metadata : UploadWait::Store;
    failure_ = std::move(outcome);
}

size_t Uploader::slots() const {
    return static_cast<size_t>(std::ranges::count(uploads_, true, &Upload::has_slot));
}

bool Uploader::uploads(const Uuid& segment_id) const {
    return std::ranges::any_of(
        uploads_, [&](const Upload& upload) { return upload.segment.id == segment_id; });
}

Uploader::Upload& Uploader::upload_of(uint64_t number) {
    const auto found = std::ranges::find(uploads_, number, &Upload::number);
    MILLRACE_ASSERT(found != uploads_.end() && found->running, "a running upload is kept");
    return *found;
}

void Uploader::begin_term(const LeaderView* view) {
    for (Upload& upload : uploads_)
        upload.dropped = true;
    leader_epoch_ = view == nullptr ? kNoLeaderEpoch : view->leader_epoch;
    generation_ = view == nullptr ? 0 : view->generation;
    lag_over_ = kNoOffset;
    damaged_ = kNoOffset;
    damage_pause_.reset();
    pause_.reset();
}

/// The base offsets of the segments that should be on their way. Sets `wait_` by the first.
std::vector<Offset> Uploader::choose(Instant now, const LeaderView& view) {
    std::vector<Offset> wanted;
    Offset from = std::max(view.local_start, view.log_start);
    while (wanted.size() < kUploadsMax) {
        const storage::ClosedSegment* segment = first_missing_segment(view, from);
        if (segment == nullptr) break;
        if (view.follows && !has_missing_segment(view, segment->base, segment->end)) break;
        const bool damaged = segment->base == damaged_;
        UploadWait wait = damaged ? UploadWait::Damaged : UploadWait::Uploading;
        bool may = false;
        if (view.policy.copy_disabled) {
            wait = UploadWait::CopyDisabled;
        } else if (!view.follows && has_copy_lag(view.policy) && segment->end > lag_over_) {
            wait = UploadWait::CopyLag;
        } else if (segment->end > view.last_stable) {
            wait = view.last_stable < view.high_watermark ? UploadWait::OpenTransaction
                                                          : UploadWait::Uncommitted;
        } else {
            may = !damaged || !damage_pause_.holds(now);
        }
        if (wanted.empty()) wait_ = wait;
        if (may) wanted.push_back(segment->base);
        if (!may || damaged) break;
        from = segment->end;
    }
    return wanted;
}

bool Uploader::is_void(Instant now, const Upload& upload, const LeaderView& view) {
    if (upload.step == UploadStep::Prepare) return false;
    if (upload.step != UploadStep::WriteStarted) {
        const RemoteSegment* known = view.catalog.find(upload.segment.id);
        if (known != nullptr && known->state != SegmentState::DeleteStarted) return false;
        pause_.fail(now);
        return true;
    }
    if (upload.start_sent || upload.segment.end < view.log_start) return false;
    if (upload.segment.well_formed() && is_valid(upload.segment, view.lineage())) return false;
    // No replica would count it as tiered, and it would be uploaded again and again.
    note_damage(now, upload.base,
                {StepResult::Damaged,
                 fmt::format("the segment at offset {} has no leader epochs", upload.base.value),
                 "Wait until retention deletes it, or delete its records."});
    return true;
}

void Uploader::end_dropped(UploaderOutput& out) {
    for (Upload& upload : uploads_) {
        if (!upload.dropped) continue;
        (upload.running ? out.cancel : out.ended).push_back(upload.number);
        // After COPY_FINISHED was sent, a replica may rely on the objects at any moment.
        if (upload.running || !upload.start_sent || upload.finish_sent) continue;
        out.abandoned.push_back({std::move(upload.segment), !upload.unclear, true});
    }
    std::erase_if(uploads_, [](const Upload& upload) { return upload.dropped && !upload.running; });
}

void Uploader::start_steps(const std::vector<Offset>& wanted, bool slot, UploaderOutput& out) {
    for (const Offset base : wanted) {
        const bool is_first = base == wanted.front();
        auto at = std::ranges::find_if(
            uploads_, [&](const Upload& upload) { return upload.base == base && !upload.dropped; });
        const bool exists = at != uploads_.end();
        if (exists && at->running) continue;
        if (exists && at->step > UploadStep::Store) {
            if (!is_first) continue;
            at->finish_sent = at->step == UploadStep::WriteFinished;
        } else if (!exists || !at->has_slot) {
            // After a failure, one segment shows whether the cause is gone.
            if (!is_first && pause_.failing()) continue;
            if (!exists && uploads_.size() >= 2 * kUploadsMax) continue;  // cancelled ones hang
            out.wants_slot = out.wants_slot || !slot;
            if (!std::exchange(slot, false)) continue;
            if (!exists) at = uploads_.insert(at, {.number = ++last_number_, .base = base});
            at->has_slot = true;
        }
        at->running = true;
        at->start_sent = at->start_sent || at->step == UploadStep::WriteStarted;
        out.actions.push_back({at->number, at->step, base});
    }
}

void Uploader::note_damage(Instant now, Offset base, StepOutcome outcome) {
    if (base != damaged_) damage_pause_.reset();
    damaged_ = base;
    damage_pause_.fail(now);
    damage_ = std::move(outcome);
}

}  // namespace millrace::tiering
