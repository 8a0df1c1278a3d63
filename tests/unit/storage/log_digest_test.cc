// tests/unit/storage/log_digest_test.cc: digests agree across segments and cleanings, and rounds of
// them find the first difference.
#include "millrace/storage/digest_rounds.h"
#include "storage/log_state.h"
#include "unit/storage/witness_world.h"

namespace millrace::storage {
namespace {

using Rounds = DigestRounds::Verdict;

std::optional<LogDigest> scrubbed_digest(WitnessWorld& w, const DigestGoal& goal,
                                         size_t keys_max = LogDigester::kKeysMax) {
    const auto digester = std::make_shared<LogDigester>(goal, keys_max);
    for (Offset at = goal.offsets.begin; const auto scrub = plan_scrub(*w.log, at, digester);) {
        while (!scrub->done())
            scrub->run(1000);
        at = scrub->finish().value();
    }
    if (may_be_compacted(*w.log)) digester->note_cleaned();
    return digester->finish(w.log->local_start_offset());
}

/// Two logs get the same records. Each rolls and is cleaned at its own times.
class TwoReplicas {
  public:
    TwoReplicas(uint64_t seed, bool compacted) : rng(seed) {
        for (WitnessWorld& w : logs) {
            w.config->cleanup_compact = compacted;
            w.begin();
        }
    }
    void write(uint64_t steps) {
        for (; steps > 0; --steps) {
            const std::string key = std::to_string(rng.below(20));
            const int64_t producer = rng.between(-1, 1);
            const uint64_t kind = rng.below(8);
            for (WitnessWorld& w : logs) {
                producer >= 0 && kind < 3 ? w.end(producer, kind > 0)
                                          : w.put(key, producer, kind > 5);
                if (rng.chance(1, 10)) w.roll();
                if (w.config->cleanup_compact && rng.chance(1, 15)) w.clean();
            }
        }
    }
    Offset end() const { return logs[0].log->log_end_offset(); }
    DigestGoal goal(Offset from) {
        return {{from, end()},
                logs[0].config->cleanup_compact,
                end(),
                static_cast<int32_t>(rng.between(4, 40))};
    }
    /// The logs go on changing between any two digests.
    DigestRounds compare(size_t keys_max) {
        DigestRounds rounds(goal(Offset(0)), 1000);
        while (rounds.verdict() == Rounds::Running) {
            std::vector<DigestRounds::Answer> answers;
            for (WitnessWorld& w : logs) {
                write(rng.below(8));
                answers.push_back({NodeId(static_cast<int32_t>(answers.size())),
                                   scrubbed_digest(w, rounds.goal(), keys_max).value(), end()});
            }
            rounds.on_round(answers);
        }
        return rounds;
    }

