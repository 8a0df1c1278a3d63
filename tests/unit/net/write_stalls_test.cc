// tests/unit/net/write_stalls_test.cc: when writes count as held back by the kernel, and when no longer.
#include "net/write_stalls.h"

#include <gtest/gtest.h>

namespace millrace::net {
namespace {

TEST(WriteStalls, ALongWriteThatDidNotSleepOnlyRaisesSuspicion) {
    WriteStalls stalls;
    stalls.on_written(1000, 1000 + WriteStalls::kStallMs - 1, true);
    EXPECT_FALSE(stalls.are_suspected(1010));
    stalls.on_written(1000, 1050, false);
    EXPECT_TRUE(stalls.are_suspected(1050));
    EXPECT_FALSE(stalls.are_likely());
    EXPECT_FALSE(stalls.are_suspected(1050 + WriteStalls::kMemoryMs));
}

TEST(WriteStalls, AStallIsRememberedForAWhile) {
    WriteStalls stalls;
    stalls.on_written(1000, 1050, true);
    const int64_t end = 1050 + WriteStalls::kMemoryMs;
    stalls.on_written(end - 1, end - 1, false);
    EXPECT_TRUE(stalls.are_likely());
    stalls.on_written(end, end, false);
    EXPECT_FALSE(stalls.are_likely());
}

}  // namespace
}  // namespace millrace::net
