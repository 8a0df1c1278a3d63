// tests/unit/security/certificate_status_test.cc: validity periods in words and on the wire.
#include "millrace/security/certificate_status.h"

#include <gtest/gtest.h>

namespace millrace::security {
namespace {

constexpr int64_t kDaySeconds = 86'400;

TEST(CertificateDates, AreDescribedInUtc) {
    const CertificateDates dates{"leaf", "CN=a", 1'709'210'096, 4'133'980'799};
    EXPECT_EQ(dates.describe_at(0),
              "the leaf certificate CN=a is not valid before 2024-02-29T12:34:56Z");
    EXPECT_EQ(dates.describe_at(dates.not_after),
              "the leaf certificate CN=a expires at 2100-12-31T23:59:59Z");
    EXPECT_EQ(dates.describe_at(dates.not_after + 1),
              "the leaf certificate CN=a expired at 2100-12-31T23:59:59Z");
}

TEST(CertificateDates, AShortLifeGetsAShortNotice) {
    const CertificateDates year{"leaf", "", 0, 365 * kDaySeconds};
    EXPECT_FALSE(year.expires_soon_at(351 * kDaySeconds));
    EXPECT_TRUE(year.expires_soon_at(351 * kDaySeconds + 1));
    const CertificateDates day{"leaf", "", 0, kDaySeconds};
    EXPECT_FALSE(day.expires_soon_at(kDaySeconds * 3 / 4));
    EXPECT_TRUE(day.expires_soon_at(kDaySeconds * 3 / 4 + 1));
}

TEST(CertificateStatus, SurvivesTheWire) {
    const std::vector<ListenerCertificates> listeners = {
        {"A", {{"leaf", "CN=a b", -1, 2}, {"root", "CN=ca", 3, 4}}, ""}, {"B", {}, "it is empty"}};
    const std::string text = encode_certificate_status(listeners);
    EXPECT_EQ(decode_certificate_status(text), listeners);
    EXPECT_EQ(decode_certificate_status("junk\nC\tleaf\t1\t99999999999999\tx\n" + text), listeners);
    EXPECT_EQ(decode_certificate_status(encode_certificate_status({{"A", {}, "x\nB\tproblem\ty"}}))
                  .size(),
              1U);
}

}  // namespace
}  // namespace millrace::security
