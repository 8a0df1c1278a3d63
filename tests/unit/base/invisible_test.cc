// tests/unit/base/invisible_test.cc: the place and name of a character that an editor hides.
#include "millrace/base/invisible.h"

#include <gtest/gtest.h>

namespace millrace {
namespace {

TEST(InvisibleCharacters, HaveALineAColumnAndAName) {
    const InvisibleCharacter found =
        first_invisible_character("a\t= b\r\n\u00e4b\u00a0c\u200b").value_or(InvisibleCharacter{});
    EXPECT_EQ(found.line, 2U);
    EXPECT_EQ(found.column, 3U);
    EXPECT_EQ(found.name, "U+00A0 NO-BREAK SPACE");
    EXPECT_FALSE(first_invisible_character("a b\tc\r\n\u00e4\u6771\n"));
    EXPECT_FALSE(first_invisible_character(""));
}

}  // namespace
}  // namespace millrace
