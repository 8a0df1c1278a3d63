// tests/unit/table/keeper_test.cc: the keeper against a store in memory.
#include "millrace/table/keeper.h"
#include "millrace/base/encoding.h"

#include <fmt/core.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <functional>
#include <set>
#include <string>
#include <vector>

#include "support/fake_object_store.h"
#include "table/data_files.h"
#include "table/iceberg_metadata.h"

namespace millrace::table::keeper_test {

constexpr int64_t kStartMs = 1'800'000'000'000;
constexpr const char* kMetadata = "t/_iceberg/metadata/";

/// A data file holds one letter for each row. A checkpoint is its lines.
struct Lake final : Io, KeeperFiles {
    explicit Lake(uint64_t seed = 1) : objects(seed), random(seed) {
        objects.now = WallMs{kStartMs};
        settings.store_location = "s3://lake";
        EXPECT_TRUE(writer.create(*this, columns::initial_schema(columns::Format::Raw)).ok());
    }

    env::ObjectResponse store(const env::ObjectRequest& request) override {
        return objects.perform(request);
    }
    void pause(Duration time) override { pass(time.millis()); }
    Result<std::string> read_checkpoint(std::string_view lines) override {
        return std::string(lines);
    }
    Instant now() override { return Instant{} + milliseconds(objects.now.value - kStartMs); }
    WallMs wall() override { return {objects.now.value + clock_error_ms}; }
    Rng& rng() override { return random; }
    Result<std::string> write_checkpoint(std::string_view lines) override {
        return std::string(lines);
    }
    Result<bool> has_view_types(const std::string& key, int64_t /*size*/) override {
        return key.find("view") != std::string::npos;
    }
    Merged merge(const std::vector<MergeSource>& sources, const columns::Schema&,
                 const std::string& target) override {
        ++merges_begun;
        std::string rows;
        for (size_t i = 0; i < sources.size(); ++i) {
            if (!objects.has(sources[i].key)) return {{Errc::Corrupt, "it is missing"}, i, 0, {}};
            rows += objects.objects[sources[i].key].bytes;
        }
        if (during_merge) std::exchange(during_merge, {})();
        const auto put = store(env::ObjectRequest::put(target, rows));
        return {put.ok() ? Status() : failure(put), {}, std::ssize(rows), stats(rows, objects.now)};
    }

    static std::string stats(const std::string& rows, WallMs newest) {
        // kStartMs is 2027-01-15T08:00:00Z.
        const int64_t hours = (newest.value - kStartMs) / kHourMs + 8;
        return fmt::format(
            R"({{"numRecords":{},"maxValues":{{"kafka_timestamp":"2027-01-{:02}T{:02}:00:00Z"}}}})",
            rows.size(), 15 + hours / 24, hours % 24);
    }
    void pass(int64_t ms) { objects.now.value += ms; }
    void commit(const Actions& actions) {
        const auto faults = std::exchange(objects.faults, {});
        EXPECT_TRUE(writer
                        .commit(
                            *this, [&](const Snapshot&) { return actions; }, wall())
                        .ok());
        objects.faults = faults;
    }
    std::string append(const std::string& rows, bool with_stats = true) {
        pass(1);
        const std::string name = new_file_name(random);
        objects.apply(env::ObjectRequest::put("t/" + name, rows));
        Actions actions;
        actions.adds.push_back(
            {name, std::ssize(rows), wall(), true, with_stats ? stats(rows, wall()) : ""});
        commit(actions);
        return name;
    }
    Status round() { return keeper.round(*this, table, *this, settings); }

