// tests/unit/mirroring/record_comparison_test.cc: the comparison against a model of what a client
// reads from both logs.
#include "millrace/mirroring/record_comparison.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <array>
#include <map>
#include <string>
#include <vector>

#include "millrace/base/rng.h"
#include "millrace/mirroring/batches.h"
#include "millrace/record/batch_builder.h"
#include "millrace/record/control_record.h"
#include "millrace/record/legacy_message.h"

namespace millrace::mirroring {
namespace {

struct ModelRecord {
    std::string key{};    // empty: null
    std::string value{};  // empty: a tombstone
    int64_t time = 0;
    int64_t producer = -1;
    int64_t first = -1;  // of its transaction
    bool is_aborted = false;
    bool is_marker = false;

    bool is_visible() const { return !is_aborted && !is_marker; }
    friend bool operator==(const ModelRecord&, const ModelRecord&) = default;
};
using ModelLog = std::map<int64_t, ModelRecord>;

ModelLog random_log(Rng& rng, int64_t size) {
    ModelLog log;
    std::array<ModelRecord, 2> open;
    const int64_t keys = rng.between(1, 25);
    const bool has_transactions = rng.chance(1, 2);
    int64_t offset = 0;
    const auto end_transaction = [&](ModelRecord& marker) {
        if (marker.first >= 0) log[offset++] = marker;
        marker.first = -1;
    };
    while (offset < size) {
        if (rng.chance(1, 10)) offset += rng.between(1, 5);
        ModelRecord one;
        if (has_transactions && rng.chance(1, 2)) {
            const size_t producer = rng.below(open.size());
            ModelRecord& marker = open.at(producer);
            if (rng.chance(1, 3)) end_transaction(marker);
            if (marker.first < 0)
                marker = {"",  "", 1, static_cast<int64_t>(producer), offset, rng.chance(1, 3),
                          true};
            one = marker;
            one.is_marker = false;
        }
        one.key = std::to_string(rng.between(1, keys));
        one.value = rng.chance(1, 4) ? "" : std::to_string(offset);
        one.time = rng.between(0, 1000);
        log[offset++] = one;
    }
    std::ranges::for_each(open, end_transaction);
    return log;
}

ModelLog plain_log(int64_t size) {
    ModelLog log;
    for (int64_t offset = 0; offset < size; ++offset)
        log[offset] = {"", "v"};
    return log;
}

/// As a cleaner that has come to a random offset, and has removed the tombstones below another.
ModelLog cleaned(ModelLog log, Rng& rng) {
    const int64_t clean = rng.between(0, log.rbegin()->first + 1);
    const int64_t horizon = rng.between(0, clean);
    std::map<std::string, int64_t> latest;
    for (const auto& [offset, one] : log) {
        if (offset < clean && one.is_visible()) latest[one.key] = offset;
    }
    std::erase_if(log, [&](const auto& entry) {
        const auto& [offset, one] = entry;
        if (offset >= clean) return false;
        if (one.is_marker) return one.is_aborted && offset < horizon;
        return one.is_aborted || latest[one.key] != offset ||
               (one.value.empty() && offset < horizon);
    });
    return log;
}

/// Changes or removes one record. That may be what a cleaner does too.
void plant_change(ModelLog& log, Rng& rng) {
    if (log.empty()) return;
    const auto at = std::next(log.begin(), rng.between(0, std::ssize(log) - 1));
    const ModelRecord chosen = at->second;
    if (chosen.is_marker) {
        for (auto& [offset, one] : log) {
            if (one.first == chosen.first) one.is_aborted = !chosen.is_aborted;
        }
        return;
    }
    switch (rng.below(6)) {
        case 0: at->second.value = chosen.value.empty() ? "x" : ""; break;
        case 1: at->second.key += "x"; break;
        case 2: at->second.time += 1; break;
        default: log.erase(at);
    }
}

std::map<std::string, int64_t> live_keys(const ModelLog& log) {
    std::map<std::string, int64_t> offsets;
    for (const auto& [offset, one] : log) {
        if (one.is_visible()) offsets[one.key] = one.value.empty() ? -1 : offset;
    }
    std::erase_if(offsets, [](const auto& entry) { return entry.second < 0; });
    return offsets;
}

bool model_differs(const ModelLog& source, const ModelLog& copy, const ComparisonGoal& goal) {
    for (const auto& [offset, one] : source) {
        if (copy.contains(offset) ? copy.at(offset) != one : !goal.is_copy_compacted) return true;
    }
    for (const auto& [offset, one] : copy) {
        if (!source.contains(offset) && !goal.may_source_be_compacted) return true;
    }
    return live_keys(source) != live_keys(copy);
}

/// A log in batches. Equal layouts give equal batches, apart from the producer ids.
class ServedLog {
  public:
    ServedLog(const ModelLog& log, int64_t end, uint64_t layout, int64_t first_producer = 0)
        : end_(end) {
        for (auto at = log.begin(); at != log.end();) {
            Rng rng(layout * 10'000 + static_cast<uint64_t>(at->first));
            const ModelRecord& head = at->second;
            const ProducerId producer(head.producer < 0 ? -1 : head.producer + first_producer);
            if (head.is_marker) {
                add_marker(at->first, head, producer);
                ++at;
                continue;
            }
            std::vector<record::LegacyRecord> records;
            for (int64_t left = rng.between(1, 5); left > 0 && at != log.end(); --left, ++at) {
                const ModelRecord& one = at->second;
                if (one.is_marker || one.first != head.first) break;
                records.push_back(
                    {Offset(at->first), WallMs{one.time}, or_null(one.key), or_null(one.value)});
            }
            add_records(records, producer, rng);
        }
    }

    /// Up to `most` whole batches, and a part of the next.
    LogPiece read(Offset from, int64_t most) const {
        auto at = batches_.upper_bound(from.value);
        LogPiece piece{{}, {}, end_, at == batches_.end()};
        for (auto one = aborted_.lower_bound(from.value); one != aborted_.end(); ++one)
            piece.aborted.push_back(one->second);
        std::string bytes;
        for (; most > 0 && at != batches_.end(); --most, ++at)
            bytes += at->second;
        if (at != batches_.end()) bytes += at->second.substr(0, 20);
        piece.batches = Buffer::copy_of(bytes);
        return piece;
    }

  private:
    static std::optional<ByteView> or_null(const std::string& text) {
        return text.empty() ? std::nullopt : std::optional(ByteView(text));
    }

    void add_marker(int64_t offset, const ModelRecord& one, ProducerId producer) {
        const Buffer marker = record::make_end_txn_batch(
            producer, ProducerEpoch(0), {!one.is_aborted, CoordinatorEpoch(0)}, WallMs{one.time});
        record::stamp_base_offset({marker.mutable_data(), marker.size()}, Offset(offset));
        batches_[offset + 1] = marker.text();
        if (one.is_aborted) aborted_[offset] = {producer, one.first};
    }

    void add_records(const std::vector<record::LegacyRecord>& records, ProducerId producer,
                     Rng& rng) {
        record::BatchOptions options;
        options.base_offset = records.front().offset;
        if (rng.chance(1, 5)) options.compression = record::CompressionType::Snappy;
        options.producer_id = producer;
        options.is_transactional = producer != kNoProducerId;
        std::string& bytes = batches_[records.back().offset.value + 1];
        if (!options.is_transactional && rng.chance(1, 3)) {
            bytes = record::make_legacy({record::kMagicV1, options.compression}, records).text();
            return;
        }
        record::BatchBuilder builder;
        builder.start(options);
        for (const record::LegacyRecord& one : records)
            builder.append_at(static_cast<int32_t>(one.offset - options.base_offset),
                              {one.timestamp, one.key, one.value});
        bytes = builder.finish().text();
    }

    Offset end_;
    std::map<int64_t, std::string> batches_;          // by their ends
    std::map<int64_t, record::AbortedFrom> aborted_;  // by their markers
};

ComparisonResult compared(RecordComparison comparison, const ServedLog& source,
                          const ServedLog& copy, Rng& rng, int64_t reads = 100'000) {
    for (; reads > 0 && !comparison.result().is_done; --reads) {
        const LogPiece theirs = source.read(comparison.position(), rng.between(1, 8));
        EXPECT_TRUE(
            comparison.on_pieces(theirs, copy.read(comparison.position(), rng.between(1, 8))));
    }
    return comparison.result();
}

struct RandomLogs {
    explicit RandomLogs(uint64_t seed) : rng(seed) {
        source = copy = random_log(rng, rng.between(1, 100));
        end = source.rbegin()->first + 1;
        goal = {Offset(0), Offset(end), Offset(0), true, rng.chance(2, 3), seed};
        if (goal.is_copy_compacted) copy = cleaned(copy, rng);
        goal.may_source_be_compacted = rng.chance(2, 3);
        if (goal.may_source_be_compacted) source = cleaned(source, rng);
        keys_max = rng.chance(1, 2) ? 1 + rng.below(3) : RecordComparison::kKeysMax;
        copy_layout = rng.below(2);
    }
    ComparisonResult compare(int64_t reads = 100'000) {
        return compared(RecordComparison(goal, keys_max), ServedLog(source, end, 0),
                        ServedLog(copy, end, copy_layout, 100), rng, reads);
    }

