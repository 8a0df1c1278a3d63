// tests/unit/replication/write_order_test.cc: the machine under random orders of events.
//
// The model has a log with a page cache and a device, and drives the machine as a partition does.
#include "millrace/replication/write_order.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <optional>

#include "millrace/base/rng.h"

namespace millrace::replication {
namespace {

class Replica {
  public:
    using Event = void (WriteOrder::*)(const LogProgress&, WriteOutput&);

    /// `flush_messages`: 0 for none.
    Replica(uint64_t seed, int64_t flush_messages) : rng_(seed), flush_messages_(flush_messages) {}

    void lead() {
        stop();
        leads_ = true;
        // What an earlier leader acknowledged is not this one's promise.
        order.on_lead(log(), Offset(0), flush_messages_ > 0);
        inherited_ = order.published_end().value;
    }
    /// The log is cut, and will be written anew.
    void follow() {
        if (leads_) stop();
        tell(&WriteOrder::on_follow);
        if (is_busy()) return wait_to_fetch();
        if (rng_.chance(1, 2)) return;
        end_ = written_ = rng_.between(0, written_);
        synced_ = std::min(synced_, end_);
        if (syncing_) syncing_ = std::min(*syncing_, end_);
    }
    void append(size_t bytes, bool defers) {
        if (writing_ || no_space_ || (!leads_ && is_busy())) return;
        end_ += rng_.between(1, 3);
        deferred_ += bytes;
        if (!defers) finish_write();
        WriteOutput out;
        order.on_appended(log(), slow_, out);
        carry_out(out);
        if (leads_ && order.published_end() < Offset(end_)) {
            ++waiting_;
            order.wait_for(Offset(end_), [this, required = end_](ErrorCode error) {
                on_answer(required, error);
            });
        } else if (!leads_ && is_busy()) {
            wait_to_fetch();
        }
    }
    void end_sync() {
        if (!syncing_) return;
        synced_ = std::max(synced_, *std::exchange(syncing_, std::nullopt));
        tell(&WriteOrder::on_sync_ended);
    }
    void run_posted() {
        if (!std::exchange(posted_, false)) return;
        WriteOutput out;
        out.write = order.on_write_due(log().deferred_bytes, log().is_writing);
        out.write ? carry_out(out) : tell(&WriteOrder::on_written);
    }