    /// As a reader without memory sees it.
    Snapshot loaded() {
        const auto faults = std::exchange(objects.faults, {});
        DeltaLog log("t", owner);
        EXPECT_TRUE(log.refresh(*this).ok());
        objects.faults = faults;
        return log.snapshot();
    }
    std::string rows() {
        std::string all;
        for (const auto& [path, file] : loaded().files)
            all += objects.objects.at("t/" + path).bytes;
        std::sort(all.begin(), all.end());
        return all;
    }
    IcebergMetadata iceberg() {
        const auto& hint = objects.objects.at(fmt::format("{}version-hint.text", kMetadata));
        const auto key = fmt::format("{}v{}.metadata.json", kMetadata, hint.bytes);
        return parse_iceberg_metadata(objects.objects.at(key).bytes).value();
    }
    /// The keys that an Avro file names, each as often as it does.
    std::vector<std::string> named(const std::string& key, const std::string& ending) {
        const std::string& bytes = objects.objects.at(key).bytes;
        std::vector<std::string> keys;
        for (size_t at = 0; (at = bytes.find("s3://lake/", at)) != std::string::npos;) {
            at += 10;
            keys.push_back(bytes.substr(at, bytes.find(ending, at) + ending.size() - at));
        }
        return keys;
    }
    std::vector<std::string> manifests(const IcebergSnapshot& snapshot) {
        return named(snapshot.manifest_list.substr(10), ".avro");
    }
    void expect_level() {
        const IcebergSnapshot current = iceberg().snapshots.back();
        const Snapshot delta = loaded();
        std::multiset<std::string> listed;
        std::multiset<std::string> live;
        for (const std::string& manifest : manifests(current)) {
            for (const std::string& key : named(manifest, ".parquet"))
                listed.insert(key);
        }
        for (const auto& [path, file] : delta.files)
            live.insert("t/" + path);
        // A manifest also names the files that its snapshot has deleted.
        std::erase_if(
            listed, [&](const std::string& key) { return delta.removed.contains(key.substr(2)); });
        EXPECT_EQ(current.total.files, std::ssize(live));
        EXPECT_EQ(current.id, delta.version + 1);
        EXPECT_EQ(current.total.rows, delta.rows);
        EXPECT_EQ(listed, live);
    }
    Table new_table() const {
        return Table({"t", owner, Uuid{1, 2}, columns::initial_schema(columns::Format::Raw),
                      columns::dead_letter_schema()});
    }

    support::FakeObjectStore objects;
    Rng random;
    int64_t clock_error_ms = 0;
    int merges_begun = 0;
    std::function<void()> during_merge;
    KeeperSettings settings;
    Owner owner{"cluster", "t", "raw"};
    DeltaLog writer{"t", owner};
    Table table = new_table();
    Keeper keeper;
};

TEST(FileFacts, ReadsTheTimesOfAllWriters) {
    const auto millis = [](const std::string& text) {
        return newest_record({"f", 0, WallMs{-1}, true,
                              R"({"maxValues":{"kafka_timestamp":")" + text + "\"}}"})
            .value;
    };
    EXPECT_EQ(millis("1970-01-01T00:00:00Z"), 0);
    EXPECT_EQ(millis("2027-01-15T08:00:00.383Z"), kStartMs + 383);
    EXPECT_EQ(millis("2027-01-15T09:30:00.001001999+01:30"), kStartMs + 1);
    EXPECT_EQ(millis("2024-02-29T23:00:00-01:00"), 1'709'251'200'000);
    EXPECT_EQ(millis("9999-12-31T23:59:59.999Z"), 253'402'300'799'999);
    for (const char* text : {"", "2027-01-15", "2027-13-15T08:00:00Z", "2027-01-15T08:00:00"})
        EXPECT_EQ(millis(text), -1) << text;
}

TEST(FileFacts, KnowsWhichPathsAreKeysOfTheTable) {
    EXPECT_EQ(percent_decoded("a%20b%2"), "a b%2");
    EXPECT_EQ(percent_decoded("%zz%41"), "%zzA");
    EXPECT_TRUE(is_inside("x/a%20b:c.parquet"));
    for (const char* path : {"", "/a", "../a", "%2e%2e/a", "a//b", "s3://b/a", "file:/a"})
        EXPECT_FALSE(is_inside(path)) << path;
}

