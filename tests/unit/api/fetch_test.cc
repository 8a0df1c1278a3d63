// tests/unit/api/fetch_test.cc: what Fetch (1) answers, at once, late, and in a session.
#include <gtest/gtest.h>

#include "millrace/record/batch_iterator.h"
#include "millrace/wire/gen/fetch_request.h"
#include "millrace/wire/gen/fetch_response.h"
#include "millrace/wire/gen/produce_request.h"
#include "millrace/wire/gen/produce_response.h"
#include "unit/api/handler_world.h"

namespace millrace::api {
namespace {

using Request = wire::FetchRequest;
using Response = wire::FetchResponse;

class Fetch : public ::testing::Test {
  protected:
    Fetch() { world_.node.create_topic("t", 2, {}); }

    void produce(const std::string& value) {
        EXPECT_EQ(world_.node.produce(*world_.node.partition("t", 0), "k", value), ErrorCode::None);
        world_.node.run(milliseconds(1));  // the high watermark follows in a turn of its own
    }
    Request request(int64_t offset, int32_t max_wait_ms = 0, int32_t partition = 0) {
        Request request;
        request.max_wait_ms = max_wait_ms;
        request.min_bytes = 1;
        auto& topic = request.topics.emplace_back();
        topic.topic_id = world_.topic_id("t");
        auto& asked = topic.partitions.emplace_back();
        asked.partition = partition;
        asked.fetch_offset = offset;
        asked.partition_max_bytes = 1 << 20;
        return request;
    }
    /// Offset of the first batch, or -1.
    static int64_t first_offset(const Response::PartitionData& data) {
        if (!data.records || data.records->empty()) return -1;
        const Buffer bytes = *data.records->flatten();
        return record::BatchView(bytes).base_offset().value;
    }

