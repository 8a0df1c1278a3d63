// tests/unit/storage/log_witness_test.cc: no file beside the segments is believed without a check.
#include <fmt/core.h>

#include <cstdlib>

#include "millrace/storage/earlier_producers.h"
#include "millrace/storage/log_seed.h"
#include "millrace/storage/presumed_gaps.h"
#include "millrace/storage/set_aside.h"
#include "millrace/storage/unconfirmed_offsets.h"
#include "unit/storage/witness_world.h"

namespace millrace::storage {
namespace {

using Files = WitnessWorld::Files;
enum class LogKind : uint8_t { Plain, Compacted, Tiered, NotUploaded };

/// Two producers with transactions that span segments, and a new epoch in each round.
void write_round(WitnessWorld& w, int round) {
    const auto key = [&](const char* name) { return fmt::format("{}{}", name, round); };
    w.epoch += 2;
    w.put(key("spanning"), 1);
    w.put(key("kept"), 2);
    w.put(key("deleted"));
    w.end(2, true);
    w.put(key("kept"), 2);
    w.end(2, false);
    w.roll();
    if (w.config->cleanup_compact && round > 0)
        w.put(fmt::format("deleted{}", round - 1), -1, true);
    w.end(1, round % 2 == 1);
    w.put(key("last"));
}

/// A log of that kind, stopped, with the files of earlier times.
struct SavedLog {
    SavedLog(LogKind kind, bool cleanly) {
        w.config->cleanup_compact = kind == LogKind::Compacted;
        w.config->cleanup_delete = kind != LogKind::Compacted;
        w.config->tiered = kind == LogKind::Tiered || kind == LogKind::NotUploaded;
        w.config->segment_bytes = 1000;
        w.begin();
        for (int round = 0; round < 5; ++round) {
            write_round(w, round);
            if (kind == LogKind::Compacted) w.clean();
            if (round == 0 || round == 2) older.push_back(w.files());
        }
        if (kind != LogKind::Compacted) {
            EXPECT_TRUE(w.log->advance_start(Offset(kind == LogKind::Tiered ? 3 : 8)).ok());
            EXPECT_TRUE(w.log->delete_old_segments(w.now()).ok());
        }
        for (int i = 0; i < 3 && kind == LogKind::Tiered; ++i) {
            EXPECT_TRUE(w.log->delete_uploaded_segments({w.now(), Offset(25)}).ok());
            w.world.settle();
        }
        start = w.log->log_start_offset();
        local_start = w.log->local_start_offset();
        end = w.log->log_end_offset();
        epochs = w.log->leader_epochs().entries();
        remote_aborts = *w.log->aborted_transactions(start, local_start);
        line = w.cleaner_line;
        files = w.shut_down(cleanly);
    }

    /// Empty if the log is right, or knows that it needs the other replicas.
    std::string judge() {
        w.cleaner_line = line;
        w.from.leader_epoch = w.epoch;  // as the metadata says
        const Status loaded = w.load(w.from);
        if (!loaded.ok()) return w.report.lacks_remote_state ? "" : loaded.to_string();
        // Another replica leads then, and this one fetches from it.
        if (damage_of(*w.log).lost_end) return "";
        if (w.log->log_start_offset() < start &&
            unconfirmed_of(*w.log).served.contains({w.log->log_start_offset(), start}))
            return "";  // `health` says so until the leader has given its log start
        if (w.log->log_end_offset() < end && !w.from.clean) return "";  // as after a power failure
        for (int pass = 0; pass < (w.config->cleanup_compact ? 3 : 1); ++pass) {
            const auto view = w.committed();
            const bool is_damaged = damage_of(*w.log).needs_repair();
            if (!view) return is_damaged ? "" : "it cannot be read, and is not repaired";
            if (*view != w.truth_from(local_start)) return "a consumer gets other records";
            if (is_damaged) return "";
            if (!w.config->cleanup_compact) break;
            w.put("last4");
            w.roll();
            w.clean();
        }
        if (!w.failures.empty() || w.log->failed()) return "its directory has failed";
        if (w.log->log_start_offset() != start) return "it has another log start offset";
        const auto aborts = w.log->aborted_transactions(start, local_start);
        if (w.config->tiered && (!aborts.ok() || *aborts != remote_aborts))
            return "remote records are taken for committed";
        ++whole;
        return "";
    }