    Rng rng;
    ModelLog source;
    ModelLog copy;
    int64_t end = 0;
    ComparisonGoal goal;
    size_t keys_max = 0;
    uint64_t copy_layout = 0;
};

constexpr uint64_t kComparisonSeeds = 600;

TEST(RecordComparisons, CleanersAndBatchBoundariesMakeNoDifference) {
    for (uint64_t seed = 0; seed < kComparisonSeeds; ++seed) {
        RandomLogs logs(seed);
        const ComparisonResult whole = logs.compare();
        ASSERT_EQ(whole.difference + whole.problem, "") << seed;
        ASSERT_TRUE(whole.is_done && whole.undecided == 0 && whole.left == 0) << seed;
        ASSERT_EQ(whole.verified.value, logs.end) << seed;
        const auto is_common = [&](const auto& entry) { return logs.copy.contains(entry.first); };
        ASSERT_EQ(whole.records, std::ranges::count_if(logs.source, is_common)) << seed;

        logs.goal.is_whole = logs.rng.chance(1, 3);
        logs.goal.follows_keys = logs.rng.chance(1, 2);
        logs.goal.start = Offset(logs.rng.between(0, logs.end));
        logs.goal.end = Offset(logs.rng.chance(1, 2) ? logs.end : logs.rng.between(0, logs.end));
        const ComparisonResult part = logs.compare();
        ASSERT_EQ(part.difference + part.problem, "") << seed;
        ASSERT_TRUE(part.is_done) << seed;
        const bool decides_all =
            (logs.goal.is_whole || logs.goal.follows_keys) && logs.goal.end == Offset(logs.end);
        ASSERT_TRUE(part.undecided == 0 || !decides_all) << seed;
    }
}

TEST(RecordComparisons, FindWhatTheModelFindsAlsoAfterAnInterruption) {
    uint64_t differences = 0;
    for (uint64_t seed = 0; seed < 2 * kComparisonSeeds; ++seed) {
        RandomLogs logs(seed);
        plant_change(logs.rng.chance(1, 2) ? logs.source : logs.copy, logs.rng);
        const bool differs = model_differs(logs.source, logs.copy, logs.goal);
        if (logs.rng.chance(1, 2)) {
            if (logs.rng.chance(1, 2)) logs.goal.end = Offset(logs.rng.between(0, logs.end));
            logs.goal.verified = logs.compare(logs.rng.between(1, 30)).verified;
            logs.goal.end = Offset(logs.end);
        }
        const ComparisonResult result = logs.compare();
        ASSERT_TRUE(result.is_done && result.problem.empty()) << seed << result.problem;
        ASSERT_EQ(!result.difference.empty(), differs) << seed << ": " << result.difference;
        ASSERT_EQ(result.verified.value == logs.end, !differs) << seed;
        if (!differs) continue;
        ++differences;
        logs.goal.verified = Offset(logs.end);
        logs.goal.suspect = result.differs_from;
        ASSERT_NE(logs.compare().difference, "") << seed << ": the next run finds it again";
    }
    EXPECT_GT(differences, kComparisonSeeds / 2);
    EXPECT_LT(differences, 2 * kComparisonSeeds);
}

TEST(RecordComparisons, SamplesIncludeTheFirstAndLastRecordsAndTheSuspect) {
    constexpr int64_t kEnd = 150;
    const ServedLog source(plain_log(kEnd), kEnd, 0);
    for (int64_t offset = 0; offset < kEnd; ++offset) {
        Rng rng(static_cast<uint64_t>(offset));
        ModelLog copy = plain_log(kEnd);
        copy[offset].value = "other";
        ComparisonGoal goal{Offset(0), Offset(kEnd)};
        if (offset > 0 && offset < kEnd - 8) goal.suspect = Offset(offset);
        const ServedLog served(copy, kEnd, 0);
        for (goal.seed = 0; goal.seed < 8; ++goal.seed) {
            const ComparisonResult result = compared(RecordComparison(goal), source, served, rng);
            ASSERT_EQ(result.differs_from.value, offset) << goal.seed;
            ASSERT_LE(result.verified.value, offset);
        }
    }
}

TEST(RecordComparisons, SamplesDecideAKeyOnlyIfTheyFollowIt) {
    constexpr int64_t kEnd = 1000;
    ModelLog source = plain_log(kEnd);
    source[0].key = "k";
    ModelLog copy = source;
    copy.erase(0);
    const auto sampled = [&](bool follows_keys, int64_t verified = 0) {
        Rng rng(1);
        ComparisonGoal goal{Offset(0), Offset(kEnd), Offset(verified), false, true};
        goal.follows_keys = follows_keys;
        const ComparisonResult result = compared(RecordComparison(goal), ServedLog(source, kEnd, 0),
                                                 ServedLog(copy, kEnd, 0), rng);
        return result.difference + std::string(static_cast<size_t>(result.undecided), '?');
    };
    EXPECT_EQ(sampled(false), "?");
    EXPECT_EQ(sampled(true), "the key of offset 0 ends with another value in the source");
    EXPECT_EQ(sampled(true, kEnd), "") << "an earlier comparison has decided it";
    source[500].key = copy[500].key = "k";
    EXPECT_EQ(sampled(false), "?");
    EXPECT_EQ(sampled(true), "");
}

TEST(RecordComparisons, SamplesAlsoFollowAKeyThatDidNotFit) {
    constexpr int64_t kEnd = 1000;
    ModelLog log = plain_log(kEnd);
    log[0].key = log[60].key = "fits";
    log[1].key = "does not fit";
    const ServedLog source(log, kEnd, 0);
    log.erase(0);
    log.erase(1);
    const ServedLog copy(log, kEnd, 0);
    ComparisonGoal goal{Offset(0), Offset(kEnd), Offset(0), false, true};
    goal.follows_keys = true;
    RecordComparison comparison(goal, 1);
    comparison.on_pieces(source.read(Offset(0), 70), copy.read(Offset(0), 70));
    Rng rng(1);
    EXPECT_EQ(compared(comparison, source, copy, rng).difference,
              "the key of offset 1 ends with another value in the source");
}

class TwoLogs : public testing::Test {
  protected:
    static LogPiece all_of(const ModelLog& log, int64_t end = 10) {
        return ServedLog(log, end, 0).read(Offset(0), end);
    }

