// tests/unit/api/slow_device_test.cc: Produce and Fetch on a node whose writes would wait for the device.
#include <gtest/gtest.h>

#include "millrace/wire/gen/fetch_request.h"
#include "millrace/wire/gen/fetch_response.h"
#include "millrace/wire/gen/produce_request.h"
#include "millrace/wire/gen/produce_response.h"
#include "unit/api/handler_world.h"

namespace millrace::api {
namespace {

class SlowDevice : public ::testing::Test {
  protected:
    using Answer = wire::ProduceResponse::PartitionProduceResponse;

    SlowDevice() {
        node_.create_topic("t", 2, {{"segment.bytes", "1048576"}});
        node_.create_topic("aging", 1, {{"segment.ms", "100"}});
        node_.create_topic("synced", 1, {{"flush.messages", "1"}});
        node_.disk.set_slow([](const std::string& path) {
            return path.ends_with(".log") && path.find("-0/") != std::string::npos && !path.starts_with("/data/__");
        });
        node_.disk.count_waits();
        node_.disk.set_post([this](MoveFunction<void()> done) { under_way_.push_back(std::move(done)); });
    }
    void TearDown() override { node_.disk.set_post(nullptr); }

    void send(const std::string& value, int16_t acks = 1, const std::string& topic_name = "t") {
        wire::ProduceRequest request;
        request.acks = acks;
        request.timeout_ms = 60'000;
        auto& topic = request.topic_data.emplace_back();
        topic.topic_id = world_.topic_id(topic_name);
        topic.partition_data.emplace_back().records = world_.batch({value});
        world_.send(request);
        node_.run(milliseconds(1));
    }
    std::optional<Answer> answer_now() {
        const auto answer = world_.answer<wire::ProduceResponse>(wire::ProduceRequest::kMaxVersion, milliseconds(5));
        if (!answer) return std::nullopt;
        return answer->responses.at(0).partition_responses.at(0);
    }
    void end_what_is_under_way() {
        for (MoveFunction<void()>& done : std::exchange(under_way_, {})) done();
        node_.run(milliseconds(1));
    }
    Answer answer() {
        for (int round = 0; round < 1000; ++round) {
            if (std::optional<Answer> found = answer_now()) return *found;
            end_what_is_under_way();
        }
        ADD_FAILURE() << "no answer";
        return {};
    }
    broker::Partition& slow() { return *node_.partition("t", 0); }
    size_t bytes_read(int64_t offset) {
        broker::PartitionFetch fetch;
        fetch.fetch_offset = offset;
        fetch.max_bytes = 1 << 20;
        fetch.may_wait = false;
        return slow().read(fetch).records.size();
    }

