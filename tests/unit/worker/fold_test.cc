// tests/unit/worker/fold_test.cc: the current rows equal a plain map of the topic, whatever fails.
//
// Turns, keepers and folds are the real ones, with real Parquet files in a store that has faults.
// MILLRACE_FOLD_SEEDS sets the number of seeds.
#include <arrow/array/util.h>
#include <arrow/scalar.h>
#include <fmt/core.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <array>
#include <climits>
#include <cstdlib>
#include <filesystem>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "millrace/columns/rows.h"
#include "support/fake_object_store.h"
#include "worker/job_slots.h"
#include "worker/parquet_arrow.h"
#include "worker/parquet_files.h"
#include "worker/parquet_fold.h"
#include "worker/parquet_fold_store.h"

namespace millrace::worker {
namespace {

using columns::Mode;

enum class Planted : uint8_t {
    None,
    HidesGaps,
    ForgetsDeletedKeys,
    ForgetsVersions,
    ExpiresUnfolded
};

constexpr const char* kUnavailable = "__debezium_unavailable_value";

struct KeyedRecord {
    std::optional<std::string> key;
    std::optional<std::string> value;
    int64_t timestamp = 0;
    bool is_compacted_away = false;
    std::string text{};  // what the column `text` must show; empty: the record is no row
    bool counts = true;  // false: a dead letter
};
using KeyedTopic = std::vector<std::vector<KeyedRecord>>;
using CurrentRows = std::map<std::string, std::string>;

Spool test_spool() { return {std::filesystem::temp_directory_path().string()}; }

/// By the manual: the partition with the key's highest timestamp, and its last record.
CurrentRows expected_rows(const KeyedTopic& topic) {
    std::map<std::string, std::pair<int64_t, size_t>> owners;
    for (size_t partition = 0; partition < topic.size(); ++partition) {
        for (const KeyedRecord& one : topic[partition]) {
            if (one.counts)
                owners[*one.key] = std::max(owners[*one.key], {one.timestamp, partition});
        }
    }
    CurrentRows rows;
    for (size_t partition = 0; partition < topic.size(); ++partition) {
        for (const KeyedRecord& one : topic[partition]) {
            if (!one.counts || owners[*one.key].second != partition) continue;
            if (one.text.empty()) {
                rows.erase(*one.key);
            } else if (one.text != kUnavailable || !rows.contains(*one.key)) {
                rows[*one.key] = one.text;
            }
        }
    }
    return rows;
}

class KeyedSource final : public table::Source {
  public:
    KeyedSource(const KeyedTopic& topic, Mode mode, Rng& rng, bool hides_gaps)
        : topic_(topic), mode_(mode), rng_(rng), hides_gaps_(hides_gaps) {}

    Result<int64_t> end_of_epoch(const table::LedPartition& partition, int32_t) override {
        return partition.stable;
    }

    Status begin(const std::vector<table::Range>& ranges) override {
        ranges_ = ranges;
        for (const table::Range& range : ranges) {
            const int64_t to = rng_.chance(1, 3) ? rng_.between(range.from, range.to) : range.to;
            if (to > range.from) last_.reached[range.partition] = {to, 0};
            for (int64_t offset = range.from; offset < to; ++offset) {
                const KeyedRecord& one =
                    topic_[static_cast<size_t>(range.partition)][static_cast<size_t>(offset)];
                if (one.is_compacted_away && !hides_gaps_)
                    last_.first_gaps.try_emplace(range.partition, offset);
                if (one.is_compacted_away) continue;
                records_.push_back({range.partition,
                                    offset,
                                    WallMs{one.timestamp},
                                    view(one.key),
                                    view(one.value),
                                    {}});
            }
        }
        return {};
    }

