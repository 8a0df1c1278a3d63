// tests/unit/base/text_test.cc: text, encodings and dates.
#include "millrace/base/text.h"

#include <gtest/gtest.h>

#include <array>
#include <ctime>

#include "millrace/base/dates.h"
#include "millrace/base/encoding.h"
#include "millrace/base/rng.h"

namespace millrace {
namespace {

TEST(Text, TrueInAnyCaseAndBetweenBlanks) {
    for (const char* text : {"true", "True", " TRUE\t"})
        EXPECT_TRUE(says_true(text)) << text;
    for (const char* text : {"", " ", "false", "yes", "1", "tru", "true!"})
        EXPECT_FALSE(says_true(text)) << text;
}

TEST(Text, SplitsTrimsAndJoins) {
    using Views = std::vector<std::string_view>;
    EXPECT_EQ(split_all(",a,,b,", ','), (Views{"", "a", "", "b", ""}));
    EXPECT_EQ(split_all("", ','), Views{""});
    EXPECT_EQ(split_nonempty(",a,, b,", ','), (Views{"a", " b"}));
    EXPECT_EQ(joined(split_list(" a ,\t, b c\r\n"), "|"), "a|b c");
    EXPECT_EQ(joined(Views{"", "", "a"}, ","), ",,a");
    EXPECT_EQ(joined(std::array{-1, 2}, ", "), "-1, 2");
    EXPECT_EQ(trimmed(" \t\n"), "");
    EXPECT_EQ(trimmed_end("/a//", "/"), "/a");
    EXPECT_EQ(lower_case("@AZ[Ä"), "@az[Ä");
    EXPECT_EQ(upper_case("`az{ä"), "`AZ{ä");
}

TEST(Encoding, KnownTexts) {
    EXPECT_EQ(hex_text(ByteView(std::string_view("\x01\xfe"))), "01fe");
    EXPECT_EQ(guid_text(ByteView(std::string_view("0123456789abcdef"))),
              "30313233-3435-3637-3839-616263646566");
    EXPECT_EQ(encode_base64(ByteView(std::string_view("\xfb\xff"))), "+/8=");
    EXPECT_EQ(encode_url_base64(ByteView(std::string_view("\xfb\xff"))), "-_8");
    EXPECT_FALSE(decode_url_base64("+/8"));
    EXPECT_EQ(percent_encoded("a~ /ä"), "a~%20%2F%C3%A4");
    EXPECT_EQ(percent_decoded("%4a%4G%+1%4"), "J%4G%+1%4");
    EXPECT_FALSE(is_percent_encoded("%41%4"));
}

TEST(Encoding, AnyBytesComeBack) {
    Rng rng(1);
    for (int round = 0; round < 500; ++round) {
        std::vector<uint8_t> bytes(rng.below(20));
        for (uint8_t& byte : bytes)
            byte = static_cast<uint8_t>(rng.next());
        const ByteView view(bytes.data(), bytes.size());
        ASSERT_EQ(decode_base64(encode_base64(view)), bytes);
        ASSERT_EQ(decode_url_base64(encode_url_base64(view)), bytes);
        ASSERT_TRUE(is_percent_encoded(percent_encoded(view.text())));
        ASSERT_EQ(percent_decoded(percent_encoded(view.text())), view.text());
    }
}

TEST(Dates, AgreeWithTheCLibrary) {
    Rng rng(1);
    for (int round = 0; round < 5000; ++round) {
        const std::time_t second =
            rng.between(-62'135'596'800, 253'402'300'799);  // the years 1 to 9999
        std::tm parts{};
        gmtime_r(&second, &parts);
        const CivilTime civil = civil_time(WallMs{second * 1000 + rng.between(0, 999)});
        ASSERT_EQ((std::array{civil.year - 1900, civil.month - 1, civil.day, civil.hour,
                              civil.minute, civil.second}),
                  (std::array<int64_t, 6>{parts.tm_year, parts.tm_mon, parts.tm_mday, parts.tm_hour,
                                          parts.tm_min, parts.tm_sec}));
        const int64_t micros = second * 1'000'000 + rng.between(0, 999'999);
        ASSERT_EQ(parse_timestamp(timestamp_text(micros)), micros);
    }
    EXPECT_EQ(http_time(WallMs{-1}), "Wed, 31 Dec 1969 23:59:59 GMT");
    EXPECT_FALSE(parse_http_time("Thu, 01 Xxx 2026 00:00:00 GMT"));
    EXPECT_EQ(civil_time(WallMs{INT64_MAX}).year, 292'278'994);
}

}  // namespace
}  // namespace millrace
