// tests/unit/api/produce_test.cc: what Produce (0) answers, and what the log holds afterwards.
#include <gtest/gtest.h>

#include "millrace/wire/expected_offset.h"
#include "millrace/wire/gen/produce_request.h"
#include "millrace/wire/gen/produce_response.h"
#include "unit/api/handler_world.h"

namespace millrace::api {
namespace {

using Request = wire::ProduceRequest;
using Response = wire::ProduceResponse;

class Produce : public ::testing::Test {
  protected:
    Produce() { world_.node.create_topic("t", 2, {{"max.message.bytes", "1000"}}); }

    Request request(int32_t partition, const std::vector<std::string>& values, int16_t acks = 1) {
        Request request;
        request.acks = acks;
        request.timeout_ms = 1000;
        auto& topic = request.topic_data.emplace_back();
        topic.topic_id = world_.topic_id("t");
        auto& data = topic.partition_data.emplace_back();
        data.index = partition;
        data.records = world_.batch(values);
        return request;
    }
    Response::PartitionProduceResponse produce(const Request& request) {
        const auto answer = world_.ask<Response>(request);
        EXPECT_TRUE(answer && answer->responses.size() == 1);
        return answer->responses.at(0).partition_responses.at(0);
    }
    ErrorCode error(const Request& request) {
        return static_cast<ErrorCode>(produce(request).error_code);
    }

    HandlerWorld world_;
};

TEST_F(Produce, OffsetsFollowEachOther) {
    EXPECT_EQ(produce(request(0, {"a", "b", "c"})).base_offset, 0);
    EXPECT_EQ(produce(request(0, {"d"}, -1)).base_offset, 3);
    const auto other = produce(request(1, {"e"}));
    EXPECT_EQ(other.base_offset, 0);
    EXPECT_EQ(other.log_start_offset, 0);
    EXPECT_EQ(other.log_append_time_ms, -1);
}

TEST_F(Produce, AppendsOnlyAtAnExpectedOffset) {
    const auto with = [&](wire::RawTag tag) {
        Request conditional = request(0, {"a", "b"}, -1);
        conditional.unknown_tags.add(std::move(tag));
        return conditional;
    };
    EXPECT_EQ(produce(with(wire::encode_expected_offset(0))).base_offset, 0);
    EXPECT_EQ(error(with(wire::encode_expected_offset(0))), ErrorCode::OffsetOutOfRange);
    EXPECT_EQ(error(with(wire::encode_expected_offset(3))), ErrorCode::OffsetOutOfRange);
    EXPECT_EQ(error(with({wire::kExpectedOffsetTag, Buffer::copy_of("x")})), ErrorCode::InvalidRequest);
    Request two = with(wire::encode_expected_offset(2));
    two.topic_data[0].partition_data.push_back(request(1, {"c"}).topic_data[0].partition_data[0]);
    EXPECT_EQ(error(two), ErrorCode::InvalidRequest);
    EXPECT_EQ(produce(with({7, Buffer::copy_of("x")})).base_offset, 2) << "another tag is no condition";
}

TEST_F(Produce, PartitionsAreAnsweredEachForItself) {
    Request both = request(0, {"a"});
    auto& parts = both.topic_data[0].partition_data;
    parts.push_back(request(7, {"b"}).topic_data[0].partition_data[0]);
    parts.push_back(request(1, {std::string(2000, 'x')}).topic_data[0].partition_data[0]);
    const auto answer = world_.ask<Response>(both);
    ASSERT_TRUE(answer);
    std::vector<std::pair<int32_t, ErrorCode>> errors;
    for (const auto& part : answer->responses.at(0).partition_responses)
        errors.emplace_back(part.index, static_cast<ErrorCode>(part.error_code));
    EXPECT_EQ(errors, (std::vector<std::pair<int32_t, ErrorCode>>{
                          {0, ErrorCode::None},
                          {7, ErrorCode::UnknownTopicOrPartition},
                          {1, ErrorCode::MessageTooLarge}}));
}

TEST_F(Produce, WhatIsWrongWithTheRequestIsSaid) {
    EXPECT_EQ(error(request(0, {"a"}, 2)), ErrorCode::InvalidRequiredAcks);
    Request stranger = request(0, {"a"});
    stranger.topic_data[0].topic_id = Uuid{1, 2};
    EXPECT_EQ(error(stranger), ErrorCode::UnknownTopicId);
    Request damaged = request(0, {"a"});
    std::string bytes(damaged.topic_data[0].partition_data[0].records->flatten()->text());
    bytes.back() ^= 1;
    damaged.topic_data[0].partition_data[0].records = BufferChain(Buffer::copy_of(bytes));
    EXPECT_EQ(error(damaged), ErrorCode::CorruptMessage);
    EXPECT_EQ(produce(request(0, {"b"})).base_offset, 0) << "nothing of it was written";
}

TEST_F(Produce, WithoutAcksThereIsNoAnswer) {
    world_.send(request(0, {"a"}, 0));
    EXPECT_EQ(produce(request(0, {"b"})).base_offset, 1) << "and the next one is in order";
    Request stranger = request(0, {"a"}, 0);
    stranger.topic_data[0].topic_id = Uuid{1, 2};
    world_.send(stranger);
    EXPECT_TRUE(world_.closed()) << "the only way to tell";
}

// The first batch went to the last leader, which stops; the second one, pipelined, came straight here.
TEST_F(Produce, NoBatchOvertakesTheFirstOneThroughAChangeOfLeader) {
    const auto sent = [&](int64_t producer, int32_t sequence) {
        record::BatchBuilder builder;
        record::BatchOptions options;
        options.producer_id = ProducerId(producer);
        options.producer_epoch = ProducerEpoch(0);
        options.base_sequence = sequence;
        builder.start(options);
        record::NewRecord record;
        record.timestamp = world_.node.clock.wall();
        record.value = ByteView("a");
        builder.append(record);
        Request made = request(0, {"a"});
        made.topic_data[0].partition_data[0].records = BufferChain(builder.finish());
        return error(made);
    };
    EXPECT_EQ(sent(1, 7), ErrorCode::None) << "nobody led before: it goes on in a topic made anew";
    world_.restart();
    EXPECT_EQ(sent(1, 8), ErrorCode::None) << "the log knows this one";
    EXPECT_EQ(sent(2, 1), ErrorCode::NotLeaderOrFollower);
    EXPECT_EQ(sent(2, 0), ErrorCode::None);
    EXPECT_EQ(sent(2, 1), ErrorCode::None);
    EXPECT_EQ(sent(3, 5), ErrorCode::NotLeaderOrFollower);
    world_.node.run(seconds(30));
    EXPECT_EQ(sent(3, 5), ErrorCode::None) << "what came before was forgotten, not overtaken";
}

}  // namespace
}  // namespace millrace::api
