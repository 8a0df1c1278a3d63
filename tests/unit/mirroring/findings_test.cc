// tests/unit/mirroring/findings_test.cc: an answer that is missing never counts as agreement.
#include "millrace/mirroring/findings.h"

#include <string>
#include <utility>

#include "millrace/base/text.h"
#include "unit/mirroring/mirrored_topic.h"

namespace millrace::mirroring {
namespace {

class MirrorFindings : public MirroredTopicTest {
  protected:
    MirrorFindings() { report.log_end = report.high_watermark = report.last_stable = 100; }

    /// The findings since the last call, such as "ends unknown, lag behind".
    std::string found() {
        last = std::exchange(findings, {});
        std::string text;
        for (const Finding& one : last.listed()) {
            EXPECT_FALSE(one.text.empty() || one.fix.empty());
            text += text.empty() ? "" : ", ";
            text += std::string(obstacle_name(one.obstacle)) + " " + grade_name(one.grade);
        }
        return text;
    }
    std::string ends(const SourceOffsetsSeen& seen, int64_t retention_ms = 1000,
                     int64_t retention_bytes = -1) {
        goal = judge_ends({target(), PartitionIndex(1), has_report ? &report : nullptr, source["t"],
                           seen, retention_bytes, retention_ms},
                          findings);
        return found();
    }
    std::string topic_findings(bool is_comparable) {
        EXPECT_EQ(judge_topic(target(), source, findings), is_comparable);
        return found();
    }
    std::string config_findings() {
        judge_configs(image(), topic(), source["t"], settings, findings);
        return found();
    }
    std::string missing_topics() {
        judge_missing_topics(image(), link, settings, source, "target", findings);
        return found();
    }

