// tests/unit/raft/silence_test.cc: quorums in which a node is paused and keeps its connections.
#include <gtest/gtest.h>

#include <deque>
#include <map>
#include <set>
#include <string>
#include <utility>

#include "unit/raft/quorum_world.h"

namespace millrace::raft {
namespace {

/// A quorum with a leader and two observers. Requests never time out.
class PausableQuorum {
  public:
    PausableQuorum(int voters, uint64_t seed, Duration silence) : world(voters, true, seed, 2) {
        world.silence_timeout = silence;
        world.auto_sync = true;
        for (auto& [id, node] : world.nodes())
            world.start(id);
        run(seconds(8) + milliseconds(static_cast<int64_t>(seed * 37 % 500)));
    }

    /// The running leader of the highest epoch; 0 if there is none.
    int leader() {
        int found = 0;
        for (auto& [id, node] : world.nodes()) {
            if (paused_.contains(id) || node.quorum->role() != QuorumRole::Leader) continue;
            if (found == 0 || node.quorum->epoch() > epoch(found)) found = id;
        }
        return found;
    }
    LeaderEpoch epoch(int id) { return world.node(id).quorum->epoch(); }
    /// Whether all running nodes know a commit of the running leader's epoch.
    bool is_settled() {
        const int id = leader();
        if (id == 0 || !world.node(id).quorum->high_watermark().has_value()) return false;
        for (auto& [other, node] : world.nodes()) {
            if (!paused_.contains(other) && node.committed < world.node(id).committed) return false;
        }
        return true;
    }

    void pause(int id) { paused_[id] = std::exchange(world.node(id).wake_at, Instant::never()); }
    /// Expired timers fire before the messages that arrived meanwhile are read.
    void resume() {
        for (const auto& [id, wake_at] : std::exchange(paused_, {})) {
            world.node(id).wake_at = wake_at;
        }
        world.advance(Duration{});
        for (auto& message : std::exchange(held_, {}))
            world.messages.push_back(std::move(message));
    }
    void run(Duration duration) {
        const Instant end = world.now() + duration;
        world.trace.clear();
        while (world.now() < end) {
            world.advance(latency);
            for (size_t count = world.messages.size(); count > 0; --count)
                deliver_first();
        }
        EXPECT_EQ(world.trace.find("FATAL"), std::string::npos);
    }
    void run_until_elected() {
        const Instant end = world.now() + seconds(10);
        while (leader() == 0 && world.now() < end)
            run(latency);
    }

    QuorumWorld world;
    Duration latency = milliseconds(1);
    std::set<std::pair<int, int>> cut;  // from, to

  private:
    void deliver_first() {
        QuorumWorld::Message& first = world.messages.front();
        if (!paused_.contains(first.to) && !cut.contains({first.from, first.to})) {
            return world.deliver_one(0);
        }
        held_.push_back(std::move(first));
        world.messages.pop_front();
    }

