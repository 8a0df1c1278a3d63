// tests/unit/net/posix_disk_test.cc: files and directories in a temporary directory.
#include "millrace/net/posix_disk.h"

#include <fcntl.h>
#include <gtest/gtest.h>
#include <stdlib.h>
#include <sys/wait.h>
#include <unistd.h>

#include <cerrno>
#include <string>
#include <vector>

#include "net/space_reserves.h"

namespace millrace::net {
namespace {

class PosixDisk : public ::testing::Test {
  protected:
    void SetUp() override {
        char name[] = "/tmp/millrace_disk_XXXXXX";
        ASSERT_NE(::mkdtemp(name), nullptr);
        root = name;
    }
    void TearDown() override { remove_all(root); }
    void remove_all(const std::string& path) {
        const auto entries = files->list(path);
        if (entries.ok()) {
            for (const auto& entry : *entries) {
                const std::string child = path + "/" + entry.name;
                if (entry.is_directory) {
                    remove_all(child);
                } else {
                    EXPECT_TRUE(files->remove(child).ok());
                }
            }
        }
        EXPECT_TRUE(files->remove(path).ok());
    }
    std::shared_ptr<env::File> open(const std::string& name,
                                    env::OpenMode mode = env::OpenMode::CreateOrOpen) {
        auto file = files->open(root + "/" + name, mode);
        EXPECT_TRUE(file.ok()) << file.status().to_string();
        return *file;
    }
    static std::string read(env::File& file, uint64_t offset, size_t size) {
        std::string out(size, '\0');
        const auto n = file.read_at(offset, {reinterpret_cast<uint8_t*>(out.data()), size});
        EXPECT_TRUE(n.ok());
        out.resize(*n);
        return out;
    }

