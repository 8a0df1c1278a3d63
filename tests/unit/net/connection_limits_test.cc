// tests/unit/net/connection_limits_test.cc: counts per address and the creation rate.
#include "net/connection_limits.h"

#include <gtest/gtest.h>

namespace millrace::net {
namespace {

TEST(PerAddressLimit, CountsUpAndDown) {
    PerAddressLimit limit;
    EXPECT_TRUE(limit.add("a", 2));
    EXPECT_TRUE(limit.add("a", 2));
    EXPECT_FALSE(limit.add("a", 2));
    EXPECT_TRUE(limit.add("b", 2));
    EXPECT_FALSE(limit.add("10.0.0.9", 0));
    EXPECT_EQ(limit.count("10.0.0.9"), 0U);
    limit.remove("a");
    EXPECT_TRUE(limit.add("a", 2));
    limit.remove("never seen");
    EXPECT_TRUE(limit.add("a", 3));
    EXPECT_FALSE(limit.add("a", 3));
}

TEST(ConnectionCounts, SocketsAreKeptForOtherNodes) {
    ConnectionCounts counts;
    const auto fill = [&](ListenerUse use) {
        while (counts.has_room(use, 1'000'000, 800)) counts.add(use);
        return counts.total();
    };
    EXPECT_EQ(fill(ListenerUse::Clients), 700U);
    EXPECT_EQ(fill(ListenerUse::InterBroker), 750U);
    EXPECT_EQ(fill(ListenerUse::Controller), 800U);
    EXPECT_FALSE(counts.is_over(1'000'000));
}

TEST(CreationRate, WaitsWhenTheSecondIsUsedUp) {
    CreationRate rate(10);
    Instant now = Instant{} + seconds(100);
    for (int i = 0; i < 10; ++i) EXPECT_EQ(rate.take(now).nanos, 0) << i;
    const Duration wait = rate.take(now);
    EXPECT_NEAR(static_cast<double>(wait.nanos), 1e8, 1e6);
    EXPECT_EQ(rate.take(now + seconds(5)).nanos, 0);
}

TEST(CreationRate, ZeroHoldsEverybodyUntilTheLimitChanges) {
    CreationRate rate(0);
    const Instant now = Instant{} + seconds(100);
    EXPECT_EQ(rate.take(now), seconds(1));
    rate.set_limit(10);
    EXPECT_EQ(rate.take(now + seconds(1)).nanos, 0);
}

TEST(AddressRates, OnlyAddressesWithAQuotaAreHeld) {
    AddressRates rates;
    const Instant now = Instant{} + seconds(100);
    EXPECT_EQ(rates.add("10.0.0.7", now), Duration{});
    rates.set_limits(QuotaWindows{}, std::nullopt, {{"::ffff:10.0.0.7", 2}, {"not an address", 1}});
    for (int i = 0; i < 20; ++i) EXPECT_EQ(rates.add("10.0.0.7", now), Duration{}) << i;
    EXPECT_EQ(rates.add("10.0.0.7", now), milliseconds(500));
    EXPECT_EQ(rates.add("10.0.0.7", now), milliseconds(500)) << "who is refused is not counted";
    for (int i = 0; i < 100; ++i) EXPECT_EQ(rates.add("10.0.0.8", now), Duration{});
    EXPECT_EQ(rates.size(), 1U);
    rates.set_limits(QuotaWindows{}, 1, {});
    EXPECT_EQ(rates.add("10.0.0.7", now), seconds(1)) << "at most one window";
    rates.set_limits(QuotaWindows{}, std::nullopt, {});
    EXPECT_EQ(rates.size(), 0U);
}

TEST(AddressRates, AFloodOfAddressesIsBounded) {
    AddressRates rates;
    rates.set_limits(QuotaWindows{}, 5, {});
    for (size_t i = 0; i < 3 * AddressRates::kCountersMax; ++i) {
        const std::string host = "10." + std::to_string(i >> 16) + "." + std::to_string(i >> 8 & 255) +
                                 "." + std::to_string(i & 255);
        rates.add(host, Instant{} + seconds(100));
        ASSERT_LE(rates.size(), AddressRates::kCountersMax);
    }
}

}  // namespace
}  // namespace millrace::net