    void step() {
        switch (rng_.below(16)) {
            case 0: return rng_.chance(1, 2) ? lead() : follow();
            case 1: slow_ = rng_.chance(1, 2); return;
            case 2: full_ = rng_.chance(1, 4); return;
            case 3: return rng_.chance(1, 4) ? replace_log() : tell(&WriteOrder::on_tick);
            case 4: return end_pause();
            case 5:
            case 6: return end_write();
            case 7:
            case 8: return end_sync();
            case 9:
            case 10: return run_posted();
            default: return append(rng_.chance(1, 8) ? 300'000 : 100, rng_.chance(3, 4));
        }
    }
    /// Nothing may wait once the device has done its work.
    void settle() {
        full_ = false;
        for (int round = 0; round < 10; ++round) {
            end_pause();
            run_posted();
            end_write();
            end_sync();
        }
        EXPECT_EQ(waiting_, 0);
        EXPECT_FALSE(is_busy() || syncing_ || posted_ || paused_);
        EXPECT_EQ(leads_ ? order.published_end() : order.fetch_offset(Offset(written_)),
                  Offset(end_));
    }

    WriteOrder order;
    Offset offered{0};  // what followers were told
    int syncs = 0;
    int acknowledged = 0;

  private:
    LogProgress log() const {
        const bool due = flush_messages_ > 0 && written_ - synced_ >= flush_messages_;
        return {Offset(end_), Offset(written_), Offset(synced_), deferred_, writing_, due};
    }
    bool is_busy() const { return deferred_ > 0 || order.holds_fetch(); }

    void wait_to_fetch() {
        ++waiting_;
        order.wait_for_write([this] { --waiting_; });
    }
    void tell(Event event) {
        WriteOutput out;
        (order.*event)(log(), out);
        carry_out(out);
    }
    void carry_out(WriteOutput& out) {
        paused_ = paused_ || out.wake_at != Instant::never();
        if (out.drop_deferred) {
            end_ = written_;
            return finish_write();
        }
        EXPECT_FALSE(out.post_write && posted_);
        posted_ = posted_ || out.post_write;
        if (out.write) {
            EXPECT_FALSE(writing_ || paused_ || out.sync || out.publish || out.first_waiter ||
                         !out.waiters.empty());
            slow_ ? void(writing_ = true) : try_write();
            return tell(&WriteOrder::on_written);
        }
        if (out.sync) {
            EXPECT_FALSE(syncing_);
            syncing_ = written_;
            ++syncs;
        }
        if (out.first_waiter) out.first_waiter(ErrorCode::None);
        for (WriteWaiter& waiter : out.waiters)
            waiter.done(ErrorCode::None);
        for (MoveFunction<void()>& done : out.after_write)
            done();
        EXPECT_LE(order.published_end().value, promised_end());
        if (out.offer || out.publish) offered = order.offered_end();
        // A follower fetches only while it is not busy, and its fetch acknowledges.
        EXPECT_TRUE(leads_ || is_busy() || !log().sync_due);
    }
    int64_t promised_end() const {
        return flush_messages_ == 1 ? std::max(synced_, inherited_) : written_;
    }
    void on_answer(int64_t required, ErrorCode error) {
        --waiting_;
        if (error != ErrorCode::None) return;
        EXPECT_LE(required, promised_end());
        ++acknowledged;
    }

    void stop() {
        WriteOutput out;
        order.on_stop(out);
        leads_ = false;
        for (WriteWaiter& waiter : out.waiters)
            waiter.done(ErrorCode::NotLeaderOrFollower);
        for (MoveFunction<void()>& done : out.after_write)
            done();
    }
    void finish_write() {
        written_ = end_;
        deferred_ = 0;
        no_space_ = false;
    }
    void try_write() {
        if (!full_) return finish_write();
        no_space_ = true;
        WriteOutput out;
        order.on_no_space(Instant{}, out);
        carry_out(out);
    }
    void end_write() {
        if (!std::exchange(writing_, false)) return;
        try_write();
        tell(&WriteOrder::on_write_ended);
    }
    void end_pause() {
        if (std::exchange(paused_, false)) tell(&WriteOrder::on_timer);
    }
    void replace_log() {
        finish_write();
        synced_ = flush_messages_ > 0 ? end_ : 0;
        writing_ = posted_ = paused_ = false;
        syncing_.reset();
        tell(&WriteOrder::on_log_replaced);
    }

    Rng rng_;
    int64_t flush_messages_;
    int64_t end_ = 0, written_ = 0, synced_ = 0, inherited_ = 0;
    size_t deferred_ = 0;
    std::optional<int64_t> syncing_;  // what the running sync covers
    int waiting_ = 0;
    bool leads_ = false, writing_ = false, posted_ = false, paused_ = false;
    bool slow_ = false, full_ = false, no_space_ = false;
};

TEST(WriteOrder, KeepsItsPromisesInAnyOrderOfEvents) {
    int acknowledged = 0;
    for (uint64_t seed = 0; seed < 3000 && !HasFailure(); ++seed) {
        SCOPED_TRACE(seed);
        Replica replica(seed, seed % 3 == 2 ? 5 : static_cast<int64_t>(seed % 3));
        seed % 2 == 0 ? replica.lead() : replica.follow();
        for (uint64_t step = 0; step < 20 + seed % 200; ++step)
            replica.step();
        replica.settle();
        acknowledged += replica.acknowledged;
    }
    EXPECT_GT(acknowledged, 10'000);
}

TEST(WriteOrder, BatchesThatComeDuringASyncShareTheNext) {
    Replica replica(1, 1);
    replica.lead();
    replica.append(100, true);
    replica.run_posted();
    for (int i = 0; i < 10; ++i)
        replica.append(100, true);
    EXPECT_EQ(replica.acknowledged, 0);
    replica.end_sync();
    EXPECT_EQ(replica.acknowledged, 1);
    replica.end_sync();
    EXPECT_EQ(replica.acknowledged, 11);
    EXPECT_EQ(replica.syncs, 2);
}

TEST(WriteOrder, FollowersHearOfABatchBeforeItIsSynced) {
    Replica replica(1, 1);
    replica.lead();
    replica.append(100, false);
    const Offset first = replica.offered;
    EXPECT_GT(first, Offset(0));
    replica.append(100, false);
    EXPECT_GT(replica.offered, first);
    EXPECT_EQ(replica.order.published_end(), Offset(0));
    replica.end_sync();
    EXPECT_EQ(replica.order.published_end(), first);
    EXPECT_EQ(replica.acknowledged, 1);
}

TEST(WriteOrder, ASyncOfAnEarlierEpochPublishesNothing) {
    Replica replica(1, 1);
    replica.lead();
    replica.append(100, false);
    replica.lead();
    replica.end_sync();
    EXPECT_EQ(replica.order.published_end(), Offset(0));
    replica.end_sync();
    EXPECT_GT(replica.order.published_end(), Offset(0));
}

}  // namespace
}  // namespace millrace::replication
