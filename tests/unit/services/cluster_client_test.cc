// tests/unit/services/cluster_client_test.cc: calls, appends and followers of the cluster client,
// against three whole nodes.
#include "millrace/broker/cluster_client.h"

#include <gtest/gtest.h>

#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "millrace/broker/coordinator_host.h"
#include "millrace/wire/gen/list_offsets_request.h"
#include "millrace/wire/gen/list_offsets_response.h"
#include "millrace/wire/gen/offset_fetch_request.h"
#include "millrace/wire/gen/offset_fetch_response.h"
#include "unit/api/shards_world.h"
#include "unit/services/cluster_world.h"

namespace millrace::services {
namespace {

using broker::Appended;
using broker::AppendOptions;
using broker::ClusterClient;
using broker::FollowUpdate;
using broker::TopicRecord;
using Values = std::vector<std::string>;
using Errors = std::vector<ErrorCode>;

TopicPartition partition_of_t(int32_t index = 0) { return {"t", PartitionIndex(index)}; }

/// What a follower has delivered.
struct Followed {
    Followed(ClusterClient& client, const TopicPartition& partition, Offset from = Offset(0))
        : follower(client.follow(partition, from, [this](FollowUpdate update) {
              if (update.restarted) values.clear();
              restarts += update.restarted ? 1 : 0;
              updates += 1;
              for (const TopicRecord& record : update.records) {
                  values.push_back(record.value.value_or("tombstone"));
              }
              last = std::move(update);
          })) {}

    Values values;
    int updates = 0;
    int restarts = 0;
    FollowUpdate last;
    std::unique_ptr<broker::TopicFollower> follower;
};

/// The client is on node 1.
class ClusterClientTest : public ::testing::Test {
  protected:
    ClusterWorld world{3};
    ClusterClient client{world.shard(1), env::PeerPurpose::Survey, "test"};
    Errors errors;
    std::vector<int64_t> offsets;