    std::map<int, Instant> paused_;
    std::deque<QuorumWorld::Message> held_;
};

TEST(SilentQuorumLeader, IsReplacedInOneElectionBeforeTheFetchTimeout) {
    for (uint64_t seed = 1; seed <= 40; ++seed) {
        SCOPED_TRACE(seed);
        PausableQuorum quorum(seed % 4 == 0 ? 5 : 3, seed, seconds(1));
        const int former = quorum.leader();
        ASSERT_NE(former, 0);
        // As the controller's no-op records do, this makes all followers fetch at the same time.
        quorum.world.propose(former, 1);
        quorum.run(milliseconds(static_cast<int64_t>(seed * seed % 490)));
        quorum.pause(former);
        quorum.run(milliseconds(1800));
        ASSERT_TRUE(quorum.is_settled()) << quorum.world.trace;
        const int successor = quorum.leader();
        EXPECT_EQ(quorum.epoch(successor).value, quorum.epoch(former).value + 1);

        quorum.resume();
        quorum.run(seconds(3));
        EXPECT_EQ(quorum.leader(), successor);
        EXPECT_TRUE(quorum.is_settled());
    }
}

// With this latency observers often ask while the election runs, and learn an epoch without a
// leader.
TEST(SilentQuorumLeader, HoldsUpNoNodeAfterASlowElection) {
    for (uint64_t seed = 1; seed <= 30; ++seed) {
        SCOPED_TRACE(seed);
        PausableQuorum quorum(3, seed, seconds(1));
        quorum.latency = milliseconds(25);
        quorum.pause(quorum.leader());
        quorum.run_until_elected();
        quorum.run(milliseconds(600));
        ASSERT_TRUE(quorum.is_settled()) << quorum.world.trace;
    }
}

TEST(DeadQuorumLeader, ReturnsWithoutItsQuorumStateAfterItsElectionTimeout) {
    for (uint64_t seed = 1; seed <= 20; ++seed) {
        QuorumWorld world{3, true, seed};
        world.auto_sync = true;
        for (int id = 1; id <= 3; ++id)
            world.start(id);
        world.run(seconds(6));
        const int leader = world.node(1).quorum->leader_id().value;
        const LeaderEpoch led = world.node(leader).quorum->epoch();
        world.crash(leader);
        world.node(leader).file.reset();
        world.cut_off = {1, 2, 3};
        world.start(leader);
        const Quorum& returned = *world.node(leader).quorum;
        for (int step = 0; step < 5000 && returned.role() != QuorumRole::Prospective; ++step)
            world.run(milliseconds(1));
        ASSERT_EQ(returned.role(), QuorumRole::Prospective);
        world.cut_off.clear();
        world.run(seconds(10));
        EXPECT_EQ(world.trace.find("FATAL"), std::string::npos) << seed;
        EXPECT_GT(returned.epoch(), led) << seed;
        EXPECT_NE(returned.leader_id(), kNoNode) << seed;
    }
}

// After a few refusals the network layer delays each further request to a dead node.
TEST(DeadQuorumLeader, HoldsUpNoObserver) {
    for (uint64_t seed = 1; seed <= 30; ++seed) {
        SCOPED_TRACE(seed);
        PausableQuorum quorum(3, seed, seconds(1));
        const int former = quorum.leader();
        quorum.world.crash(former);
        quorum.run(milliseconds(60));
        quorum.pause(former);
        quorum.run_until_elected();
        quorum.run(milliseconds(200));
        ASSERT_TRUE(quorum.is_settled()) << quorum.world.trace;
    }
}

TEST(SilentQuorumLeader, StaysUntilTheFetchTimeoutWhenTheSettingIsOff) {
    PausableQuorum quorum(3, 1, milliseconds(-1));
    const int former = quorum.leader();
    quorum.world.propose(former, 1);
    quorum.run(milliseconds(20));
    quorum.pause(former);
    quorum.run(milliseconds(1900));
    EXPECT_EQ(quorum.leader(), 0);
}

TEST(SilentQuorumLeader, IsNotReplacedAfterAStallOfAllNodes) {
    for (uint64_t seed = 1; seed <= 10; ++seed) {
        PausableQuorum quorum(3, seed, milliseconds(200));
        const int leader = quorum.leader();
        const LeaderEpoch epoch = quorum.epoch(leader);
        for (auto& [id, node] : quorum.world.nodes())
            quorum.pause(id);
        quorum.run(milliseconds(1400));
        quorum.resume();
        quorum.run(seconds(3));
        EXPECT_EQ(quorum.epoch(leader), epoch) << "seed " << seed;
    }
}

TEST(SilentQuorumLeader, IsNotReplacedByTheOneVoterThatCannotHearIt) {
    for (uint64_t seed = 1; seed <= 10; ++seed) {
        PausableQuorum quorum(3, seed, seconds(1));
        const int leader = quorum.leader();
        const LeaderEpoch epoch = quorum.epoch(leader);
        quorum.cut.insert({leader, leader % 3 + 1});
        quorum.run(seconds(10));
        EXPECT_EQ(quorum.leader(), leader) << "seed " << seed;
        EXPECT_EQ(quorum.epoch(leader), epoch) << "seed " << seed;
    }
}

}  // namespace
}  // namespace millrace::raft