    HandlerWorld world_;
    broker::NodeWorld& node_ = world_.node;
    std::vector<MoveFunction<void()>> under_way_;
};

TEST_F(SlowDevice, NobodyHearsOfARecordBeforeItIsWritten) {
    send("a");
    send("b", -1);
    EXPECT_FALSE(answer_now());
    EXPECT_EQ(slow().high_watermark(), Offset(0));
    EXPECT_EQ(bytes_read(0), 0U);
    EXPECT_EQ(node_.produce(*node_.partition("t", 1), "k", "meanwhile"), ErrorCode::None);
    node_.run(milliseconds(1));
    EXPECT_EQ(node_.partition("t", 1)->high_watermark(), Offset(1));
    end_what_is_under_way();
    EXPECT_EQ(answer_now().value_or(Answer{}).base_offset, 0);
    EXPECT_EQ(slow().high_watermark(), Offset(1));
    EXPECT_GT(bytes_read(0), 0U);
    EXPECT_FALSE(answer_now()) << "the second had to wait for its turn";
    EXPECT_EQ(answer().base_offset, 1);
    EXPECT_EQ(node_.disk.waits(), 0U);
}

TEST_F(SlowDevice, BatchesKeepTheirOrderOverTheEndsOfSegments) {
    for (int i = 0; i < 40; ++i) send(std::string(i % 3 == 0 ? 300'000 : 10, 'x'), i % 4 == 3 ? 0 : 1);
    for (int i = 0; i < 40; ++i) {
        if (i % 4 == 3) continue;
        EXPECT_EQ(answer().base_offset, i);
    }
    EXPECT_GE(slow().log().segment_count(), 4U);
    EXPECT_EQ(node_.disk.waits(), 0U);
}

TEST_F(SlowDevice, NorDoesTheShardWaitWhereASegmentEndsByItsAge) {
    for (int i = 0; i < 5; ++i) {
        send("a", 1, "aging");
        node_.run(milliseconds(200));
    }
    for (int i = 0; i < 5; ++i) EXPECT_EQ(answer().base_offset, i);
    EXPECT_EQ(node_.partition("aging", 0)->log().segment_count(), 5U);
    EXPECT_EQ(node_.disk.waits(), 0U);
}

TEST_F(SlowDevice, WithFlushMessagesTheAnswerWaitsForTheWriteAndTheSync) {
    for (int i = 0; i < 5; ++i) send("a", 1, "synced");
    for (int i = 0; i < 5; ++i) {
        EXPECT_EQ(answer().base_offset, i);
        EXPECT_GT(node_.partition("synced", 0)->log().recovery_point(), Offset(i));
    }
    EXPECT_EQ(node_.disk.waits(), 0U);
}

TEST_F(SlowDevice, AWriteThatFailsIsAnsweredSoAndAllBehindIt) {
    send("a");
    send("b");
    node_.disk.set_hook([](support::DiskOp op, const std::string& path) -> std::optional<Status> {
        if (op != support::DiskOp::Write || !path.starts_with("/data/t-0/")) return std::nullopt;
        return Status{Errc::IoError, "broken"};
    });
    for (int i = 0; i < 2; ++i) EXPECT_EQ(static_cast<ErrorCode>(answer().error_code), ErrorCode::KafkaStorageError);
}

TEST_F(SlowDevice, AWriteWithoutSpaceIsMadeWhenThereIsSome) {
    bool full = true;
    node_.disk.set_hook([&](support::DiskOp op, const std::string& path) -> std::optional<Status> {
        const bool of_data = path.starts_with("/data/t-0/") && path.ends_with(".log");
        if (!full || op != support::DiskOp::Write || !of_data) return std::nullopt;
        return Status{Errc::NoSpace, "full"};
    });
    send("a");
    send("b");
    for (int i = 0; i < 3; ++i) {
        end_what_is_under_way();
        node_.run(seconds(1));
    }
    EXPECT_FALSE(slow().offline());
    EXPECT_FALSE(answer_now());
    full = false;
    EXPECT_EQ(answer().base_offset, 0);
    EXPECT_EQ(static_cast<ErrorCode>(answer().error_code), ErrorCode::KafkaStorageError) << "it came meanwhile";
    send("c");
    EXPECT_EQ(answer().base_offset, 1);
    node_.disk.set_hook(nullptr);
}

TEST_F(SlowDevice, DeletingRecordsMakesThatWriteSoThatTheSegmentCanGo) {
    send("a");
    node_.disk.set_hook([](support::DiskOp op, const std::string& path) -> std::optional<Status> {
        if (op != support::DiskOp::Write || !path.starts_with("/data/t-0/")) return std::nullopt;
        return Status{Errc::NoSpace, "full"};
    });
    end_what_is_under_way();
    ASSERT_TRUE(slow().log().is_out_of_space());
    node_.disk.set_hook(nullptr);
    EXPECT_EQ(slow().delete_records(-1).required, Offset(1));  // it waits for the checkpoint
    EXPECT_EQ(slow().log().log_start_offset(), Offset(1));
    EXPECT_EQ(slow().log().log_end_offset(), Offset(1));
    EXPECT_EQ(answer_now().value_or(Answer{}).base_offset, 0);
}

TEST_F(SlowDevice, ANewReplicaHoldsUpNoOtherPartitionOfItsFetch) {
    send("old");
    EXPECT_EQ(answer().base_offset, 0);
    wire::FetchRequest fetch;
    fetch.replica_state.replica_id = 7;
    fetch.max_wait_ms = 60'000;
    fetch.min_bytes = 1;
    fetch.topics.emplace_back().topic_id = world_.topic_id("t");
    for (const int32_t index : {0, 1}) {
        metadata::PartitionImage image = *node_.node->shard().image().topics.find("t")->partition(PartitionIndex(index));
        image.replicas.emplace_back(7);
        if (index == 1) image.isr = image.replicas;
        ++image.partition_epoch;
        ASSERT_TRUE(node_.partition("t", index)->apply(image).ok());
        auto& asked = fetch.topics[0].partitions.emplace_back();
        asked.partition = index;
        asked.partition_max_bytes = 1 << 20;
    }
    const auto has_records = [&] {
        std::vector<bool> found;
        const auto answer = world_.answer<wire::FetchResponse>(wire::FetchRequest::kMaxVersion, milliseconds(5));
        if (!answer) return found;
        for (const auto& data : answer->responses.at(0).partitions) found.push_back(!data.records->empty());
        return found;
    };
    node_.disk.evict("/data/t-0/00000000000000000000.log", 2);
    world_.send(fetch);
    EXPECT_EQ(node_.produce(*node_.partition("t", 1), "k", "new"), ErrorCode::None);
    EXPECT_EQ(has_records(), (std::vector{false, true}));
    fetch.topics[0].partitions[1].fetch_offset = 1;
    world_.send(fetch);
    EXPECT_TRUE(has_records().empty());
    for (int load = 0; load < 2; ++load) end_what_is_under_way();
    EXPECT_EQ(has_records(), (std::vector{true, false})) << "the end of the load ends the wait";
}

TEST_F(SlowDevice, WhatClosedConnectionsLeaveBehindIsBounded) {
    const std::string value(1'000'000, 'x');
    for (int i = 0; i < 300; ++i) {
        world_.connect(SecurityProtocol::Plaintext);
        send(value, 0);
    }
    EXPECT_GT(node_.disk.waits(), 0U);
    EXPECT_GT(slow().high_watermark(), Offset(20));
}

}  // namespace
}  // namespace millrace::api