TEST(Keeper, MergesAFullClassOldestFirst) {
    Lake lake;
    lake.settings.limits.class_bytes = {4, 8, 16};
    lake.append("zzzz");
    for (char letter = 'a'; letter < 'p'; ++letter)
        lake.append(std::string(1, letter));
    ASSERT_TRUE(lake.round().ok());
    EXPECT_EQ(lake.merges_begun, 0);
    lake.append("p");
    lake.settings.limits.merged_bytes = 14;
    ASSERT_TRUE(lake.round().ok());
    std::set<std::string> contents;
    for (const auto& [path, file] : lake.loaded().files)
        contents.insert(lake.objects.objects.at("t/" + path).bytes);
    EXPECT_EQ(contents, (std::set<std::string>{"abcdefghijklmn", "o", "p", "zzzz"}));
    lake.expect_level();
}

TEST(Keeper, GivesAMergeUpWhenASourceIsGone) {
    Lake lake;
    lake.settings.limits.class_files = 2;
    Actions deletion;
    deletion.removes.push_back({lake.append("a"), lake.wall(), true});
    lake.append("b");
    lake.during_merge = [&] { lake.commit(deletion); };
    ASSERT_TRUE(lake.round().ok());
    EXPECT_EQ(lake.rows(), "b");
    EXPECT_EQ(lake.keeper.progress().merges, 0);
}

TEST(Keeper, NamesAMissingFileAndMergesTheOthers) {
    Lake lake;
    lake.settings.limits.class_files = 2;
    const std::string lost = lake.append("a");
    lake.objects.objects.erase("t/" + lost);
    lake.append("b");
    lake.append("c");
    for (int i = 0; i < 3; ++i) {
        EXPECT_EQ(lake.round().errc(), Errc::Corrupt);
        EXPECT_NE(lake.keeper.progress().problem->cause.find(lost), std::string::npos);
    }
    EXPECT_EQ(lake.merges_begun, 2);
    EXPECT_EQ(lake.loaded().files.size(), 2U);
    lake.expect_level();
}

TEST(Keeper, RewritesAFileWithoutStatisticsForIceberg) {
    Lake lake;
    lake.append("abc", false);
    EXPECT_EQ(lake.round().errc(), Errc::Unsupported);
    lake.expect_level();
    EXPECT_EQ(lake.iceberg().snapshots.back().total.rows, 3);
    EXPECT_TRUE(lake.round().ok());
}

TEST(Keeper, RetentionIsNotProlongedByMerges) {
    Lake lake;
    lake.settings.limits.class_files = 3;
    lake.settings.retention_ms = 24 * kHourMs;
    for (int hour = 0; hour < 100; ++hour) {
        lake.append(hour == 0 ? "a" : "b");
        ASSERT_TRUE(lake.round().ok());
        if (hour < 24 || hour > 32) {
            EXPECT_EQ(lake.rows()[0], hour < 24 ? 'a' : 'b') << hour;
        }
        lake.pass(kHourMs);
    }
    EXPECT_GE(lake.rows().size(), 24U);
    EXPECT_GT(lake.keeper.progress().merges, 10);
}

TEST(Keeper, RetentionRespectsAnAppendOnlyTable) {
    Lake lake;
    lake.append("a");
    Actions change;
    change.metadata = lake.loaded().metadata;
    change.metadata->configuration["delta.appendOnly"] = "true";
    lake.commit(change);
    lake.settings.retention_ms = 0;
    lake.pass(kHourMs);
    EXPECT_EQ(lake.round().errc(), Errc::Unsupported);
    EXPECT_EQ(lake.rows(), "a");
}

TEST(Keeper, AWrongClockDeletesNoFileThatAwaitsItsCommit) {
    Lake lake;
    lake.append("a");
    lake.objects.apply(env::ObjectRequest::put("t/part-uploaded.parquet", "b"));
    lake.clock_error_ms = 100 * kDayMs;
    ASSERT_TRUE(lake.round().ok());
    EXPECT_TRUE(lake.objects.has("t/part-uploaded.parquet"));
    lake.clock_error_ms = 0;
    lake.pass(8 * kDayMs);
    lake.append("c");
    ASSERT_TRUE(lake.round().ok());
    EXPECT_FALSE(lake.objects.has("t/part-uploaded.parquet"));
    EXPECT_EQ(lake.rows(), "ac");
}

