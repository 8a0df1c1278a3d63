// tests/unit/metadata/reassignment_test.cc: transcripts of running moves: cancel, override, delete, failover.
#include <fmt/core.h>
#include <fmt/ranges.h>

#include "controller_fixture.h"
#include "metadata/wire_nodes.h"
#include "millrace/wire/expected_assignment.h"

namespace millrace::metadata {
namespace {

/// "4,2,1 isr 2,1 leader 1 +4 -1": one line for one partition.
std::string line(const PartitionImage& partition) {
    const auto list = [](const std::vector<NodeId>& nodes) {
        return fmt::format("{}", fmt::join(to_numbers(nodes), ","));
    };
    std::string text = fmt::format("{} isr {} leader {}", list(partition.replicas),
                                   list(partition.isr), partition.leader.value);
    if (!partition.adding.empty()) text += " +" + list(partition.adding);
    if (!partition.removing.empty()) text += " -" + list(partition.removing);
    return text;
}

class Reassignment : public ::testing::Test {
  protected:
    void SetUp() override {
        f.lead();
        f.brokers(6);
        f.create(f.assigned("t", {{1, 2, 3}, {2, 3, 1}}));
    }
    using Replicas = std::optional<std::vector<int32_t>>;

    /// What a client is told, then the partition: "NONE | 1,2,3 isr ..."
    std::string move(Replicas replicas, const std::string& topic = "t", int32_t index = 0) {
        wire::AlterPartitionReassignmentsRequest request;
        auto& asked = request.topics.emplace_back();
        asked.name = topic;
        auto& partition = asked.partitions.emplace_back();
        partition.partition_index = index;
        partition.replicas = std::move(replicas);
        asked.unknown_tags = std::exchange(topic_tags, {});
        partition.unknown_tags = std::exchange(partition_tags, {});
        const auto response = f.run<wire::AlterPartitionReassignmentsResponse>(request);
        const auto& answer = response.responses.at(0).partitions.at(0);
        return fmt::format("{} {} | {}",
                           error_code_name(static_cast<ErrorCode>(answer.error_code)),
                           answer.error_message.value_or("-"), line(f.partition("t")));
    }
    /// The leader's proposal.
    std::string in_sync(const std::vector<int32_t>& isr) {
        const PartitionImage& partition = f.partition("t");
        wire::AlterPartitionRequest request;
        request.broker_id = partition.leader.value;
        request.broker_epoch = f.controller.image().cluster.broker(partition.leader)->epoch.value;
        auto& topic = request.topics.emplace_back();
        topic.topic_id = f.controller.image().topics.find("t")->id;
        auto& data = topic.partitions.emplace_back();
        data.leader_epoch = partition.leader_epoch.value;
        data.partition_epoch = partition.partition_epoch;
        for (const int32_t id : isr) {
            auto& state = data.new_isr_with_epochs.emplace_back();
            state.broker_id = id;
            state.broker_epoch = -1;
        }
        const auto response = f.run<wire::AlterPartitionResponse>(request);
        const auto error =
            static_cast<ErrorCode>(response.topics.at(0).partitions.at(0).error_code);
        return fmt::format("{} | {}", error_code_name(error), line(f.partition("t")));
    }
    size_t listed() {
        const auto response = f.run<wire::ListPartitionReassignmentsResponse>(
            wire::ListPartitionReassignmentsRequest{});
        size_t count = 0;
        for (const auto& topic : response.topics) count += topic.partitions.size();
        return count;
    }

