// tests/unit/api/quotas_test.cc: a throttled client gets its response at once, and is not read.
#include <gtest/gtest.h>

#include <cmath>

#include "api/kept_metadata.h"
#include "millrace/wire/gen/alter_client_quotas_request.h"
#include "millrace/wire/gen/alter_client_quotas_response.h"
#include "millrace/wire/gen/create_topics_request.h"
#include "millrace/wire/gen/create_topics_response.h"
#include "millrace/wire/gen/fetch_request.h"
#include "millrace/wire/gen/fetch_response.h"
#include "millrace/wire/gen/metadata_request.h"
#include "millrace/wire/gen/metadata_response.h"
#include "millrace/wire/gen/produce_request.h"
#include "millrace/wire/gen/produce_response.h"
#include "unit/api/handler_world.h"
#include "unit/api/shards_world.h"

namespace millrace::api {
namespace {

constexpr int16_t kFetch = 17;

wire::AlterClientQuotasRequest quota_on(const std::string& type, const std::string& key,
                                        std::optional<double> limit) {
    wire::AlterClientQuotasRequest request;
    auto& entry = request.entries.emplace_back();
    auto& everybody = entry.entity.emplace_back();
    everybody.entity_type = type;
    everybody.entity_name.reset();
    auto& change = entry.ops.emplace_back();
    change.key = key;
    change.value = limit.value_or(0);
    change.remove = !limit.has_value();
    return request;
}

/// How long a fresh client waits after so many bytes at once.
int64_t wait_ms(size_t bytes, double limit) {
    return std::lround(static_cast<double>(bytes) / limit * 1000) - 10'000;
}

class Quotas : public ::testing::Test {
  protected:
    explicit Quotas(const metadata::ConfigMap& settings = {}) : world_(settings) {
        world_.node.create_topic("t", 1, {});
    }

    void set_quota(const std::string& key, std::optional<double> limit) {
        const auto answer =
            world_.ask<wire::AlterClientQuotasResponse>(quota_on("client-id", key, limit));
        ASSERT_TRUE(answer && answer->entries.at(0).error_code == 0);
        world_.wait_out_throttle();
    }
    wire::ProduceRequest produce(size_t bytes, int16_t acks = 1) {
        wire::ProduceRequest request;
        request.acks = acks;
        request.timeout_ms = 1000;
        auto& topic = request.topic_data.emplace_back();
        topic.topic_id = world_.topic_id("t");
        topic.partition_data.emplace_back().records = world_.batch({std::string(bytes, 'x')});
        return request;
    }
    wire::FetchRequest fetch(int64_t offset, int32_t replica = -1) {
        wire::FetchRequest request;
        request.min_bytes = 1;
        request.replica_state.replica_id = replica;
        auto& topic = request.topics.emplace_back();
        topic.topic_id = world_.topic_id("t");
        auto& asked = topic.partitions.emplace_back();
        asked.fetch_offset = offset;
        asked.partition_max_bytes = 1 << 20;
        return request;
    }
    static size_t record_bytes(const wire::FetchResponse& answer) {
        size_t bytes = 0;
        for (const auto& topic : answer.responses) {
            for (const auto& partition : topic.partitions) {
                if (partition.records) bytes += partition.records->size();
            }
        }
        return bytes;
    }
    template <class Request>
    static size_t size_of(const Request& request, int16_t version) {
        wire::Writer writer;
        wire::encode_request_head(
            writer, {static_cast<wire::ApiKey>(Request::kApiKey), version, 1, "test"});
        request.encode(writer, version);
        return writer.finish_flat().size();
    }
    broker::ClientQuotas& counted() { return world_.node.node->shard().client_quotas(); }