    ModelLog log = plain_log(10);
    RecordComparison comparison{{Offset(0), Offset(10), Offset(0), true}};
    const ComparisonResult& result = comparison.result();
};

TEST_F(TwoLogs, AnEmptyResponseComparesNothing) {
    EXPECT_FALSE(comparison.on_pieces({{}, {}, Offset(10)}, all_of(log)));
    EXPECT_FALSE(comparison.on_pieces(all_of(log), {{}, {}, Offset(10)}));
    EXPECT_FALSE(result.is_done);
    EXPECT_EQ(result.verified.value, 0);
}

TEST_F(TwoLogs, ADifferenceThatIsSeenOnceDoesNotCount) {
    ModelLog other = log;
    other[4].value = "other";
    comparison.on_pieces(all_of(other), all_of(log));
    EXPECT_EQ(comparison.position().value, 4);
    comparison.on_pieces(all_of(log), all_of(log));
    EXPECT_TRUE(result.is_done && result.difference.empty());
    EXPECT_EQ(result.records, 10);
}

TEST_F(TwoLogs, LogsThatKeepChangingAreNotEqual) {
    for (int64_t offset = 0; offset < 10 && !result.is_done; ++offset) {
        ModelLog other = log;
        other[offset].value = "other";
        comparison.on_pieces(all_of(other), all_of(log));
    }
    EXPECT_EQ(result.problem, "the logs keep changing while they are compared");
}

TEST_F(TwoLogs, EqualBatchesDifferIfOnlyOneSideAbortsThem) {
    log[3] = {"k", "v", 0, 1, 3, true};
    log[4] = {"", "", 0, 1, 3, true, true};
    LogPiece copy = all_of(log);
    copy.aborted.clear();
    comparison.on_pieces(all_of(log), copy);
    comparison.on_pieces(all_of(log), copy);
    EXPECT_EQ(result.difference, "the source has another outcome of the transaction at offset 3");
}

TEST_F(TwoLogs, EquallyDamagedBatchesAreNotEqual) {
    const LogPiece damaged = all_of(log);
    damaged.batches.mutable_data()[damaged.batches.size() - 2] ^= 1;
    comparison.on_pieces(damaged, damaged);
    EXPECT_NE(result.problem.find("it fails its checksum"), std::string::npos) << result.problem;
    EXPECT_EQ(result.verified.value, 0);
}

TEST_F(TwoLogs, NoCleanerExplainsAMissingRecordWithoutAKey) {
    ModelLog source = log;
    source.erase(6);
    comparison.on_pieces(all_of(source), all_of(log));
    comparison.on_pieces(all_of(source), all_of(log));
    EXPECT_EQ(result.difference, "the source lacks the record at offset 6");
}

TEST_F(TwoLogs, AKeyIsUndecidedWhileTheSourceHasLaterRecords) {
    ModelLog source = log;
    source.erase(6);
    log[6].key = "k";
    comparison.on_pieces(all_of(source, 11), all_of(log));
    EXPECT_TRUE(result.is_done && result.difference.empty());
    EXPECT_EQ(result.undecided, 1);
    EXPECT_EQ(result.verified.value, 6);
    EXPECT_EQ(result.differs_from.value, 6);
}

TEST_F(TwoLogs, ATombstoneWithoutAValueIsDecidedWhileTheSourceHasLaterRecords) {
    ModelLog source = log;
    source.erase(6);
    log[6] = {"k", ""};
    comparison.on_pieces(all_of(source, 11), all_of(log));
    EXPECT_EQ(comparison.position().value, 0) << "the source may have an earlier value";
    comparison.on_pieces(all_of(source, 11), all_of(log));
    EXPECT_TRUE(result.is_done && result.undecided == 0);
    EXPECT_EQ(result.verified.value, 10);
}

TEST_F(TwoLogs, RetentionMayPassTheComparison) {
    comparison.on_start(Offset(7));
    EXPECT_EQ(comparison.position().value, 7);
    comparison.on_start(Offset(12));
    EXPECT_TRUE(result.is_done && result.left == 0);
    EXPECT_EQ(result.verified.value, 10);
}

TEST_F(TwoLogs, ConvertedMessagesAndFilledGapsEqualTheirSource) {
    const ProducerIdMap ids("source", "target");
    for (uint64_t seed = 0; seed < 20; ++seed) {
        Rng rng(seed);
        log = random_log(rng, 60);
        const Offset end(log.rbegin()->first + 1);
        const LogPiece source = all_of(log, end.value);
        LogPiece copy = all_of(log, end.value);
        copy.batches =
            *prepare_batches(copy.batches, {ids, LeaderEpoch(1), Offset(0), end}).batches.flatten();
        for (record::AbortedFrom& one : copy.aborted)
            one.producer = ids(one.producer);
        comparison = RecordComparison({Offset(0), end, Offset(0), true});
        comparison.on_pieces(source, copy);
        EXPECT_EQ(result.verified.value, end.value) << seed;
        EXPECT_EQ(result.records, std::ssize(log)) << seed;
    }
}

TEST_F(TwoLogs, TheNextBatchIsReadableOnlyIfItWasSeen) {
    EXPECT_TRUE(are_readable(all_of(log), Offset(5)));
    EXPECT_TRUE(are_readable({{}, {}, Offset(10)}, Offset(10)));
    EXPECT_FALSE(are_readable({{}, {}, Offset(10)}, Offset(5)));
    const LogPiece damaged = all_of(log);
    damaged.batches.mutable_data()[record::kCrcAt] ^= 1;
    EXPECT_FALSE(are_readable(damaged, Offset(0)));
}

}  // namespace
}  // namespace millrace::mirroring