    Result<table::Piece> read(const columns::Schema& schema) override {
        columns::RowBuilder rows({columns::Format::Json, {}, nullptr, mode_}, schema);
        for (const table::Range& range : std::exchange(ranges_, {})) {
            if (range.clears) rows.add_clear(range.partition, range.from - 1, WallMs{1});
        }
        const columns::Added added = rows.add(records_);
        records_.erase(records_.begin(), records_.begin() + static_cast<ptrdiff_t>(added.taken));
        table::Piece piece = records_.empty() ? last_ : table::Piece();
        piece.last = records_.empty();
        if (added.stop == columns::Stop::NeedsColumns) piece.wanted = rows.wanted();
        if (rows.rows().rows == 0) return piece;
        MILLRACE_TRY_ASSIGN(const auto file, test_spool().make_file());
        MILLRACE_TRY_ASSIGN(const auto writer, ParquetWriter::create(schema, file));
        MILLRACE_TRY(writer->write(rows.rows()));
        MILLRACE_TRY_ASSIGN(const WrittenParquet written, writer->finish());
        piece.rows = {{file, 0, written.bytes}, written.stats};
        return piece;
    }

  private:
    static std::optional<ByteView> view(const std::optional<std::string>& text) {
        return text ? std::optional(ByteView(*text)) : std::nullopt;
    }

    const KeyedTopic& topic_;
    Mode mode_;
    Rng& rng_;
    bool hides_gaps_;
    std::vector<table::Range> ranges_;
    std::vector<columns::Record> records_;
    table::Piece last_;
};

class FoldRun final : public table::Io, public table::FoldFiles {
  public:
    FoldRun(uint64_t seed, Planted planted) : rng_(seed), store_(seed), planted_(planted) {
        store_.now = WallMs{1'800'000'000'000};
        settings_ = {"t",
                     {"cluster", "t", "json+upsert"},
                     Uuid::from_random_bits(1, 2),
                     columns::initial_schema({columns::Format::Json, mode_}),
                     columns::dead_letter_schema(),
                     "",
                     true};
        fold_settings_.keeper.store_location = "file:///lake";
        fold_settings_.keeper.interval = seconds(1);
        fold_settings_.keeper.history_ms = table::kDayMs;
        fold_settings_.keeper.limits.checkpoint_versions = 4;
        fold_settings_.keeper.limits.class_files = 4;
        fold_settings_.bytes_per_second = 1 << 20;
        fold_settings_.limits.file_bytes = rng_.between(100, 800);
        fold_settings_.limits.run_bytes = rng_.chance(1, 2) ? 1 : 1 << 20;
        fold_settings_.limits.versions = rng_.chance(1, 3) ? 3 : 1000;
        fold_settings_.limits.files = seed % 2 == 0 ? 4 : 800;
        fold_settings_.limits.overdue_bytes = seed % 3 == 0 ? 1 : 1 << 20;
        for (Node& node : nodes_)
            restart(node);
    }

    /// What is wrong at the end, or "".
    std::string play() {
        for (int phase = 0; phase < 2; ++phase) {
            store_.faults = {10, 10, 10, 10, 50};
            for (int64_t left = rng_.between(15, 45); left > 0; --left)
                act();
            store_.faults = {};
            while (store_.land_late_write()) {}
            if (std::string problem = settle(); !problem.empty()) return problem;
        }
        return {};
    }

    env::ObjectResponse store(const env::ObjectRequest& request) override {
        if (crashes_after_ == 0)
            return env::ObjectResponse::failure(env::ObjectOutcome::Cancelled, "killed");
        --crashes_after_;
        if (request.if_absent && request.key.starts_with("t/_delta_log/") && rival_ != nullptr)
            fold_on(*std::exchange(rival_, nullptr));
        return store_.perform(request);
    }
    void pause(Duration time) override { store_.now.value += time.millis(); }
    Result<std::string> read_checkpoint(std::string_view parquet) override {
        return worker::read_checkpoint(parquet);
    }
    Instant now() override { return Instant() + milliseconds(store_.now.value); }
    WallMs wall() override { return store_.now; }
    Rng& rng() override { return rng_; }

