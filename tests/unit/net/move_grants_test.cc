// tests/unit/net/move_grants_test.cc: which connections change their shard, and which must not.
#include "net/move_grants.h"

#include <gtest/gtest.h>

#include <algorithm>

#include "millrace/base/rng.h"

namespace millrace::net {
namespace {

using Places = std::vector<uint32_t>;

TEST(MoveGrants, WhereThereIsTimeEverybodyGoesHome) {
    const std::vector<MoveWish> wishes{{0, 1}, {0, 1}, {1, 1}, {0, 2}};
    EXPECT_EQ(grant_moves(wishes, {{0.2, 10}, {0.1, 5}, {0.0, 0}}, 0), (Places{1, 1, 1, 2}));
}

TEST(MoveGrants, TheOnlyBusyConnectionMayTakeItsWorkAlong) {
    EXPECT_EQ(grant_moves(std::vector<MoveWish>{{0, 1}}, {{0.9, 1}, {0.0, 0}}, 0), Places{1});
}

TEST(MoveGrants, BusyShardsExchangeAndGetNoMore) {
    const std::vector<MoveWish> wishes{{0, 1}, {0, 1}, {1, 0}, {0, 1}};
    const Places places = grant_moves(wishes, {{1.0, 8}, {1.0, 8}}, 0);
    EXPECT_EQ(places[2], 0U);
    EXPECT_EQ(std::count(places.begin(), places.end(), 1U), 1);
}

TEST(MoveGrants, AHotPartitionLeavesWorkToTheOthers) {
    // All want the shard that appends; it has its hands full with those it has.
    const std::vector<MoveWish> wishes{{1, 0}, {1, 0}, {1, 0}, {1, 0}};
    EXPECT_EQ(grant_moves(wishes, {{0.95, 4}, {0.7, 4}}, 0), (Places{1, 1, 1, 1}));
}

TEST(MoveGrants, WhoHasTooMuchGivesSomeAway) {
    const std::vector<MoveWish> content(8, MoveWish{1, 1});
    const Places places = grant_moves(content, {{0.0, 0}, {1.0, 8}, {0.2, 1}}, 0);
    EXPECT_EQ(std::count(places.begin(), places.end(), 0U), 3);
    EXPECT_EQ(std::count(places.begin(), places.end(), 1U), 4);
    EXPECT_EQ(grant_moves(content, {{0.0, 0}, {0.5, 8}}, 0), Places(8, 1)) << "it has time for all";
}

TEST(MoveGrants, TheFirstShardMayServeNoClients) {
    EXPECT_EQ(grant_moves(std::vector<MoveWish>{{1, 0}, {1, 1}}, {{0.0, 0}, {1.0, 2}, {0.9, 2}}, 1), (Places{1, 1}));
}

TEST(MoveGrants, NoRoundMakesTheBusiestShardBusier) {
    Rng rng(3);
    int moved = 0;
    for (int round = 0; round < 2'000; ++round) {
        const auto count = static_cast<uint32_t>(2 + rng.below(6));
        std::vector<ShardLoad> shards;
        for (uint32_t i = 0; i < count; ++i) {
            shards.push_back({static_cast<double>(rng.below(101)) / 100, static_cast<uint32_t>(1 + rng.below(20))});
        }
        std::vector<MoveWish> wishes;
        for (uint64_t i = rng.below(30); i > 0; --i) {
            const auto from = static_cast<uint32_t>(rng.below(count));
            // Always upwards: nobody can change places.
            wishes.push_back({from, from + static_cast<uint32_t>(rng.below(count - from))});
        }
        const auto busiest = [&] {
            double most = kHasTimeBelow;
            for (const ShardLoad& one : shards) most = std::max(most, one.busy);
            return most;
        };
        const double before = busiest();
        const std::vector<uint32_t> places = grant_moves(wishes, shards, 0);
        ASSERT_EQ(places.size(), wishes.size());
        for (size_t i = 0; i < places.size(); ++i) {
            if (places[i] == wishes[i].from) continue;
            ShardLoad& from = shards[wishes[i].from];
            const double load = from.busy / std::max(from.connections, 1U);
            from.busy -= load;
            from.connections -= std::min(from.connections, 1U);
            shards[places[i]].busy += load;
            ++shards[places[i]].connections;
            ++moved;
        }
        EXPECT_LE(busiest(), before + 1e-9) << "round " << round;
    }
    EXPECT_GT(moved, 1'000);
}

}  // namespace
}  // namespace millrace::net
