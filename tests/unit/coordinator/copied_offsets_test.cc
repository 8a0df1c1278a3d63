// tests/unit/coordinator/copied_offsets_test.cc: offsets that a mirror or an image must not
// replace.
#include <gtest/gtest.h>

#include "millrace/coordinator/group_coordinator.h"
#include "millrace/coordinator/group_request.h"
#include "millrace/wire/copied_offset.h"
#include "unit/coordinator/group_machine.h"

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

TEST(CopiedOffsets, TheMarkOutlivesTheCoordinatorAndEndsWithAClientsCommit) {
    GroupMachine machine({}, image_with_topics({{"t", 2}}));
    const auto marks = [&](bool asks) {
        wire::OffsetFetchRequest fetch;
        fetch.groups.emplace_back().group_id = "g";
        fetch.groups[0].topics.reset();
        if (asks) wire::mark_as_copied(fetch.groups[0].unknown_tags);
        const auto response = std::get<wire::OffsetFetchResponse>(machine.ask(fetch));
        std::string text;
        for (const auto& partition : response.groups.at(0).topics.at(0).partitions)
            text += wire::is_marked_as_copied(partition.unknown_tags) ? 'c' : '-';
        return text;
    };
    wire::OffsetCommitRequest copied = commit_of_all(2, 7);
    for (auto& partition : copied.topics[0].partitions)
        wire::mark_as_copied(partition.unknown_tags);
    machine.ask(copied);
    EXPECT_EQ(marks(true), "cc");
    EXPECT_EQ(marks(false), "--") << "a client gets no unknown field";
    machine.ask(commit_of_all(1, 7));
    EXPECT_EQ(marks(true), "-c");
    machine.load();
    EXPECT_EQ(marks(true), "-c");
}

TEST(CopiedOffsets, AMarkOfAnotherVersionCountsAsAClientsCommit) {
    wire::UnknownTags tags;
    tags.add({wire::kCopiedOffsetTag, Buffer::copy_of("\2")});
    EXPECT_FALSE(wire::is_marked_as_copied(tags));
}

TEST(LostTopics, OffsetsWithAnIdOutlastANewTopicOfTheSameName) {
    const Tick tick{Instant{}, WallMs{1'700'000'000'000}};
    metadata::MissingTopics missing(1'000);
    missing.on_image(tick.now, {});
    GroupCoordinator machine(std::make_shared<GroupSettings>(), 1);
    machine.set_missing_topics(missing);
    GroupCoordinator::Output out;
    const metadata::ImagePtr first = image_with_topics({{"t", 1}});
    machine.on_elected(tick, LeaderEpoch(1), out);
    machine.on_image(tick, first, out);
    machine.on_loaded(tick, Offset(0), Offset(0), out);
    wire::OffsetCommitRequest commit = commit_of_all(1, 7);
    commit.topics[0].topic_id = Uuid{0, 1};
    machine.run(tick, 1, {9, "", ""}, commit, out);
    const auto listed_topics = [&](const metadata::ImagePtr& image) {
        machine.on_image(tick, image, out);
        machine.on_high_watermark(tick, out.append.back().end(), out);
        wire::OffsetFetchRequest fetch;
        fetch.groups.emplace_back().group_id = "g";
        fetch.groups[0].topics.reset();
        machine.run(tick, 2, {9, "", ""}, fetch, out);
        const auto& response = std::get<wire::OffsetFetchResponse>(out.replies.back().response);
        return response.groups.at(0).topics.size();
    };
    auto second = std::make_shared<metadata::Image>(*image_with_topics({{"u", 1}, {"t", 1}}));
    second->topics.by_id.erase(Uuid{0, 1});
    second->topics.ids_by_name.erase("u");
    EXPECT_EQ(listed_topics(first), 1U);
    EXPECT_EQ(listed_topics(second), 0U) << "the new topic has no offsets";
    EXPECT_EQ(listed_topics(first), 1U) << "the metadata was restored";
}

TEST(LostTopics, OffsetsWithoutAnIdStayUntilTheRetentionEndsOrTheNameIsUsedAgain) {
    for (const bool is_used_again : {false, true}) {
        Tick tick{Instant{}, WallMs{1'700'000'000'000}};
        metadata::MissingTopics missing(1'000);
        missing.on_image(tick.now, {});
        GroupCoordinator machine(std::make_shared<GroupSettings>(), 1);
        machine.set_missing_topics(missing);
        const auto deletes = [&](const metadata::ImagePtr& image) {
            GroupCoordinator::Output out;
            machine.on_image(tick, image, out);
            if (!out.append.empty()) machine.on_high_watermark(tick, out.append.back().end(), out);
            return !out.append.empty();
        };
        GroupCoordinator::Output out;
        const auto commit = [&](RequestId id) {
            machine.run(tick, id, {9, "", ""}, commit_of_all(1, 7), out);
            machine.on_high_watermark(tick, out.append.back().end(), out);
        };
        machine.on_elected(tick, LeaderEpoch(1), out);
        machine.on_image(tick, image_with_topics({{"t", 1}}), out);
        machine.on_loaded(tick, Offset(0), Offset(0), out);
        commit(1);
        auto image = std::make_shared<metadata::Image>(
            *image_with_topics({{"u", 1}, {is_used_again ? "t" : "v", 1}}));
        image->topics.by_id.erase(Uuid{0, 1});
        image->topics.ids_by_name.erase("u");
        EXPECT_FALSE(deletes(metadata::empty_image()));
        EXPECT_EQ(deletes(image), is_used_again);
        if (is_used_again) commit(2);
        tick.now = tick.now + seconds(1);
        EXPECT_NE(deletes(image), is_used_again);
    }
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
