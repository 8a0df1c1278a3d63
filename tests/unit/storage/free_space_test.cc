// tests/unit/storage/free_space_test.cc: when a directory stops and goes on.
#include "millrace/storage/free_space.h"

#include <gtest/gtest.h>

namespace millrace::storage {
namespace {

constexpr uint64_t kMiB = uint64_t{1} << 20;
using State = FreeSpace::State;

TEST(SpaceLimits, ScaleWithTheFileSystem) {
    const SpaceLimits tiny = space_limits(64 * kMiB, kMinFreeBytesAuto);
    EXPECT_EQ(tiny.records_bytes, 64 * kMiB / 10);
    EXPECT_GT(tiny.reserve_bytes, 0U);
    EXPECT_LT(tiny.reserve_bytes, tiny.coordination_bytes);
    const SpaceLimits huge = space_limits(kMiB << 24, kMinFreeBytesAuto);  // 16 TiB
    EXPECT_EQ(huge.records_bytes, 512 * kMiB);
    EXPECT_EQ(huge.resume_bytes, 640 * kMiB);
    EXPECT_EQ(huge.coordination_bytes, 128 * kMiB);
    EXPECT_EQ(huge.reserve_bytes, 32 * kMiB);
    EXPECT_EQ(space_limits(kMiB << 24, 5000).records_bytes, 5000U);
    EXPECT_EQ(space_limits(kMiB << 24, 0).records_bytes, 0U);
    EXPECT_EQ(space_limits(0, kMinFreeBytesAuto).records_bytes, 0U);  // it does not tell
}

TEST(FreeSpace, StopsAndGoesOnWithADistanceBetween) {
    FreeSpace space(static_cast<int64_t>(100 * kMiB));
    const auto measure = [&](uint64_t free_mib) {
        return space.on_measured({10'000 * kMiB, free_mib * kMiB}, 0);
    };
    EXPECT_FALSE(measure(100));
    EXPECT_TRUE(space.takes(SpaceUse::Records));
    EXPECT_TRUE(measure(99));
    EXPECT_EQ(space.state(), State::ReadOnly);
    EXPECT_FALSE(space.takes(SpaceUse::Records));
    EXPECT_TRUE(space.takes(SpaceUse::Coordination));
    EXPECT_FALSE(measure(124));
    EXPECT_TRUE(measure(125));
    EXPECT_EQ(space.state(), State::Open);
    EXPECT_TRUE(measure(24));
    EXPECT_EQ(space.state(), State::Exhausted);
    EXPECT_FALSE(space.takes(SpaceUse::Coordination));
    EXPECT_FALSE(measure(30));
    EXPECT_TRUE(measure(32));
    EXPECT_EQ(space.state(), State::ReadOnly);
}

TEST(FreeSpace, IsMeasuredAgainBeforeTheBoundIsReached) {
    FreeSpace space(static_cast<int64_t>(100 * kMiB));
    space.on_measured({10'000 * kMiB, 300 * kMiB}, 7);
    EXPECT_FALSE(space.due(7 + 100 * kMiB - 1));
    EXPECT_TRUE(space.due(7 + 100 * kMiB));
    space.on_measured({10'000 * kMiB, 100 * kMiB}, 0);
    EXPECT_FALSE(space.due(1000));  // not for each append
    EXPECT_TRUE(space.due(kMiB));
}

TEST(FreeSpace, WithoutALimitEverythingIsTaken) {
    FreeSpace space(0);
    EXPECT_FALSE(space.on_measured({10'000 * kMiB, 0}, 0));
    EXPECT_TRUE(space.takes(SpaceUse::Records));
    EXPECT_EQ(space.spare_bytes(), UINT64_MAX);
}

TEST(FreeSpace, InodesAndQuotasFillADirectoryToo) {
    FreeSpace space;
    const auto state = [&](uint64_t total_files, uint64_t free_files, const env::ReserveDebt& debt) {
        space.on_measured({10'000 * kMiB, 9'000 * kMiB, total_files, free_files}, 0, debt);
        return space.state();
    };
    EXPECT_EQ(state(0, 0, {}), State::Open);  // no fixed number of inodes
    EXPECT_EQ(state(1'000'000, 1024, {}), State::Open);
    EXPECT_EQ(state(1'000'000, 1023, {}), State::ReadOnly);
    EXPECT_EQ(state(1'000'000, 1279, {}), State::ReadOnly);
    EXPECT_EQ(state(1'000'000, 1280, {}), State::Open);
    EXPECT_EQ(state(0, 0, {1, 64, false}), State::ReadOnly);
    EXPECT_EQ(space.spare_bytes(), 0U);
    EXPECT_EQ(state(0, 0, {33, 64, false}), State::Exhausted);
    EXPECT_EQ(state(0, 0, {0, 64, true}), State::Exhausted);
    EXPECT_EQ(state(0, 0, {}), State::Open);
}

}  // namespace
}  // namespace millrace::storage