    ControllerFixture f;
    wire::UnknownTags topic_tags, partition_tags;  // of the next move()
};

TEST_F(Reassignment, ASecondTargetKeepsTheOnlyCopyOfAnOfflinePartition) {
    move({{4, 5}});
    in_sync({1, 4});
    for (const int32_t id : {1, 4}) f.run<wire::BrokerHeartbeatResponse>(f.heartbeat(id, true));
    move({{1, 6}});
    EXPECT_TRUE(f.partition("t").has_replica(NodeId(4)));
    move(std::nullopt);
    f.run<wire::BrokerHeartbeatResponse>(f.heartbeat(4));
    EXPECT_EQ(f.partition("t").leader, NodeId(4));
}

TEST_F(Reassignment, CompletesWhenWhatIsAddedIsInSync) {
    EXPECT_EQ(move({{4, 5, 3}}), "NONE - | 4,5,3,1,2 isr 1,2,3 leader 1 +4,5 -1,2");
    EXPECT_EQ(listed(), 1U);
    EXPECT_EQ(in_sync({1, 2, 3, 4}), "NONE | 4,5,3,1,2 isr 1,2,3,4 leader 1 +4,5 -1,2");
    // A lagging replica that merely stays (3) does not hold up a move (since 4.3).
    EXPECT_EQ(in_sync({1, 2, 4, 5}), "NEW_LEADER_ELECTED | 4,5,3 isr 4,5 leader 4");
    EXPECT_EQ(listed(), 0U);
}

TEST_F(Reassignment, ACordonedBrokerKeepsWhatItHasAndGetsNothing) {
    wire::BrokerHeartbeatRequest beat = f.heartbeat(3);
    beat.cordoned_log_dirs = f.controller.image().cluster.broker(NodeId(3))->directories;
    f.run<wire::BrokerHeartbeatResponse>(beat);
    EXPECT_EQ(move({{4, 3, 1}}), "NONE - | 4,3,1,2 isr 1,2,3 leader 1 +4 -2");
    f.create(f.assigned("u", {{1, 2, 4}}));
    EXPECT_TRUE(move({{1, 2, 3}}, "u").starts_with("INVALID_REPLICA_ASSIGNMENT"));
}

TEST_F(Reassignment, PartitionsAddedMeanwhileHaveTheFactorThatIsMeant) {
    move({{4, 5, 6}});
    wire::CreatePartitionsRequest request;
    auto& asked = request.topics.emplace_back();
    asked.name = "t";
    asked.count = 3;
    asked.assignments = std::nullopt;
    f.run<wire::CreatePartitionsResponse>(request);
    EXPECT_EQ(f.partition("t", 2).replicas.size(), 3U);
}

TEST_F(Reassignment, ShrinkingWaitsForThoseWhoStay) {
    EXPECT_EQ(in_sync({1, 2}), "NONE | 1,2,3 isr 1,2 leader 1");
    EXPECT_EQ(move({{3}}), "NONE - | 3,1,2 isr 1,2 leader 1 -1,2");
    EXPECT_EQ(in_sync({1, 2, 3}), "NEW_LEADER_ELECTED | 3 isr 3 leader 3");
}

TEST_F(Reassignment, ShrinkingByThoseInSyncIsDoneAtOnce) {
    EXPECT_EQ(move({{1, 2}}), "NONE - | 1,2 isr 1,2 leader 1");
    EXPECT_EQ(f.partition("t").leader_epoch, LeaderEpoch(1)) << "readers of the old set are fenced";
}

TEST_F(Reassignment, CancelGoesBack) {
    EXPECT_EQ(move(std::nullopt), "NO_REASSIGNMENT_IN_PROGRESS - | 1,2,3 isr 1,2,3 leader 1");
    EXPECT_EQ(move({{4, 2, 1}}), "NONE - | 4,2,1,3 isr 1,2,3 leader 1 +4 -3");
    EXPECT_EQ(move(std::nullopt), "NONE - | 2,1,3 isr 1,2,3 leader 1");
    EXPECT_EQ(listed(), 0U);
}

TEST_F(Reassignment, CancelThatWouldLoseRecordsIsRefused) {
    EXPECT_EQ(move({{4, 5}}), "NONE - | 4,5,1,2,3 isr 1,2,3 leader 1 +4,5 -1,2,3");
    EXPECT_EQ(in_sync({1, 4}), "NONE | 4,5,1,2,3 isr 1,4 leader 1 +4,5 -1,2,3");
    f.run<wire::BrokerHeartbeatResponse>(f.heartbeat(1, true));
    EXPECT_EQ(line(f.partition("t")), "4,5,1,2,3 isr 4 leader 4 +4,5 -1,2,3");
    EXPECT_EQ(move(std::nullopt),
              "INVALID_REPLICA_ASSIGNMENT Unable to revert partition assignment for t:0 because it "
              "would require an unclean leader election. | 4,5,1,2,3 isr 4 leader 4 +4,5 -1,2,3");
}

TEST_F(Reassignment, AnotherTargetOverridesTheRunningOne) {
    EXPECT_EQ(move({{4, 2, 3}}), "NONE - | 4,2,3,1 isr 1,2,3 leader 1 +4 -1");
    EXPECT_EQ(move({{5, 4, 3}}), "NONE - | 5,4,3,1,2 isr 1,2,3 leader 1 +4,5 -1,2");
    EXPECT_EQ(move({{5, 2, 3}}), "NONE - | 5,2,3,1 isr 1,2,3 leader 1 +5 -1");
    EXPECT_EQ(in_sync({1, 2, 3, 5}), "NEW_LEADER_ELECTED | 5,2,3 isr 2,3,5 leader 5");
    // Asking for what was there before ends the move.
    EXPECT_EQ(move({{6, 2, 3}}), "NONE - | 6,2,3,5 isr 2,3,5 leader 5 +6 -5");
    EXPECT_EQ(move({{5, 2, 3}}), "NONE - | 5,2,3 isr 2,3,5 leader 5");
    EXPECT_EQ(listed(), 0U);
}

TEST_F(Reassignment, CancelAfterAnOverrideKeepsTheReplicationFactor) {
    EXPECT_EQ(move({{4, 2, 3}}), "NONE - | 4,2,3,1 isr 1,2,3 leader 1 +4 -1");
    EXPECT_EQ(move({{4, 5, 3}}), "NONE - | 4,5,3,1,2 isr 1,2,3 leader 1 +4,5 -1,2");
    EXPECT_EQ(in_sync({1, 2, 3, 4}), "NONE | 4,5,3,1,2 isr 1,2,3,4 leader 1 +4,5 -1,2");
    EXPECT_EQ(move(std::nullopt), "NONE - | 3,1,2 isr 1,2,3 leader 1");
}

TEST_F(Reassignment, WhatAnOverrideGivesUpStaysWhileTheIsrNeedsIt) {
    EXPECT_EQ(move({{4, 5, 6}}), "NONE - | 4,5,6,1,2,3 isr 1,2,3 leader 1 +4,5,6 -1,2,3");
    f.run<wire::BrokerHeartbeatResponse>(f.heartbeat(2, true));
    f.run<wire::BrokerHeartbeatResponse>(f.heartbeat(3, true));
    EXPECT_EQ(in_sync({1, 4}), "NONE | 4,5,6,1,2,3 isr 1,4 leader 1 +4,5,6 -1,2,3");
    f.run<wire::BrokerHeartbeatResponse>(f.heartbeat(1, true));
    EXPECT_EQ(move({{5, 2, 3}}), "NONE - | 5,2,3,1,4,6 isr 4 leader 4 +5 -1,4,6");
    EXPECT_EQ(in_sync({4, 5}), "NONE | 5,2,3,1,4,6 isr 4,5 leader 4 +5 -1,4,6");
}

TEST_F(Reassignment, AppliesOnlyToTheExpectedTopicAndReplicas) {
    const Uuid id = f.controller.image().topics.find("t")->id;
    const auto move_if = [&](const Uuid& topic, const wire::ExpectedReplicas& expected, Replicas replicas) {
        topic_tags.add(wire::encode_expected_topic(topic));
        partition_tags.add(wire::encode_expected_replicas(expected));
        const std::string result = move(std::move(replicas));
        return result.substr(0, result.find(' ')) + result.substr(result.find(" |"));
    };
    EXPECT_EQ(move_if({7, 7}, {{1, 2, 3}}, {{4}}), "UNKNOWN_TOPIC_ID | 1,2,3 isr 1,2,3 leader 1");
    EXPECT_EQ(move_if(id, {{2, 1, 3}}, {{4}}), "INVALID_UPDATE_VERSION | 1,2,3 isr 1,2,3 leader 1");
    partition_tags.add({wire::kExpectedReplicasTag, Buffer::copy_of("\x02")});
    EXPECT_TRUE(move({{4}}).starts_with("INVALID_UPDATE_VERSION"));
    const std::string moving = " | 1,2,4,3 isr 1,2,3 leader 1 +4 -3";
    EXPECT_EQ(move_if(id, {{1, 2, 3}}, {{1, 2, 4}}), "NONE" + moving);
    EXPECT_EQ(move_if(id, {{1, 2, 4, 3}, {4}, {}}, std::nullopt), "INVALID_UPDATE_VERSION" + moving);
    EXPECT_EQ(move_if(id, {{1, 2, 4, 3}, {4}, {3}}, std::nullopt), "NONE | 1,2,3 isr 1,2,3 leader 1");

    wire::ElectLeadersRequest elect;
    auto& wanted = elect.topic_partitions->emplace_back();
    wanted.topic = "t";
    wanted.partitions = {0};
    wanted.unknown_tags.add(wire::encode_expected_topic({7, 7}));
    EXPECT_EQ(f.run<wire::ElectLeadersResponse>(elect).replica_election_results.at(0).partition_result.at(0).error_code,
              wire_error(ErrorCode::UnknownTopicId));
    for (const Uuid& expected : {Uuid{7, 7}, id}) {
        wire::IncrementalAlterConfigsRequest alter;
        auto& resource = alter.resources.emplace_back();
        resource.resource_type = static_cast<int8_t>(ConfigResource::Topic);
        resource.resource_name = "t";
        resource.configs.emplace_back().name = "leader.replication.throttled.replicas";
        resource.configs.back().value = "0:1";
        resource.unknown_tags.add(wire::encode_expected_topic(expected));
        f.run<wire::IncrementalAlterConfigsResponse>(alter);
        EXPECT_EQ(f.controller.image().configs.topic("t").count(resource.configs.back().name), expected == id);
    }
}

TEST_F(Reassignment, ReplacingOneReplicaCompletesWithAnyIsrAndNeverShrinksIt) {
    int32_t fresh = 4;
    for (const bool leaving_in_sync : {true, false}) {
        for (const bool staying_in_sync : {true, false}) {
            const std::vector<int32_t> from = to_numbers(f.partition("t").replicas);
            std::vector<int32_t> isr{1};
            if (staying_in_sync) isr.push_back(from[1]);
            if (leaving_in_sync) isr.push_back(from[2]);
            in_sync(isr);
            if (!leaving_in_sync) f.run<wire::BrokerHeartbeatResponse>(f.heartbeat(from[2], true));
            const std::vector<int32_t> to{1, from[1], fresh};
            move(to);
            EXPECT_EQ(to_numbers(f.partition("t").isr), isr);
            isr.push_back(fresh);
            in_sync(isr);
            EXPECT_EQ(to_numbers(f.partition("t").replicas), to);
            EXPECT_EQ(f.partition("t").isr.size(), staying_in_sync ? 3U : 2U);
            f.run<wire::BrokerHeartbeatResponse>(f.heartbeat(from[2]));
            fresh = from[2];
        }
    }
}

TEST_F(Reassignment, ATopicDeletedInMidMoveIsNotListed) {
    EXPECT_EQ(move({{4, 5, 6}}), "NONE - | 4,5,6,1,2,3 isr 1,2,3 leader 1 +4,5,6 -1,2,3");
    wire::DeleteTopicsRequest request;
    request.topics.emplace_back().name = "t";
    EXPECT_EQ(f.run<wire::DeleteTopicsResponse>(request).responses.at(0).error_code, 0);
    EXPECT_EQ(listed(), 0U);
    f.create(f.assigned("t", {{1, 2, 3}}));
    EXPECT_EQ(line(f.partition("t")), "1,2,3 isr 1,2,3 leader 1");
}

TEST_F(Reassignment, ADeadTargetHoldsTheMoveOpenAndBlocksNobody) {
    EXPECT_EQ(move({{1, 2, 4}}), "NONE - | 1,2,4,3 isr 1,2,3 leader 1 +4 -3");
    f.run<wire::BrokerHeartbeatResponse>(f.heartbeat(4, true));
    f.run<wire::BrokerHeartbeatResponse>(f.heartbeat(1, true));
    EXPECT_EQ(line(f.partition("t")), "1,2,4,3 isr 2,3 leader 2 +4 -3");
    EXPECT_EQ(in_sync({2, 3, 4}), "INELIGIBLE_REPLICA | 1,2,4,3 isr 2,3 leader 2 +4 -3");
    f.run<wire::BrokerHeartbeatResponse>(f.heartbeat(4));
    EXPECT_EQ(in_sync({2, 3, 4}), "NONE | 1,2,4 isr 2,4 leader 2");
}

TEST_F(Reassignment, TheNextControllerCompletesIt) {
    EXPECT_EQ(move({{4, 2, 3}}), "NONE - | 4,2,3,1 isr 1,2,3 leader 1 +4 -1");
    f.controller.on_resign(f.tick(), f.out);
    f.carry_out();
    f.lead(2);
    f.run<wire::BrokerHeartbeatResponse>(f.heartbeat(1));
    EXPECT_EQ(listed(), 1U);
    EXPECT_EQ(in_sync({1, 2, 3, 4}), "NEW_LEADER_ELECTED | 4,2,3 isr 2,3,4 leader 4");
}

/// Below metadata.version 17 no record names directories; the replicas change all the same.
TEST(ReassignmentOfOldReleases, KnowsNoDirectories) {
    ControllerOptions options = ControllerFixture::default_options();
    options.bootstrap = default_bootstrap_records(14);
    ControllerFixture f(std::move(options));
    f.lead();
    f.brokers(4);
    f.create(f.assigned("t", {{1, 2}}));
    for (const std::vector<int32_t>& replicas : {std::vector{3, 2, 4}, std::vector{1}}) {
        wire::AlterPartitionReassignmentsRequest request;
        auto& topic = request.topics.emplace_back();
        topic.name = "t";
        topic.partitions.emplace_back().replicas = replicas;
        const auto response = f.run<wire::AlterPartitionReassignmentsResponse>(request);
        EXPECT_EQ(response.responses.at(0).partitions.at(0).error_code, 0);
        EXPECT_EQ(f.batch_names(), "PARTITION_CHANGE_RECORD");
    }
    EXPECT_EQ(line(f.partition("t")), "1 isr 1 leader 1");
    EXPECT_EQ(f.partition("t").directories, std::vector{kDirectoryMigrating});
}

}  // namespace
}  // namespace millrace::metadata
