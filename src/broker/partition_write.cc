// src/broker/partition_write.cc: a partition's batches on their way into its file and onto the device.
//
// An append is written at once, or deferred: small ones to share a write, all while a write may wait for the
// device. Then that runs beside the shard, and what producers bring meanwhile waits in its order. The leader
// machine, and so everybody else, hears only of what is in the file.
#include <algorithm>
#include <utility>

#include "broker/partition_dedup.h"
#include "broker/refused_batches.h"
#include "millrace/broker/partition.h"
#include "millrace/env/clock.h"

namespace millrace::broker {

namespace {
// More bytes than this are not held back for a write that they could have now.
constexpr size_t kDeferredBytesMax = 256U << 10;
// Sessions bound what their connections have under way. What closed ones left behind may add up to this
// on a shard; then it waits for the device itself, and takes nothing new meanwhile.
constexpr size_t kWaitingBytesMax = 256U << 20;
// Between the tries of a leader's write that found no space.
constexpr Duration kOutOfSpacePause = seconds(1);
// A request that needs no acknowledgement of followers may have any timeout.
constexpr Duration kWindowWaitMin = seconds(1);
// So long batches wait for an image that another broker has already.
constexpr Duration kElectionWaitMax = seconds(1);
}  // namespace

bool Partition::takes_now(AppendRecords::Part& part) {
    return (leader_ && !reads_window() && turns_.empty() && log_->deferred_bytes() == 0) || !has_to_wait(part);
}

/// The check gives the batch its time, which may end a segment. One that fails it needs no turn.
bool Partition::has_to_wait(AppendRecords::Part& part) {
    // A follower has not verified the transaction of a batch, so it cannot append that one later.
    if (!leader_ && (election_timer_ == env::kNoTimer || host_.waiting_bytes > kWaitingBytesMax ||
                     part.batch.size() < record::kBatchHeaderBytes ||
                     record::BatchView(part.batch.view()).is_transactional())) {
        return false;
    }
    if (!part.checked) AppendRecords::check(part, settings_->produce, name_, host_.clock.wall(), host_.scratch);
    if (part.outcome.error != ErrorCode::None) return false;
    return !leader_ || reads_window() || !turns_.empty() || would_wait(part.batch);
}

void Partition::expect_election(LeaderEpoch epoch) {
    if (offline_ || leader_ || epoch <= std::max(leader_epoch_, expected_epoch_)) return;
    expected_epoch_ = epoch;
    if (election_timer_ != env::kNoTimer) return;
    election_timer_ = host_.timers.arm(host_.clock.now() + kElectionWaitMax, [this] { end_election_wait(); });
}

/// The batches that waited are appended, or refused as by any follower.
void Partition::end_election_wait() {
    if (election_timer_ == env::kNoTimer) return;
    host_.timers.cancel(std::exchange(election_timer_, env::kNoTimer));
    while (!leader_ && !turns_.empty()) end_first_turn(ErrorCode::NotLeaderOrFollower);
    if (!turns_.empty() && reads_window()) dedup_->wake_at(turns_.front().deadline);
    give_turns();
}

bool Partition::would_wait(const Buffer& batch) const {
    return log_->append_would_wait(record::BatchView(batch.view()), host_.clock.wall());
}

void Partition::when_its_turn(const AppendRecords::Part& part, Duration timeout,
                              MoveFunction<void(ErrorCode)> done) {
    if (reads_window() && host_.waiting_bytes > kWaitingBytesMax) {
        note_timed_out(refused_, host_.clock.now(), part.batch);
        return done(ErrorCode::RequestTimedOut);
    }
    host_.waiting_bytes += part.batch.size();
    turns_.push_back({&part.batch, host_.clock.now() + std::max(timeout, kWindowWaitMin), std::move(done)});
    if (reads_window()) return dedup_->wake_at(turns_.back().deadline);
    if (!leader_ || host_.waiting_bytes <= kWaitingBytesMax || giving_turns_ || log_->is_out_of_space()) return;
    if (const Status status = log_->write_out(); !status.ok()) return fail(status);
    on_written();  // of a lack of space the end of the write that was under way, or due, tells
}

void Partition::give_turns() {
    if (turns_.empty() || !leader_ || std::exchange(giving_turns_, true)) return;
    const Lifetime::Watch alive = alive_.watch();
    while (!turns_.empty() && !reads_window() && !would_wait(*turns_.front().batch)) {
        end_first_turn(ErrorCode::None);
        if (!alive) return;
    }
    giving_turns_ = false;
}

void Partition::end_first_turn(ErrorCode error) {
    Turn turn = std::move(turns_.front());
    turns_.pop_front();
    host_.waiting_bytes -= turn.batch->size();
    turn.done(error);
}

void Partition::when_written(MoveFunction<void()> done) { after_write_.push_back(std::move(done)); }

void Partition::on_appended() {
    const size_t deferred = log_->deferred_bytes();
    if (deferred == 0) return tell_written();
    if (deferred > kDeferredBytesMax && !log_->write_may_wait()) return on_write_due();
    if (!flushing_ || deferred > kDeferredBytesMax) write_later();  // else at the end of the flush
}

// Batches of several connections that arrive together are one write.
void Partition::write_later() {
    if (write_posted_) return;
    write_posted_ = true;
    host_.timers.post([this, alive = alive_.watch()] {
        if (!alive) return;
        write_posted_ = false;
        on_write_due();
    });
}

void Partition::on_write_due() {
    if (!offline_ && write_deferred()) on_written();
}

/// Writes them now, or begins to. False: the disk refused.
bool Partition::write_deferred() {
    if (log_->deferred_bytes() == 0 || log_->is_writing() || write_paused_) return true;
    if (log_->write_may_wait()) {
        log_->write_out_async([this, alive = alive_.watch()](const Status& status) {
            if (alive && !offline_) on_write_ended(status);
        });
    } else if (const Status status = log_->write_out(); !status.ok()) {
        fail(status);
    } else if (log_->is_out_of_space()) {
        on_out_of_space();
    }
    return !offline_;
}

void Partition::on_write_ended(const Status& status) {
    if (!status.ok()) return fail(status);
    if (log_->is_out_of_space() && !log_->is_writing()) on_out_of_space();
    if (offline_) return;
    if (log_->deferred_bytes() > 0) write_later();
    on_written();
}

/// A follower fetches the batches again. A leader has given them offsets, for which requests wait.
void Partition::on_out_of_space() {
    if (!leader_) {
        if (const Status status = log_->write_out_or_drop(host_.clock.wall()); !status.ok()) return fail(status);
    } else if (!std::exchange(write_paused_, true)) {
        host_.timers.arm(host_.clock.now() + kOutOfSpacePause, [this, alive = alive_.watch()] {
            if (!alive) return;
            write_paused_ = false;
            on_write_due();
        });
    }
    host_.on_no_room(*this);
}

/// The file may have grown: everybody goes on who can.
void Partition::on_written() {
    const Lifetime::Watch alive = alive_.watch();
    if (leader_) {
        tell_written();
        if (alive && !flushes_.empty()) release_written();
    } else {
        follow_watermark();
        if (alive && !offline_) follow_start();
        // Not while a fetch is in flight: its answer would be dropped.
        if (alive && !offline_ && (unsynced_from_ != kNoOffset || !after_write_.empty())) flush_copy();
    }
    if (alive && !(turns_.empty() && after_write_.empty())) wake_writers();
}

void Partition::wake_writers() {
    if (!after_write_.empty() && (leader_ || !is_writing())) {
        for (MoveFunction<void()>& done : std::exchange(after_write_, {})) done();
    }
    give_turns();
}

void Partition::tell_written() {
    if (flushing_) return;  // its end tells
    // With flush.messages the watermark may pass a record only once it is on the device.
    if (log_->flush_due(host_.clock.wall())) return start_flush();
    if (const Offset end = log_->written_end_offset(); end != told_end_) advance_to(end);
}

void Partition::release_written() {
    const auto waits = [this](const PendingFlush& pending) { return pending.required > told_end_; };
    if (flushes_.size() == 1 && !waits(flushes_.front())) {  // mostly; the vector keeps its memory
        PendingFlush only = std::move(flushes_.front());
        flushes_.clear();
        return only.done(ErrorCode::None);
    }
    std::vector<PendingFlush> ready;
    if (std::none_of(flushes_.begin(), flushes_.end(), waits)) {
        ready.swap(flushes_);
    } else {
        std::erase_if(flushes_, [&](PendingFlush& pending) {
            if (waits(pending)) return false;
            ready.push_back(std::move(pending));
            return true;
        });
    }
    for (PendingFlush& pending : ready) pending.done(ErrorCode::None);
}

void Partition::advance_to(Offset end) {
    told_end_ = end;
    if (leader_) {
        leader_->on_appended(host_.clock.now(), end, output_);
        if (leader_->awaits_first_fetch()) call_absent_followers();
        carry_out(output_);
    }
    if (!follower_watches_.empty() && end > follower_told_end_) {
        // At least one byte per record: followers ask for one byte, not for so many.
        follower_watches_.notify(end - follower_told_end_);
    }
    follower_told_end_ = end;
}

void Partition::start_flush() {
    if (flushing_) return;  // the running flush is followed by another where one is due
    flushing_ = true;
    flush_target_ = log_->written_end_offset();
    flush_epoch_ = leader_epoch_;
    log_->flush_async([this, alive = alive_.watch()](const Status& status) {
        if (alive) on_flushed(status);
    });
}

/// A follower's next fetch acknowledges its records. As in Kafka, a flush that is due comes first.
void Partition::flush_copy() {
    if (log_->deferred_bytes() > 0) return;  // the end of their write comes here again
    // The flush that ended may have begun before the records came.
    const bool owed = unsynced_from_ != kNoOffset && log_->recovery_point() < log_->written_end_offset();
    if (owed || log_->flush_due(host_.clock.wall())) {
        if (unsynced_from_ == kNoOffset) unsynced_from_ = log_->recovery_point();
        start_flush();
    } else {
        unsynced_from_ = kNoOffset;
    }
}

void Partition::on_flushed(const Status& status) {
    flushing_ = false;
    if (!status.ok()) {
        fail(status);
        return;
    }
    if (offline_ || !write_deferred()) return;
    if (!leader_) return on_written();
    // In another epoch the log may have been cut below the target and written anew.
    const bool stale = flush_epoch_ != leader_epoch_;
    const bool again = log_->flush_due(host_.clock.wall()) || stale;
    const Lifetime::Watch alive = alive_.watch();
    const Offset durable = stale ? told_end_ : std::max(told_end_, flush_target_);
    advance_to(again ? durable : log_->written_end_offset());
    if (!alive) return;
    if (again) start_flush();
    if (alive) release_written();
    if (alive) wake_writers();
}

void Partition::flush_if_due() {
    if (!offline_ && !flushing_ && log_->flush_due(host_.clock.wall())) start_flush();
}

}  // namespace millrace::broker
