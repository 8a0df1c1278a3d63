// tests/unit/base/re2_pattern_test.cc: the expected texts are those of RE2/J 1.8.
#include "millrace/base/re2_pattern.h"

#include <gtest/gtest.h>

namespace millrace {
namespace {

TEST(Re2Pattern, ReadsBothFormsOfNamedGroups) {
    EXPECT_TRUE(Re2Pattern::compile("(?<env>dev|prod)-(?P<rest>.*)")->matches("dev-a"));
    EXPECT_FALSE(Re2Pattern::compile("a")->matches("ab"));
    for (const char* pattern :
         {R"(\Q(?<\E)", R"([(?<]+)", R"([](?<]+)", R"([[:digit:](?<]+)", R"(\(?.<)"}) {
        const Re2Pattern compiled = *Re2Pattern::compile(pattern);
        EXPECT_TRUE(compiled.matches("(?<")) << pattern;
        EXPECT_FALSE(compiled.matches("(?P<")) << pattern;
    }
}

TEST(Re2Pattern, DescribesMistakesAsKafkaDoes) {
    const auto problem = [](const char* pattern) {
        return Re2Pattern::compile(pattern).status().message();
    };
    EXPECT_EQ(problem("(a"), "missing closing )");
    EXPECT_EQ(problem("[a"), "missing closing ]");
    EXPECT_EQ(problem("(?=a)"), "invalid or unsupported Perl syntax");
    EXPECT_EQ(problem("(?<!a)b"), "invalid named capture");
    EXPECT_EQ(problem("\\1"), "invalid escape sequence");
    EXPECT_EQ(problem("*a"), "missing argument to repetition operator");
    EXPECT_EQ(problem("a*+"), "invalid nested repetition operator");
    EXPECT_EQ(problem("a{1001}"), "invalid repeat count");
}

}  // namespace
}  // namespace millrace
