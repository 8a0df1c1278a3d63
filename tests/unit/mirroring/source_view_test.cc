// tests/unit/mirroring/source_view_test.cc: Metadata responses of brokers that disagree.
#include "millrace/mirroring/source_view.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <string>
#include <vector>

#include "millrace/base/error_code.h"

namespace millrace::mirroring {
namespace {

/// Broker `from` says that `leader` leads the only partition of t.
MetadataAnswer metadata_of(int32_t from, int32_t leader, int32_t epoch,
                           const std::vector<int32_t>& brokers = {1, 2, 3}) {
    MetadataAnswer answer{{"b" + std::to_string(from), 9092}, {}};
    for (const int32_t id : brokers) {
        auto& broker = answer.response.brokers.emplace_back();
        broker.node_id = id;
        broker.host = "b" + std::to_string(id);
        broker.port = 9092;
    }
    auto& topic = answer.response.topics.emplace_back();
    topic.name = "t";
    auto& partition = topic.partitions.emplace_back();
    partition.leader_id = leader;
    partition.leader_epoch = epoch;
    partition.replica_nodes = partition.isr_nodes = brokers;
    return answer;
}

/// The leader of t, with "?" unless it is confirmed. The order of the answers must not matter.
std::string merged_leader(std::vector<MetadataAnswer> answers) {
    std::string first;
    for (size_t i = 0; i < answers.size(); ++i) {
        SourceView view = merge_answers(answers);
        std::string text;
        for (const SourcePartition& one : view.topics["t"].partitions)
            text += std::to_string(one.leader) + (one.is_confirmed ? "" : "?");
        if (i == 0) first = text;
        EXPECT_EQ(text, first);
        std::ranges::rotate(answers, answers.begin() + 1);
    }
    return first;
}

TEST(SourceViews, ALeaderNeedsTwoBrokersUnlessThereIsOnlyOne) {
    EXPECT_EQ(merged_leader({metadata_of(1, 1, 5)}), "1?");
    EXPECT_EQ(merged_leader({metadata_of(1, 1, 5), metadata_of(2, 1, 5)}), "1");
    EXPECT_EQ(merged_leader({metadata_of(1, -1, 5), metadata_of(2, -1, 5)}), "-1?");
    MetadataAnswer alone = metadata_of(1, 1, 5, {1});
    EXPECT_EQ(merged_leader({alone}), "1");
    alone.response.topics[0].partitions[0].replica_nodes = {1, 2};
    EXPECT_EQ(merged_leader({alone}), "1?") << "the other replica may lead by now";
}

TEST(SourceViews, ABootstrapAddressIsNoSecondBroker) {
    MetadataAnswer alias = metadata_of(1, 1, 5);
    alias.from.host = "bootstrap";
    EXPECT_EQ(merged_leader({alias, metadata_of(1, 1, 5)}), "1?");
}

TEST(SourceViews, TheLaterLeaderEpochWinsAlsoAgainstAMajority) {
    const MetadataAnswer deposed = metadata_of(1, 1, 5);
    EXPECT_EQ(merged_leader({deposed, metadata_of(2, 1, 5), metadata_of(3, 3, 6)}), "3?");
    EXPECT_EQ(merged_leader({deposed, metadata_of(2, 3, 6), metadata_of(3, 3, 6)}), "3");
    const SourceView view = merge_answers({deposed, metadata_of(3, 3, 6, {2, 3})});
    ASSERT_EQ(view.witnesses.size(), 1U);
    EXPECT_EQ(view.witnesses[0].host, "b3");
    EXPECT_FALSE(view.brokers.contains(1));
}

TEST(SourceViews, WithoutEpochsAContradictionLeavesTheLeaderUnconfirmed) {
    EXPECT_EQ(merged_leader({metadata_of(1, 1, -1), metadata_of(2, 2, -1, {2, 3}),
                             metadata_of(3, 2, -1, {2, 3})}),
              "2?");
}

TEST(SourceViews, ATopicIsMissingOnlyIfNoCurrentBrokerKnowsIt) {
    MetadataAnswer started = metadata_of(1, 2, 5);
    started.response.topics[0].error_code = wire_error(ErrorCode::UnknownTopicOrPartition);
    EXPECT_EQ(merged_leader({started, metadata_of(2, 2, 5)}), "2?");
    EXPECT_TRUE(merge_answers({started}).topics.empty());
    started.response.topics[0].error_code = wire_error(ErrorCode::TopicAuthorizationFailed);
    const SourceTopic denied = merge_answers({started}).topics.at("t");
    EXPECT_TRUE(denied.is_denied && denied.partitions.empty());
}

TEST(SourceViews, APartitionWithAnInvalidIndexHasNoLeader) {
    for (const int32_t index : {-1, 1, INT32_MAX}) {
        MetadataAnswer answer = metadata_of(1, 1, 5, {1});
        answer.response.topics[0].partitions[0].partition_index = index;
        EXPECT_EQ(merged_leader({answer}), "-1?");
    }
}

}  // namespace
}  // namespace millrace::mirroring
