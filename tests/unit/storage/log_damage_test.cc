// tests/unit/storage/log_damage_test.cc: damage is found, costs no intact batch, and is patched.
#include "millrace/storage/log_damage.h"

#include <set>

#include "millrace/storage/set_aside.h"
#include "unit/storage/log_fixture.h"

namespace millrace::storage {
namespace {

/// Offsets 0 to 39 in batches of two, and in segments of ten.
class DamagedLog : public LogWorld {
  public:
    static constexpr size_t kBatchBytes = 95;

    DamagedLog() {
        config->index_interval_bytes = 150;
        EXPECT_TRUE(create().ok());
        for (int i = 0; i < 20; ++i) {
            if (i % 5 == 0) {
                EXPECT_TRUE(log->roll(now()).ok());
            }
            EXPECT_TRUE(append({.records = 2, .timestamp = 1000 + i}, i < 8 ? 2 : 5).ok());
        }
        intact = read_all();
        EXPECT_EQ(intact.size(), 20 * kBatchBytes);
        EXPECT_TRUE(log->close(now()).ok());
        EXPECT_TRUE(world.disk.sync_directory("/").ok());
        stop();
    }
    WallMs now() { return world.clock.wall(); }
    static std::string path(int64_t base, SegmentFile file = SegmentFile::Log) {
        return "/data/t-0/" + segment_file_name(Offset(base), file);
    }
    Status open(bool clean = true, int64_t synced = 40, int64_t start = 0) {
        return load({.clean = clean,
                     .recovery_point = synced,
                     .log_start = start,
                     .high_watermark = synced,
                     .heals = true});
    }
    Status rewrite(Patch patch) {
        MILLRACE_TRY_ASSIGN(const auto job, SegmentRewrite::plan(*log, std::move(patch), now()));
        job->run();
        return job->install();
    }
    Status scrub() {
        for (Offset at(0); const auto segment = SegmentScrub::plan(*log, at);) {
            while (!segment->done())
                segment->run(100);
            MILLRACE_TRY_ASSIGN(at, segment->finish());
        }
        for (const Offset base : std::set<Offset>(damage_of(*log).suspects))
            MILLRACE_TRY(rewrite({{base, base}}));
        return {};
    }
    Buffer original(Offset begin, Offset end) const {
        return Buffer::copy_of(intact.substr(static_cast<size_t>(begin.value / 2) * kBatchBytes,
                                             static_cast<size_t>((end - begin) / 2) * kBatchBytes));
    }
    /// As the broker does with another replica.
    Status repair() {
        MILLRACE_TRY(scrub());
        while (const auto range = damage_of(*log).missing.next(Offset(0))) {
            Patch patch{{range->begin, range->begin}};
            const Offset end = std::min(range->end, patch_limit(*log, range->begin));
            patch.append(original(range->begin, end), end);
            MILLRACE_TRY(rewrite(std::move(patch)));
        }
        while (!damage_of(*log).unreplayed.empty())
            MILLRACE_TRY(replay_repaired(*log, now()));
        const Buffer tail = original(log->log_end_offset(), Offset(40));
        return log->append_as_follower(tail.view(), kNoLeaderEpoch, now()).status();
    }
    std::string missing() const { return damage_of(*log).missing.to_string(); }
    /// What a read gives is a part of the intact log, from the wanted batch on.
    void expect_true_reads() {
        for (Offset at(0); at < log->log_end_offset(); at = at + 1) {
            const auto read = log->read({at, 3 * kBatchBytes, log->log_end_offset(), true});
            ASSERT_TRUE(read.ok());
            const Buffer bytes = *read->records.flatten();
            record::BatchIterator walk(bytes.view());
            while (walk.next()) {}
            EXPECT_TRUE(read->error != ErrorCode::None || walk.valid_bytes() > 0) << at.value;
            EXPECT_TRUE(original(at - at.value % 2, Offset(40))
                            .text()
                            .starts_with(bytes.text().substr(0, walk.valid_bytes())))
                << at.value;
        }
    }

