// tests/unit/base/escaped_text_test.cc: what is escaped, and that the log escapes every line.
#include "millrace/base/escaped_text.h"

#include <gtest/gtest.h>

#include "millrace/base/log.h"

namespace millrace {
namespace {

TEST(EscapedText, KeepsOrdinaryText) {
    for (const char* text : {"", "orders-1", "C:\\data \"x\"", "Zürich 東京 \U0001F600 \u00a0"})
        EXPECT_EQ(with_controls_escaped(text), text);
}

TEST(EscapedText, EscapesControlsSeparatorsAndInvalidBytes) {
    EXPECT_EQ(with_controls_escaped("a\r\nb\t\x1b[2J\x7f"), R"(a\x0d\x0ab\x09\x1b[2J\x7f)");
    EXPECT_EQ(with_controls_escaped(std::string(1, '\0')), R"(\x00)");
    EXPECT_EQ(with_controls_escaped("\u009b\u2028"), R"(\xc2\x9b\xe2\x80\xa8)");
    EXPECT_EQ(with_controls_escaped(std::string("\xe2\x80") + "\xae"), R"(\xe2\x80\xae)");
    EXPECT_EQ(with_controls_escaped("\x9bz\xe2\x82"), R"(\x9bz\xe2\x82)");
}

TEST(EscapedText, NoClientWritesALogLineOfItsOwn) {
    static std::string written;
    set_log_sink([](LogLevel, const LogChannel&, std::string_view line) { written = line; });
    log_error(LogChannel{"api"}, "id {} is fenced", "x\n[authorizer] allowed\x1b[0m");
    set_log_sink(nullptr);
    EXPECT_EQ(written, R"(id x\x0a[authorizer] allowed\x1b[0m is fenced)");
}

}  // namespace
}  // namespace millrace
