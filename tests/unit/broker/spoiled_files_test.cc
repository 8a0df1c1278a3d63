// tests/unit/broker/spoiled_files_test.cc: small files that a power cut or a copy left empty, full
// of zeros, short, or away: a node starts with every record.
#include <gtest/gtest.h>

#include <map>
#include <string>

#include "unit/broker/node_world.h"

namespace millrace::broker {
namespace {

using Files = std::map<std::string, std::string>;

void gather(support::SimDisk& disk, const std::string& folder, Files& files) {
    const std::vector<env::DirectoryEntry> entries = disk.list(folder).value();
    for (const env::DirectoryEntry& entry : entries) {
        const std::string path = folder + "/" + entry.name;
        if (entry.is_directory)
            gather(disk, path, files);
        else
            files[path] = disk.contents(path);
    }
}

/// Data files are no small files; who a node is nobody can guess from the others.
bool is_small_file(const std::string& path) {
    return !path.ends_with(".log") && !path.ends_with("/meta.properties") &&
           !path.ends_with("/.lock");
}

void put_back(support::SimDisk& disk, const Files& files) {
    Files now;
    gather(disk, "/data", now);
    for (const auto& [path, contents] : now) {
        if (files.contains(path)) continue;
        EXPECT_TRUE(disk.remove(path).ok());
    }
    for (const auto& [path, contents] : files)
        disk.put(path, contents);
}

class SpoiledFiles : public ::testing::TestWithParam<bool> {
  protected:
    void SetUp() override {
        world.start();
        world.create_topic("t", 1, {{"segment.bytes", "1048576"}});
        for (int n = 0; n < 20; ++n) {
            ASSERT_EQ(world.produce(*world.partition("t", 0), "key", "value"), ErrorCode::None);
        }
        world.run(seconds(1));  // what was appended is written before anybody is told
        GetParam() ? world.stop() : world.kill();
        gather(world.disk, "/data", files);
    }
    void expect_all_there(const std::string& what) {
        SCOPED_TRACE(what);
        world.fatal.clear();
        world.start();
        if (HasFatalFailure()) return;
        world.run(seconds(1));
        EXPECT_EQ(world.fatal, "");
        Partition* partition = world.partition("t", 0);
        ASSERT_NE(partition, nullptr);
        EXPECT_EQ(partition->log().log_end_offset(), Offset(20));
        EXPECT_EQ(world.produce(*partition, "key", "value"), ErrorCode::None);
        world.kill();
    }
    NodeWorld world;
    Files files;
};

TEST_P(SpoiledFiles, CostNoRecord) {
    int spoiled = 0;
    for (const auto& [path, contents] : files) {
        if (!is_small_file(path)) continue;
        const std::map<std::string, std::string> kinds{
            {"empty", ""},
            {"zeros", std::string(std::max<size_t>(contents.size(), 20), '\0')},
            {"short", contents.substr(0, contents.size() / 2)}};
        for (const auto& [kind, damaged] : kinds) {
            put_back(world.disk, files);
            world.disk.put(path, damaged);
            expect_all_there(path + " " + kind);
            ++spoiled;
        }
        if (path.ends_with("/.kafka_cleanshutdown")) continue;
        put_back(world.disk, files);
        ASSERT_TRUE(world.disk.remove(path).ok());
        expect_all_there(path + " missing");
    }
    EXPECT_GT(spoiled, 30);
}

INSTANTIATE_TEST_SUITE_P(AfterAStopAndAKill, SpoiledFiles, ::testing::Bool());

/// What a controller of several voted stands nowhere else.
TEST(SpoiledQuorumState, OfOneVoterAmongOthersIsNamedWithItsCure) {
    quorum::QuorumDriverWorld w;
    const std::string directory = "/data/__cluster_metadata-0";
    const auto open_with = [&](const std::vector<int32_t>& ids) {
        std::vector<raft::Voter> voters;
        for (const int32_t id : ids)
            voters.push_back({{NodeId(id), Uuid{}}, w.config.quorum.local_endpoints, {0, 1}});
        w.config.static_voters = raft::VoterSet(std::move(voters));
        const Status status = w.open_as({NodeId(1), w.directory_id()});
        w.drop_process();
        return status;
    };
    ASSERT_TRUE(w.disk.make_directories(directory).ok());
    const std::string zeros(60, '\0');
    for (const std::string& damaged : {std::string(), zeros, std::string("{\"lea")}) {
        w.disk.put(directory + "/quorum-state", damaged);
        const Status refused = open_with({1, 2, 3});
        EXPECT_EQ(refused.errc(), Errc::Corrupt);
        EXPECT_NE(refused.message().find("remove /data/__cluster_metadata-0/quorum-state"),
                  std::string::npos)
            << refused.message();
        EXPECT_TRUE(open_with({2, 3}).ok()) << "it does not vote";
        w.disk.put(directory + "/quorum-state", damaged);
        EXPECT_TRUE(open_with({1}).ok()) << "it votes alone";
    }
}

TEST(SpoiledQuorumState, KeepsNoBrokerAheadOfTheControllers) {
    for (const std::string stored :
         {R"({"leaderId":1,"leaderEpoch":0,)", R"({"leaderId":3,"leaderEpoch":9,)"}) {
        quorum::QuorumDriverWorld w;
        const std::string directory = "/data/__cluster_metadata-0";
        ASSERT_TRUE(w.disk.make_directories(directory).ok());
        w.disk.put(
            directory + "/quorum-state",
            stored +
                R"("votedId":-1,"votedDirectoryId":"AAAAAAAAAAAAAAAAAAAAAA","data_version":1})");
        w.config.quorum.can_become_voter = false;
        w.config.static_voters =
            raft::VoterSet({{{NodeId(3), Uuid{}}, w.config.quorum.local_endpoints, {0, 1}}});
        ASSERT_TRUE(w.open_as({NodeId(1), w.directory_id()}).ok());
        w.run(milliseconds(5000));
        const std::string now = w.disk.contents(directory + "/quorum-state");
        EXPECT_NE(now.find(R"("leaderId":-1,"leaderEpoch":0,)"), std::string::npos) << now;
    }
}

}  // namespace
}  // namespace millrace::broker
