// tests/unit/services/plan_runner_test.cc: a node runs a plan only with its grant, and a new leader
// continues it.
#include <gtest/gtest.h>

#include "millrace/broker/cluster_client.h"
#include "millrace/plans/plan_book.h"
#include "millrace/plans/plan_grant.h"
#include "services/plans/grant_store.h"
#include "unit/services/cluster_world.h"

namespace millrace::services {
namespace {

/// Broker 2 leads the plan topic. The plan moves each partition of "t" from broker 1 to broker 3,
/// in a wave of its own.
class PlanRunnerTest : public ::testing::Test {
  protected:
    static constexpr int32_t kMoves = 8;
    using Operation = security::Operation;

    PlanRunnerTest() {
        world.create_topic(placement::kPlansTopic, {{2, 3, 1}}, {{"cleanup.policy", "compact"}});
        world.create_topic("t", std::vector<std::vector<int32_t>>(kMoves + 1, {1}));
        plan.id = "r-1";
        plan.driver = "alice@host:1";
        plan.throttle = 1'000'000;
        for (int32_t i = 0; i < kMoves; ++i)
            plan.moves.push_back({{"t", i}, {1}, {3}, {}, 0, i});
        follower = client.follow(topic, Offset(0), [this](const broker::FollowUpdate& update) {
            for (const broker::TopicRecord& record : update.records)
                book.take(*record.key, record.value);
        });
        append(plans::new_plan_records(plan, "w1"));
    }

    void append(const plans::Records& records) {
        std::vector<broker::TopicRecord> batch;
        for (const auto& [key, value] : records)
            batch.push_back({key, value});
        std::optional<ErrorCode> error;
        client.append(topic, batch, {}, [&](broker::Appended done) { error = done.error; });
        world.run_until([&] { return error.has_value(); });
        ASSERT_EQ(error, ErrorCode::None);
    }
    ErrorCode submit(const plans::Submission& submission, std::optional<Operation> denied = {},
                     int32_t node = 2) {
        ServiceCall call;
        call.name = plans::kSubmitCall;
        call.body = plans::submission_json(submission);
        call.principal = "User:alice";
        call.may = call.may_see = [denied](Operation operation, auto, auto) {
            return operation != denied;
        };
        using Answer = std::optional<ServiceResponse>;
        Answer answer;
        world.shard(node).services->call(
            call, Reply<Answer>([&](Answer one) { answer = std::move(one); }));
        world.run_until([&] { return answer.has_value(); });
        return answer.value().error;
    }
    ErrorCode submit() { return submit(plans::submission_of(plan)); }
    const metadata::Image& image() { return world.shard(1).image(); }
    bool has_moved(int32_t partition) {
        return image().topics.partition("t", PartitionIndex(partition))->has_replica(NodeId(3));
    }
    bool is_done() {
        return book.find("r-1") != nullptr && book.find("r-1")->phase == plans::PlanPhase::Done;
    }

    ClusterWorld world{3};
    broker::ClusterClient client{world.shard(1), env::PeerPurpose::Services, "test"};
    const TopicPartition topic{placement::kPlansTopic, PartitionIndex(0)};
    plans::StoredPlan plan;
    plans::PlanBook book;
    std::unique_ptr<broker::TopicFollower> follower;
};

TEST_F(PlanRunnerTest, RunsAPlanOnlyForAnAuthorizedSubmitter) {
    const plans::Submission submission = plans::submission_of(plan);
    EXPECT_EQ(submit(submission, Operation::Alter), ErrorCode::ClusterAuthorizationFailed);
    EXPECT_EQ(submit(submission, Operation::AlterConfigs), ErrorCode::ClusterAuthorizationFailed);
    EXPECT_EQ(submit(submission, {}, 3), ErrorCode::NotLeaderOrFollower);
    plans::Submission other = submission;
    other.digest = plans::moves_digest({});
    EXPECT_EQ(submit(other), ErrorCode::InvalidRequest);
    plan.driver = plans::node_driver(2);
    append({plans::next_state(plan, "w2")});
    world.run(seconds(30));
    EXPECT_FALSE(has_moved(0)) << "a state that names the broker is no grant";
    EXPECT_TRUE(stored_grants(image()).empty());

    ASSERT_EQ(submit(submission), ErrorCode::None);
    EXPECT_EQ(submit(submission), ErrorCode::None) << "the call may be repeated";
    ASSERT_TRUE(world.run_until([&] { return is_done(); }));
    EXPECT_TRUE(has_moved(kMoves - 1));
    EXPECT_EQ(book.find("r-1")->principal, "User:alice");
    world.run(seconds(2));
    EXPECT_FALSE(image().configs.broker("").contains(metadata::kPlanAuthorizationKey))
        << "the grant is removed";
    EXPECT_TRUE(image().configs.broker("3").empty()) << "the throttle is removed";
}

TEST_F(PlanRunnerTest, RefusesASecondPlanAndANewLeaderContinuesTheFirst) {
    ASSERT_EQ(submit(), ErrorCode::None);
    plans::StoredPlan second = plan;
    second.id = "r-2";
    append(plans::new_plan_records(second, "w2"));
    EXPECT_EQ(submit(plans::submission_of(second)), ErrorCode::ReassignmentInProgress);
    world.member(2).hung = true;
    ASSERT_FALSE(has_moved(kMoves - 1));
    ASSERT_TRUE(world.run_until([&] { return is_done(); }));
    EXPECT_TRUE(has_moved(kMoves - 1));
    EXPECT_TRUE(world.run_until([&] { return stored_grants(image()).empty(); }));
}

TEST_F(PlanRunnerTest, MovesThatWereReplacedAfterTheGrantDoNotRun) {
    ASSERT_EQ(submit(), ErrorCode::None);
    plan.moves.back().partition.partition = kMoves;
    for (const auto& [key, value] : plans::move_records(plan))
        append({{key, value}});
    world.member(2).hung = true;
    EXPECT_TRUE(world.run_until([&] { return stored_grants(image()).empty(); }));
    world.run(seconds(10));
    EXPECT_FALSE(has_moved(kMoves));
}

TEST_F(PlanRunnerTest, ClientsCannotWriteTheGrant) {
    using Response = wire::IncrementalAlterConfigsResponse;
    wire::IncrementalAlterConfigsRequest request;
    auto& resource = request.resources.emplace_back();
    resource.resource_type = static_cast<int8_t>(metadata::ConfigResource::Broker);
    auto& config = resource.configs.emplace_back();
    config.name = metadata::kPlanAuthorizationKey;
    config.value = plans::grant_json({plan.id, plans::moves_digest(plan.moves), "User:alice"});
    std::vector<std::optional<std::string>> messages;
    for (const int32_t node : {1, 2}) {
        client.call<Response>(NodeId(node), request, {{0, 1}, seconds(5)},
                              [&](Result<Response> response) {
                                  messages.push_back(response->responses.at(0).error_message);
                              });
        // As a broker of an earlier release does, which forwards the request without a check.
        metadata::Requester who;
        who.principal = "User:alice";
        control::call_controller(world.shard(node).controller(), request, who,
                                 Reply<Response>([&](const Response& response) {
                                     messages.push_back(response.responses.at(0).error_message);
                                 }));
    }
    world.run(seconds(2));
    EXPECT_EQ(messages, decltype(messages)(4, metadata::kPlanAuthorizationRefusal));
    EXPECT_TRUE(stored_grants(image()).empty());
}

}  // namespace
}  // namespace millrace::services