TEST(Keeper, WritesLargeCheckpointsLessOften) {
    Lake lake;
    lake.settings.limits.checkpoint_versions = 1;
    const auto checkpoints = [&] {
        (void)lake.round();
        return std::ranges::count_if(lake.objects.keys("t/_delta_log/"), [](const auto& key) {
            return key.ends_with(".checkpoint.parquet");
        });
    };
    Actions many;
    for (int i = 0; i < 1000; ++i)
        many.removes.push_back({new_file_name(lake.random), lake.wall(), false});
    lake.commit(many);
    // The keeper's first round commits the list of columns for data skipping.
    for (int version = 3; version < 5; ++version) {
        lake.append("a");
        EXPECT_EQ(checkpoints(), 0) << version;
    }
    lake.append("a");
    EXPECT_EQ(checkpoints(), 1);
}

TEST(Keeper, LeavesNoCheckpointInADeletedFolder) {
    Lake lake;
    lake.settings.limits.checkpoint_versions = 1;
    lake.append("a");
    lake.objects.intercept = [&](const env::ObjectRequest& request) {
        if (request.if_absent && request.key.ends_with(".checkpoint.parquet")) {
            lake.objects.objects.clear();
        }
        return std::optional<env::ObjectResponse>();
    };
    EXPECT_TRUE(lake.round().ok());
    EXPECT_EQ(lake.objects.keys("t/_delta_log/"), std::vector<std::string>());
}

TEST(Keeper, IcebergKeepsManifestsAndCorrectsItsHint) {
    Lake lake;
    lake.settings.limits.manifests = 3;
    std::vector<size_t> counts;
    std::string appends;
    for (int i = 0; i < 6; ++i) {
        if (i == 5) lake.keeper = Keeper();
        lake.append("a");
        ASSERT_TRUE(lake.round().ok());
        lake.expect_level();
        counts.push_back(lake.manifests(lake.iceberg().snapshots.back()).size());
        appends += lake.iceberg().snapshots.back().operation.front();
    }
    EXPECT_EQ(counts, (std::vector<size_t>{1, 2, 3, 1, 2, 1}));
    EXPECT_EQ(appends, "aaaaaa");
    const std::string hint = fmt::format("{}version-hint.text", kMetadata);
    lake.objects.apply(env::ObjectRequest::put(hint, "2"));
    ASSERT_TRUE(lake.round().ok());
    EXPECT_EQ(lake.objects.objects.at(hint).bytes, "6");

    for (const std::string& key : lake.objects.keys(kMetadata))
        lake.objects.objects.erase(key);
    ASSERT_TRUE(lake.round().ok());
    lake.expect_level();
    lake.settings.store_location = "s3://copy";
    ASSERT_TRUE(lake.round().ok());
    EXPECT_EQ(lake.iceberg().location, "s3://copy/t/_iceberg");
}

TEST(Keeper, IcebergListsACopyOfAFileWithViewTypes) {
    Lake lake;
    lake.append("a");
    Actions foreign;
    for (const std::string name : {"view.parquet", "plain.parquet"}) {
        lake.objects.apply(env::ObjectRequest::put("t/" + name, "b"));
        foreign.adds.push_back({name, 1, lake.wall(), true, R"({"numRecords":1})"});
    }
    lake.commit(foreign);
    ASSERT_TRUE(lake.round().ok());
    const auto copies = [&] { return lake.objects.keys("t/_iceberg/data/"); };
    const auto listed = [&] {
        return lake.named(lake.manifests(lake.iceberg().snapshots.back()).at(0), ".parquet");
    };
    ASSERT_EQ(copies().size(), 1U);
    EXPECT_TRUE(lake.loaded().files.contains("view.parquet"));
    EXPECT_EQ(std::ranges::count(listed(), copies()[0]), 1);
    EXPECT_EQ(std::ranges::count(listed(), "t/view.parquet"), 0);

    lake.keeper = Keeper();
    lake.pass(8 * kDayMs);
    lake.append("c");
    ASSERT_TRUE(lake.round().ok());
    ASSERT_EQ(copies().size(), 1U);
    EXPECT_EQ(std::ranges::count(listed(), copies()[0]), 1);

    Actions deletion;
    deletion.removes.push_back({"view.parquet", lake.wall(), true});
    lake.commit(deletion);
    for (const size_t left : {1U, 0U}) {
        lake.pass(4 * kDayMs);
        ASSERT_TRUE(lake.round().ok());
        EXPECT_EQ(copies().size(), left);
    }
}

