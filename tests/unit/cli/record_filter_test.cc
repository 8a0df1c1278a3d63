// tests/unit/cli/record_filter_test.cc: conditions on records, and places of partitions.
#include "cli/records/record_filter.h"

#include <gtest/gtest.h>

#include <random>

#include "cli/records/record_events.h"

namespace millrace::cli {
namespace {

bool holds(const char* condition, const char* json) {
    return RecordCondition(condition).holds_in(JsonText::of(json));
}

TEST(CliRecordFilter, LooksIntoJson) {
    const char* json = R"({"user":{"id":9007199254740993,"name":"Ann"},"tags":["a","b"],"a.b":null,"total":10.5})";
    for (const char* condition : {
             "value.user.id=9007199254740993", "$.user.name=Ann", "$.user.name~nn", "$.tags[1]=b", "$.total>10",
             "$.total<=10.50", "$.total==10.5", "value[\"a.b\"]=null", "$.user", "$.user.age!=3", "$.user.name<Bob",
             "$.tags=[\"a\",\"b\"]",
         }) {
        EXPECT_TRUE(holds(condition, json)) << condition;
    }
    for (const char* condition : {
             "value.user.id=9007199254740992", "$.user.name=ann", "$.tags[2]", "$.tags.a", "$.total>10.5",
             "$.user.age", "$.user.age=3", "value[\"a.b\"]", "$.user[0]=1", "$.total<9",
         }) {
        EXPECT_FALSE(holds(condition, json)) << condition;
    }
    EXPECT_FALSE(holds("$.a=1", "no JSON"));
    EXPECT_TRUE(holds("$.a!=1", "no JSON"));
}

TEST(CliRecordFilter, ComparesText) {
    EXPECT_TRUE(RecordCondition("key=abc").holds("abc"));
    EXPECT_TRUE(RecordCondition("headers.trace-id~12").holds("0123"));
    EXPECT_EQ(RecordCondition("headers.a.b=1").header(), "a.b");
    EXPECT_TRUE(RecordCondition("value=").holds(""));
    EXPECT_FALSE(RecordCondition("value").holds(std::nullopt));
    EXPECT_TRUE(RecordCondition("value~=").holds("a=b"));
}

TEST(CliRecordFilter, RefusesWhatItCannotRead) {
    for (const char* text : {"", "offset=1", "headers.", "headers.=1", "value.", "value[x]=1", "value[1", "value[\"a=1",
                             "valuex=1", "key abc", "value..a"}) {
        EXPECT_THROW(RecordCondition{text}, Failure) << text;
    }
}

/// Any text is a condition or a usage error, and a condition looks at any JSON.
TEST(CliRecordFilter, SurvivesAnyText) {
    constexpr int kTexts = 20'000;
    constexpr size_t kLengthMax = 12;
    constexpr std::string_view kLetters = "key$value.headers[]\"=!~<>0123456789 \x80";
    std::mt19937 random(1);  // NOLINT(bugprone-random-generator-seed): the same texts each time
    const auto json = JsonText::of(R"({"k":[1,{"e":"y"}],"v":"a"})");
    for (int i = 0; i < kTexts; ++i) {
        std::string text = i % 2 == 0 ? "$" : "value";
        for (size_t length = random() % kLengthMax; length > 0; --length) text += kLetters[random() % kLetters.size()];
        try {
            static_cast<void>(RecordCondition(text).holds_in(json));
        } catch (const Failure& failure) {
            EXPECT_EQ(failure.exit_code, kUsage) << text;
        }
    }
}

TEST(CliRecordEvents, PositionsAreWhatTheyWere) {
    const Positions positions{{0, 41}, {7, 0}};
    EXPECT_EQ(positions_text(positions), "0:41,7:0");
    EXPECT_EQ(parse_positions("0:41,7:0"), positions);
    for (const char* text : {"", "5", "0:", ":1", "0:-1", "-1:0", "0:1,0:2", "latest", "0:1;1:2", "2026-11-21T09:14"}) {
        EXPECT_EQ(parse_positions(text), std::nullopt) << text;
    }
}

}  // namespace
}  // namespace millrace::cli
