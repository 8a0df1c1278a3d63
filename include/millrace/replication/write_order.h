// include/millrace/replication/write_order.h: the order of write, sync and acknowledgement of one
// replica, as a pure machine.
//
// An append is written at once, or deferred: small batches share a write, and all wait while a
// write would wait for the device. A leader *offers* written records to its followers at once, so
// that all replicas sync at the same time. It *publishes* an offset when the records below it may
// be acknowledged and committed.
//
// Owner: broker/partition_write.cc.
// Promises:
//   - published end <= offered end <= written end <= log end.
//   - One sync runs at a time.
//   - While a sync is due or runs, a leader publishes only what an earlier sync covered, and a
//     follower's position stays before the unsynced records.
//   - A sync that began before the replica took its role publishes nothing.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <vector>

#include "millrace/base/error_code.h"
#include "millrace/base/ids.h"
#include "millrace/base/move_function.h"
#include "millrace/base/time.h"

namespace millrace::replication {

/// The log at the moment of an event.
struct LogProgress {
    Offset end;
    Offset written_end;  // without the deferred batches
    Offset synced_end;
    size_t deferred_bytes = 0;
    bool is_writing = false;  // in the background
    bool sync_due = false;    // by flush.messages or flush.ms
};

/// The machine keeps waiters and hands them back. It never calls one.
struct WriteWaiter {
    Offset required;
    MoveFunction<void(ErrorCode)> done;
};

/// Carried out from top to bottom.
struct WriteOutput {
    Instant wake_at = Instant::never();  // for on_timer
    bool drop_deferred = false;          // a follower fetches them again
    bool post_write = false;             // on_write_due comes at the end of this event
    /// Write the deferred batches, or begin to. on_written follows at once, and does all that is
    /// below.
    bool write = false;
    bool follow_marks = false;  // a follower's high watermark and log start may rise
    bool sync = false;          // on_sync_ended follows
    bool offer = false;         // offered_end() has risen above published_end()
    bool publish = false;       // published_end() has risen, and offered_end() is no lower
    bool give_turns = false;    // batches that wait for the device may go on
    /// Their offsets are published. Mostly there is one, which then needs no memory.
    MoveFunction<void(ErrorCode)> first_waiter;
    std::vector<WriteWaiter> waiters;
    std::vector<MoveFunction<void()>> after_write;
};

class WriteOrder {
  public:
    /// More bytes than this are not held back for a write that they could have now.
    static constexpr size_t kDeferredBytesMax = size_t{256} << 10;
    /// Between the attempts of a leader's write that found no space.
    static constexpr Duration kOutOfSpacePause = seconds(1);

    /// kNoOffset unless it leads.
    Offset published_end() const { return published_end_; }
    Offset offered_end() const { return std::max(offered_end_, published_end_); }
    /// Where a follower's next fetch begins. That fetch acknowledges the records before it.
    Offset fetch_offset(Offset written_end) const;
    /// A follower's next fetch waits for a sync.
    bool holds_fetch() const { return unsynced_from_ != kNoOffset; }

    /// For acks=1. REQUIRES: it leads, and `required` is not published.
    void wait_for(Offset required, MoveFunction<void(ErrorCode)>&& done);
    /// Until a follower may fetch again, or a leader has written.
    void wait_for_write(MoveFunction<void()> done) { after_write_.push_back(std::move(done)); }

    /// `syncs_before_ack`: the topic has flush.messages. A leader that stays through the next epoch
    /// needs no event.
    void on_lead(const LogProgress& log, Offset high_watermark, bool syncs_before_ack);
    /// In a new epoch, after on_stop if it has led.
    void on_follow(const LogProgress& log, WriteOutput& out);
    /// It leads no more, or ends. `out` gets every waiter, which the driver then fails.
    void on_stop(WriteOutput& out);
    /// A copy with the same records took the log's place. No event of the old log may follow.
    void on_log_replaced(const LogProgress& log, WriteOutput& out);

    /// `may_wait`: a write would wait for the device. It counts only above kDeferredBytesMax.
    void on_appended(const LogProgress& log, bool may_wait, WriteOutput& out);
    /// Its only output is WriteOutput::write. on_written follows at once in either case.
    bool on_write_due(size_t deferred_bytes, bool is_writing);
    /// The file may have grown.
    void on_written(const LogProgress& log, WriteOutput& out);
    /// on_written, at the end of a write in the background.
    void on_write_ended(const LogProgress& log, WriteOutput& out);
    /// Comes before the on_written or on_write_ended of that write.
    void on_no_space(Instant now, WriteOutput& out);
    void on_timer(const LogProgress& log, WriteOutput& out);
    /// Only of a sync that succeeded.
    void on_sync_ended(const LogProgress& log, WriteOutput& out);
    /// Time has passed, which matters for flush.ms.
    void on_tick(const LogProgress& log, WriteOutput& out);

  private:
    enum class Sync : uint8_t { None, OfThisRole, OfEarlierRole };

    bool leads() const { return published_end_ != kNoOffset; }
    void check(const LogProgress& log) const;
    void change_role(Offset published_end);
    void post_write(WriteOutput& out);
    bool may_write(size_t deferred_bytes, bool is_writing) const {
        return deferred_bytes > 0 && !is_writing && !write_paused_;
    }
    void write(const LogProgress& log, WriteOutput& out);
    void begin_sync(const LogProgress& log, WriteOutput& out);
    void publish_or_sync(const LogProgress& log, WriteOutput& out);
    void publish(Offset end, WriteOutput& out);
    void sync_copy(const LogProgress& log, WriteOutput& out);
    void release_waiters(WriteOutput& out);

    Offset published_end_ = kNoOffset;
    Offset offered_end_ = kNoOffset;    // counts only above the published end
    Offset sync_target_ = kNoOffset;    // of the running sync, or else of the last one that counts
    Offset unsynced_from_ = kNoOffset;  // while a follower's next fetch waits for a sync
    Sync sync_ = Sync::None;
    bool repeats_sync_ = false;  // the one that ended was of an earlier role
    bool write_posted_ = false;
    bool write_paused_ = false;  // until on_timer
    std::vector<WriteWaiter> waiters_;
    std::vector<MoveFunction<void()>> after_write_;
};

}  // namespace millrace::replication
