// tests/unit/net/file_pages_test.cc: what is told of a file's pages, and when they are written and let go.
#include "net/file_pages.h"

#include <fcntl.h>
#include <gtest/gtest.h>
#include <stdlib.h>
#include <unistd.h>

#include <string>
#include <thread>

#include "net/page_keeper.h"

namespace millrace::net {
namespace {

constexpr uint64_t kMiB = 1U << 20;

/// A file of 4 MiB that the device has.
class PagesOfAFile : public ::testing::Test {
  protected:
    void SetUp() override {
        char name[] = "/tmp/millrace_pages_XXXXXX";
        fd = ::mkstemp(name);
        ASSERT_GE(fd, 0);
        path = name;
        const std::string bytes(kMiB, 'p');
        for (uint64_t i = 0; i < 4; ++i) {
            ASSERT_EQ(::pwrite(fd, bytes.data(), kMiB, static_cast<off_t>(i * kMiB)), static_cast<ssize_t>(kMiB));
        }
        ASSERT_EQ(::fsync(fd), 0);
    }
    void TearDown() override {
        ::close(fd);
        ::unlink(path.c_str());
    }
    /// False where the file system keeps what it has, as tmpfs does.
    bool forget() const {
        ::posix_fadvise(fd, 0, 0, POSIX_FADV_DONTNEED);
        return have_left_memory(fd, {0, 4 * kMiB}) || !are_in_memory(fd, {0, 4 * kMiB});
    }

