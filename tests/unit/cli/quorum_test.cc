// tests/unit/cli/quorum_test.cc: what the answers to DescribeQuorum say about the controllers.
#include <gtest/gtest.h>

#include "cli/cluster/quorum_state.h"

namespace millrace::cli {
namespace {

constexpr int64_t kNow = 1'700'000'000'000;
constexpr int64_t kSkew = 3'600'000;  // the leader's clock is an hour ahead

/// Led by voter 1; the others fetched so many milliseconds ago, never when it is negative.
wire::DescribeQuorumResponse led(const std::vector<int64_t>& fetched_ago) {
    wire::DescribeQuorumResponse answer;
    auto& partition = answer.topics.emplace_back().partitions.emplace_back();
    partition.leader_id = 1;
    partition.leader_epoch = 7;
    partition.high_watermark = 99;
    partition.current_voters.emplace_back().replica_id = 1;
    partition.current_voters.back().last_fetch_timestamp = kNow + kSkew;
    for (const int64_t ago : fetched_ago) {
        auto& voter = partition.current_voters.emplace_back();
        voter.replica_id = static_cast<int32_t>(partition.current_voters.size());
        if (ago >= 0) voter.last_fetch_timestamp = kNow + kSkew - ago;
    }
    for (auto& voter : partition.current_voters)
        voter.replica_directory_id.low = static_cast<uint64_t>(voter.replica_id);
    return answer;
}

wire::DescribeQuorumResponse refused(ErrorCode error, int voters) {
    wire::DescribeQuorumResponse answer;
    auto& partition = answer.topics.emplace_back().partitions.emplace_back();
    partition.error_code = static_cast<int16_t>(error);
    for (int id = 1; id <= voters; ++id) {
        auto& node = answer.nodes.emplace_back();
        node.node_id = id;
        auto& listener = node.listeners.emplace_back();
        listener.name = "CONTROLLER";
        listener.host = "c" + std::to_string(id);
        listener.port = 9093;
    }
    return answer;
}

TEST(CliQuorum, IsWellWhileAllVotersFetch) {
    const QuorumState quorum = quorum_state_of(led({400, 900}), 2, kNow);
    EXPECT_TRUE(quorum.well());
    EXPECT_EQ(quorum.leader, 1);
    EXPECT_EQ(quorum.headline(), "");
    EXPECT_FALSE(quorum.trouble().has_value());
}

TEST(CliQuorum, NamesTheVoterThatIsAway) {
    const QuorumState quorum = quorum_state_of(led({400, 12'000}), 2, kNow);
    EXPECT_FALSE(quorum.well());
    EXPECT_EQ(quorum.headline(), "controller 3 is unreachable");
    EXPECT_EQ(quorum.trouble()->exit_code, kUnhealthy);
    EXPECT_EQ(quorum.trouble()->error,
              "controller 3 has not fetched the metadata log for 12 s; if one more controller fails, the quorum loses "
              "its majority");
    EXPECT_EQ(quorum.trouble()->fix,
              "Start controller 3. If a controller is permanently lost, remove it: millrace quorum remove-voter 3");
    EXPECT_EQ(quorum_state_of(led({-1, 10, 10, -1}), 2, kNow).headline(),
              "controllers 2 and 5 are unreachable");
}

TEST(CliQuorum, NoVoterIsRemovedFromAStaticQuorum) {
    auto answer = led({400, 12'000});
    for (auto& voter : answer.topics[0].partitions[0].current_voters)
        voter.replica_directory_id = {};
    EXPECT_EQ(quorum_state_of(answer, 2, kNow).trouble()->fix,
              "Start controller 3. The quorum is static (controller.quorum.voters), so a replacement needs the same "
              "node.id and address.");
}

TEST(CliQuorum, AnOldServerTellsNoTimes) {
    EXPECT_TRUE(quorum_state_of(led({-1, -1}), 0, kNow).well());
}

TEST(CliQuorum, SaysThatNobodyLeads) {
    QuorumState quorum = quorum_state_of(refused(ErrorCode::NotLeaderOrFollower, 3), 2, kNow);
    EXPECT_TRUE(quorum.leaderless());
    EXPECT_EQ(quorum.headline(), "no active controller");
    EXPECT_EQ(quorum.voters[2].endpoints, "CONTROLLER://c3:9093");
    EXPECT_EQ(quorum.trouble()->error,
              "no active controller: 2 of 3 controllers must be running and able to reach each other");
    quorum.voters[0].away = true;
    EXPECT_EQ(quorum.trouble()->error,
              "no active controller: controller 1 does not respond; the others are electing a leader");
    quorum.voters[2].away = true;
    EXPECT_EQ(quorum.trouble()->error,
              "no active controller: controllers 1 and 3 do not respond, and 2 of 3 controllers must be running");
    EXPECT_EQ(quorum.trouble()->fix,
              "Start controllers 1 and 3. If most controllers have lost their disks, do not format them; "
              "see: millrace quorum recover --help");
}

TEST(CliQuorum, WhoMayNotAskKnowsNothing) {
    const QuorumState quorum =
        quorum_state_of(refused(ErrorCode::ClusterAuthorizationFailed, 0), 2, kNow);
    EXPECT_FALSE(quorum.known);
    EXPECT_TRUE(quorum.well());
}

}  // namespace
}  // namespace millrace::cli
