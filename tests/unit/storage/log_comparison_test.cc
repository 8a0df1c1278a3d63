// tests/unit/storage/log_comparison_test.cc: replicas differ only if their readers' results do.
#include "millrace/storage/log_comparison.h"

#include <functional>

#include "millrace/record/legacy_message.h"
#include "millrace/storage/presumed_gaps.h"
#include "unit/storage/witness_world.h"

namespace millrace::storage {
namespace {

using ComparedSide = LogComparison::Side;
using ComparedVerdict = LogComparison::Verdict;

/// Gives the batches from an offset on.
using ComparedReader = std::function<std::string(ComparedSide, Offset)>;

LogComparison::Outcome compare_logs(const LogComparison::Goal& goal, const ComparedReader& read,
                                    const std::function<Offset()>& end,
                                    const std::function<Offset(ComparedSide)>& start = nullptr) {
    LogComparison machine(goal);
    while (machine.need() != LogComparison::Need::Nothing) {
        if (machine.need() == LogComparison::Need::End) {
            machine.on_end(end());
        } else if (machine.need() == LogComparison::Need::Work) {
            machine.run();
        } else if (start && start(machine.side()) > machine.position()) {
            machine.on_log_start(start(machine.side()));
        } else {
            machine.on_batches(Buffer::copy_of(read(machine.side(), machine.position())));
        }
    }
    return machine.outcome();
}

std::string batch_from(const std::string& batches, Offset offset) {
    for (record::BatchIterator walk{ByteView(batches)}; walk.next();) {
        if (walk.header().next_offset() > offset) return std::string(walk.stored().text());
    }
    return "";
}

std::string without_offsets(const std::string& batches, OffsetRange range) {
    std::string kept;
    for (record::BatchIterator walk{ByteView(batches)}; walk.next();) {
        const Offset offset = walk.header().last_offset();
        if (offset < range.begin || offset >= range.end) kept += walk.stored().text();
    }
    return kept;
}

LogComparison::Outcome compare_bytes(const std::string& own, const std::string& other, int64_t end,
                                     const LogComparison::Goal& goal = {}) {
    const auto read = [&](ComparedSide side, Offset offset) {
        return batch_from(side == ComparedSide::Own ? own : other, offset);
    };
    return compare_logs(goal, read, [end] { return Offset(end); });
}

/// Two compacted logs that get the same records, and are rolled and cleaned at different times.
struct ComparedPair {
    explicit ComparedPair(uint64_t seed) : rng(seed) {
        for (WitnessWorld& w : worlds) {
            w.config->cleanup_compact = true;
            w.config->cleanup_delete = false;
            w.begin();
        }
    }
    void step() {
        const std::string key = std::to_string(rng.below(12));
        const int64_t producer = rng.chance(1, 2) ? -1 : rng.between(1, 2);
        const bool ends = open.contains(producer) && rng.chance(1, 2);
        const bool is_tombstone = rng.chance(1, 3);
        const bool commits = rng.chance(2, 3);
        if (ends) open.erase(producer);
        if (!ends && producer >= 0) open.insert(producer);
        for (WitnessWorld& w : worlds)
            ends ? w.end(producer, commits) : w.put(key, producer, is_tombstone);
        for (WitnessWorld& w : worlds) {
            if (rng.chance(1, 4)) w.roll();
            if (rng.chance(1, 6)) w.clean();
        }
    }
    WitnessWorld& of(ComparedSide side) { return worlds[static_cast<size_t>(side)]; }

