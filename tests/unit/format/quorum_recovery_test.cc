// tests/unit/format/quorum_recovery_test.cc: the plan of a recovery.
#include "millrace/format/quorum_recovery.h"

#include <gtest/gtest.h>

#include "millrace/metadata/recovery_marks.h"
#include "millrace/metadata/snapshot.h"
#include "millrace/tiering/sweeper.h"

namespace millrace::format {
namespace {

constexpr Uuid kRecoveredTopic{7, 7};
constexpr const char* kRecoveredFolder = "__remote_log_metadata-0";

/// Its one partition has replicas on brokers 1 and 2, of which only 1 is in sync.
Survivor survivor_at(int32_t id, int32_t epoch, int64_t end) {
    Survivor survivor;
    survivor.id = NodeId(id);
    survivor.is_broker = true;
    survivor.as_voter = raft::VoterSet({raft::Voter{{survivor.id, {}}, {}, {}}});
    survivor.log.end = {LeaderEpoch(epoch), Offset(end)};
    wire::TopicRecord topic;
    topic.name = "__remote_log_metadata";
    topic.topic_id = kRecoveredTopic;
    wire::PartitionRecord partition;
    partition.topic_id = kRecoveredTopic;
    partition.partition_id = partition.leader_epoch = 0;
    partition.replicas = {1, 2};
    partition.isr = {1};
    partition.leader = 1;
    survivor.records = {metadata::encode_record(metadata::Record(topic)),
                        metadata::encode_record(metadata::Record(partition))};
    return survivor;
}

metadata::ImagePtr recovered_image(const QuorumRecovery& plan) {
    metadata::SnapshotReader reader({});
    for (const Buffer& value : plan.log.records)
        EXPECT_TRUE(reader.on_record(*metadata::decode_record(value.view(), Offset(0))).ok());
    return reader.finish();
}

TEST(QuorumRecoveryPlan, TakesTheHighestEpochThenTheLongestLog) {
    Survivors survivors{{NodeId(2), survivor_at(2, 4, 90)},
                        {NodeId(3), survivor_at(3, 5, 60)},
                        {NodeId(4), survivor_at(4, 5, 70)}};
    const auto plan = plan_quorum_recovery(survivors);
    ASSERT_TRUE(plan.ok());
    EXPECT_EQ(plan->source, NodeId(4));
    const tiering::RemotePartition lost{"lost", Uuid{8, 8}, PartitionIndex(0)};
    EXPECT_EQ(tiering::fate_of(*recovered_image(*plan), lost), tiering::TopicFate::Kept);
    survivors[NodeId(2)].log.committed = {LeaderEpoch(4), Offset(80)};
    EXPECT_NE(plan_quorum_recovery(survivors).status().message().find("different histories"),
              std::string::npos);
}

TEST(QuorumRecoveryPlan, SkipsTheEpochsAndIdsOfARecoveryThatLeftTheNodeOut) {
    const auto first = plan_quorum_recovery({{NodeId(2), survivor_at(2, 4, 60)}});
    Survivor left_out = survivor_at(1, 9, 90);
    left_out.log.left_out_in = first->log.origin.recovered_in;
    const auto second =
        plan_quorum_recovery({{NodeId(1), *decode_survivor(encode_survivor(left_out))}});
    const auto numbers = [](const QuorumRecovery& plan) {
        const auto image = recovered_image(plan);
        const auto& partition = *image->topics.partition(kRecoveredTopic, PartitionIndex(0));
        return std::vector<int64_t>{plan.log.origin.recovered_in.value, plan.log.end_offset.value,
                                    image->producer_ids.next_producer_id,
                                    partition.leader_epoch.value, partition.partition_epoch};
    };
    for (size_t i = 0; i < numbers(*first).size(); ++i)
        EXPECT_GT(numbers(*second)[i], 2 * numbers(*first)[i]) << i;
    left_out.log.left_out_in = LeaderEpoch(INT32_MAX);
    EXPECT_FALSE(plan_quorum_recovery({{NodeId(1), left_out}}).ok());
}

TEST(QuorumRecoveryPlan, CountsAFolderByItsTopicIdAndKeepsTheLastCopy) {
    Survivors survivors{{NodeId(2), survivor_at(2, 1, 9)}, {NodeId(3), survivor_at(3, 1, 9)}};
    survivors[NodeId(2)].folders[kRecoveredFolder] = Uuid{8, 8};
    const std::vector<std::string> named{kRecoveredFolder};
    EXPECT_EQ(plan_quorum_recovery(survivors)->without_replica, named);
    survivors[NodeId(3)].folders[kRecoveredFolder] = kRecoveredTopic;
    const auto plan = plan_quorum_recovery(survivors);
    EXPECT_EQ(plan->out_of_sync, named);
    EXPECT_TRUE(plan->unknown_folders.contains(kRecoveredFolder));
    const auto image = recovered_image(*plan);
    const auto& partition = *image->topics.partition(kRecoveredTopic, PartitionIndex(0));
    EXPECT_TRUE(partition.has_replica(NodeId(3)));
    EXPECT_TRUE(metadata::awaits_first_election(partition));
}

}  // namespace
}  // namespace millrace::format
