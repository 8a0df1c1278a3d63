// tests/unit/api/repeats_test.cc: long lists lose their repeated entries, short ones keep them.
#include "api/repeats.h"

#include <gtest/gtest.h>

#include "millrace/wire/gen/describe_groups_request.h"
#include "millrace/wire/gen/offset_fetch_request.h"

namespace millrace::api {
namespace {

TEST(Repeats, StayInAShortListAndLeaveALongOne) {
    wire::DescribeGroupsRequest request;
    request.groups.assign(kEntriesWithRepeatsMax, "b");
    drop_repeats(request);
    EXPECT_EQ(request.groups.size(), kEntriesWithRepeatsMax);
    request.groups.insert(request.groups.end(), {"a", "b", "c", "a"});
    drop_repeats(request);
    EXPECT_EQ(request.groups, (std::vector<std::string>{"b", "a", "c"}));
}

TEST(Repeats, OfAPartitionAreFoundAcrossTheEntriesOfItsTopic) {
    wire::OffsetFetchRequest request;
    auto& topics = request.groups.emplace_back().topics.emplace(3);
    topics[0].topic_id = topics[2].topic_id = Uuid{1, 1};
    topics[1].topic_id = Uuid{2, 2};
    for (auto& topic : topics)
        topic.partition_indexes.assign(kEntriesWithRepeatsMax, 7);
    topics[2].partition_indexes.push_back(8);
    drop_repeats(request);
    EXPECT_EQ(topics[0].partition_indexes, std::vector<int32_t>{7});
    EXPECT_EQ(topics[1].partition_indexes, std::vector<int32_t>{7});
    EXPECT_EQ(topics[2].partition_indexes, std::vector<int32_t>{8});
}

}  // namespace
}  // namespace millrace::api
