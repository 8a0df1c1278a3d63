// tests/unit/storage/journal_test.cc: single cases of the journal: bypasses, space, failures,
// damage and refusals.
#include "millrace/base/encoding.h"
#include "millrace/storage/log_damage.h"
#include "millrace/storage/unconfirmed_offsets.h"
#include "storage/journal_ring.h"
#include "unit/storage/journal_world.h"

namespace millrace::storage {
namespace {

using support::CrashStyle;
using support::DiskOp;

constexpr const char* kFirstJournal = "/data/journal-0.wal";
constexpr const char* kFirstSegment = "/data/t-0/00000000000000000000.log";
constexpr const char* kGuardPath = "/data/run_millrace_journal_replay_first";

/// One shard, whose logs have one flushed batch each and may use the journal.
class Journal : public testing::Test, public JournalWorld {
  protected:
    static TopicPartition name(size_t index) {
        return {"t", PartitionIndex(static_cast<int32_t>(index))};
    }
    void begin(size_t count) {
        make_stores(1);
        for (size_t i = 0; i < count; ++i) {
            logs.push_back(stores[0]->create(name(i), kTopicId, nullptr, clock.wall()).value());
            commit(i);
        }
        commit(0);  // it creates the journal
    }
    void append(size_t index, size_t bytes = 100) {
        AppendInput input;
        input.batch = make_batch({.timestamp = ++appends, .value_bytes = bytes});
        input.leader_epoch = LeaderEpoch(0);
        ASSERT_TRUE(logs[index]->append(std::move(input)).ok());
        logs[index]->make_durable([this](Status status) { answers.push_back(std::move(status)); });
    }
    void commit(size_t index, size_t bytes = 100) {
        append(index, bytes);
        settle();
    }
    JournalFigures figures() { return stores[0]->journal_figures(); }
    void destroy(const StoredGroup& group) { disk.flip_bit(group.journal, group.position, 0); }
    std::string take_set_aside() {
        std::string all;
        for (const auto& [path, bytes] : segments_in(kJournalDirectory)) {
            all += bytes;
            EXPECT_TRUE(disk.remove(path).ok());
        }
        return all;
    }
    /// Replays, and loads the logs as a broker does.
    JournalReplay restart() {
        JournalReplay replayed = replay().value();
        make_stores(1);
        for (size_t i = 0; i < logs.size(); ++i)
            logs[i] = load(name(i), kTopicId, replayed, true).value();
        return replayed;
    }

