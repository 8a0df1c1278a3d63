// tests/unit/mirroring/refresh_test.cc: topics, configs, ACLs and notes that follow the source, and
// those that a failback keeps.
#include "millrace/mirroring/refresh.h"

#include <string>
#include <vector>

#include "millrace/base/text.h"
#include "millrace/mirroring/failback.h"
#include "unit/mirroring/mirrored_topic.h"

namespace millrace::mirroring {
namespace {

std::string pairs_text(const metadata::ConfigMap& values) {
    std::string text;
    for (const auto& [key, value] : values)
        text.append(" ").append(key).append("=").append(value);
    return text;
}

class MirrorRefresh : public MirroredTopicTest {
  protected:
    /// The steps of a refresh that comes `wait` after the last one.
    std::string refreshed(Duration wait = seconds(30)) {
        using Kind = metadata::MirrorStep::Kind;
        input.now = input.now + wait;
        out = {};
        refresh.on_source(image(), link, settings, source, input, out);
        std::string text;
        for (const metadata::MirrorStep& step : out.steps) {
            if (step.kind == Kind::Fail) text += step.failure.reason;
            if (step.kind == Kind::AddTopic) text += "add " + step.topic;
            if (step.kind == Kind::Grow) text += "grow " + std::to_string(step.number);
            if (step.kind != Kind::Configure) continue;
            text += "set" + pairs_text(step.values);
            if (!step.names.empty()) text += " unset " + joined(step.names, " ");
        }
        return text;
    }

