// tests/unit/raft/slow_disk_test.cc: elections on disks whose writes take as long as the timeouts.
#include <gtest/gtest.h>

#include "unit/raft/quorum_world.h"

namespace millrace::raft {
namespace {

/// Voters that start at once. As in the driver, a node does nothing else while it writes
/// quorum-state, and its log is synced in the background.
class SlowDisks {
  public:
    /// One sync takes the node's entry of `sync_times`, give or take a half.
    SlowDisks(std::vector<Duration> sync_times, uint64_t seed)
        : world_(static_cast<int>(sync_times.size()), true, seed), rng_(seed) {
        world_.silence_timeout = seconds(1);
        for (auto& [id, node] : world_.nodes()) {
            disks_[id].sync_time = sync_times[static_cast<size_t>(id - 1)];
            world_.start(id);
        }
        note_writes();
    }

    QuorumWorld& world() { return world_; }
    void speed_up() {
        for (auto& [id, disk] : disks_)
            disk.sync_time = Duration{};
    }

    /// False if no leader of a newer epoch than `after` has committed within `limit`.
    bool commits_within(Duration limit, LeaderEpoch after = LeaderEpoch(0)) {
        for (const Instant end = world_.now() + limit; world_.now() < end; step()) {
            for (auto& [id, node] : world_.nodes()) {
                const Quorum& quorum = *node.quorum;
                if (quorum.role() == QuorumRole::Leader && quorum.epoch() > after &&
                    quorum.high_watermark()) {
                    return true;
                }
            }
        }
        return false;
    }

    void step() {
        world_.advance(milliseconds(10));
        note_writes();
        for (size_t i = 0, left = world_.messages.size(); left > 0; --left) {
            const QuorumWorld::Message& message = world_.messages[i];
            if (is_blocked(message.from) || is_blocked(message.to)) {
                ++i;
                continue;
            }
            world_.deliver_one(i);
            note_writes();
        }
        for (auto& [id, disk] : disks_) {
            if (disk.log_synced_at > world_.now() || is_blocked(id)) continue;
            disk.log_synced_at = Instant::never();
            world_.sync(id);
            note_writes();
        }
        world_.trace.clear();
    }

    void hang(int id) { disks_[id].blocked_until = Instant::never(); }

  private:
    struct Disk {
        Duration sync_time;
        std::optional<ElectionState> written;
        Instant blocked_until;
        Instant log_synced_at = Instant::never();
    };

    bool is_blocked(int id) { return world_.now() < disks_[id].blocked_until; }
    Duration sync_of(const Disk& disk) {
        return Duration{(disk.sync_time.nanos / 2) + rng_.between(0, disk.sync_time.nanos)};
    }

    void note_writes() {
        for (auto& [id, node] : world_.nodes()) {
            Disk& disk = disks_[id];
            if (std::exchange(disk.written, node.file) != node.file) {
                const Duration of_file = sync_of(disk);
                disk.blocked_until =
                    world_.now() + of_file + sync_of(disk);  // and of its directory
            }
            node.wake_at = std::max(node.wake_at, disk.blocked_until);
            if (node.log.synced_end < node.log.log_end_offset() &&
                disk.log_synced_at == Instant::never())
                disk.log_synced_at = std::max(world_.now(), disk.blocked_until) + sync_of(disk);
        }
    }

    QuorumWorld world_;
    Rng rng_;
    std::map<int, Disk> disks_;
};

TEST(SlowDisks, ALeaderIsElectedAndCommits) {
    const Duration slow = milliseconds(700);
    const Duration fast = milliseconds(5);
    const std::vector<std::vector<Duration>> quorums = {
        {slow, slow, slow}, {fast, slow, slow}, {slow, slow, slow, slow, slow}};
    for (const auto& sync_times : quorums) {
        for (uint64_t seed = 1; seed <= 50; ++seed) {
            EXPECT_TRUE(SlowDisks(sync_times, seed).commits_within(seconds(45)))
                << sync_times.size() << " voters, seed " << seed;
        }
    }
}

TEST(SlowDisks, AfterACommitALeaderThatHangsIsReplacedAsSoonAsEver) {
    for (uint64_t seed = 1; seed <= 20; ++seed) {
        SlowDisks cluster(std::vector(3, milliseconds(700)), seed);
        ASSERT_TRUE(cluster.commits_within(seconds(45))) << seed;
        cluster.speed_up();
        for (int i = 0; i < 1000; ++i)
            cluster.step();
        const Quorum& any = *cluster.world().node(1).quorum;
        ASSERT_NE(any.leader_id(), kNoNode) << seed;
        const int leader = any.leader_id().value;
        const LeaderEpoch epoch = any.epoch();
        cluster.hang(leader);
        if (cluster.commits_within(seconds(2), epoch)) continue;
        for (auto& [id, node] : cluster.world().nodes()) {  // only a split vote takes longer
            EXPECT_EQ(node.quorum->role(),
                      id == leader ? QuorumRole::Leader : QuorumRole::Candidate)
                << seed;
        }
    }
}

}  // namespace
}  // namespace millrace::raft
