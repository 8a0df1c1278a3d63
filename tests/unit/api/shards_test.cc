// tests/unit/api/shards_test.cc: requests for partitions of other shards: the same answers as on one
// shard, nothing lost, nothing overtaken, whatever happens in between.
#include <gtest/gtest.h>

#include <map>
#include <set>

#include "millrace/broker/fetch_sessions.h"
#include "millrace/record/batch_iterator.h"
#include "millrace/wire/gen/delete_records_request.h"
#include "millrace/wire/gen/delete_records_response.h"
#include "millrace/wire/gen/describe_producers_request.h"
#include "millrace/wire/gen/fetch_request.h"
#include "millrace/wire/gen/fetch_response.h"
#include "millrace/wire/gen/list_offsets_request.h"
#include "millrace/wire/gen/offset_for_leader_epoch_request.h"
#include "millrace/wire/gen/produce_request.h"
#include "millrace/wire/gen/produce_response.h"
#include "unit/api/shards_world.h"

namespace millrace::api {
namespace {

using Client = ShardsWorld::Client;

constexpr int16_t kProduce = 12;
constexpr int16_t kFetch = 12;

Buffer batch_of(const std::vector<std::string>& values) {
    record::BatchBuilder builder;
    builder.start({});
    for (const std::string& value : values) {
        record::NewRecord record;
        record.timestamp = WallMs{1'700'000'000'000};
        record.value = ByteView(value);
        builder.append(record);
    }
    return builder.finish();
}

void add_records(wire::ProduceRequest& request, int32_t partition, Buffer batch) {
    if (request.topic_data.empty()) request.topic_data.emplace_back().name = "t";
    auto& data = request.topic_data.front().partition_data.emplace_back();
    data.index = partition;
    data.records.emplace().append(std::move(batch));
}

wire::FetchRequest fetch_from(const std::vector<std::pair<int32_t, int64_t>>& positions) {
    wire::FetchRequest request;
    request.max_bytes = 1 << 20;
    request.min_bytes = 1;
    auto& topic = request.topics.emplace_back();
    topic.topic = "t";
    for (const auto& [partition, offset] : positions) {
        auto& asked = topic.partitions.emplace_back();
        asked.partition = partition;
        asked.fetch_offset = offset;
        asked.partition_max_bytes = 1 << 20;
    }
    return request;
}

std::vector<std::string> values_of(const wire::FetchResponse& response, int32_t partition) {
    std::vector<std::string> values;
    for (const auto& topic : response.responses) {
        for (const auto& data : topic.partitions) {
            if (data.partition_index != partition || !data.records) continue;
            const Buffer bytes = *data.records->flatten();
            record::BatchIterator batches(bytes.view());
            while (batches.next()) {
                const record::BatchView batch = batches.batch();
                record::RecordIterator records(batch.payload(), batch.record_count());
                record::RecordView record;
                while (records.next(record)) values.emplace_back(record.value->text());
            }
        }
    }
    return values;
}

// --- the same answers

/// One step of a connection that has partitions for itself, so that its answers depend on nobody.
void ask_something(Client& client, Rng& rng, const std::vector<int32_t>& own, int step) {
    const auto some = [&] {
        std::set<int32_t> chosen;
        for (uint64_t i = 0; i <= rng.below(3); ++i) chosen.insert(own[rng.below(own.size())]);
        return std::vector<int32_t>(chosen.begin(), chosen.end());
    };
    switch (rng.below(7)) {
        case 0: {
            std::vector<std::pair<int32_t, int64_t>> positions;
            for (const int32_t partition : some()) positions.emplace_back(partition, rng.below(4));
            wire::FetchRequest request = fetch_from(positions);
            request.isolation_level = static_cast<int8_t>(rng.below(2));
            return client.send(request, kFetch);
        }
        case 1: {
            wire::ListOffsetsRequest request;
            request.replica_id = -1;
            auto& topic = request.topics.emplace_back();
            topic.name = "t";
            for (const int32_t partition : some()) {
                auto& asked = topic.partitions.emplace_back();
                asked.partition_index = partition;
                asked.timestamp = rng.between(-4, 0);
            }
            return client.send(request, 8);
        }
        case 2: {
            wire::OffsetForLeaderEpochRequest request;
            auto& topic = request.topics.emplace_back();
            topic.topic = "t";
            for (const int32_t partition : some()) {
                auto& asked = topic.partitions.emplace_back();
                asked.partition = partition;
                asked.leader_epoch = static_cast<int32_t>(rng.below(2));
            }
            return client.send(request, 4);
        }
        case 3: {
            wire::DeleteRecordsRequest request;
            request.timeout_ms = 1000;
            auto& topic = request.topics.emplace_back();
            topic.name = "t";
            for (const int32_t partition : some()) {
                auto& asked = topic.partitions.emplace_back();
                asked.partition_index = partition;
                asked.offset = rng.between(-1, 3);
            }
            return client.send(request, 2);
        }
        case 4: {
            wire::DescribeProducersRequest request;
            auto& topic = request.topics.emplace_back();
            topic.name = "t";
            topic.partition_indexes = some();
            topic.partition_indexes.push_back(kPartitions + 1);
            return client.send(request, 0);
        }
        default: break;
    }
    // Several in a row, which take effect in their order.
    for (uint64_t i = 0; i <= rng.below(3); ++i) {
        wire::ProduceRequest request;
        request.acks = rng.chance(1, 2) ? int16_t{-1} : int16_t{1};
        request.timeout_ms = 1000;
        for (const int32_t partition : some()) {
            Buffer batch = batch_of({std::to_string(step), std::to_string(i)});
            if (rng.chance(1, 8)) batch.mutable_data()[batch.size() - 1] ^= 1;  // a wrong checksum
            add_records(request, partition, std::move(batch));
        }
        if (rng.chance(1, 8)) add_records(request, kPartitions + 7, batch_of({"nowhere"}));
        client.send(request, kProduce);
    }
}

std::vector<std::vector<std::string>> answers_on(uint32_t shards, uint64_t seed) {
    constexpr uint32_t kConnections = 3;
    ShardsWorld world(shards, seed * 10 + shards);
    Rng script(seed);
    std::vector<std::vector<int32_t>> own(kConnections);
    for (int32_t i = 0; i < kPartitions; ++i) {
        own[static_cast<size_t>(i) % kConnections].push_back(i);
    }
    for (uint32_t i = 0; i < kConnections; ++i) world.connect(ShardId{i % shards});
    for (int step = 0; step < 30; ++step) {
        for (uint32_t i = 0; i < kConnections; ++i) {
            ask_something(*world.clients[i], script, own[i], step);
        }
        world.settle();
        for (const auto& client : world.clients) {
            EXPECT_TRUE(client->answered()) << "seed " << seed << ", " << shards << " shards";
        }
    }
    std::vector<std::vector<std::string>> answers;
    for (const auto& client : world.clients) answers.push_back(client->answers);
    return answers;
}

TEST(SeveralShards, AnswerAsOneDoes) {
    for (uint64_t seed = 1; seed <= 6; ++seed) {
        const auto expected = answers_on(1, seed);
        for (uint32_t shards = 2; shards <= 4; ++shards) {
            ASSERT_EQ(answers_on(shards, seed), expected)
                << "seed " << seed << ", " << shards << " shards";
        }
    }
}

// --- order, and what happens in between

/// Connections of all shards write into the same partitions, some go, partitions fail or get another
/// leader, and connections move between the shards. What is acknowledged is there once, and in the order of
/// its connection. Returns how many moves there were.
int write_together(uint64_t seed, bool faults) {
    int moves = 0;
    Rng rng(seed);
    const auto shards = static_cast<uint32_t>(1 + rng.below(4));
    ShardsWorld world(shards, seed);
    constexpr int32_t kShared = 4;
    std::set<int32_t> lost;  // partitions
    for (uint32_t i = 0; i < 4; ++i) world.connect(ShardId{i % shards});
    std::vector<std::vector<int32_t>> asked(world.clients.size());  // partition of each request
    for (int step = 0; step < 60; ++step) {
        const size_t at = rng.below(world.clients.size());
        Client& client = *world.clients[at];
        const auto partition = static_cast<int32_t>(rng.below(kShared));
        wire::ProduceRequest request;
        request.acks = rng.chance(1, 2) ? int16_t{-1} : int16_t{1};
        request.timeout_ms = 1000;
        add_records(request, partition,
                    batch_of({std::to_string(at) + ":" + std::to_string(client.sent)}));
        client.send(request, kProduce);
        asked[at].push_back(partition);
        for (uint64_t i = rng.below(6); i > 0; --i) world.step();
        if (rng.chance(1, 3)) {
            Client& mover = *world.clients[rng.below(world.clients.size())];
            moves += mover.move_to(ShardId{static_cast<uint32_t>(rng.below(shards))}) ? 1 : 0;
        }
        if (faults && rng.chance(1, 20)) {
            const auto gone = static_cast<int32_t>(rng.below(kShared));
            lost.insert(gone);
            world.on_owner(gone, [&](broker::Partition& here) {
                if (rng.chance(1, 2)) return here.go_offline();
                metadata::PartitionImage moved = *world.topic().partition(PartitionIndex(gone));
                moved.leader = NodeId(2);
                moved.leader_epoch = LeaderEpoch(here.leader_epoch().value + 1);
                EXPECT_TRUE(here.apply(moved).ok());
            });
        }
        if (faults && rng.chance(1, 40)) world.clients[rng.below(world.clients.size())]->close();
    }
    world.settle();

    std::map<int32_t, std::map<int64_t, std::string>> acknowledged;  // partition, offset
    for (size_t i = 0; i < world.clients.size(); ++i) {
        const Client& client = *world.clients[i];
        EXPECT_FALSE(client.moving);
        EXPECT_TRUE(!client.session || client.answered()) << "seed " << seed;
        std::map<int32_t, int64_t> last;
        for (size_t k = 0; k < client.answers.size(); ++k) {
            const auto response = client.answer<wire::ProduceResponse>(k, kProduce);
            const auto& answer = response.responses.at(0).partition_responses.at(0);
            EXPECT_EQ(answer.index, asked[i][k]);
            if (answer.error_code != 0) {
                EXPECT_TRUE(lost.contains(answer.index)) << "seed " << seed;
                continue;
            }
            const auto before = last.try_emplace(answer.index, -1).first;
            EXPECT_GT(answer.base_offset, std::exchange(before->second, answer.base_offset));
            const bool added =
                acknowledged[answer.index]
                    .emplace(answer.base_offset, std::to_string(i) + ":" + std::to_string(k))
                    .second;
            EXPECT_TRUE(added) << "two records at one offset, seed " << seed;
        }
    }
    Client& reader = world.connect(ShardId{0});
    for (int32_t partition = 0; partition < kShared; ++partition) {
        if (lost.contains(partition)) continue;
        reader.send(fetch_from({{partition, 0}}), kFetch);
        world.settle();
        const auto values = values_of(
            reader.answer<wire::FetchResponse>(reader.answers.size() - 1, kFetch), partition);
        for (const auto& [offset, value] : acknowledged[partition]) {
            const bool found = static_cast<size_t>(offset) < values.size() && values[static_cast<size_t>(offset)] == value;
            EXPECT_TRUE(found) << value << ", seed " << seed;
        }
    }
    return moves;
}

TEST(SeveralShards, KeepTheOrderOfAConnection) {
    int moves = 0;
    for (uint64_t seed = 1; seed <= 20; ++seed) moves += write_together(seed, false);
    EXPECT_GT(moves, 20);
}

TEST(SeveralShards, AnswerWhateverHappensInBetween) {
    for (uint64_t seed = 100; seed <= 150; ++seed) write_together(seed, true);
}

// --- moves

TEST(SeveralShards, AConnectionWantsToBeWhereItsPartitionsAre) {
    ShardsWorld world(3, 1);
    const ShardId owner = broker::owner_of(world.topic().id, PartitionIndex(0), 3);
    Client& client = world.connect(ShardId{(owner.value + 1) % 3});
    const auto preferred = [&] {
        std::optional<ShardId> shard;
        world.port.on(client.shard, [&] { shard = client.session->preferred_shard(world.clock.now()); });
        return shard;
    };
    for (int i = 0; i < 10; ++i) client.send(fetch_from({{0, 0}, {3, 0}}), kFetch);  // of the same shard
    world.settle();
    EXPECT_EQ(preferred(), owner);
    EXPECT_EQ(preferred(), std::nullopt) << "once";
    ASSERT_TRUE(client.move_to(owner));
    world.settle();
    const size_t messages = world.port.posted();
    client.send(fetch_from({{0, 0}}), kFetch);
    world.settle();
    EXPECT_TRUE(client.answered());
    EXPECT_EQ(world.port.posted(), messages) << "all is at home";
}

TEST(SeveralShards, AFetchSessionGoesAlong) {
    ShardsWorld world(2, 5);
    Client& client = world.connect(ShardId{0});
    wire::FetchRequest fetch = fetch_from({{0, 0}, {1, 0}, {2, 0}});
    fetch.session_epoch = 0;
    client.send(fetch, kFetch);
    world.settle();
    fetch.session_id = client.answer<wire::FetchResponse>(0, kFetch).session_id;
    ASSERT_NE(fetch.session_id, 0);
    fetch.topics.clear();
    for (int32_t epoch = 1; epoch <= 6; ++epoch) {
        ASSERT_TRUE(client.move_to(ShardId{static_cast<uint32_t>(epoch) % 2}));
        fetch.session_epoch = epoch;
        client.send(fetch, kFetch);  // while it is on its way
        world.settle();
        const auto response = client.answer<wire::FetchResponse>(static_cast<size_t>(epoch), kFetch);
        EXPECT_EQ(response.error_code, 0);
        EXPECT_EQ(response.session_id, fetch.session_id);
    }
    size_t sessions = 0;
    for (uint32_t i = 0; i < 2; ++i) sessions += world.node->shard(ShardId{i}).fetch_sessions().session_count();
    EXPECT_EQ(sessions, 1U);
}

TEST(SeveralShards, AnotherConnectionGoesOnWithAFetchSession) {
    ShardsWorld w(3, 5);
    ShardsWorld::Client& first = w.connect(ShardId{1});
    wire::FetchRequest fetch = fetch_from({{0, 0}, {1, 0}, {2, 0}});
    fetch.session_epoch = 0;
    first.send(fetch, kFetch);
    w.settle();
    fetch.session_id = first.answer<wire::FetchResponse>(0, kFetch).session_id;
    ASSERT_GT(fetch.session_id, 0);
    first.close();
    fetch.topics.clear();  // the session knows them
    for (const uint32_t shard : {0U, 2U, 1U}) {
        ShardsWorld::Client& next = w.connect(ShardId{shard});
        fetch.session_epoch += 1;
        next.send(fetch, kFetch);
        w.settle();
        ASSERT_TRUE(next.answered());
        EXPECT_EQ(next.answer<wire::FetchResponse>(0, kFetch).error_code, 0) << "on shard " << shard;
    }
    fetch.session_id = 12345;
    ShardsWorld::Client& stranger = w.connect(ShardId{0});
    stranger.send(fetch, kFetch);
    w.settle();
    EXPECT_EQ(static_cast<ErrorCode>(stranger.answer<wire::FetchResponse>(0, kFetch).error_code),
              ErrorCode::FetchSessionIdNotFound);
}

TEST(SeveralShards, NobodyLeavesBeforeTheLastAnswerIsSent) {
    ShardsWorld world(2, 3);
    Client& client = world.connect(ShardId{0});
    EXPECT_FALSE(client.move_to(ShardId{1})) << "it asked for nothing yet";
    wire::FetchRequest poll = fetch_from({{0, 0}, {1, 0}});
    poll.max_wait_ms = 500;
    client.send(poll, kFetch);
    for (int i = 0; i < 40; ++i) {
        world.advance(milliseconds(12));
        ASSERT_FALSE(client.move_to(ShardId{1})) << "a long poll waits";
    }
    world.advance(milliseconds(100));
    ASSERT_TRUE(client.answered());
    // The half of a request goes along.
    client.send(fetch_from({{0, 0}, {1, 0}}), kFetch);
    const std::string rest = client.to_send.substr(9);
    client.to_send.resize(9);
    world.settle();
    EXPECT_TRUE(client.move_to(ShardId{1}));
    client.to_send = rest;
    world.settle();
    EXPECT_TRUE(client.answered());
}

TEST(SeveralShards, WhoIsToLeaveServesNoMoreForAMoment) {
    ShardsWorld world(2, 3);
    Client& client = world.connect(ShardId{0});
    client.send(fetch_from({{0, 0}}), kFetch);
    world.settle();
    world.port.on(client.shard, [&] { client.session->pause(world.clock.now()); });
    client.send(fetch_from({{1, 0}}), kFetch);
    world.settle();
    EXPECT_FALSE(client.answered());
    ASSERT_TRUE(client.move_to(ShardId{1}));
    world.settle();
    EXPECT_TRUE(client.answered()) << "no pause goes along";
    world.port.on(client.shard, [&] { client.session->pause(world.clock.now()); });
    client.send(fetch_from({{1, 0}}), kFetch);
    world.advance(kMovePauseMax);
    world.settle();
    EXPECT_TRUE(client.answered()) << "it goes on where it is";
}

// --- long polls

TEST(SeveralShards, ALongPollHearsOfRecordsOnEveryShard) {
    for (uint64_t seed = 1; seed <= 40; ++seed) {
        Rng rng(seed);
        const auto shards = static_cast<uint32_t>(1 + rng.below(4));
        ShardsWorld world(shards, seed);
        Client& reader = world.connect(ShardId{static_cast<uint32_t>(rng.below(shards))});
        Client& writer = world.connect(ShardId{static_cast<uint32_t>(rng.below(shards))});
        std::vector<std::pair<int32_t, int64_t>> positions;
        for (int32_t i = 0; i < kPartitions; ++i) positions.emplace_back(i, 0);
        wire::FetchRequest poll = fetch_from(positions);
        poll.max_wait_ms = 10'000;
        const bool many = rng.chance(1, 2);
        const size_t batches = many ? 8 : 1;
        poll.min_bytes = static_cast<int32_t>(batch_of({"value"}).size() * batches);
        const Instant start = world.clock.now();
        reader.send(poll, kFetch);
        // The first records may come before, while and after the poll begins to wait.
        for (uint64_t i = rng.below(12); i > 0; --i) world.step();
        for (size_t i = 0; i < batches; ++i) {
            wire::ProduceRequest request;
            request.acks = 1;
            add_records(request, static_cast<int32_t>(rng.below(kPartitions)), batch_of({"value"}));
            writer.send(request, kProduce);
            if (rng.chance(1, 2)) world.settle();
        }
        world.settle();
        ASSERT_TRUE(reader.answered()) << "seed " << seed << ", " << shards << " shards";
        EXPECT_EQ(world.clock.now(), start) << "not only at its end";
        const auto response = reader.answer<wire::FetchResponse>(0, kFetch);
        size_t count = 0;
        for (int32_t i = 0; i < kPartitions; ++i) count += values_of(response, i).size();
        EXPECT_EQ(count, batches);
    }
}

TEST(SeveralShards, ALongPollEndsInTimeAndLeavesNothingBehind) {
    for (uint32_t shards = 1; shards <= 4; ++shards) {
        ShardsWorld world(shards, shards);
        Client& reader = world.connect(ShardId{shards - 1});
        wire::FetchRequest poll = fetch_from({{0, 0}, {1, 0}, {2, 0}, {3, 0}, {4, 0}});
        poll.max_wait_ms = 500;
        for (int round = 0; round < 3; ++round) {
            reader.send(poll, kFetch);
            world.advance(milliseconds(499));
            EXPECT_FALSE(reader.answered());
            world.advance(milliseconds(2));
            ASSERT_TRUE(reader.answered()) << shards << " shards";
        }
        for (int32_t i = 0; i < 5; ++i) {
            world.on_owner(i, [](broker::Partition& partition) {
                EXPECT_TRUE(partition.watches().empty());
            });
        }
    }
}

/// A consumer with an incremental session over all partitions, which has read each to its end.
class Follower {
  public:
    Follower(ShardsWorld& world, ShardId shard) : world_(world), client_(world.connect(shard)) {
        std::vector<std::pair<int32_t, int64_t>> positions;
        for (int32_t i = 0; i < kPartitions; ++i) positions.emplace_back(i, 0);
        for (int i = 0; i < 3; ++i) {
            ask(std::exchange(positions, {}), 0);
            world.settle();
            id_ = response().session_id;
        }
    }
    void ask(const std::vector<std::pair<int32_t, int64_t>>& moved, int32_t wait_ms) {
        wire::FetchRequest request = fetch_from(moved);
        if (moved.empty()) request.topics.clear();
        request.session_id = id_;
        request.session_epoch = epoch_++;
        request.max_wait_ms = wait_ms;
        client_.send(request, kFetch);
    }
    bool answered() const { return client_.answered(); }
    wire::FetchResponse response() const {
        return client_.answer<wire::FetchResponse>(client_.answers.size() - 1, kFetch);
    }
    std::vector<uint64_t> reads_by_partition() {
        std::vector<uint64_t> reads;
        for (int32_t i = 0; i < kPartitions; ++i) {
            world_.on_owner(i, [&](broker::Partition& one) { reads.push_back(one.traffic().fetch_requests); });
        }
        return reads;
    }