    HandlerWorld world_;
};

TEST_F(Fetch, GivesWhatIsThere) {
    produce("a");
    produce("b");
    const auto answer = world_.ask<Response>(request(1));
    ASSERT_TRUE(answer && answer->responses.size() == 1);
    const auto& data = answer->responses[0].partitions.at(0);
    EXPECT_EQ(data.error_code, 0);
    EXPECT_EQ(first_offset(data), 1);
    EXPECT_EQ(data.high_watermark, 2);
    EXPECT_EQ(data.last_stable_offset, 2);
}

TEST_F(Fetch, WaitsForRecordsAndNoLongerThanAsked) {
    const Instant begin = world_.node.clock.now();
    const auto empty = world_.ask<Response>(request(0, 300));
    ASSERT_TRUE(empty);
    EXPECT_EQ(first_offset(empty->responses.at(0).partitions.at(0)), -1);
    EXPECT_GE(world_.node.clock.now() - begin, milliseconds(300));

    world_.send(request(0, 4000));
    EXPECT_FALSE(world_.answer<Response>(18, milliseconds(100)));
    produce("a");
    const auto woken = world_.answer<Response>(18, milliseconds(100));
    ASSERT_TRUE(woken);
    EXPECT_EQ(first_offset(woken->responses.at(0).partitions.at(0)), 0);
}

/// Acknowledged by both replicas, led by a new leader that the other one has not asked yet.
TEST_F(Fetch, ANewLeaderTellsNoEndThatItDoesNotKnow) {
    produce("a");
    broker::Partition& partition = *world_.node.partition("t", 0);
    metadata::PartitionImage image =
        *world_.node.node->shard().image().topics.find("t")->partition(PartitionIndex(0));
    const auto elect = [&] {
        image.replicas = image.isr = {image.leader, NodeId(7)};
        image.leader_epoch = LeaderEpoch(image.leader_epoch.value + 2);  // another broker led between
        ++image.partition_epoch;
        ASSERT_TRUE(partition.apply(image).ok());
    };
    elect();
    produce("b");
    elect();
    ASSERT_TRUE(partition.inherits_watermark());
    Request both = request(1, 4000);
    auto& other = both.topics[0].partitions.emplace_back(both.topics[0].partitions[0]);
    other.partition = 1;
    other.fetch_offset = 0;
    EXPECT_EQ(world_.node.produce(*world_.node.partition("t", 1), "k", "c"), ErrorCode::None);
    world_.node.run(milliseconds(1));

    world_.send(both);
    EXPECT_FALSE(world_.answer<Response>(18, milliseconds(50))) << "an empty part would be taken for the end";
    broker::PartitionFetch follower;
    follower.fetch_offset = 2;
    follower.replica = NodeId(7);
    follower.replica_eligible = true;
    partition.read(follower);
    const auto answer = world_.answer<Response>(18, milliseconds(10));
    ASSERT_TRUE(answer);
    EXPECT_EQ(first_offset(answer->responses.at(0).partitions.at(0)), 1);

    produce("d");
    elect();
    both.topics[0].partitions[0].fetch_offset = 2;
    world_.send(both);
    EXPECT_FALSE(world_.answer<Response>(18, milliseconds(1900)));
    const auto late = world_.answer<Response>(18, milliseconds(150));
    ASSERT_TRUE(late) << "where no follower comes, other partitions are not held up for long";
    EXPECT_EQ(first_offset(late->responses.at(0).partitions.at(1)), 0);
}

TEST_F(Fetch, AFollowerThatKnowsAnEpochFirstWaitsForIt) {
    broker::Partition& partition = *world_.node.partition("t", 0);
    metadata::PartitionImage image = *world_.node.node->shard().image().topics.find("t")->partition(PartitionIndex(0));
    Request early = request(0, 100);
    early.replica_state.replica_id = 7;
    early.session_epoch = 0;
    early.topics[0].partitions[0].current_leader_epoch = 1;
    world_.send(early);
    EXPECT_FALSE(world_.answer<Response>(18, milliseconds(90)));
    const auto full = world_.answer<Response>(18, milliseconds(20));
    ASSERT_TRUE(full);
    EXPECT_EQ(full->responses.at(0).partitions.at(0).error_code, static_cast<int16_t>(ErrorCode::UnknownLeaderEpoch));

    early.session_id = full->session_id;
    early.session_epoch = 1;
    const auto incremental = world_.ask<Response>(early);
    ASSERT_TRUE(incremental);
    EXPECT_TRUE(incremental->responses.empty()) << "the follower would back off";

    early.session_epoch = 2;
    early.max_wait_ms = 4000;
    world_.send(early);
    EXPECT_FALSE(world_.answer<Response>(18, milliseconds(100)));
    image.replicas = image.isr = {image.leader, NodeId(7)};
    image.leader_epoch = LeaderEpoch(1);
    ++image.partition_epoch;
    ASSERT_TRUE(partition.apply(image).ok());
    const auto woken = world_.answer<Response>(18, milliseconds(10));
    ASSERT_TRUE(woken);
    EXPECT_EQ(woken->responses.at(0).partitions.at(0).error_code, 0);
}

TEST_F(Fetch, AWaitingConsumerLearnsOfANewEpochAtOnce) {
    metadata::PartitionImage image = *world_.node.node->shard().image().topics.find("t")->partition(PartitionIndex(0));
    for (const NodeId leader : {NodeId(1), NodeId(7), NodeId(8), NodeId(1)}) {
        Request waiting = request(0, 4000);
        waiting.topics[0].partitions[0].current_leader_epoch = image.leader_epoch.value++;
        world_.send(waiting);
        EXPECT_FALSE(world_.answer<Response>(18, milliseconds(100)));
        image.replicas = image.isr = {NodeId(1), NodeId(7), NodeId(8)};
        image.leader = leader;
        ++image.partition_epoch;
        ASSERT_TRUE(world_.node.partition("t", 0)->apply(image).ok());
        const auto answer = world_.answer<Response>(18, milliseconds(10));
        ASSERT_TRUE(answer) << leader.value;
        EXPECT_EQ(answer->responses.at(0).partitions.at(0).error_code,
                  static_cast<int16_t>(ErrorCode::FencedLeaderEpoch));
    }
}

TEST_F(Fetch, SaysWhatIsWrong) {
    const auto error = [&](const Request& request) {
        const auto answer = world_.ask<Response>(request);
        return static_cast<ErrorCode>(answer->responses.at(0).partitions.at(0).error_code);
    };
    EXPECT_EQ(error(request(5)), ErrorCode::OffsetOutOfRange);
    EXPECT_EQ(error(request(0, 0, 9)), ErrorCode::UnknownTopicOrPartition);
    Request stranger = request(0);
    stranger.topics[0].topic_id = Uuid{1, 2};
    EXPECT_EQ(error(stranger), ErrorCode::UnknownTopicId);
    Request ahead = request(0);
    ahead.topics[0].partitions[0].current_leader_epoch = 7;
    EXPECT_EQ(error(ahead), ErrorCode::UnknownLeaderEpoch);
}

TEST_F(Fetch, ASessionRemembersWhatWasAsked) {
    produce("a");
    Request first = request(0);
    first.session_epoch = 0;
    const auto full = world_.ask<Response>(first);
    ASSERT_TRUE(full);
    ASSERT_NE(full->session_id, 0);

    Request next;
    next.session_id = full->session_id;
    next.session_epoch = 1;
    next.min_bytes = 1;
    const auto again = world_.ask<Response>(next);
    ASSERT_TRUE(again && again->responses.size() == 1) << "the same partition, not named again";
    EXPECT_EQ(first_offset(again->responses[0].partitions.at(0)), 0);

    next.session_epoch = 9;
    const auto wrong = world_.ask<Response>(next);
    ASSERT_TRUE(wrong);
    EXPECT_EQ(static_cast<ErrorCode>(wrong->error_code), ErrorCode::InvalidFetchSessionEpoch);
}

}  // namespace
}  // namespace millrace::api