    Result<table::Folded> fold(const table::FoldPlan& plan) override {
        table::FoldPlan changed = plan;
        if (planted_ == Planted::ForgetsDeletedKeys) changed.deleted.clear();
        for (table::ChangeFile& file : changed.changes)
            file.version =
                planted_ == Planted::ForgetsVersions ? INT32_MAX - file.version : file.version;
        return make_fold_files(*this, test_spool())->fold(changed);
    }

  private:
    struct Node {
        std::unique_ptr<table::Table> table;
        std::unique_ptr<table::Fold> fold;
        table::Keeper keeper;
    };

    void restart(Node& node) {
        node = {std::make_unique<table::Table>(settings_),
                std::make_unique<table::Fold>(settings_),
                {}};
    }

    void produce() {
        const auto id = rng_.below(40);
        KeyedRecord one;
        one.timestamp = rng_.between(1, 30);
        one.key = mode_ == Mode::Debezium ? fmt::format(R"({{"id":{}}})", id)
                  : id == 0               ? ""
                                          : fmt::format("{}{}", id % 5 == 0 ? "\xff" : "k", id);
        if (rng_.chance(3, 4)) {
            const bool is_unchanged =
                mode_ == Mode::Debezium && !is_compacted_ && rng_.chance(1, 3);
            one.text = is_unchanged ? kUnavailable : fmt::format("v{}", ++values_);
            one.value = fmt::format(R"({{"text":"{}","c{}":{},"nested":{{"m{}":[1]}}}})", one.text,
                                    rng_.below(3), rng_.chance(1, 9) ? "1.5" : "1", rng_.below(2));
            if (mode_ == Mode::Debezium)
                one.value = fmt::format(R"({{"op":"u","after":{}}})", *one.value);
        }
        if (!is_compacted_ && rng_.chance(1, 20)) {
            one.counts = false;
            (rng_.chance(1, 2) ? one.key : one.value) = std::nullopt;
            if (one.key) one.value = "no JSON";
        }
        topic_[id % topic_.size()].push_back(std::move(one));
    }

    /// While capture is off, so nothing holds the cleaner back.
    void compact() {
        for (std::vector<KeyedRecord>& log : topic_) {
            std::map<std::string, size_t> last;
            for (size_t offset = 0; offset < log.size(); ++offset)
                last[*log[offset].key] = offset;
            for (size_t offset = 0; offset + 1 < log.size(); ++offset)
                log[offset].is_compacted_away |=
                    !log[offset].value || last[*log[offset].key] != offset;
        }
        for (Node& node : nodes_)
            restart(node);
    }

    Status capture_on(Node& node, bool leads_all) {
        std::vector<table::LedPartition> led;
        for (int32_t i = 0; i < std::ssize(topic_); ++i) {
            if (leads_all || rng_.chance(1, 2))
                led.push_back(
                    {i, 0, 0, std::ssize(topic_[static_cast<size_t>(i)]), 0, is_compacted_});
        }
        KeyedSource source(topic_, mode_, rng_, planted_ == Planted::HidesGaps);
        MILLRACE_TRY(node.table->turn(*this, led, source));
        const auto captured = node.table->progress(led).captured;
        const auto is_level = [&](const table::LedPartition& one) {
            return captured.at(one.partition) == one.stable;
        };
        return std::ranges::all_of(led, is_level) ? Status() : Status(Errc::Busy, "records wait");
    }

    void fold_on(Node& node) { (void)node.fold->round(*this, *this, *files_, fold_settings_); }

    void keep_on(Node& node) {
        table::KeeperSettings settings = fold_settings_.keeper;
        if (planted_ != Planted::ExpiresUnfolded)
            settings.unfolded_since = node.fold->progress().unfolded_since;
        (void)node.keeper.round(*this, *node.table, *files_, settings);
    }

