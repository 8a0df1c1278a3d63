// tests/unit/net/host_addresses_test.cc: the order in which a name's addresses are tried.
#include "net/host_addresses.h"

#include <gtest/gtest.h>

namespace millrace::net {
namespace {

TEST(HostAddresses, TriesEachOnceInAnAttempt) {
    HostAddresses addresses;
    addresses.begin({{"a"}, {"b"}});
    EXPECT_EQ(addresses.current().host, "a");
    EXPECT_TRUE(addresses.on_failed(true));
    EXPECT_EQ(addresses.current().host, "b");
    EXPECT_FALSE(addresses.on_failed(true));
    EXPECT_TRUE(addresses.all_refused());
}

TEST(HostAddresses, AnUnreachableAddressIsNoProofThatTheProcessIsGone) {
    HostAddresses addresses;
    addresses.begin({{"a"}, {"b"}});
    addresses.on_failed(false);
    addresses.on_failed(true);
    EXPECT_FALSE(addresses.all_refused());
}

TEST(HostAddresses, OneThatTimedOutComesLastHoweverTheNameServerRotates) {
    HostAddresses addresses;
    addresses.begin({{"a"}, {"b"}, {"c"}});
    addresses.on_failed(false);
    addresses.begin({{"a"}, {"c"}, {"b"}});
    EXPECT_EQ(addresses.current().host, "b");
    addresses.begin({{"d"}, {"a"}, {"c"}});
    EXPECT_EQ(addresses.current().host, "c");
}

}  // namespace
}  // namespace millrace::net
