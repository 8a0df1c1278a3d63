// tests/unit/api/share_streams_test.cc: the steps and ACLs of share and streams groups on one node.
#include <gtest/gtest.h>

#include <string>

#include "millrace/wire/gen/create_acls_request.h"
#include "millrace/wire/gen/create_acls_response.h"
#include "millrace/wire/gen/find_coordinator_request.h"
#include "millrace/wire/gen/find_coordinator_response.h"
#include "unit/api/handler_world.h"
#include "unit/coordinator/group_machine.h"

namespace millrace::api {

namespace {

using security::Operation;
using security::ResourceType;

constexpr int16_t kTopicDenied = 29;
constexpr int16_t kGroupDenied = 30;

class ShareStreamsTest : public ::testing::Test {
  protected:
    ShareStreamsTest()
        : world(
              {{"authorizer.class.name", "org.apache.kafka.metadata.authorizer.StandardAuthorizer"},
               {"allow.everyone.if.no.acl.found", "true"},
               {"offsets.topic.num.partitions", "1"},
               {"offsets.topic.replication.factor", "1"},
               {"share.coordinator.state.topic.num.partitions", "1"},
               {"share.coordinator.state.topic.replication.factor", "1"},
               {"share.coordinator.state.topic.min.isr", "1"},
               {"group.streams.initial.rebalance.delay.ms", "0"}}) {
        world.node.create_topic("in", 2, {});
        wire::FindCoordinatorRequest find;
        find.coordinator_keys = {"g"};
        world.ask<wire::FindCoordinatorResponse>(find);
        world.node.run(seconds(1));
        share.group_id = streams.group_id = alter.group_id = unset.group_id = "g";
        share.member_id = streams.member_id = "m";
        share.subscribed_topic_names.emplace(1, "in");
        alter.topics.emplace_back().topic_name = unset.topics.emplace_back().topic_name = "in";
        alter.topics[0].partitions.emplace_back().start_offset = 7;
    }

    /// The first ACL on a resource takes all other operations away.
    void allow(ResourceType type, const char* name, Operation operation) {
        constexpr int8_t kLiteralPattern = 3;
        constexpr int8_t kAllowed = 3;
        wire::CreateAclsRequest request;
        auto& acl = request.creations.emplace_back();
        acl.resource_type = static_cast<int8_t>(type);
        acl.resource_name = name;
        acl.resource_pattern_type = kLiteralPattern;
        acl.principal = "User:*";
        acl.host = "*";
        acl.operation = static_cast<int8_t>(operation);
        acl.permission_type = kAllowed;
        EXPECT_EQ(world.ask<wire::CreateAclsResponse>(request).value().results.at(0).error_code, 0);
    }
    /// Version 0 has no lag, for which this node lacks a network.
    auto offsets(bool named) {
        wire::DescribeShareGroupOffsetsRequest request;
        auto& group = request.groups.emplace_back();
        group.group_id = "g";
        group.topics->emplace_back().topic_name = "in";
        group.topics->back().partitions = {0};
        if (!named) group.topics.reset();
        return world.ask<wire::DescribeShareGroupOffsetsResponse>(request, 0).value().groups.at(0);
    }
    int64_t start_offset() { return offsets(true).topics.at(0).partitions.at(0).start_offset; }
    auto join_share() { return world.ask<wire::ShareGroupHeartbeatResponse>(share).value(); }
    auto join_streams() { return world.ask<wire::StreamsGroupHeartbeatResponse>(streams).value(); }
    auto alter_offsets() { return world.ask<wire::AlterShareGroupOffsetsResponse>(alter).value(); }
    auto delete_offsets() {
        return world.ask<wire::DeleteShareGroupOffsetsResponse>(unset).value();
    }

