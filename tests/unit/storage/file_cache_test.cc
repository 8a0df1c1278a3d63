// tests/unit/storage/file_cache_test.cc: open files are bounded, and given up when the process has no more.
#include "storage/file_cache.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <memory>
#include <vector>

#include "support/sim_disk.h"

namespace millrace::storage {
namespace {

bool opens(support::DiskOp op) {
    return op == support::DiskOp::Open || op == support::DiskOp::Create;
}

class FileCacheTest : public ::testing::Test {
  protected:
    void SetUp() override {
        ASSERT_TRUE(disk.make_directories("/d").ok());
        home = {&disk, &cache, "/d"};
        for (int64_t base = 0; base < 6; ++base) {
            handles.push_back(
                std::make_unique<SegmentFileHandle>(home, Offset(base), SegmentFile::Log));
        }
    }
    Status open(size_t index) {
        return handles[index]->open(env::OpenMode::CreateOrOpen).status();
    }

    support::SimDisk disk;
    std::vector<Status> lost;
    FileCache cache{4, [this](const Status& status) { lost.push_back(status); }};
    FileHome home;
    std::vector<std::unique_ptr<SegmentFileHandle>> handles;
};

TEST_F(FileCacheTest, TheLeastRecentlyUsedAreClosedBeyondTheLimit) {
    for (size_t i = 0; i < 6; ++i) ASSERT_TRUE(open(i).ok());
    EXPECT_EQ(cache.open_count(), 4U);
}

TEST_F(FileCacheTest, WithoutDescriptorsOthersAreClosedFirst) {
    for (size_t i = 0; i < 4; ++i) ASSERT_TRUE(open(i).ok());
    disk.set_hook([&](support::DiskOp op, const std::string&) -> std::optional<Status> {
        if (!opens(op) || cache.open_count() < 2) return std::nullopt;
        return Status{Errc::LimitExceeded, "too many open files"};
    });
    EXPECT_TRUE(open(4).ok());
    EXPECT_EQ(cache.open_count(), 2U);
}

TEST_F(FileCacheTest, WithoutAnyDescriptorTheOpenFails) {
    for (size_t i = 0; i < 4; ++i) ASSERT_TRUE(open(i).ok());
    disk.set_hook([](support::DiskOp op, const std::string&) -> std::optional<Status> {
        if (!opens(op)) return std::nullopt;
        return Status{Errc::LimitExceeded, "too many open files"};
    });
    EXPECT_EQ(open(4).errc(), Errc::LimitExceeded);
    EXPECT_EQ(cache.open_count(), 0U);
}

class UnsyncedFiles : public FileCacheTest {
  protected:
    Status write(size_t index) {
        Result<std::shared_ptr<env::File>> file =
            handles[index]->open_to_write(env::OpenMode::CreateOrOpen);
        return file.ok() ? (*file)->write_at(0, ByteView("x")) : file.status();
    }
    void watch_syncs(Status outcome) {
        disk.set_hook([this, outcome](support::DiskOp op,
                                      const std::string& path) -> std::optional<Status> {
            if (op != support::DiskOp::Sync && op != support::DiskOp::SyncAsync) return std::nullopt;
            waited += op == support::DiskOp::Sync ? 1 : 0;
            synced.push_back(path);
            return outcome.ok() ? std::nullopt : std::optional(outcome);
        });
    }
    std::vector<std::string> synced;
    int waited = 0;
};

TEST_F(UnsyncedFiles, StayOpenWhileOthersCanGo) {
    watch_syncs({});
    ASSERT_TRUE(write(0).ok());
    for (size_t i = 1; i < 6; ++i) ASSERT_TRUE(open(i).ok());
    EXPECT_EQ(cache.open_count(), 4U);
    EXPECT_TRUE(synced.empty());
    disk.set_hook([](support::DiskOp op, const std::string&) -> std::optional<Status> {
        if (!opens(op)) return std::nullopt;
        return Status{Errc::IoError, "opened again"};
    });
    EXPECT_TRUE(open(0).ok());
    EXPECT_FALSE(open(1).ok());
}

TEST_F(UnsyncedFiles, AreSyncedBeforeTheyAreClosed) {
    watch_syncs({});
    for (size_t i = 0; i < 4; ++i) ASSERT_TRUE(write(i).ok());
    handles[1]->note_synced();
    ASSERT_TRUE(write(4).ok());
    EXPECT_TRUE(synced.empty());
    ASSERT_TRUE(write(5).ok());
    ASSERT_EQ(synced.size(), 1U);
    EXPECT_TRUE(synced[0].ends_with("00000000000000000000.log"));
    EXPECT_EQ(waited, 0);
}

TEST_F(UnsyncedFiles, WhatIsWrittenDuringThatSyncGetsAnother) {
    watch_syncs({});
    for (size_t i = 0; i < 5; ++i) ASSERT_TRUE(write(i).ok());
    const std::shared_ptr<env::File> file = handles[0]->open_to_write().value();
    disk.run_posted();
    EXPECT_EQ(handles[0]->open().value(), file);
    for (size_t i = 1; i < 6; ++i) {
        ASSERT_TRUE(write(i).ok());
        disk.run_posted();
    }
    EXPECT_EQ(std::count(synced.begin(), synced.end(), synced.at(0)), 2);
}

TEST_F(UnsyncedFiles, OnlySoManyStayOpenForTheirSyncs) {
    watch_syncs({});
    for (size_t i = 0; i < 100; ++i) {
        handles.push_back(std::make_unique<SegmentFileHandle>(home, Offset(100 + static_cast<int64_t>(i)), SegmentFile::Log));
        ASSERT_TRUE(write(handles.size() - 1).ok());
    }
    EXPECT_EQ(waited, 100 - 4 - 32);
    handles.clear();
    disk.run_posted();
}

TEST_F(UnsyncedFiles, AFailureIsToldAndStays) {
    for (size_t i = 0; i < 4; ++i) ASSERT_TRUE(write(i).ok());
    watch_syncs({Errc::IoError, "lost"});
    EXPECT_TRUE(open(4).ok());
    disk.run_posted();
    EXPECT_EQ(synced.size(), 1U);
    EXPECT_EQ(lost.size(), 1U);
    watch_syncs({});
    EXPECT_EQ(open(0).errc(), Errc::IoError) << "its bytes are lost, whatever the next sync says";
    EXPECT_TRUE(open(1).ok());
}

}  // namespace
}  // namespace millrace::storage