    int fd = -1;
    std::string path;
};

TEST_F(PagesOfAFile, AreThereAfterTheyWereLoaded) {
    EXPECT_TRUE(are_in_memory(fd, {0, 4 * kMiB}));
    if (!forget()) GTEST_SKIP() << "this file system keeps its pages";
    const ByteRange middle{kMiB + 5, 2 * kMiB + 7};
    // Asking starts a read-ahead, which a fast device may finish before the answer.
    EXPECT_FALSE(are_in_memory(fd, middle) && have_left_memory(fd, middle));
    begin_loading(fd, middle);
    EXPECT_EQ(wait_for_pages(fd, middle), 0);
    EXPECT_TRUE(are_in_memory(fd, middle));
    EXPECT_TRUE(are_in_memory(fd, {middle.from, middle.from + 1}));
    EXPECT_FALSE(are_in_memory(fd, {0, middle.end}));
    EXPECT_TRUE(have_arrived(fd, middle));
    EXPECT_FALSE(have_arrived(fd, {0, middle.end}));
    EXPECT_EQ(wait_for_pages(fd, {3 * kMiB, 9 * kMiB}), 0) << "the file ends before";
}

TEST_F(PagesOfAFile, LeaveMemoryWhenTheBoundIsReached) {
    if (!forget()) GTEST_SKIP() << "this file system keeps its pages";
    ASSERT_EQ(wait_for_pages(fd, {0, 4 * kMiB}), 0);
    const auto pages = std::make_shared<FilePages>();
    const auto read = std::make_shared<FilePages>();
    read->on_wanted({0, kMiB});
    PageKeeper keeper(2 * kMiB);
    EXPECT_EQ(keeper.stretch_bytes(), kMiB);
    keeper.on_loaded({path, read, {0, kMiB}});  // the oldest, but somebody reads there
    for (uint64_t i = 1; i < 4; ++i) keeper.on_loaded({path, pages, {i * kMiB, (i + 1) * kMiB}});
    while (are_in_memory(fd, {2 * kMiB, 3 * kMiB})) std::this_thread::yield();
    EXPECT_FALSE(are_in_memory(fd, {kMiB, 2 * kMiB}));
    EXPECT_TRUE(are_in_memory(fd, {0, kMiB}));
    EXPECT_TRUE(are_in_memory(fd, {3 * kMiB, 4 * kMiB}));
    keeper.stop();
}

struct Numbered {
    int number = 0;
    ByteRange range{0, kMiB};
};

std::vector<int> due_after(WriteBehind<Numbered>& behind, int number, uint64_t allowed) {
    std::vector<int> numbers;
    for (const Numbered& due : behind.on_written({number}, allowed)) numbers.push_back(due.number);
    return numbers;
}

TEST(WriteBehind, LeavesABurstInMemoryAndThenKeepsThePaceOfTheWriter) {
    WriteBehind<Numbered> behind;
    for (int i = 0; i < 100; ++i) EXPECT_TRUE(due_after(behind, i, 100 * kMiB).empty()) << i;
    for (int i = 100; i < 300; ++i) EXPECT_EQ(due_after(behind, i, 100 * kMiB), std::vector{i - 100});
}

TEST(WriteBehind, CatchesUpGraduallyWhenTheAllowanceShrinks) {
    WriteBehind<Numbered> behind;
    for (int i = 0; i < 10; ++i) due_after(behind, i, 10 * kMiB);
    for (int i = 0; i < 10; ++i) EXPECT_EQ(due_after(behind, 10 + i, 0), (std::vector{2 * i, 2 * i + 1}));
    EXPECT_EQ(due_after(behind, 20, 0), std::vector{20});
}

TEST(WriteBehind, AllowsTheLesserOfTheKernelsThresholdAndATenthOfTheCache) {
    EXPECT_EQ(unwritten_bytes_allowed(2000, 0), 2000U);
    EXPECT_EQ(unwritten_bytes_allowed(2000, 700), 70U);
    EXPECT_EQ(unwritten_bytes_allowed(2000, 90'000), 2000U);
}

TEST(FilePages, WrittenBytesAreHandedOverInStretches) {
    FilePages pages;
    constexpr uint64_t kBlock = FilePages::kStretchAlignBytes;
    constexpr uint64_t kStretch = 4 * kBlock;
    struct Write {
        uint64_t from, end, handed_from, handed_end;
    };
    for (const Write& write : {
             Write{kBlock, 2 * kBlock, 0, 0},
             Write{2 * kBlock, 5 * kBlock + 9, kBlock, 5 * kBlock},      // the last block is not full
             Write{5 * kBlock + 9, 8 * kBlock, 0, 0},
             Write{8 * kBlock, 20 * kBlock + 1, 5 * kBlock, 20 * kBlock},
             Write{3 * kBlock, 4 * kBlock, 0, 0},                        // after a cut
             Write{4 * kBlock, 7 * kBlock, 3 * kBlock, 7 * kBlock},
         }) {
        const ByteRange handed = pages.on_written({write.from, write.end}, kStretch, coarse_ms());
        EXPECT_EQ(handed.from, write.handed_from) << write.from;
        EXPECT_EQ(handed.end, write.handed_end) << write.from;
    }
}

TEST(FilePages, WhatWasWrittenOrFoundAMomentAgoIsKnown) {
    FilePages pages;
    EXPECT_FALSE(pages.on_wanted({0, 10}));
    pages.on_found({100, 200});
    EXPECT_TRUE(pages.on_wanted({120, 200}));
    EXPECT_FALSE(pages.on_wanted({120, 201}));
    pages.on_written({50 * kMiB, 51 * kMiB}, kMiB * 8, coarse_ms());
    EXPECT_TRUE(pages.on_wanted({50 * kMiB, 51 * kMiB}));
    EXPECT_FALSE(pages.on_wanted({10 * kMiB, 11 * kMiB}));
}

TEST(FilePages, TheOldTailOfAQuietFileIsNotKnown) {
    FilePages pages;
    const int64_t now = coarse_ms() + 1'000'000;  // no pause of this thread makes the last write old
    for (uint64_t second = 0; second <= 60; ++second) {
        pages.on_written({second * 100, second * 100 + 100}, kMiB * 8, now + static_cast<int64_t>(second) * 1000);
    }
    EXPECT_TRUE(pages.on_wanted({5500, 6100}));
    EXPECT_FALSE(pages.on_wanted({4000, 6100}));
    pages.on_written({6100, 6200}, kMiB * 8, now + 600'000);
    EXPECT_TRUE(pages.on_wanted({6100, 6200}));
    EXPECT_FALSE(pages.on_wanted({6000, 6200}));
}

TEST(FilePages, KnowsWhereItWasRead) {
    FilePages pages;
    EXPECT_FALSE(pages.has_reader({0, 100 * kMiB}));
    pages.on_wanted({20 * kMiB + 5, 21 * kMiB});
    EXPECT_TRUE(pages.has_reader({20 * kMiB, 20 * kMiB + 6}));
    EXPECT_FALSE(pages.has_reader({21 * kMiB, 100 * kMiB}));
    EXPECT_FALSE(pages.has_reader({0, 20 * kMiB}));
}

TEST(FilePages, WhoReadsOnFindsTheNextBytes) {
    FilePages pages;
    EXPECT_EQ(pages.on_found({0, kMiB}).size(), 0U) << "nothing had to be loaded";
    const ByteRange ahead = pages.on_missed({kMiB, 2 * kMiB});
    EXPECT_EQ(ahead.from, 2 * kMiB);
    EXPECT_EQ(ahead.size(), FilePages::kAheadBytes);
    EXPECT_EQ(pages.on_found({2 * kMiB, 2 * kMiB + 9}).size(), 0U) << "there is enough ahead of the reader";
    const ByteRange next = pages.on_found({2 * kMiB, 3 * kMiB});
    EXPECT_EQ(next.from, ahead.end);
    EXPECT_EQ(next.end, 3 * kMiB + FilePages::kAheadBytes);
    pages.stop_reading_ahead();
    EXPECT_EQ(pages.on_found({3 * kMiB, 4 * kMiB}).size(), 0U);
}

}  // namespace
}  // namespace millrace::net
