// tests/unit/columns/value_test.cc: the JSON parser against nlohmann's, and exact numbers and
// times.
#include "millrace/columns/value.h"
#include "millrace/base/dates.h"
#include "millrace/base/encoding.h"

#include <gtest/gtest.h>

#include <nlohmann/json.hpp>
#include <string>

#include "columns/scalars.h"
#include "millrace/base/rng.h"

namespace millrace::columns {
namespace {

TEST(JsonParser, AgreesWithAnotherParserOnDamagedDocuments) {
    const std::string sample =
        R"({"a":[1,-2.5,3e+2,0,true,false,null,{},[]], "long text without escapes":"é€😀 plain",)"
        R"( "b":{"c":"\"\\\/\b\f\n\r\t\u0000\u00e9\u20AC\ud83d\ude00 and more"}})";
    const std::string letters = "{}[]\",:\\ud89 \n\t0-+.\x01\x7f\x80\xc3\xe2\xed\xf0\xff";
    Rng rng(1);
    Value value;
    int accepted = 0;
    for (int round = 0; round < 5000; ++round) {
        std::string text = sample;
        for (uint64_t edits = rng.below(3); edits > 0; --edits)
            text.replace(rng.below(text.size()), rng.below(3), rng.below(2),
                         letters[rng.below(letters.size())]);
        if (rng.chance(1, 10)) text.resize(rng.below(text.size()));
        const nlohmann::json theirs = nlohmann::json::parse(text, nullptr, false);
        ASSERT_EQ(value.parse_json(text).ok(), !theirs.is_discarded()) << text;
        if (theirs.is_discarded()) continue;
        ++accepted;
        ASSERT_EQ(nlohmann::json::parse(value.to_json()), theirs) << text;
    }
    EXPECT_GT(accepted, 1000);
}

TEST(JsonParser, SaysWhatIsWrongAndWhere) {
    Value value;
    EXPECT_EQ(value.parse_json("").message(), "expected a value at byte 0");
    EXPECT_EQ(value.parse_json(R"({"a":1} x)").message(), "text follows the value at byte 8");
    EXPECT_EQ(value.parse_json("[\"\xff\"]").message(), "invalid UTF-8 at byte 2");
    EXPECT_EQ(value.parse_json(R"(["\ud83d"])").message(), "half of a surrogate pair at byte 8");
    EXPECT_EQ(value.parse_json(std::string(100'000, '[')).errc(), Errc::LimitExceeded);
    EXPECT_FALSE(value.complete());
}

TEST(ValueEvents, PrintAsJson) {
    Value value;
    value.begin_array();
    value.decimal(-5, 2);
    value.text("\xff");
    value.timestamp(-1);
    value.date(20'813);
    value.real(0.1);
    value.begin_json_text();
    value.begin_object();
    value.key("k");
    value.begin_json_text();
    value.integer(1);
    value.end_json_text();
    value.end_object();
    value.end_json_text();
    value.end_array();
    EXPECT_EQ(value.to_json(),
              R"([-0.05,"/w==","1969-12-31T23:59:59.999999Z","2026-12-26",0.1,"{\"k\":1}"])");
}

TEST(ValueEvents, StopAtTheLimit) {
    Value value;
    value.begin_array();
    for (size_t i = 0; i < kValueNodesMax; ++i)
        value.null();
    value.end_array();
    EXPECT_TRUE(value.overflowed());
    EXPECT_FALSE(value.complete());
}

TEST(Scalars, NumbersAreExact) {
    EXPECT_EQ(whole("10.0"), 10);
    EXPECT_EQ(whole("1200e-2"), 12);
    EXPECT_EQ(whole("-9223372036854775808.0"), INT64_MIN);
    EXPECT_EQ(whole("0e99999999999999999999"), 0);
    for (const char* lost : {"10.5", "9223372036854775808", "1e19", "1e-99999999999999999999",
                             "1.00000000000000000000000000000000000000000001"})
        EXPECT_FALSE(whole(lost)) << lost;
    const std::string widest = "-999999999999999999999999999999999999.99";
    EXPECT_EQ(decimal_text(*scaled(widest, 38, 2), 2), widest);
    EXPECT_FALSE(scaled(widest, 38, 3));
    EXPECT_FALSE(scaled("0.001", 9, 2));
}

TEST(Scalars, TimesAndBytesSurviveText) {
    EXPECT_EQ(parse_timestamp("1970-01-01T02:00:01.1234567+02:00"), 1'123'456);
    EXPECT_EQ(parse_date("2000-02-29"), 11'016);
    EXPECT_EQ(timestamp_text(kFirstMicros), "0001-01-01T00:00:00.000Z");
    EXPECT_EQ(timestamp_text(kLastMicros), "9999-12-31T23:59:59.999999Z");
    for (const char* wrong : {"1900-02-29T00:00:00Z", "2026-12-26T11:35:16", "2026-12-26T24:00:00Z",
                              "2026-12-26T11:35:16.Z", "2026-04-31T00:00:00Z"})
        EXPECT_FALSE(parse_timestamp(wrong)) << wrong;
    Rng rng(2);
    for (int round = 0; round < 5000; ++round) {
        const int64_t micros = rng.between(kFirstMicros, kLastMicros);
        ASSERT_EQ(parse_timestamp(timestamp_text(micros)), micros);
        std::string bytes(rng.below(8), '\0');
        for (char& byte : bytes)
            byte = static_cast<char>(rng.next());
        std::string text;
        text = encode_base64(ByteView(bytes));
        ASSERT_EQ(parse_base64(text), bytes);
    }
}

}  // namespace
}  // namespace millrace::columns