    std::unique_ptr<env::FileSystem> files = make_posix_file_system(nullptr);
    std::string root;
};

TEST_F(PosixDisk, OnlyAFileWithoutAWriterIsReadDirectly) {
    const auto writer = open("a");
    ASSERT_TRUE(writer->write_at(0, ByteView(std::string(100'000, 'x'))).ok());
    const auto reader = open("a", env::OpenMode::ReadOnly);
    const auto reads_directly = [&] {
        std::vector<uint8_t> out(10'000);
        EXPECT_TRUE(reader->read_uncached(0, {out.data(), out.size()}).ok());
        return (::fcntl(reader->descriptor(), F_GETFL) & O_DIRECT) != 0;
    };
    const Result<std::shared_ptr<env::File>> probe = files->open(root + "/a", env::OpenMode::ReadOnly);
    const bool has_direct_io = ::fcntl((*probe)->descriptor(), F_SETFL, O_DIRECT) == 0;
    ASSERT_TRUE(files->set_modified(root + "/a", WallMs{1000}).ok());
    EXPECT_EQ(reads_directly(), has_direct_io);
    ASSERT_TRUE(writer->write_at(100'000, ByteView("y")).ok());
    EXPECT_FALSE(reads_directly());
}

TEST_F(PosixDisk, UncachedReadsReturnWrittenAndSyncedBytes) {
    std::string bytes;
    for (int i = 0; bytes.size() < 100'000; ++i) bytes += std::to_string(i);
    const auto writer = open("a");
    ASSERT_TRUE(writer->write_at(0, ByteView(bytes)).ok());
    const auto check = [&](const char* when) {
        const auto reader = open("a", env::OpenMode::ReadOnly);
        for (const size_t offset : {0U, 4095U, 50'001U, 99'000U}) {
            std::string out(9000, '\0');
            const auto n = reader->read_uncached(offset, {reinterpret_cast<uint8_t*>(out.data()), out.size()});
            ASSERT_TRUE(n.ok()) << n.status().to_string();
            EXPECT_EQ(out.substr(0, *n), bytes.substr(offset, out.size())) << when << " at " << offset;
        }
    };
    check("from the page cache");
    ASSERT_TRUE(writer->sync().ok());
    check("beside a writer");
    ASSERT_TRUE(files->set_modified(root + "/a", WallMs{1000}).ok());
    check("of an old file");
}

TEST_F(PosixDisk, AReserveIsGivenOutInPiecesAndOutlivesTheProcess) {
    constexpr uint64_t kMiB = 1U << 20;
    {
        const auto reserve = files->reserve(root);
        ASSERT_NE(reserve, nullptr);
        EXPECT_EQ(reserve->bytes(), 0U);
        const Status filled = reserve->fill(2 * kMiB);
        if (filled.errc() == Errc::Unsupported) GTEST_SKIP() << filled.message();
        ASSERT_TRUE(filled.ok()) << filled.to_string();
        EXPECT_EQ(reserve->bytes(), 2 * kMiB);
    }
    SpaceReserves reserves;
    const auto reserve = reserves.open(root + "/");
    EXPECT_EQ(reserve->bytes(), 2 * kMiB);
    EXPECT_FALSE(reserves.give(root + "-other/0.log", 0));
    EXPECT_FALSE(reserves.give(root + "/t-0/0.log", 2 * kMiB + 1));
    EXPECT_TRUE(reserves.give(root + "/t-0/0.log", kMiB));
    EXPECT_LT(reserve->bytes(), kMiB);
    EXPECT_GT(reserve->bytes(), kMiB / 2);
    EXPECT_TRUE(reserves.give(root + "/t-0/0.log", reserve->bytes()));
    EXPECT_EQ(reserve->bytes(), 0U);
    EXPECT_FALSE(reserves.give(root + "/t-0/0.log", 0));
}

TEST_F(PosixDisk, OnlyACallThatFoundNoSpaceIsMadeAgain) {
    SpaceReserves reserves;
    const auto reserve = reserves.open(root);
    const Status filled = reserve->fill(1U << 20);
    if (filled.errc() == Errc::Unsupported) GTEST_SKIP() << filled.message();
    const auto calls = [&](int error) {
        int count = 0;
        reserves.with_room(root + "/x", [&] {
            ++count;
            errno = error;
            return -1;
        });
        EXPECT_EQ(errno, error);
        return count;
    };
    EXPECT_EQ(calls(EIO), 1);
    EXPECT_EQ(calls(ENOSPC), 2);
    ASSERT_TRUE(reserve->fill(0).ok());
    EXPECT_EQ(calls(ENOSPC), 1);
}

TEST_F(PosixDisk, AReserveThatAQuotaTappedIsInDebtUntilItIsWhole) {
    SpaceReserves reserves;
    const auto reserve = reserves.open(root);
    const Status filled = reserve->fill(1U << 20);
    if (filled.errc() == Errc::Unsupported) GTEST_SKIP() << filled.message();
    EXPECT_TRUE(reserves.give(root + "/x", 100, EDQUOT));
    EXPECT_EQ(reserve->bytes(), 0U);
    EXPECT_FALSE(reserve->recover().any());
    EXPECT_EQ(reserve->bytes(), 1U << 20);
}

TEST_F(PosixDisk, WritesAndReadsAtOffsets) {
    auto file = open("a");
    EXPECT_TRUE(file->write_at(0, ByteView("hello world")).ok());
    EXPECT_TRUE(file->write_at(6, ByteView("there")).ok());
    EXPECT_EQ(read(*file, 0, 100), "hello there");
    EXPECT_EQ(read(*file, 6, 2), "th");
    EXPECT_EQ(read(*file, 100, 5), "");
    EXPECT_EQ(*file->size(), 11U);
    EXPECT_TRUE(file->write_at(20, ByteView("x")).ok());
    EXPECT_EQ(read(*file, 11, 9), std::string(9, '\0')) << "a gap reads as zeros";
    EXPECT_TRUE(file->truncate(5).ok());
    EXPECT_EQ(read(*file, 0, 100), "hello");
    EXPECT_TRUE(file->sync().ok());
    EXPECT_GE(file->descriptor(), 0);
}

TEST_F(PosixDisk, WritesManyPartsInOrder) {
    auto file = open("parts");
    std::vector<std::string> texts;
    std::vector<ByteView> parts;
    std::string whole;
    for (int i = 0; i < 300; ++i) texts.push_back(std::string(static_cast<size_t>(i % 5), 'a'));
    for (const std::string& text : texts) {
        parts.push_back(ByteView(text));
        whole += text;
    }
    EXPECT_TRUE(file->write_parts_at(3, parts).ok());
    EXPECT_EQ(read(*file, 3, 2000), whole);
    EXPECT_TRUE(file->write_parts_at(0, {}).ok());
}

TEST_F(PosixDisk, OpenModes) {
    EXPECT_EQ(files->open(root + "/no", env::OpenMode::ReadOnly).status().errc(), Errc::NotFound);
    EXPECT_EQ(files->open(root + "/no", env::OpenMode::ReadWrite).status().errc(), Errc::NotFound);
    open("new", env::OpenMode::CreateNew);
    const auto again = files->open(root + "/new", env::OpenMode::CreateNew);
    EXPECT_EQ(again.status().errc(), Errc::AlreadyExists);
    EXPECT_NE(again.status().message().find(root + "/new"), std::string::npos);
    auto read_only = open("new", env::OpenMode::ReadOnly);
    EXPECT_FALSE(read_only->write_at(0, ByteView("x")).ok());
}

TEST_F(PosixDisk, DirectoriesListSorted) {
    EXPECT_TRUE(files->make_directories(root + "/x/y/z").ok());
    EXPECT_TRUE(files->make_directories(root + "/x/y/z").ok()) << "fine when it exists";
    open("x/b");
    open("x/a");
    const auto entries = files->list(root + "/x");
    ASSERT_TRUE(entries.ok());
    ASSERT_EQ(entries->size(), 3U);
    EXPECT_EQ((*entries)[0].name, "a");
    EXPECT_FALSE((*entries)[0].is_directory);
    EXPECT_EQ((*entries)[2].name, "y");
    EXPECT_TRUE((*entries)[2].is_directory);
    EXPECT_FALSE(files->make_directories(root + "/x/a").ok()) << "a file is in the way";
    EXPECT_EQ(files->list(root + "/none").status().errc(), Errc::NotFound);
    EXPECT_TRUE(files->sync_directory(root + "/x").ok());
}

TEST_F(PosixDisk, RenameReplacesAndRemoveSaysNotFound) {
    EXPECT_TRUE(open("from")->write_at(0, ByteView("1")).ok());
    EXPECT_TRUE(open("to")->write_at(0, ByteView("22")).ok());
    EXPECT_TRUE(files->rename(root + "/from", root + "/to").ok());
    EXPECT_EQ(read(*open("to"), 0, 10), "1");
    EXPECT_EQ(files->remove(root + "/from").errc(), Errc::NotFound);
    EXPECT_EQ(files->rename(root + "/from", root + "/to").errc(), Errc::NotFound);
}

TEST_F(PosixDisk, StatAndTimes) {
    const auto missing = files->stat(root + "/none");
    ASSERT_TRUE(missing.ok());
    EXPECT_FALSE(missing->has_value());
    EXPECT_TRUE(open("f")->write_at(0, ByteView("abc")).ok());
    EXPECT_TRUE(files->set_modified(root + "/f", WallMs{1'700'000'000'123}).ok());
    const auto info = files->stat(root + "/f");
    ASSERT_TRUE(info.ok() && info->has_value());
    EXPECT_EQ((*info)->size_bytes, 3U);
    EXPECT_EQ((*info)->modified, WallMs{1'700'000'000'123});
    EXPECT_TRUE(files->set_modified(root + "/f", WallMs{-1}).ok());
    EXPECT_EQ((*files->stat(root + "/f"))->modified, WallMs{-1});
    const auto space = files->space(root);
    ASSERT_TRUE(space.ok());
    EXPECT_GT(space->total_bytes, space->usable_bytes);
}

TEST_F(PosixDisk, ASecondLockIsBusyInAndOutsideOfThisProcess) {
    auto held = files->lock(root + "/.lock");
    ASSERT_TRUE(held.ok());
    EXPECT_EQ(files->lock(root + "/.lock").status().errc(), Errc::Busy);
    const pid_t child = ::fork();
    if (child == 0) {
        ::_exit(files->lock(root + "/.lock").status().errc() == Errc::Busy ? 0 : 1);
    }
    int result = 0;
    ::waitpid(child, &result, 0);
    EXPECT_EQ(WEXITSTATUS(result), 0);
    *held = nullptr;
    EXPECT_TRUE(files->lock(root + "/.lock").ok()) << "free again";
}

TEST_F(PosixDisk, SyncWithoutAPoolCallsBackAtOnce) {
    bool done = false;
    open("s")->sync_async([&done](const Status& status) { done = status.ok(); });
    EXPECT_TRUE(done);
}

TEST_F(PosixDisk, AFullDeviceIsNoSpace) {
    auto full = files->open("/dev/full", env::OpenMode::ReadWrite);
    ASSERT_TRUE(full.ok());
    EXPECT_EQ((*full)->write_at(0, ByteView("x")).errc(), Errc::NoSpace);
}

}  // namespace
}  // namespace millrace::net
