// tests/unit/base/json_limits_test.cc: size, depth and keys of JSON text.
#include "millrace/base/json_limits.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <random>

namespace millrace {
namespace {

TEST(JsonLimits, NamesTheLimitAndThePlace) {
    const JsonLimits limits{.bytes = 30, .depth = 2, .object_keys = 2};
    EXPECT_EQ(exceeded_json_limit(R"({"a":{"x":1,"y":2},"b":[]})", limits), "");
    EXPECT_EQ(exceeded_json_limit(std::string(31, ' '), limits), "is larger than 30 bytes");
    EXPECT_EQ(exceeded_json_limit("[\n [[]]]", limits),
              "is nested deeper than 2 levels, at line 2, column 3");
    EXPECT_EQ(exceeded_json_limit(R"({"a":{},"b":1,"c":2})", limits),
              "has an object with more than 2 keys, at line 1, column 18");
}

TEST(JsonLimits, LeavesBrokenSyntaxToTheParser) {
    for (const char* text : {"", "]]]:", "\"open", "\"\\", "{]"})
        EXPECT_EQ(exceeded_json_limit(text), "") << text;
    EXPECT_NE(exceeded_json_limit("]]]" + std::string(kJsonDepthMax + 1, '[')), "");
}

/// A random document whose strings are full of brackets, colons and escapes.
struct RandomJson {
    explicit RandomJson(unsigned seed) : random(seed) { add_value(1); }

    void add_string() {
        constexpr const char* kPieces[] = {"[", "{", "]", "}", ":", "\\\"", "\\\\", "a"};
        text += '"';
        for (size_t n = random() % 6; n > 0; --n)
            text += kPieces[random() % std::size(kPieces)];
        text += '"';
    }

    void add_value(size_t level) {  // NOLINT(misc-no-recursion): at most six levels
        if (level > 1 && (level > 6 || random() % 3 == 0)) return add_string();
        const bool object = random() % 2 == 0;
        const size_t items = random() % 5;
        depth = std::max(depth, level);
        if (object) keys = std::max(keys, items);
        text += object ? '{' : '[';
        for (size_t i = 0; i < items; ++i) {
            if (i > 0) text += ',';
            if (object) {
                add_string();
                text += ':';
            }
            add_value(level + 1);
        }
        text += object ? '}' : ']';
    }

    std::mt19937 random;
    std::string text;
    size_t depth = 0;
    size_t keys = 0;
};

TEST(JsonLimits, AreExactForRandomDocuments) {
    for (unsigned seed = 0; seed < 500; ++seed) {
        const RandomJson json(seed);
        const size_t bytes = json.text.size();
        EXPECT_EQ(exceeded_json_limit(json.text, {bytes, json.depth, json.keys}), "") << seed;
        EXPECT_NE(exceeded_json_limit(json.text, {bytes, json.depth - 1, json.keys}), "") << seed;
        if (json.keys == 0) continue;
        EXPECT_NE(exceeded_json_limit(json.text, {bytes, json.depth, json.keys - 1}), "") << seed;
    }
}

}  // namespace
}  // namespace millrace
