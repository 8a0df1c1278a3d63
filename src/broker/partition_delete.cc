// src/broker/partition_delete.cc: DeleteRecords here, and the wait for the other replicas; retention.
#include <algorithm>
#include <utility>

#include "millrace/base/log.h"
#include "millrace/broker/partition.h"
#include "millrace/env/clock.h"
#include "millrace/env/disk.h"
#include "millrace/storage/log_damage.h"
#include "millrace/storage/record_removal.h"

namespace millrace::broker {

namespace {
constexpr LogChannel kLog{"partition"};
}  // namespace

/// The least log start of this replica and of all whose brokers live, in sync or not. One that is
/// fenced takes over the leader's log start with the first answer that it gets.
Offset Partition::low_watermark() {
    Offset low = stored_start_.or_else(log_->log_start_offset());
    for (const replication::FollowerView& follower : leader_->followers()) {
        if (follower.log_start < low && host_.is_alive(follower.id)) low = follower.log_start;
    }
    return low;
}

DeletionOutcome Partition::delete_records(int64_t offset) {
    DeletionOutcome outcome;
    outcome.error = check_epoch(-1, true);
    if (outcome.error != ErrorCode::None) return outcome;
    const config::TopicConfig& topic = settings_->topic;
    const bool confirms_start = is_tiered() && offset > 0 && offset == inherited_start().value;
    if ((is_mirrored_ && !confirms_start) || (topic.cleanup_compact && !topic.cleanup_delete)) {
        outcome.error = ErrorCode::PolicyViolation;
        return outcome;
    }
    return raise_start(offset);
}

void Partition::prune(Offset start) {
    if (offline_ || start <= log_->log_start_offset() || std::exchange(is_pruning_, true)) return;
    log_->flush_async([this, alive = alive_.watch(), start, epoch = leader_epoch_](const Status& status) {
        if (!alive) return;
        is_pruning_ = false;
        if (!status.ok()) fail(status);
        if (offline_) return;
        const bool is_current = epoch == leader_epoch_;
        if (leader_ && is_current) delete_records(start.value);
        if (leader_) return;
        if (is_current) take_leader_start(start);
        if (offline_) return;
        host_.on_start_stored(*this);
        follow_start();
    });
}

DeletionOutcome Partition::raise_start(int64_t offset) {
    DeletionOutcome outcome;
    if (log_->is_out_of_space()) {
        // A segment cannot go before its last batches are in it: that is worth the reserve.
        if (const Status status = log_->write_out_again(); !status.ok()) fail(status);
        if (!offline_) on_written();
        outcome.error = check_epoch(-1, true);
        if (outcome.error != ErrorCode::None) return outcome;
    }
    if (offset == -1) offset = high_watermark().value;
    if (offset < 0 || offset > high_watermark().value) {
        outcome.error = ErrorCode::OffsetOutOfRange;
        return outcome;
    }
    const Offset former_start = log_->log_start_offset();
    const Result<ErrorCode> moved = storage::remove_below(*log_, Offset(offset), removal(storage::RemovalReason::Order));
    if (!moved.ok()) {
        fail(moved.status());
        outcome.error = ErrorCode::KafkaStorageError;
        return outcome;
    }
    outcome.error = *moved;
    if (outcome.error != ErrorCode::None) return outcome;
    start_witness_.on_ordered(Offset(offset));
    on_tier_change();
    if (host_.write_checkpoints && !stored_start_.is_storing() &&
        stored_start_.on_stored(former_start, log_->log_start_offset())) {
        store_log_start();
    }
    outcome.low_watermark = low_watermark().value;
    if (outcome.low_watermark < offset || leader_->check_acks_all() != ErrorCode::None) outcome.required = Offset(offset);
    return outcome;
}

/// A start believes the log start offset that the leader epochs and the start mark have. Apache Kafka and earlier
/// releases need the checkpoint, which a leader therefore writes too.
void Partition::store_log_start() {
    const Offset start = log_->log_start_offset();
    storage::sync_leader_epochs(*log_, [this, alive = alive_.watch(), start](const Status& status) {
        if (!alive) return;
        if (!status.ok()) return fail(status);
        auto stored = [this, alive, start] {
            if (!alive || offline_) return;
            if (stored_start_.on_stored(start, log_->log_start_offset())) store_log_start();
            if (!leader_) host_.on_start_stored(*this);
            settle_deletions();
        };
        leader_ && host_.write_checkpoints ? host_.write_checkpoints(std::move(stored)) : stored();
    });
}

void Partition::when_deleted(Offset required, Instant deadline,
                             MoveFunction<void(ErrorCode, int64_t)> done) {
    if (offline_ || !leader_) {
        return done(offline_ ? ErrorCode::KafkaStorageError : ErrorCode::NotLeaderOrFollower, -1);
    }
    deletions_.push_back({required, deadline, std::move(done)});
    // A follower's fetch waits for records, not for a new log start.
    host_.call_followers();
    settle_deletions();
    call_absent_followers();
}

/// Whenever a follower fetched, the metadata changed, or time passed.
void Partition::settle_deletions() {
    if (deletions_.empty()) return;
    const Offset low = low_watermark();
    const Instant now = host_.clock.now();
    // Below min.insync.replicas, a replica that lacks the deletion may be eligible as the next leader.
    const Offset durable = leader_->check_acks_all() == ErrorCode::None ? low : kNoOffset;
    std::vector<PendingDeletion> ready;
    std::erase_if(deletions_, [&](PendingDeletion& pending) {
        if (pending.required > durable && pending.deadline > now) return false;
        ready.push_back(std::move(pending));
        return true;
    });
    for (const PendingDeletion& pending : deletions_) arm_timer(pending.deadline);
    for (PendingDeletion& pending : ready) {
        pending.done(pending.required > durable ? ErrorCode::RequestTimedOut : ErrorCode::None,
                     low.value);
    }
}

void Partition::delete_old_segments() {
    if (offline_) return;
    // The newest segment goes only when another follows. On a full disk nothing is appended that
    // would begin one, so what was deleted to the last record goes with it now.
    const bool empty = log_->log_start_offset() == log_->log_end_offset();
    if (empty && host_.room_for(directory_id_, storage::SpaceUse::Records, 0) == storage::Room::None &&
        host_.may_roll(directory_id_)) {
        if (const Status status = log_->roll(host_.clock.wall()); !status.ok()) return fail(status);
    }
    if (!retention_waits_) apply_retention(0);
    apply_local_retention();
}

/// `loads`: how many it took so far.
void Partition::apply_retention(size_t loads) {
    storage::MissingBytes missing;
    const bool may_wait = loads >= log_->loads_max();
    Result<size_t> deleted =
        log_->delete_old_segments(host_.clock.wall(), may_wait ? nullptr : &missing, !host_.may_roll(directory_id_));
    if (missing.file != nullptr) {
        retention_waits_ = true;
        missing.file->load_async(missing.offset, missing.size, [this, alive = alive_.watch(), loads](const Status& loaded) {
            if (!alive) return;
            retention_waits_ = false;
            if (offline_) return;
            if (!loaded.ok()) return static_cast<void>(on_read_failed(loaded));  // the next check tries again
            apply_retention(loads + 1);
        });
    } else if (!deleted.ok()) {
        fail(deleted.status());
    } else if (*deleted > 0) {
        log_info(kLog, "{}: {} segments deleted by retention, log start offset is {}", name_.to_string(),
                 *deleted, log_->log_start_offset().value);
    }
}

}  // namespace millrace::broker