    TopicRefresh refresh;
    RefreshInput input{{}, "target"};
    RefreshOutput out;
};

TEST_F(MirrorRefresh, ADeletionNeedsThreeRefreshesAndTenSeconds) {
    source.clear();
    EXPECT_EQ(refreshed(), "");
    EXPECT_EQ(refreshed(), "");
    EXPECT_EQ(refreshed(), "deleted");
    source["t"] = described(kOriginId);
    EXPECT_EQ(refreshed(), "");
    source.clear();
    for (int second = 0; second < 10; ++second)
        EXPECT_EQ(refreshed(seconds(1)), "") << second;
    EXPECT_EQ(refreshed(seconds(1)), "deleted");
}

TEST_F(MirrorRefresh, ATopicThatIsDeniedOrNotDescribedDoesNotFail) {
    for (const bool is_denied : {false, true}) {
        source["t"] = {{}, false, is_denied};
        for (int round = 0; round < 4; ++round)
            EXPECT_EQ(refreshed(), "");
    }
}

TEST_F(MirrorRefresh, AnotherIdFailsATopicAtOnceAndFewerPartitionsOnlyIfTheyLast) {
    source["t"].id = {9, 9};
    EXPECT_EQ(refreshed(), "recreated");
    source["t"].id = kOriginId;
    source["t"].partitions.pop_back();
    for (int round = 0; round < 4; ++round)
        EXPECT_EQ(refreshed(), "") << "the id shows that the answer is old";
    source["t"].id = mirror.origin.topic_id = {};
    EXPECT_EQ(refreshed(), "");
    EXPECT_EQ(refreshed(), "");
    EXPECT_EQ(refreshed(), "recreated");
    mirror.state = State::Failed;
    mirror.failure.reason = "recreated";
    EXPECT_EQ(refreshed(), "");
}

TEST_F(MirrorRefresh, AStoppedTopicNoLongerFollows) {
    source["t"].partitions.resize(3);
    source["t"].configs["retention.ms"] = {"5"};
    EXPECT_EQ(refreshed(), "grow 3set retention.ms=5");
    mirror.state = State::Stopped;
    EXPECT_EQ(refreshed(), "");
}

TEST_F(MirrorRefresh, DefaultsThatKeepOrAdmitRecordsAreCopied) {
    for (const std::string key :
         {"retention.ms", "retention.bytes", "delete.retention.ms", "min.compaction.lag.ms",
          "max.compaction.lag.ms", "max.message.bytes", "message.timestamp.before.max.ms",
          "message.timestamp.after.max.ms"}) {
        source["t"] = described(kOriginId);
        source["t"].configs[key] = {"77"};
        EXPECT_EQ(refreshed(), "set " + key + "=77");
    }
    source["t"] = described(kOriginId);
    source["t"].configs["cleanup.policy"] = {"compact"};
    source["t"].configs["message.timestamp.type"] = {"LogAppendTime"};
    EXPECT_EQ(refreshed(), "set cleanup.policy=compact message.timestamp.type=LogAppendTime");
}

TEST_F(MirrorRefresh, OtherConfigsAreCopiedIfTheyAreSetOnTheTopicAndNotTheTargets) {
    auto& theirs = source["t"].configs;
    theirs["segment.ms"] = {"77"};
    theirs["min.insync.replicas"] = theirs["no.such.key"] = {"2", true};
    configs["flush.ms"] = "1";
    EXPECT_EQ(refreshed(), "");
    EXPECT_EQ(out.warnings.at(0), "t: unknown or invalid configs are not copied: no.such.key");
    theirs["segment.ms"].is_own = true;
    configs["compression.type"] = "gzip";
    EXPECT_EQ(refreshed(), "set segment.ms=77 unset compression.type");
    settings = *Settings::parse({{"configs.exclude", "segment.*"}});
    notes.kept_keys = {"compression.type", "retention.ms"};
    theirs["retention.ms"] = {"5", true};
    EXPECT_EQ(refreshed(), "");
}

TEST_F(MirrorRefresh, TheOldTimestampLimitAppliesWhereTheNewOnesHaveTheirDefault) {
    auto& theirs = source["t"].configs;
    theirs["message.timestamp.difference.max.ms"] = {"7", true};
    EXPECT_EQ(refreshed(),
              "set message.timestamp.after.max.ms=7 message.timestamp.before.max.ms=7");
    theirs["message.timestamp.after.max.ms"] = {"3"};
    theirs["message.timestamp.before.max.ms"] = {std::to_string(INT64_MAX)};
    EXPECT_EQ(refreshed(),
              "set message.timestamp.after.max.ms=3 message.timestamp.before.max.ms=7");
    EXPECT_TRUE(out.warnings.empty());
}

TEST_F(MirrorRefresh, ACopyWithoutTheSourcesConfigsDeletesNothing) {
    SourceTopic& fresh = source["u"] = described({5, 5});
    fresh.configs.clear();
    fresh.configs_state = SourceTopic::Configs::NotRead;
    EXPECT_EQ(refreshed(), "");
    EXPECT_FALSE(out.is_complete);
    fresh.configs_state = SourceTopic::Configs::Denied;
    ASSERT_EQ(refreshed(), "add u");
    EXPECT_EQ(pairs_text(out.steps[0].values),
              " cleanup.policy=delete retention.bytes=-1 retention.ms=-1");
}

TEST_F(MirrorRefresh, WithoutTopicIdsConfigsWaitUntilAllPartitionsAreCopied) {
    source["t"].id = mirror.origin.topic_id = {};
    source["t"].configs["retention.ms"] = {"5"};
    Reports reports;
    for (const int32_t index : {0, 1}) {
        EXPECT_EQ(refreshed(), "set retention.ms=5");
        PartitionReport report{kCopyId, index, 3};
        report.is_fetching = true;
        add_report(reports, report);
        hold_back_unconfirmed(image(), reports, out);
        EXPECT_EQ(out.steps.empty(), index == 0);
        EXPECT_EQ(out.is_complete, index == 1);
    }
}

TEST_F(MirrorRefresh, ANewTopicWaitsForItsAcls) {
    source["u"] = described({5, 5});
    input.adds_topics = false;
    EXPECT_EQ(refreshed(), "");
    EXPECT_EQ(out.warnings.at(0), "u is not copied until its ACLs are in force here");
    input.adds_topics = true;
    EXPECT_EQ(refreshed(), "add u");
}

TEST_F(MirrorRefresh, ARunningCopyOfThisClustersTopicIsNotCopiedBack) {
    source["u"] = described({5, 5});
    metadata::MirrorTopic there = mirror;
    there.origin.cluster_id = "target";
    set_mirror(source["u"], there);
    EXPECT_EQ(refreshed(), "");
    there.state = State::Stopped;
    set_mirror(source["u"], there);
    EXPECT_EQ(refreshed(), "add u");
}

class MirrorAcls : public MirroredTopicTest {
  protected:
    static constexpr int8_t kTopic = 2;
    static constexpr int8_t kGroup = 3;
    static constexpr int8_t kCluster = 4;
    static constexpr int8_t kTransactionalId = 5;

