// tests/unit/storage/earlier_producers_test.cc: a retry is recognized after its batch is deleted.
#include "millrace/storage/earlier_producers.h"

#include "millrace/storage/record_removal.h"
#include "unit/storage/witness_world.h"

namespace millrace::storage {
namespace {

/// Each batch has one record, and is the only one of the producer whose id is its offset.
class ProducersWorld : public WitnessWorld {
  public:
    int64_t send(int64_t producer) {
        const auto outcome = append({.timestamp = now().value,
                                     .producer_id = producer,
                                     .producer_epoch = 0,
                                     .sequence = 0});
        EXPECT_EQ(outcome->error, ErrorCode::None);
        log->set_high_watermark(log->log_end_offset());
        return outcome->base_offset.value;
    }
    /// Segments of three batches.
    void fill(int64_t end, int64_t start) {
        begin();
        for (int64_t offset = 0; offset < end; ++offset) {
            EXPECT_EQ(send(offset), offset);
            if (offset % 3 == 2) roll();
        }
        EXPECT_TRUE(log->advance_start(Offset(start)).ok());
    }
    void expect_retries_recognized() {
        if (!damage_of(*log).unreplayed.empty()) {
            ASSERT_TRUE(replay_repaired(*log, now()).ok());
        }
        for (int64_t offset = log->log_end_offset().value; offset-- > 0;)
            EXPECT_EQ(send(offset), offset);
    }
    /// Before the checkpoint of recovery points was written.
    void crash_and_load() {
        shut_down(false);
        from.recovery_point = 0;
        ASSERT_TRUE(load(from).ok());
    }
    void stop_and_load() {
        shut_down(true);
        ASSERT_TRUE(load(from).ok());
    }
    /// The recovery does not find that segment's first batch, and writes the later snapshots anew.
    void lose_batch(int64_t base) {
        world.settle();
        world.disk.flip_bit(path(name_of(base, SegmentFile::Log)), 65, 3);
        crash_and_load();
    }
};

TEST(EarlierProducers, ALogThatEndsBelowItsStartKeepsTheSnapshotThere) {
    for (const bool clean : {true, false}) {
        SCOPED_TRACE(clean);
        ProducersWorld w;
        w.is_only_replica = true;
        const int64_t end = clean ? 2 : 3;  // the snapshot is that of the stop, or of a roll
        w.fill(end, end);
        w.shut_down(clean);
        if (!clean) w.from.recovery_point = 0;
        w.world.disk.put(WitnessWorld::path(WitnessWorld::name_of(0, SegmentFile::Log)), "");
        ASSERT_TRUE(w.load(w.from).ok());
        ASSERT_EQ(w.log->log_end_offset(), Offset(end));
        w.crash_and_load();
        EXPECT_FALSE(lacks_earlier_producers(*w.log));
        w.expect_retries_recognized();
    }
}

TEST(EarlierProducers, ASnapshotBelowTheStartOfAnEmptiedLogIsNotTaken) {
    ProducersWorld w;
    w.is_only_replica = true;
    w.fill(5, 5);
    w.shut_down(false);
    w.from.recovery_point = 0;
    w.world.disk.put(WitnessWorld::path(WitnessWorld::name_of(0, SegmentFile::Log)), "");
    ASSERT_TRUE(w.load(w.from).ok());
    EXPECT_TRUE(lacks_earlier_producers(*w.log));
    EXPECT_FALSE(w.log->state().producers) << "an old sequence would refuse the next batch";
}

TEST(EarlierProducers, AfterEachFaultALogHasThemOrAsksForThem) {
    int asked = 0;
    for (const int variant : {0, 1, 2, 3, 4, 5, 6, 7}) {
        const bool clean = (variant & 1) != 0;
        const Offset start((variant & 2) != 0 ? 3 : 5);
        ProducersWorld w;
        w.fill(8, start.value);
        if ((variant & 4) != 0) {
            ASSERT_TRUE(w.log->delete_old_segments(w.now()).ok());
        }
        const EarlierProducers of_leader = producers_below(*w.log, start);
        const WitnessWorld::Files files = w.shut_down(clean);
        LogWorld::From from = w.from;
        if (!clean) from.recovery_point = 0;
        w.restore(files);
        ASSERT_TRUE(w.load(from).ok());
        EXPECT_FALSE(lacks_earlier_producers(*w.log)) << "an intact log asks for nothing";
        Rng rng(1);
        for (const auto& [name, bytes] : files) {
            for (const FileFault fault : kFileFaults) {
                SCOPED_TRACE(testing::Message() << variant << " " << name << " " << int(fault));
                w.restore(files);
                if (!w.spoil(name, fault, {}, rng)) continue;
                ASSERT_TRUE(w.load(from).ok());
                const LogDamage& damage = damage_of(*w.log);
                // The repair replays what it fetches.
                if (!damage.missing.empty() || !damage.suspects.empty()) continue;
                if (!damage.unreplayed.empty()) {
                    ASSERT_TRUE(replay_repaired(*w.log, w.now()).ok());
                }
                asked += lacks_earlier_producers(*w.log) ? 1 : 0;
                ASSERT_TRUE(adopt_producers(*w.log, start, of_leader).ok());
                EXPECT_FALSE(lacks_earlier_producers(*w.log));
                w.expect_retries_recognized();
            }
        }
    }
    EXPECT_GT(asked, 0);
}

TEST(EarlierProducers, TheLossOfTheFirstSnapshotAndTheAnswerOutliveRestarts) {
    ProducersWorld w;
    w.fill(8, 3);
    ASSERT_TRUE(w.log->delete_old_segments(w.now()).ok());
    const EarlierProducers of_leader = producers_below(*w.log, Offset(3));
    WitnessWorld::Files files = w.shut_down(true);
    std::erase_if(files, [](const auto& file) { return file.first.ends_with(".snapshot"); });
    w.restore(files);
    ASSERT_TRUE(w.load(w.from).ok());
    w.shut_down(true);
    ASSERT_TRUE(w.load(w.from).ok());
    ASSERT_TRUE(lacks_earlier_producers(*w.log));
    ASSERT_TRUE(adopt_producers(*w.log, Offset(3), of_leader).ok());

    w.shut_down(true);
    ASSERT_TRUE(w.load(w.from).ok());
    w.expect_retries_recognized();
    w.crash_and_load();
    ASSERT_TRUE(w.log->truncate_to(Offset(4), w.now()).ok());
    EXPECT_FALSE(lacks_earlier_producers(*w.log));
    w.expect_retries_recognized();
}

TEST(EarlierProducers, AnAnswerDoesNotReplaceALaterBatch) {
    ProducersWorld w;
    w.fill(3, 3);
    const EarlierProducers of_leader = producers_below(*w.log, Offset(3));
    ASSERT_TRUE(w.log->truncate_fully_and_start_at(Offset(3), w.now()).ok());
    const BatchSpec later{.producer_id = 1, .producer_epoch = 0, .sequence = 1};
    ASSERT_EQ(w.append(later)->base_offset, Offset(3));
    ASSERT_TRUE(adopt_producers(*w.log, Offset(3), of_leader).ok());
    EXPECT_EQ(w.append(later)->base_offset, Offset(3));
    EXPECT_EQ(w.send(2), 2);
}

TEST(EarlierProducers, ACopyHasThoseOfItsSourceAndLacksWhatThatLacks) {
    ProducersWorld source;
    source.fill(5, 4);
    ProducersWorld copy;
    copy.begin();
    ASSERT_TRUE(
        restart_at(*copy.log, Offset(4), {RemovalReason::Order, copy.now()}, source.log).ok());
    EXPECT_FALSE(lacks_earlier_producers(*copy.log));
    copy.expect_retries_recognized();
    ASSERT_TRUE(source.log->truncate_fully_and_start_at(Offset(9), source.now()).ok());
    ASSERT_TRUE(
        restart_at(*copy.log, Offset(9), {RemovalReason::Order, copy.now()}, source.log).ok());
    EXPECT_TRUE(lacks_earlier_producers(*copy.log));
    copy.crash_and_load();
    EXPECT_TRUE(lacks_earlier_producers(*copy.log));
}

TEST(EarlierProducers, ADamagedMarkerBelowTheLogStartLeavesNoTransactionOpen) {
    ProducersWorld w;
    w.begin();
    w.put("deleted", 1);
    const uint64_t marker = w.log->size_bytes();
    w.end(1, true);
    w.put("begun", 2);
    w.put("kept");
    w.roll();
    w.put("still open", 2);
    ASSERT_TRUE(w.log->advance_start(Offset(3)).ok());
    w.world.settle();
    w.world.disk.flip_bit(WitnessWorld::path(WitnessWorld::name_of(0, SegmentFile::Log)),
                          marker + 65, 3);
    w.crash_and_load();
    if (!damage_of(*w.log).unreplayed.empty()) {
        ASSERT_TRUE(replay_repaired(*w.log, w.now()).ok());
    }
    EXPECT_EQ(w.log->last_stable_offset(), Offset(3)) << "the second transaction has a record left";
    w.end(2, false);
    EXPECT_EQ(w.log->last_stable_offset(), Offset(6));
    EXPECT_EQ(w.committed(), w.truth_from(Offset(3)));
    w.shut_down(false);
    w.from.recovery_point = 4;
    ASSERT_TRUE(w.load(w.from).ok());
    EXPECT_EQ(w.log->last_stable_offset(), Offset(6)) << "from the second segment's snapshot";
}

TEST(EarlierProducers, ALostSnapshotAloneEndsNoTransaction) {
    ProducersWorld w;
    w.begin();
    ASSERT_TRUE(w.log->truncate_fully_and_start_at(Offset(3), w.now()).ok());
    w.put("open", 1);
    w.put("later");
    ASSERT_TRUE(w.log->advance_start(Offset(4)).ok());
    w.crash_and_load();
    EXPECT_TRUE(lacks_earlier_producers(*w.log));
    EXPECT_EQ(w.log->last_stable_offset(), Offset(4));
}

TEST(EarlierProducers, ARepairedGapIsNoReasonToAsk) {
    ProducersWorld w;
    w.fill(8, 0);
    const std::string segment = WitnessWorld::path(WitnessWorld::name_of(3, SegmentFile::Log));
    const std::string intact = w.world.disk.contents(segment);
    w.world.disk.flip_bit(segment, 65, 3);
    w.crash_and_load();
    ASSERT_EQ(damage_of(*w.log).missing.to_string(), "3-3");
    Patch patch{{Offset(3), Offset(3)}};
    patch.append(Buffer::copy_of(intact), Offset(6));
    const auto rewrite = SegmentRewrite::plan(*w.log, std::move(patch), w.now());
    (*rewrite)->run();
    ASSERT_TRUE((*rewrite)->install().ok());
    w.expect_retries_recognized();
    ASSERT_TRUE(w.log->advance_start(Offset(7)).ok());
    EXPECT_FALSE(lacks_earlier_producers(*w.log));
    w.stop_and_load();
    EXPECT_FALSE(lacks_earlier_producers(*w.log));
}

TEST(EarlierProducers, ASnapshotThatWasWrittenAfterALossIsNotTakenForComplete) {
    // The batch is lost after its deletion, or deleted before its repair.
    for (const int64_t start : {4, 0}) {
        SCOPED_TRACE(start);
        ProducersWorld w;
        w.fill(8, start);
        const EarlierProducers of_leader = producers_below(*w.log, Offset(6));
        w.lose_batch(3);
        w.stop_and_load();
        w.log->set_high_watermark(Offset(8));
        ASSERT_TRUE(w.log->advance_start(Offset(6)).ok());
        w.crash_and_load();
        EXPECT_TRUE(lacks_earlier_producers(*w.log));
        w.stop_and_load();
        EXPECT_TRUE(lacks_earlier_producers(*w.log));
        ASSERT_TRUE(adopt_producers(*w.log, Offset(6), of_leader).ok());
        w.stop_and_load();
        EXPECT_FALSE(lacks_earlier_producers(*w.log));
        w.expect_retries_recognized();
    }
}

TEST(EarlierProducers, APartialAnswerIsUsedAndTheNextLeaderIsAskedToo) {
    ProducersWorld source;
    source.fill(8, 5);
    const EarlierProducers complete = producers_below(*source.log, Offset(5));
    source.lose_batch(3);
    ProducersWorld copy;
    copy.begin();
    ASSERT_TRUE(
        restart_at(*copy.log, Offset(5), {RemovalReason::Order, copy.now()}, source.log).ok());
    copy.crash_and_load();
    EXPECT_TRUE(lacks_earlier_producers(*copy.log));
    EXPECT_EQ(copy.send(2), 2);
    ASSERT_TRUE(adopt_producers(*copy.log, Offset(5), complete).ok());
    copy.stop_and_load();
    EXPECT_FALSE(lacks_earlier_producers(*copy.log));
    copy.expect_retries_recognized();
}

TEST(EarlierProducers, ALossEndsWhenItsProducersWouldHaveExpired) {
    ProducersWorld w;
    w.fill(8, 5);
    w.lose_batch(3);
    const int64_t expiration = w.log->config().producer_id_expiration_ms;
    // The time before the repair's replay does not count.
    ASSERT_TRUE(expire_lost_producers(*w.log, WallMs{w.now().value - expiration}).ok());
    ASSERT_TRUE(expire_lost_producers(*w.log, w.now()).ok());
    EXPECT_TRUE(lacks_earlier_producers(*w.log));
    ASSERT_TRUE(replay_repaired(*w.log, w.now()).ok());
    for (const int64_t after : {int64_t{0}, expiration - 1, expiration}) {
        ASSERT_TRUE(expire_lost_producers(*w.log, WallMs{w.now().value + after}).ok());
        EXPECT_EQ(lacks_earlier_producers(*w.log), after < expiration);
    }
    w.stop_and_load();
    EXPECT_FALSE(lacks_earlier_producers(*w.log));
}

TEST(EarlierProducers, TheLowerOfTwoMarksCountsUntilATruncationPassesIt) {
    ProducersWorld w;
    w.fill(8, 0);
    WitnessWorld::Files files = w.shut_down(true);
    files["lost-producers-v1.4.deleted"] = files["lost-producers-v1.10.deleted"] = "";
    w.restore(files);
    ASSERT_TRUE(w.load(w.from).ok());
    EXPECT_TRUE(producers_below(*w.log, Offset(4)).is_complete);
    EXPECT_FALSE(producers_below(*w.log, Offset(5)).is_complete);
    ASSERT_TRUE(w.log->truncate_to(Offset(4), w.now()).ok());
    for (const auto& [name, bytes] : w.shut_down(true))
        EXPECT_FALSE(name.starts_with("lost-producers")) << name;
}

}  // namespace
}  // namespace millrace::storage
