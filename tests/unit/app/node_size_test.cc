// tests/unit/app/node_size_test.cc: many cores take nothing that logs and followers need.
#include "app/node_size.h"

#include <gtest/gtest.h>

namespace millrace::app {
namespace {

TEST(NodeSize, AShardForEachCoreUnlessTold) {
    EXPECT_EQ(size_node({.cores = 64, .descriptors = 1 << 20}).shards, 64U);
    EXPECT_EQ(size_node({.cores = 64, .descriptors = 1 << 20}).fewer_shards_for, nullptr);
    EXPECT_EQ(size_node({.cores = 192, .descriptors = 1 << 20}).shards, 128U);
    EXPECT_EQ(size_node({.shards = 4, .cores = 2, .descriptors = 1 << 20}).shards, 4U);
}

TEST(NodeSize, NoDescriptorIsGivenTwice) {
    for (uint64_t limit = 512; limit <= 1 << 20; limit *= 2) {
        for (const size_t dirs : {1U, 4U}) {
            const NodeSize size = size_node({.shards = 64, .descriptors = limit, .log_dirs = dirs});
            const uint64_t files = std::max<uint64_t>(size.log_files, 16 * dirs * size.shards);
            EXPECT_LE(files + size.connections + 32 * size.shards, limit);
            EXPECT_GE(size.connections, limit / 5);
        }
    }
}

TEST(NodeSize, HttpLeavesTwoThirdsOfTheDescriptorsToKafkasClients) {
    const NodeSize without = size_node({.shards = 2, .descriptors = 4096});
    const NodeSize with = size_node({.shards = 2, .descriptors = 4096, .http_connections = 8192});
    EXPECT_EQ(with.connections, without.connections);
    EXPECT_EQ(with.http_connections, without.connections / 3 + 64);
    EXPECT_EQ(size_node({.shards = 2, .descriptors = 1 << 20, .http_connections = 8192}).http_connections, 8192U);
}

TEST(NodeSize, FollowersFitTheLimitOfTheirAddress) {
    EXPECT_EQ(size_node({.cores = 64, .descriptors = 1 << 20, .connections_per_address = 20}).shards, 3U);
    EXPECT_EQ(size_node({.cores = 64, .descriptors = 1 << 20, .connections_per_address = 2}).shards, 1U);
    EXPECT_EQ(size_node({.shards = 8, .descriptors = 1 << 20, .connections_per_address = 2}).shards, 8U);
}

}  // namespace
}  // namespace millrace::app
