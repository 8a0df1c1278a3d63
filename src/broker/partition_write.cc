// src/broker/partition_write.cc: drives replication::WriteOrder and the queue of batches before it.
//
// A write that may wait for the device runs beside the shard. What producers bring meanwhile waits in
// the AppendQueue, in its order.
#include <algorithm>
#include <optional>
#include <utility>

#include "broker/partition_dedup.h"
#include "broker/partition_schemas.h"
#include "millrace/broker/partition.h"
#include "millrace/env/clock.h"

namespace millrace::broker {

namespace {
using replication::WriteOrder;
using replication::WriteOutput;

// A request that needs no acknowledgement of followers may have any timeout.
constexpr Duration kWindowWaitMin = seconds(1);
// So long batches wait for an image that another broker has already.
constexpr Duration kElectionWaitMax = seconds(1);

// It runs twice for each produce request.
[[gnu::always_inline]] inline replication::LogProgress progress_of(const storage::Log& log, env::Clock& clock) {
    const storage::WriteState state = log.write_state(clock.wall());
    return {state.end, state.written_end, state.durable_end, state.deferred_bytes, state.is_writing, state.flush_due};
}
}  // namespace

// --- before the append

bool Partition::takes_now(AppendRecords::Part& part) {
    return (leader_ && !reads_window() && !schemas_ && queue_.empty() && log_->deferred_bytes() == 0) ||
           !has_to_wait(part);
}

/// The check gives the batch its time, which may end a segment. One that fails it needs no turn.
bool Partition::has_to_wait(AppendRecords::Part& part) {
    // A follower has not verified the transaction of a batch, so it cannot append that one later.
    if (!leader_ && (!queue_.awaits_election() || queue_.is_over_limit() ||
                     part.batch.size() < record::kBatchHeaderBytes ||
                     record::BatchView(part.batch.view()).is_transactional())) {
        return false;
    }
    if (!part.checked) AppendRecords::check(part, settings_->produce, name_, host_.clock.wall(), host_.scratch);
    if (part.outcome.error != ErrorCode::None) return false;
    return !leader_ || !queue_.empty() || would_wait(part.batch);
}

bool Partition::would_wait(const Buffer& batch) const {
    return reads_window() || log_->append_would_wait(record::BatchView(batch.view()), host_.clock.wall()) ||
           (schemas_ && !schemas_->judge(batch));
}

void Partition::expect_election(LeaderEpoch epoch) {
    if (offline_ || leader_ || epoch <= leader_epoch_) return;
    queue_.expect_election(epoch, host_.timers, host_.clock.now() + kElectionWaitMax, [this] { end_election_wait(); });
}

/// The batches that waited are appended, or refused as by any follower.
void Partition::end_election_wait() {
    queue_.end_election_wait();
    if (!leader_) return queue_.fail_all(ErrorCode::NotLeaderOrFollower);
    if (reads_window()) dedup_->wake_at(queue_.next_deadline());
    give_turns();
}

/// Beyond the limit of the queues, the shard waits for the device itself and takes nothing new meanwhile.
void Partition::when_its_turn(const AppendRecords::Part& part, Duration timeout,
                              MoveFunction<void(ErrorCode)> done) {
    const Instant now = host_.clock.now();
    if ((reads_window() || schemas_) && queue_.is_over_limit()) {
        const auto key = RefusedBatches::key_of(record::BatchView(part.batch.view()));
        queue_.note_refused(now, key, ErrorCode::RequestTimedOut);
        return done(ErrorCode::RequestTimedOut);
    }
    const Instant deadline = now + std::max(timeout, kWindowWaitMin);
    queue_.add(part.batch, deadline, std::move(done));
    if (reads_window()) return dedup_->wake_at(deadline);
    if (!leader_ || !queue_.is_over_limit() || queue_.is_giving_turns() || log_->is_out_of_space()) return;
    if (const Status status = log_->write_out(); !status.ok()) return fail(status);
    on_written();  // a lack of space shows at the end of the write that was under way, or due
}

void Partition::give_turns() {
    if (queue_.empty() || !leader_) return;
    queue_.give_turns(alive_.watch(), [this](const Buffer& batch) { return !would_wait(batch); });
}

// --- events of the machine

replication::LogProgress Partition::log_progress() const { return progress_of(*log_, host_.clock); }

void Partition::tell_order(OrderEvent event) {
    if (offline_) return;
    WriteOutput out;
    (order_.*event)(log_progress(), out);
    carry_out(out);
}

void Partition::on_appended() {
    const replication::LogProgress log = progress_of(*log_, host_.clock);
    WriteOutput out;
    order_.on_appended(log, log.deferred_bytes > WriteOrder::kDeferredBytesMax && log_->write_may_wait(), out);
    carry_out(out);
}

void Partition::on_written() {
    if (offline_) return;
    WriteOutput out;
    order_.on_written(progress_of(*log_, host_.clock), out);
    carry_out(out);
}

void Partition::flush_if_due() { tell_order(&WriteOrder::on_tick); }

void Partition::when_written(MoveFunction<void()> done) { order_.wait_for_write(std::move(done)); }

void Partition::on_no_space() {
    WriteOutput out;
    order_.on_no_space(host_.clock.now(), out);
    carry_out(out);
    if (!offline_) host_.on_no_room(*this);
}

// --- its outputs

void Partition::carry_out(WriteOutput& out) {
    if (out.wake_at != Instant::never()) {
        host_.timers.arm(out.wake_at, [this, alive = alive_.watch()] {
            if (alive) tell_order(&WriteOrder::on_timer);
        });
    }
    if (out.drop_deferred) {
        if (const Status status = log_->write_out_or_drop(host_.clock.wall()); !status.ok()) fail(status);
    }
    if (out.post_write) {
        host_.timers.post([this, alive = alive_.watch()] {
            if (!alive || offline_) return;
            order_.on_write_due(log_->deferred_bytes(), log_->is_writing()) ? write_deferred() : on_written();
        });
    }
    if (out.write) return write_deferred();
    if (out.follow_marks) {
        follow_watermark();
        follow_start();
    }
    if (out.sync && !offline_) begin_sync();
    // From here on clients are answered, and an answer may end this partition.
    const auto alive = out.give_turns && !queue_.empty() ? std::optional(alive_.watch()) : std::nullopt;
    if ((out.publish || out.offer) && leader_) publish(out);
    if (out.first_waiter) out.first_waiter(ErrorCode::None);
    for (replication::WriteWaiter& waiter : out.waiters)
        waiter.done(ErrorCode::None);
    for (MoveFunction<void()>& done : out.after_write)
        done();
    if (alive && *alive) give_turns();
}

void Partition::write_deferred() {
    if (log_->write_may_wait()) {
        log_->write_out_async([this, alive = alive_.watch()](const Status& status) {
            if (!alive || offline_) return;
            if (!status.ok()) return fail(status);
            if (log_->is_out_of_space() && !log_->is_writing()) on_no_space();
            tell_order(&WriteOrder::on_write_ended);
        });
    } else if (const Status status = log_->write_out(); !status.ok()) {
        fail(status);
    } else if (log_->is_out_of_space()) {
        on_no_space();
    }
    on_written();
}

void Partition::begin_sync() {
    log_->restart_flush_interval(host_.clock.wall());
    log_->make_durable([this, alive = alive_.watch()](const Status& status) {
        if (!alive) return;
        status.ok() ? tell_order(&WriteOrder::on_sync_ended) : fail(status);
    });
}

/// Asks the machine for the end: a sync with nothing to do has ended already, and may have raised it.
void Partition::publish(const WriteOutput& out) {
    const Offset end = order_.offered_end();
    if (out.offer) leader_->on_offered(host_.clock.now(), end, output_);
    if (out.publish) leader_->on_appended(host_.clock.now(), order_.published_end(), output_);
    if (leader_->awaits_first_fetch()) call_absent_followers();
    carry_out(output_);
    // At least one byte per record: followers ask for one byte, not for so many.
    if (!follower_watches_.empty() && end > follower_told_end_) follower_watches_.notify(end - follower_told_end_);
    follower_told_end_ = std::max(follower_told_end_, end);
}

}  // namespace millrace::broker
