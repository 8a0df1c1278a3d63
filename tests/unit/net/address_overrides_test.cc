// tests/unit/net/address_overrides_test.cc: overrides by address and by name, as names change.
#include "net/address_overrides.h"

#include <gtest/gtest.h>

#include "support/stub_env.h"

namespace millrace::net {
namespace {

std::map<std::string, std::vector<std::string>> known_hosts;

class Overrides : public ::testing::Test {
  protected:
    Overrides() { known_hosts = {{"app", {"10.0.0.1", "10.0.0.2", "fd00::1"}}}; }

    support::StubBackground background_;
    AddressOverrides overrides_{background_,
                                [](const std::string& name) { return known_hosts[name]; }};
    Instant now_ = Instant{} + seconds(1);
};

TEST_F(Overrides, AnAddressAppliesAtOnceInAnySpelling) {
    overrides_.follow({{"[0:0:0:0:0:0:0:1]", 3}, {"::ffff:10.0.0.7", 4}}, now_);
    EXPECT_TRUE(overrides_.is_ready(now_));
    EXPECT_EQ(overrides_.limit_of("::1"), 3U);
    EXPECT_EQ(overrides_.limit_of("10.0.0.7"), 4U);
    EXPECT_EQ(overrides_.limit_of("10.0.0.8"), std::nullopt);
}

TEST_F(Overrides, ANameAppliesToEveryAddressThatIsNotListedItself) {
    overrides_.follow({{"app", 5}, {"10.0.0.2", 9}}, now_);
    EXPECT_FALSE(overrides_.is_ready(now_));
    EXPECT_TRUE(overrides_.is_ready(now_ + AddressOverrides::kFirstAnswerTime));
    background_.run_all();
    EXPECT_TRUE(overrides_.is_ready(now_));
    EXPECT_EQ(overrides_.limit_of("10.0.0.1"), 5U);
    EXPECT_EQ(overrides_.limit_of("fd00::1"), 5U);
    EXPECT_EQ(overrides_.limit_of("10.0.0.2"), 9U);
    overrides_.follow({}, now_);
    EXPECT_EQ(overrides_.limit_of("10.0.0.1"), std::nullopt);
}

TEST_F(Overrides, ANameFollowsItsHostAndOutlastsAFailedLookUp) {
    const auto later = [this] {
        now_ = now_ + AddressOverrides::kRefreshInterval;
        overrides_.follow({{"app", 5}}, now_);
        background_.run_all();
    };
    later();
    known_hosts["app"] = {"10.0.0.3"};
    later();
    EXPECT_EQ(overrides_.limit_of("10.0.0.1"), std::nullopt);
    EXPECT_EQ(overrides_.limit_of("10.0.0.3"), 5U);
    known_hosts.clear();
    later();
    EXPECT_EQ(overrides_.limit_of("10.0.0.3"), 5U);
}

}  // namespace
}  // namespace millrace::net