    WitnessWorld w;
    std::vector<Files> older;
    Files files;
    Offset start;
    Offset local_start;
    Offset end;
    std::vector<EpochEntry> epochs;
    std::vector<AbortedTransaction> remote_aborts;
    std::optional<Offset> line;
    int whole = 0;  // trials that needed no other replica
};

class EveryFile : public testing::TestWithParam<std::tuple<LogKind, bool>> {};

TEST_P(EveryFile, WithEveryFaultLeavesTheLogRight) {
    SavedLog log(std::get<0>(GetParam()), std::get<1>(GetParam()));
    const WitnessWorld::View truth = log.w.truth;
    Rng rng(1);
    for (const auto& [name, bytes] : log.files) {
        for (const FileFault fault : kFileFaults) {
            for (size_t age = 0; age < (fault == FileFault::Older ? log.older.size() : 1); ++age) {
                log.w.restore(log.files);
                log.w.truth = truth;
                if (!log.w.spoil(name, fault, log.older[age], rng)) continue;
                const int whole = log.whole;
                EXPECT_EQ(log.judge(), "") << name << ", fault " << static_cast<int>(fault);
                // What can be derived needs no other replica.
                if (name.ends_with("index") || name.ends_with(".snapshot")) {
                    EXPECT_GT(log.whole, whole) << name << ", fault " << static_cast<int>(fault);
                }
            }
        }
    }
}

TEST_P(EveryFile, LostWithTheFirstSegmentLeavesTheLogRight) {
    SavedLog log(std::get<0>(GetParam()), std::get<1>(GetParam()));
    const WitnessWorld::View truth = log.w.truth;
    const std::string first = log.files.lower_bound("0")->first.substr(0, 20) + ".log";
    for (const auto& [name, bytes] : log.files) {
        Files left = log.files;
        left.erase(first);
        left.erase(name);
        log.w.restore(left);
        log.w.truth = truth;
        EXPECT_EQ(log.judge(), "") << name;
    }
}

/// MILLRACE_WITNESS_SEEDS=N runs more pairs.
TEST_P(EveryFile, WithAnotherLeavesTheLogRight) {
    SavedLog log(std::get<0>(GetParam()), std::get<1>(GetParam()));
    const WitnessWorld::View truth = log.w.truth;
    const char* const wanted = std::getenv("MILLRACE_WITNESS_SEEDS");
    const uint64_t seeds = wanted == nullptr ? 150 : std::strtoull(wanted, nullptr, 10);
    for (uint64_t seed = 1; seed <= seeds; ++seed) {
        Rng rng(seed);
        log.w.restore(log.files);
        log.w.truth = truth;
        std::string done;
        for (int faults = 0; faults < 2;) {
            const std::string& name =
                std::next(log.files.begin(), rng.between(0, std::ssize(log.files) - 1))->first;
            const FileFault fault = kFileFaults[rng.below(std::size(kFileFaults))];
            if (done.find(name) != std::string::npos ||
                !log.w.spoil(name, fault, log.older[rng.below(log.older.size())], rng))
                continue;
            done += fmt::format("{} {}; ", name, static_cast<int>(fault));
            ++faults;
        }
        EXPECT_EQ(log.judge(), "") << "seed " << seed << ": " << done;
    }
}

INSTANTIATE_TEST_SUITE_P(Witness, EveryFile,
                         testing::Combine(testing::Values(LogKind::Plain, LogKind::Compacted,
                                                          LogKind::Tiered, LogKind::NotUploaded),
                                          testing::Bool()));

size_t count_reads(WitnessWorld& w, std::string_view suffix, const std::function<void()>& work) {
    size_t reads = 0;
    w.world.disk.set_hook([&](support::DiskOp op, const std::string& path) {
        reads += op == support::DiskOp::Read && path.ends_with(suffix) ? 1 : 0;
        return std::optional<Status>();
    });
    work();
    w.world.disk.set_hook(nullptr);
    return reads;
}

TEST(Witness, AStartBuildsRemovedIndexesWithTheirOldBytes) {
    SavedLog log(LogKind::Plain, true);
    for (const auto& [name, bytes] : log.files) {
        if (name.ends_with("index") || name == marker_name(Marker::Digests)) {
            ASSERT_TRUE(log.w.world.disk.remove(WitnessWorld::path(name)).ok());
        }
    }
    ASSERT_TRUE(log.w.load(log.w.from).ok());
    for (const auto& [name, bytes] : log.files) {
        if (!name.ends_with(".txnindex")) continue;
        EXPECT_EQ(log.w.world.disk.contents(WitnessWorld::path(name)), bytes) << name;
    }
}

TEST(Witness, ARestartWritesNoDigestsAndDerivesNoIndex) {
    SavedLog log(LogKind::Plain, true);
    ASSERT_TRUE(log.w.load(log.w.from).ok());
    for (const auto& segment : log.w.log->state().segments)
        EXPECT_TRUE(segment->txns().is_checked());
    EXPECT_FALSE(log.w.log->state().sync.due().any());
    EXPECT_EQ(log.w.shut_down(true), log.files);
}

TEST(Witness, ALogWithoutTransactionsHasNoDigestsAndReadsNothingTwice) {
    WitnessWorld w;
    w.begin();
    for (int i = 0; i < 9; ++i) {
        w.put(std::to_string(i));
        if (i % 3 == 0) w.roll();
    }
    EXPECT_FALSE(w.shut_down(true).contains(std::string(marker_name(Marker::Digests))));
    const auto reads = [&](bool committed) {
        EXPECT_TRUE(w.load(w.from).ok());
        return count_reads(w, "", [&] {
            EXPECT_FALSE(
                w.log->read({Offset(1), 100, Offset(9), true, committed})->records.empty());
        });
    };
    EXPECT_EQ(reads(true), reads(false));
}

TEST(Witness, ALargeSegmentIsCheckedInTheBackgroundWhileItGrows) {
    WitnessWorld w;
    w.value.assign(100'000, 'v');
    w.begin();
    for (int i = 0; i < 200; ++i) {
        w.put(std::to_string(i), 1);
        w.end(1, i % 2 == 0);
    }
    w.shut_down(true);
    // As Apache Kafka leaves it, apart from the lost index.
    for (const std::string& name : {std::string(marker_name(Marker::Digests)),
                                    WitnessWorld::name_of(0, SegmentFile::TxnIndex)})
        ASSERT_TRUE(w.world.disk.remove(WitnessWorld::path(name)).ok());
    ASSERT_TRUE(w.load(w.from).ok());
    const ReadInput input{Offset(2), 1, Offset(400), true, true};
    EXPECT_EQ(w.log->read(input)->error, ErrorCode::KafkaStorageError);
    w.put("late", 1);
    w.end(1, false);
    w.world.settle();
    EXPECT_EQ(w.log->state().active().txns().count(), 101U);
    EXPECT_EQ(w.log->state().txn_check, nullptr);
    EXPECT_EQ(w.committed(), w.truth);
}

TEST(Witness, AnIndexThatChangesUnderARunningLogIsDerivedAgain) {
    for (const bool cleans : {false, true}) {
        SavedLog log(LogKind::Compacted, true);
        ASSERT_TRUE(log.w.load(log.w.from).ok());
        write_round(log.w, 6);
        log.w.roll();
        for (const auto& [name, bytes] : log.w.files()) {
            if (name.ends_with(".txnindex"))
                log.w.world.disk.flip_bit(WitnessWorld::path(name), 9, 2);
        }
        for (int i = 0; cleans && i < 5; ++i)
            log.w.clean();
        EXPECT_EQ(log.w.committed(), log.w.truth);
        EXPECT_EQ(log.w.cleaner_line > log.line, cleans);
    }
}

TEST(Witness, AnOlderFolderIsCleanedAgainWhateverTheCheckpointSays) {
    WitnessWorld w;
    w.config->cleanup_compact = true;
    w.begin();
    w.put("gone");
    w.roll();
    w.put("gone", -1, true);
    w.put("stays");
    w.roll();
    const Files uncleaned = w.files();
    w.clean();
    w.shut_down(true);
    w.restore(uncleaned);
    ASSERT_TRUE(w.load(w.from).ok());
    for (int i = 0; i < 3; ++i) {
        w.put("stays");
        w.roll();
        w.clean();
        EXPECT_EQ(w.committed(), w.truth);
    }
}

TEST(Witness, AnOlderSegmentIsNotReadUntilItsDoubtEnds) {
    SavedLog log(LogKind::Compacted, true);
    const std::string first = WitnessWorld::name_of(0, SegmentFile::Log);
    log.w.world.disk.put(WitnessWorld::path(first), log.older[0].at(first));
    ASSERT_TRUE(log.w.load(log.w.from).ok());
    EXPECT_TRUE(damage_of(*log.w.log).needs_repair());
    EXPECT_EQ(log.w.committed(), std::nullopt);
}

TEST(Witness, AnOlderSegmentOfTheSameSizeIsNoticed) {
    WitnessWorld w;
    w.config->cleanup_compact = true;
    w.config->cleanup_delete = false;
    w.begin();
    const std::string first = WitnessWorld::path(WitnessWorld::name_of(0, SegmentFile::Log));
    std::string older;
    for (int round = 0; round < 3; ++round) {
        w.put("key");
        w.roll();
        w.clean();
        if (round == 0) older = w.world.disk.contents(first);
    }
    w.shut_down(true);
    ASSERT_EQ(w.world.disk.contents(first).size(), older.size());
    ASSERT_NE(w.world.disk.contents(first), older);
    w.world.disk.put(first, older);
    const Files files = w.files();
    for (const bool is_partly_cleaned : {false, true}) {
        w.restore(files);
        const std::string name(marker_name(Marker::Digests));
        SegmentDigests digests = SegmentDigests::from_text(files.at(name)).value();
        if (is_partly_cleaned) digests.cleaned_to = Offset(1);
        w.world.disk.put(WitnessWorld::path(name), digests.to_text());
        for (const bool clean : {true, false, true}) {
            ASSERT_TRUE(w.load(w.from).ok());
            EXPECT_EQ(damage_of(*w.log).outdated.to_string(), "0-2");
            EXPECT_EQ(w.committed(), std::nullopt);
            w.shut_down(clean);
        }
    }
}

TEST(Witness, AnOlderSegmentIsNotReadBesideMissingOffsets) {
    for (const bool is_merged : {false, true}) {
        SCOPED_TRACE(is_merged);
        WitnessWorld w;
        w.config->cleanup_compact = true;
        w.config->index_interval_bytes = 1;  // the newer index does not fit the older copy
        w.begin();
        w.put("gone");
        w.put("a longer key that is kept");
        w.put("kept");
        w.roll();
        if (!is_merged) w.config->segment_bytes = 100;
        const std::string first = WitnessWorld::name_of(0, SegmentFile::Log);
        const std::string older = w.files().at(first);
        w.put("gone", -1, true);
        for (int i = 0; i < 4; ++i) {
            w.put("key " + std::to_string(i));
            w.roll();
            w.clean();
        }
        const int64_t lost = w.log->log_end_offset().value;
        w.put("lost");
        w.roll();
        Files files = w.shut_down(true);
        files[first] = older;
        // A copy from before a merge leaves a gap of its own.
        if (!is_merged) files.erase(WitnessWorld::name_of(lost, SegmentFile::Log));
        w.restore(files);
        for (const bool clean : {true, false, true}) {
            ASSERT_TRUE(w.load(w.from).ok());
            EXPECT_FALSE(damage_of(*w.log).missing.empty());
            EXPECT_EQ(w.log->read({Offset(0), 1, Offset(2), true})->error,
                      ErrorCode::KafkaStorageError);
            w.shut_down(clean);
        }
    }
}

TEST(Witness, AnOlderSegmentThatEndsInsideABatchIsNotRead) {
    WitnessWorld w;
    w.config->cleanup_compact = true;
    w.begin();
    w.put("gone");
    const std::string first = WitnessWorld::name_of(0, SegmentFile::Log);
    w.put("a longer key that is kept");
    // As a backup of a running broker has it.
    std::string older = w.files().at(first);
    older.resize(older.size() - 5);
    w.put("kept");
    w.roll();
    w.put("gone", -1, true);
    for (int i = 0; i < 4; ++i) {
        w.put("key " + std::to_string(i));
        w.roll();
        w.clean();
    }
    Files files = w.shut_down(true);
    files[first] = older;
    w.restore(files);
    for (const bool clean : {true, false, true}) {
        ASSERT_TRUE(w.load(w.from).ok());
        EXPECT_EQ(w.log->read({Offset(0), 1, Offset(1), true})->error,
                  ErrorCode::KafkaStorageError);
        w.shut_down(clean);
    }
}

TEST(Witness, NoDamageMakesAnOlderSegmentPassForTheCleanedOne) {
    WitnessWorld w;
    w.config->cleanup_compact = true;
    w.begin();
    for (const char* key : {"a", "b", "c"})
        w.put(key);
    w.roll();
    w.config->segment_bytes = 100;  // so that no segments are joined
    const std::string first = WitnessWorld::name_of(0, SegmentFile::Log);
    const std::string whole = w.files().at(first);
    const size_t batch = whole.size() / 3;
    w.put("a", -1, true);
    for (int i = 0; i < 4; ++i) {
        w.put("key " + std::to_string(i));
        w.roll();
        w.clean();
    }
    Files files = w.shut_down(true);
    ASSERT_EQ(files.at(first).size(), 2 * batch);
    files.erase(WitnessWorld::name_of(0, SegmentFile::Index));
    // One has the cleaned size before its rewrite, and the other after it.
    for (const size_t size : {2 * batch, 3 * batch}) {
        for (size_t at = batch; at < size; ++at) {
            std::string& older = files[first] = whole.substr(0, size);
            older[at] = static_cast<char>(older[at] ^ 0x10);
            w.restore(files);
            ASSERT_TRUE(w.load(w.from).ok());
            ASSERT_NE(w.log->read({Offset(0), 1, Offset(1), true})->error, ErrorCode::None)
                << size << " " << at;
        }
    }
}

TEST(Witness, AfterKafkaTheCleanerNoticesAnOlderSegmentThatRepeatsAKey) {
    for (const bool is_older : {false, true}) {
        WitnessWorld w;
        w.config->cleanup_compact = true;
        w.begin();
        w.put("gone");
        w.put("changed");
        w.put("kept");
        w.roll();
        w.config->segment_bytes = 100;  // the cleaner joins no two batches
        const std::string first = WitnessWorld::name_of(0, SegmentFile::Log);
        const std::string older = w.files().at(first);
        w.put("gone", -1, true);
        for (int i = 0; i < 3; ++i) {
            w.put("changed");
            w.roll();
            w.clean();
        }
        w.put("changed");  // above the checkpoint, a key may be repeated
        w.roll();
        Files files = w.shut_down(true);
        std::erase_if(files, [](const auto& file) { return file.first.ends_with(".deleted"); });
        if (is_older) files[first] = older;
        w.restore(files);
        ASSERT_TRUE(w.load(w.from).ok());
        EXPECT_FALSE(plan_cleaning(*w.log, w.cleaner_line, w.now())->checkpoint_invalid);
        w.shut_down(true);  // before the cleaner's turn
        ASSERT_TRUE(w.load(w.from).ok());
        w.clean();
        EXPECT_EQ(unconfirmed_of(*w.log).served.contains({Offset(0), Offset(3)}), is_older);
        EXPECT_EQ(damage_of(*w.log).doubted.contains({Offset(0), Offset(8)}), is_older);
        ASSERT_TRUE(store_damage(*w.log, LogDamage()).ok());
        w.clean();
        EXPECT_EQ(w.cleaner_line, Offset(8)) << "the cleaner goes on";
    }
}

TEST(Witness, TheCheckpointOfADeletedTopicGivesNoAlarm) {
    WitnessWorld w;
    w.config->cleanup_compact = true;
    w.begin();
    w.put("key");
    w.put("key");
    w.shut_down(true);
    ASSERT_TRUE(w.load(w.from).ok());
    w.cleaner_line = Offset(2);
    w.clean();
    w.roll();
    w.clean();
    EXPECT_FALSE(unconfirmed_of(*w.log).is_reported());
}

TEST(Witness, TheLogStartSurvivesTheLossOfItsCheckpointAndOfItsEpochs) {
    for (const bool loses_epochs : {false, true}) {
        SavedLog log(LogKind::Plain, true);
        log.w.from.log_start = 0;
        if (loses_epochs) log.w.world.disk.put(WitnessWorld::path("leader-epoch-checkpoint"), "");
        ASSERT_TRUE(log.w.load(log.w.from).ok());
        EXPECT_EQ(log.w.log->log_start_offset(), Offset(8));
        EXPECT_EQ(damage_of(*log.w.log), LogDamage());
    }
}

TEST(Witness, ALostFirstSegmentIsNoticedWithoutTheFileThatNamesIt) {
    for (const LogKind kind : {LogKind::Plain, LogKind::Compacted, LogKind::Tiered}) {
        SavedLog log(kind, true);
        const std::string first = log.files.lower_bound("0")->first.substr(0, 20) + ".log";
        for (const auto& [name, bytes] : log.files) {
            if (name == first ||
                name.starts_with(kind == LogKind::Tiered ? marker_name(Marker::Tier) : "leader")) {
                ASSERT_TRUE(log.w.world.disk.remove(WitnessWorld::path(name)).ok());
            }
        }
        ASSERT_TRUE(log.w.load(log.w.from).ok());
        EXPECT_EQ(log.w.log->log_start_offset(), log.start);
        EXPECT_TRUE(damage_of(*log.w.log).missing.contains({log.local_start, log.local_start + 1}));
    }
}

TEST(Witness, ALogStartThatOnlyOneFileHasIsReportedAfterACrashUntilTheLeaderGivesIt) {
    for (const bool keeps_epochs : {false, true}) {
        SavedLog log(LogKind::Plain, false);
        std::erase_if(log.files, [&](const auto& file) {
            return (!keeps_epochs && file.first.starts_with("leader")) || is_start_mark(file.first);
        });
        if (keeps_epochs) log.w.from.log_start = 0;
        log.w.restore(log.files);
        ASSERT_TRUE(log.w.load(log.w.from).ok());
        EXPECT_EQ(unconfirmed_of(*log.w.log).served.to_string(), "6-7");
        ASSERT_TRUE(log.w.log->advance_start(log.start).ok());
        EXPECT_FALSE(unconfirmed_of(*log.w.log).is_reported());
    }
}

TEST(Witness, ALogThatBeganLateLacksNothingWithoutItsEpochs) {
    WitnessWorld w;
    w.begin();
    ASSERT_TRUE(w.log->truncate_fully_and_start_at(Offset(50), w.now()).ok());
    w.put("k");
    w.shut_down(false);
    w.from.log_start = 0;
    w.world.disk.put(WitnessWorld::path("leader-epoch-checkpoint"), "");
    ASSERT_TRUE(w.load(w.from).ok());
    EXPECT_EQ(w.log->log_start_offset(), Offset(50));
    EXPECT_EQ(damage_of(*w.log), LogDamage());
}

/// The records "0" to "5", with a segment that begins at offset 3.
void write_two_segments(WitnessWorld& w) {
    w.begin();
    for (int i = 0; i < 6; ++i) {
        w.put(std::to_string(i));
        w.world.clock.advance(seconds(1));
        if (i == 2) w.roll();
    }
}

TEST(Witness, AnOlderFolderDoesNotUndoADeletionOfWholeSegments) {
    WitnessWorld w;
    write_two_segments(w);
    const Files older = w.shut_down(true);
    ASSERT_TRUE(w.load(w.from).ok() && w.log->advance_start(Offset(3)).ok() &&
                w.log->delete_old_segments(w.now()).ok());
    w.shut_down(true);
    w.restore(older);
    ASSERT_TRUE(w.load(w.from).ok());
    EXPECT_TRUE(damage_of(*w.log).lost_end);
}

TEST(Witness, ATimeOfDeletedRecordsIsFoundInTheNextSegment) {
    WitnessWorld w;
    const WallMs first = w.now();
    write_two_segments(w);
    ASSERT_TRUE(w.log->advance_start(Offset(3)).ok());
    EXPECT_EQ(w.log->offset_for_timestamp(first)->value_or(TimestampOffset{}).offset, Offset(3));
}

TEST(Witness, NoFlipInABatchHeaderChangesALookUpByTime) {
    WitnessWorld w;
    const WallMs first = w.now();
    write_two_segments(w);
    const Files files = w.shut_down(true);
    const std::string name = WitnessWorld::name_of(0, SegmentFile::Log);
    for (size_t byte = 0; byte < files.at(name).size(); ++byte) {
        for (int64_t offset = 0; offset <= 6; ++offset) {
            w.restore(files);
            w.world.disk.flip_bit(WitnessWorld::path(name), byte, static_cast<int>(byte % 8));
            ASSERT_TRUE(w.load(w.from).ok());
            const auto found = offset == 6
                                   ? w.log->max_timestamp()
                                   : w.log->offset_for_timestamp({first.value + offset * 1000});
            if (!damage_of(*w.log).impairs() && found.ok()) {
                EXPECT_EQ(found->value_or(TimestampOffset{}).offset.value,
                          std::min<int64_t>(offset, 5))
                    << "byte " << byte;
            }
        }
    }
}

TEST(Witness, LostOffsetsAboveTheHighWatermarkVoidTheProducerState) {
    for (const int64_t high_watermark : {1, 3}) {
        WitnessWorld w;
        write_two_segments(w);
        w.shut_down(true);
        w.from.high_watermark = high_watermark;
        w.world.disk.put(WitnessWorld::path(WitnessWorld::name_of(0, SegmentFile::Log)), "");
        ASSERT_TRUE(w.load(w.from).ok());
        EXPECT_EQ(damage_of(*w.log).unreplayed.contains({Offset(1), kOffsetMax}),
                  high_watermark == 1);
        EXPECT_EQ(damage_of(*w.log).lost_end, high_watermark == 1) << "another replica leads";
        EXPECT_TRUE(damage_of(*w.log).presumed.empty());
    }
}

TEST(Witness, AfterACrashTheHighWatermarkExcusesNoGap) {
    WitnessWorld w;
    write_two_segments(w);
    w.shut_down(false);
    w.from.high_watermark = 1;
    w.world.disk.put(WitnessWorld::path(WitnessWorld::name_of(0, SegmentFile::Log)), "");
    ASSERT_TRUE(w.load(w.from).ok());
    EXPECT_EQ(damage_of(*w.log).missing.to_string(), "0-2");
    EXPECT_TRUE(damage_of(*w.log).presumed.empty());
}

TEST(Witness, ALogOfAnEarlierReleaseLacksNothingWithoutItsEpochs) {
    SavedLog log(LogKind::Plain, true);
    for (const auto& [name, bytes] : log.files) {
        if (name.starts_with(marker_name(Marker::Start)) || name.starts_with("leader")) {
            ASSERT_TRUE(log.w.world.disk.remove(WitnessWorld::path(name)).ok());
        }
    }
    log.w.from.log_start = 0;
    ASSERT_TRUE(log.w.load(log.w.from).ok());
    EXPECT_GT(log.w.log->log_start_offset(), Offset(0));
    EXPECT_EQ(damage_of(*log.w.log), LogDamage());
}

TEST(Witness, ASwitchOffOfTieringLeavesNoGapWithoutTheEpochs) {
    SavedLog log(LogKind::Tiered, false);
    log.w.config->tiered = false;
    log.w.world.disk.put(WitnessWorld::path("leader-epoch-checkpoint"), "");
    ASSERT_TRUE(log.w.load(log.w.from).ok());
    EXPECT_EQ(log.w.log->log_start_offset(), log.local_start);
    EXPECT_EQ(damage_of(*log.w.log), LogDamage());
}

TEST(Witness, TheCheckpointAloneDeletesNoRecordOfTheOnlyReplica) {
    for (const bool cleanly : {false, true}) {
        for (const bool loses_epochs : {false, true}) {
            SavedLog log(LogKind::Plain, cleanly);
            log.w.is_only_replica = true;
            log.w.from.log_start = 24;
            if (loses_epochs)
                log.w.world.disk.put(WitnessWorld::path("leader-epoch-checkpoint"), "");
            ASSERT_TRUE(log.w.load(log.w.from).ok());
            EXPECT_EQ(log.w.log->log_start_offset(), Offset(8));
        }
    }
}

TEST(Witness, TheCheckpointAloneDeletesNoRecordOfALogWithoutAMark) {
    for (const bool is_only_replica : {false, true}) {
        for (const bool cleanly : {false, true}) {
            for (const char* const epochs : {"intact", "", "0\n0\n"}) {
                WitnessWorld w;
                w.is_only_replica = is_only_replica;
                w.begin();
                for (const char* const key : {"a", "b", "c"})
                    w.put(key);
                w.shut_down(cleanly);
                w.from.log_start = 2;
                if (epochs != std::string_view("intact"))
                    w.world.disk.put(WitnessWorld::path("leader-epoch-checkpoint"), epochs);
                ASSERT_TRUE(w.load(w.from).ok());
                EXPECT_EQ(w.log->log_start_offset(), Offset(0))
                    << is_only_replica << cleanly << epochs;
            }
        }
    }
}

TEST(Witness, TheCheckpointAloneLetsNoReplicaSkipOffsets) {
    for (const bool cleanly : {false, true}) {
        for (const int64_t end : {0, 3}) {
            WitnessWorld w;
            w.begin();
            for (int64_t offset = 0; offset < end; ++offset)
                w.put("key");
            ASSERT_TRUE(w.log->advance_start(Offset(end)).ok());
            w.shut_down(cleanly);
            w.world.disk.put(WitnessWorld::path("leader-epoch-checkpoint"), "0\n0\n");
            w.from.log_start = end + 20;
            ASSERT_TRUE(w.load(w.from).ok());
            EXPECT_EQ(w.log->log_start_offset(), Offset(end)) << cleanly;
            EXPECT_EQ(w.log->log_end_offset(), Offset(end)) << cleanly;
        }
    }
}

/// Apache Kafka and Millrace 1.0.0 leave these files after a restart.
TEST(Witness, AnEpochFileWithoutEntriesConfirmsThatAllRecordsAreDeleted) {
    for (const bool cleanly : {false, true}) {
        WitnessWorld w;
        w.begin();
        for (const char* const key : {"a", "b", "c"})
            w.put(key);
        w.shut_down(cleanly);
        w.from.log_start = 3;
        w.world.disk.put(WitnessWorld::path("leader-epoch-checkpoint"), "0\n0\n");
        for (const char* const witnesses : {"checkpoint and epochs", "mark and epochs"}) {
            ASSERT_TRUE(w.load(w.from).ok());
            EXPECT_EQ(w.log->log_start_offset(), Offset(3)) << cleanly << witnesses;
            EXPECT_EQ(damage_of(*w.log), LogDamage());
            w.shut_down(cleanly);
            w.from.log_start = 0;
        }
    }
}

TEST(Witness, AfterACrashALostListOfGapsHidesNoEmptiedSegment) {
    WitnessWorld w;
    w.config->cleanup_compact = true;
    write_two_segments(w);
    w.shut_down(false);
    w.from.recovery_point = w.from.high_watermark = 0;
    w.world.disk.put(WitnessWorld::path(WitnessWorld::name_of(0, SegmentFile::Log)), "");
    const std::string list(marker_name(Marker::GapsBelow));
    ASSERT_TRUE(w.world.disk.remove(WitnessWorld::path(list)).ok());
    ASSERT_TRUE(w.load(w.from).ok());
    EXPECT_EQ(damage_of(*w.log).missing.to_string(), "0-2");
}

TEST(Witness, ALookUpOfDeferredBatchesReadsNoEarlierOnes) {
    WitnessWorld w;
    w.config->index_interval_bytes = 0;
    w.begin();
    w.put("written");
    const int64_t later = w.now().value + 1000;
    for (int64_t i = 0; i < 3; ++i)
        ASSERT_TRUE(w.append_deferred({.timestamp = later + i}).ok());
    EXPECT_EQ(
        count_reads(w, ".log", [&] { EXPECT_EQ((*w.log->max_timestamp())->offset, Offset(3)); }),
        0U);
}

TEST(Witness, OneFileAloneDeletesNoRecordAndTheLeaderDecides) {
    SavedLog log(LogKind::Plain, true);
    log.w.from.log_start = 12;
    ASSERT_TRUE(log.w.load(log.w.from).ok());
    EXPECT_EQ(log.w.log->log_start_offset(), Offset(8));
    EXPECT_TRUE(damage_of(*log.w.log).lost_end);
}

TEST(Witness, AStartMarkOfRecordsThatWereCutDeletesNothing) {
    SavedLog log(LogKind::Plain, true);
    const std::string left_over = StartMark{Offset(20), LeaderEpoch(1)}.file_name();
    log.w.world.disk.put(WitnessWorld::path(left_over), "");
    ASSERT_TRUE(log.w.load(log.w.from).ok());
    EXPECT_EQ(log.w.log->log_start_offset(), Offset(8));
    EXPECT_FALSE(log.w.files().contains(left_over));
}

TEST(Witness, OlderEpochsAreCompletedFromTheBatchesAndTheCopy) {
    for (const LogKind kind : {LogKind::Plain, LogKind::Tiered}) {
        SavedLog log(kind, true);
        Rng rng(1);
        ASSERT_TRUE(log.w.spoil("leader-epoch-checkpoint", FileFault::Older, log.older[0], rng));
        ASSERT_TRUE(log.w.load(log.w.from).ok());
        EXPECT_EQ(log.w.log->leader_epochs().entries(), log.epochs);
    }
}

TEST(Witness, TheEndOfAnEpochIsConfirmedByItsBatches) {
    SavedLog log(LogKind::Plain, true);
    ASSERT_TRUE(log.w.load(log.w.from).ok());
    const Offset right = log.w.log->end_offset_for(LeaderEpoch(4)).end_offset;
    EXPECT_TRUE(*confirm_epoch_end(*log.w.log, right));
    std::string text = log.files.at("leader-epoch-checkpoint");
    const std::string line = fmt::format("6 {}", right.value);
    text.replace(text.find(line), line.size(), fmt::format("6 {}", right.value + 1));
    log.w.world.disk.put(WitnessWorld::path("leader-epoch-checkpoint"), text);
    ASSERT_TRUE(log.w.load(log.w.from).ok());
    EXPECT_FALSE(*confirm_epoch_end(*log.w.log, right + 1));
    EXPECT_TRUE(damage_of(*log.w.log).needs_repair());
}

Status rewrite_suspects(WitnessWorld& w, bool drops_unreadable = false) {
    for (const Offset base : std::set<Offset>(damage_of(*w.log).suspects)) {
        Patch patch{{base, base}};
        patch.drops_unreadable = drops_unreadable;
        MILLRACE_TRY_ASSIGN(const auto job,
                            SegmentRewrite::plan(*w.log, std::move(patch), w.now()));
        job->run();
        MILLRACE_TRY(job->install());
    }
    return {};
}

/// Twenty records of a page each, in two segments.
void write_pages(WitnessWorld& w) {
    w.value.assign(4096, 'v');
    w.begin();
    for (int i = 0; i < 20; ++i) {
        w.put(std::to_string(i));
        if (i == 9) w.roll();
    }
    w.shut_down(true);
}

TEST(Witness, LostDamagedOffsetsHideNoGap) {
    for (const FileFault fault : {FileFault::Remove, FileFault::Empty, FileFault::Half}) {
        WitnessWorld w;
        write_pages(w);
        w.world.disk.flip_bit(WitnessWorld::path(WitnessWorld::name_of(0, SegmentFile::Log)),
                              14'000, 0);
        ASSERT_TRUE(w.load(w.from).ok() && !w.committed() && rewrite_suspects(w).ok());
        ASSERT_EQ(damage_of(*w.log).missing.to_string(), "3-3");
        w.shut_down(true);
        Rng rng(1);
        ASSERT_TRUE(w.spoil(std::string(marker_name(Marker::Damage)), fault, {}, rng));
        ASSERT_TRUE(w.load(w.from).ok());
        EXPECT_EQ(w.committed(), std::nullopt);
        ASSERT_TRUE(rewrite_suspects(w).ok());
        EXPECT_EQ(damage_of(*w.log).missing.to_string(), "3-3");
        EXPECT_TRUE(damage_of(*w.log).presumed.empty());
    }
}

void copy_with_gaps(WitnessWorld& w, const std::vector<int64_t>& offsets = {0, 4, 9}) {
    w.begin();
    for (const int64_t offset : offsets) {
        Buffer batch = make_batch({.key = "k"});
        record::stamp_base_offset({batch.mutable_data(), batch.size()}, Offset(offset));
        record::stamp_leader_epoch({batch.mutable_data(), batch.size()}, LeaderEpoch(0));
        ASSERT_TRUE(w.log->append_as_follower(batch.view(), LeaderEpoch(0), w.now()).ok());
    }
    w.log->set_high_watermark(w.log->log_end_offset());
    w.roll();
    w.shut_down(true);
}

TEST(Witness, GapsThatAnEarlierReleaseHasCopiedAreOnlyPresumedLost) {
    WitnessWorld w;
    copy_with_gaps(w);
    const std::string marker(marker_name(Marker::UnsureEpochs));
    ASSERT_TRUE(w.world.disk.remove(WitnessWorld::path(marker)).ok());
    ASSERT_TRUE(w.load(w.from).ok() && !w.committed() && rewrite_suspects(w).ok());
    EXPECT_FALSE(damage_of(*w.log).missing.empty());
    EXPECT_EQ(damage_of(*w.log).presumed, damage_of(*w.log).missing);
}

/// Puts a batch without records in the place of the first missing offsets.
Status patch_first_gap(WitnessWorld& w) {
    const OffsetRange gap = damage_of(*w.log).missing.all().front();
    Patch patch{{gap.begin, gap.begin}};
    patch.pad_to(gap.end, w.log->leader_epochs());
    MILLRACE_TRY_ASSIGN(const auto job, SegmentRewrite::plan(*w.log, std::move(patch), w.now()));
    job->run();
    return job->install();
}

/// One segment lacks the 50 odd offsets below 100, and a read has found the first.
void find_many_gaps(WitnessWorld& w) {
    w.config->index_interval_bytes = 1;
    std::vector<int64_t> offsets;
    for (int64_t offset = 0; offset <= 100; offset += 2)
        offsets.push_back(offset);
    copy_with_gaps(w, offsets);
    const std::string marker(marker_name(Marker::UnsureEpochs));
    ASSERT_TRUE(w.world.disk.remove(WitnessWorld::path(marker)).ok());
    ASSERT_TRUE(w.load(w.from).ok() && !w.committed());
    EXPECT_FALSE(may_have_been_repaired(*w.log));
    ASSERT_TRUE(rewrite_suspects(w).ok());
    ASSERT_EQ(presumed_gaps(*w.log, Offset(0)).all().size(), kClosedGapsMax + 1);
}

TEST(Witness, EachOfManyGapsIsAskedFor) {
    WitnessWorld w;
    find_many_gaps(w);
    int patches = 0;
    for (; damage_of(*w.log).needs_repair(); ++patches)
        ASSERT_TRUE(patch_first_gap(w).ok());
    EXPECT_EQ(patches, 50);
    w.shut_down(true);
    ASSERT_TRUE(w.load(w.from).ok());
    EXPECT_FALSE(may_be_compacted(*w.log));
    EXPECT_TRUE(may_have_been_repaired(*w.log));
}

TEST(Witness, NoReaderSkipsAGapThatIsNotNotedYet) {
    WitnessWorld w;
    find_many_gaps(w);
    EXPECT_EQ(w.log->read({Offset(91), 1, Offset(101), true})->error, ErrorCode::CorruptMessage);
    EXPECT_TRUE(damage_of(*w.log).suspects.empty()) << "the reader does not delay the repair";
}

TEST(Witness, ManyGapsAreAcceptedInSilenceOnlyWithAWitness) {
    for (const bool is_witness : {false, true}) {
        WitnessWorld w;
        find_many_gaps(w);
        ASSERT_TRUE(accept_gaps(*w.log, presumed_gaps(*w.log, Offset(0)), {is_witness}).ok());
        w.shut_down(true);
        ASSERT_TRUE(w.load(w.from).ok());
        EXPECT_EQ(w.committed(), (WitnessWorld::View{{"k", 100}}));
        EXPECT_EQ(unconfirmed_of(*w.log).is_reported(), !is_witness);
        EXPECT_TRUE(awaits_comparison(*w.log)) << "nobody was asked for the other gaps";
        EXPECT_EQ(uncleaned_from(*w.log), Offset(0));
    }
}

TEST(Witness, ManyGapsAreReportedIfOthersWereFilled) {
    WitnessWorld w;
    find_many_gaps(w);
    ASSERT_TRUE(accept_gaps(*w.log, presumed_gaps(*w.log, Offset(0)), {true, true}).ok());
    EXPECT_EQ(unconfirmed_of(*w.log).served.to_string(), "0-100");
}

TEST(Witness, APatchPutsAllThatWasCompactedInDoubtWhateverTheHighWatermark) {
    SavedLog log(LogKind::Compacted, true);
    log.w.world.disk.put(WitnessWorld::path(WitnessWorld::name_of(0, SegmentFile::Log)), "");
    log.w.from.high_watermark = 1;
    ASSERT_TRUE(log.w.load(log.w.from).ok());
    LogDamage damage = damage_of(*log.w.log);
    damage.doubted = {};
    ASSERT_TRUE(store_damage(*log.w.log, damage).ok() && patch_first_gap(log.w).ok());
    EXPECT_TRUE(damage_of(*log.w.log).doubted.contains({Offset(0), *log.line}));
}

TEST(Witness, APatchThatBringsBackTheBeginOfATransactionCorrectsTheNextIndex) {
    WitnessWorld source;
    source.begin();
    source.put("key");
    source.put("key", 1);
    source.put("other");
    source.put("late", 1);
    source.end(1, false);
    const std::string bytes = source.read_all();

    WitnessWorld w;
    w.config->cleanup_compact = true;
    w.begin();
    Patch patch{{Offset(0), Offset(0)}};
    for (record::BatchIterator walk{ByteView(bytes)}; walk.next();) {
        const Offset end = walk.header().next_offset();
        if (end <= Offset(3)) patch.append(Buffer::copy_of(walk.stored()), end);
        if (end == Offset(2)) continue;  // the cleaner of this copy has removed it
        ASSERT_TRUE(w.log->append_as_follower(walk.stored(), LeaderEpoch(0), w.now()).ok());
        w.log->set_high_watermark(end);
        if (end == Offset(3) || end == Offset(5)) w.roll();
    }
    LogDamage damage;
    damage.doubted.add(patch.range);
    damage.mixed_end = patch.range.end;
    ASSERT_TRUE(store_damage(*w.log, damage).ok());
    const auto job = SegmentRewrite::plan(*w.log, std::move(patch), w.now());
    ASSERT_TRUE(job.ok());
    (*job)->run();
    ASSERT_TRUE((*job)->install().ok());
    for (int round = 0; round < 2 && !damage_of(*w.log).unreplayed.empty(); ++round)
        ASSERT_TRUE(replay_repaired(*w.log, w.now()).ok());
    EXPECT_EQ(w.committed(), source.truth);
}

TEST(Witness, ATransactionThatAPatchBringsBackIsNotReadBeforeItsMarkerIsCopied) {
    WitnessWorld source;
    source.begin();
    source.put("key");
    source.put("key", 1);
    source.put("other");
    source.end(1, false);
    source.put("last");
    const std::string bytes = source.read_all();

    WitnessWorld w;
    w.config->cleanup_compact = true;
    w.begin();
    std::array patches{Patch{{Offset(0), Offset(0)}}, Patch{{Offset(3), Offset(3)}}};
    for (record::BatchIterator walk{ByteView(bytes)}; walk.next();) {
        const Offset end = walk.header().next_offset();
        patches[end > Offset(3) ? 1 : 0].append(Buffer::copy_of(walk.stored()), end);
        // The cleaner of this copy has removed the record and its marker.
        if (walk.header().is_transactional()) continue;
        ASSERT_TRUE(w.log->append_as_follower(walk.stored(), LeaderEpoch(0), w.now()).ok());
        w.log->set_high_watermark(end);
        if (end > Offset(1)) w.roll();
    }
    LogDamage damage;
    damage.doubted.add({Offset(0), Offset(5)});
    ASSERT_TRUE(store_damage(*w.log, damage).ok());
    for (Patch& patch : patches) {
        const bool is_last = patch.range.end == Offset(5);
        const auto job = SegmentRewrite::plan(*w.log, std::move(patch), w.now());
        ASSERT_TRUE(job.ok()) << job.status().message();
        (*job)->run();
        ASSERT_TRUE((*job)->install().ok());
        for (int round = 0; round < 3 && !damage_of(*w.log).unreplayed.empty(); ++round)
            ASSERT_TRUE(replay_repaired(*w.log, w.now()).ok());
        EXPECT_EQ(w.committed(), is_last ? std::optional(source.truth) : std::nullopt);
    }
}

/// Two replicas have cleaned one history differently. Each offset is a segment of the one that is
/// repaired, and they are copied from the other in any order.
TEST(Witness, AMixedLogServesNoAbortedRecordWhateverTheOrderOfItsCopy) {
    WitnessWorld source;
    source.begin();
    source.put("key", 1);
    source.end(1, false);
    source.put("key", 1);
    source.end(1, true);
    const std::string bytes = source.read_all();
    const auto fill = [&](WitnessWorld& w, bool is_cleaned) {
        w.config->cleanup_compact = true;
        w.begin();
        for (record::BatchIterator walk{ByteView(bytes)}; walk.next();) {
            const Offset end = walk.header().next_offset();
            Patch gap{{end - 1, end - 1}};
            gap.pad_to(end, source.log->leader_epochs());
            const ByteView batch =
                is_cleaned && end <= Offset(2) ? gap.batches[0].view() : walk.stored();
            ASSERT_TRUE(w.log->append_as_follower(batch, LeaderEpoch(0), w.now()).ok());
            w.log->set_high_watermark(end);
            w.roll();
        }
    };
    // The policy may change to `delete` before any step, or never.
    for (int variant = 0; variant < 10; ++variant) {
        const bool is_cleaned = variant % 2 == 1;
        WitnessWorld other;
        fill(other, !is_cleaned);
        const std::string copied = other.read_all();
        std::array order{0, 1, 2, 3};
        do {
            WitnessWorld w;
            fill(w, is_cleaned);
            int steps = 0;
            for (const int offset : order) {
                if (steps++ == variant / 2) w.config->cleanup_compact = false;
                Patch patch{{Offset(offset), Offset(offset)}};
                patch.is_compacted = variant / 2 == 0;
                for (record::BatchIterator walk{ByteView(copied)}; walk.next();) {
                    if (walk.header().base_offset() == Offset(offset))
                        patch.append(Buffer::copy_of(walk.stored()), Offset(offset + 1));
                }
                const auto job = SegmentRewrite::plan(*w.log, std::move(patch), w.now());
                ASSERT_TRUE(job.ok()) << job.status().message();
                (*job)->run();
                ASSERT_TRUE((*job)->install().ok());
                for (int round = 0; round < 5 && !damage_of(*w.log).unreplayed.empty(); ++round)
                    ASSERT_TRUE(replay_repaired(*w.log, w.now()).ok());
                if (offset == order[1]) {
                    w.shut_down(true);
                    ASSERT_TRUE(w.load(w.from).ok());
                }
                const bool is_last = offset == order.back();
                EXPECT_EQ(withholds_transactions(*w.log), !is_last);
                EXPECT_EQ(w.committed(), is_last ? std::optional(source.truth) : std::nullopt)
                    << variant << testing::PrintToString(order) << offset;
            }
        } while (std::ranges::next_permutation(order).found);
    }
}

TEST(Witness, ABatchThatALoadRestampsMakesNoLogMixed) {
    WitnessWorld w;
    w.config->cleanup_compact = true;
    w.begin();
    w.put("key", 1);
    w.end(1, true);
    const std::string name = WitnessWorld::name_of(0, SegmentFile::Log);
    std::string bytes = w.shut_down(false).at(name);
    constexpr size_t kLowByteOfEpoch = 15;
    bytes[kLowByteOfEpoch] ^= 4;
    w.world.disk.put(WitnessWorld::path(name), bytes);
    ASSERT_TRUE(w.load(w.from).ok());
    ASSERT_FALSE(damage_of(*w.log).doubted.empty());
    EXPECT_FALSE(withholds_transactions(*w.log));
}

TEST(Witness, ACrashAtTheEndOfARepairBeginsNoOther) {
    for (uint64_t steps = 0;; ++steps) {
        SavedLog log(LogKind::Compacted, true);
        WitnessWorld& w = log.w;
        w.world.disk.put(WitnessWorld::path(WitnessWorld::name_of(0, SegmentFile::Log)), "");
        ASSERT_TRUE(w.load(w.from).ok() && patch_first_gap(w).ok());
        w.world.settle();
        w.world.disk.halt_after(w.world.disk.steps() + steps);
        const bool has_ended = store_damage(*w.log, LogDamage()).ok();
        w.stop();
        w.world.disk.kill_process();
        w.from.clean = false;
        const bool is_over = !w.files().contains(std::string(marker_name(Marker::Damage)));
        ASSERT_TRUE(w.load(w.from).ok());
        EXPECT_EQ(damage_of(*w.log).needs_repair(), !is_over) << steps;
        if (has_ended) return;
    }
}

TEST(Witness, AFullDiskDelaysTheDerivationOfAnIndexAndFailsNoDirectory) {
    SavedLog log(LogKind::Plain, true);
    WitnessWorld& w = log.w;
    ASSERT_TRUE(w.load(w.from).ok());
    for (const auto& [name, bytes] : log.files) {
        if (name.ends_with(".txnindex")) w.world.disk.flip_bit(WitnessWorld::path(name), 9, 2);
    }
    w.world.disk.set_hook([](support::DiskOp op, const std::string&) {
        return op == support::DiskOp::Write ? std::optional(Status(Errc::NoSpace, "full"))
                                            : std::nullopt;
    });
    EXPECT_EQ(w.committed(), std::nullopt);
    w.world.disk.set_hook(nullptr);
    EXPECT_EQ(w.committed(), w.truth_from(log.start));
    EXPECT_TRUE(w.failures.empty());
}

TEST(Witness, ProducersAreReplayedInParts) {
    WitnessWorld w;
    w.begin();
    w.put("committed", 1);
    w.put("open", 2);
    w.end(1, true);
    w.put("open", 2);
    Buffer snapshot;
    for (Offset at(0); at < w.log->log_end_offset(); at = at + 1) {
        const Buffer batch = *w.log->read({at, 1, at + 1, true})->records.flatten();
        snapshot = *replay_producers(snapshot.view(), batch.view());
    }
    const std::vector<SnapshotProducer> producers = *snapshot_producers(snapshot.view());
    ASSERT_EQ(producers.size(), 2U);
    EXPECT_EQ(producers[0].transaction_start, kNoOffset);
    EXPECT_EQ(producers[1].transaction_start, Offset(1));
    EXPECT_EQ(replay_producers(snapshot.view().from(1), {}).status().errc(), Errc::Corrupt);
}

TEST(Witness, GapsThatAFollowerHasCopiedAreNoDamage) {
    WitnessWorld w;
    copy_with_gaps(w);
    ASSERT_TRUE(w.load(w.from).ok());
    EXPECT_EQ(w.committed(), (WitnessWorld::View{{"k", 9}}));
    EXPECT_EQ(damage_of(*w.log), LogDamage());
}

TEST(Witness, AnUnreadableBlockCostsItsBatchesAndTheOldFileIsKept) {
    for (const uint64_t byte : {uint64_t{13'000}, uint64_t{41'500}}) {  // a start reads the second
        WitnessWorld w;
        write_pages(w);
        const std::string path = WitnessWorld::path(WitnessWorld::name_of(0, SegmentFile::Log));
        const size_t size = w.world.disk.contents(path).size();
        w.world.disk.make_unreadable(path, byte);
        ASSERT_TRUE(w.load(w.from).ok());
        EXPECT_EQ(w.committed(), std::nullopt);
        ASSERT_TRUE(rewrite_suspects(w, true).ok());
        EXPECT_EQ(damage_of(*w.log).missing.to_string(), byte == 13'000 ? "2-3" : "9-9");
        const auto aside = expire_set_aside(w.world.disk, "/data", WallMs{0}, UINT64_MAX);
        EXPECT_TRUE(
            std::ranges::any_of(*aside, [&](const auto& one) { return one.bytes == size; }));
        w.world.settle();
        EXPECT_TRUE(w.failures.empty() && !w.log->failed());
    }
}

TEST(Witness, ADiskThatKeepsFailingGoesOffline) {
    WitnessWorld w;
    w.begin();
    for (int i = 0; i < 40; ++i) {
        w.put("k");
        w.roll();
    }
    for (int64_t base = 0; base < 40; ++base) {
        w.world.disk.make_unreadable(
            WitnessWorld::path(WitnessWorld::name_of(base, SegmentFile::Log)), 0);
        EXPECT_EQ(w.log->read({Offset(base), 100, Offset(40), true})->error,
                  ErrorCode::CorruptMessage);
        w.world.settle();
        EXPECT_EQ(w.failures.empty(), base < 32) << base;
    }
}

TEST(MarkerValues, DigestsNoticeEveryFlippedBitAndEveryCut) {
    const SegmentDigests digests{
        Offset(7), true, false, {{Offset(0), 900, Offset(7), 2, 77}, {Offset(7), 80, Offset(8)}}};
    const std::string text = digests.to_text();
    EXPECT_EQ(SegmentDigests::from_text(text)->segments, digests.segments);
    for (size_t bit = 0; bit < text.size() * 8; ++bit) {
        std::string changed = text;
        changed[bit / 8] = static_cast<char>(changed[bit / 8] ^ (1 << (bit % 8)));
        EXPECT_FALSE(SegmentDigests::from_text(changed)) << bit;
        EXPECT_FALSE(SegmentDigests::from_text(text.substr(0, std::min(bit, text.size() - 2))));
    }
}

}  // namespace
}  // namespace millrace::storage
