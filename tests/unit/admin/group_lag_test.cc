// tests/unit/admin/group_lag_test.cc: lag in records and in time, over surveys in which not everybody answers.
#include "admin/group_lag.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <cmath>
#include <map>
#include <string>

#include "admin/node_answer.h"

namespace millrace::admin {
namespace {

TEST(GroupLags, KnowTheReadersOfATopic) {
    GroupLags lags;
    services::SurveyedGroups found;
    const auto place = [](const char* topic, int32_t index) { return TopicPartition{topic, PartitionIndex(index)}; };
    for (const auto& [id, committed] : std::map<std::string, int64_t>{{"far \"back\"", 10}, {"near", 90}, {"other", 0}}) {
        services::SurveyedGroup& group = found.groups.emplace_back();
        group.id = id;
        group.state = "Empty";
        group.committed[place(id == "other" ? "u" : "t", 0)] = committed;
        group.committed[place(id == "other" ? "u" : "t", 1)] = committed;
    }
    for (const char* topic : {"t", "u"}) found.ends[place(topic, 0)] = found.ends[place(topic, 1)] = 100;
    lags.on_survey(1'000, std::move(found));
    EXPECT_EQ(readers_json(lags, "t", Viewer()),
              R"({"apiVersion":"v1","kind":"ReaderList","items":[)"
              R"({"group":"far \"back\"","state":"Empty","lag":180},)"
              R"({"group":"near","state":"Empty","lag":20}],"total":2})");
    EXPECT_EQ(readers_json(lags, "none", Viewer()), R"({"apiVersion":"v1","kind":"ReaderList","items":[],"total":0})");
}

TopicPartition t0() { return {"t", PartitionIndex(0)}; }
TopicPartition t1() { return {"t", PartitionIndex(1)}; }

services::SurveyedGroups found(int64_t committed, std::map<TopicPartition, int64_t> ends) {
    services::SurveyedGroups groups;
    services::SurveyedGroup& group = groups.groups.emplace_back();
    group.id = "g";
    group.committed = {{t0(), committed}, {t1(), 5}};
    groups.ends = std::move(ends);
    return groups;
}

TEST(GroupLags, DoNotCountWhatAShareGroupHasFinished) {
    GroupLags lags;
    const auto survey = [&](int64_t now_ms, int64_t end, int64_t lag) {
        services::SurveyedGroups groups = found(0, {{t0(), end}});
        groups.groups[0].share_lags[t0()] = lag;
        lags.on_survey(now_ms, std::move(groups));
        return lags.groups().at(0);
    };
    EXPECT_EQ(survey(0, 100, 0).lag, 0);
    EXPECT_EQ(survey(3'600'000, 100, 0).behind_ms, 0);
    const GroupLag late = survey(3'610'000, 101, 1);
    EXPECT_EQ(late.lag, 1);
    EXPECT_LE(late.behind_ms, 10'000) << "the record at the stored start offset is an hour old";
}

TEST(GroupLags, CountsRecordsAndSeconds) {
    GroupLags lags;
    lags.on_survey(0, found(100, {{t0(), 100}, {t1(), 5}}));
    EXPECT_EQ(lags.groups().front().lag, 0);
    lags.on_survey(10'000, found(100, {{t0(), 200}, {t1(), 5}}));
    lags.on_survey(20'000, found(100, {{t0(), 300}, {t1(), 5}}));
    const GroupLag& group = lags.groups().front();
    EXPECT_EQ(group.lag, 200);
    EXPECT_EQ(group.partitions.front().lag, 200);
    EXPECT_NEAR(static_cast<double>(group.behind_ms), 20'000, 200);
    EXPECT_NEAR(lags.samples().at("g").behind_seconds, 20, 0.2);
}

TEST(GroupLags, TheFirstLookTellsRecordsButNoTime) {
    GroupLags lags;
    lags.on_survey(50'000, found(100, {{t0(), 200}, {t1(), 5}}));
    EXPECT_EQ(lags.samples().at("g").lag_records, 100);
    EXPECT_TRUE(std::isnan(lags.samples().at("g").behind_seconds));
    lags.on_survey(60'000, found(100, {{t0(), 200}, {t1(), 5}}));
    EXPECT_GE(lags.samples().at("g").behind_seconds, 10);
}

TEST(GroupLags, LeavesOutPartitionsWhoseLeaderIsSilentAndRemembersThem) {
    GroupLags lags;
    lags.on_survey(0, found(100, {{t0(), 100}, {t1(), 5}}));
    lags.on_survey(10'000, found(100, {{t0(), 200}, {t1(), 5}}));
    lags.on_survey(20'000, found(100, {{t1(), 5}}));
    EXPECT_EQ(lags.groups().front().partitions.size(), 1U);
    lags.on_survey(30'000, found(100, {{t0(), 200}, {t1(), 5}}));
    EXPECT_GE(lags.groups().front().behind_ms, 20'000);
}

/// A record a second for thirty days, of which seven are kept.
services::RecordAt looked_up(int64_t time_ms, int64_t now_ms) {
    const int64_t first = (now_ms - 7 * 86'400'000LL) / 1'000;
    const int64_t found = std::max(first, (time_ms + 999) / 1'000);
    return {time_ms, found, found * 1'000};
}

TEST(GroupLags, LearnsFromTheLogWhatWasBeforeItsFirstLook) {
    constexpr int64_t kNow = 30 * 86'400'000LL;
    for (const int64_t behind : {60'000LL, 3'600'000LL, 5 * 86'400'000LL}) {
        GroupLags lags;
        std::map<TopicPartition, int64_t> questions;
        int64_t now = kNow;
        for (int look = 0; look < 10; ++look, now += 10'000) {
            services::SurveyedGroups survey = found((kNow - behind) / 1'000, {{t0(), now / 1'000}, {t1(), 5}});
            for (const auto& [partition, time] : questions) survey.past[partition] = looked_up(time, now);
            lags.on_survey(now, std::move(survey));
            questions = lags.questions(now);
            EXPECT_FALSE(questions.contains(t1()));
        }
        const int64_t truth = now - 10'000 - (kNow - behind);
        EXPECT_NEAR(static_cast<double>(lags.groups().front().behind_ms), static_cast<double>(truth),
                    static_cast<double>(truth) / 4 + 10'000)
            << behind;
        EXPECT_TRUE(questions.empty()) << behind;
    }
}

TEST(GroupLags, WhatWasDeletedUnreadIsAsOldAsTheFirstRecordLeft) {
    constexpr int64_t kNow = 30 * 86'400'000LL;
    GroupLags lags;
    std::map<TopicPartition, int64_t> questions;
    for (int look = 0; look < 3; ++look) {
        services::SurveyedGroups survey = found(3, {{t0(), kNow / 1'000}});
        for (const auto& [partition, time] : questions) survey.past[partition] = looked_up(time, kNow);
        lags.on_survey(kNow, std::move(survey));
        questions = lags.questions(kNow);
    }
    EXPECT_EQ(lags.groups().front().behind_ms, 7 * 86'400'000LL);
    EXPECT_TRUE(questions.empty());
}

TEST(GroupLags, ACommitAheadOfAnOldEndIsNoLag) {
    GroupLags lags;
    lags.on_survey(0, found(100, {{t0(), 90}}));
    EXPECT_EQ(lags.groups().front().lag, 0);
}

}  // namespace
}  // namespace millrace::admin