    std::string intact;
};

TEST(OffsetRanges, AgreeWithASetOfOffsets) {
    Rng rng(1);
    OffsetRanges ranges;
    std::set<int64_t> model;
    for (int step = 0; step < 2000; ++step) {
        const Offset begin(rng.between(0, 50));
        const OffsetRange range{begin, begin + rng.between(0, 9)};
        const auto inside =
            std::distance(model.lower_bound(begin.value), model.lower_bound(range.end.value));
        ASSERT_EQ(ranges.overlaps(range), inside > 0);
        ASSERT_TRUE(range.empty() || ranges.contains(range) == (inside == range.end - begin));
        const bool adds = rng.chance(1, 2);
        adds ? ranges.add(range) : ranges.remove(range);
        for (int64_t offset = begin.value; offset < range.end.value; ++offset) {
            model.erase(offset);
            if (adds) model.insert(offset);
        }
    }
}

TEST(LogDamage, NoFlippedBitIsServedOrCostsAnotherBatch) {
    for (const size_t batch : {0U, 4U, 7U, 8U, 15U, 17U, 19U}) {
        for (size_t bit = 0; bit < size_t{28} * 8; ++bit) {
            for (const bool clean : {true, false}) {
                SCOPED_TRACE(testing::Message()
                             << "batch " << batch << ", bit " << bit << ", clean " << clean);
                DamagedLog w;
                w.world.disk.flip_bit(DamagedLog::path(static_cast<int64_t>(batch / 5 * 10)),
                                      batch % 5 * DamagedLog::kBatchBytes + bit / 8,
                                      static_cast<int>(bit % 8));
                ASSERT_TRUE(w.open(clean).ok());
                w.expect_true_reads();
                ASSERT_TRUE(w.scrub().ok());
                ASSERT_GE(w.log->size_bytes(), 19 * DamagedLog::kBatchBytes);
                w.expect_true_reads();
                ASSERT_TRUE(w.repair().ok());
                ASSERT_TRUE(w.read_all() == w.intact);
                ASSERT_EQ(w.log->leader_epochs().to_text(), "0\n2\n2 0\n5 16\n");
                ASSERT_FALSE(HasFailure());
            }
        }
    }
}

TEST(LogDamage, CheckedBytesThatLeftThePageCacheAreCheckedAgain) {
    for (size_t bit = 0; bit < DamagedLog::kBatchBytes * 8; bit += 3) {
        DamagedLog w;
        ASSERT_TRUE(w.open().ok() && w.scrub().ok());
        w.world.disk.flip_bit(DamagedLog::path(10), 2 * DamagedLog::kBatchBytes + bit / 8,
                              static_cast<int>(bit % 8));
        w.world.disk.evict(DamagedLog::path(10), 1);
        w.expect_true_reads();
        ASSERT_EQ(damage_of(*w.log).suspects, std::set{Offset(10)}) << bit;
    }
}

TEST(LogDamage, TheLastFiveBatchesAreDuplicatesAfterAStart) {
    for (const size_t bytes_between : {10U, 300'000U}) {
        LogWorld w;
        w.config->segment_bytes = 700'000;
        ASSERT_TRUE(w.create().ok());
        const auto send = [&](int32_t n) {
            return *w.append({2, w.world.clock.wall().value, 10, 7, 0, 2 * n});
        };
        for (int32_t n = 0; n < 7; ++n) {
            ASSERT_EQ(send(n).base_offset, Offset(3 * n));
            ASSERT_TRUE(w.append({.value_bytes = bytes_between}).ok());
        }
        ASSERT_TRUE(w.log->close(w.world.clock.wall()).ok() && w.load({true, 21, 0, 21}).ok());
        for (const int32_t n : {5, 2, 3, 4, 6}) {
            EXPECT_TRUE(send(n).duplicate) << n;
            EXPECT_EQ(send(n).base_offset, Offset(3 * n));
        }
        EXPECT_EQ(send(1).error, ErrorCode::OutOfOrderSequenceNumber);
        EXPECT_EQ(send(7).base_offset, Offset(21));
    }
}

TEST(LogDamage, UnreadableBytesAreDroppedOnlyOnRequest) {
    DamagedLog w;
    ASSERT_TRUE(w.open().ok());
    w.world.disk.set_hook([](support::DiskOp op, const std::string& path) -> std::optional<Status> {
        if (op != support::DiskOp::Read || path != DamagedLog::path(10)) return std::nullopt;
        return Status(Errc::IoError, "a bad sector");
    });
    EXPECT_EQ(w.scrub().errc(), Errc::Corrupt);
    EXPECT_EQ(damage_of(*w.log).suspects, std::set{Offset(10)});
    Patch patch{{Offset(10), Offset(10)}};
    EXPECT_EQ(w.rewrite(patch).errc(), Errc::Busy);
    EXPECT_EQ(w.log->size_bytes(), w.intact.size());
    patch.drops_unreadable = true;
    ASSERT_TRUE(w.rewrite(patch).ok());
    EXPECT_EQ(w.missing(), "10-19");
    w.world.disk.clear_faults();
    ASSERT_TRUE(w.repair().ok());
    EXPECT_TRUE(w.read_all() == w.intact);
}

TEST(LogDamage, ARisenEpochCostsNoBatchIfTheFileOfEpochsIsLostToo) {
    for (const size_t batch : {0U, 5U, 12U, 15U, 18U}) {
        DamagedLog w;
        w.world.disk.put("/data/t-0/leader-epoch-checkpoint", "");
        w.world.disk.flip_bit(DamagedLog::path(static_cast<int64_t>(batch / 5 * 10)),
                              batch % 5 * DamagedLog::kBatchBytes + 14, 4);
        ASSERT_TRUE(w.open(false, 0).ok() && w.scrub().ok());
        EXPECT_TRUE(w.read_all() == w.intact) << batch;
    }
}

TEST(LogDamage, AnOffsetThatFallsByTheWidthOfAnEarlierGapIsNotKept) {
    DamagedLog w;
    const std::string compacted = std::string(w.original(Offset(0), Offset(2)).text())
                                      .append(w.original(Offset(4), Offset(10)).text());
    w.world.disk.put(DamagedLog::path(0), compacted);
    w.world.disk.erase_folder(DamagedLog::path(0, SegmentFile::Index));
    w.world.disk.flip_bit(DamagedLog::path(0), 2 * DamagedLog::kBatchBytes + 7, 1);  // 6 becomes 4
    ASSERT_TRUE(w.open().ok());
    ASSERT_TRUE(w.scrub().ok());
    EXPECT_EQ(w.missing(), "2-7");
}

TEST(LogDamage, AStartNamesWhatIsCutOrMissingAndRemembersIt) {
    struct Case {
        int64_t base;
        int size;  // -1: no file
        const char* missing;
    };
    for (const Case& one : {Case{10, 0, "10-19"},
                            {10, 190, "14-19"},
                            {10, 470, "18-19"},
                            {20, -1, "20-29"},
                            {0, -1, "0-9"}}) {
        DamagedLog w;
        const std::string path = DamagedLog::path(one.base);
        one.size < 0
            ? w.world.disk.erase_folder(path)
            : w.world.disk.put(path, w.world.disk.peek(path, 0, static_cast<size_t>(one.size)));
        for (const bool clean : {true, false}) {
            ASSERT_TRUE(w.open(clean).ok());
            EXPECT_EQ(w.missing(), one.missing);
            w.expect_true_reads();
        }
        ASSERT_TRUE(w.repair().ok());
        ASSERT_TRUE(w.open(false).ok());
        EXPECT_TRUE(damage_of(*w.log) == LogDamage());
        EXPECT_EQ(w.read_all(), w.intact);
    }
}

TEST(LogDamage, ATornWriteIsCutButAFlippedBitAboveTheRecoveryPointIsNot) {
    DamagedLog flipped;
    flipped.world.disk.flip_bit(DamagedLog::path(10), 170, 3);
    ASSERT_TRUE(flipped.open(false, 0).ok());
    EXPECT_EQ(flipped.missing(), "12-13");
    EXPECT_EQ(flipped.log->log_end_offset(), Offset(40));
    EXPECT_EQ(flipped.append({}, 5)->error, ErrorCode::NotEnoughReplicas);

    DamagedLog torn;
    torn.world.disk.put(DamagedLog::path(10),
                        torn.world.disk.peek(DamagedLog::path(10), 0, 95) + std::string(380, '\0'));
    ASSERT_TRUE(torn.open(false, 0).ok());
    EXPECT_EQ(torn.log->log_end_offset(), Offset(12));
    EXPECT_TRUE(damage_of(*torn.log) == LogDamage());
}

TEST(LogDamage, ZerosInARecordAreNoTornWrite) {
    DamagedLog w;
    ASSERT_TRUE(w.open().ok());
    const std::string zeros(2000, '\0');
    record::BatchBuilder builder;
    builder.start({});
    builder.append({WallMs{1000}, std::nullopt, ByteView(zeros)});
    AppendInput input;
    input.batch = builder.finish();
    input.leader_epoch = LeaderEpoch(5);
    ASSERT_TRUE(w.log->append(std::move(input)).ok() && w.append({}, 5).ok());
    w.world.disk.flip_bit(DamagedLog::path(30), 600, 1);
    ASSERT_TRUE(w.open(false).ok());
    EXPECT_EQ(w.missing(), "40-40");
    EXPECT_EQ(w.log->log_end_offset(), Offset(42));
}

TEST(LogDamage, ACopyKnowsWhichEpochsBeganInAGap) {
    DamagedLog w;
    ASSERT_TRUE(w.open().ok() && w.log->truncate_to(Offset(12), w.now()).ok());
    ASSERT_TRUE(
        w.log
            ->append_as_follower(w.original(Offset(18), Offset(40)).view(), kNoLeaderEpoch, w.now())
            .ok());
    ASSERT_TRUE(w.open(false).ok());
    EXPECT_EQ(*certain_epoch_end(*w.log, Offset(18)), Offset(12));
    EXPECT_EQ(*certain_epoch_end(*w.log, Offset(40)), Offset(40));
}

TEST(LogDamage, ALostEndIsNotWrittenAgain) {
    DamagedLog w;
    w.world.disk.put(DamagedLog::path(30), "");
    ASSERT_TRUE(w.open().ok());
    EXPECT_TRUE(damage_of(*w.log).lost_end);
    ASSERT_TRUE(reserve_lost_offsets(*w.log, w.now()).ok());
    EXPECT_EQ(w.missing(), "30-39");
    Patch nothing{{Offset(30), Offset(30)}};
    nothing.pad_to(Offset(40), w.log->leader_epochs());
    ASSERT_TRUE(w.rewrite(nothing).ok() && replay_repaired(*w.log, w.now()).ok());
    EXPECT_EQ(w.append({}, 5)->base_offset, Offset(40));
}

TEST(LogDamage, ADamagedCheckpointDeletesNothing) {
    DamagedLog w;
    ASSERT_TRUE(w.open(true, 40, 25).ok());
    EXPECT_EQ(w.read_all(), w.intact);
}

TEST(LogDamage, DamagedEpochsAreCorrectedFromTheBatches) {
    for (const char* text :
         {"0\n2\n3 0\n5 16\n", "0\n2\n2 0\n7 16\n", "0\n2\n2 0\n5 36\n", "0\n2\n2 0\n5 12\n"}) {
        DamagedLog w;
        w.world.disk.put("/data/t-0/leader-epoch-checkpoint", text);
        ASSERT_TRUE(w.open().ok() && w.scrub().ok() && w.scrub().ok());
        EXPECT_EQ(w.log->leader_epochs().to_text(), "0\n2\n2 0\n5 16\n") << text;
        EXPECT_EQ(w.read_all(), w.intact) << text;
    }
}

/// A follower in the true epoch would be told that it diverges at the log start.
TEST(LogDamage, AFirstEpochThatHasRisenIsNotConfirmed) {
    DamagedLog w;
    ASSERT_TRUE(w.open().ok());
    EXPECT_TRUE(*confirm_epoch_end(*w.log, Offset(0)));
    w.stop();
    w.world.disk.put("/data/t-0/leader-epoch-checkpoint", "0\n2\n3 0\n5 16\n");
    ASSERT_TRUE(w.open().ok());
    EXPECT_FALSE(*confirm_epoch_end(*w.log, w.log->end_offset_for(LeaderEpoch(2)).end_offset));
}

TEST(LogDamage, TheOnlyBatchAfterMissingOffsetsKeepsAnEpochThatTheFileLacks) {
    for (const bool clean : {true, false}) {
        DamagedLog w;
        w.world.disk.put("/data/t-0/leader-epoch-checkpoint", "0\n1\n2 0\n");
        for (const int64_t base : {20, 30}) {
            for (const auto file : {SegmentFile::Log, SegmentFile::Index, SegmentFile::TimeIndex})
                ASSERT_TRUE(w.world.disk.remove(DamagedLog::path(base, file)).ok());
        }
        w.world.disk.put(DamagedLog::path(10),
                         std::string(w.original(Offset(10), Offset(14)).text()));
        const std::string last(w.original(Offset(38), Offset(40)).text());
        w.world.disk.put(DamagedLog::path(38), last);
        ASSERT_TRUE(w.open(clean).ok());
        EXPECT_EQ(w.missing(), "14-37");
        EXPECT_EQ(damage_of(*w.log).doubted.to_string(), "38-39");
        EXPECT_EQ(w.log->leader_epochs().to_text(), "0\n2\n2 0\n5 38\n");
        ASSERT_TRUE(w.repair().ok());
        EXPECT_EQ(w.log->leader_epochs().to_text(), "0\n2\n2 0\n5 16\n");
        EXPECT_EQ(w.read_all(), w.intact);
    }
}

/// A leader that lacks an epoch tells its followers to truncate the records of that epoch.
TEST(LogDamage, AnEpochWithAWrongStartSurvivesEachStepOfItsCorrection) {
    for (int start = 1; start < 40; ++start) {
        SCOPED_TRACE(start);
        DamagedLog w;
        w.world.disk.put("/data/t-0/leader-epoch-checkpoint",
                         "0\n2\n2 0\n5 " + std::to_string(start) + "\n");
        ASSERT_TRUE(w.open().ok());
        const auto knows_it = [&] {
            return w.log->leader_epochs().epoch_at(Offset(39)) == LeaderEpoch(5);
        };
        for (Offset at(0); at < Offset(40); at = patch_limit(*w.log, at)) {
            ASSERT_TRUE(w.rewrite({{at, at}}).ok());
            EXPECT_TRUE(knows_it()) << at.value;
            while (const auto range = damage_of(*w.log).doubted.next(Offset(0))) {
                Patch patch{{range->begin, range->begin}};
                patch.append(w.original(range->begin, range->end), range->end);
                ASSERT_TRUE(w.rewrite(std::move(patch)).ok());
                EXPECT_TRUE(knows_it()) << at.value;
            }
        }
        for (Offset at(0); at < Offset(40); at = at + 2)
            EXPECT_EQ(w.log->leader_epochs().epoch_at(at), LeaderEpoch(at < Offset(16) ? 2 : 5));
        EXPECT_EQ(w.read_all(), w.intact);
    }
}

TEST(LogDamage, ADamagedTransactionIndexIsRebuilt) {
    DamagedLog w;
    w.config->transaction_verification = false;
    w.config->segment_ms = LogConfig::kForever;
    ASSERT_TRUE(w.open().ok() && w.log->truncate_to(Offset(0), w.now()).ok());
    ASSERT_TRUE(
        w.append({.producer_id = 7, .producer_epoch = 0, .sequence = 0, .transactional = true})
            .ok());
    ASSERT_TRUE(w.end_transaction(7, 0, false).ok() && w.log->roll(w.now()).ok());
    const std::string path = DamagedLog::path(0, SegmentFile::TxnIndex);
    const std::string right = w.world.disk.contents(path);
    for (const uint64_t byte : {9U, 17U, 25U, 33U}) {
        w.world.disk.flip_bit(path, byte, 4);
        ASSERT_TRUE(w.scrub().ok());
        w.world.settle();
        EXPECT_EQ(w.world.disk.contents(path), right);
    }
}

TEST(LogDamage, ACrashAtAnyStepOfARepairLosesNothing) {
    Rng rng(3);
    for (uint64_t steps = 0, done = 0; done < 3; ++steps) {
        SCOPED_TRACE(steps);
        DamagedLog w;
        w.world.disk.flip_bit(DamagedLog::path(10), 170, 3);
        w.world.disk.halt_after(w.world.disk.steps() + steps / 3);
        done += w.open().ok() && w.repair().ok() ? 1 : 0;
        w.stop();
        w.world.disk.crash(support::CrashStyle::Random, rng);
        w.world.disk.clear_faults();
        ASSERT_TRUE(w.open(false).ok());
        ASSERT_GE(w.log->size_bytes(), 19 * DamagedLog::kBatchBytes);
        w.expect_true_reads();
        ASSERT_TRUE(w.repair().ok());
        ASSERT_EQ(w.read_all(), w.intact);
    }
}

TEST(DamagedEpoch, IsFoundInABatchThatBeginsBeforeTheLogStart) {
    for (int trial = 0; trial < 4 * 2 * 32; ++trial) {
        SCOPED_TRACE(trial);
        const int64_t start = 37 + trial % 4;
        const bool clean = trial / 4 % 2 == 0;
        DamagedLog w;
        ASSERT_TRUE(w.open().ok() && w.log->advance_start(Offset(start)).ok());
        ASSERT_TRUE(w.log->close(w.now()).ok());
        const std::string intact = w.world.disk.contents(DamagedLog::path(30));
        std::string bytes = intact;
        const auto batch = static_cast<size_t>(std::min<int64_t>(start, 39) - 30) / 2;
        char& byte = bytes[batch * DamagedLog::kBatchBytes + 12 + static_cast<size_t>(trial / 64)];
        byte = static_cast<char>(byte ^ (1 << trial / 8 % 8));
        w.world.disk.put(DamagedLog::path(30), bytes);
        ASSERT_TRUE(w.load({clean, 40, start, 40, true, 9}).ok() && w.scrub().ok());
        EXPECT_LE(w.log->latest_epoch(), LeaderEpoch(5));
        EXPECT_TRUE(start == 40 || w.world.disk.contents(DamagedLog::path(30)) == intact);
    }
}

TEST(SetAside, TruncatedBatchesStayUntilTheirTimeOrSpaceIsUp) {
    for (const int64_t offset : {0, 10, 14}) {
        DamagedLog w;
        ASSERT_TRUE(w.open().ok() &&
                    truncate_and_set_aside(*w.log, Offset(offset), 1000, WallMs{50}).ok());
        std::string all = w.read_all();
        const auto files = expire_set_aside(w.world.disk, "/data", WallMs{50}, 10'000);
        for (const SetAsideFile& file : *files)
            all += w.world.disk.contents(file.path);
        EXPECT_EQ(all, w.intact);
        EXPECT_EQ(w.append({}, 6)->base_offset, Offset(offset));
        EXPECT_EQ(expire_set_aside(w.world.disk, "/data", WallMs{50}, 500)->size(), 1U);
        EXPECT_TRUE(expire_set_aside(w.world.disk, "/data", WallMs{51}, 500)->empty());
    }
}

}  // namespace
}  // namespace millrace::storage
