// tests/unit/worker_link/table_messages_test.cc: frames, and the messages of tables.
#include "millrace/worker_link/table_messages.h"

#include <gtest/gtest.h>

#include <string>
#include <vector>

#include "millrace/base/rng.h"
#include "millrace/worker_link/frames.h"

namespace millrace::worker_link {
namespace {

TableStatus sample_status() {
    TableStatus table{"orders",
                      {1, 2},
                      "o",
                      "json",
                      "file:///o",
                      100,
                      3,
                      4,
                      5,
                      6,
                      7,
                      8,
                      9,
                      10,
                      11,
                      12,
                      13,
                      {},
                      15,
                      "cause",
                      "fix",
                      "problem",
                      {},
                      {{"price", "double"}},
                      {{0, 7, "not JSON"}}};
    table.misfits["price"] = 14;
    table.partitions = {{0, 1, 20, 30, 1000}, {2, 1, -1, 9, -1}};
    return table;
}

TEST(Frames, SurviveAnyCutsOfTheStream) {
    for (uint64_t seed = 1; seed <= 100; ++seed) {
        Rng rng(seed);
        std::vector<std::string> sent;
        std::string stream;
        for (char fill = 'a'; fill < 'k'; ++fill) {
            append_frame(stream, sent.emplace_back(rng.below(300), fill));
        }
        FrameSplitter splitter;
        std::vector<std::string> received;
        for (size_t at = 0, size = 0; at < stream.size(); at += size) {
            size = rng.below(400);
            splitter.feed(std::string_view(stream).substr(at, size));
            while (const auto message = *splitter.next())
                received.push_back(*message);
        }
        ASSERT_EQ(received, sent) << "seed " << seed;
    }
}

TEST(Frames, RefuseASizeAboveTheLimit) {
    FrameSplitter splitter;
    splitter.feed("\x04\x01\x01\x01");
    EXPECT_EQ(splitter.next().status().errc(), Errc::LimitExceeded);
}

TEST(TableMessages, AreReadAsWritten) {
    const WorkerSetup setup{"cluster", "file:///lake", "/data", 2};
    EXPECT_EQ(*decode_worker_setup(encode(setup)), setup);
    const Assignments assigned{{{"t", {1, 2}, "n", "raw", "a long", 100, -1, 5, {{0, 3}, {7, 4}}}}};
    EXPECT_EQ(*decode_assignments(encode(assigned)), assigned);
    const WorkerLog line{true, "text"};
    EXPECT_EQ(*decode_worker_log(encode(line)), line);
    const StatusReport report{99, {sample_status(), {}}};
    EXPECT_EQ(*decode_status_report(encode(report)), report);
}

TEST(TableMessages, MayGrowButNotShrinkOrChangeTheirVersion) {
    std::string message = encode(sample_status());
    EXPECT_EQ(*decode_table_status(message + "later fields"), sample_status());
    // Older releases end the message before the columns.
    TableStatus older = sample_status();
    older.columns.clear();
    older.rejections.clear();
    const std::string with_counts = encode(older);
    const size_t older_size = with_counts.size() - 4 * sizeof(int64_t) - sizeof(CurrentRows);
    EXPECT_EQ(*decode_table_status(with_counts.substr(0, older_size)), older);
    for (size_t size = 0; size < older_size; ++size) {
        ASSERT_EQ(decode_table_status(message.substr(0, size)).status().errc(), Errc::Corrupt);
    }
    EXPECT_EQ(decode_assignments(message).status().errc(), Errc::Corrupt);
    message[0] = kLinkVersion + 1;
    EXPECT_EQ(decode_table_status(message).status().errc(), Errc::Unsupported);
}

TEST(TableMessages, UnknownDifferencesAreNotNone) {
    TableStatus status = sample_status();
    EXPECT_EQ(decode_table_status(encode(status))->differences, std::nullopt);
    status.differences.emplace();
    EXPECT_EQ(*decode_table_status(encode(status)), status);
    status.differences = {{"5f3a09c1", "late", "cause", "fix", false}, {"1", "k", "c", "f", true}};
    status.widened["price"] = "price_double";
    EXPECT_EQ(*decode_table_status(encode(status)), status);
    EXPECT_EQ(open_differences(status), 1);
}

TEST(TableMessages, MergeTakesTheNewestVersionAndLeader) {
    TableStatus all = sample_status();
    TableStatus other = sample_status();
    other.version = 4;
    other.rows = 40;
    other.partitions = {{0, 0, 1, 2, 5}, {1, 0, 0, 5, 400}, {2, 2, 8, 9, 700}};
    merge_status(all, other);
    EXPECT_EQ(all.rows, 40);
    EXPECT_EQ(all.commits, 2 * other.commits);
    EXPECT_EQ(all.misfits.at("price"), 28);
    EXPECT_EQ(lag_records(all), 10 + 5 + 1);
    EXPECT_EQ(lag_ms(all, 1500), 1100);
}

}  // namespace
}  // namespace millrace::worker_link
