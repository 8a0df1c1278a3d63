// tests/unit/broker/quota_counters_test.cc: who is counted with whom, and what is forgotten.
#include "broker/quota_counters.h"

#include <gtest/gtest.h>

#include <memory>

#include "millrace/base/rng.h"

namespace millrace::broker {
namespace {

using metadata::Image;
using metadata::QuotaMap;

constexpr QuotaKey kProduce = QuotaKey::ProducerByteRate;

Instant at(int64_t ms) { return Instant{} + seconds(10'000) + milliseconds(ms); }

/// Limits on producers: of default client ids, and of a user.
std::shared_ptr<Image> image_with(std::optional<double> each_client,
                                  std::optional<double> alice = std::nullopt) {
    auto image = std::make_shared<Image>();
    const auto set = [&](metadata::QuotaEntity entity, double limit) {
        image->client_quotas.set(
            entity, std::make_shared<const QuotaMap>(QuotaMap{{"producer_byte_rate", limit}}));
    };
    if (each_client) set({{"client-id", std::nullopt}}, *each_client);
    if (alice) set({{"user", "alice"}}, *alice);
    return image;
}

TEST(QuotaCounters, NobodyIsCountedWithoutAQuota) {
    QuotaCounters counters(QuotaWindows{}, true);
    counters.follow(image_with(std::nullopt));
    EXPECT_FALSE(counters.counts_any());
    EXPECT_EQ(counters.charge(kProduce, {"alice", "a"}, 1e12, at(0)), Duration{});
    counters.follow(image_with(std::nullopt, 100));
    EXPECT_TRUE(counters.counts_any());
    EXPECT_EQ(counters.charge(kProduce, {"bob", "a"}, 1e12, at(0)), Duration{});
    EXPECT_EQ(counters.charge(QuotaKey::ConsumerByteRate, {"alice", "a"}, 1e12, at(0)), Duration{});
    EXPECT_EQ(counters.size(), 0U);
    EXPECT_FALSE(counters.has_untold());
}

TEST(QuotaCounters, ClientsOfAUserShareOneAndUsersOfAClientId) {
    QuotaCounters counters(QuotaWindows{}, false);
    counters.follow(image_with(100, 1000));
    EXPECT_EQ(counters.charge(kProduce, {"alice", "a"}, 10'000, at(0)), Duration{});
    EXPECT_EQ(counters.charge(kProduce, {"alice", "b"}, 1000, at(0)), seconds(1));
    EXPECT_EQ(counters.charge(kProduce, {"bob", "a"}, 1000, at(0)), Duration{});
    EXPECT_EQ(counters.charge(kProduce, {"carol", "a"}, 100, at(0)), seconds(1));
    EXPECT_EQ(counters.charge(kProduce, {"carol", "b"}, 1000, at(0)), Duration{});
    EXPECT_EQ(counters.most_at_once(kProduce, {"alice", "a"}, at(0)), 10'000);
    EXPECT_EQ(counters.most_at_once(QuotaKey::ConsumerByteRate, {"alice", "a"}, at(0)), std::nullopt);
}

TEST(QuotaCounters, ANewLimitHoldsAtOnceAndTheHistoryStays) {
    QuotaCounters counters(QuotaWindows{}, false);
    counters.follow(image_with(std::nullopt, 1000));
    EXPECT_EQ(counters.charge(kProduce, {"alice", ""}, 20'000, at(0)), seconds(10));
    counters.follow(image_with(std::nullopt, 4000));
    EXPECT_EQ(counters.charge(kProduce, {"alice", ""}, 0, at(0)), Duration{});
    counters.follow(image_with(std::nullopt, 500));
    EXPECT_EQ(counters.charge(kProduce, {"alice", ""}, 0, at(0)), seconds(30));
    counters.follow(image_with(std::nullopt));
    EXPECT_EQ(counters.size(), 0U);
}

/// A connection keeps where its client was found; that is worth nothing once quotas have changed.
TEST(QuotaCounters, AKnownPlaceIsLookedUpAnewWhenQuotasChange) {
    QuotaCounters counters(QuotaWindows{}, false);
    counters.follow(image_with(100, 1000));
    QuotaPlace of_bob;
    QuotaPlace of_alice;
    EXPECT_EQ(counters.charge(kProduce, {"User:bob", "b", &of_bob}, 900, at(0)), Duration{});
    EXPECT_EQ(counters.charge(kProduce, {"User:alice", "a", &of_alice}, 10'000, at(0)), Duration{});
    EXPECT_EQ(counters.charge(kProduce, {"User:alice", "a", &of_alice}, 1000, at(0)), seconds(1));
    EXPECT_EQ(counters.charge(kProduce, {"User:bob", "b", &of_bob}, 100, at(0)), Duration{});
    counters.follow(image_with(100));  // alice is a client like others now
    EXPECT_EQ(counters.charge(kProduce, {"User:alice", "a", &of_alice}, 1100, at(0)), seconds(1));
    EXPECT_EQ(counters.charge(kProduce, {"User:bob", "b", &of_bob}, 100, at(0)), seconds(1));
}

TEST(QuotaCounters, RequestTimeIsBoundedByOneWindow) {
    auto image = std::make_shared<Image>();
    image->client_quotas.set({{"user", std::nullopt}}, std::make_shared<const QuotaMap>(
                                                           QuotaMap{{"request_percentage", 1}}));
    QuotaCounters counters(QuotaWindows(5, seconds(2)), false);
    counters.follow(image);
    EXPECT_EQ(counters.charge(QuotaKey::RequestPercentage, {"alice", ""}, 1000, at(0)), seconds(2));
}

TEST(QuotaCounters, TheIdleAndTheManyAreForgotten) {
    QuotaCounters counters(QuotaWindows{}, true);
    counters.follow(image_with(1));
    for (size_t i = 0; i < 3 * QuotaCounters::kCountersMax; ++i) {
        counters.charge(kProduce, {"alice", std::to_string(i)}, 1, at(0));
        ASSERT_LE(counters.size(), QuotaCounters::kCountersMax);
        // A client that is always active keeps its counter.
        ASSERT_EQ(counters.charge(kProduce, {"alice", "busy"}, i == 0 ? 20 : 0, at(0)), seconds(10));
    }
    EXPECT_LE(counters.take_untold().size(), QuotaCounters::kCountersMax);
    counters.charge(kProduce, {"alice", "late"}, 1, at(QuotaCounters::kIdleMax.millis()));
    EXPECT_EQ(counters.size(), 1U);
}

/// Shards that tell each other all they counted come to the throttles of a single one.
TEST(QuotaCounters, SeveralShardsCountAsOne) {
    for (uint64_t seed = 1; seed <= 50; ++seed) {
        Rng rng(seed);
        const auto image = image_with(1000, 5000);
        QuotaCounters one(QuotaWindows{}, false);
        std::vector<QuotaCounters> shards;
        for (int i = 0; i < 3; ++i) shards.emplace_back(QuotaWindows{}, true);
        one.follow(image);
        for (QuotaCounters& shard : shards) shard.follow(image);
        int64_t ms = 0;
        for (int i = 0; i < 300; ++i) {
            const std::string user = rng.between(0, 1) == 0 ? "alice" : "bob";
            const std::string client = std::to_string(rng.between(0, 2));
            const auto amount = static_cast<double>(rng.between(1, 5000));
            const auto here = static_cast<size_t>(rng.between(0, 2));
            const Duration wait = shards[here].charge(kProduce, {user, client}, amount, at(ms));
            ASSERT_EQ(wait, one.charge(kProduce, {user, client}, amount, at(ms))) << "seed " << seed;
            for (const QuotaCounters::Told& told : shards[here].take_untold()) {
                for (size_t other = 0; other < shards.size(); ++other) {
                    if (other != here) shards[other].add_of_other(told, at(ms));
                }
            }
            ms += rng.between(0, 2000);
        }
    }
}

}  // namespace
}  // namespace millrace::broker
