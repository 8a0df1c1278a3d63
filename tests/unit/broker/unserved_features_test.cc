// tests/unit/broker/unserved_features_test.cc: tiered topics on a node without the switch.
#include "millrace/broker/unserved_features.h"

#include <gtest/gtest.h>

#include <map>
#include <string>

#include "millrace/metadata/record.h"
#include "millrace/record/batch_iterator.h"
#include "unit/broker/node_world.h"

namespace millrace::broker {
namespace {

metadata::Record remote_storage_record(const std::string& topic, const std::string& value) {
    wire::ConfigRecord config;
    config.resource_type = static_cast<int8_t>(metadata::ConfigResource::Topic);
    config.resource_name = topic;
    config.name = "remote.storage.enable";
    config.value = value;
    return metadata::Record(config);
}

/// A stopped node. The log of "cold" starts at offset 0, and its first segment is no longer local.
class TieredTopic : public ::testing::Test {
  protected:
    void SetUp() override {
        w.start();
        w.create_topic("plain", 1, {});
        w.create_topic("cold", 1, {{"internal.segment.bytes", "2000"}, {"retention.ms", "60000"}});
        for (int i = 0; i < 50; ++i) {
            ASSERT_EQ(w.produce(*w.partition("cold", 0), "k", std::string(90, 'v')),
                      ErrorCode::None);
        }
        w.stop();
        ASSERT_TRUE(w.disk.remove("/data/cold-0/00000000000000000000.log").ok());
        w.disk.put("/data/log-start-offset-checkpoint", "0\n1\ncold 0 0\n");
    }
    /// What Kafka's controller writes; Millrace's refuses the config.
    void append_to_metadata_log(const metadata::Record& change) {
        const std::string path = "/data/__cluster_metadata-0/00000000000000000000.log";
        const std::string log = w.disk.contents(path);
        record::BatchOptions options;
        for (record::BatchIterator walk{ByteView(log)}; walk.next();) {
            options.base_offset = walk.header().next_offset();
            options.leader_epoch = walk.header().leader_epoch();
        }
        const Buffer value = metadata::encode_record(change);
        record::NewRecord entry;
        entry.timestamp = w.clock.wall();
        entry.value = value.view();
        record::BatchBuilder builder;
        builder.start(options);
        builder.append(entry);
        w.disk.put(path, log + std::string(builder.finish().view().text()));
    }
    void as_kafka_leaves_it() {
        ASSERT_TRUE(w.disk.remove("/data/__cluster_metadata-0/synced-below.deleted").ok());
    }
    std::map<std::string, std::string> files_of_cold() {
        std::map<std::string, std::string> files;
        const auto entries = w.disk.list("/data/cold-0");
        for (const env::DirectoryEntry& entry : *entries)
            files[entry.name] = w.disk.contents("/data/cold-0/" + entry.name);
        return files;
    }
    bool leads(const std::string& topic) {
        return w.node->shard().image().topics.partition(topic, PartitionIndex(0))->has_leader();
    }

    NodeWorld w;
};

void expect_start_refused(NodeWorld& w) {
    const uint64_t writes = w.disk.steps();
    support::NoPeers peers;
    PostedShard port(w.timers);
    node::Node node(env::Env{w.clock, w.timers, w.disk, w.background, port, peers, 1}, *w.config,
                    node::NodeEvents{});
    const Status status = node.start();
    EXPECT_EQ(status.errc(), Errc::Unsupported);
    EXPECT_TRUE(status.message().starts_with(
        "/data holds replicas of tiered topics (remote.storage.enable=true): cold."))
        << status.message();
    EXPECT_EQ(w.disk.steps(), writes);
}

TEST_F(TieredTopic, KafkasDirectoryIsRefusedBeforeTheFirstWrite) {
    append_to_metadata_log(remote_storage_record("cold", " TRUE"));
    w.disk.put("/data/log-start-offset-checkpoint", "0\n0\n");
    as_kafka_leaves_it();
    expect_start_refused(w);
}

TEST_F(TieredTopic, SoIsOneWhoseCheckpointTellsOfRemoteRecords) {
    append_to_metadata_log(remote_storage_record("cold", "true"));
    expect_start_refused(w);
}

TEST_F(TieredTopic, OneThatIsTieredNoMoreOrHasNoReplicaHereIsNoObstacle) {
    append_to_metadata_log(remote_storage_record("cold", "true"));
    append_to_metadata_log(remote_storage_record("cold", "false"));
    append_to_metadata_log(remote_storage_record("plain", "true"));
    w.disk.erase_folder("/data/plain-0");
    as_kafka_leaves_it();
    w.start();
    w.run(seconds(5));
    EXPECT_TRUE(leads("cold"));
    EXPECT_FALSE(leads("plain"));
    EXPECT_FALSE(w.disk.stat("/data/plain-0")->has_value());
}

TEST_F(TieredTopic, AReplicaThatTheStartFindsLaterIsOfflineAndUnchanged) {
    append_to_metadata_log(remote_storage_record("cold", "true"));
    w.disk.put("/data/log-start-offset-checkpoint", "0\n0\n");
    const auto before = files_of_cold();
    w.start();
    w.run(seconds(400));
    EXPECT_FALSE(leads("cold"));
    EXPECT_EQ(w.produce(*w.partition("cold", 0), "k", "v"), ErrorCode::KafkaStorageError);
    EXPECT_EQ(w.produce(*w.partition("plain", 0), "k", "v"), ErrorCode::None);
    w.stop();
    EXPECT_TRUE(files_of_cold() == before);
    EXPECT_EQ(w.disk.contents("/data/log-start-offset-checkpoint"), "0\n1\ncold 0 0\n");
}

TEST_F(TieredTopic, OneThatBecomesTieredGoesOfflineWithAWarning) {
    w.start();
    Shard& shard = w.node->shard();
    metadata::Delta delta(shard.image());
    ASSERT_TRUE(delta.replay(remote_storage_record("cold", "true")).ok());
    const auto warnings = unserved_feature_warnings(shard.image(), delta.image(), delta.changes());
    ASSERT_EQ(warnings.size(), 1U);
    EXPECT_TRUE(warnings[0].starts_with("tiered topics (remote.storage.enable=true): cold."))
        << warnings[0];
    const auto before = files_of_cold();
    shard.publish({std::make_shared<const metadata::Image>(delta.image()), delta.changes()},
                  shard.incarnation());
    w.run(seconds(400));  // past its retention
    EXPECT_FALSE(leads("cold"));
    EXPECT_TRUE(w.partition("cold", 0)->offline());
    EXPECT_TRUE(files_of_cold() == before);
}

TEST(UnservedFeatures, AreNamedByTheirInternalTopics) {
    NodeWorld w;
    w.start();
    const auto warnings_since = [&](const metadata::ImagePtr& before) {
        const metadata::Image& now = w.node->shard().image();
        return unserved_feature_warnings(*before, now, metadata::difference(*before, now));
    };
    EXPECT_TRUE(warnings_since(metadata::empty_image()).empty());
    const metadata::ImagePtr before = w.node->shard().image_pointer();
    w.create_topic("__share_group_state", 1, {});
    w.create_topic("__remote_log_metadata", 1, {});
    const auto warnings = warnings_since(before);
    ASSERT_EQ(warnings.size(), 1U);
    EXPECT_NE(warnings[0].find("__remote_log_metadata"), std::string::npos);
}

}  // namespace
}  // namespace millrace::broker
