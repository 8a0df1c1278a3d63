// tests/unit/broker/partition_dedup_test.cc: message id windows on a whole node: rebuilds, waiting
// batches, config changes, the cleaner and the memory limit.
#include <gtest/gtest.h>

#include "millrace/broker/dedup_windows.h"
#include "millrace/broker/shard.h"
#include "unit/broker/node_world.h"
#include "unit/dedup/id_batches.h"

namespace millrace::broker {
namespace {

using dedup::numbered_ids;
using Ids = std::vector<std::string>;

class DedupNode : public ::testing::Test, public NodeWorld {
  protected:
    struct Append final : PartitionRequest<AppendRecords> {
        void on_answered() override {}
        const ProduceOutcome& outcome() const { return parts.front().outcome; }
    };

    void create(const std::string& name, std::vector<std::pair<std::string, std::string>> configs) {
        configs.emplace_back("dedup.header", dedup::kTestHeader);
        create_topic(name, 1, configs);
    }
    std::shared_ptr<Append> send(const Ids& ids, const record::BatchOptions& options = {},
                                 const std::string& topic = "t") {
        auto append = std::make_shared<Append>();
        append->terms = {-1, seconds(5)};
        AppendRecords::Part& part = append->parts.emplace_back();
        part.topic_id = partition(topic, 0)->topic_id();
        part.partition = PartitionIndex(0);
        part.batch = dedup::batch_with_ids(ids, clock.wall(), options);
        ask_partitions<AppendRecords>(node->shard(), append);
        return append;
    }
    /// How many of them are stored.
    size_t store(const Ids& ids, const std::string& topic = "t") {
        const uint64_t before = figures(topic).duplicates;
        const std::shared_ptr<Append> append = send(ids, {}, topic);
        run(milliseconds(1));
        EXPECT_FALSE(append->waits());
        EXPECT_EQ(append->outcome().error, ErrorCode::None);
        return ids.size() - (figures(topic).duplicates - before);
    }
    DedupFigures figures(const std::string& topic = "t") {
        return node->shard().dedup_windows().figures()[topic];
    }
    /// As a config change does, but the test decides when the background runs.
    void set_window_ids(int32_t ids, const char* header = dedup::kTestHeader) {
        auto changed = std::make_shared<TopicSettings>(partition("t", 0)->settings());
        changed->topic.dedup_window_ids = ids;
        changed->topic.dedup_header = header;
        partition("t", 0)->set_settings(std::move(changed));
    }
    void restart() {
        kill();
        start();
        run(milliseconds(100));
    }
};

TEST_F(DedupNode, ARestartRebuildsTheLastIdsFromSeveralRangesAndSegments) {
    start();
    create("t", {{"dedup.window.ids", "9000"}, {"internal.segment.bytes", "150000"}});
    for (int from = 0; from < 12'000; from += 300) {
        ASSERT_EQ(store(numbered_ids(from, 300)), 300U);
        ASSERT_EQ(store(numbered_ids(from, 100)), 0U);
    }
    ASSERT_GT(partition("t", 0)->log().segment_count(), 2U);
    restart();
    EXPECT_EQ(figures().ids, 9000U);
    EXPECT_EQ(store(numbered_ids(3000, 4500)), 0U);
    EXPECT_EQ(store(numbered_ids(7500, 4500)), 0U);
    EXPECT_EQ(store({"2999"}), 1U);
}

TEST_F(DedupNode, ARebuildTakesTheTimeOfEachSegment) {
    start();
    create("t", {{"dedup.window.ms", "100000"}, {"segment.ms", "1000"}});
    store({"expired"});
    run(seconds(60));
    store({"old"});
    run(seconds(60));
    store({"young"});
    restart();
    EXPECT_EQ(figures().ids, 2U);
    EXPECT_EQ(store({"old", "young"}), 0U);
    run(seconds(45));
    EXPECT_EQ(store({"young"}), 0U);
    EXPECT_EQ(store({"old"}), 1U);
    run(seconds(125));
    EXPECT_EQ(figures().ids, 0U) << "an idle window frees its memory";
}

TEST_F(DedupNode, BatchesWaitInOrderForARebuildThatIncludesUnwrittenOnes) {
    start();
    create("t", {});
    store({"written"});
    const auto unwritten = send({"unwritten"});
    ASSERT_GT(partition("t", 0)->log().deferred_bytes(), 0U);
    set_window_ids(10);
    const auto first = send({"written", "unwritten", "new"});
    const auto second = send({"new"});
    EXPECT_EQ(figures().rebuilding, 1U);
    EXPECT_EQ(partition("t", 0)->log().log_end_offset(), Offset(2));
    run(milliseconds(1));
    EXPECT_EQ(first->outcome().base_offset, 2);
    EXPECT_EQ(second->outcome().base_offset, 5);
    EXPECT_EQ(figures().duplicates, 3U);
}

TEST_F(DedupNode, AMalformedBatchIsRefusedWithoutWaitingForARebuild) {
    start();
    create("t", {});
    store({"a"});
    set_window_ids(10);
    const auto append = std::make_shared<Append>();
    append->terms = {-1, seconds(5)};
    AppendRecords::Part& part = append->parts.emplace_back();
    part.topic_id = partition("t", 0)->topic_id();
    part.partition = PartitionIndex(0);
    std::string bytes(40, '\0');  // shorter than a batch's header
    bytes[11] = 28;               // the length
    bytes[16] = 2;                // the magic
    part.batch = Buffer::copy_of(ByteView(bytes));
    ask_partitions<AppendRecords>(node->shard(), append);
    EXPECT_EQ(figures().rebuilding, 1U);
    EXPECT_FALSE(append->waits());
    EXPECT_NE(append->outcome().error, ErrorCode::None);
    EXPECT_EQ(store({"a", "b"}), 1U);
}

TEST_F(DedupNode, TheWaitEndsAtTheTimeoutOrWhenTheHeaderIsUnset) {
    start();
    create("t", {});
    store({"a"});
    set_window_ids(10);
    const auto late = send({"b"});
    timers.run_posted();
    background.drop_all();  // the device hangs
    run(seconds(4));
    const auto waiting = send({"a"});
    EXPECT_TRUE(late->waits());
    run(seconds(2));
    EXPECT_FALSE(late->waits());
    EXPECT_EQ(late->outcome().error, ErrorCode::RequestTimedOut);
    EXPECT_TRUE(waiting->waits());
    set_window_ids(10, "");
    run(milliseconds(1));
    EXPECT_EQ(waiting->outcome().base_offset, 1);
    EXPECT_EQ(figures().duplicates, 0U);
}

TEST_F(DedupNode, ALaterBatchDoesNotOvertakeOneThatTimedOut) {
    start();
    create("t", {});
    store({"a"});
    const auto as_producer = [this](int32_t sequence, const std::string& id) {
        record::BatchOptions options;
        options.producer_id = ProducerId(4);
        options.producer_epoch = ProducerEpoch(0);
        options.base_sequence = sequence;
        return send({id}, options);
    };
    set_window_ids(10);
    const auto first = as_producer(0, "b");
    timers.run_posted();
    background.drop_all();  // the device hangs
    run(seconds(4));
    const auto second = as_producer(1, "c");
    run(seconds(2));
    ASSERT_EQ(first->outcome().error, ErrorCode::RequestTimedOut);
    set_window_ids(11);  // another rebuild, which succeeds
    run(milliseconds(1));
    EXPECT_EQ(second->outcome().error, ErrorCode::RequestTimedOut);
    const auto first_again = as_producer(0, "b");
    const auto second_again = as_producer(1, "c");
    run(milliseconds(1));
    EXPECT_EQ(first_again->outcome().base_offset, 1);
    EXPECT_EQ(second_again->outcome().base_offset, 2);
    EXPECT_EQ(figures().duplicates, 0U);
}

TEST_F(DedupNode, TheSequenceIsCheckedFirst) {
    start();
    create("t", {});
    const auto as_producer = [this](int32_t sequence, const Ids& ids) {
        record::BatchOptions options;
        options.producer_id = ProducerId(4);
        options.producer_epoch = ProducerEpoch(0);
        options.base_sequence = sequence;
        const auto append = send(ids, options);
        run(milliseconds(1));
        return append->outcome();
    };
    EXPECT_EQ(as_producer(0, {"a", "b"}).base_offset, 0);
    EXPECT_EQ(as_producer(0, {"a", "b"}).base_offset, 0);
    EXPECT_EQ(figures().duplicates, 0U);
    EXPECT_EQ(as_producer(2, {"a", "b"}).base_offset, 2);
    EXPECT_EQ(as_producer(9, {"c"}).error, ErrorCode::OutOfOrderSequenceNumber);
    restart();
    EXPECT_EQ(as_producer(2, {"a", "b"}).base_offset, 2);
    EXPECT_EQ(as_producer(9, {"c"}).error, ErrorCode::OutOfOrderSequenceNumber);
    EXPECT_EQ(as_producer(4, {"c"}).base_offset, 4);
    EXPECT_EQ(figures().duplicates, 0U);
}

TEST_F(DedupNode, TheCleanerWaitsForTheWindow) {
    settings["log.cleaner.backoff.ms"] = "500";
    start();
    create("t", {{"dedup.window.ms", "20000"},
                 {"cleanup.policy", "compact"},
                 {"min.cleanable.dirty.ratio", "0.01"},
                 {"internal.segment.bytes", "1000"}});
    for (int from = 0; from < 200; from += 10) {
        store(numbered_ids(from, 10));
    }
    storage::Log& log = partition("t", 0)->log();
    ASSERT_TRUE(log.flush_blocking().ok());
    const uint64_t size = log.size_bytes();
    run(seconds(20));
    EXPECT_EQ(log.size_bytes(), size);
    run(seconds(3));
    EXPECT_LT(log.size_bytes(), size / 2);
}

TEST_F(DedupNode, TheLargestWindowGivesUpMemory) {
    constexpr uint64_t kLimit = 1 << 20;
    settings["dedup.memory.bytes"] = std::to_string(kLimit);
    start();
    create("t", {});
    create("small", {});
    for (int from = 0; from < 40'000; from += 10'000) {
        store(numbered_ids(from, 10'000));
    }
    EXPECT_EQ(figures().forgotten_for_memory, 0U);
    store(numbered_ids(0, 5000), "small");
    EXPECT_EQ(figures("small").ids, 5000U);
    EXPECT_EQ(figures().forgotten_for_memory, 40'000 - figures().ids);
    EXPECT_GT(figures().short_of_memory_until, clock.now());
    const uint64_t bytes = figures().bytes + figures("small").bytes;
    EXPECT_LE(bytes, kLimit);
    EXPECT_GT(bytes, kLimit / 100 * 98);
    EXPECT_EQ(store({"39999"}), 0U);
    restart();
    EXPECT_LE(figures().bytes + figures("small").bytes, kLimit);
    EXPECT_EQ(figures("small").ids, 5000U);
}

}  // namespace
}  // namespace millrace::broker
