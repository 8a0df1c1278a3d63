// tests/unit/table/commit_test.cc: the log's text, and single steps of turns, commits and pauses.
#include <gtest/gtest.h>

#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "millrace/table/differences.h"
#include "millrace/table/table.h"
#include "sim/tables/model.h"
#include "support/fake_object_store.h"

namespace millrace::table::commit_test {
namespace {

namespace model = sim::tables;
using env::ObjectOutcome;
using env::ObjectRequest;
using env::ObjectResponse;
using RecordKind = model::Record::Kind;

TEST(DeltaActions, SurviveTheirText) {
    Rng rng(1);
    const auto text = [&] {
        constexpr const char* kPieces[] = {"a", "\"", "\\", "\n", "\x01", "é", "{", "/"};
        std::string out;
        for (uint64_t n = rng.below(6); n > 0; --n)
            out += kPieces[rng.below(8)];
        return out;
    };
    const auto number = [&] { return static_cast<int64_t>(rng.next() >> (1 + rng.below(63))); };
    for (int round = 0; round < 300; ++round) {
        const AddFile add{text(), number(), {number()}, rng.chance(1, 2), text()};
        Actions actions;
        actions.info = CommitInfo{{number()}, text(), text(), {text()}, add};
        actions.protocol = Protocol{number(), number()};
        actions.metadata =
            Metadata{text(), text(), text(), text(), {text()}, {{text(), text()}}, {number()}};
        actions.adds = {add, add};
        actions.removes = {{text(), {number()}, rng.chance(1, 2)}};
        actions.txns = {{text(), -number(), {number()}}};
        const auto parsed = parse_actions(action_lines(actions));
        ASSERT_TRUE(parsed.ok() && *parsed == actions) << action_lines(actions);
    }
}

TEST(DeltaActions, PassOverWhatOtherWritersAdd) {
    const auto actions = parse_actions(
        R"({"commitInfo":{"timestamp":"now","operation":[1]}})"
        "\r\n\n"
        R"({"cdc":{"path":1},"txn":null})"
        "\n"
        R"({"add":{"path":"a%20b","size":3,"tags":null,"stats":null,"baseRowId":4}})");
    ASSERT_TRUE(actions.ok());
    ASSERT_EQ(actions->adds.size(), 1U);
    EXPECT_EQ(actions->adds[0].path, "a%20b");
    EXPECT_FALSE(record_count(actions->adds[0]));
    for (const char* line : {"[]", "{", R"({"add":{"size":1}})", R"({"add":7})",
                             R"({"txn":{"appId":"a","version":1.5}})"}) {
        EXPECT_EQ(parse_actions(line).status().errc(), Errc::Corrupt) << line;
    }
}

/// One partition, and a store that answers at once.
class Commits : public testing::Test, public Io {
  protected:
    ObjectResponse store(const ObjectRequest& request) override { return fake.perform(request); }
    void pause(Duration time) override { clock = clock + time; }
    Result<std::string> read_checkpoint(std::string_view text) override {
        return std::string(text);
    }
    Instant now() override { return clock; }
    WallMs wall() override { return {clock.nanos / 1'000'000}; }
    Rng& rng() override { return random; }

    void produce(int count, RecordKind kind = RecordKind::Row, int column = 0) {
        for (; count > 0; --count) {
            logs[0]->records.push_back({++ids, kind, logs[0]->epoch, wall(), column});
        }
    }
    Status turn(Table& of) { return of.turn(*this, model::led_partitions(logs), source); }
    Progress progress(const Table& of) { return of.progress(model::led_partitions(logs)); }
    Duration due() { return table.next_turn(model::led_partitions(logs), seconds(60)) - clock; }
    std::string entry(int64_t version) { return table.log().entry_key(version); }
    /// What a new process finds.
    Snapshot loaded() {
        Table reader(model::table_settings());
        EXPECT_EQ(reader.log().refresh(*this).to_string(), "Ok");
        return reader.log().snapshot();
    }
    /// Runs `work` instead of the next put of a log entry, unless it returns nothing.
    void at_next_commit(const std::function<std::optional<ObjectResponse>(ObjectRequest)>& work) {
        fake.intercept = [work, done = false](const ObjectRequest& request) mutable {
            const bool commit = request.if_absent && request.key.ends_with(".json");
            return commit && !std::exchange(done, true) ? work(request) : std::nullopt;
        };
    }
    void checkpoint_and_clean() {
        const Snapshot snapshot = loaded();
        const std::string key = table.log().checkpoint_key(snapshot.version);
        fake.apply(ObjectRequest::put(key, action_lines(snapshot.checkpoint({}))));
        fake.apply(ObjectRequest::put(table.log().last_checkpoint_key(),
                                      "{\"version\":" + std::to_string(snapshot.version) + "}"));
        for (int64_t old = 0; old < snapshot.version; ++old)
            fake.objects.erase(entry(old));
    }
    void delete_folder() {
        for (const std::string& key : fake.keys("orders/"))
            fake.objects.erase(key);
    }

