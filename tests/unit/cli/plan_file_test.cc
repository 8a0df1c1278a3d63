// tests/unit/cli/plan_file_test.cc: files of moves, checked against a cluster, and what undoes them.
#include <fmt/core.h>
#include <gtest/gtest.h>
#include <unistd.h>

#include <filesystem>

#include "cli/plans/plan_file.h"
#include "cli/plans/plan_request.h"
#include "cli/text/output.h"
#include "cli/text/text_file.h"

namespace millrace::cli {
namespace {

placement::Snapshot cluster() {
    placement::Snapshot snapshot;
    for (int32_t id = 1; id <= 3; ++id)
        snapshot.brokers.emplace_back().id = id;
    auto& down = snapshot.brokers.emplace_back();
    down.id = 4;
    down.state = placement::BrokerState::Down;
    auto& topic = snapshot.topics.emplace_back();
    topic.name = "orders";
    topic.partitions = {{0, {1, 2}, {}, {}, 100, 0}, {1, {2, 3}, {}, {}, 200, 0}};
    return snapshot;
}

/// The error of applying this file, or what is left to do.
std::string outcome(const std::string& json, const MoveRules& rules = {}) {
    try {
        std::string text;
        for (const PlannedMove& move :
             moves_to_do(read_plan_file("p.json", json), cluster(), rules))
            text += move.partition.to_string() + " wave " + std::to_string(move.wave) + ";";
        return text;
    } catch (const Failure& failure) {
        return std::to_string(failure.exit_code) + " " + failure.error +
               (failure.fix.empty() ? "" : " | " + failure.fix);
    }
}

TEST(PlanFile, FilesAreCheckedAgainstTheCluster) {
    const std::string row = R"({"partitions":[{"topic":"orders","partition":0,"replicas":)";
    EXPECT_EQ(outcome(row + "[1,3]}]}"), "orders-0 wave 0;");
    EXPECT_EQ(outcome(row + "[1,2]}]}"), "");
    EXPECT_EQ(outcome("{}"), "");
    EXPECT_EQ(outcome(row + "[1]}]}"),
              "2 the plan lowers the replication factor of orders-0 | Add "
              "--allow-fewer-replicas if that is intended.");
    EXPECT_EQ(outcome(row + "[1]}]}", {false, true, 5}), "orders-0 wave 0;");
    EXPECT_EQ(outcome(row + "[1,4]}]}"),
              "5 the plan assigns a replica of orders-0 to broker 4, which is "
              "down or does not exist | Check the brokers: millrace cluster");
    EXPECT_EQ(outcome(R"({"partitions":[{"topic":"order","partition":0,"replicas":[1]}]})"),
              "5 the plan names topic 'order', which does not exist | Did you mean 'orders'?");
    EXPECT_EQ(outcome(row + "[1,1]}]}").substr(0, 50),
              "2 p.json: Partition replica lists may not contain ");
    const std::string drift =
        row + R"([1,3]}],"moves":[{"topic":"orders","partition":0,"from":[2,1],"wave":4}]})";
    EXPECT_EQ(outcome(drift),
              "6 replica assignments have changed since the plan was created: orders-0 | Create "
              "a new plan, or add --force to apply this one anyway.");
    EXPECT_EQ(outcome(drift, {true, false}), "orders-0 wave 4;");
}

/// A Millrace plan that adds broker 3 to orders-0 (100 bytes) and orders-1 (200 bytes), in these waves.
std::string waves_after(int first, int second, const MoveRules& rules) {
    placement::Snapshot snapshot = cluster();
    snapshot.topics[0].partitions[1].replicas = {1, 2};
    const std::vector<FileMove> rows = {{{"orders", 0}, {1, 3}, {}, std::vector<int32_t>{1, 2}, first},
                                        {{"orders", 1}, {1, 3}, {}, std::vector<int32_t>{1, 2}, second}};
    std::string text;
    for (const PlannedMove& move : moves_to_do(rows, snapshot, rules))
        text += fmt::format("{} wave {};", move.partition.to_string(), move.wave);
    return text;
}

TEST(PlanFile, LimitsReplaceTheWavesOfTheFile) {
    EXPECT_EQ(waves_after(0, 0, {}), "orders-0 wave 0;orders-1 wave 0;");
    EXPECT_EQ(waves_after(1, 0, {}), "orders-0 wave 1;orders-1 wave 0;");
    EXPECT_EQ(waves_after(0, 0, {false, false, 1}), "orders-0 wave 0;orders-1 wave 1;");
    EXPECT_EQ(waves_after(1, 0, {false, false, 1}), "orders-1 wave 0;orders-0 wave 1;");
    EXPECT_EQ(waves_after(0, 1, {false, false, 5}), "orders-0 wave 0;orders-1 wave 0;");
    EXPECT_EQ(waves_after(0, 0, {false, false, std::nullopt, 300}), "orders-0 wave 0;orders-1 wave 0;");
    EXPECT_EQ(waves_after(0, 0, {false, false, std::nullopt, 299}), "orders-0 wave 0;orders-1 wave 1;");
    EXPECT_EQ(waves_after(0, 0, {false, false, std::nullopt, 1}), "orders-0 wave 0;orders-1 wave 1;");
}

TEST(PlanFile, WhatDoesNotFitIsRefusedBeforeItBegins) {
    placement::Snapshot cluster;
    for (int32_t id = 1; id <= 3; ++id)
        cluster.brokers.emplace_back().id = id;
    cluster.brokers[2].log_dirs = {{"/a", 1'000, 900}, {"/b", 1'000, 950}};
    auto& topic = cluster.topics.emplace_back();
    topic.name = "t";
    for (int32_t i = 0; i < 2; ++i) {
        auto& partition = topic.partitions.emplace_back();
        partition.partition = i;
        partition.replicas = {1};
        partition.size_bytes = 100;
    }
    const std::vector<FileMove> one = {{{"t", 0}, {3}, {}, std::nullopt, std::nullopt}};
    std::vector<FileMove> both = one;
    both.push_back({{"t", 1}, {3}, {}, std::nullopt, std::nullopt});
    EXPECT_EQ(moves_to_do(one, cluster, {}).size(), 1U);
    EXPECT_EQ(moves_to_do(both, cluster, {true, false, 5}).size(), 2U);
    try {
        moves_to_do(both, cluster, {});
        FAIL() << "200 bytes do not fit into 150";
    } catch (const Failure& failure) {
        EXPECT_EQ(failure.exit_code, kConflict);
        EXPECT_EQ(failure.error, "the plan moves 200 B to broker 3, which has 150 B of free space");
    }
    cluster.brokers[2].log_dirs[0].capacity_bytes.reset();  // nobody knows
    EXPECT_EQ(moves_to_do(both, cluster, {}).size(), 2U);
}

TEST(PlanFile, UndoFilesHoldTheWholePlanAndAreNotLost) {
    const std::vector<FileMove> rows = {{{"t", 0}, {1, 3}, {}, std::vector<int32_t>{1, 2}, 0},
                                        {{"t", 1}, {3, 2}, {}, std::vector<int32_t>{1, 2}, 0},
                                        {{"u", 0}, {9}, {}, std::nullopt, std::nullopt}};
    // t-0 is done already; t-1 has other copies than the plan knew.
    const std::string undo = undo_json(rows, {{{"t", 1}, {4, 2}, {3, 2}, {}, 1, 0}});
    const auto back = read_plan_file("undo", undo);
    ASSERT_EQ(back.size(), 2U);
    EXPECT_EQ(back[0].to, (std::vector<int32_t>{1, 2}));
    EXPECT_EQ(back[1].to, (std::vector<int32_t>{4, 2}));
    const std::filesystem::path folder =
        std::filesystem::path(testing::TempDir()) / fmt::format("undo-{}", ::getpid());
    std::filesystem::create_directories(folder);
    const std::string path = folder / "p.undo.json";
    for (const char* text : {"a", "a", "b", "c"})
        write_undo_file(path, text);
    EXPECT_EQ(read_text_file(path), "c");
    EXPECT_EQ(read_text_file(folder / "p.undo.1.json"), "a");
    EXPECT_EQ(read_text_file(folder / "p.undo.2.json"), "b");
    std::filesystem::remove_all(folder);
}

TEST(PlanFile, SaysWhoseItIs) {
    const std::string plan = "{\"version\":1,\"partitions\":[],\n\"hash\":\"0\"}\n";
    const PlanOrigin origin{"root@head0", "2026-11-21T09:14:02.118Z", "--balance"};
    const std::string text = with_origin(plan, origin);
    EXPECT_EQ(read_plan_origin(text).text(),
              "the plan created by root@head0 at 2026-11-21T09:14:02.118Z with --balance");
    EXPECT_TRUE(read_plan_file("p", text).empty());
    EXPECT_EQ(read_plan_origin(plan).text(), "the plan");
    EXPECT_EQ(read_plan_origin("").by, "");
}

TEST(PlanFile, KnowsWhichOptionsAskForAnotherPlan) {
    PlanOptions options;
    EXPECT_EQ(asked_for(options, true), "");
    options.topics = {"ALL"};
    options.max_moves = 9;
    EXPECT_EQ(asked_for(options, false), "");
    EXPECT_EQ(asked_for(options, true), "--max-moves-per-broker 9");
    options.topics = {"b,a"};
    options.balance = true;
    EXPECT_EQ(asked_for(options, false), "--topics a,b --balance");
    options.topics = {"a", "b"};
    EXPECT_EQ(asked_for(options, false), "--topics a,b --balance");
}

TEST(PlanFile, BrokenFilesGetLineColumnAndCaret) {
    EXPECT_EQ(outcome("{\"version\":1,\n \"partitions\":[{\"topic\":\"t\",\n"
                      "          \"partition\":0 \"replicas\":[1,2]}]}"),
              "2 p.json line 3, column 25: Unexpected character ('\"' (code 34)): was expecting "
              "comma to separate Object entries\n"
              "                    \"partition\":0 \"replicas\":[1,2]}]}\n"
              "                                  ^ | Correct the file at that position.");
}

}  // namespace
}  // namespace millrace::cli