    /// For Read. A name that ends in "-" is a prefix.
    static metadata::AclImage allow(int8_t type, const std::string& name,
                                    const char* principal = "User:a") {
        return {type, name, name.ends_with('-') ? int8_t{4} : int8_t{3}, principal, "*", 3, 3};
    }
    static metadata::AclImage deny(int8_t type, const std::string& name) {
        metadata::AclImage acl = allow(type, name);
        acl.permission = 2;
        return acl;
    }
    /// They get the ids 1, 2 and so on.
    void store(const std::vector<metadata::AclImage>& acls) {
        for (const metadata::AclImage& acl : acls) {
            link.acls.push_back({0, link.acls.size() + 1});
            add_acl(link.acls.back(), acl);
        }
    }
    /// "+NAME" for an added binding, and "-ID" for a removed one.
    std::string changes(const std::vector<metadata::AclImage>& listed) {
        const auto step = acl_step(image(), link, settings, listed, {"t", "new-1"}, {});
        std::string text;
        if (!step) return text;
        for (const metadata::AclImage& acl : step->acls)
            text += " +" + acl.resource_name;
        for (const std::string& id : step->names)
            text += " -" + std::to_string(Uuid::parse(id)->low);
        return text;
    }
};

TEST_F(MirrorAcls, DenialsComeFirstAndGoLast) {
    EXPECT_EQ(changes({allow(kTopic, "*"), allow(kTopic, "other"), allow(kCluster, "kafka-cluster"),
                       deny(kTopic, "new-")}),
              " +new- +*");
    store({deny(kTopic, "t"), allow(kTopic, "t"), allow(kGroup, "g")});
    add_acl({0, 9}, allow(kTopic, "t", "User:local"));
    EXPECT_EQ(changes({allow(kGroup, "g")}), " -2 -1");
}

TEST_F(MirrorAcls, PrincipalsOfAStoppedTopicKeepTheirGroupsAndTransactionalIds) {
    store({allow(kTopic, "t"), allow(kGroup, "g"), allow(kTransactionalId, "x"),
           allow(kGroup, "g", "User:b"), allow(kTopic, "new-1")});
    EXPECT_EQ(changes({}), " -1 -2 -3 -4 -5");
    mirror.state = State::Stopped;
    EXPECT_EQ(changes({}), " -4 -5");
}

TEST_F(MirrorAcls, AFailbackRemovesRevokedPermissionsAndKeepsDenials) {
    store({allow(kTopic, "t"), deny(kTopic, "t"), deny(kGroup, "g"), allow(kTopic, "other"),
           allow(kCluster, "kafka-cluster")});
    link.acls = acls_to_adopt(image(), settings, {deny(kGroup, "g")}, {"t"});
    EXPECT_EQ(changes({deny(kGroup, "g")}), " -1");
    EXPECT_EQ(changes({}), " -1 -3");
    EXPECT_EQ(acl_text(deny(kGroup, "g-")), "deny READ for User:a on the group g-*");
}

class MirrorFailback : public MirroredTopicTest {
  protected:
    /// What this topic keeps if the source has this value.
    std::string kept(const char* key, const char* value, bool starts_later = false) {
        SourceTopic there = described(kOriginId);
        there.configs[key] = {value};
        const auto own_value = [&](std::string_view name) { return configs[std::string(name)]; };
        notes = kept_by_failback(there, own_value, settings, starts_later);
        return joined(notes.kept_keys, ",") + (notes.keeps_start ? " start" : "");
    }
};

TEST_F(MirrorFailback, KeepsWhatTheSourceWouldDelete) {
    configs["delete.retention.ms"] = configs["min.compaction.lag.ms"] = "50";
    EXPECT_EQ(kept("retention.ms", "1000"), "");
    EXPECT_EQ(kept("retention.ms", "1000", true), " start");
    EXPECT_EQ(kept("retention.ms", "-1"), "");
    EXPECT_EQ(kept("retention.ms", "999"), "retention.ms start");
    EXPECT_EQ(kept("retention.bytes", "999"), "retention.bytes start");
    EXPECT_EQ(kept("cleanup.policy", "compact,delete"), "cleanup.policy start");
    EXPECT_EQ(kept("delete.retention.ms", "49"), "delete.retention.ms");
    EXPECT_EQ(kept("min.compaction.lag.ms", "0"), "min.compaction.lag.ms");
    settings = *Settings::parse({{"configs.exclude", "retention.ms"}});
    EXPECT_EQ(kept("retention.ms", "1000"), " start") << "it may be lowered there later";
}

TEST_F(MirrorFailback, InheritsWhatDecidesTheSelectionUnlessItIsGiven) {
    EXPECT_EQ(pairs_text(inherited_settings({{"acls", "false"}}, {{"acls", "true"},
                                                                  {"configs.exclude", "c"},
                                                                  {"schemas", "true"},
                                                                  {"throttle.bytes", "1"},
                                                                  {"topics", "t"}})),
              " acls=false configs.exclude=c schemas=true topics=t");
}

class MirrorNoteUpdates : public MirroredTopicTest {
  protected:
    MirrorNoteUpdates() {
        notes.current_ms = 0;
        for (const int32_t index : {0, 1})
            add_report(reports, {kCopyId, index, 3});
    }
    PartitionReport& report(int32_t index) { return reports.at({kCopyId, index}); }
    /// The time that is noted if partition 0 is caught up, and partition 1 was at `current_ms`.
    int64_t noted(int64_t now_ms, int64_t current_ms) {
        rules.now = WallMs{now_ms};
        report(0).current_ms = now_ms;
        report(1).current_ms = current_ms;
        notes = updated_notes(notes, topic(), reports, rules);
        return notes.current_ms;
    }