  private:
    ShardsWorld& world_;
    Client& client_;
    int32_t id_ = 0;
    int32_t epoch_ = 0;
};

void write_one(Client& writer, int32_t partition) {
    wire::ProduceRequest request;
    request.acks = 1;
    add_records(request, partition, batch_of({"value"}));
    writer.send(request, kProduce);
}

TEST(SeveralShards, ARecordCostsNoReadOfIdlePartitionsAndNoMessageToTheirShards) {
    constexpr size_t kRecords = 20;
    for (const uint32_t shards : {2U, 4U, 12U}) {
        ShardsWorld world(shards, shards);
        const ShardId owner = broker::owner_of(world.topic().id, PartitionIndex(0), shards);
        Follower reader(world, ShardId{(owner.value + 1) % shards});
        Client& writer = world.connect(owner);
        std::vector<uint64_t> before = reader.reads_by_partition();
        const size_t messages = world.port.posted();
        for (size_t i = 0; i < kRecords; ++i) {
            reader.ask({{0, static_cast<int64_t>(i)}}, 10'000);
            world.settle();
            write_one(writer, 0);
            world.settle();
            ASSERT_TRUE(reader.answered());
            ASSERT_EQ(values_of(reader.response(), 0).size(), 1U);
        }
        // A read and its answer before the wait, the report, and a read and its answer after it.
        EXPECT_LE(world.port.posted() - messages, 5 * kRecords) << shards << " shards";
        before[0] += 2 * kRecords;
        EXPECT_EQ(reader.reads_by_partition(), before) << shards << " shards";
    }
}

TEST(SeveralShards, ASessionHearsOfEveryRecordWheneverItComes) {
    for (uint64_t seed = 1; seed <= 30; ++seed) {
        Rng rng(seed);
        const auto shards = static_cast<uint32_t>(1 + rng.below(4));
        ShardsWorld world(shards, seed);
        Follower reader(world, ShardId{static_cast<uint32_t>(rng.below(shards))});
        Client& writer = world.connect(ShardId{static_cast<uint32_t>(rng.below(shards))});
        std::map<int32_t, int64_t> ends;
        std::vector<std::pair<int32_t, int64_t>> moved;
        for (int round = 0; round < 30; ++round) {
            const auto partition = static_cast<int32_t>(rng.below(kPartitions));
            write_one(writer, partition);
            const bool waits = rng.chance(2, 3);
            // A request that does not wait gets the record if it was acknowledged before.
            while (!waits && !writer.answered()) world.step();
            for (uint64_t i = rng.below(8); waits && i > 0; --i) world.step();
            reader.ask(moved, waits ? 10'000 : 0);
            world.settle();
            ASSERT_TRUE(reader.answered()) << "seed " << seed;
            ASSERT_EQ(values_of(reader.response(), partition).size(), 1U) << "seed " << seed;
            moved = {{partition, ++ends[partition]}};
        }
    }
}

TEST(SeveralShards, AnAnswerThatIsFullDoesNotWaitForMore) {
    ShardsWorld world(2, 1);
    Client& client = world.connect(ShardId{0});
    wire::ProduceRequest records;
    records.acks = 1;
    for (const int32_t partition : {0, 1}) add_records(records, partition, batch_of({std::string(1000, 'x')}));
    client.send(records, kProduce);
    world.settle();
    wire::FetchRequest poll = fetch_from({{0, 0}, {1, 0}});
    poll.max_wait_ms = 10'000;
    poll.min_bytes = 1400;
    poll.max_bytes = 1500;
    client.send(poll, kFetch);
    world.settle();
    EXPECT_TRUE(client.answered());
}

}  // namespace
}  // namespace millrace::api
