// tests/unit/base/pattern_limits_test.cc: costly patterns are refused, long plain ones are not.
#include "millrace/base/pattern_limits.h"

#include <gtest/gtest.h>

namespace millrace {
namespace {

std::string times(size_t count, std::string_view piece) {
    std::string text;
    for (size_t i = 0; i < count; ++i)
        text += piece;
    return text;
}

TEST(PatternLimits, OrdinaryPatternsPass) {
    for (const std::string& pattern :
         {std::string(), std::string("orders-.*"), std::string(R"((?i)\p{L}+-[0-9]{1,10})"),
          std::string("x{"), std::string("(?"), std::string("\\"), std::string("(?i)-"),
          times(2000, "orders-eu-1|"), "(?i)" + times(1000, "[a-z]{1,20}-"), times(1000, "[a-é]"),
          times(kPatternUnicodeClassesMax, R"(\pL)")}) {
        EXPECT_EQ(pattern_too_costly(pattern), std::nullopt) << pattern.substr(0, 40);
    }
}

TEST(PatternLimits, CostlyPiecesAreCounted) {
    for (const std::string& pattern :
         {times(kPatternUnicodeClassesMax + 1, R"(\pL)"), "[" + times(100, R"(\P{Greek})") + "]",
          "(?si)" + times(100, R"([\x00-\x{10FFFF}])"), "(?i:" + times(100, "[a-𐀀]") + ")",
          R"(\Q\\E)" + times(100, R"(\PL)"), times(101, "a{0,1000}"), times(101, "a{1000,}")}) {
        EXPECT_NE(pattern_too_costly(pattern), std::nullopt) << pattern.substr(0, 40);
    }
}

}  // namespace
}  // namespace millrace
