// tests/unit/broker/log_dir_space_test.cc: a node whose disk fills up, and gets space back.
#include <gtest/gtest.h>

#include <string>

#include "unit/broker/node_world.h"

namespace millrace::broker {
namespace {

constexpr uint64_t kMiB = uint64_t{1} << 20;
constexpr uint64_t kDiskBytes = 64 * kMiB;
std::string half_a_mebibyte() { return std::string(kMiB / 2, 'v'); }

class FullDisk : public ::testing::Test {
  protected:
    void SetUp() override { w.disk.set_capacity_bytes(kDiskBytes); }
    uint64_t free_bytes() { return w.disk.space("/data")->usable_bytes; }
    /// Until it refuses; returns how many records were taken.
    int64_t fill(const std::string& topic) {
        for (int64_t taken = 0; taken < 1000; ++taken) {
            const ErrorCode error = w.produce(*w.partition(topic, 0), "k", half_a_mebibyte());
            w.run({});
            if (error == ErrorCode::None) continue;
            EXPECT_EQ(error, ErrorCode::KafkaStorageError);
            return taken;
        }
        ADD_FAILURE() << "never full";
        return -1;
    }
    void delete_topic(const std::string& name) {
        wire::DeleteTopicsRequest request;
        request.timeout_ms = 1000;
        request.topic_names.push_back(name);
        w.node->shard().controller().run(std::move(request), {},
                                         Reply<metadata::ControllerResponse>([](const auto&) {}));
    }
    int64_t readable(const std::string& topic) {
        PartitionFetch fetch;
        fetch.max_bytes = 1 << 30;
        fetch.min_one_message = true;
        const PartitionRead read = w.partition(topic, 0)->read(fetch);
        EXPECT_EQ(read.error, ErrorCode::None);
        return read.high_watermark;
    }

    NodeWorld w;
};

TEST_F(FullDisk, ProduceStopsBeforeItIsFullAndGoesOnWhenRecordsAreDeleted) {
    w.start();
    w.create_topic("t", 1, {});
    const int64_t taken = fill("t");
    EXPECT_GT(taken, 80);
    EXPECT_GT(free_bytes(), 5 * kMiB);
    EXPECT_EQ(readable("t"), taken);
    // Markers and the records of coordinators still find room.
    record::BatchBuilder builder;
    builder.start({});
    record::NewRecord record;
    record.key = ByteView("group");
    builder.append(record);
    EXPECT_EQ(w.partition("t", 0)->append_internal(builder.finish()).error, ErrorCode::None);

    EXPECT_EQ(w.partition("t", 0)->delete_records(-1).error, ErrorCode::None);
    w.run(seconds(5));  // neither the segment's end nor file.delete.delay.ms is waited for
    EXPECT_GT(free_bytes(), 50 * kMiB);
    EXPECT_EQ(w.produce(*w.partition("t", 0), "k", "v"), ErrorCode::None);
    EXPECT_EQ(w.fatal, "");
}

TEST_F(FullDisk, SomebodyElseTakesAllAtOnce) {
    w.start();
    w.create_topic("t", 1, {});
    w.create_topic("other", 1, {});
    for (int i = 0; i < 10; ++i) {
        ASSERT_EQ(w.produce(*w.partition("t", 0), "k", half_a_mebibyte()), ErrorCode::None);
        ASSERT_EQ(w.produce(*w.partition("other", 0), "k", half_a_mebibyte()), ErrorCode::None);
    }
    w.run(seconds(1));
    w.disk.set_capacity_bytes(w.disk.used_bytes());
    // More than what is set aside: undone. The next finds out before it writes.
    EXPECT_EQ(w.produce(*w.partition("t", 0), "k", std::string(kMiB - 1000, 'v')),
              ErrorCode::KafkaStorageError);
    EXPECT_EQ(w.produce(*w.partition("t", 0), "k", "v"), ErrorCode::KafkaStorageError);
    EXPECT_EQ(w.partition("t", 0)->log().log_end_offset(), Offset(10));
    w.run(seconds(120));  // checkpoints, and the metadata log goes on
    EXPECT_EQ(w.fatal, "");

    w.kill();
    w.start();
    EXPECT_EQ(readable("t"), 10);
    EXPECT_EQ(w.produce(*w.partition("t", 0), "k", "v"), ErrorCode::KafkaStorageError);
    delete_topic("other");
    w.run(seconds(5));
    EXPECT_EQ(w.produce(*w.partition("t", 0), "k", "v"), ErrorCode::None);
    EXPECT_EQ(w.partition("t", 0)->log().log_end_offset(), Offset(11));
    w.stop();
    EXPECT_EQ(w.fatal, "");
}

TEST_F(FullDisk, ALowerRetentionIsFeltAtOnce) {
    w.start();
    w.create_topic("t", 1, {{"segment.bytes", std::to_string(4 * kMiB)}});
    const int64_t taken = fill("t");
    w.run(seconds(20));
    EXPECT_EQ(w.produce(*w.partition("t", 0), "k", "v"), ErrorCode::KafkaStorageError);
    wire::IncrementalAlterConfigsRequest request;
    auto& resource = request.resources.emplace_back();
    resource.resource_type = 2;
    resource.resource_name = "t";
    auto& config = resource.configs.emplace_back();
    config.name = "retention.bytes";
    config.value = std::to_string(10 * kMiB);
    w.node->shard().controller().run(std::move(request), {},
                                     Reply<metadata::ControllerResponse>([](const auto&) {}));
    w.run(seconds(10));
    EXPECT_EQ(w.produce(*w.partition("t", 0), "k", "v"), ErrorCode::None);
    EXPECT_EQ(w.partition("t", 0)->log().log_end_offset(), Offset(taken + 1));
    EXPECT_EQ(w.fatal, "");
}

TEST_F(FullDisk, WithoutALimitItIsFilledToTheLastByte) {
    w.settings["log.dir.min.free.bytes"] = "0";
    w.start();
    w.create_topic("t", 1, {});
    w.disk.set_capacity_bytes(w.disk.used_bytes() + kMiB);
    fill("t");
    EXPECT_EQ(w.partition("t", 0)->log().log_end_offset(), Offset(1));
}

TEST_F(FullDisk, ALogWhoseFilesCannotBeCreatedWaitsForThem) {
    w.start();
    w.disk.set_hook([](support::DiskOp op, const std::string& path) -> std::optional<Status> {
        const bool refused = op == support::DiskOp::Create && path.ends_with(".timeindex");
        return refused ? std::optional(Status(Errc::NoSpace, path)) : std::nullopt;
    });
    w.create_topic("t", 1, {});
    w.run(seconds(5));
    EXPECT_EQ(w.partition("t", 0), nullptr);
    EXPECT_FALSE(w.disk.stat("/data/t-0")->has_value());
    w.disk.set_hook(nullptr);
    w.run(seconds(2));
    ASSERT_NE(w.partition("t", 0), nullptr);
    EXPECT_EQ(w.produce(*w.partition("t", 0), "k", "v"), ErrorCode::None);
    EXPECT_EQ(w.fatal, "");
}

}  // namespace
}  // namespace millrace::broker
