// src/replication/write_order.cc: when a replica writes, syncs and publishes.
#include "millrace/replication/write_order.h"

#include <algorithm>
#include <utility>

#include "millrace/base/assert.h"

namespace millrace::replication {

Offset WriteOrder::fetch_offset(Offset written_end) const {
    return holds_fetch() ? std::min(unsynced_from_, written_end) : written_end;
}

void WriteOrder::wait_for(Offset required, MoveFunction<void(ErrorCode)>&& done) {
    MILLRACE_ASSERT(leads(), "only a leader acknowledges");
    WriteWaiter& waiter = waiters_.emplace_back();
    waiter.required = required;
    waiter.done = std::move(done);
}

void WriteOrder::on_lead(const LogProgress& log, Offset high_watermark, bool syncs_before_ack) {
    // The retry of a batch that is being synced must wait for that, as the batch itself would.
    const bool waits = sync_ != Sync::None && syncs_before_ack;
    change_role(waits ? std::clamp(log.synced_end, high_watermark, log.written_end)
                      : log.written_end);
    unsynced_from_ = kNoOffset;
    check(log);
}

void WriteOrder::on_follow(const LogProgress& log, WriteOutput& out) {
    change_role(kNoOffset);
    sync_copy(log, out);  // the first fetch also acknowledges what this replica wrote as leader
    check(log);
}

void WriteOrder::on_stop(WriteOutput& out) {
    change_role(kNoOffset);
    out.waiters = std::exchange(waiters_, {});
    out.after_write = std::exchange(after_write_, {});
}

/// A sync of the old log says nothing about this one, and its deferred batches were copied.
void WriteOrder::on_log_replaced(const LogProgress& log, WriteOutput& out) {
    write_posted_ = write_paused_ = false;
    if (std::exchange(sync_, Sync::None) != Sync::None) {
        begin_sync(log, out);
    } else {
        post_write(out);
    }
    check(log);
}

void WriteOrder::on_appended(const LogProgress& log, bool may_wait, WriteOutput& out) {
    const bool is_much = log.deferred_bytes > kDeferredBytesMax;
    if (!leads()) {
        if (log.deferred_bytes > 0) post_write(out);
        sync_copy(log, out);
    } else if (log.deferred_bytes == 0) {
        publish_or_sync(log, out);
    } else if (is_much && !may_wait) {
        write(log, out);
    } else if (is_much || sync_ == Sync::None) {
        post_write(out);  // else the end of the sync writes them
    }
    check(log);
}

bool WriteOrder::on_write_due(size_t deferred_bytes, bool is_writing) {
    MILLRACE_ASSERT(write_posted_, "a write is due only after it was posted");
    write_posted_ = false;
    return may_write(deferred_bytes, is_writing);
}

void WriteOrder::on_written(const LogProgress& log, WriteOutput& out) {
    if (leads()) {
        publish_or_sync(log, out);
        if (!waiters_.empty()) release_waiters(out);
    } else {
        out.follow_marks = true;
        // Not while a fetch is in flight: its response would be dropped.
        if (holds_fetch() || !after_write_.empty()) sync_copy(log, out);
    }
    if (!after_write_.empty() && (leads() || (log.deferred_bytes == 0 && !holds_fetch()))) {
        out.after_write.swap(after_write_);
    }
    out.give_turns = true;
    check(log);
}

void WriteOrder::on_write_ended(const LogProgress& log, WriteOutput& out) {
    if (log.deferred_bytes > 0) post_write(out);
    on_written(log, out);
}

/// A leader has given the batches offsets, for which requests wait.
void WriteOrder::on_no_space(Instant now, WriteOutput& out) {
    out.drop_deferred = !leads();
    if (leads() && !std::exchange(write_paused_, true)) out.wake_at = now + kOutOfSpacePause;
}

void WriteOrder::on_timer(const LogProgress& log, WriteOutput& out) {
    MILLRACE_ASSERT(write_paused_, "the timer ends a pause");
    write_paused_ = false;
    write(log, out);
}

void WriteOrder::on_sync_ended(const LogProgress& log, WriteOutput& out) {
    MILLRACE_ASSERT(sync_ != Sync::None, "only a sync that runs can end");
    // In another role the log may have been cut below the target and written anew.
    if (std::exchange(sync_, Sync::None) == Sync::OfEarlierRole) {
        sync_target_ = kNoOffset;
        repeats_sync_ = leads();
    }
    write(log, out);
}

void WriteOrder::on_tick(const LogProgress& log, WriteOutput& out) {
    if (sync_ == Sync::None && log.sync_due) begin_sync(log, out);
    check(log);
}

inline void WriteOrder::check(const LogProgress& log) const {
    MILLRACE_ASSERT(offered_end() <= log.written_end && log.written_end <= log.end,
                    "published end <= offered end <= written end <= log end");
    MILLRACE_ASSERT(leads() ? !holds_fetch() : waiters_.empty(),
                    "a replica has the state of one role");
}

void WriteOrder::change_role(Offset published_end) {
    published_end_ = published_end;
    offered_end_ = sync_target_ = kNoOffset;
    repeats_sync_ = false;
    if (sync_ != Sync::None) sync_ = Sync::OfEarlierRole;
}

/// Batches of several connections that arrive together are one write.
void WriteOrder::post_write(WriteOutput& out) {
    out.post_write = !std::exchange(write_posted_, true);
}

void WriteOrder::write(const LogProgress& log, WriteOutput& out) {
    out.write = may_write(log.deferred_bytes, log.is_writing);
    if (!out.write) on_written(log, out);
}

void WriteOrder::begin_sync(const LogProgress& log, WriteOutput& out) {
    MILLRACE_ASSERT(sync_ == Sync::None, "one sync runs at a time");
    sync_ = Sync::OfThisRole;
    sync_target_ = log.written_end;
    repeats_sync_ = false;
    out.sync = true;
}

void WriteOrder::publish_or_sync(const LogProgress& log, WriteOutput& out) {
    if (sync_ == Sync::None) {  // else its end goes on
        if (!log.sync_due && !repeats_sync_) return publish(log.written_end, out);
        publish(sync_target_, out);
        begin_sync(log, out);
    }
    out.offer = log.written_end > offered_end();
    offered_end_ = log.written_end;
}

void WriteOrder::publish(Offset end, WriteOutput& out) {
    if (end <= published_end_) return;
    MILLRACE_ASSERT(!repeats_sync_, "a sync of an earlier epoch publishes nothing");
    published_end_ = end;
    out.publish = true;
}

/// As in Kafka, a sync that is due comes before the fetch that acknowledges the records.
void WriteOrder::sync_copy(const LogProgress& log, WriteOutput& out) {
    if (log.deferred_bytes > 0) return;  // the end of their write comes here again
    // The sync that ended may have begun before the records came.
    const bool is_owed = holds_fetch() && log.synced_end < log.written_end;
    if (!is_owed && !log.sync_due) {
        unsynced_from_ = kNoOffset;
        return;
    }
    if (!holds_fetch()) unsynced_from_ = log.synced_end;
    if (sync_ == Sync::None) begin_sync(log, out);
}

void WriteOrder::release_waiters(WriteOutput& out) {
    const auto waits = [this](const WriteWaiter& waiter) {
        return waiter.required > published_end_;
    };
    if (waiters_.size() == 1 && !waits(waiters_.front())) {  // the vector keeps its memory
        out.first_waiter = std::move(waiters_.front().done);
        waiters_.clear();
    } else if (std::none_of(waiters_.begin(), waiters_.end(), waits)) {
        out.waiters.swap(waiters_);
    } else {
        std::erase_if(waiters_, [&](WriteWaiter& waiter) {
            if (waits(waiter)) return false;
            out.waiters.push_back(std::move(waiter));
            return true;
        });
    }
}

}  // namespace millrace::replication