    HandlerWorld world_;
};

TEST_F(Quotas, NothingIsCountedWithoutOne) {
    EXPECT_FALSE(counted().in_force());
    EXPECT_EQ(world_.ask<wire::ProduceResponse>(produce(500'000))->throttle_time_ms, 0);
    EXPECT_EQ(world_.wait_out_throttle(), Duration{});
}

TEST_F(Quotas, ProduceIsServedAndThenWaits) {
    set_quota("producer_byte_rate", 1000);
    const auto request = produce(15'000);
    const int64_t wait = wait_ms(size_of(request, 13), 1000);
    const auto answer = world_.ask<wire::ProduceResponse>(request, 13);
    ASSERT_TRUE(answer);
    EXPECT_EQ(answer->responses.at(0).partition_responses.at(0).error_code, 0);
    EXPECT_EQ(answer->throttle_time_ms, wait);
    EXPECT_EQ(world_.wait_out_throttle(), milliseconds(wait));
    EXPECT_EQ(world_.ask<wire::ProduceResponse>(produce(1), 13)->throttle_time_ms > 0, true);
    world_.wait_out_throttle();

    set_quota("producer_byte_rate", 1e6);
    EXPECT_EQ(world_.ask<wire::ProduceResponse>(produce(1), 13)->throttle_time_ms, 0)
        << "a new limit holds at once";
    set_quota("producer_byte_rate", std::nullopt);
    EXPECT_FALSE(counted().in_force());
}

TEST_F(Quotas, WithoutAcksTheClientWaitsAllTheSame) {
    set_quota("producer_byte_rate", 1000);
    const auto request = produce(15'000, 0);
    const int64_t wait = wait_ms(size_of(request, 13), 1000);
    world_.send(request, 13);
    EXPECT_EQ(world_.wait_out_throttle(), milliseconds(wait));
    EXPECT_FALSE(world_.closed());
}

TEST_F(Quotas, RequestsSentAheadWaitBehindTheFirstThatIsTooMuch) {
    set_quota("producer_byte_rate", 10'000);
    const auto request = produce(30'000);
    int sent = 0;
    while (counted().charge_produce({"User:ANONYMOUS", "test"}, 0).nanos == 0) {
        world_.send(request, 13);
        ++sent;
        ASSERT_LT(sent, 10);
    }
    EXPECT_EQ(sent, 4) << "100,000 bytes are free, and the last may go beyond";
    for (int i = 0; i < sent; ++i) EXPECT_TRUE(world_.answer<wire::ProduceResponse>(13));
    EXPECT_GT(world_.wait_out_throttle(), seconds(2));
}

TEST_F(Quotas, AConsumerWaitsBeforeHeGetsMore) {
    world_.ask<wire::ProduceResponse>(produce(8000), 13);
    world_.ask<wire::ProduceResponse>(produce(8000), 13);
    set_quota("consumer_byte_rate", 1000);
    const auto first = world_.ask<wire::FetchResponse>(fetch(0), kFetch);
    EXPECT_GT(record_bytes(*first), 8000U);
    EXPECT_LE(record_bytes(*first), 10'000U) << "no more than the whole row allows";
    EXPECT_LE(first->throttle_time_ms, 100) << "for the fields around the records";
    world_.wait_out_throttle();
    const auto second = world_.ask<wire::FetchResponse>(fetch(1), kFetch);
    EXPECT_TRUE(second->responses.empty());
    EXPECT_EQ(second->error_code, 0);
    EXPECT_GT(second->throttle_time_ms, 5000);
    EXPECT_EQ(world_.wait_out_throttle(), milliseconds(second->throttle_time_ms));
    int empty = 0;
    while (record_bytes(*world_.ask<wire::FetchResponse>(fetch(1), kFetch)) == 0) {
        ASSERT_LT(++empty, 5);
        world_.wait_out_throttle();
    }
}

TEST_F(Quotas, ABatchLargerThanTheRowComesWhenTheConsumerHasRested) {
    world_.ask<wire::ProduceResponse>(produce(30'000), 13);
    set_quota("consumer_byte_rate", 1000);
    const auto first = world_.ask<wire::FetchResponse>(fetch(0), kFetch);
    EXPECT_GT(record_bytes(*first), 30'000U);
    EXPECT_NEAR(first->throttle_time_ms, 20'000, 300);
    world_.wait_out_throttle();
    EXPECT_EQ(record_bytes(*world_.ask<wire::FetchResponse>(fetch(0), kFetch)) > 0, true);
}

TEST_F(Quotas, AFollowerNeverWaits) {
    world_.ask<wire::ProduceResponse>(produce(30'000), 13);
    set_quota("consumer_byte_rate", 10);
    set_quota("request_percentage", 0.001);
    world_.node.clock.set_work(milliseconds(100));
    for (int i = 0; i < 3; ++i) {
        EXPECT_EQ(world_.ask<wire::FetchResponse>(fetch(0, 2), kFetch)->throttle_time_ms, 0);
        EXPECT_EQ(world_.wait_out_throttle(), Duration{});
    }
    EXPECT_GT(world_.ask<wire::FetchResponse>(fetch(0), kFetch)->throttle_time_ms, 0);
}

TEST_F(Quotas, RequestTimeIsTheThreads) {
    set_quota("request_percentage", 10);
    world_.node.clock.set_work(milliseconds(100));  // between two looks at the clock
    wire::MetadataRequest request;
    request.topics.emplace();
    int waits = 0;
    for (int i = 0; i < 40; ++i) {
        const auto answer = world_.ask<wire::MetadataResponse>(request, 12);
        EXPECT_LE(answer->throttle_time_ms, 1000);
        waits += answer->throttle_time_ms > 0 ? 1 : 0;
        EXPECT_EQ(world_.wait_out_throttle(), milliseconds(answer->throttle_time_ms));
    }
    // 100 ms before the answer and 100 behind it: five requests use up ten seconds' worth.
    EXPECT_GE(waits, 30);
    EXPECT_LE(waits, 36);
}

TEST_F(Quotas, AnAnswerThatWasKeptTellsTheTimeToWaitToo) {
    world_.node.create_topic("large", static_cast<int32_t>(kKeptPartitionsMin), {});
    wire::MetadataRequest all;
    all.topics.reset();
    for (int16_t version = 1; version <= wire::MetadataRequest::kMaxVersion; ++version) {
        const auto made = world_.ask<wire::MetadataResponse>(all, version);
        EXPECT_FALSE(made->topics.empty());
        EXPECT_EQ(made, (world_.ask<wire::MetadataResponse>(all, version))) << version;
    }
    set_quota("request_percentage", 0.001);
    world_.node.clock.set_work(milliseconds(100));
    const auto waits = [&] { return world_.ask<wire::MetadataResponse>(all, 12)->throttle_time_ms; };
    waits();
    world_.wait_out_throttle();
    EXPECT_GT(waits(), 0);
}

TEST_F(Quotas, TheLargerOfTwoWaitsCounts) {
    set_quota("controller_mutation_rate", 1);
    wire::CreateTopicsRequest request;
    request.timeout_ms = 1000;
    auto& topic = request.topics.emplace_back();
    topic.name = "many";
    topic.num_partitions = 15;
    topic.replication_factor = 1;
    EXPECT_EQ(world_.ask<wire::CreateTopicsResponse>(request, 7)->throttle_time_ms, 0);
    request.topics[0].name = "more";
    set_quota("request_percentage", 0.001);
    world_.node.clock.set_work(seconds(1));
    const auto refused = world_.ask<wire::CreateTopicsResponse>(request, 7);
    EXPECT_EQ(refused->topics.at(0).error_code, 89);
    EXPECT_GT(refused->throttle_time_ms, 3000);
    EXPECT_EQ(world_.wait_out_throttle(), milliseconds(refused->throttle_time_ms));
}

/// The test's connection is on the inter-broker listener, and there is a second listener.
class QuotasBesideNodes : public Quotas {
  protected:
    QuotasBesideNodes()
        : Quotas({{"listeners", "PLAINTEXT://localhost:9092,CLIENTS://localhost:9094,"
                                "CONTROLLER://localhost:9093"},
                  {"listener.security.protocol.map",
                   "PLAINTEXT:PLAINTEXT,CLIENTS:PLAINTEXT,CONTROLLER:PLAINTEXT"},
                  {"inter.broker.listener.name", "PLAINTEXT"}}) {}
};

TEST_F(QuotasBesideNodes, ByteRatesHoldOnTheInterBrokerListenerUnderAnyClientId) {
    set_quota("producer_byte_rate", 1000);
    set_quota("consumer_byte_rate", 1000);
    for (const char* name : {"test", "broker-2-fetcher-0"}) {
        world_.client_id = name;
        EXPECT_GT(world_.ask<wire::ProduceResponse>(produce(50'000), 13)->throttle_time_ms, 0) << name;
        world_.wait_out_throttle();
        EXPECT_GT(world_.ask<wire::FetchResponse>(fetch(0), kFetch)->throttle_time_ms, 0) << name;
        world_.wait_out_throttle();
    }
}

/// Whether a request quota that is far too small throttles Metadata requests with this client id.
bool is_throttled(HandlerWorld& world, const std::string& client_id) {
    world.client_id = client_id;
    world.node.clock.set_work(milliseconds(100));
    wire::MetadataRequest request;
    request.topics.emplace();
    const int32_t wait = world.ask<wire::MetadataResponse>(request, 12)->throttle_time_ms;
    world.wait_out_throttle();
    return wait > 0;
}

TEST_F(QuotasBesideNodes, RequestTimeOfOtherBrokersIsNotCharged) {
    set_quota("request_percentage", 0.001);
    EXPECT_FALSE(is_throttled(world_, "broker-2-survey"));
    for (const char* name : {"test", "broker-", "broker-2", "broker-service", "broker--1"}) {
        EXPECT_TRUE(is_throttled(world_, name)) << name;
    }
}

TEST(QuotasWithAcls, TheClientIdOfABrokerNeedsClusterAction) {
    for (const bool is_broker : {false, true}) {
        HandlerWorld world({{"authorizer.class.name", "org.apache.kafka.metadata.authorizer.StandardAuthorizer"},
                            {"super.users", is_broker ? "User:ANONYMOUS" : "User:broker"}});
        world.node.node->shard().controller().run(quota_on("user", "request_percentage", 0.001), {},
                                                  Reply<metadata::ControllerResponse>([](const auto&) {}));
        world.node.run(seconds(1));
        EXPECT_EQ(is_throttled(world, "broker-2-survey"), !is_broker);
        EXPECT_TRUE(is_throttled(world, "test"));
    }
}

/// One client id on every shard: together they have the limit, not each of them.
TEST(QuotasOfANode, HoldForAllShardsTogether) {
    for (uint64_t seed = 1; seed <= 5; ++seed) {
        ShardsWorld world(3, seed);
        world.node->shard().controller().run(
            quota_on("user", "producer_byte_rate", 10'000), {},
            Reply<metadata::ControllerResponse>([](const auto&) {}));
        world.advance(seconds(1));
        const Instant begin = world.clock.now();
        constexpr Duration kTime = seconds(60);
        size_t bytes = 0;
        for (uint32_t i = 0; i < 6; ++i) world.connect(ShardId{i % 3});
        record::BatchBuilder builder;
        builder.start({});
        const std::string value(4000, 'x');
        record::NewRecord record;
        record.timestamp = world.clock.wall();
        record.value = ByteView(value);
        builder.append(record);
        wire::ProduceRequest request;
        request.acks = -1;
        request.timeout_ms = 1000;
        request.topic_data.emplace_back().name = "t";
        request.topic_data[0].partition_data.emplace_back().records.emplace().append(builder.finish());
        while (world.clock.now() - begin < kTime) {
            for (const auto& client : world.clients) {
                if (client->answered()) client->send(request, 12);
            }
            world.advance(milliseconds(20));
        }
        for (const auto& client : world.clients) bytes += client->answers.size() * value.size();
        // Ten seconds' worth more than a minute's; each shard by itself would let 700,000 through.
        EXPECT_GT(bytes, 600'000U) << "seed " << seed;
        EXPECT_LT(bytes, 900'000U) << "seed " << seed;
    }
}

}  // namespace
}  // namespace millrace::api
