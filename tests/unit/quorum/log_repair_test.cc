// tests/unit/quorum/log_repair_test.cc: a start on a damaged metadata log.
#include "quorum/log_repair.h"

#include <fmt/core.h>
#include <gtest/gtest.h>

#include "quorum/quorum_state_file.h"
#include "support/stub_env.h"

namespace millrace::quorum {
namespace {

using raft::Participation;

/// Node 1 with three segments of three batches, all synced. Epochs 4 and 12 have one batch each.
struct DamagedLog {
    static constexpr int64_t kEnd = 9;
    const std::string folder = "/d/__cluster_metadata-0";
    support::SimDisk disk;
    support::StubClock clock;
    support::StubBackground background;
    support::NoTimers timers;
    support::OneShard shards;
    support::NoPeers peers;
    env::Env env{clock, timers, disk, background, shards, peers, 7};
    QuorumDriverConfig config;
    std::unique_ptr<QuorumLog> log;
    std::vector<std::string> batches;

    explicit DamagedLog(const std::vector<NodeId>& voters = {NodeId(1), NodeId(2), NodeId(3)}) {
        config.metadata_log_dir = "/d";
        config.quorum.local.id = NodeId(1);
        config.bootstrap_servers.resize(voters.size());
        int32_t previous = 0;
        for (const int32_t epoch : {1, 1, 1, 1, 4, 8, 8, 8, 12}) {
            raft::AppendBatch batch;
            batch.base_offset = Offset(std::ssize(batches));
            batch.epoch = LeaderEpoch(epoch);
            if (std::exchange(previous, epoch) == epoch) {
                batch.records.push_back(Buffer::copy_of("record"));
            } else {
                batch.control_records.emplace_back(raft::LeaderChange{NodeId(1), voters, voters});
            }
            batches.emplace_back(encode_quorum_batch(batch, WallMs{1}).text());
        }
        for (const size_t base : {0U, 3U, 6U}) {
            disk.put(segment(base), batches[base] + batches[base + 1] + batches[base + 2]);
        }
        disk.put(folder + "/leader-epoch-checkpoint", "0\n4\n1 0\n4 4\n8 5\n12 8\n");
        disk.put(folder + "/quorum-state",
                 print_quorum_state({NodeId(1), LeaderEpoch(12), {}}, 1, {}));
        mark(12, kEnd);
    }
    void mark(int32_t epoch, int64_t end) {
        EXPECT_TRUE(write_synced_mark(disk, folder, {LeaderEpoch(epoch), Offset(end)},
                                      MarkDurability::Synced)
                        .ok());
    }
    std::string segment(size_t base) const { return fmt::format("{}/{:020}.log", folder, base); }
    std::string snapshot_at_4(bool with_footer = true) {
        const LeaderEpoch epoch(1);
        std::string path = folder + "/" + storage::metadata_snapshot_file_name({Offset(4), epoch});
        std::string bytes(encode_snapshot_header({}, epoch, WallMs{1}).text());
        if (with_footer) bytes += encode_snapshot_footer(Offset(1), epoch, WallMs{1}).text();
        disk.put(path, bytes);
        return path;
    }
    void flip(size_t offset, size_t byte, int bit = 0) {
        for (size_t i = offset / 3 * 3; i < offset; ++i)
            byte += batches[i].size();
        disk.flip_bit(segment(offset / 3 * 3), byte, bit);
    }
    /// Until another file takes its name.
    void refuse_reads(const std::string& refused) {
        disk.set_hook(
            [refused, gone = false](support::DiskOp op,
                                    const std::string& path) mutable -> std::optional<Status> {
                using support::DiskOp;
                const bool replaces = op == DiskOp::Rename && path.starts_with(refused);
                gone = gone || replaces || (op == DiskOp::Remove && path == refused);
                if (gone || op != DiskOp::Read || path != refused) return std::nullopt;
                return Status(Errc::IoError, "Input/output error");
            });
    }
    Status open() {
        log.reset();
        background.drop_all();
        MILLRACE_TRY_ASSIGN(log, open_repaired_log(env, config, [](const Status&) {}));
        return {};
    }
    Participation participation() { return read_participation(disk, folder).value(); }
    int64_t damaged_files() {
        const auto entries = disk.list(folder).value();
        return std::ranges::count_if(
            entries, [](const auto& entry) { return entry.name.ends_with(".damaged"); });
    }
    void expect_start(size_t end, Participation expected = Participation::Abstains) {
        const Status status = open();
        ASSERT_TRUE(status.ok()) << status.to_string();
        ASSERT_EQ(log->log_end_offset().value, static_cast<int64_t>(end));
        EXPECT_EQ(participation(), expected);
        for (Offset at = log->log_start_offset(); at < log->log_end_offset(); at = at + 1) {
            EXPECT_EQ(log->read(at, at + 1, 1).value().front().bytes.text(),
                      batches[static_cast<size_t>(at.value)]);
        }
    }
};

TEST(LogRepair, FindsEveryFlippedBitOfAHeader) {
    DamagedLog().expect_start(DamagedLog::kEnd, Participation::Full);
    for (size_t offset = 0; offset < DamagedLog::kEnd; ++offset) {
        for (size_t bit = 0; bit < 8 * record::kBaseTimestampAt && !HasFailure(); ++bit) {
            SCOPED_TRACE(fmt::format("offset {} bit {}", offset, bit));
            DamagedLog w;
            w.flip(offset, bit / 8, static_cast<int>(bit % 8));
            const std::string path = w.segment(offset / 3 * 3);
            const std::string damaged = w.disk.contents(path);
            w.expect_start(offset);
            EXPECT_EQ(w.disk.contents(path + ".1.damaged"), damaged);
        }
    }
}

TEST(LogRepair, FindsASegmentThatIsEmptiedCutOrMissing) {
    for (const size_t base : {0U, 3U, 6U}) {
        DamagedLog emptied;
        emptied.disk.put(emptied.segment(base), "");
        emptied.expect_start(base);
        DamagedLog missing;
        ASSERT_TRUE(missing.disk.remove(missing.segment(base)).ok());
        missing.expect_start(base);
        for (const size_t rest : {0U, 30U}) {
            DamagedLog cut;
            cut.disk.put(cut.segment(base),
                         cut.batches[base] + cut.batches[base + 1].substr(0, rest));
            ASSERT_TRUE(cut.disk.remove(cut.folder + "/leader-epoch-checkpoint").ok());
            cut.expect_start(base + 1);
        }
    }
}

TEST(LogRepair, ASegmentThatTheDeviceRefusesIsFetchedAgain) {
    for (const size_t base : {0U, 3U, 6U}) {
        DamagedLog w;
        w.mark(1, 3);  // it is no torn tail above the mark either
        w.refuse_reads(w.segment(base));
        w.expect_start(base);
    }
}

TEST(LogRepair, TheOnlyVoterKeepsASegmentThatTheDeviceRefuses) {
    DamagedLog w({NodeId(1)});
    w.mark(1, 3);
    w.refuse_reads(w.segment(6));
    EXPECT_NE(w.open().message().find(w.segment(6)), std::string::npos);
    w.disk.set_hook(nullptr);
    w.expect_start(DamagedLog::kEnd, Participation::Full);
}

TEST(LogRepair, NoOtherFileThatTheDeviceRefusesIsALoss) {
    const auto closed_log = [](DamagedLog& w) {
        w.snapshot_at_4();
        w.expect_start(DamagedLog::kEnd, Participation::Full);
        EXPECT_TRUE(w.log->close(w.clock.wall()).ok());
        return w.disk.list(w.folder).value();
    };
    DamagedLog listed;
    for (const env::DirectoryEntry& entry : closed_log(listed)) {
        if (entry.name.ends_with(".log")) continue;
        SCOPED_TRACE(entry.name);
        DamagedLog w;
        closed_log(w);
        w.refuse_reads(w.folder + "/" + entry.name);
        w.expect_start(DamagedLog::kEnd, Participation::Full);
    }
}

TEST(LogRepair, ContinuesAfterAReadableSnapshot) {
    DamagedLog w;
    w.snapshot_at_4();
    w.flip(1, 70);
    w.expect_start(4);
}

TEST(LogRepair, AnUnreadableSnapshotIsALossOnlyIfTheLogLacksItsRecords) {
    DamagedLog whole;
    whole.snapshot_at_4(false);
    whole.expect_start(DamagedLog::kEnd, Participation::Full);
    for (const bool with_footer : {false, true}) {
        DamagedLog w;
        const std::string path = w.snapshot_at_4(with_footer);
        if (with_footer) w.disk.flip_bit(path, 70, 0);
        ASSERT_TRUE(w.disk.remove(w.segment(0)).ok());
        w.expect_start(0);
        EXPECT_EQ(w.damaged_files(), 3);
    }
}

TEST(LogRepair, AnUnreadableOlderSnapshotDoesNotStopCleaning) {
    DamagedLog w;
    w.snapshot_at_4();
    w.disk.put(w.folder + "/" + storage::metadata_snapshot_file_name({}), "");
    w.expect_start(DamagedLog::kEnd, Participation::Full);
    EXPECT_TRUE(w.log->clean(w.clock.wall()).ok());
}

/// Otherwise no voter could vote after a power failure of all.
TEST(LogRepair, ATornTailIsNoLoss) {
    DamagedLog w;
    w.mark(8, 7);
    w.flip(7, 70);
    w.expect_start(7, Participation::Full);
}

TEST(LogRepair, WithoutTheMarkNoDamageIsATornTail) {
    DamagedLog w;
    ASSERT_TRUE(w.disk.remove(synced_mark_path(w.folder)).ok());
    w.flip(1, 70);
    w.expect_start(1);
}

TEST(LogRepair, AWrongEpochAboveTheMarkIsNoTornTail) {
    DamagedLog w;
    w.mark(8, 7);
    w.flip(8, record::kLeaderEpochAt);
    w.expect_start(8);
}

TEST(LogRepair, TheOnlyVoterRefusesToStart) {
    for (const size_t byte : {record::kBaseOffsetAt + 6, record::kLeaderEpochAt, size_t{70}}) {
        DamagedLog w({NodeId(1)});
        w.config.bootstrap_servers.resize(3);  // two more are planned
        w.flip(7, byte);
        const Status refused = w.open();
        EXPECT_NE(refused.message().find("from offset 7 were synced"), std::string::npos)
            << refused.message();
        EXPECT_EQ(w.damaged_files(), 0);
        ASSERT_TRUE(w.disk.remove(synced_mark_path(w.folder)).ok());
        w.expect_start(7, Participation::Full);
    }
}

TEST(LogRepair, KeepsDamagedFilesUntilTheNodeHasCaughtUp) {
    DamagedLog w;
    const std::string first = w.disk.contents(w.segment(0));
    for (int copy = 0; copy <= kDamagedCopiesMax; ++copy) {
        w.log.reset();
        w.disk.put(w.segment(0), first);
        w.disk.put(w.folder + "/allow-vote", "");
        w.mark(1, 3);
        w.flip(2, 70);
        EXPECT_EQ(w.open().ok(), copy < kDamagedCopiesMax);
        EXPECT_EQ(w.participation(), Participation::Abstains) << "a permission is for one loss";
    }
    EXPECT_EQ(w.damaged_files(), 2 + kDamagedCopiesMax);
    ASSERT_TRUE(forget_loss(w.disk, w.folder).ok());
    w.expect_start(2);
    EXPECT_EQ(w.damaged_files(), 1);
}

TEST(LogRepair, NoCrashLetsTheNodeForgetTheLoss) {
    for (const bool in_snapshot : {false, true}) {
        bool finished = false;
        for (uint64_t seed = 0; !finished; ++seed) {
            DamagedLog w;
            if (in_snapshot) {
                w.snapshot_at_4(false);
                w.disk.put(w.segment(0), "");
            }
            w.flip(5, 70);
            const std::string damaged = w.disk.contents(w.segment(3));
            w.disk.put(w.segment(3), damaged);
            w.disk.halt_after(w.disk.steps() + seed / 5);
            finished = w.open().ok();
            w.log.reset();
            Rng rng(seed);
            w.disk.crash(support::CrashStyle::Random, rng);
            w.disk.clear_faults();
            const Status status = w.open();
            ASSERT_TRUE(status.ok()) << "seed " << seed << ": " << status.to_string();
            ASSERT_LE(w.log->log_end_offset().value, 5);
            ASSERT_EQ(w.participation(), Participation::Abstains) << "seed " << seed;
            ASSERT_EQ(w.disk.contents(w.segment(3) + ".1.damaged"), damaged) << "seed " << seed;
        }
    }
}

}  // namespace
}  // namespace millrace::quorum
