// tests/unit/share/deliveries_test.cc: the records in flight, by example and against a model.
#include "millrace/share/deliveries.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <memory>

#include "millrace/base/rng.h"

namespace millrace::share {

using enum RecordState;
using enum AckType;

namespace {

using Ranges = std::vector<AcquiredRange>;
using States = std::vector<StateBatch>;

/// A log, a share coordinator and the driver between them.
struct Queue {
    Rules rules;
    Counts counts;
    std::vector<LogBatch> log;
    StoredState stored{0, 0, 0, 0};
    Instant now;
    std::unique_ptr<Deliveries> machine;

    explicit Queue(int batches = 2, int64_t size = 5) {
        for (int i = 0; i < batches; ++i)
            log.push_back({i * size, (i + 1) * size - 1, 0, 100});
        elect();
    }
    void elect() { machine = std::make_unique<Deliveries>(stored, true, rules, counts); }

    Ranges fetch(Holder holder, Budget budget = {500, 1 << 20, 500}, size_t read_max = 1000) {
        Acquisition taken;
        while (const auto from =
                   taken.is_complete ? std::nullopt : machine->next_offset(taken.next)) {
            const std::span<const LogBatch> rest(
                std::ranges::lower_bound(log, *from, {}, &LogBatch::last), log.end());
            if (rest.empty()) break;
            machine->on_fetch(now, holder, rest.first(std::min(rest.size(), read_max)), budget,
                              taken);
        }
        return taken.ranges;
    }
    AckOutcome ack(Holder holder, int64_t first, int64_t last, AckType type) {
        const AckBatch batch{first, last, {static_cast<int8_t>(type)}};
        return machine->on_acknowledge(now, holder, {&batch, 1});
    }
    void merge(StoredState write) {
        stored.start = std::max(stored.start, write.start);
        stored.complete = write.complete;
        write.batches.insert(write.batches.end(), stored.batches.begin(), stored.batches.end());
        stored.batches = combine(write.batches, stored.start);
    }
    void store() {
        if (const auto write = machine->next_write()) merge(*write);
        machine->on_stored(machine->revision());
    }
    void pass(Duration time) {
        now = now + time;
        if (now >= machine->wake_at()) machine->on_tick(now);
    }
};

TEST(Deliveries, EveryAcknowledgementTypeGivesTheStateThatKafkaWrites) {
    Queue q;
    EXPECT_EQ(q.fetch(1), (Ranges{{0, 9, 1}}));
    const AckBatch batch{0, 7, {1, 1, 1, 1, 2, 3, 0, 4}};
    EXPECT_EQ(q.machine->on_acknowledge(q.now, 1, {&batch, 1}).error, ErrorCode::None);
    EXPECT_TRUE(q.fetch(2).empty()) << "the release is not stored yet";
    q.store();
    EXPECT_EQ(
        q.stored,
        (StoredState{
            0, 0, 0, 6, {{0, 3, Acknowledged, 1}, {4, 4, Available, 1}, {5, 6, Archived, 1}}}));
    EXPECT_EQ(q.fetch(1), (Ranges{{4, 4, 2}}));
    q.machine->on_session_end(1);
    q.store();
    EXPECT_EQ(q.stored,
              (StoredState{
                  0, 0, 4, 2, {{4, 4, Available, 2}, {5, 6, Archived, 1}, {7, 9, Available, 1}}}));
}

TEST(Deliveries, ARefusedAcknowledgementChangesNothing) {
    Queue q;
    q.fetch(1, {1, 1000, 1});
    q.fetch(2);
    EXPECT_EQ(q.ack(1, 0, 5, Accept).error, ErrorCode::InvalidRecordState);
    EXPECT_EQ(q.ack(2, 5, INT64_MAX, Accept).error, ErrorCode::InvalidRequest);
    const std::vector<AckBatch> twice{{0, 1, {1}}, {1, 2, {2}}};
    EXPECT_EQ(q.machine->on_acknowledge(q.now, 1, twice).error, ErrorCode::InvalidRecordState);
    q.rules.may_renew = false;
    EXPECT_EQ(q.ack(1, 0, 0, Renew).error, ErrorCode::InvalidRecordState);
    EXPECT_FALSE(q.machine->next_write());
    EXPECT_EQ(q.machine->acquired(), 10);
}

TEST(Deliveries, TheBudgetDecidesHowMuchIsAcquired) {
    Queue q(10);
    EXPECT_EQ(q.fetch(1, {3, 1000, 500}), (Ranges{{0, 4, 1}}));
    EXPECT_EQ(q.fetch(1, {3, 1000, 500, true}), (Ranges{{5, 7, 1}}));
    EXPECT_EQ(q.fetch(1, {500, 0, 500}), (Ranges{{8, 9, 1}}));
    EXPECT_EQ(q.fetch(1, {500, 250, 500}), (Ranges{{10, 19, 1}}));
    EXPECT_EQ(q.fetch(1, {20, 1000, 7}), (Ranges{{20, 29, 1}, {30, 39, 1}}));
}

TEST(Deliveries, AHugeBatchIsDeliveredInParts) {
    Queue q(1, 1'000'000);
    const int64_t most = q.rules.locks_max + kLocksOvershootMax;
    EXPECT_EQ(q.fetch(1), (Ranges{{0, most - 1, 1}}));
    EXPECT_TRUE(q.fetch(2).empty());
    q.ack(1, 0, most - 1, Accept);
    q.store();
    EXPECT_EQ(q.fetch(2), (Ranges{{most, 2 * most - 1, 1}}));
}

TEST(Deliveries, OthersOvertakeAHungMemberWhileTheStateStaysSmall) {
    Queue q(2000);
    q.rules.locks_max = 100;
    q.fetch(1, {1, 1000, 1});
    const auto consume = [&](bool alternates, int64_t until) {
        int64_t end = 0;
        for (Ranges got; end < until && !(got = q.fetch(2, {1, 1000, 1})).empty(); q.store()) {
            end = got[0].last + 1;
            q.ack(2, got[0].first, got[0].last, alternates && end % 2 == 1 ? Reject : Accept);
        }
        return end;
    };
    EXPECT_EQ(consume(false, 5000), 100);
    q.pass(kOvertakeAfter);
    EXPECT_EQ(consume(false, 5000), 5000);
    EXPECT_LT(consume(true, 10'000), 10'000);
    EXPECT_LE(q.stored.batches.size(), 100U);
    q.elect();
    EXPECT_EQ(q.fetch(3), (Ranges{{0, 4, 1}}));
}

TEST(Deliveries, RecordsThatKeepFailingLeaveInSmallerPortions) {
    Queue q;
    for (const AcquiredRange& range :
         Ranges{{0, 9, 1}, {0, 9, 2}, {0, 9, 3}, {0, 4, 4}, {0, 0, 5}, {1, 1, 5}}) {
        EXPECT_EQ(q.fetch(1), Ranges{range});
        q.ack(1, range.first, range.last, Release);
        q.store();
    }
    EXPECT_EQ(q.machine->start(), 2);
}

TEST(Deliveries, ANewLeaderResumesDeadLetters) {
    Queue q;
    q.rules.has_dead_letter_topic = true;
    q.fetch(1);
    q.ack(1, 0, 2, Reject);
    EXPECT_TRUE(q.machine->dead_letters(10).empty());
    q.store();
    q.elect();
    const std::vector<DeadLetters> letters = q.machine->dead_letters(2);
    ASSERT_EQ(letters.size(), 1U);
    EXPECT_TRUE(letters[0].rejected);
    q.machine->on_dead_letters_done(letters, true);
    q.store();
    EXPECT_EQ(q.stored.batches, (States{{0, 1, Archived, 1}, {2, 2, Archiving, 1}}));
}

TEST(Deliveries, ALateAcknowledgementOfACompactedRecordIsStored) {
    Queue q;
    q.fetch(1, {1, 1000, 1});
    q.pass(q.rules.lock);
    q.store();
    q.log.erase(q.log.begin());
    q.fetch(2);
    q.ack(2, 5, 9, Accept);
    q.store();
    EXPECT_GT(q.ack(1, 0, 4, Accept).revision, q.machine->stored_revision());
    q.store();
    EXPECT_EQ(q.stored.start, 10);
}

TEST(Deliveries, TheStartOfAnEmptiedLogIsStored) {
    Queue q;
    EXPECT_TRUE(q.machine->on_log_start(10, true));
    q.store();
    EXPECT_EQ(q.stored.start, 10);
}

TEST(Deliveries, AChosenStartIsStoredBeforeTheFirstDelivery) {
    Queue q;
    q.machine = std::make_unique<Deliveries>(StoredState{0, 0, 7}, false, q.rules, q.counts);
    EXPECT_TRUE(q.fetch(1).empty());
    q.store();
    EXPECT_EQ(q.stored.start, 7);
    EXPECT_EQ(q.fetch(1), (Ranges{{7, 9, 1}}));
}

/// Random events, checked against what members know of each offset.
class History {
  public:
    explicit History(uint64_t seed) : rng_(seed) {
        q_.rules.locks_max = 20;
        q_.rules.delivery_limit = static_cast<int16_t>(rng_.between(2, 6));
        q_.rules.has_dead_letter_topic = rng_.chance(1, 2);
        for (int64_t next = 0; next < 150; next = q_.log.back().last + 1) {
            if (rng_.chance(1, 8)) next += rng_.between(1, 30);
            q_.log.push_back({next, next + rng_.between(0, 7), 0, 100, !rng_.chance(1, 8)});
            for (; q_.log.back().deliverable && next <= q_.log.back().last; ++next)
                records_[next] = {};
        }
    }

    void step() {
        const Holder holder = 1 + rng_.below(3);
        const uint64_t dice = rng_.below(100);
        if (dice < 25) return fetch(holder);
        if (dice < 65) return acknowledge(holder, static_cast<AckType>(rng_.between(1, 4)));
        if (dice < 90) return write();
        if (dice < 95) return q_.pass(seconds(rng_.between(1, 20)));
        if (dice < 96) {
            q_.machine->on_log_start(log_start_ += rng_.between(0, 9), false);
            return;
        }
        const bool elects = dice < 98;
        for (auto& [offset, known] : records_) {
            if (elects || known.holder == holder) known.holder = 0;
            if (elects) known.decided_in = 0;
        }
        if (!elects) return q_.machine->on_session_end(holder);
        written_.reset();
        q_.elect();
    }

    void finish() {
        q_.pass(q_.rules.lock);
        for (int round = 0; round < 1000 && q_.machine->start() <= q_.log.back().last; ++round) {
            fetch(1);
            acknowledge(1, Accept);
            write();
        }
        EXPECT_EQ(q_.machine->start(), q_.log.back().last + 1);
        for (const auto& [offset, known] : records_) {
            EXPECT_TRUE(known.may_be_done || offset < log_start_) << "lost: " << offset;
        }
    }

  private:
    struct Known {
        Holder holder = 0;
        Instant until;
        uint64_t decided_in = 0;
        bool confirmed = false;
        bool may_be_done = false;
    };

    void fetch(Holder holder) {
        const Budget budget{rng_.between(1, 15), rng_.between(0, 900), 4, rng_.chance(1, 2)};
        const Ranges ranges = q_.fetch(holder, budget, 1 + rng_.below(4));
        EXPECT_LE(q_.machine->acquired(), 2 * (q_.rules.locks_max + 8));
        if (rng_.chance(1, 10)) return q_.machine->on_undelivered(holder, ranges);
        int64_t count = 0;
        for (const AcquiredRange& range : ranges) {
            ASSERT_LE(range.deliveries, q_.rules.delivery_limit);
            for (int64_t offset = range.first; offset <= range.last; ++offset, ++count) {
                ASSERT_TRUE(records_.contains(offset));
                Known& known = records_[offset];
                ASSERT_FALSE(known.confirmed) << offset;
                ASSERT_TRUE(known.holder == 0 || known.until <= q_.now) << offset;
                known = {holder, q_.now + q_.rules.lock, 0, false,
                         range.deliveries == q_.rules.delivery_limit};
            }
        }
        EXPECT_TRUE(!budget.exact || count <= budget.records);
    }

    void acknowledge(Holder holder, AckType type) {
        for (auto& [offset, known] : records_) {
            if (known.holder != holder || offset < q_.machine->start() || rng_.chance(1, 3))
                continue;
            const AckOutcome outcome = q_.ack(holder, offset, offset, type);
            ASSERT_EQ(outcome.error == ErrorCode::None, known.until > q_.now) << offset;
            if (outcome.error != ErrorCode::None) continue;
            known.until = q_.now + q_.rules.lock;
            if (type != Renew) known.holder = 0;
            if (type != Accept && type != Reject) continue;
            known.may_be_done = true;
            known.decided_in = outcome.revision;
        }
    }

    /// Starts a write, or receives its response. Some responses are lost.
    void write() {
        q_.machine->on_dead_letters_done(q_.machine->dead_letters(3), true);
        if (written_ && rng_.chance(4, 5)) {
            q_.machine->on_stored(*written_);
            for (auto& [offset, known] : records_) {
                known.confirmed |= known.decided_in != 0 && known.decided_in <= *written_;
            }
            written_.reset();
        } else if (const auto change = q_.machine->next_write()) {
            q_.merge(*change);
            written_ = q_.machine->revision();
        }
    }

    Rng rng_;
    Queue q_{0};
    std::map<int64_t, Known> records_;
    std::optional<uint64_t> written_;
    int64_t log_start_ = 0;
};

TEST(Deliveries, RandomHistoriesLoseNoRecordAndShareNoLock) {
    for (uint64_t seed = 1; seed <= 500 && !HasFailure(); ++seed) {
        SCOPED_TRACE(seed);
        History history(seed);
        for (int i = 0; i < 200; ++i)
            history.step();
        history.finish();
    }
}

}  // namespace
}  // namespace millrace::share
