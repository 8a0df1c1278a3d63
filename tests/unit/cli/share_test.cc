// tests/unit/cli/share_test.cc: acknowledgements and options of `consume --share`.
#include <gtest/gtest.h>

#include "cli/client/client.h"
#include "cli/groups/share_acks.h"
#include "unit/cli/run_words.h"

namespace millrace::cli {
namespace {

using AckRanges = std::vector<AckRange>;

TEST(CliShareAcks, KnowOnlyAcquiredRecords) {
    const ShareAcks acks({{7, 7, 3}, {2, 4, 1}});
    for (const int64_t offset : {-1, 1, 5, 6, 8})
        EXPECT_FALSE(acks.delivery_count(offset)) << offset;
    EXPECT_EQ(acks.delivery_count(2), 1);
    EXPECT_EQ(acks.delivery_count(4), 1);
    EXPECT_EQ(acks.delivery_count(7), 3);
}

TEST(CliShareAcks, ReleaseWhatWasNotPrinted) {
    ShareAcks acks({{0, 1, 2}, {2, 9, 1}});
    for (const int64_t offset : {0, 1, 2})
        acks.decide(offset, AckType::Accept);
    EXPECT_FALSE(acks.delivery_count(2));
    EXPECT_EQ(acks.finish(), (AckRanges{{0, 2, AckType::Accept}, {3, 9, AckType::Release}}));
}

TEST(CliShareAcks, LeaveOutTheRecordsOfOtherMembers) {
    ShareAcks acks({{0, 0, 1}, {5, 5, 1}});
    acks.decide(0, AckType::Reject);
    acks.decide(5, AckType::Reject);
    acks.mark_gaps_before(10);
    EXPECT_EQ(acks.finish(), (AckRanges{{0, 0, AckType::Reject}, {5, 5, AckType::Reject}}));
}

TEST(CliShareAcks, ReportGapsOnlyAsFarAsBatchesWereRead) {
    ShareAcks acks({{0, 9, 1}});
    acks.decide(3, AckType::Accept);
    acks.mark_gaps_before(6);
    EXPECT_EQ(acks.finish(), (AckRanges{{0, 2, AckType::Gap},
                                        {3, 3, AckType::Accept},
                                        {4, 5, AckType::Gap},
                                        {6, 9, AckType::Release}}));
}

TEST(CliShareAcks, SurviveInvalidAndHugeRanges) {
    ShareAcks acks({{-5, 3, 1}, {2, 1, 1}, {3, INT64_MAX, 1}, {4, INT64_MAX - 1, 1}, {8, 9, 1}});
    EXPECT_EQ(acks.finish(), (AckRanges{{4, INT64_MAX - 1, AckType::Release}}));
}

TEST(CliShareOptions, ConflictsAreUsageErrorsWithAFix) {
    for (const std::string option :
         {"--group=g", "--from=earliest", "--to=5", "--exit", "--committed", "--where=key=a",
          "--contains=a", "--partition=0", "--events", "--skip-offline", "--no-commit",
          "--instance=i", "--protocol=consumer", "--release"}) {
        // "," names no server, so a missed conflict connects nowhere.
        const Outcome outcome =
            run_millrace({"consume", "t", "-b", ",", "--share", "s", "--reject", option});
        EXPECT_EQ(outcome.exit_code, kUsage) << option;
        EXPECT_NE(outcome.err.find(option.substr(0, option.find('=')) + " and --"),
                  std::string::npos)
            << outcome.err;
        EXPECT_NE(outcome.err.find("fix:"), std::string::npos) << outcome.err;
    }
    for (const char* option : {"--release", "--reject"}) {
        EXPECT_NE(
            run_millrace({"consume", "t", "-b", ",", option}).err.find("requires a share group"),
            std::string::npos);
    }
}

TEST(CliBrokerTimeout, FollowsOnlyATypedTimeout) {
    Context context;
    context.timeout_ms = 30'000;
    EXPECT_EQ(Client(context).broker_timeout_ms(2'000), 2'000);
    context.has_timeout = true;
    EXPECT_EQ(Client(context).broker_timeout_ms(2'000), 30'000);
}

}  // namespace
}  // namespace millrace::cli