    Reports reports;
    NoteRules rules{};
};

TEST_F(MirrorNoteUpdates, TheTimeIsNotedWhenACopyFallsBehindAndWhenItCatchesUp) {
    EXPECT_EQ(noted(900'000, 899'000), 0);
    EXPECT_EQ(noted(920'000, 900'000), 900'000);
    EXPECT_TRUE(notes.is_behind);
    EXPECT_EQ(noted(950'000, 910'000), 900'000);
    EXPECT_EQ(noted(990'000, 970'000), 970'000);
    EXPECT_EQ(noted(991'000, 991'000), 991'000);
    EXPECT_FALSE(notes.is_behind);
}

TEST_F(MirrorNoteUpdates, ACompactedCopyNotesItsTimeWithinTheLifeOfATombstone) {
    rules = {{}, true, -1, 40'000};
    EXPECT_EQ(noted(10'000, 10'000), 0);
    EXPECT_EQ(noted(10'001, 10'001), 10'001);
    EXPECT_EQ(noted(50'000, -1), 10'001) << "a leader of release 1.0.0";
    report(1).leader_epoch = 2;
    report(1).skipped = 5;
    EXPECT_EQ(noted(50'000, 50'000), 10'001) << "a deposed leader";
    EXPECT_TRUE(notes.skipped.empty());
}

TEST_F(MirrorNoteUpdates, TheLastBatchIsNotedAtHalfItsRetention) {
    rules.retention_ms = 1000;
    report(1).last_time = 100;
    report(1).last_end = report(1).high_watermark = 7;
    noted(600, 600);
    EXPECT_TRUE(notes.last_ends.empty());
    noted(601, 601);
    EXPECT_EQ(joined(notes.last_ends, ",") + " " + joined(notes.last_times, ","), "0,7 0,100");
    report(1).last_end = 9;
    noted(700, 700);
    EXPECT_EQ(notes.last_ends.at(1), 7) << "the later batch is not committed";
}

TEST_F(MirrorNoteUpdates, SkippedOffsetsAndDamageOutliveTheirReport) {
    report(1).skipped = 5;
    report(1).damaged_from = 0;
    noted(1, 1);
    report(1) = {kCopyId, 1, 4};
    noted(2, 2);
    EXPECT_EQ(joined(notes.skipped, ",") + " " + joined(notes.suspects, ","), "0,5 0,1");
}

}  // namespace
}  // namespace millrace::mirroring
