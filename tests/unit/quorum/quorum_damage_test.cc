// tests/unit/quorum/quorum_damage_test.cc: damage that appears while a node runs.
#include "millrace/quorum/quorum_records.h"
#include "millrace/storage/metadata_snapshot.h"
#include "quorum/mend_plan.h"
#include "quorum/snapshot_verifier.h"
#include "unit/quorum/quorum_world.h"

namespace millrace::quorum {
namespace {

constexpr const char* kFirstSegment = "/data/__cluster_metadata-0/00000000000000000000.log";

/// The only voter, with three records in three batches.
struct ScrubbedVoter : QuorumDriverWorld {
    int snapshots = 0;

    explicit ScrubbedVoter(Duration interval = seconds(1)) {
        scrub_interval = interval;
        EXPECT_TRUE(format().ok());
        EXPECT_TRUE(open().ok());
        listener->when_due = [this] { write_snapshot(); };
        settle();
        for (const char* text : {"a", "b", "c"}) {
            propose({text});
            settle();
        }
    }
    void write_snapshot() {
        auto sink = driver->begin_snapshot(listener->next - 1);
        ASSERT_TRUE(sink.ok()) << sink.status().to_string();
        std::vector<Buffer> values;
        values.reserve(listener->records.size());
        for (const auto& [offset, text] : listener->records)
            values.push_back(Buffer::copy_of(text));
        ASSERT_TRUE((*sink)->append(std::move(values)).ok());
        ASSERT_TRUE((*sink)->finish().ok());
        ASSERT_TRUE((*sink)->announce().ok());
        ++snapshots;
    }
    std::string records_after_crash() {
        EXPECT_FALSE(listener->fatal);
        drop_process();
        Rng rng(1);
        disk.crash(support::CrashStyle::Random, rng);
        if (const Status status = open(); !status.ok()) return status.to_string();
        settle();
        std::string all;
        for (const auto& [offset, text] : listener->records)
            all += text;
        return all;
    }
};

TEST(QuorumDamage, TheOnlyVoterOutlivesAFlipInAnyByteOfItsLog) {
    const size_t size = ScrubbedVoter().disk.contents(kFirstSegment).size();
    for (size_t byte = 0; byte < size; ++byte) {
        ScrubbedVoter voter;
        voter.disk.flip_bit(kFirstSegment, byte, static_cast<int>(byte % 7));
        voter.run(seconds(3));
        ASSERT_EQ(voter.snapshots, 1) << byte;
        voter.propose({"d"});
        voter.settle();
        ASSERT_EQ(voter.records_after_crash(), "abcd") << byte;
    }
}

TEST(QuorumDamage, TheOnlyVoterOutlivesASegmentThatTheDeviceRefuses) {
    ScrubbedVoter voter;
    voter.disk.set_hook([](support::DiskOp op, const std::string& path) -> std::optional<Status> {
        if (op != support::DiskOp::Read || path != kFirstSegment) return std::nullopt;
        return Status(Errc::IoError, "Input/output error");
    });
    voter.run(seconds(3));
    EXPECT_EQ(voter.snapshots, 1);
    EXPECT_EQ(voter.records_after_crash(), "abc");
}

TEST(QuorumDamage, AnIdleVoterWritesItsDamagedSnapshotAgain) {
    ScrubbedVoter voter;
    voter.write_snapshot();
    const std::string path = "/data/__cluster_metadata-0/" +
                             storage::metadata_snapshot_file_name({Offset(6), LeaderEpoch(1)});
    for (const int snapshots : {2, 3}) {  // the second time, the log is empty
        voter.disk.flip_bit(path, voter.disk.contents(path).size() / 2, 0);
        voter.run(seconds(3));
        EXPECT_EQ(voter.snapshots, snapshots);
    }
    EXPECT_EQ(voter.records_after_crash(), "abc");
}

TEST(QuorumDamage, NothingIsWrittenWithoutDamageOrWithoutTheScrubber) {
    ScrubbedVoter intact;
    intact.run(seconds(5));
    EXPECT_EQ(intact.snapshots, 0);
    ScrubbedVoter off(Duration{});
    off.disk.flip_bit(kFirstSegment, 70, 0);
    off.run(seconds(5));
    EXPECT_EQ(off.snapshots, 0);
}

TEST(MendPlan, PeersPassTheDamageBeforeItsSegmentIsCommitted) {
    MendPlan plan;
    const Instant now{};
    plan.on_rolled(Offset(20));
    plan.on_damage(Offset(5));
    EXPECT_TRUE(plan.wants_snapshot(now, Offset(10)));
    plan.on_snapshot_begun(now);
    EXPECT_FALSE(plan.wants_snapshot(now, Offset(10)));
    EXPECT_TRUE(plan.wants_snapshot(now + kMendRetryPause, Offset(10)));
    EXPECT_FALSE(plan.on_snapshot_written(Offset(4)));
    EXPECT_TRUE(plan.on_snapshot_written(Offset(10)));
    EXPECT_FALSE(plan.wants_snapshot(now, Offset(19)));
    EXPECT_TRUE(plan.wants_snapshot(now, Offset(20)));
    EXPECT_TRUE(plan.on_snapshot_written(Offset(20)));
    EXPECT_FALSE(plan.is_active());
}

TEST(SnapshotVerifier, RefusesEveryCutAndEveryCheckedByte) {
    const LeaderEpoch epoch(1);
    const WallMs now{1};
    std::string good(encode_snapshot_header({}, epoch, now).text());
    const size_t second = good.size();
    good += encode_snapshot_records(Offset(1), epoch, {Buffer::copy_of("a")}, now).text();
    const size_t third = good.size();
    good += encode_snapshot_footer(Offset(2), epoch, now).text();
    const auto accepts = [](const std::string& bytes, size_t chunk) {
        SnapshotVerifier verifier;
        for (size_t at = 0; at < bytes.size(); at += chunk) {
            const std::string part = bytes.substr(at, chunk);
            if (!verifier.add(ByteView(part), at + chunk >= bytes.size()).ok()) return false;
        }
        return true;
    };
    EXPECT_FALSE(accepts(good.substr(second), 50));
    for (size_t at = 1; at < good.size(); ++at) {
        EXPECT_TRUE(accepts(good, at)) << at;
        EXPECT_FALSE(accepts(good.substr(0, at), 50)) << at;
        size_t in_batch = at;
        for (const size_t start : {second, third})
            in_batch = at >= start ? at - start : in_batch;
        if (in_batch < 8 || (in_batch >= 12 && in_batch < 16)) continue;  // unused offset and epoch
        std::string bad = good;
        bad[at] = static_cast<char>(bad[at] ^ 1);
        EXPECT_FALSE(accepts(bad, 50)) << at;
    }
}

}  // namespace
}  // namespace millrace::quorum
