// tests/unit/transport/host_name_test.cc: the wildcards of certificates, as Java matches them.
#include "transport/host_name.h"

#include <gtest/gtest.h>

namespace millrace::transport {
namespace {

TEST(HostName, WildcardsStayInTheFirstLabel) {
    for (const char* pattern : {"KAFKA-10.example.com", "*.example.com", "kafka-*.example.com",
                                "*-10.example.com", "k*-*0.example.com", "kafka-10*.example.com"}) {
        EXPECT_TRUE(host_matches("kafka-10.Example.com", pattern)) << pattern;
    }
    for (const char* pattern : {"", "*", "*.com", "*.*.com", "kafka-10.*.com", "zoo*.example.com",
                                "*-1.example.com", "kafka-10*0.example.com", "k*x*0.example.com",
                                "kafka-100*.example.com", "kafka-10.example.com."}) {
        EXPECT_FALSE(host_matches("kafka-10.example.com", pattern)) << pattern;
    }
    EXPECT_FALSE(host_matches("kafka", "*"));
    EXPECT_FALSE(host_matches("kafka", "k*"));
    EXPECT_FALSE(host_matches(".example.com", "*.example.com"));
}

TEST(HostName, IsComparedWithoutDecoration) {
    EXPECT_EQ(certificate_form_of("kafka.example.com."), "kafka.example.com");
    EXPECT_EQ(certificate_form_of("[fe80::1%eth0]"), "fe80::1");
}

}  // namespace
}  // namespace millrace::transport
