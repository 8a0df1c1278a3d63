// tests/unit/services/captured_offsets_test.cc: retention and compaction wait for a topic's table,
// on the leader and on its follower. No worker runs: the tests report the captured offsets.
#include "millrace/broker/captured_offsets.h"

#include <gtest/gtest.h>

#include "millrace/broker/cluster_client.h"
#include "unit/services/cluster_world.h"

namespace millrace::services {
namespace {

/// Every record has a segment of its own. Node 2 leads and node 3 follows.
class CapturedOffsets : public ::testing::Test {
  protected:
    struct Report final : broker::PartitionRequest<broker::SetCapturedOffsets> {
        void on_answered() override {}
    };
    using Starts = std::pair<int64_t, int64_t>;

    ClusterWorld world{3,
                       {{"table.url", "file:///lake"},
                        {"log.initial.task.delay.ms", "100"},
                        {"log.retention.check.interval.ms", "200"},
                        {"log.cleaner.backoff.ms", "200"}}};
    broker::ClusterClient client{world.shard(1), env::PeerPurpose::Survey, "test"};

    void create(metadata::ConfigMap configs) {
        configs.insert({{"table.enable", "true"}, {"internal.segment.bytes", "100"}});
        world.create_topic("t", {{2, 3}}, configs);
        append(10);
    }
    void append(int count) {
        int appended = 0;
        for (int i = 0; i < count; ++i) {
            client.append({"t", PartitionIndex(0)}, {{"key", "value"}}, {},
                          [&](broker::Appended one) { appended += one.error == ErrorCode::None; });
        }
        ASSERT_TRUE(world.run_until([&] { return appended == count; }));
    }
    broker::Partition& replica(int32_t node) {
        broker::Shard& shard = world.shard(node);
        return *shard.partition(shard.image().topics.find("t")->id, PartitionIndex(0));
    }
    void report(int64_t offset, const std::string& table = "t", int32_t epochs_ago = 0) {
        const auto request = std::make_shared<Report>();
        auto& part = request->parts.emplace_back();
        part.topic_id = replica(2).topic_id();
        part.partition = PartitionIndex(0);
        part.leader_epoch = LeaderEpoch(replica(2).leader_epoch().value - epochs_ago);
        part.table = table;
        part.offset = Offset(offset);
        broker::ask_partitions<broker::SetCapturedOffsets>(world.shard(2), request);
    }
    void set(const std::string& key, const std::string& value) {
        wire::IncrementalAlterConfigsRequest request;
        auto& resource = request.resources.emplace_back();
        resource.resource_type = static_cast<int8_t>(metadata::ConfigResource::Topic);
        resource.resource_name = "t";
        auto& entry = resource.configs.emplace_back();
        entry.name = key;
        entry.value = value;
        using Response = wire::IncrementalAlterConfigsResponse;
        ASSERT_EQ(world.command<Response>(request).responses.at(0).error_code, 0);
    }
    /// Of both logs, after retention has run.
    Starts starts() {
        world.run(seconds(3));
        return {replica(2).log().log_start_offset().value,
                replica(3).log().log_start_offset().value};
    }
    /// Of both logs, after the cleaner has run. The batches have one size.
    Starts records() {
        world.run(seconds(5));
        const auto count = [&](int32_t node) {
            return static_cast<int64_t>(replica(node).log().size_bytes() / batch_bytes);
        };
        return {count(2), count(3)};
    }
    uint64_t batch_bytes = 1;
};

TEST_F(CapturedOffsets, RetentionDeletesOnlyWhatTheTableHas) {
    create({{"retention.ms", "1"}});
    EXPECT_EQ(starts(), Starts(0, 0));
    report(4);
    EXPECT_EQ(starts(), Starts(4, 4));
    report(8, "another");
    report(8, "t", 1);
    EXPECT_EQ(starts(), Starts(4, 4));
    set("table.enable", "false");
    EXPECT_EQ(starts(), Starts(10, 10));
}

TEST_F(CapturedOffsets, ANewNameHoldsEverythingAgain) {
    create({});
    report(10);
    world.run(seconds(2));
    set("table.name", "second");
    set("retention.bytes", "1");
    EXPECT_EQ(starts(), Starts(0, 0));
    report(3, "second");
    EXPECT_EQ(starts(), Starts(3, 3));
}

TEST_F(CapturedOffsets, DeleteRecordsIsObeyed) {
    create({});
    EXPECT_EQ(replica(2).delete_records(6).error, ErrorCode::None);
    EXPECT_EQ(starts(), Starts(6, 6));
    EXPECT_EQ(replica(2).log().segment_count(), 4U);
}

/// A follower compacts by itself, so this shows that it learns the offset without new records.
TEST_F(CapturedOffsets, BothReplicasCompactOnlyWhatTheTableHas) {
    create({{"cleanup.policy", "compact"}, {"min.cleanable.dirty.ratio", "0.01"}});
    batch_bytes = replica(2).log().size_bytes() / 10;
    EXPECT_EQ(records(), Starts(10, 10));
    report(4);
    EXPECT_EQ(records(), Starts(7, 7));
    report(6);
    EXPECT_EQ(records(), Starts(5, 5));
}

}  // namespace
}  // namespace millrace::services