TEST(Keeper, AnIdleRoundWritesNothing) {
    Lake lake;
    lake.settings.interval = milliseconds(100);
    lake.append("a");
    ASSERT_TRUE(lake.round().ok());
    EXPECT_EQ(lake.keeper.next_round(lake.table, lake.settings), lake.now() + milliseconds(100));
    int requests = 0;
    lake.objects.intercept = [&](const env::ObjectRequest& request) {
        EXPECT_EQ(request.verb, env::ObjectVerb::Get) << request.key;
        ++requests;
        return std::optional<env::ObjectResponse>();
    };
    lake.pass(100);
    ASSERT_TRUE(lake.round().ok());
    EXPECT_LE(requests, 3);
    EXPECT_EQ(lake.keeper.next_round(lake.table, lake.settings), lake.now() + seconds(1));

    lake.objects.intercept = [&](const env::ObjectRequest&) {
        ++requests;
        return std::optional<env::ObjectResponse>();
    };
    for (int hour = 0; hour < 3; ++hour) {
        requests = 0;
        for (const Instant end = lake.now() + seconds(3600); lake.now() < end;) {
            lake.pass((lake.keeper.next_round(lake.table, lake.settings) - lake.now()).millis() +
                      1);
            ASSERT_TRUE(lake.round().ok());
        }
    }
    EXPECT_LE(requests, 60);
}

TEST(Keeper, TwoKeepersOnAFailingStoreLoseNothingAndLeaveLittle) {
    for (uint64_t seed = 1; seed <= 6; ++seed) {
        SCOPED_TRACE(seed);
        Lake lake(seed);
        lake.settings.history_ms = kDayMs;
        lake.settings.limits.class_files = 4;
        lake.settings.limits.checkpoint_versions = 5;
        lake.settings.limits.snapshots = 4;
        lake.settings.limits.deletions = 8;
        lake.objects.faults = {10, 10, 10, 10, 200};
        Table other_table = lake.new_table();
        Keeper other;
        Rng dice(seed);
        bool nested = false;
        lake.objects.intercept = [&](const env::ObjectRequest&) {
            if (lake.objects.faults.refused > 0 && !nested && dice.chance(1, 25)) {
                nested = true;
                (void)other.round(lake, other_table, lake, lake.settings);
                nested = false;
            }
            return std::optional<env::ObjectResponse>();
        };
        std::string written;
        for (int step = 0; step < 100; ++step) {
            written += static_cast<char>('a' + step / 4);
            lake.append(written.substr(written.size() - 1));
            if (dice.chance(1, 20)) lake.keeper = Keeper();
            (void)lake.round();
            if (dice.chance(1, 3)) lake.objects.land_late_write();
            ASSERT_EQ(lake.rows(), written);
            lake.pass(dice.between(0, 4 * kHourMs));
            if (!lake.objects.has(fmt::format("{}version-hint.text", kMetadata))) continue;
            const auto faults = std::exchange(lake.objects.faults, {});
            ASSERT_NE(lake.round().errc(), Errc::Disconnected);
            lake.objects.faults = faults;
            for (const IcebergSnapshot& snapshot : lake.iceberg().snapshots) {
                for (const std::string& manifest : lake.manifests(snapshot))
                    ASSERT_TRUE(lake.objects.has(manifest));
            }
        }
        lake.objects.faults = {};
        lake.pass(2 * kDayMs);
        lake.append("z");
        for (int i = 0; i < 20; ++i)
            ASSERT_TRUE(lake.round().ok());
        lake.expect_level();
        EXPECT_LE(lake.objects.keys("t/part-").size(), 8U);
        EXPECT_LE(lake.objects.keys("t/_delta_log/").size(), 16U);
        EXPECT_LE(lake.objects.keys(kMetadata).size(), 80U);  // a merge is a snapshot of its own
    }
}

}  // namespace millrace::table::keeper_test