    support::FakeObjectStore fake;
    Instant clock = Instant() + seconds(1000);
    Rng random{1};
    int64_t ids = 0;
    model::LedLogs logs{{0, std::make_shared<model::PartitionLog>()}};
    model::ModelSource source{logs};
    Table table{model::table_settings()};
    Table rival{model::table_settings()};
};

TEST_F(Commits, OnlyTheMarkerOrTheTopicIdShowsTheOwner) {
    const auto may_write = [this](const char* marker, uint64_t topic) {
        TableSettings settings = model::table_settings();
        settings.cluster_marker = marker;
        settings.topic_id = {9, topic};
        Table writer(settings);
        return turn(writer).ok();
    };
    produce(1);
    EXPECT_TRUE(may_write("", 1) && may_write("", 2)) << "as in older releases";
    EXPECT_FALSE(may_write("b", 3));
    EXPECT_TRUE(may_write("a", 2)) << "it is adopted, without a new row";
    EXPECT_TRUE(may_write("a", 4));
    EXPECT_FALSE(may_write("b", 3));
    EXPECT_FALSE(may_write("", 3));
}

TEST_F(Commits, TurnsFollowTheIntervalAndAnIdleTopicHasNone) {
    EXPECT_LE(due(), Duration());
    EXPECT_TRUE(progress(table).captured.empty());
    ASSERT_TRUE(turn(table).ok());
    EXPECT_EQ(progress(table).version, 0);
    EXPECT_EQ(table.next_turn(model::led_partitions(logs), seconds(60)), Instant::never());
    produce(5);
    EXPECT_EQ(due(), seconds(60));
    EXPECT_EQ(table.next_turn({{0, 0, 0, 5, kWaitingBytesMax}}, seconds(60)), clock);
    source.turn_records = 3;
    ASSERT_TRUE(turn(table).ok());
    EXPECT_EQ(progress(table).captured.at(0), 3);
    EXPECT_EQ(due(), Duration());
    fake.away = ObjectOutcome::Denied;
    EXPECT_EQ(turn(table).errc(), Errc::Permission);
    EXPECT_FALSE(progress(table).paused->cure.empty());
    EXPECT_EQ(due(), kPausedLookMax);
    fake.away.reset();
    ASSERT_TRUE(turn(table).ok());
    EXPECT_FALSE(progress(table).paused);
    EXPECT_EQ(loaded().rows, 5);
}

TEST_F(Commits, ACommitWhoseAnswerIsLostIsNotRepeated) {
    ASSERT_TRUE(turn(table).ok());
    produce(3);
    at_next_commit([&](const ObjectRequest& request) {
        fake.apply(request);
        return ObjectResponse::failure(ObjectOutcome::Unclear, "lost");
    });
    ASSERT_TRUE(turn(table).ok());
    EXPECT_EQ(progress(table).commits, 1);
    EXPECT_EQ(loaded().version, 1);
}

TEST_F(Commits, ATurnIsGivenUpWhenAnotherLeaderCameFirst) {
    ASSERT_TRUE(turn(table).ok());
    produce(3);
    at_next_commit([&](const ObjectRequest&) {
        EXPECT_TRUE(turn(rival).ok());
        return std::nullopt;
    });
    ASSERT_TRUE(turn(table).ok());
    EXPECT_EQ(progress(table).turns_given_up, 1);
    EXPECT_EQ(loaded().rows, 3);
    EXPECT_EQ(fake.keys("orders/part-").size(), 2U);
}

TEST_F(Commits, AnEntryThatWentWhereTheLogWasCleanedIsRemoved) {
    ASSERT_TRUE(turn(table).ok());
    produce(3);
    at_next_commit([&](const ObjectRequest&) {
        EXPECT_TRUE(turn(rival).ok());
        produce(1);
        EXPECT_TRUE(turn(rival).ok());
        checkpoint_and_clean();
        return std::nullopt;
    });
    ASSERT_TRUE(turn(table).ok());
    EXPECT_EQ(progress(table).commits, 0);
    EXPECT_FALSE(fake.has(entry(1)));
    EXPECT_EQ(progress(table).version, 2);
}

TEST_F(Commits, ATrueEntryStaysWhenTheOneBeforeIsCleaned) {
    ASSERT_TRUE(turn(table).ok());
    produce(3);
    at_next_commit([&](const ObjectRequest& request) {
        const ObjectResponse response = fake.apply(request);
        checkpoint_and_clean();
        return response;
    });
    ASSERT_TRUE(turn(table).ok());
    EXPECT_TRUE(fake.has(entry(1)));
    EXPECT_EQ(loaded().rows, 3);
}

TEST_F(Commits, ADeletedFolderIsBuiltAgainWithItsDeadLetters) {
    for (int i = 0; i < 3; ++i) {
        produce(1, RecordKind::DeadLetter);
        ASSERT_TRUE(turn(table).ok());
    }
    logs[0]->start = 3;
    produce(2);
    produce(1, RecordKind::DeadLetter);
    at_next_commit([&](const ObjectRequest&) {
        delete_folder();
        return std::nullopt;
    });
    ASSERT_TRUE(turn(table).ok());
    EXPECT_TRUE(fake.keys("orders/_delta_log/").empty());
    ASSERT_TRUE(turn(table).ok());
    EXPECT_EQ(loaded().rows, 2);
    EXPECT_EQ(progress(table).dead_letters, 4);
}

TEST_F(Commits, FilesOlderThanAnHourAreNotCommitted) {
    produce(1);
    source.wait = [&] {
        pause(seconds(3601));
        return true;
    };
    EXPECT_EQ(turn(table).errc(), Errc::TimedOut);
    EXPECT_EQ(loaded().rows, 0);
}

TEST_F(Commits, LostAndDeletedRecordsAreCountedAndNoted) {
    produce(10);
    ASSERT_TRUE(turn(table).ok());
    logs[0]->records.resize(6);
    logs[0]->epoch = 1;
    ASSERT_TRUE(turn(table).ok());
    EXPECT_EQ(progress(table).captured.at(0), 6);
    EXPECT_TRUE(stored_evidence(loaded()).time_of(columns::Sign::Lost));
    produce(2);
    ASSERT_TRUE(turn(table).ok());
    EXPECT_EQ(progress(table).offsets_repeated, 4);
    produce(5);
    logs[0]->start = 11;
    ASSERT_TRUE(turn(table).ok());
    EXPECT_EQ(progress(table).offsets_skipped, 3);
    EXPECT_EQ(loaded().rows, 14);
    const std::vector<std::string> notes = table.take_notes();
    ASSERT_EQ(notes.size(), 2U);
    EXPECT_NE(fake.objects[entry(5)].bytes.find(notes[1]), std::string::npos);
}

TEST_F(Commits, ALeaderOfAnEarlierEpochWritesNothingAndSaysWhy) {
    logs[0]->epoch = 5;
    produce(1);
    ASSERT_TRUE(turn(rival).ok());
    logs[0]->epoch = 4;
    produce(1);
    ASSERT_TRUE(turn(table).ok());
    pause(seconds(61));
    EXPECT_FALSE(turn(table).ok());
    EXPECT_TRUE(progress(table).captured.empty());
    EXPECT_EQ(loaded().rows, 1);
}

TEST_F(Commits, ChangesOfOtherWritersPauseANewProcessToo) {
    produce(1, RecordKind::Row, 1);
    ASSERT_TRUE(turn(table).ok());
    const Snapshot before = loaded();
    produce(1);
    const auto pauses = [&](const char* cause, const std::function<void(Actions&)>& change) {
        Actions actions = before.checkpoint({});
        change(actions);
        fake.apply(ObjectRequest::put(entry(before.version + 1), action_lines(actions)));
        Table fresh(model::table_settings());
        ASSERT_FALSE(turn(fresh).ok()) << cause;
        EXPECT_NE(progress(fresh).paused->cause.find(cause), std::string::npos)
            << progress(fresh).paused->cause;
        EXPECT_FALSE(progress(fresh).paused->cure.empty());
        EXPECT_FALSE(fake.has(entry(before.version + 2)));
    };
    pauses("writer version 8", [](Actions& a) { a.protocol->writer = 8; });
    pauses("feature rowTracking", [](Actions& a) { *a.protocol = {1, 7, {}, {"rowTracking"}}; });
    pauses("partition columns", [](Actions& a) { a.metadata->partition_columns = {"c1"}; });
    pauses("did not make", [](Actions& a) { a.metadata->configuration.clear(); });
    for (const char* key : {"millrace.cluster", "millrace.topic", "millrace.format",
                            "delta.setTransactionRetentionDuration"}) {
        pauses(key, [&](Actions& a) { a.metadata->configuration[key] = "other"; });
    }
    pauses("another type", [](Actions& a) {
        std::string& schema = a.metadata->schema_string;
        schema.replace(schema.rfind("long"), 4, "double");
    });
    pauses("cannot be written", [](Actions& a) {
        std::string& schema = a.metadata->schema_string;
        schema.insert(schema.rfind("\"millrace.id\""), R"("delta.invariants":"{}",)");
    });
}

TEST_F(Commits, NothingIsWrittenAmongForeignFilesOrWithoutConditions) {
    fake.apply(ObjectRequest::put("orders/part-00000-c000.snappy.parquet", "x"));
    EXPECT_EQ(turn(table).errc(), Errc::AlreadyExists);
    EXPECT_EQ(fake.objects.size(), 1U);
    delete_folder();
    fake.ignores_conditions = true;
    EXPECT_EQ(turn(table).errc(), Errc::Unsupported);
    EXPECT_FALSE(fake.has(entry(0)));
}

TEST_F(Commits, ANodeThatWasIdleCatchesUpByTheCheckpoint) {
    ASSERT_TRUE(turn(table).ok());
    for (int i = 0; i < 150; ++i) {
        produce(1);
        ASSERT_TRUE(turn(rival).ok());
    }
    fake.apply(
        ObjectRequest::put(table.log().checkpoint_key(150), action_lines(loaded().checkpoint({}))));
    fake.apply(ObjectRequest::put(table.log().last_checkpoint_key(), R"({"version":150})"));
    fake.requests = 0;
    ASSERT_TRUE(table.log().refresh(*this).ok());
    EXPECT_EQ(progress(table).rows, 150);
    EXPECT_LT(fake.requests, 50U);
}

TEST_F(Commits, AGapInTheLogIsNeverFilled) {
    for (int i = 0; i < 3; ++i) {
        produce(1);
        ASSERT_TRUE(turn(table).ok());
    }
    fake.objects.erase(entry(2));
    for (int look = 0; look < 2; ++look)
        EXPECT_EQ(turn(rival).errc(), Errc::Corrupt);
    EXPECT_FALSE(fake.has(entry(2)));
}

TEST_F(Commits, ADamagedCheckpointIsPassedOverAndOneInPartsIsRead) {
    produce(2);
    ASSERT_TRUE(turn(table).ok());
    Actions rest = loaded().checkpoint({});
    Actions files;
    files.adds.swap(rest.adds);
    const std::string parts = "orders/_delta_log/00000000000000000001.checkpoint.000000000";
    fake.apply(ObjectRequest::put(parts + "1.0000000002.parquet", action_lines(files)));
    fake.apply(ObjectRequest::put(parts + "2.0000000002.parquet", action_lines(rest)));
    fake.objects.erase(entry(0));
    produce(1);
    ASSERT_TRUE(turn(table).ok());
    fake.apply(ObjectRequest::put(table.log().checkpoint_key(2), "damaged"));
    fake.apply(ObjectRequest::put(table.log().last_checkpoint_key(), R"({"version":2})"));
    EXPECT_EQ(loaded().rows, 3);
}

}  // namespace
}  // namespace millrace::table::commit_test
