// tests/unit/base/quota_meter_test.cc: the meters of quotas beside the results of Kafka's classes.
#include "millrace/base/quota_meter.h"

#include <gtest/gtest.h>

#include <fstream>
#include <sstream>
#include <string>

#include "millrace/base/rng.h"
#include "support/source_dir.h"

namespace millrace {
namespace {

Instant at(int64_t ms) { return Instant{} + milliseconds(ms); }

/// One scenario of the golden file.
struct Scenario {
    bool is_bucket = false;
    QuotaWindows windows;
    double limit = 0;
    RateMeter meter;
    TokenBucket bucket;

    double measure(int64_t ms, double amount) {
        if (is_bucket) {
            bucket.take(windows, limit, amount, at(ms));
            return bucket.tokens(windows, limit, at(ms));
        }
        meter.record(windows, amount, at(ms));
        return meter.per_second(windows, at(ms));
    }
    int64_t throttle_ms(int64_t ms) {
        return (is_bucket ? bucket.excess(windows, limit, at(ms))
                          : meter.excess(windows, limit, at(ms))).millis();
    }
};

TEST(QuotaMeter, SaysWhatKafkasClassesSay) {
    std::ifstream file(support::source_dir() + "/tests/golden/quotas/meters.txt");
    Scenario scenario;
    std::string line;
    int events = 0;
    int throttled = 0;
    while (std::getline(file, line)) {
        std::istringstream words(line);
        std::string first;
        words >> first;
        if (first == "#") continue;
        if (first == "rate" || first == "bucket") {
            int count = 0;
            int length = 0;
            scenario = {};
            scenario.is_bucket = first == "bucket";
            words >> count >> length >> scenario.limit;
            scenario.windows = {count, seconds(length)};
            continue;
        }
        double amount = 0;
        double measured = 0;
        int64_t throttle = 0;
        words >> amount >> measured >> throttle;
        ASSERT_FALSE(words.fail()) << line;
        const int64_t ms = std::stoll(first) - 1'699'999'000'000;  // any clock will do
        ASSERT_EQ(scenario.measure(ms, amount), measured) << line;
        ASSERT_EQ(scenario.throttle_ms(ms), throttle) << line;
        ++events;
        throttled += throttle > 0 ? 1 : 0;
    }
    EXPECT_EQ(events, 1600);
    EXPECT_GT(throttled, 400);
}

TEST(QuotaMeter, AFreshClientMaySendARowsWorth) {
    const QuotaWindows windows;
    RateMeter meter;
    meter.record(windows, 10e6, at(5));
    EXPECT_EQ(meter.excess(windows, 1e6, at(5)), Duration{});
    meter.record(windows, 5e6, at(5));
    EXPECT_EQ(meter.excess(windows, 1e6, at(5)), milliseconds(5000));
}

/// A client that waits as told gets exactly the limit and its burst, whatever it sends.
TEST(QuotaMeter, WaitingAsToldKeepsTheLimit) {
    for (uint64_t seed = 1; seed <= 200; ++seed) {
        Rng rng(seed);
        const QuotaWindows windows(rng.between(2, 20), seconds(rng.between(1, 3)));
        const double limit = static_cast<double>(rng.between(1000, 1'000'000));
        const double row = limit * static_cast<double>((windows.length * windows.count).millis()) / 1e3;
        RateMeter meter;
        Instant now = at(rng.between(0, 10'000));
        const Instant begin = now;
        double sent = 0;
        double largest = 0;
        for (int i = 0; i < 2000; ++i) {
            const double amount = static_cast<double>(rng.between(1, static_cast<int64_t>(limit)));
            meter.record(windows, amount, now);
            sent += amount;
            largest = std::max(largest, amount);
            now = now + meter.excess(windows, limit, now);
        }
        const double passed = static_cast<double>((now - begin).millis()) / 1e3;
        EXPECT_LE(sent, limit * passed + row + largest) << "seed " << seed;
        EXPECT_GE(sent, limit * passed * 0.99) << "seed " << seed;
    }
}

/// charge() looks at the samples only where it has to, and says the same.
TEST(QuotaMeter, AChargeIsARecordAndItsExcess) {
    int waits = 0;
    for (uint64_t seed = 1; seed <= 300; ++seed) {
        Rng rng(seed);
        const QuotaWindows windows(rng.between(1, 12), seconds(rng.between(1, 2)));
        double limit = 1000;
        RateMeter quick;
        RateMeter slow;
        Instant now = at(rng.between(0, 10'000));
        for (int i = 0; i < 1500; ++i) {
            now = now + milliseconds(rng.between(0, 9) > 0 ? rng.between(0, 5) : rng.between(0, 15'000));
            if (rng.between(0, 99) == 0) limit = static_cast<double>(rng.between(10, 5000));
            const auto amount = static_cast<double>(rng.between(-5, 20));
            const bool is_only_recorded = rng.between(0, 9) == 0;
            if (is_only_recorded) quick.record(windows, amount, now);
            slow.record(windows, amount, now);
            if (is_only_recorded) continue;
            const Duration wait = slow.excess(windows, limit, now);
            ASSERT_EQ(quick.charge(windows, amount, limit, now), wait) << "seed " << seed << ", event " << i;
            waits += wait.nanos > 0 ? 1 : 0;
        }
        ASSERT_EQ(quick.per_second(windows, now), slow.per_second(windows, now)) << "seed " << seed;
    }
    EXPECT_GT(waits, 1000);
}

TEST(QuotaMeter, WhatIsTakenBackLeavesNoTrace) {
    const QuotaWindows windows;
    RateMeter meter;
    meter.record(windows, 700, at(0));
    const double before = meter.per_second(windows, at(300));
    meter.record(windows, 1e9, at(300));
    meter.record(windows, -1e9, at(300));
    EXPECT_EQ(meter.per_second(windows, at(300)), before);
}

TEST(TokenBucket, OneLargeCommandIsPaidOff) {
    const QuotaWindows windows;
    TokenBucket bucket;
    EXPECT_EQ(bucket.tokens(windows, 2, at(0)), 22);
    bucket.take(windows, 2, 32, at(0));
    EXPECT_EQ(bucket.excess(windows, 2, at(0)), milliseconds(5000));
    EXPECT_EQ(bucket.excess(windows, 2, at(4000)), milliseconds(1000));
    EXPECT_EQ(bucket.excess(windows, 2, at(5000)), Duration{});
    EXPECT_FALSE(bucket.full(windows, 2, at(15'000)));
    EXPECT_TRUE(bucket.full(windows, 2, at(16'000)));
}

}  // namespace
}  // namespace millrace
