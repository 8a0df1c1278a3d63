// tests/unit/security/java_regex_test.cc: patterns that Java reads differently from other engines.
#include "millrace/security/java_regex.h"

#include <gtest/gtest.h>

namespace millrace::security {
namespace {

struct RegexCase {
    const char* pattern;
    const char* matched;
    const char* not_matched;
};

TEST(JavaRegex, MatchesAsJavaDoes) {
    const RegexCase cases[] = {
        {R"([a-z&&[^bc]]+)", "adz", "ab"},
        {R"([a-c[x-z]]+)", "ay", "a]"},
        {R"([^a[x-z]])", "b", "y"},
        {R"([[^a]])", "b", "a"},
        {R"([^[^a]])", "a", "b"},
        {R"([[:alpha:]])", ":", "b"},
        {R"([]a]+)", "]a", "b"},
        {R"([\w-.]+)", "a-b.c", "a,"},
        {R"([.-9]+)", "./5", "-"},
        {R"([a^]+)", "^a", "b"},
        {R"(\p{Alpha}\P{Digit}[\p{Upper}_])", "abC", "äbC"},
        {R"(\p{L}+\p{IsGreek})", "äλ", "äb"},
        {R"(\u00e4\0101)", "äA", "aA"},
        {R"(\Q[a.\E.)", "[a.x", "[abx"},
        {R"(\w+)", "a_1", "ä"},
        {R"(.+)", "äb", "a\rb"},
        {R"((?<x>.)\k<x>\1)", "aaa", "aab"},
        {R"(.*(?<!x)y)", "ay", "xy"},
        {R"(.*(?<!-(dlq|retry)))", "a-eu", "a-retry"},
        {R"(.*(?<=v\d{1,3})x?)", "av12x", "av1234x"},
        {R"((?i).*(?<=(a|bb)c?)-\1)", "BBc-bb", "bbc-a"},
        {R"(.*(?<=(?<!xy?)a{1,2})b)", "xaab", "xyab"},
        {R"(.*(?<=(ab){1,2}|\Q)|\E)c)", ")|c", "bc"},
        {R"((?U)\w+)", "äb", "a b"},
        {R"((?iu)ä)", "Ä", "a"},
        {R"(a|ab)", "ab", "abc"},
        {R"((?i)cn=a*+)", "CN=aA", "CN=ab"},
    };
    for (const RegexCase& one : cases) {
        const auto regex = JavaRegex::compile(one.pattern);
        ASSERT_TRUE(regex.ok()) << one.pattern << ": " << regex.status().message();
        EXPECT_TRUE(*regex->matches(one.matched)) << one.pattern;
        EXPECT_FALSE(*regex->matches(one.not_matched)) << one.pattern;
    }
}

TEST(JavaRegex, ReplacesAsJavaDoes) {
    const auto replaced = [](const char* pattern, const char* text, const char* replacement) {
        return *JavaRegex::compile(pattern)->replace(text, replacement, JavaRegex::Matches::All);
    };
    EXPECT_EQ(replaced("x*", "äb", "-"), "-ä-b-");
    EXPECT_EQ(replaced("(.*)", "ab", "<$1>"), "<ab><>");
    EXPECT_EQ(replaced("(a)|(b)", "ab", "[$2$10\\$]"), "[a0$][b0$]");
}

TEST(JavaRegex, SplitsAsJavaDoes) {
    using Parts = std::vector<std::string_view>;
    const auto parts = [](const char* pattern, const char* text) {
        return *JavaRegex::compile(pattern)->split(text);
    };
    EXPECT_EQ(parts(",", ",a,,b,,"), (Parts{"", "a", "", "b"}));
    EXPECT_EQ(parts(",", ""), Parts{""});
    EXPECT_EQ(parts(",", ",,"), Parts{});
    EXPECT_EQ(parts("|", "äb"), (Parts{"ä", "b"}));
    EXPECT_EQ(parts(R"((?<!\\),)", R"(a\,b,c)"), (Parts{R"(a\,b)", "c"}));
    EXPECT_EQ(parts(",", "\xff,\xc3"), (Parts{"\xff", "\xc3"}));
    EXPECT_EQ(*JavaRegex::compile("(x)?(.)-")->groups("\xff-"), (Parts{"\xff-", "", "\xff"}));
    EXPECT_EQ(*JavaRegex::compile("(.)")->groups("ab"), Parts{});
}

TEST(JavaRegex, RefusesWhatItCannotRead) {
    const std::string nested = std::string(100, '[') + "a" + std::string(100, ']');
    for (const char* pattern :
         {"[a", "(a", "a\\", "[z-a]", "\\p{Nothing}", "\\u12", "\\b{g}a", nested.c_str()}) {
        EXPECT_FALSE(JavaRegex::compile(pattern).ok()) << pattern;
    }
    EXPECT_FALSE(JavaRegex::compile(".*")->matches("\xff").ok());
}

}  // namespace
}  // namespace millrace::security