    PartitionReport report;
    bool has_report = true;
    Findings findings;
    Findings last;
    std::optional<ComparisonGoal> goal;
};

TEST_F(MirrorFindings, EndsAgreeOnlyIfEveryAnswerIsThere) {
    for (unsigned absent = 0; absent < 128; ++absent) {
        const auto lacks = [absent](unsigned bit) { return (absent >> bit & 1U) != 0; };
        has_report = !lacks(0);
        report.last_stable = lacks(1) ? -1 : 100;
        source["t"] = described(kOriginId);
        source["t"].partitions[1].is_confirmed = !lacks(2);
        if (lacks(3)) source["t"].partitions.pop_back();
        const std::string text =
            ends({lacks(4) ? -1 : 0, lacks(5) ? -1 : 100, lacks(6) ? -1 : 100});
        const bool is_unread = lacks(0) || lacks(1);
        std::string expected = is_unread ? "unread unknown" : "";
        if (has_report && absent >= 4) expected += is_unread ? ", ends unknown" : "ends unknown";
        EXPECT_EQ(text, expected) << absent;
        EXPECT_EQ(goal.has_value(), !is_unread && !lacks(4) && !lacks(5)) << absent;
    }
}

TEST_F(MirrorFindings, LaterOffsetsAreLagUntilTheStopAndADifferenceAfterIt) {
    EXPECT_EQ(ends({0, 105, 105}), "lag behind");
    EXPECT_EQ(last.listed().at(0).text, "offsets 100-104 of t-1 are not copied");
    EXPECT_EQ(ends({0, 100, 103}), "uncommitted behind");
    EXPECT_EQ(ends({0, 90, 100}), "ends unknown");
    EXPECT_EQ(goal->end.value, 90);
    mirror.state = State::Stopped;
    mirror.stop_offsets = {0, 80};
    EXPECT_EQ(ends({0, 80, 80}), "") << "the later records here are the target's own";
    EXPECT_EQ(goal->end.value, 80);
    EXPECT_EQ(ends({0, 81, 82}), "lag different, uncommitted different");
}

TEST_F(MirrorFindings, OpenTransactionsAndDamageLimitTheComparison) {
    report.transactions = {70};
    report.last_stable = 70;
    EXPECT_EQ(ends({20, 100, 100}), "transactions behind");
    EXPECT_TRUE(goal->start == Offset(20) && goal->end == Offset(70) && !goal->is_whole);
    EXPECT_EQ(last.listed().at(0).text,
              "a transaction is open in t-1 since offset 70, so offsets 70-99 are not compared");
    report.transactions.clear();
    report.is_doubted = true;
    EXPECT_EQ(ends({0, 100, 100}), "");
    EXPECT_TRUE(goal->is_whole);
    EXPECT_EQ(last.notes().at(0), "offsets 70-99 of t-1, which are not stable yet");
    report.damaged_from = 0;
    EXPECT_EQ(ends({0, 100, 100}), "records different");
    EXPECT_FALSE(goal);
}

TEST_F(MirrorFindings, ALaterStartNeedsTheRetentionOfTheSource) {
    report.log_start = 40;
    EXPECT_EQ(ends({40, 100, 100}), "");
    EXPECT_EQ(ends({10, 100, 100, -1}), "start different");
    EXPECT_EQ(ends({10, 100, 100, 39}), "start different");
    EXPECT_EQ(ends({10, 100, 100, 40}), "");
    EXPECT_EQ(last.notes().at(0), "offsets 10-39 of t-1 have expired");
    source["t"].configs["retention.bytes"] = {"500"};
    EXPECT_EQ(ends({10, 100, 100}, 1000, 500), "");
    EXPECT_EQ(ends({10, 100, 100}, 1000, 499), "start different");
    EXPECT_EQ(ends({10, 100, 100}, 999, 500), "start different");
    source["t"].configs["cleanup.policy"] = {"compact"};
    EXPECT_EQ(ends({10, 100, 100}, -1, 500), "start different");
    mirror.state = State::Stopped;
    mirror.stop_offsets = {0, 100};
    EXPECT_EQ(ends({10, 100, 100}), "");
    EXPECT_EQ(last.notes().at(0), "offsets 10-39 of t-1, which were deleted here");
}

TEST_F(MirrorFindings, RecordsAreEqualOnlyAfterAComparisonThatHasEnded) {
    ComparisonResult result;
    const auto judged = [&] {
        judge_records({"t", PartitionIndex(0)}, result, findings);
        return found();
    };
    EXPECT_EQ(judged(), "unread unknown");
    result.is_done = true;
    EXPECT_EQ(judged(), "");
    result.problem = "no answer";
    EXPECT_EQ(judged(), "unread unknown");
    result.difference = "another record";
    EXPECT_EQ(judged(), "records different");
}

TEST_F(MirrorFindings, UndecidedKeysAreNotEqual) {
    ComparisonResult result;
    for (; result.undecided < 2; ++result.undecided) {
        judge_undecided({"t", PartitionIndex(0)}, result, findings);
        EXPECT_EQ(found(), result.undecided == 0 ? "" : "unread behind");
    }
}

TEST_F(MirrorFindings, ADeniedTopicIsUnknownIfTheMirrorSelectsIt) {
    source["u"] = {{}, false, true};
    EXPECT_EQ(missing_topics(), "topics unknown");
    settings = *Settings::parse({{"topics", "t"}});
    source["v"] = described({5, 5});
    EXPECT_EQ(missing_topics(), "");
    EXPECT_EQ(last.notes().at(0), "1 of the source's topics, which are not mirrored");
}

TEST_F(MirrorFindings, SettingsNameTopicsAndWhatIsLeftOut) {
    EXPECT_TRUE(named_topics(link).empty());
    link.settings = {{"topics", R"(a, b.*,c\.d,,e|f)"}, {"groups", ".*"}, {"groups.exclude", "x"}};
    EXPECT_EQ(joined(named_topics(link), " "), "a c.d");
    link.settings["topics"] = "a{1,2,3}";
    EXPECT_TRUE(named_topics(link).empty());
    note_exclusions(link, findings);
    EXPECT_EQ(joined(findings.notes(), ","), "groups that match x");
}

TEST_F(MirrorFindings, ATopicMustBeDescribedAndBeTheOrigin) {
    EXPECT_EQ(topic_findings(true), "");
    source["t"].partitions.emplace_back();
    EXPECT_EQ(topic_findings(true), "topics behind");
    source["t"] = described({9, 9});
    EXPECT_EQ(topic_findings(false), "topics different");
    source["t"].partitions.clear();
    EXPECT_EQ(topic_findings(false), "topics unknown");
    source.clear();
    EXPECT_EQ(topic_findings(false), "topics unknown");
    source["t"] = described(kOriginId);
    mirror.state = State::Truncating;
    EXPECT_EQ(topic_findings(false), "topics behind");
    mirror.state = State::Failed;
    EXPECT_EQ(topic_findings(true), "topics different");
}

TEST_F(MirrorFindings, ConfigsThatWereNotReadAreUnknown) {
    EXPECT_EQ(config_findings(), "");
    configs["retention.ms"] = "5";
    EXPECT_EQ(config_findings(), "configs behind");
    notes.kept_keys = {"retention.ms"};
    EXPECT_EQ(config_findings(), "");
    EXPECT_EQ(last.notes().at(0), "the configs retention.ms of t");
    for (const auto state : {SourceTopic::Configs::NotRead, SourceTopic::Configs::Denied}) {
        source["t"].configs_state = state;
        EXPECT_EQ(config_findings(), "configs unknown");
    }
}

TEST_F(MirrorFindings, ASelectedTopicWithoutACopyIsAnObstacle) {
    source["_excluded"] = described({5, 5});
    EXPECT_EQ(missing_topics(), "");
    source["a.b"] = described({6, 6});
    EXPECT_EQ(missing_topics(), "topics behind");
    add_topic("a_b", {7, 7});
    EXPECT_EQ(missing_topics(), "topics different");
    metadata::MirrorTopic there = mirror;
    there.origin.cluster_id = "target";
    set_mirror(source["a.b"], there);
    EXPECT_EQ(missing_topics(), "") << "the source copies it from here";
}

TEST_F(MirrorFindings, OnlyALaterGenerationFromThisTopicHasReversedIt) {
    metadata::MirrorTopic there = mirror;
    there.origin = {"target", kCopyId};
    set_mirror(source["t"], there);
    EXPECT_FALSE(has_reversed(source["t"], target(), "target"));
    there.generation = 2;
    set_mirror(source["t"], there);
    EXPECT_TRUE(has_reversed(source["t"], target(), "target"));
    EXPECT_FALSE(has_reversed(source["t"], target(), "third"));
}

TEST_F(MirrorFindings, AFailureEndsOnlyOnEvidence) {
    EXPECT_TRUE(may_be_false({"deleted", "", {}}));
    EXPECT_FALSE(may_be_false({"stale", "", {}}));
    EXPECT_FALSE(may_be_false({"unreadable", "the source sends no marker for it", {}}));
    mirror.failure.reason = "deleted";
    ComparisonResult result;
    EXPECT_FALSE(disproves_failure(mirror, kOriginId, 100, result));
    result.is_done = true;
    EXPECT_TRUE(disproves_failure(mirror, kOriginId, 100, result));
    EXPECT_FALSE(disproves_failure(mirror, {9, 9}, 100, result));
    mirror.failure.reason = "diverged";
    EXPECT_FALSE(disproves_failure(mirror, kOriginId, 100, result));
    mirror.failure.reason = "deleted";
    mirror.origin.topic_id = {};
    EXPECT_FALSE(disproves_failure(mirror, {}, 100, result)) << "no ids and no common record";
    result.records = 1;
    EXPECT_TRUE(disproves_failure(mirror, {9, 9}, 100, result));
    result.problem = "no answer";
    EXPECT_FALSE(disproves_failure(mirror, {9, 9}, 100, result));
    result.difference = std::exchange(result.problem, "");
    EXPECT_FALSE(disproves_failure(mirror, {9, 9}, 100, result));
}

TEST_F(MirrorFindings, ManyFindingsHideNeitherAnotherObstacleNorTheWorstGrade) {
    EXPECT_FALSE(findings.worst());
    for (int i = 0; i < 150; ++i) {
        const auto grade = i == 120 ? Finding::Grade::Differs : Finding::Grade::Behind;
        findings.add({Obstacle::Lag, grade, "t", "", ""});
    }
    findings.add({Obstacle::Acls, Finding::Grade::Unknown, "", "", ""});
    EXPECT_EQ(std::ssize(findings.listed()), Findings::kListedMax + 1);
    EXPECT_EQ(findings.counts().at(Obstacle::Lag), 150);
    EXPECT_TRUE(findings.worst() == Finding::Grade::Differs);
}

TEST(MirrorObstacles, HaveTheNamesOfTheManual) {
    using enum Obstacle;
    std::string names;
    for (const Obstacle one : {Lag, Uncommitted, Ends, Transactions, Records, Unread, Start, Topics,
                               Groups, Configs, Acls})
        names += std::string(obstacle_name(one)) + " ";
    EXPECT_EQ(names,
              "lag uncommitted ends transactions records unread start topics groups configs acls ");
}

TEST(HostedServices, AreKnownByTheirHostNames) {
    const auto name_of = [](const char* host) {
        const HostedService* service = hosted_service(host);
        return std::string(service != nullptr ? service->name : "");
    };
    EXPECT_EQ(name_of("a.servicebus.windows.net"), "Azure Event Hubs");
    EXPECT_EQ(name_of("pkc-1.westus2.azure.confluent.cloud"), "Confluent Cloud");
    EXPECT_EQ(name_of("b-1.a.c2.kafka.eu-west-1.amazonaws.com"), "Amazon MSK");
    EXPECT_EQ(name_of("ec2-1.compute.amazonaws.com"), "");
}

}  // namespace
}  // namespace millrace::mirroring
