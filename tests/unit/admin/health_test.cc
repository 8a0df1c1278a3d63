// tests/unit/admin/health_test.cc: which partitions count as under-replicated.
#include "admin/health.h"

#include <gtest/gtest.h>

namespace millrace::admin {
namespace {

TEST(HealthTest, AReplicaThatIsBeingAddedIsNotUnderReplication) {
    metadata::PartitionImage partition;
    partition.replicas = {NodeId(3), NodeId(1), NodeId(2)};
    partition.isr = {NodeId(1), NodeId(2)};
    EXPECT_TRUE(is_under_replicated(partition));
    partition.adding = {NodeId(3)};
    partition.removing = {NodeId(2)};
    EXPECT_FALSE(is_under_replicated(partition));
    EXPECT_EQ(replication_factor(partition), 2U);
    partition.isr = {NodeId(1)};
    EXPECT_TRUE(is_under_replicated(partition));
}

}  // namespace
}  // namespace millrace::admin
