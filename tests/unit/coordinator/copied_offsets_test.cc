// tests/unit/coordinator/copied_offsets_test.cc: a mirror's commit beside those of a consumer.
#include <gtest/gtest.h>

#include "millrace/coordinator/group_coordinator.h"
#include "millrace/coordinator/group_request.h"

namespace millrace::coordinator {
namespace {

wire::OffsetCommitRequest commit_of_all(int32_t partitions, int64_t offset) {
    wire::OffsetCommitRequest request;
    request.group_id = "g";
    request.topics.emplace_back().name = "t";
    for (int32_t i = 0; i < partitions; ++i) {
        auto& partition = request.topics[0].partitions.emplace_back();
        partition.partition_index = i;
        partition.committed_offset = offset;
    }
    return request;
}

TEST(CopiedOffsets, ACommitThatIsStillBeingReplicatedIsNotOverwritten) {
    const Tick tick{Instant{}, WallMs{1'700'000'000'000}};
    const GroupCaller caller{9, "", ""};
    GroupCoordinator machine(std::make_shared<GroupSettings>(), 1);
    GroupCoordinator::Output out;
    machine.on_elected(tick, LeaderEpoch(1), out);
    machine.on_loaded(tick, Offset(0), Offset(0), out);
    machine.run(tick, 1, caller, commit_of_all(2, 7), out);
    machine.on_high_watermark(tick, out.append.back().end(), out);

    machine.run(tick, 2, caller, commit_of_all(1, 9), out);
    const std::map<TopicPartition, int64_t> read{{{"t", PartitionIndex(0)}, 7},
                                                 {{"t", PartitionIndex(1)}, 7}};
    machine.commit_unless_changed(tick, 3, caller, commit_of_all(2, 8), read, out);
    const auto refusal = std::get<wire::OffsetCommitResponse>(out.replies.back().response);
    EXPECT_EQ(ErrorCode(refusal.topics.at(0).partitions.at(0).error_code),
              ErrorCode::UnstableOffsetCommit);
    wire::OffsetCommitRequest others = commit_of_all(3, 8);
    others.topics[0].partitions.erase(others.topics[0].partitions.begin());
    machine.commit_unless_changed(tick, 4, caller, others, read, out);
    machine.on_high_watermark(tick, out.append.back().end(), out);

    wire::OffsetFetchRequest fetch;
    fetch.groups.emplace_back().group_id = "g";
    fetch.groups[0].topics.reset();
    machine.run(tick, 5, caller, fetch, out);
    std::vector<int64_t> offsets;
    const auto& response = std::get<wire::OffsetFetchResponse>(out.replies.back().response);
    for (const auto& partition : response.groups.at(0).topics.at(0).partitions)
        offsets.push_back(partition.committed_offset);
    EXPECT_EQ(offsets, (std::vector<int64_t>{9, 8, 8}));
}

TEST(CopiedOffsets, AGroupWithMembersIsRefusedAsSuchAlthoughItsOffsetsChange) {
    const Tick tick{Instant{}, WallMs{1'700'000'000'000}};
    const GroupCaller caller{9, "", ""};
    GroupCoordinator machine(std::make_shared<GroupSettings>(), 1);
    GroupCoordinator::Output out;
    machine.on_elected(tick, LeaderEpoch(1), out);
    machine.on_loaded(tick, Offset(0), Offset(0), out);
    machine.run(tick, 1, caller, commit_of_all(1, 9), out);
    wire::JoinGroupRequest join;
    join.group_id = "g";
    join.protocol_type = "consumer";
    join.session_timeout_ms = join.rebalance_timeout_ms = 10'000;
    join.protocols.emplace_back().name = "range";
    machine.run(tick, 2, {3, "", ""}, join, out);

    machine.commit_unless_changed(tick, 3, caller, commit_of_all(1, 8), {}, out);
    machine.on_high_watermark(tick, out.append.back().end(), out);
    const auto refusal = std::get<wire::OffsetCommitResponse>(out.replies.back().response);
    EXPECT_EQ(ErrorCode(refusal.topics.at(0).partitions.at(0).error_code),
              ErrorCode::UnknownMemberId);
}

}  // namespace
}  // namespace millrace::coordinator