    std::vector<Log*> logs;
    std::vector<Status> answers;
    int64_t appends = 0;
};

TEST_F(Journal, AppendsOfOneEventShareOneWrite) {
    begin(5);
    size_t syncs = 0;
    disk.set_hook([&](DiskOp op, const std::string&) {
        syncs += op == DiskOp::Sync || op == DiskOp::SyncAsync ? 1 : 0;
        return std::optional<Status>();
    });
    answers.clear();
    for (size_t i = 0; i < 5; ++i)
        append(i);
    EXPECT_TRUE(answers.empty());
    settle();
    EXPECT_EQ(answers.size(), 5U);
    EXPECT_EQ(syncs, 1U);
    EXPECT_EQ(logs[1]->recovery_point(), Offset(1));
    EXPECT_EQ(logs[1]->durable_end(), Offset(2));
    EXPECT_FALSE(logs[1]->write_state(clock.wall()).flush_due);
    crash(CrashStyle::DropUnsynced);
    EXPECT_EQ(restart().durable_ends.size(), 5U);
    EXPECT_EQ(logs[1]->log_end_offset(), Offset(2));
    EXPECT_FALSE(journals().has_guard);
}

TEST_F(Journal, LogsThatAskForNoSyncCreateNone) {
    make_stores(1);
    Log* log = stores[0]->create(name(0), kTopicId, nullptr, clock.wall()).value();
    AppendInput input;
    input.batch = make_batch({});
    ASSERT_TRUE(log->append(std::move(input)).ok());
    ASSERT_TRUE(log->roll(clock.wall()).ok());
    settle();
    EXPECT_FALSE(journals().has_guard);
    EXPECT_EQ(pool.timer_count(), 0U);
}

TEST_F(Journal, ALargeAppendFlushesItsOwnFile) {
    begin(1);
    const uint64_t before = figures().bypasses;
    commit(0, 5000);
    EXPECT_EQ(figures().bypasses, before + 1);
    EXPECT_EQ(logs[0]->recovery_point(), logs[0]->log_end_offset());
}

TEST_F(Journal, AnIdleJournalEndsWithAnEmptyGroupAndThenACheckpoint) {
    begin(1);
    commit(0);
    clock.advance(JournalRing::kIdleGroupDelay);
    settle();
    EXPECT_EQ(live_groups(kFirstJournal).back().header.entries_bytes, 0U);
    clock.advance(checkpoint_interval);
    settle();
    EXPECT_EQ(logs[0]->recovery_point(), logs[0]->log_end_offset());
    EXPECT_EQ(figures().used_bytes, 0U);
    EXPECT_EQ(pool.timer_count(), 0U);
}

TEST_F(Journal, TruncationsGoOnWhenTheirReleasesFillTheRing) {
    journal_bytes = JournalRing::kFileBytesMin;
    begin(20);
    for (size_t i = 0; i < logs.size(); ++i)
        append(i);
    settle();
    for (size_t i = 0; i + 1 < logs.size(); ++i)
        ASSERT_TRUE(logs[i]->truncate_to(Offset(1), clock.wall()).ok());
    EXPECT_GT(figures().checkpoints, 0U);
    crash(CrashStyle::DropUnsynced);
    restart();
    EXPECT_EQ(logs.front()->log_end_offset(), Offset(1));
    EXPECT_EQ(logs.back()->log_end_offset(), Offset(2));
}

TEST_F(Journal, WithoutSpaceForItEachLogFlushes) {
    disk.set_capacity_bytes(128 << 10);
    begin(2);
    commit(1);
    EXPECT_TRUE(journals().journals.empty() && journals().unfinished.empty());
    EXPECT_TRUE(failures.empty());
    EXPECT_EQ(logs[1]->recovery_point(), Offset(2));
    disk.set_capacity_bytes(support::SimDisk::kEndless);
    clock.advance(seconds(3600));
    commit(1);
    EXPECT_EQ(journals().journals.size(), 1U);
}

TEST_F(Journal, AFailedWriteFailsTheDirectoryAndIsNotRepeated) {
    begin(2);
    commit(0);
    size_t writes = 0;
    disk.set_hook([&](DiskOp op, const std::string& path) {
        const bool fails = op == DiskOp::Write && path == kFirstJournal;
        writes += fails ? 1 : 0;
        return fails ? std::optional(Status(Errc::IoError, "broken")) : std::nullopt;
    });
    commit(1);
    EXPECT_FALSE(answers.back().ok());
    EXPECT_EQ(failures.size(), 1U);
    EXPECT_FALSE(logs[0]->truncate_to(Offset(0), clock.wall()).ok());
    EXPECT_FALSE(stop_cleanly().ok());
    EXPECT_EQ(writes, 1U);
    disk.set_hook(nullptr);
    crash(CrashStyle::DropUnsynced);
    restart();
    EXPECT_EQ(logs[0]->log_end_offset(), Offset(3));
}

TEST_F(Journal, AFailedCheckpointKeepsTheEntries) {
    begin(1);
    commit(0);
    disk.set_hook([](DiskOp op, const std::string&) {
        return op == DiskOp::SyncAsync ? std::optional(Status(Errc::IoError, "broken"))
                                       : std::nullopt;
    });
    clock.advance(checkpoint_interval);
    settle();
    EXPECT_EQ(failures.size(), 1U);
    disk.set_hook(nullptr);
    crash(CrashStyle::DropUnsynced);
    restart();
    EXPECT_EQ(logs[0]->log_end_offset(), Offset(3));
}

TEST_F(Journal, AReplayOnAFullDiskRemovesDeletedLogsOrNamesTheBytes) {
    begin(2);
    commit(1, 50'000);
    for (int i = 0; i < 8; ++i)
        commit(0, 3000);
    crash(CrashStyle::DropUnsynced);
    disk.set_capacity_bytes(disk.used_bytes());
    const Status full = replay().status();
    EXPECT_EQ(full.errc(), Errc::NoSpace);
    EXPECT_NE(full.message().find("needs at least 24576 more free bytes"), std::string::npos)
        << full.message();
    EXPECT_EQ(journals().journals.size(), 1U);
    ASSERT_TRUE(disk.rename("/data/t-1", "/data/t-1." + std::string(32, 'a') + "-delete").ok());
    logs.pop_back();
    ASSERT_TRUE(replay().ok());
    restart();
    EXPECT_EQ(logs[0]->log_end_offset(), Offset(10));
}

TEST_F(Journal, ASegmentWhoseEntriesAreSkippedDoesNotReturn) {
    begin(1);
    commit(0);
    logs[0]->set_high_watermark(Offset(3));
    ASSERT_TRUE(logs[0]->advance_start(Offset(3)).ok());
    ASSERT_EQ(logs[0]->delete_old_segments(clock.wall()).value(), 1U);
    crash(std::nullopt);
    ASSERT_TRUE(replay().ok());
    crash(CrashStyle::DropUnsynced);
    restart();
    EXPECT_EQ(logs[0]->log_end_offset(), Offset(3));
}

TEST_F(Journal, OneLostGroupCostsOnlyItsOwnRecords) {
    begin(2);
    for (const size_t index : {0U, 0U, 1U, 0U, 1U})
        commit(index);
    crash(CrashStyle::DropUnsynced);
    destroy(live_groups(kFirstJournal)[1]);
    EXPECT_EQ(restart().damage.size(), 1U);
    EXPECT_EQ(logs[0]->log_end_offset(), Offset(5));
    EXPECT_EQ(damage_of(*logs[0]).missing.to_string(), "3-3");
    EXPECT_EQ(logs[1]->log_end_offset(), Offset(3));
    EXPECT_TRUE(damage_of(*logs[1]).lost_end);
    EXPECT_FALSE(disk.contents("/data/journal-0.wal.damaged").empty());
}

TEST_F(Journal, EntriesWhoseReleaseMayBeLostOverwriteNothing) {
    begin(3);
    commit(0);
    commit(1);
    ASSERT_TRUE(logs[0]->truncate_to(Offset(2), clock.wall()).ok());
    commit(0, 200);
    commit(2);
    const auto expected = segments_in("/data/t-0");
    crash(CrashStyle::DropUnsynced);
    const std::vector<StoredGroup> groups = live_groups(kFirstJournal);
    ASSERT_EQ(groups.size(), 5U);
    destroy(groups[2]);
    destroy(groups[3]);
    restart();
    EXPECT_EQ(segments_in("/data/t-0"), expected);
    EXPECT_EQ(logs[1]->log_end_offset(), Offset(2)) << "what only fills a gap is still replayed";
}

TEST_F(Journal, OneHeadIsEnough) {
    begin(1);
    for (int i = 0; i < 3; ++i)
        commit(0);
    crash(CrashStyle::DropUnsynced);
    const std::string whole = disk.contents(kFirstJournal);
    const std::string zeros(kJournalBlockBytes, '\0');
    const auto replay_of = [&](const std::string& bytes) {
        EXPECT_TRUE(disk.make_directories(kGuardPath).ok());
        disk.put(kFirstJournal, bytes);
        const JournalReplay replayed = replay().value();
        return std::pair(replayed.bytes / make_batch({.value_bytes = 100}).size(),
                         replayed.damage.size());
    };
    EXPECT_EQ(replay_of(zeros + zeros + whole.substr(8192)), std::pair(2UL, 1UL));
    EXPECT_EQ(replay_of(zeros + whole.substr(4096)), std::pair(3UL, 0UL));
    EXPECT_EQ(replay_of(whole.substr(0, 20'000)), std::pair(3UL, 1UL));
    EXPECT_EQ(replay_of(zeros + whole.substr(4096, whole.size() - 8192) + zeros),
              std::pair(0UL, 1UL));
}

TEST_F(Journal, AnUnreadableBlockCostsNoOtherGroup) {
    begin(1);
    commit(0);
    crash(CrashStyle::DropUnsynced);
    int reads = 0;
    int64_t refused_from = 0;
    disk.set_hook([&](DiskOp op, const std::string& path) {
        // After the heads: the first chunk, and then its tenth block.
        reads += op == DiskOp::Read && path == kFirstJournal ? 1 : 0;
        const bool fails = op == DiskOp::Read && path == kFirstJournal &&
                           (reads >= refused_from || reads == 3 || reads == 13);
        return fails ? std::optional(Status(Errc::IoError, "bad sector")) : std::nullopt;
    });
    EXPECT_EQ(replay().status().errc(), Errc::IoError) << "a disk that reads nothing has failed";
    reads = 0;
    refused_from = INT64_MAX;
    EXPECT_NE(restart().damage.at(0).find("position 40960"), std::string::npos);
    EXPECT_EQ(logs[0]->log_end_offset(), Offset(3));
}

TEST_F(Journal, CommittedOffsetsOfALostGroupAreNotUsedAgain) {
    begin(2);
    for (const size_t index : {1U, 0U, 0U})
        commit(index);
    crash(CrashStyle::DropUnsynced);
    destroy(live_groups(kFirstJournal)[0]);
    checkpointed_watermark = Offset(2);
    restart();
    EXPECT_EQ(logs[1]->log_end_offset(), Offset(1));
    EXPECT_EQ(damage_of(*logs[1]).committed_end, Offset(2));
}

TEST_F(Journal, ADiscardSparesTheJournalsThatCanBeReplayed) {
    begin(1);
    commit(0);
    crash(CrashStyle::DropUnsynced);
    std::string foreign(kJournalBlockBytes, '\0');
    write_journal_head(reinterpret_cast<uint8_t*>(foreign.data()),
                       {Uuid{1, 2}, Uuid{5, 6}, foreign.size()});
    disk.put("/data/journal-7.wal", foreign);
    EXPECT_EQ(replay().status().errc(), Errc::InvalidInput);
    EXPECT_EQ(
        replay_journals(disk, "/data", kJournalDirectoryId, clock.wall(), ForeignJournal::Discard)
            .value()
            .discarded,
        1U);
    restart();
    EXPECT_EQ(logs[0]->log_end_offset(), Offset(3));
}

TEST_F(Journal, ALogThatEndsBelowItsEntriesIsDamaged) {
    begin(1);
    commit(0);
    crash(CrashStyle::DropUnsynced);
    disk.erase_folder("/data/t-0/00000000000000000000.log");
    restart();
    EXPECT_TRUE(damage_of(*logs[0]).lost_end);
}

TEST_F(Journal, ForeignJournalsStopTheStartAndChangeNothing) {
    begin(1);
    commit(0);
    crash(CrashStyle::DropUnsynced);
    const auto before = segments_in("/data/t-0");
    EXPECT_EQ(replay_journals(disk, "/data", Uuid{5, 6}, clock.wall()).status().errc(),
              Errc::InvalidInput);
    disk.erase_folder(kGuardPath);
    EXPECT_NE(replay().status().message().find("another broker"), std::string::npos);
    ASSERT_TRUE(disk.make_directories(kGuardPath).ok());
    for (size_t head = 0; head < kJournalHeads; ++head)
        disk.flip_bit(kFirstJournal, journal_head_position(head, journal_bytes) + 5, 1);
    EXPECT_NE(replay().status().message().find("format version 3"), std::string::npos);
    EXPECT_EQ(
        replay_journals(disk, "/data", kJournalDirectoryId, clock.wall(), ForeignJournal::Discard)
            .value()
            .discarded,
        1U);
    EXPECT_EQ(segments_in("/data/t-0"), before);
    EXPECT_FALSE(journals().has_guard);
    restart();
    EXPECT_TRUE(damage_of(*logs[0]).lost_end);
}

TEST_F(Journal, AnOlderJournalChangesNoSegment) {
    begin(1);
    commit(0);
    commit(0);
    const std::string older = disk.contents(kFirstJournal);
    const std::string segment = disk.contents(kFirstSegment);
    const std::string entries = segment.substr(segment.size() / 2);
    ASSERT_TRUE(logs[0]->truncate_to(Offset(1), clock.wall()).ok());
    commit(0, 150);
    commit(0, 150);
    ASSERT_TRUE(stop_cleanly().ok());
    crash(std::nullopt);
    // Other records in their place, and the same records after a compaction.
    for (const std::string& later :
         {disk.contents(kFirstSegment), segment.substr(segment.size() / 4),
          segment.substr(segment.size() / 4 * 3)}) {
        disk.put(kFirstSegment, later);
        disk.put(kFirstJournal, older);
        disk.put_folder(kGuardPath);
        disk.put("/data/.kafka_cleanshutdown", "");
        EXPECT_EQ(replay().value().bytes, 0U);
        EXPECT_EQ(disk.contents(kFirstSegment), later);
        EXPECT_EQ(take_set_aside(), entries);
        EXPECT_FALSE(disk.stat("/data/.kafka_cleanshutdown").value());
    }
}

TEST_F(Journal, AReplayStillRestoresAnyFlippedBitOfItsEntries) {
    begin(1);
    commit(0);
    commit(0);
    crash(std::nullopt);
    const std::string journal = disk.contents(kFirstJournal);
    const std::string segment = disk.contents(kFirstSegment);
    for (size_t byte = segment.size() / 2; byte < segment.size(); ++byte) {
        disk.put(kFirstJournal, journal);
        disk.put_folder(kGuardPath);
        disk.flip_bit(kFirstSegment, byte, static_cast<int>(rng.below(8)));
        ASSERT_TRUE(replay().ok());
        ASSERT_EQ(disk.contents(kFirstSegment), segment) << byte;
    }
    EXPECT_EQ(take_set_aside(), "");
}

TEST_F(Journal, EntriesAreSetAsideUnlessTheirLogWasDeleted) {
    begin(3);
    commit(1);
    commit(2);
    const std::string segment = disk.contents("/data/t-1/00000000000000000000.log");
    crash(CrashStyle::DropUnsynced);
    disk.erase_folder("/data/t-1");
    ASSERT_TRUE(disk.rename("/data/t-2", "/data/t-2." + std::string(32, 'a') + "-delete").ok());
    ASSERT_TRUE(replay().ok());
    crash(CrashStyle::DropUnsynced);
    EXPECT_EQ(take_set_aside(), segment.substr(segment.size() / 2));
}

TEST_F(Journal, AMissingJournalIsDamage) {
    begin(1);
    commit(0);
    crash(CrashStyle::DropUnsynced);
    ASSERT_TRUE(disk.remove(kFirstJournal).ok());
    checkpointed_watermark = Offset(3);
    EXPECT_EQ(restart().damage.size(), 1U);
    EXPECT_EQ(damage_of(*logs[0]).committed_end, Offset(3));
    EXPECT_TRUE(journals().marks.empty());
}

TEST_F(Journal, AMarkThatAnEarlierReleaseHasLeftIsNoDamage) {
    disk.put("/data/journal-0.wal.in-use-v1", "");
    EXPECT_TRUE(replay().value().damage.empty());
    EXPECT_TRUE(journals().marks.empty());
}

TEST(JournalLoss, TheOnlyReplicaReportsAnEndBelowItsHighWatermark) {
    for (const int64_t high_watermark : {1, 5}) {
        LogWorld w;
        w.config->flush_messages = 1;
        w.is_only_replica = true;
        ASSERT_TRUE(w.create().ok() && w.append({}).ok());
        ASSERT_TRUE(w.load({false, 1, 0, high_watermark, true}).ok());
        EXPECT_EQ(unconfirmed_of(*w.log).is_reported(), high_watermark == 5);
    }
}

TEST(JournalLoss, ARecoveryWritesAgainWhatAFailedSyncMayHaveLeftInTheCache) {
    LogWorld w;
    w.config->flush_messages = 1;
    ASSERT_TRUE(w.create().ok() && w.append({}).ok() && w.append({}).ok());
    int writes = 0;
    w.world.disk.set_hook([&](DiskOp op, const std::string& path) {
        writes += op == DiskOp::Write && path == kFirstSegment ? 1 : 0;
        return std::optional<Status>();
    });
    ASSERT_TRUE(w.load({false, 0, 0, 2, true}).ok());
    EXPECT_EQ(writes, 0) << "acknowledged records were synced";
    ASSERT_TRUE(w.load({false, 0, 0, 1, true}).ok());
    EXPECT_EQ(writes, 1);
    w.world.disk.set_hook(nullptr);
}

TEST_F(Journal, AFileThatNfsHoldsOpenTakesNoDirectoryOffline) {
    begin(1);
    disk.put("/data/t-0/.nfs0001", "open");
    disk.set_hook([](DiskOp op, const std::string& path) {
        return op == DiskOp::Remove && path.ends_with(".nfs0001")
                   ? std::optional(Status(Errc::IoError, "busy"))
                   : std::nullopt;
    });
    const std::string deleted = "t-0." + std::string(32, 'a') + "-delete";
    ASSERT_TRUE(disk.rename("/data/t-0", "/data/" + deleted).ok());
    stores[0]->remove_leftover(deleted);
    settle();
    EXPECT_TRUE(failures.empty());
    EXPECT_EQ(disk.list("/data/" + deleted)->size(), 1U);
}

TEST(JournalFormat, Version1HasTheseBytes) {
    std::vector<uint8_t> block(kJournalBlockBytes);
    const auto hex = [&](size_t size) { return hex_text(ByteView(block.data(), size)); };
    write_journal_head(block.data(), {Uuid{1, 2}, Uuid{3, 4}, 65536, 5});
    EXPECT_EQ(hex(58),
              "4d524a4800010000000000000001000000000000000200000000000000030000000000000004"
              "00000000000100000000000000000005d1d5878e");
    uint8_t* const entry = block.data() + kGroupHeaderBytes;
    write_append_header(
        entry, {6, Uuid{7, 8}, PartitionIndex(9), "t", Offset(10), 11, Offset(12), ByteView("b")});
    entry[append_header_bytes("t")] = 'b';
    write_release(entry + append_header_bytes("t") + 1, 13);
    EXPECT_EQ(seal_group(block.data(), Uuid{1, 2}, 5, 70), kJournalBlockBytes);
    EXPECT_EQ(hex(110),
              "4d524a470000000000000001000000000000000200000000000000050000004685e7c132352f"
              "87a2010000000000000006000000000000000700000000000000080000000900017400000000"
              "0000000a000000000000000b000000000000000c000000016202000000000000000d");
}

TEST(JournalFormat, ShardsDivideTheBytesOfADirectory) {
    EXPECT_EQ(journal_file_bytes(256 << 20, 2), 128U << 20);
    EXPECT_EQ(journal_file_bytes(256 << 20, 64), 8U << 20);
    EXPECT_EQ(journal_file_bytes(70'000, 4), 69'632U);
}

}  // namespace
}  // namespace millrace::storage