    void append(const std::string& value, AppendOptions options = {}, int32_t index = 0) {
        client.append(partition_of_t(index), {{"key", value}}, options, [this](Appended outcome) {
            errors.push_back(outcome.error);
            offsets.push_back(outcome.base_offset.value);
        });
    }
    bool completed(size_t count, Duration limit = seconds(60)) {
        return world.run_until([&] { return errors.size() == count; }, limit);
    }
    bool delivers(const Followed& followed, const Values& values, Duration limit = seconds(60)) {
        return world.run_until([&] { return followed.last.caught_up && followed.values == values; },
                               limit);
    }
    LeaderEpoch epoch() {
        return world.shard(1).image().topics.find("t")->partition(PartitionIndex(0))->leader_epoch;
    }
    void move_to(const std::vector<int32_t>& replicas) {
        wire::AlterPartitionReassignmentsRequest request;
        auto& topic = request.topics.emplace_back();
        topic.name = "t";
        topic.partitions.emplace_back().replicas = replicas;
        world.command<wire::AlterPartitionReassignmentsResponse>(request);
        ASSERT_TRUE(world.run_until(
            [&] { return client.leader_of(partition_of_t()) == NodeId(replicas.front()); }));
    }
    void delete_topic() {
        wire::DeleteTopicsRequest request;
        request.timeout_ms = 10'000;
        request.topics.emplace_back().name = "t";
        ASSERT_EQ(world.command<wire::DeleteTopicsResponse>(request).responses.at(0).error_code, 0);
    }
    /// The end of t-0, or the failure of the call.
    void ask_end(Duration timeout, std::optional<Result<int64_t>>& outcome) {
        using Response = wire::ListOffsetsResponse;
        wire::ListOffsetsRequest request;
        request.replica_id = -1;
        auto& topic = request.topics.emplace_back();
        topic.name = "t";
        topic.partitions.emplace_back().timestamp = -1;
        client.call_leader<Response>(
            partition_of_t(), request, {{5, 7}, timeout},
            [](const Response& one) { return one.topics.at(0).partitions.at(0).error_code != 0; },
            [&outcome](const Result<Response>& response) {
                outcome = response.ok() ? Result<int64_t>(response->topics[0].partitions[0].offset)
                                        : response.status();
            });
    }
};

/// The parameter leads the partition: this broker, or another one.
class ClusterClientLeaderTest : public ClusterClientTest,
                                public ::testing::WithParamInterface<int32_t> {};
INSTANTIATE_TEST_SUITE_P(Leader, ClusterClientLeaderTest, ::testing::Values(1, 2));

TEST_P(ClusterClientLeaderTest, AppendsInOrderAndFollowsWithoutDelay) {
    world.create_topic("t", {{GetParam(), 3}});
    const Followed followed(client, partition_of_t());
    ASSERT_TRUE(delivers(followed, {})) << "an empty log is reported as caught up";
    world.run(seconds(5));
    EXPECT_EQ(followed.updates, 1) << "and only once";

    append("a");
    append("b");
    client.append(partition_of_t(), {{"key", std::nullopt}, {std::nullopt, "d"}}, {},
                  [this](Appended outcome) { offsets.push_back(outcome.base_offset.value); });
    EXPECT_TRUE(errors.empty()) << "never from inside the call";
    EXPECT_TRUE(delivers(followed, {"a", "b", "tombstone", "d"}, milliseconds(100)));
    EXPECT_EQ(errors, Errors(2, ErrorCode::None));
    EXPECT_EQ(offsets, (std::vector<int64_t>{0, 1, 2}));
    EXPECT_EQ(followed.last.next, Offset(4));
    EXPECT_EQ(followed.last.records.back().key, std::nullopt);
    EXPECT_EQ(world.member(1).links.sent.contains(env::PeerPurpose::Survey), GetParam() != 1);

    const Followed from_inside_a_batch(client, partition_of_t(), Offset(3));
    EXPECT_TRUE(delivers(from_inside_a_batch, {"d"}));
    const Followed from_beyond_the_end(client, partition_of_t(), Offset(9));
    EXPECT_TRUE(delivers(from_beyond_the_end, followed.values));
    EXPECT_EQ(from_beyond_the_end.restarts, 1);
}

TEST_P(ClusterClientLeaderTest, WaitsForTheTopicAndRestartsWhenItIsCreatedAgain) {
    const Followed followed(client, partition_of_t());
    append("never", {seconds(2)});
    append("a");
    ASSERT_TRUE(completed(1));
    world.create_topic("t", {{GetParam()}});
    ASSERT_TRUE(delivers(followed, {"a"}));
    EXPECT_EQ(errors, (Errors{ErrorCode::UnknownTopicOrPartition, ErrorCode::None}));

    delete_topic();
    world.create_topic("t", {{GetParam()}});
    append("b");
    append("c");
    EXPECT_TRUE(delivers(followed, {"b", "c"}));
    EXPECT_EQ(followed.restarts, 1);
}

TEST_P(ClusterClientLeaderTest, AppendsOnlyAtTheExpectedOffset) {
    world.create_topic("t", {{GetParam(), 3}});
    for (const int64_t expected : {0, 0, 2, 1}) {
        append("a", {seconds(30), std::nullopt, Offset(expected)});
    }
    ASSERT_TRUE(completed(4));
    EXPECT_EQ(errors, (Errors{ErrorCode::None, ErrorCode::OffsetOutOfRange,
                              ErrorCode::OffsetOutOfRange, ErrorCode::None}));
    EXPECT_EQ(offsets, (std::vector<int64_t>{0, -1, -1, 1}));
}

TEST_P(ClusterClientLeaderTest, StartsAtTheStartOfTheLog) {
    world.create_topic("t", {{GetParam()}});
    for (const char* value : {"a", "b", "c"}) {
        append(value);
    }
    ASSERT_TRUE(completed(3));
    const Uuid id = world.shard(1).image().topics.find("t")->id;
    ASSERT_EQ(world.shard(GetParam()).partition(id, PartitionIndex(0))->delete_records(2).error,
              ErrorCode::None);
    const Followed followed(client, partition_of_t());
    EXPECT_TRUE(delivers(followed, {"c"}));
    EXPECT_EQ(followed.restarts, 0);
}

TEST_P(ClusterClientLeaderTest, DoesNotRetryARefusedBatchAndSplitsALargeOne) {
    world.create_topic("t", {{GetParam()}}, {{"max.message.bytes", "900000"}});
    append(std::string(900'000, 'x'));
    constexpr size_t kRecords = 60'000;
    client.append(partition_of_t(), std::vector<TopicRecord>(kRecords, {std::nullopt, "v"}), {},
                  [this](Appended outcome) { errors.push_back(outcome.error); });
    ASSERT_TRUE(completed(2, milliseconds(40)));
    EXPECT_EQ(errors, (Errors{ErrorCode::MessageTooLarge, ErrorCode::None}));

    const Followed followed(client, partition_of_t());
    ASSERT_TRUE(world.run_until([&] { return followed.last.caught_up; }));
    EXPECT_EQ(followed.values.size(), kRecords);
    EXPECT_GE(followed.updates, 3) << "two with records, and the one that is caught up";
}

TEST_P(ClusterClientLeaderTest, FollowsBatchesThatAreLargerThanOneRead) {
    world.create_topic("t", {{GetParam()}, {GetParam()}}, {{"max.message.bytes", "4000000"}});
    const std::string large(2'000'000, 'x');
    for (const int32_t index : {0, 1}) {
        append(large, {}, index);
        append(large, {}, index);
    }
    ASSERT_TRUE(completed(4));
    const Followed first(client, partition_of_t(0));
    const Followed second(client, partition_of_t(1));
    EXPECT_TRUE(delivers(first, {large, large}, seconds(5)));
    EXPECT_TRUE(delivers(second, {large, large}, seconds(5)));
}

TEST_F(ClusterClientTest, GoesOnThroughLeaderChanges) {
    world.create_topic("t", {{1}});
    const Followed followed(client, partition_of_t());
    Values values;
    for (const int32_t leader : {2, 3, 1, 2}) {
        values.push_back("before " + std::to_string(leader));
        append(values.back());
        move_to({leader});
        EXPECT_TRUE(world.run_until([&] { return followed.last.leader_epoch == epoch(); }));
        EXPECT_TRUE(delivers(followed, values));
    }
    EXPECT_EQ(errors, Errors(4, ErrorCode::None));
    EXPECT_EQ(followed.restarts, 0);
}

TEST_F(ClusterClientTest, LeavesALeaderThatHangs) {
    world.create_topic("t", {{2, 3}});
    const Followed followed(client, partition_of_t());
    append("a");
    ASSERT_TRUE(delivers(followed, {"a"}));

    world.member(2).hung = true;
    std::optional<Result<int64_t>> end;
    std::optional<Result<int64_t>> impatient;
    ask_end(milliseconds(300), impatient);
    ask_end(seconds(120), end);
    append("b", {seconds(120)});
    append("late", {milliseconds(200)});
    append("c", {seconds(120)});
    ASSERT_TRUE(world.run_until([&] { return client.leader_of(partition_of_t()) == NodeId(3); }));
    EXPECT_EQ(impatient.value().status().errc(), Errc::TimedOut);
    EXPECT_TRUE(delivers(followed, {"a", "b", "c"}, seconds(3)));
    EXPECT_EQ(errors, (Errors{ErrorCode::None, ErrorCode::RequestTimedOut, ErrorCode::None,
                              ErrorCode::None}));
    ASSERT_TRUE(world.run_until([&] { return end.has_value(); }, seconds(3)));
    EXPECT_GE(end->value(), 1);
}

TEST_F(ClusterClientTest, AnAppendOutlastsTheTimeoutOfAnEarlierCall) {
    world.create_topic("t", {{2, 3}});
    world.member(2).hung = true;  // before the client has its API versions
    std::optional<Result<int64_t>> impatient;
    ask_end(milliseconds(300), impatient);
    append("a", {seconds(120)});
    ASSERT_TRUE(completed(1));
    EXPECT_EQ(impatient.value().status().errc(), Errc::TimedOut);
    EXPECT_EQ(errors, Errors{ErrorCode::None});
}

TEST_F(ClusterClientTest, RestartsAfterAnUncleanElection) {
    world.create_topic("t", {{2, 3}}, {{"unclean.leader.election.enable", "true"}});
    const Followed followed(client, partition_of_t());
    append("a");
    ASSERT_TRUE(completed(1));
    world.member(3).hung = true;
    append("lost", {seconds(60)});
    ASSERT_TRUE(delivers(followed, {"a", "lost"}));

    // The new leader has other records at the same offsets before the follower reads again.
    world.member(2).hung = true;
    ASSERT_TRUE(world.run_until([&] { return client.leader_of(partition_of_t()) == kNoNode; }));
    world.run(seconds(3));
    world.member(3).hung = false;
    ASSERT_TRUE(world.run_until([&] { return client.leader_of(partition_of_t()) == NodeId(3); }));
    append("b");
    append("c");
    EXPECT_TRUE(delivers(followed, {"a", "b", "c"}));
    EXPECT_EQ(followed.restarts, 1);
}

TEST_F(ClusterClientTest, IsNotCaughtUpWhileANewLeaderCannotCommit) {
    world.create_topic("t", {{2, 1, 3}});
    append("a");
    ASSERT_TRUE(completed(1));
    // Broker 1 gets a record that nobody can commit, and then leads with broker 3 in its ISR.
    world.member(3).hung = true;
    append("b", {milliseconds(100)});
    ASSERT_TRUE(completed(2));
    wire::AlterPartitionReassignmentsRequest request;
    auto& topic = request.topics.emplace_back();
    topic.name = "t";
    topic.partitions.emplace_back().replicas = std::vector<int32_t>{1, 3, 2};
    world.command<wire::AlterPartitionReassignmentsResponse>(request);
    wire::ElectLeadersRequest election;
    election.topic_partitions.reset();
    world.command<wire::ElectLeadersResponse>(election);
    ASSERT_EQ(client.leader_of(partition_of_t()), NodeId(1));

    const Followed followed(client, partition_of_t());
    world.run(seconds(1));
    EXPECT_EQ(followed.values, Values{"a"});
    EXPECT_FALSE(followed.last.caught_up);
    world.member(3).hung = false;
    EXPECT_TRUE(delivers(followed, {"a", "b"}));
}

TEST_F(ClusterClientTest, AppendsAsLeaderOnlyInThatEpoch) {
    world.create_topic("t", {{1}});
    const LeaderEpoch first = epoch();
    append("a", {.as_leader_in = first});
    ASSERT_TRUE(completed(1));
    move_to({2});
    append("elsewhere", {.as_leader_in = epoch()});
    move_to({1});
    append("stale", {.as_leader_in = first});
    append("b", {.as_leader_in = epoch()});
    EXPECT_TRUE(delivers(Followed(client, partition_of_t()), {"a", "b"}));
    EXPECT_EQ(errors, (Errors{ErrorCode::None, ErrorCode::NotLeaderOrFollower,
                              ErrorCode::NotLeaderOrFollower, ErrorCode::None}));
}

TEST_F(ClusterClientTest, FollowersOfOneBrokerShareItsFetch) {
    constexpr int32_t kCount = 20;
    world.create_topic("t", std::vector<std::vector<int32_t>>(kCount, {2}));
    std::vector<std::unique_ptr<Followed>> all;
    all.reserve(kCount);
    for (int32_t i = 0; i < kCount; ++i) {
        all.push_back(std::make_unique<Followed>(client, partition_of_t(i)));
    }
    world.run(seconds(2));
    int& fetches = world.member(1).links.sent[env::PeerPurpose::ServiceFetches];
    fetches = 0;
    world.run(seconds(5));
    EXPECT_LE(fetches, 11);
    append("a", {}, kCount - 1);
    EXPECT_TRUE(delivers(*all.back(), {"a"}, milliseconds(40)));
    world.run(milliseconds(50));
    Followed late(client, partition_of_t(kCount - 1));
    EXPECT_TRUE(delivers(late, {"a"}, milliseconds(40)));
}

TEST_F(ClusterClientTest, LimitsWhatIsQueued) {
    for (size_t i = 0; i <= ClusterClient::kQueuedAppendsMax; ++i) {
        append("v", {seconds(1)});
    }
    world.run(milliseconds(10));
    EXPECT_EQ(errors, Errors{ErrorCode::ThrottlingQuotaExceeded});
    ASSERT_TRUE(completed(ClusterClient::kQueuedAppendsMax + 1, seconds(1)));

    errors.clear();
    const std::string half(ClusterClient::kQueuedAppendBytesMax / 2, 'x');
    append(half);
    append(half);
    append("small");
    world.run(milliseconds(10));
    EXPECT_EQ(errors, Errors{ErrorCode::ThrottlingQuotaExceeded});

    std::vector<std::optional<Result<int64_t>>> ends(ClusterClient::kLeaderCallsMax + 1);
    for (auto& end : ends) {
        ask_end(milliseconds(120), end);
    }
    world.run(milliseconds(200));
    EXPECT_EQ(ends.front().value().status().message(), "t-0 has no leader");
    EXPECT_EQ(ends.back().value().status().errc(), Errc::LimitExceeded);
    client.stop();
}

TEST_F(ClusterClientTest, CallsTheCoordinatorOfAGroupOnceItExists) {
    using Response = wire::OffsetFetchResponse;
    wire::OffsetFetchRequest request;
    request.groups.emplace_back().group_id = "g";
    std::optional<int16_t> error;
    client.call_leader<Response>(
        client.coordinator_partition(broker::CoordinatorKind::Group, "g"), request,
        {{8, 8}, seconds(30)}, [](const Response& one) { return one.groups.at(0).error_code != 0; },
        [&](const Result<Response>& response) { error = response->groups.at(0).error_code; });
    world.run(seconds(2));
    world.create_topic(broker::kOffsetsTopic, std::vector<std::vector<int32_t>>(50, {3}));
    ASSERT_TRUE(world.run_until([&] { return error.has_value(); }));
    EXPECT_EQ(*error, 0);
}

TEST_F(ClusterClientTest, CallsNothingBackAfterAStop) {
    world.create_topic("t", {{1}, {2}});
    auto other = std::make_unique<ClusterClient>(world.shard(1), env::PeerPurpose::Quotas, "other");
    const Followed here(*other, partition_of_t(0));
    const Followed there(*other, partition_of_t(1));
    int calls = 0;
    std::unique_ptr<broker::TopicFollower> once =
        client.follow(partition_of_t(), Offset(0), [&](const FollowUpdate&) {
            once.reset();
            calls += 1;
        });
    ASSERT_TRUE(delivers(here, {}) && delivers(there, {}));
    other->append(partition_of_t(), {{"key", "first"}}, {}, [&](Appended) { other.reset(); });
    other->append(partition_of_t(), {{"key", "dropped"}}, {}, [](Appended) { ADD_FAILURE(); });
    ASSERT_TRUE(world.run_until([&] { return other == nullptr; }));
    const int updates = here.updates + there.updates;
    append("a", {}, 0);
    append("b", {}, 1);
    ASSERT_TRUE(completed(2));

    std::optional<Result<int64_t>> end;
    ask_end(seconds(1), end);
    append("before the stop");
    client.stop();
    append("after it");
    const Followed late(client, partition_of_t());
    world.run(seconds(5));
    EXPECT_EQ(here.updates + there.updates, updates);
    EXPECT_EQ(calls, 1);
    EXPECT_EQ(errors.size(), 2U);
    EXPECT_EQ(late.updates, 0);
    EXPECT_FALSE(end.has_value());
}

TEST(ClusterClientShardsTest, ReachesThePartitionsOfEveryShard) {
    for (uint64_t seed = 1; seed <= 5; ++seed) {
        api::ShardsWorld world(3, seed);
        ClusterClient client(world.node->shard(), env::PeerPurpose::Survey, "test");
        std::vector<std::unique_ptr<Followed>> all;
        for (int32_t i = 0; i < api::kPartitions; ++i) {
            all.push_back(std::make_unique<Followed>(client, partition_of_t(i)));
        }
        for (const char* value : {"a", "b"}) {
            for (int32_t i = 0; i < api::kPartitions; ++i) {
                client.append(partition_of_t(i), {{"key", value}}, {.as_leader_in = LeaderEpoch(0)},
                              [](Appended outcome) { EXPECT_EQ(outcome.error, ErrorCode::None); });
            }
            world.advance(milliseconds(10));
        }
        for (const auto& followed : all) {
            EXPECT_EQ(followed->values, (Values{"a", "b"})) << "seed " << seed;
            EXPECT_TRUE(followed->last.caught_up) << "seed " << seed;
        }
    }
}

}  // namespace
}  // namespace millrace::services
