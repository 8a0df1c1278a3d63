// tests/unit/security/issuer_keys_test.cc: when the document of an issuer is read again.
#include "millrace/security/issuer_keys.h"

#include <gtest/gtest.h>

namespace millrace::security {
namespace {

constexpr const char* kDocument =
    R"({"keys":[{"kty":"EC","kid":"k1","crv":"P-256","x":"f83OJ3D2xF1Bg8vub9tLe1gHMzV76e8Tus9uPHvRVEU",)"
    R"("y":"x_FEzRu9m36HLN_tue659LNpXW6pCyStikYjKIWI5a0"}]})";

class IssuerKeysTest : public ::testing::Test {
  protected:
    /// Whether the document is read for it; it then is what `document` says.
    bool asks(std::string_view key, const Result<std::string>& document = std::string(kDocument)) {
        if (!keys.wants_reading(key, now)) return false;
        keys.on_reading();
        (void)keys.on_read(document, now);
        return true;
    }
    IssuerKeys keys{{seconds(3600), milliseconds(100), seconds(10)}, IssuerKeys::Refresh::AtLogin};
    Instant now{1'000'000'000};
};

TEST_F(IssuerKeysTest, ReadsOnceAndAfterAnHour) {
    EXPECT_TRUE(asks("k1"));
    EXPECT_FALSE(asks("k1"));
    EXPECT_FALSE(asks(""));
    now = now + seconds(3599);
    EXPECT_FALSE(asks("k1"));
    now = now + seconds(1);
    EXPECT_TRUE(asks("k1"));
}

TEST_F(IssuerKeysTest, AFailureWaitsLongerEachTimeAndLosesNothing) {
    EXPECT_TRUE(asks("k1"));
    now = now + seconds(3600);
    const Status gone(Errc::Disconnected, "gone");
    Duration wait = milliseconds(100);
    for (int i = 0; i < 10; ++i) {
        EXPECT_TRUE(asks("k1", gone));
        EXPECT_TRUE(keys.keys().has("k1"));
        now = now + (wait - milliseconds(1));
        EXPECT_FALSE(asks("k1", gone)) << i;
        now = now + milliseconds(1);
        wait = std::min(wait * 2, seconds(10));
    }
    EXPECT_TRUE(asks("k1", std::string("no keys")));
    EXPECT_TRUE(keys.keys().has("k1"));
}

TEST_F(IssuerKeysTest, NewNamesAskEarlyWithinBounds) {
    EXPECT_TRUE(asks("k1"));
    EXPECT_FALSE(asks(std::string(kEarlyKeyBytesMax + 1, 'x')));
    for (size_t i = 0; i < kEarlyKeysMax; ++i) {
        EXPECT_TRUE(asks("new " + std::to_string(i)));
        EXPECT_FALSE(asks("new " + std::to_string(i)));
    }
    EXPECT_FALSE(asks("one too many"));
    now = now + kEarlyReadInterval;
    EXPECT_TRUE(asks("one too many"));
}

TEST_F(IssuerKeysTest, WhoComesWhileItIsReadWaitsToo) {
    EXPECT_TRUE(keys.wants_reading("k1", now));
    keys.on_reading();
    EXPECT_TRUE(keys.wants_reading("k2", now));
    ASSERT_TRUE(keys.on_read(std::string(kDocument), now).ok());
    EXPECT_FALSE(keys.wants_reading("k1", now));
}

TEST(IssuerKeysInBackground, AKnownKeyNeverWaits) {
    IssuerKeys keys({seconds(3600), milliseconds(100), seconds(10)}, IssuerKeys::Refresh::InBackground);
    Instant now{1'000'000'000};
    EXPECT_TRUE(keys.wants_reading("k1", now)) << "there are no keys yet";
    ASSERT_TRUE(keys.on_read(std::string(kDocument), now).ok());
    EXPECT_EQ(keys.refresh_at(), now + seconds(3600));
    now = now + seconds(7200);
    EXPECT_FALSE(keys.wants_reading("k1", now));
    keys.on_reading();
    EXPECT_FALSE(keys.wants_reading("k1", now));
    EXPECT_FALSE(keys.wants_reading("", now));
    EXPECT_TRUE(keys.wants_reading("k2", now));
    EXPECT_FALSE(keys.on_read(Status(Errc::Disconnected, "gone"), now).ok());
    EXPECT_EQ(keys.refresh_at(), now + milliseconds(100));
    EXPECT_FALSE(keys.wants_reading("k1", now + seconds(1)));
}

}  // namespace
}  // namespace millrace::security
