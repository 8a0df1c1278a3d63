// tests/unit/metadata/pipeline_control_test.cc: when a topic may get a table or de-duplication.
#include <gtest/gtest.h>

#include "millrace/metadata/pipeline_features.h"
#include "unit/metadata/controller_fixture.h"

namespace millrace::metadata {
namespace {

class PipelineControl : public testing::Test, public ControllerFixture {
  protected:
    PipelineControl() : ControllerFixture(options()) { lead(); }

    static ControllerOptions options() {
        ControllerOptions tiered = default_options();
        tiered.static_config["remote.log.storage.system.enable"] = "true";
        return tiered;
    }

    void add_broker(int32_t id, const std::vector<const char*>& features) {
        wire::BrokerRegistrationRequest request = registration(id);
        for (const char* feature : features)
            announce_feature(request, feature);
        ASSERT_EQ(run<wire::BrokerRegistrationResponse>(request).error_code, 0);
        ASSERT_FALSE(run<wire::BrokerHeartbeatResponse>(heartbeat(id)).is_fenced);
    }
    /// The refusal's text, or "".
    std::string create_with(const std::string& name, const ConfigMap& configs) {
        wire::CreateTopicsRequest request = topic(name, 1, 1);
        for (const auto& [key, value] : configs) {
            auto& entry = request.topics[0].configs.emplace_back();
            entry.name = key;
            entry.value = value;
        }
        const auto result = create(request);
        return refusal(result.error_code, result.error_message);
    }
    std::string set(const std::string& name, const std::string& key, const std::string& value) {
        wire::IncrementalAlterConfigsRequest request;
        auto& resource = request.resources.emplace_back();
        resource.resource_type = static_cast<int8_t>(ConfigResource::Topic);
        resource.resource_name = name;
        auto& entry = resource.configs.emplace_back();
        entry.name = key;
        entry.value = value;
        const auto result = run<wire::IncrementalAlterConfigsResponse>(request).responses.at(0);
        return refusal(result.error_code, result.error_message);
    }
    static std::string refusal(int16_t code, const std::optional<std::string>& text) {
        if (code == 0) return "";
        EXPECT_EQ(code, static_cast<int16_t>(ErrorCode::InvalidConfig));
        return text.value_or("no text");
    }
    static bool says(const std::string& text, std::string_view part) {
        return text.find(part) != std::string::npos;
    }
};

TEST_F(PipelineControl, ATableNeedsAUrlOnEveryBroker) {
    add_broker(1, {kTopicKeysFeature, kTablesFeature});
    add_broker(2, {kTopicKeysFeature});
    EXPECT_TRUE(says(create_with("t", {{"table.enable", " TRUE"}}), "Broker 2 has none"));
    EXPECT_EQ(create_with("t", {{"dedup.header", "id"}, {"table.enable", "false"}}), "");
}

TEST_F(PipelineControl, AKafkaBrokerMayJoinLaterAndThenBlocksOnlyNewUses) {
    add_broker(1, {kTopicKeysFeature, kTablesFeature});
    ASSERT_EQ(create_with("t", {{"table.enable", "true"}, {"dedup.header", "id"}}), "");
    add_broker(7, {});
    EXPECT_TRUE(says(create_with("u", {{"table.enable", "true"}}), "Node 7 is Apache Kafka"));
    EXPECT_TRUE(says(create_with("u", {{"dedup.header", "id"}}), "Node 7 is Apache Kafka"));
    EXPECT_TRUE(says(create_with("u", {{"table.format", "json"}}), "Node 7 is Apache Kafka"));
    EXPECT_TRUE(says(set("t", "dedup.window.ms", "5000"), "Node 7 is Apache Kafka"));
    EXPECT_EQ(set("t", "retention.ms", "5000"), "");
    EXPECT_EQ(set("t", "table.enable", "false"), "");
    EXPECT_TRUE(says(set("t", "table.enable", "true"), "Node 7"));
}

TEST_F(PipelineControl, AVoterMustKnowTheKeysAndAFormerControllerNeedNot) {
    add_broker(1, {kTopicKeysFeature});
    wire::ControllerRegistrationRequest request;
    request.controller_id = 9;
    ASSERT_EQ(run<wire::ControllerRegistrationResponse>(request).error_code, 0);
    EXPECT_EQ(create_with("t", {{"dedup.header", "id"}}), "");
    request.controller_id = 1;
    ASSERT_EQ(run<wire::ControllerRegistrationResponse>(request).error_code, 0);
    EXPECT_TRUE(says(create_with("u", {{"dedup.header", "id"}}), "Node 1"));
}

TEST_F(PipelineControl, TieringNeedsEveryMillraceBrokerAndAllowsKafka) {
    add_broker(1, {kTopicKeysFeature, kTieredFeature});
    add_broker(7, {});
    ASSERT_EQ(create_with("t", {{"remote.storage.enable", "true"}}), "");
    add_broker(2, {kTopicKeysFeature});
    EXPECT_TRUE(says(create_with("u", {{"remote.storage.enable", "true"}}), "Broker 2 has it off"));
    ASSERT_EQ(create_with("u", {{"remote.storage.enable", "false"}}), "");
    EXPECT_TRUE(says(set("u", "remote.storage.enable", "true"), "Broker 2 has it off"));
    EXPECT_EQ(set("t", "retention.ms", "5000"), "");
}

TEST_F(PipelineControl, TheRemoteLogMetadataTopicKeepsItsPartitions) {
    add_broker(1, {});
    ASSERT_EQ(create_with("__remote_log_metadata", {}), "");
    wire::CreatePartitionsRequest request;
    auto& grown = request.topics.emplace_back();
    grown.name = "__remote_log_metadata";
    grown.count = 2;
    grown.assignments = std::nullopt;
    EXPECT_EQ(run<wire::CreatePartitionsResponse>(request).results.at(0).error_code,
              static_cast<int16_t>(ErrorCode::InvalidPartitions));
}

TEST_F(PipelineControl, ATableNameIsAFreeFolder) {
    add_broker(1, {kTopicKeysFeature, kTablesFeature});
    ASSERT_EQ(create_with("t", {{"table.enable", "true"}}), "");
    ASSERT_EQ(create_with("u", {{"table.enable", "true"}}), "");
    EXPECT_TRUE(says(set("u", "table.name", "t"), "already writes"));
    EXPECT_TRUE(says(set("u", "table.name", "t__errors"), "reserved"));
    EXPECT_TRUE(says(set("u", "table.name", "../t"), "rules of topic names"));
    EXPECT_TRUE(says(set("u", "table.name", ".."), "rules of topic names"));
    EXPECT_TRUE(says(set("u", "table.name", std::string(248, 'x')), "247 characters"));
    EXPECT_EQ(set("u", "table.name", "u2"), "");
    EXPECT_TRUE(says(create_with("__consumer_offsets", {{"table.enable", "true"}}), "internal"));
}

}  // namespace
}  // namespace millrace::metadata