    /// As another program's OPTIMIZE of one file, which drops its tags.
    void rewrite_a_file() {
        table::DeltaLog log = table::current_rows_log(settings_);
        if (!log.refresh(*this).ok() || log.snapshot().files.empty()) return;
        const auto& files = log.snapshot().files;
        table::AddFile file =
            std::next(files.begin(), rng_.between(0, std::ssize(files) - 1))->second;
        table::Actions actions;
        actions.removes.push_back({file.path, wall()});
        const std::string path = fmt::format("other-{}.parquet", ++values_);
        store_.objects[log.key(path)] = store_.objects.at(log.key(file.path));
        actions.adds.push_back({path, file.size, wall(), false, file.stats});
        (void)log.commit(
            *this,
            [&](const table::Snapshot& now) {
                return now.files.contains(file.path) ? std::optional(actions) : std::nullopt;
            },
            wall());
    }

    void act() {
        Node& node = nodes_[rng_.below(2)];
        Node& other = nodes_[&node == nodes_.data() ? 1 : 0];
        pause(seconds(2));
        for (int64_t left = rng_.between(0, 12); left > 0; --left)
            produce();
        crashes_after_ = rng_.chance(1, 6) ? rng_.between(0, 25) : INT64_MAX;
        const uint64_t kind = rng_.below(20);
        if (kind < 8) {
            (void)capture_on(node, false);
        } else if (kind < 13) {
            fold_on(node);
            if (rng_.chance(1, 3)) rival_ = &other;
            fold_on(node);
            rival_ = nullptr;
        } else if (kind < 16) {
            keep_on(node);
            // All jumps together stay below the time for which deleted keys are remembered.
            if (rng_.chance(1, 2) && ++jumps_ <= 4)
                pause(milliseconds(table::kDayMs + 2 * table::kHourMs));
            keep_on(node);
        } else if (kind < 18) {
            if (is_compacted_) compact();
            if (!is_compacted_ && mode_ == Mode::Upsert) topic_.emplace_back();
        } else if (kind < 19) {
            rewrite_a_file();
        } else {
            store_.land_late_write();
        }
        if (std::exchange(crashes_after_, INT64_MAX) == 0) {
            restart(node);
            restart(other);
        }
    }

    static bool rewrites(const Node& node) {
        return std::ranges::count(node.fold->progress().differences.value_or(table::Differences()),
                                  "rewriting", &table::Difference::kind) > 0;
    }

    std::string settle() {
        Node& node = nodes_[0];
        Status status;
        for (int turns = 0; turns < 100 && (turns < 2 || !status.ok()); ++turns)
            status = capture_on(node, true);
        if (!status.ok()) return status.message();
        for (int rounds = 0;
             rounds < 100 && (rounds < 2 || node.fold->progress().waiting_since || rewrites(node));
             ++rounds) {
            pause(seconds(2));
            fold_on(node);
        }
        const table::FoldProgress& progress = node.fold->progress();
        if (progress.paused) return progress.paused->cause;
        if (progress.waiting_since || progress.iceberg_version != progress.version ||
            rewrites(node))
            return "the fold does not end";
        if (progress.files > fold_settings_.limits.files) return "there are too many files";
        CurrentRows found;
        if (const arrow::Status read = read_rows(found); !read.ok()) return read.message();
        return found == expected_rows(topic_) ? "" : "the rows differ from the topic's";
    }

    arrow::Status read_rows(CurrentRows& found) {
        table::DeltaLog log = table::current_rows_log(settings_);
        ARROW_RETURN_NOT_OK(to_arrow(log.refresh(*this)));
        const auto schema = arrow_schema(log.schema());
        FoldStore files(*this, test_spool(), "t");
        for (const auto& [path, file] : log.snapshot().files) {
            ARROW_ASSIGN_OR_RAISE(
                BatchSource source,
                files.read(files.key_of(path), table::record_count(file), schema));
            RowCursor rows(std::move(source), {schema->GetFieldIndex("kafka_key"),
                                               schema->GetFieldIndex("kafka_key_bytes")});
            ARROW_RETURN_NOT_OK(rows.advance(0));
            while (rows.at()) {
                if (!found
                         .emplace(
                             rows.at().key(),
                             rows.at().chunk->text(schema->GetFieldIndex("text"), rows.at().row))
                         .second)
                    return arrow::Status::Invalid("a key has two rows");
                for (const columns::Widening& pair : columns::find_widenings(log.schema()).pairs) {
                    if (rows.at().chunk->has(static_cast<int>(pair.narrow_index), rows.at().row) &&
                        !rows.at().chunk->has(static_cast<int>(pair.wide_index), rows.at().row))
                        return arrow::Status::Invalid("the widest column lacks a value");
                }
                ARROW_RETURN_NOT_OK(rows.advance());
            }
        }
        return {};
    }