    Rng rng;
    std::array<WitnessWorld, 2> logs;
};

TEST(LogDigest, RoundsFindTheFirstDifferenceAndNoOther) {
    for (uint64_t seed = 1; seed <= 120 && !HasFailure(); ++seed) {
        SCOPED_TRACE(seed);
        TwoReplicas both(seed, seed % 2 == 0);
        const size_t keys_max = seed % 3 == 0 ? 8 : LogDigester::kKeysMax;
        both.write(10 + both.rng.below(100));
        const Offset start(seed % 5 == 0 ? 7 : 0);
        ASSERT_TRUE(both.logs[both.rng.below(2)].log->advance_start(start).ok());
        const OffsetRange all{start, both.end()};
        const DigestRounds same = both.compare(keys_max);
        EXPECT_EQ(same.verdict(), Rounds::Same);
        EXPECT_EQ(same.offsets(), all);
        const Offset first = both.end();
        for (const char* key : {"first", "second"}) {
            both.logs[0].put(key);
            both.logs[1].value = "other";
            both.logs[1].put(key, -1, seed % 4 == 0);
            both.logs[1].value = both.logs[0].value;
            both.write(both.rng.below(30));
        }
        const DigestRounds different = both.compare(keys_max);
        EXPECT_EQ(different.verdict(), Rounds::Different);
        EXPECT_EQ(different.offsets().begin, first);
        EXPECT_EQ(different.differing(), std::vector{NodeId(1)});
    }
}

TEST(LogDigest, ScrubsAtDifferentTimesAgreeOnTheBucketsThatBothHave) {
    for (uint64_t seed = 1; seed <= 20; ++seed) {
        TwoReplicas both(seed, false);
        both.write(200);
        // A scrub ends at the last stable offset.
        for (WitnessWorld& w : both.logs) {
            w.end(0, true);
            w.end(1, false);
        }
        const LogDigest earlier = *scrubbed_digest(both.logs[0], both.goal(Offset(3)));
        both.write(both.rng.below(50));
        const DigestMatch match =
            match_digests(earlier, *scrubbed_digest(both.logs[1], both.goal(Offset(20))));
        EXPECT_GE(match.compared.end - match.compared.begin, 128) << seed;
        EXPECT_TRUE(match.differing.empty()) << seed;
    }
}

TEST(LogDigest, AnAbortInPlaceOfACommitIsADifference) {
    for (const bool compacted : {false, true}) {
        TwoReplicas both(1, compacted);
        for (WitnessWorld& w : both.logs) {
            w.put("in a transaction", 7);
            w.end(7, &w == both.logs.data());
        }
        const DigestRounds rounds = both.compare(LogDigester::kKeysMax);
        EXPECT_EQ(rounds.verdict(), Rounds::Different);
        EXPECT_EQ(rounds.offsets().begin, Offset(0));
    }
}

TEST(LogDigest, AnIndexThatLacksAnAbortedTransactionIsADifference) {
    for (const bool compacted : {false, true}) {
        TwoReplicas both(1, compacted);
        for (WitnessWorld& w : both.logs) {
            w.put("committed");
            w.put("aborted", 7);
            w.roll();
            w.end(7, false);
        }
        Log::State& wrong = both.logs[1].log->state();
        wrong.heals = false;
        ASSERT_TRUE(wrong.active().remove_txn_index().ok());
        const DigestGoal goal = both.goal(Offset(0));
        const DigestMatch match = match_digests(*scrubbed_digest(both.logs[0], goal),
                                                *scrubbed_digest(both.logs[1], goal));
        EXPECT_EQ(match.differing.next(Offset(0)), (OffsetRange{Offset(1), Offset(2)}));
    }
}

TEST(LogDigest, AnIndexEntryWithoutItsMarkerHidesTheNextCommittedBatch) {
    for (const bool compacted : {false, true}) {
        TwoReplicas both(1, compacted);
        for (WitnessWorld& w : both.logs) {
            w.put("one");
            w.put("two");
            w.put("hidden", 7);
            w.end(7, true);
            w.end(7, false);
            w.put("visible", 7);
            w.end(7, true);
        }
        Log::State& wrong = both.logs[1].log->state();
        wrong.heals = false;
        ASSERT_TRUE(
            wrong.active().txns().append({ProducerId(7), Offset(0), Offset(1), Offset(2)}).ok());
        const DigestGoal goal{{Offset(2), both.end()}, compacted, both.end(), 8};
        const DigestMatch match = match_digests(*scrubbed_digest(both.logs[0], goal),
                                                *scrubbed_digest(both.logs[1], goal));
        EXPECT_EQ(match.differing.all(), (std::vector<OffsetRange>{{Offset(2), Offset(3)}}));
    }
}

TEST(LogDigest, AnEarlierCompactionOfOneReplicaIsNoDifference) {
    TwoReplicas both(1, true);
    both.write(100);
    for (WitnessWorld& w : both.logs) {
        w.end(0, true);
        w.end(1, true);
        w.put("twice");
        w.put("twice");
        w.roll();
    }
    both.logs[1].clean();
    for (WitnessWorld& w : both.logs)
        w.config->cleanup_compact = false;
    EXPECT_EQ(both.compare(LogDigester::kKeysMax).verdict(), Rounds::SameByKey);
}

TEST(LogDigest, AReplicaThatStartsLaterHidesNoDifferenceOfTheOthers) {
    for (int64_t start = 1; start <= 100; ++start) {
        TwoReplicas both(static_cast<uint64_t>(start), false);
        both.write(50);
        both.logs[0].put("one");
        both.logs[1].put("another");
        both.write(49);
        DigestRounds rounds(both.goal(Offset(0)), 20);
        while (rounds.verdict() == Rounds::Running) {
            std::vector<DigestRounds::Answer> answers;
            for (const int32_t id : {0, 1, 2})
                answers.push_back(
                    {NodeId(id),
                     *scrubbed_digest(both.logs.at(static_cast<size_t>(id % 2)), rounds.goal()),
                     both.end()});
            answers[2].digest.covered.begin = std::max(Offset(start), rounds.goal().offsets.begin);
            rounds.on_round(answers);
        }
        ASSERT_EQ(rounds.verdict(), Rounds::Different) << start;
        EXPECT_EQ(rounds.offsets().begin, Offset(50));
    }
}

TEST(LogDigest, ADamagedLogHasNone) {
    TwoReplicas both(1, false);
    both.write(20);
    both.logs[0].world.disk.flip_bit(WitnessWorld::path(WitnessWorld::name_of(0, SegmentFile::Log)),
                                     30, 0);
    EXPECT_FALSE(scrubbed_digest(both.logs[0], both.goal(Offset(0))));
}

}  // namespace
}  // namespace millrace::storage