    Rng rng;
    std::array<WitnessWorld, 2> worlds;
    std::set<int64_t> open;
};

TEST(LogComparison, ProducersAndCleanersThatRunMeanwhileCauseNoDifference) {
    for (uint64_t seed = 1; seed <= 60; ++seed) {
        ComparedPair pair(seed);
        for (int i = 0; i < 30; ++i)
            pair.step();
        int steps_left = 80;
        const auto read = [&](ComparedSide side, Offset offset) {
            for (; steps_left > 0 && pair.rng.chance(1, 2); --steps_left)
                pair.step();
            Log& log = *pair.of(side).log;
            const auto found = log.read({offset, 1, log.log_end_offset(), true});
            return std::string(found->records.flatten()->text());
        };
        const auto outcome = compare_logs({.keys_max = seed % 2 == 0 ? 3U : 100U}, read,
                                          [&] { return pair.worlds[0].log->log_end_offset(); });
        EXPECT_EQ(outcome.verdict, ComparedVerdict::Same) << seed << ": " << outcome.reason;
    }
}

/// The offset of the last committed value of each key.
std::map<std::string, int64_t> last_values(const std::string& batches) {
    std::map<int64_t, std::pair<std::string, bool>> committed;
    std::map<ProducerId, decltype(committed)> open;
    for (record::BatchIterator walk{ByteView(batches)}; walk.next();) {
        const record::BatchView batch = walk.batch();
        record::RecordReader reader;
        reader.start(batch);
        for (record::RecordView view; reader.next(view);) {
            auto& records = batch.is_transactional() ? open[batch.producer_id()] : committed;
            if (!batch.is_control()) {
                records[record::record_offset(batch, view).value] = {std::string(view.key->text()),
                                                                     view.value.has_value()};
                continue;
            }
            if (record::read_end_txn_batch(batch)->commit) committed.merge(records);
            records.clear();
        }
    }
    std::map<std::string, int64_t> last;
    for (const auto& [offset, one] : committed) {
        last[one.first] = offset;
        if (!one.second) last.erase(one.first);
    }
    return last;
}

TEST(LogComparison, LostBatchesAreADifferenceExactlyIfAReaderWouldNotice) {
    int different = 0;
    for (uint64_t seed = 1; seed <= 150; ++seed) {
        ComparedPair pair(seed);
        for (int i = 0; i < 40; ++i)
            pair.step();
        const std::string intact = pair.worlds[0].read_all();
        const std::string whole = pair.worlds[1].read_all();
        const Offset first(pair.rng.between(0, 34));
        const OffsetRange lost{first, first + pair.rng.between(1, 4)};
        const std::string damaged = without_offsets(whole, lost);
        bool loses_transactional = false;
        for (record::BatchIterator walk{ByteView(whole)}; walk.next();) {
            const Offset base = walk.header().base_offset();
            loses_transactional |=
                walk.header().is_transactional() && base >= lost.begin && base < lost.end;
        }
        const bool differs = last_values(intact) != last_values(damaged);
        different += differs ? 1 : 0;
        // A lost marker, or a lost record of an open transaction, is a difference too.
        if (loses_transactional && !differs) continue;
        const LogComparison::Goal goal{.keys_max = seed % 2 == 0 ? 2U : 100U};
        const auto expected = differs ? ComparedVerdict::Different : ComparedVerdict::Same;
        EXPECT_EQ(compare_bytes(intact, damaged, 40, goal).verdict, expected) << seed;
        EXPECT_EQ(compare_bytes(damaged, intact, 40, goal).verdict, expected) << seed;
    }
    EXPECT_GT(different, 20);
}

/// A value, its tombstone, and two values of another key.
std::string deleted_key_batches() {
    WitnessWorld w;
    w.begin();
    w.put("deleted");
    w.put("deleted", -1, true);
    w.put("key");
    w.put("key");
    return w.read_all();
}

TEST(LogComparison, AValueWithoutItsTombstoneDiffersFromEachStateOfCleaning) {
    const std::string whole = deleted_key_batches();
    const std::string older = without_offsets(whole, {Offset(1), Offset(2)});
    for (const int64_t cleaned_to : {0, 1, 2, 3}) {
        const std::string intact = without_offsets(whole, {Offset(0), Offset(cleaned_to)});
        EXPECT_EQ(compare_bytes(whole, intact, 4).verdict, ComparedVerdict::Same);
        const auto outcome = compare_bytes(intact, older, 4);
        EXPECT_EQ(outcome.verdict, ComparedVerdict::Different);
        EXPECT_EQ(outcome.offsets, (OffsetRange{Offset(0), Offset(1)}));
        EXPECT_EQ(outcome.holder, ComparedSide::Other);
    }
}

TEST(LogComparison, WhereNoCleanerRanEachAbsentRecordCounts) {
    const std::string whole = deleted_key_batches();
    const std::string thinned = without_offsets(whole, {Offset(2), Offset(3)});
    EXPECT_EQ(compare_bytes(thinned, whole, 4, {.dense_from = Offset(2)}).offsets,
              (OffsetRange{Offset(2), Offset(3)}));
    EXPECT_EQ(compare_bytes(thinned, whole, 4, {.dense_from = Offset(3)}).verdict,
              ComparedVerdict::Same);
    EXPECT_EQ(compare_bytes(whole, thinned, 4, {.dense_from = Offset(0)}).verdict,
              ComparedVerdict::Same);
}

TEST(LogComparison, ALostAbortMarkerIsADifference) {
    WitnessWorld w;
    w.begin();
    w.put("aborted", 1);
    w.end(1, false);
    w.put("key");
    const std::string whole = w.read_all();
    EXPECT_EQ(compare_bytes(whole, without_offsets(whole, {Offset(1), Offset(2)}), 3).offsets,
              (OffsetRange{Offset(1), Offset(2)}));
    EXPECT_EQ(compare_bytes(whole, without_offsets(whole, {Offset(0), Offset(2)}), 3).verdict,
              ComparedVerdict::Same);
}

TEST(LogComparison, ARecordWhoseMarkerHasExpiredIsADifference) {
    WitnessWorld w;
    w.begin();
    w.put("aborted", 1);
    w.end(1, false);
    w.put("key");
    const std::string older = without_offsets(w.read_all(), {Offset(1), Offset(2)});
    EXPECT_EQ(compare_bytes(older, without_offsets(older, {Offset(0), Offset(1)}), 3).offsets,
              (OffsetRange{Offset(0), Offset(1)}));
}

TEST(LogComparison, RecordsBelowEitherLogStartCountOnlyIfNothingDeletesThem) {
    const std::string whole = deleted_key_batches();
    const std::string older = without_offsets(whole, {Offset(1), Offset(2)});
    const auto read = [&](ComparedSide side, Offset offset) {
        return batch_from(side == ComparedSide::Own ? older : whole, offset);
    };
    const auto start = [](ComparedSide side) { return Offset(side == ComparedSide::Own ? 0 : 1); };
    EXPECT_EQ(compare_logs(
                  {}, read, [] { return Offset(4); }, start)
                  .verdict,
              ComparedVerdict::Same);
    EXPECT_EQ(compare_logs(
                  {.allows_deletion = false}, read, [] { return Offset(4); }, start)
                  .verdict,
              ComparedVerdict::Different);
}

TEST(LogComparison, OldMessagesAreComparedWhateverTheirWrapper) {
    const auto message = [](record::CompressionType codec, const std::vector<int64_t>& offsets) {
        std::vector<record::LegacyRecord> records;
        for (const int64_t offset : offsets) {
            const ByteView key(std::string_view(offset == 1 ? "other" : "key"));
            records.push_back({Offset(offset), WallMs{0}, key, key});
        }
        return std::string(record::make_legacy({.compression = codec}, records).text());
    };
    const std::string whole = message(record::CompressionType::Gzip, {0, 1, 2});
    EXPECT_EQ(compare_bytes(whole, message(record::CompressionType::None, {1, 2}), 3).verdict,
              ComparedVerdict::Same);
    EXPECT_EQ(compare_bytes(whole, message(record::CompressionType::Gzip, {0, 2}), 3).offsets,
              (OffsetRange{Offset(1), Offset(2)}));
}

TEST(LogComparison, DamagedOrDivergentBatchesDecideNothing) {
    const std::string whole = deleted_key_batches();
    constexpr size_t kEpochByte = 15;
    for (const size_t at : {kEpochByte, whole.size() - 1}) {
        std::string damaged = whole;
        damaged[at] = static_cast<char>(damaged[at] ^ 1);
        EXPECT_EQ(compare_bytes(whole, damaged, 4).verdict, ComparedVerdict::Undecided);
    }
    EXPECT_EQ(compare_bytes(whole, whole, 5).verdict, ComparedVerdict::Undecided);
}

TEST(LogComparison, ALogWithoutTheCleanersListsAwaitsItUntilItHasEnded) {
    ComparedPair pair(1);
    for (int i = 0; i < 40; ++i)
        pair.step();
    WitnessWorld& w = pair.worlds[0];
    const auto restart = [&](std::initializer_list<Marker> lost) {
        w.shut_down(true);
        for (const Marker marker : lost)
            ASSERT_TRUE(w.world.disk.remove(w.path(std::string(marker_name(marker)))).ok());
        ASSERT_TRUE(w.load(w.from).ok());
    };
    restart({Marker::Digests});
    EXPECT_FALSE(awaits_comparison(*w.log));
    restart({Marker::Digests, Marker::GapsBelow});
    EXPECT_TRUE(awaits_comparison(*w.log));
    w.clean();
    restart({});
    EXPECT_TRUE(awaits_comparison(*w.log));
    for (const Marker lost : {Marker::Uncompared, Marker::Digests, Marker::Uncompared}) {
        restart({lost});
        EXPECT_TRUE(withholds_copies(*w.log)) << marker_name(lost);
    }
    ASSERT_TRUE(end_comparison(*w.log).ok());
    restart({});
    EXPECT_FALSE(awaits_comparison(*w.log));
}

TEST(LogComparison, ACopyInAnotherDirectoryAwaitsItToo) {
    ComparedPair pair(1);
    for (int i = 0; i < 40; ++i)
        pair.step();
    auto& [original, copy] = pair.worlds;
    ASSERT_TRUE(inherit_comparison(*copy.log, *original.log).ok());
    EXPECT_FALSE(awaits_comparison(*copy.log));
    WitnessWorld::Files files = original.shut_down(true);
    std::erase_if(files, [](const auto& file) { return file.first.ends_with(".deleted"); });
    original.restore(files);
    ASSERT_TRUE(original.load(original.from).ok());
    ASSERT_TRUE(inherit_comparison(*copy.log, *original.log).ok());
    copy.shut_down(false);
    ASSERT_TRUE(copy.load(copy.from).ok());
    EXPECT_TRUE(awaits_comparison(*copy.log));
}

}  // namespace
}  // namespace millrace::storage