    Rng rng_;
    support::FakeObjectStore store_;
    Planted planted_;
    /// A rebuilt partition can lose track of a key that has moved, so these keys stay where they
    /// are.
    bool is_compacted_ = rng_.chance(1, 3);
    Mode mode_ = rng_.chance(1, 3) ? Mode::Debezium : Mode::Upsert;
    table::TableSettings settings_;
    table::FoldSettings fold_settings_;
    JobSlots slots_{{INT_MAX}};
    JobSlot slot_{slots_};
    std::unique_ptr<table::KeeperFiles> files_ =
        make_keeper_files(store_, test_spool().directory, slot_);
    KeyedTopic topic_ = KeyedTopic(mode_ == Mode::Debezium ? 1 : 2);
    std::array<Node, 2> nodes_;
    Node* rival_ = nullptr;  // it folds just before the next commit
    int64_t crashes_after_ = INT64_MAX;
    int64_t values_ = 0;
    int jumps_ = 0;
};

TEST(Fold, TheCurrentRowsEqualTheTopic) {
    const char* const wanted = std::getenv("MILLRACE_FOLD_SEEDS");
    for (uint64_t seed = 1; seed <= (wanted == nullptr ? 40 : std::stoull(wanted)); ++seed)
        EXPECT_EQ(FoldRun(seed, Planted::None).play(), "") << "seed " << seed;
}

TEST(Fold, PlantedFaultsAreFound) {
    for (const Planted planted : {Planted::HidesGaps, Planted::ForgetsDeletedKeys,
                                  Planted::ForgetsVersions, Planted::ExpiresUnfolded}) {
        uint64_t seed = 1;
        while (seed <= 300 && FoldRun(seed, planted).play().empty())
            ++seed;
        EXPECT_LE(seed, 300) << "fault " << static_cast<int>(planted);
    }
}

TEST(RowSorter, MergesManyRunsAndKeepsTheOrderOfEqualKeys) {
    const auto schema =
        arrow::schema({arrow::field("key", arrow::utf8()), arrow::field("n", arrow::int64())});
    RowSorter sorter(schema, {0}, test_spool(), 1);
    std::vector<std::pair<std::string, int64_t>> all;
    Rng rng(1);
    while (all.size() < 2 * RowSorter::kMergedRunsMax * RowSorter::kMergedRunsMax - 1) {
        const auto& [key, number] =
            all.emplace_back(std::to_string(rng.below(50)), std::ssize(all));
        ASSERT_TRUE(sorter
                        .add(arrow::RecordBatch::Make(
                            schema, 1,
                            {*arrow::MakeArrayFromScalar(arrow::StringScalar(key), 1),
                             *arrow::MakeArrayFromScalar(arrow::Int64Scalar(number), 1)}))
                        .ok());
    }
    std::ranges::sort(all);
    RowCursor rows(*sorter.sorted(), {0});
    decltype(all) found;
    ASSERT_TRUE(rows.advance(0).ok());
    while (rows.at()) {
        found.emplace_back(rows.at().key(), rows.at().chunk->number<int64_t>(1, rows.at().row, -1));
        ASSERT_TRUE(rows.advance().ok());
    }
    EXPECT_EQ(found, all);
}

TEST(Spool, LeavesTheFreeSpaceOfTheLogs) {
    const auto file = Spool{test_spool().directory, INT64_MAX}.make_file();
    ASSERT_TRUE(file.ok());
    EXPECT_EQ((*file)->write_at(0, ByteView(std::string_view("x"))).errc(), Errc::NoSpace);
}

}  // namespace
}  // namespace millrace::worker
