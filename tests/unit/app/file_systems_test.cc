// tests/unit/app/file_systems_test.cc: which mount holds a directory, and whether it is supported.
#include "app/file_systems.h"

#include <gtest/gtest.h>

namespace millrace::app {
namespace {

TEST(FileSystems, TheInnermostAndLatestMountDecides) {
    const auto kind = [](const char* path) {
        return unsupported_kind(
            file_system_of("/dev/sda / ext4 rw,relatime 0 0\n"
                           "host:/x /data nfs4 rw 0 0\n"
                           "/dev/sdb /data/a xfs rw 0 0\n"
                           "/dev/sdc /my\\040disk xfs rw 0 0\n"
                           "/dev/sdd /my\\040disk ext4 rw,data=writeback 0 0\n"
                           "short line\n",
                           path));
    };
    EXPECT_EQ(kind("/database"), "");
    EXPECT_EQ(kind("/data"), "nfs4");
    EXPECT_EQ(kind("/data/ab"), "nfs4");
    EXPECT_EQ(kind("/data/a/logs"), "");
    EXPECT_EQ(kind("/my disk/logs"), "ext4 with data=writeback");
    EXPECT_EQ(unsupported_kind(file_system_of("", "/data")), "");
}

}  // namespace
}  // namespace millrace::app
