// tests/unit/wire/captured_offset_test.cc: the tagged field with a table's captured offset.
#include "millrace/wire/captured_offset.h"

#include <gtest/gtest.h>

namespace millrace::wire {
namespace {

CapturedOffset captured_in(std::string_view bytes) {
    UnknownTags tags;
    tags.add({kCapturedOffsetTag, Buffer::copy_of(ByteView(bytes))});
    return find_captured_offset(tags).value_or(CapturedOffset());
}

TEST(CapturedOffsetField, HasFixedBytesAndIgnoresOthers) {
    std::string bytes("\1\0\0\0\7\xff\0\0\1\0\0\0\1\0\0\0\2", 17);
    EXPECT_EQ(encode_captured_offset({0x1'0000'0002, 7, 0xff00'0001}).data.view().text(), bytes);
    EXPECT_EQ(captured_in(bytes).offset, 0x1'0000'0002);
    EXPECT_EQ(captured_in(bytes).leader_epoch, 7);
    EXPECT_EQ(captured_in(bytes).table, 0xff00'0001);
    for (size_t size = 0; size < bytes.size(); ++size) {
        EXPECT_EQ(captured_in(bytes.substr(0, size)).offset, -1);
    }
    bytes[0] = 2;
    EXPECT_EQ(captured_in(bytes).offset, -1);
}

}  // namespace
}  // namespace millrace::wire