    HandlerWorld world;
    wire::ShareGroupHeartbeatRequest share;
    wire::StreamsGroupHeartbeatRequest streams = coordinator::streams_join("p");
    wire::AlterShareGroupOffsetsRequest alter;
    wire::DeleteShareGroupOffsetsRequest unset;
};

TEST_F(ShareStreamsTest, PartitionsAreInitializedAfterTheClientHasGone) {
    world.send(share);
    world.connect(SecurityProtocol::Plaintext);
    world.node.run(seconds(3));
    EXPECT_EQ(offsets(false).topics.at(0).partitions.size(), 2U);
    EXPECT_EQ(join_share().assignment.value().topic_partitions.size(), 1U);

    allow(ResourceType::Topic, "in", Operation::Create);
    wire::ShareGroupDescribeRequest describe;
    describe.group_ids = {"g"};
    const auto hidden = world.ask<wire::ShareGroupDescribeResponse>(describe).value().groups.at(0);
    EXPECT_EQ(hidden.error_code, kTopicDenied);
    EXPECT_TRUE(hidden.members.empty());
}

TEST_F(ShareStreamsTest, ShareStateGoesWithTheOffsetsAndWithTheGroup) {
    alter_offsets();
    EXPECT_EQ(start_offset(), 7);
    EXPECT_EQ(delete_offsets().responses.at(0).error_code, 0);
    EXPECT_EQ(start_offset(), -1);
    alter_offsets();
    EXPECT_EQ(start_offset(), 7);
    wire::DeleteGroupsRequest remove;
    remove.groups_names = {"g"};
    EXPECT_EQ(world.ask<wire::DeleteGroupsResponse>(remove).value().results.at(0).error_code, 0);
    EXPECT_EQ(start_offset(), -1);
}

TEST_F(ShareStreamsTest, ANodeStopsInTheMiddleOfAStep) {
    world.send(alter);
    world.node.run(milliseconds(1));
    world.restart();
    world.node.run(seconds(1));
    EXPECT_EQ(alter_offsets().error_code, 0);
    EXPECT_EQ(start_offset(), 7);
}

TEST_F(ShareStreamsTest, RequestsNeedAclsOnTheTopicsAndTheGroup) {
    alter_offsets();
    allow(ResourceType::Topic, "in", Operation::Create);
    EXPECT_EQ(join_share().error_code, kTopicDenied);
    EXPECT_EQ(join_streams().error_code, kTopicDenied);
    EXPECT_TRUE(offsets(false).topics.empty());
    EXPECT_EQ(offsets(true).topics.at(0).partitions.at(0).error_code, kTopicDenied);
    allow(ResourceType::Topic, "in", Operation::Describe);
    alter.topics[0].partitions[0].start_offset = 9;
    EXPECT_EQ(alter_offsets().responses.at(0).partitions.at(0).error_code, kTopicDenied);
    EXPECT_EQ(delete_offsets().responses.at(0).error_code, kTopicDenied);
    EXPECT_EQ(start_offset(), 7);
    allow(ResourceType::Group, "g", Operation::DescribeConfigs);
    EXPECT_EQ(join_share().error_code, kGroupDenied);
    EXPECT_EQ(join_streams().error_code, kGroupDenied);
    EXPECT_EQ(offsets(true).error_code, kGroupDenied);
    EXPECT_EQ(alter_offsets().error_code, kGroupDenied);
    EXPECT_EQ(delete_offsets().error_code, kGroupDenied);
}

TEST_F(ShareStreamsTest, InternalTopicsAreCreatedOnlyWithTheCallersPermission) {
    allow(ResourceType::Cluster, "kafka-cluster", Operation::Alter);
    allow(ResourceType::Topic, "app-c", Operation::Describe);
    EXPECT_TRUE(
        join_streams().status->at(0).status_detail.ends_with("CREATE permission for app-c"));
    world.node.run(seconds(2));
    allow(ResourceType::Topic, "app-c", Operation::Create);
    EXPECT_TRUE(join_streams().status->at(0).status_detail.ends_with("missing: app-c, app-r"));
    world.node.run(seconds(2));
    EXPECT_EQ(join_streams().active_tasks.value().size(), 2U);

    allow(ResourceType::Topic, "app-r", Operation::Create);
    wire::StreamsGroupDescribeRequest describe;
    describe.group_ids = {"g"};
    const auto hidden =
        world.ask<wire::StreamsGroupDescribeResponse>(describe).value().groups.at(0);
    EXPECT_EQ(hidden.error_code, kTopicDenied);
    EXPECT_TRUE(hidden.members.empty() && !hidden.topology);
}

TEST_F(ShareStreamsTest, ATopologyCannotMountATopic) {
    auto& changelog = streams.topology->subtopologies[1].state_changelog_topics[0];
    changelog.topic_configs.emplace_back().key = "remote.mount.url";
    EXPECT_EQ(static_cast<ErrorCode>(join_streams().error_code), ErrorCode::StreamsInvalidTopology);
}

TEST_F(ShareStreamsTest, FewOffsetsOfUnknownTasksAreKept) {
    streams.task_offsets.emplace();
    for (int32_t i = 0; i < 500; ++i)
        streams.task_offsets->emplace_back().partition = i;
    join_streams();
    wire::StreamsGroupDescribeRequest describe;
    describe.group_ids = {"g"};
    const auto group = world.ask<wire::StreamsGroupDescribeResponse>(describe).value().groups.at(0);
    EXPECT_EQ(group.members.at(0).task_offsets.size(), 100U);
}

TEST_F(ShareStreamsTest, TheControllersErrorReachesTheStatus) {
    streams.topology->subtopologies[1].state_changelog_topics[0].replication_factor = 3;
    join_streams();
    world.node.run(seconds(2));
    const std::string detail = join_streams().status->at(0).status_detail;
    EXPECT_NE(detail.find("creation failed for app-c"), std::string::npos) << detail;
}

}  // namespace

}  // namespace millrace::api
