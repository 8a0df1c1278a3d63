// tests/unit/quorum/quorum_log_test.cc: what of the metadata log a start may cut, and what not.
#include "quorum/quorum_log.h"

#include <gtest/gtest.h>

#include "quorum/log_copies.h"
#include "support/stub_env.h"

namespace millrace::quorum {
namespace {

const std::string kLogFile = "/d/__cluster_metadata-0/00000000000000000000.log";
const std::string kMarkFile = "/d/__cluster_metadata-0/synced-below.deleted";

/// A metadata log on a disk that outlives it. Every batch has one record.
struct LogWorld {
    support::SimDisk disk;
    support::StubClock clock;
    support::StubBackground background;
    support::NoTimers timers;
    support::OneShard shards;
    support::NoPeers peers;
    env::Env env{clock, timers, disk, background, shards, peers, 7};
    QuorumDriverConfig config;
    std::unique_ptr<QuorumLog> log;

    LogWorld() {
        config.metadata_log_dir = "/d";
        disk.put("/d/meta.properties", "");  // formatted long ago
    }
    Status open() {
        disk.kill_process();
        background.drop_all();
        auto opened = QuorumLog::open(env, config, nullptr);
        if (!opened.ok()) return opened.status();
        log = *std::move(opened);
        return {};
    }
    void kill() {
        log.reset();
        disk.kill_process();
    }
    Status append(int32_t epoch) {
        raft::AppendBatch batch;
        batch.base_offset = log->log_end_offset();
        batch.epoch = LeaderEpoch(epoch);
        batch.records.push_back(Buffer::copy_of("record"));
        return log->append(batch, clock.wall());
    }
    Status sync() {
        Status outcome(Errc::Cancelled, "no answer");
        log->sync_async([&](Status status) { outcome = std::move(status); });
        while (disk.run_posted() + background.run_all() > 0) {}
        return outcome;
    }
    /// `count` batches, synced one by one at moments so far apart that each of them is marked.
    void fill(int count, int32_t epoch) {
        for (int i = 0; i < count; ++i) {
            clock.advance(seconds(2));
            ASSERT_TRUE(append(epoch).ok());
            ASSERT_TRUE(sync().ok());
        }
    }
    int64_t end() const { return log->log_end_offset().value; }
    Status snapshot(int64_t end) {
        MILLRACE_TRY_ASSIGN(const auto snapshot, log->new_snapshot({Offset(end), LeaderEpoch(1)}));
        const Buffer footer = encode_snapshot_footer(Offset(0), LeaderEpoch(1), clock.wall());
        MILLRACE_TRY(snapshot->append(footer.view()));
        return snapshot->finish();
    }
    uint64_t batch_bytes() { return disk.contents(kLogFile).size() / static_cast<uint64_t>(end()); }
};

TEST(QuorumLog, WhatWasSyncedIsNeverCut) {
    LogWorld w;
    ASSERT_TRUE(w.open().ok());
    w.fill(10, 1);
    const uint64_t at = 7 * w.batch_bytes();
    w.kill();
    w.disk.flip_bit(kLogFile, at + 70, 3);
    for (int start = 0; start < 2; ++start) {
        const Status refused = w.open();
        ASSERT_EQ(refused.errc(), Errc::Corrupt) << "a start that is refused changes nothing";
        const std::string& text = refused.message();
        EXPECT_NE(
            text.find(kLogFile + " at " + std::to_string(at) + ": the batch fails its checksum"),
            std::string::npos)
            << text;
        EXPECT_NE(text.find("from offset 7 were synced"), std::string::npos) << text;
        EXPECT_NE(text.find("remove " + kMarkFile), std::string::npos) << text;
    }
    // The way out that the message names.
    ASSERT_TRUE(w.disk.remove(kMarkFile).ok());
    ASSERT_TRUE(w.open().ok());
    EXPECT_EQ(w.end(), 7);
}

std::vector<std::string> folders_of(LogWorld& w) {
    std::vector<std::string> names;
    const auto entries = w.disk.list("/d/__cluster_metadata-0");
    for (const env::DirectoryEntry& entry : *entries) {
        if (entry.is_directory) names.push_back(entry.name);
    }
    std::ranges::sort(names);
    return names;
}

TEST(QuorumLog, ACopyIsWholeAfterACrashAtAnyStep) {
    bool is_done = false;
    for (uint64_t steps = 0; !is_done; ++steps) {
        LogWorld w;
        ASSERT_TRUE(w.open().ok());
        w.fill(10, 1);
        ASSERT_TRUE(w.snapshot(4).ok());
        ASSERT_TRUE(w.log->refresh_snapshots().ok());
        w.disk.halt_after(w.disk.steps() + steps);
        Result<LogCopy> copy = keep_log_copy(w.disk, *w.log);
        is_done = copy.ok();
        w.log.reset();
        Rng rng(steps);
        w.disk.crash(support::CrashStyle::DropUnsynced, rng);
        w.disk.clear_faults();
        ASSERT_TRUE(w.open().ok());
        if (!is_done) copy = keep_log_copy(w.disk, *w.log);
        ASSERT_TRUE(copy.ok());
        EXPECT_EQ(folders_of(w), std::vector<std::string>{"before-leader-1-epoch-1-offset-10"});
        const std::string snapshot = "/00000000000000000004-0000000001.checkpoint";
        EXPECT_EQ(w.disk.contents(copy->folder + snapshot),
                  w.disk.contents(w.log->directory() + snapshot));
        EXPECT_EQ(w.disk.contents(copy->folder + "/00000000000000000004.log"),
                  w.disk.contents(kLogFile).substr(4 * w.batch_bytes()));
    }
}

TEST(QuorumLog, OnlyTheLatestDifferentCopiesStay) {
    LogWorld w;
    ASSERT_TRUE(w.open().ok());
    for (int round = 0; round < 20; ++round) {
        if (round < 9) w.fill(1, 1);
        ASSERT_TRUE(keep_log_copy(w.disk, *w.log).ok());
    }
    ASSERT_EQ(folders_of(w).size(), kLogCopiesMax);
    EXPECT_EQ(folders_of(w).front(), "before-leader-2-epoch-1-offset-2");
}

TEST(QuorumLog, NoFailedOrIncompleteCopyRemovesAWholeOne) {
    LogWorld w;
    ASSERT_TRUE(w.open().ok());
    for (size_t round = 0; round < kLogCopiesMax; ++round) {
        w.fill(1, 1);
        ASSERT_TRUE(keep_log_copy(w.disk, *w.log).ok());
    }
    const std::vector<std::string> whole = folders_of(w);
    w.fill(1, 1);
    w.disk.set_capacity_bytes(w.disk.used_bytes());
    EXPECT_EQ(keep_log_copy(w.disk, *w.log).status().errc(), Errc::NoSpace);
    EXPECT_EQ(folders_of(w), whole);
    w.disk.set_capacity_bytes(20 * w.disk.used_bytes());
    for (const int cut : {8, 8, 8, 7, 7})
        ASSERT_TRUE(keep_log_copy(w.disk, *w.log, Offset(cut)).ok());
    EXPECT_EQ(folders_of(w).size(), kLogCopiesMax + 2);
    for (size_t round = 0; round < kLogCopiesMax; ++round) {
        w.fill(1, 1);
        ASSERT_TRUE(keep_log_copy(w.disk, *w.log, Offset(8)).ok());
    }
    std::vector<std::string> left = folders_of(w);
    EXPECT_EQ(
        std::erase_if(left, [](const std::string& name) { return name.ends_with("-incomplete"); }),
        kLogCopiesMax);
    EXPECT_EQ(left, whole);
}

TEST(QuorumLog, ACopyNeedsSpaceAndEndsBeforeDamage) {
    LogWorld w;
    ASSERT_TRUE(w.open().ok());
    w.fill(10, 1);
    w.disk.flip_bit(kLogFile, 7 * w.batch_bytes() + 70, 3);
    w.disk.set_capacity_bytes(w.disk.used_bytes());
    EXPECT_EQ(keep_log_copy(w.disk, *w.log).status().errc(), Errc::NoSpace);
    EXPECT_TRUE(folders_of(w).empty());
    w.disk.set_capacity_bytes(2 * w.disk.used_bytes());
    const Result<LogCopy> copy = keep_log_copy(w.disk, *w.log);
    ASSERT_TRUE(copy.ok());
    EXPECT_EQ(w.disk.contents(copy->folder + "/00000000000000000000.log").size(),
              7 * w.batch_bytes());
    EXPECT_FALSE(copy->is_whole);
}

TEST(QuorumLog, ACopySkipsADamagedSnapshotAndSparesAFullDisk) {
    LogWorld w;
    ASSERT_TRUE(w.open().ok());
    w.fill(10, 1);
    ASSERT_TRUE(w.snapshot(4).ok());
    ASSERT_TRUE(w.log->refresh_snapshots().ok());
    w.disk.flip_bit(w.log->snapshot_path({Offset(4), LeaderEpoch(1)}), 40, 3);
    w.disk.set_capacity_bytes(4 * w.disk.used_bytes());
    const Result<LogCopy> tail = keep_log_copy(w.disk, *w.log, Offset(8));
    ASSERT_TRUE(tail.ok() && !tail->is_whole);
    EXPECT_EQ(w.disk.contents(tail->folder + "/00000000000000000008.log").size(),
              2 * w.batch_bytes());
    const Result<LogCopy> copy = keep_log_copy(w.disk, *w.log);
    ASSERT_TRUE(copy.ok() && copy->is_whole);
    EXPECT_EQ(w.disk.contents(copy->folder + "/00000000000000000000.log"),
              w.disk.contents(kLogFile));
}

TEST(QuorumLog, AnEndThatIsGoneIsDamageToo) {
    LogWorld w;
    ASSERT_TRUE(w.open().ok());
    w.fill(5, 1);
    w.fill(5, 2);
    const std::string whole = w.disk.contents(kLogFile);
    w.kill();
    w.disk.put(kLogFile, whole.substr(0, whole.size() / 10 * 4));
    const Status refused = w.open();
    EXPECT_EQ(refused.errc(), Errc::Corrupt);
    EXPECT_NE(refused.message().find("ends at offset 4, but was synced up to offset 10"),
              std::string::npos)
        << refused.message();
}

TEST(QuorumLog, ATornTailBehindTheMarkIsCut) {
    LogWorld w;
    ASSERT_TRUE(w.open().ok());
    w.fill(4, 1);
    ASSERT_TRUE(w.append(1).ok());
    ASSERT_TRUE(w.append(1).ok());
    const uint64_t at = 4 * w.batch_bytes();
    w.kill();
    w.disk.flip_bit(kLogFile, at + 70, 3);
    ASSERT_TRUE(w.open().ok());
    EXPECT_EQ(w.end(), 4);
}

// Simulator, three nodes, seed 9000172: a follower's snapshot covers what the majority has synced.
TEST(QuorumLog, ASnapshotMayCoverWhatACrashTook) {
    LogWorld w;
    ASSERT_TRUE(w.open().ok());
    w.fill(4, 1);
    for (int i = 0; i < 3; ++i)
        ASSERT_TRUE(w.append(1).ok());
    ASSERT_TRUE(w.snapshot(6).ok());
    const uint64_t at = 5 * w.batch_bytes();
    w.kill();
    w.disk.flip_bit(kLogFile, at + 70, 3);
    ASSERT_TRUE(w.open().ok());
    EXPECT_EQ(w.end(), 6) << "goes on behind the snapshot";
}

// Simulator, three nodes, seed 60008935: cut off since the start, it knows of no commit.
TEST(QuorumLog, IsCleanedAlsoWhereNoLeaderWasHeard) {
    LogWorld w;
    w.config.retention_bytes_max = 0;
    ASSERT_TRUE(w.open().ok());
    w.fill(6, 1);
    for (const int64_t end : {3, 5})
        ASSERT_TRUE(w.snapshot(end).ok());
    w.kill();
    ASSERT_TRUE(w.open().ok());
    const Result<bool> cleaned = w.log->clean(w.clock.wall());
    ASSERT_TRUE(cleaned.ok()) << cleaned.status().to_string();
    EXPECT_TRUE(*cleaned);
    EXPECT_EQ(w.log->log_start_offset(), Offset(5));
}

TEST(QuorumLog, AMarkOfAnotherPastCountsForNothing) {
    LogWorld w;
    ASSERT_TRUE(w.open().ok());
    w.fill(3, 1);
    w.fill(5, 2);
    const std::string mark = w.disk.contents(kMarkFile);
    // Cut and written anew in a later epoch by somebody who knows nothing of marks.
    ASSERT_TRUE(w.log->truncate({Offset(3), std::nullopt}, w.clock.wall()).ok());
    w.fill(7, 3);
    const uint64_t at = 5 * w.batch_bytes();
    w.kill();
    w.disk.put(kMarkFile, mark);
    w.disk.flip_bit(kLogFile, at + 70, 3);
    ASSERT_TRUE(w.open().ok());
    EXPECT_EQ(w.end(), 5);
}

TEST(QuorumLog, ATruncationKeepsTheMarkOfWhatStays) {
    LogWorld w;
    ASSERT_TRUE(w.open().ok());
    w.fill(6, 1);
    ASSERT_TRUE(w.log->truncate({Offset(3), std::nullopt}, w.clock.wall()).ok());
    w.kill();
    w.disk.flip_bit(kLogFile, w.disk.contents(kLogFile).size() - 1, 0);
    EXPECT_EQ(w.open().errc(), Errc::Corrupt);
}

TEST(QuorumLog, AMarkThatCannotBeReadIsNoReasonToStop) {
    LogWorld w;
    ASSERT_TRUE(w.open().ok());
    w.fill(3, 1);
    const std::string mark = w.disk.contents(kMarkFile);
    w.kill();
    ASSERT_EQ(mark.size(), 66U);
    for (size_t i = 0; i <= mark.size(); ++i) {
        std::string bad = mark;
        if (i < mark.size()) bad[i] = static_cast<char>(bad[i] ^ 1);
        for (const std::string& text : {bad, mark.substr(0, i)}) {
            w.disk.put(kMarkFile, text);
            ASSERT_TRUE(w.open().ok()) << text;
            EXPECT_EQ(w.end(), 3);
            w.kill();
            EXPECT_EQ(w.disk.contents(kMarkFile), mark) << "mended";
        }
    }
}

TEST(QuorumLog, APowerFailureLeavesAVoterTheMarkOfAllThatItAcknowledged) {
    for (const bool is_killed_first : {false, true}) {
        LogWorld w;
        ASSERT_TRUE(w.open().ok());
        ASSERT_TRUE(w.append(1).ok());
        w.config.quorum.can_become_voter = !is_killed_first;  // leaves the mark in the page cache
        w.clock.advance(seconds(2));
        ASSERT_TRUE(w.sync().ok());
        if (is_killed_first) {
            ASSERT_TRUE(w.open().ok());
        }
        w.kill();
        Rng rng(1);
        w.disk.crash(support::CrashStyle::DropUnsynced, rng);
        w.disk.flip_bit(kLogFile, 70, 3);
        EXPECT_EQ(w.open().errc(), Errc::Corrupt) << is_killed_first;
    }
}

TEST(QuorumLog, ManyAppendsOfABrokerShareAMark) {
    LogWorld w;
    w.config.quorum.can_become_voter = false;
    ASSERT_TRUE(w.open().ok());
    int writes = 0;
    int syncs = 0;
    w.disk.set_hook([&](support::DiskOp op, const std::string& path) -> std::optional<Status> {
        if (path == kMarkFile) writes += op == support::DiskOp::Write ? 1 : 0;
        if (path == kMarkFile) syncs += op == support::DiskOp::Sync ? 1 : 0;
        return std::nullopt;
    });
    for (int i = 0; i < 300; ++i) {
        ASSERT_TRUE(w.append(1).ok());
        ASSERT_TRUE(w.sync().ok());
        w.clock.advance(milliseconds(10));
    }
    EXPECT_EQ(writes, 2) << "in three seconds, the first of which began with a mark";
    ASSERT_TRUE(w.log->close(w.clock.wall()).ok());
    EXPECT_EQ(writes, 3);
    EXPECT_EQ(syncs, 0);
    w.kill();
    w.disk.flip_bit(kLogFile, w.disk.contents(kLogFile).size() - 1, 0);
    EXPECT_EQ(w.open().errc(), Errc::Corrupt) << "after a clean stop all is marked";
}

TEST(QuorumLog, WhatAKilledProcessLeftIsSyncedByTheNextStart) {
    LogWorld w;
    ASSERT_TRUE(w.open().ok());
    ASSERT_TRUE(w.append(1).ok());
    w.kill();
    ASSERT_TRUE(w.open().ok());
    ASSERT_EQ(w.end(), 1) << "a follower would tell its leader so";
    w.log.reset();
    Rng rng(1);
    w.disk.crash(support::CrashStyle::DropUnsynced, rng);
    ASSERT_TRUE(w.open().ok());
    EXPECT_EQ(w.end(), 1);
}

/// Appends, a truncation by another leader, a snapshot's place, appends, a clean stop; the machine
/// crashes after every single disk step. What it finds is never more than a torn tail.
TEST(QuorumLog, ACrashAroundATruncationIsNoDamage) {
    bool finished = false;
    for (uint64_t step = 1; !finished; ++step) {
        for (uint64_t seed = 1; seed <= 5; ++seed) {
            LogWorld w;
            ASSERT_TRUE(w.open().ok());
            w.fill(6, 1);
            w.disk.halt_after(w.disk.steps() + step);
            const auto work = [&] {
                if (!w.log->truncate({Offset(3), std::nullopt}, w.clock.wall()).ok()) return false;
                for (int i = 0; i < 5; ++i) {
                    w.clock.advance(seconds(i % 2));
                    if (!w.append(2).ok() || !w.append(2).ok() || !w.sync().ok()) return false;
                }
                if (!w.log->truncate({Offset(9), std::nullopt}, w.clock.wall()).ok()) return false;
                if (!w.append(3).ok() || !w.sync().ok()) return false;
                return w.log->close(w.clock.wall()).ok();
            };
            finished = work();
            w.log.reset();
            Rng rng(step * 100 + seed);
            w.disk.crash(support::CrashStyle::Random, rng);
            w.disk.clear_faults();
            const Status opened = w.open();
            ASSERT_TRUE(opened.ok()) << "step " << step << ": " << opened.to_string();
            EXPECT_GE(w.end(), 3);
        }
    }
}

}  // namespace
}  // namespace millrace::quorum
