// tests/unit/replication/replica_selector_test.cc: which replica a rack reads from.
#include "millrace/replication/replica_selector.h"

#include <gtest/gtest.h>

namespace millrace::replication {
namespace {

TEST(ReplicaSelector, PicksTheFollowerOfTheRackThatHasMost) {
    const std::vector<ReadReplica> followers = {{NodeId(2), "a", Offset(0), Offset(10)},
                                                {NodeId(3), "b", Offset(0), Offset(9)},
                                                {NodeId(4), "b", Offset(0), Offset(10)},
                                                {NodeId(5), "b", Offset(3), Offset(10)},
                                                {NodeId(6), "", Offset(0), Offset(10)}};
    struct Case {
        const char* rack;
        const char* leader_rack;
        int64_t offset;
        std::optional<NodeId> wanted;
    };
    const Case cases[] = {
        {"a", "z", 0, NodeId(2)},
        {"a", "z", 10, NodeId(2)},
        {"a", "z", 11, std::nullopt},  // it does not have that record yet
        {"b", "z", 3, NodeId(5)},
        {"b", "z", 2, NodeId(4)},      // 5 has deleted it
        {"b", "b", 0, std::nullopt},   // the leader is as near
        {"c", "z", 0, std::nullopt},
        {"", "z", 0, std::nullopt},
    };
    for (const Case& c : cases) {
        EXPECT_EQ(select_read_replica(c.rack, c.leader_rack, Offset(c.offset), followers), c.wanted)
            << c.rack << " of " << c.leader_rack << " at " << c.offset;
    }
}

TEST(ReplicaSelector, AClientMayNameTheFaultDomain) {
    const auto reads = [](const char* client, const char* follower, const char* leader = "z") {
        return select_read_replica(client, leader, Offset(0), {{NodeId(2), follower, Offset(0), Offset(1)}})
            .has_value();
    };
    for (const char* name : {"a", "/a/n1"})
        EXPECT_TRUE(reads(name, "/a/n1")) << name;
    for (const char* name : {"FD1", "1", "FD1UD2"})
        EXPECT_TRUE(reads(name, "FD1UD2")) << name;
    for (const char* rack : {"/ab/n1", "/n1/a", "/a", "/a/", "/a/b/c", "a/b", "/", ""})
        EXPECT_FALSE(reads("a", rack)) << rack;
    for (const char* rack : {"FD10UD1", "FD1UD", "FD1UDx", "FDUD1"})
        EXPECT_FALSE(reads("FD1", rack)) << rack;
    EXPECT_FALSE(reads("a", "/a/n1", "/a/n2")) << "the leader is as near";
    EXPECT_TRUE(reads("/a/n1", "/a/n1", "/a/n2"));
}

}  // namespace
}  // namespace millrace::replication
