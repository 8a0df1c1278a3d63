// tests/unit/broker/patch_search_test.cc: which replicas a repair believes.
#include "broker/repair/patch_search.h"

#include <gtest/gtest.h>

#include <vector>

#include "broker/repair/absent_gaps.h"
#include "millrace/record/batch_builder.h"

namespace millrace::broker {
namespace {

/// One batch for each offset from `from`; `epochs` has those of the whole log.
ReplicaBatches answer_of(const std::vector<int32_t>& epochs, Offset from) {
    std::string bytes;
    for (Offset at = from; at.value < std::ssize(epochs); at = at + 1) {
        record::BatchOptions options;
        options.base_offset = at;
        options.leader_epoch = LeaderEpoch(epochs[static_cast<size_t>(at.value)]);
        record::BatchBuilder builder;
        builder.start(options);
        record::NewRecord record;
        record.timestamp = WallMs{1};
        builder.append(record);
        bytes += builder.finish().text();
    }
    return {true, Buffer::copy_of(bytes)};
}

/// Offsets 1 to 3 are lost, and the epochs were read from the batches at 0 and 4. Returns the end
/// of what a source that is not in sync restores.
int64_t restored_end(const std::vector<int32_t>& epochs_of_source) {
    PatchSearch::Goal goal;
    goal.range = {Offset(1), Offset(4)};
    goal.damage_end = Offset(4);
    goal.epochs.assign(LeaderEpoch(1), Offset(0));
    goal.epochs.assign(LeaderEpoch(5), Offset(4));
    goal.sources = {{NodeId(2)}};
    PatchSearch search(std::move(goal));
    while (!search.done())
        search.on_answer(answer_of(epochs_of_source, search.position()));
    EXPECT_EQ(search.silent().empty(), !search.patch().range.empty());
    return search.patch().range.end.value;
}

TEST(PatchSearch, ABatchOfALaterEpochOfThisLogIsTaken) {
    EXPECT_EQ(restored_end({1, 1, 5, 5, 5}), 4);
    EXPECT_EQ(restored_end({1, 5, 5}), 3);
}

TEST(PatchSearch, ALostEpochIsTakenFromAReplicaWithALaterBatchOfThisLog) {
    EXPECT_EQ(restored_end({1, 3, 3, 3, 5}), 4);
}

TEST(PatchSearch, AReplicaThatMayDivergeIsNoSource) {
    EXPECT_EQ(restored_end({1, 3, 3, 3, 3}), 1);
    EXPECT_EQ(restored_end({1, 3, 3, 3, 6}), 1);
    EXPECT_EQ(restored_end({1, 3, 3}), 1);
}

/// Offsets 1 to 3 of epoch 1 are lost. Returns the end of what a broker's files restore.
int64_t end_from_set_aside(const ReplicaBatches& of_replica, const std::vector<int32_t>& epochs,
                           bool was_compacted = false) {
    PatchSearch::Goal goal;
    goal.range = {Offset(1), Offset(4)};
    goal.damage_end = Offset(4);
    goal.epochs.assign(LeaderEpoch(1), Offset(0));
    goal.sources = {{NodeId(2), true}};
    goal.keepers = {NodeId(2)};
    goal.is_presumed = true;
    goal.was_compacted = was_compacted;
    PatchSearch search(std::move(goal));
    while (!search.done())
        search.on_answer(search.set_aside_epoch() ? answer_of(epochs, search.position())
                                                  : of_replica);
    return search.patch().range.end.value;
}

TEST(PatchSearch, WhatWasSetAsideComesBackOnlyAsTheLastCopyOfTheSameBatches) {
    EXPECT_EQ(end_from_set_aside({true}, {1, 1, 1, 1, 1}), 4);
    EXPECT_EQ(end_from_set_aside({true}, {1, 1, 2, 2, 2}), 2);
    EXPECT_EQ(end_from_set_aside({true}, {1, 1, 1, 1, 1}, true), 1);
    EXPECT_EQ(end_from_set_aside({false}, {1, 1, 1, 1, 1}), 1);
    EXPECT_EQ(end_from_set_aside({.answered = true, .is_deleted = true}, {1, 1, 1, 1, 1}), 1);
}

TEST(PatchSearch, BatchesThatTheNextEpochMayHaveReplacedNeedAnOrder) {
    PatchSearch::Goal goal;
    goal.range = {Offset(1), Offset(4)};
    goal.damage_end = Offset(4);
    goal.epochs.assign(LeaderEpoch(1), Offset(0));
    goal.epochs.assign(LeaderEpoch(2), Offset(4));
    goal.keepers = {NodeId(2)};
    for (const bool is_ordered : {false, true}) {
        PatchSearch search(goal);
        search.on_answer(answer_of({1, 1, 1, 1}, search.position()));
        EXPECT_EQ(search.patch().range.end, Offset(is_ordered ? 4 : 1));
        EXPECT_EQ(search.is_patch_outdated(), is_ordered);
        goal.order = search.holders();
    }
}

/// Offsets 2 to 8 are lost, and the only source gives this answer.
PatchSearch search_with(const ReplicaBatches& answer,
                        std::optional<PatchSearch::Holders> order = {}) {
    PatchSearch::Goal goal;
    goal.range = {Offset(2), Offset(9)};
    goal.lowest = Offset(2);
    goal.damage_end = Offset(9);
    goal.sources = {{NodeId(2), true}};
    goal.order = std::move(order);
    PatchSearch search(std::move(goal));
    search.on_answer(answer);
    EXPECT_TRUE(search.done() && search.patch().range.empty());
    return search;
}

ReplicaBatches one_batch(int64_t base, int records) {
    record::BatchOptions options;
    options.base_offset = Offset(base);
    record::BatchBuilder builder;
    builder.start(options);
    for (int i = 0; i < records; ++i)
        builder.append(record::NewRecord());
    return {true, builder.finish()};
}

PatchSearch::Holders outdated() { return {{NodeId(2), PatchSearch::Obstacle::Outdated}}; }
PatchSearch::Holders overlapping() { return {{NodeId(2), PatchSearch::Obstacle::Overlapping}}; }

TEST(PatchSearch, ABatchThatDoesNotFitProvesNoAbsence) {
    for (const int64_t base : {1, 2}) {
        const PatchSearch search = search_with(one_batch(base, base == 1 ? 3 : 8));
        EXPECT_FALSE(search.proves_absence()) << base;
        EXPECT_EQ(search.holders(), overlapping());
        EXPECT_EQ(search.absent().end, Offset(base == 1 ? 4 : 9));
    }
}

TEST(PatchSearch, ADamagedBatchOfTheSourceHidesNoLaterOne) {
    const std::string whole(one_batch(2, 3).batches.text());
    constexpr size_t kFirstCheckedByte = 21;
    for (size_t at = kFirstCheckedByte; at < whole.size(); ++at) {
        std::string bytes = whole;
        bytes[at] ^= 4;
        const PatchSearch search = search_with({true, Buffer::copy_of(bytes)});
        EXPECT_FALSE(search.proves_absence());
        EXPECT_TRUE(search.holders().empty());
        EXPECT_EQ(search.absent().end, Offset(5)) << at;
    }
}

TEST(PatchSearch, NorDoesDamageThatNoChecksumCovers) {
    const std::string whole =
        std::string(one_batch(2, 3).batches.text()).append(one_batch(5, 4).batches.text());
    constexpr size_t kInBaseOffset = 6;
    constexpr size_t kInLength = 8;
    constexpr size_t kMagic = 16;
    for (const size_t at : {kInBaseOffset, kInLength, kMagic}) {
        std::string bytes = whole;
        bytes[at] ^= 0x40;
        const PatchSearch search = search_with({true, Buffer::copy_of(bytes)});
        EXPECT_FALSE(search.proves_absence()) << at;
        EXPECT_LE(search.absent().end, Offset(5)) << at;
    }
}

TEST(PatchSearch, AGapThatNobodyConfirmsReplacesNoBatchOfAnEarlierCompactedLog) {
    for (const bool is_confirmed : {false, true}) {
        PatchSearch::Goal goal;
        goal.range = {Offset(2), Offset(9)};
        goal.damage_end = Offset(9);
        goal.was_compacted = goal.of_doubts = true;
        goal.sources = {{NodeId(2), true}, {NodeId(3), true}};
        PatchSearch search(std::move(goal));
        ReplicaBatches answer = one_batch(6, 3);
        answer.confirms_gaps = is_confirmed;
        search.on_answer(answer);
        ASSERT_TRUE(search.done());
        EXPECT_EQ(search.patch().range.end, Offset(is_confirmed ? 9 : 2));
        EXPECT_EQ(search.is_undecided(), !is_confirmed);
        EXPECT_EQ(search.absent().end, Offset(9));
    }
}

TEST(PatchSearch, AnOutdatedSegmentProvesNoAbsence) {
    const PatchSearch search = search_with({.answered = true, .lacks_until = kNoOffset});
    EXPECT_FALSE(search.proves_absence());
    EXPECT_EQ(search.holders(), outdated());
}

TEST(PatchSearch, AnOrderCountsOnlyAgainstTheHoldersThatWereReported) {
    const PatchSearch::Holders none;
    EXPECT_FALSE(search_with({.answered = true}).is_given_up());
    EXPECT_TRUE(search_with({.answered = true}, none).is_given_up());
    EXPECT_TRUE(search_with({}, none).is_given_up());
    EXPECT_FALSE(search_with({.answered = true, .lacks_until = kNoOffset}, none).is_given_up());
    EXPECT_FALSE(search_with(one_batch(1, 3), none).is_given_up());
    EXPECT_TRUE(search_with(one_batch(1, 3), outdated()).is_given_up());
    EXPECT_TRUE(search_with(one_batch(1, 3), overlapping()).is_given_up());
    EXPECT_TRUE(search_with(one_batch(1, 3), none).voids_order());
    EXPECT_FALSE(search_with(one_batch(1, 3)).voids_order()) << "an order may have come meanwhile";
}

TEST(PatchSearch, AnOrderWaitsForTheOutdatedSegmentOfASilentReplica) {
    const PatchSearch search = search_with({}, outdated());
    EXPECT_FALSE(search.is_given_up() || search.voids_order());
}

/// Offsets 2 to 8 are lost, and 2 to 3 are given up.
PatchSearch search_after_order(const PatchSearch::Holders& known) {
    PatchSearch::Goal goal;
    goal.range = {Offset(2), Offset(4)};
    goal.highest = goal.damage_end = Offset(9);
    goal.sources = {{NodeId(2), true}, {NodeId(3), true}};
    goal.order = known;
    return PatchSearch(std::move(goal));
}

TEST(PatchSearch, AnOrderForAPartOfABatchLosesNoneOfIt) {
    PatchSearch search = search_after_order({});
    search.on_answer(one_batch(2, 5));
    ASSERT_TRUE(search.done());
    EXPECT_EQ(search.patch().range, (storage::OffsetRange{Offset(2), Offset(7)}));
    EXPECT_FALSE(search.is_patch_outdated());
}

TEST(PatchSearch, AnOrderTakesAnOutdatedSegmentAfterAllOthers) {
    PatchSearch search = search_after_order(outdated());
    EXPECT_EQ(search.source(), NodeId(3));
    EXPECT_FALSE(search.takes_outdated());
    search.on_answer({.answered = true});
    EXPECT_TRUE(search.takes_outdated());
    EXPECT_FALSE(search.is_patch_outdated());
    search.on_answer(one_batch(2, 2));
    EXPECT_TRUE(search.is_patch_outdated());
}

TEST(PatchSearch, ALogThatWasNeverCompactedTakesOnlyTheGapsOfACleaner) {
    for (const bool is_cleaned : {false, true}) {
        PatchSearch search = search_after_order({});
        ReplicaBatches answer = one_batch(3, 2);
        answer.confirms_gaps = true;
        answer.is_cleaned = is_cleaned;
        search.on_answer(answer);
        EXPECT_EQ(search.patch().is_compacted, is_cleaned);
        EXPECT_EQ(search.done(), is_cleaned) << "the next replica may have the records";
    }
}

storage::OffsetRanges odd_offsets(int64_t count) {
    storage::OffsetRanges gaps;
    for (int64_t n = 0; n < count; ++n)
        gaps.add({Offset(2 * n + 1), Offset(2 * n + 2)});
    return gaps;
}

TEST(AbsentGaps, ManyAreAcceptedOnlyAfterEachWasAskedFor) {
    using Verdict = AbsentGaps::Verdict;
    const storage::OffsetRanges noted = odd_offsets(17);
    for (const bool first_has_witness : {false, true}) {
        AbsentGaps gaps;
        for (size_t n = 0; n < 16; ++n) {
            EXPECT_EQ(gaps.on_absent(noted.all()[n], n > 0 || first_has_witness, noted),
                      Verdict::AskForNext);
        }
        EXPECT_EQ(gaps.on_absent(noted.all()[16], true, noted),
                  first_has_witness ? Verdict::Accept : Verdict::AcceptAndReport);
    }
}

TEST(AbsentGaps, ARepairThatBeganBeforeARestartMayHaveFilledSome) {
    for (const bool is_resumed : {false, true}) {
        AbsentGaps gaps;
        gaps.on_step(is_resumed);
        gaps.on_step(true);
        EXPECT_EQ(gaps.may_be_patched(), is_resumed);
        gaps.on_filled();
        EXPECT_TRUE(gaps.may_be_patched());
    }
}

TEST(AbsentGaps, AFewAreClosedOneByOne) {
    const storage::OffsetRange first{Offset(1), Offset(2)};
    AbsentGaps gaps;
    EXPECT_EQ(gaps.on_absent(first, true, odd_offsets(16)), AbsentGaps::Verdict::Close);
    EXPECT_EQ(gaps.on_absent(first, true, odd_offsets(17)), AbsentGaps::Verdict::AskForNext);
    EXPECT_EQ(gaps.on_absent(first, true, odd_offsets(17)), AbsentGaps::Verdict::Close);
}

TEST(PatchSearch, OnlyADeletionOrAGapExplainsAnAbsence) {
    const PatchSearch lost = search_with({.answered = true});
    EXPECT_TRUE(lost.proves_absence());
    EXPECT_FALSE(lost.explains_absence());
    const ReplicaBatches deleted{.answered = true, .lacks_until = Offset(4), .is_deleted = true};
    for (const ReplicaBatches& answer : {deleted, answer_of({0, 0, 0, 0, 0}, Offset(4))}) {
        const PatchSearch search = search_with(answer);
        EXPECT_TRUE(search.proves_absence() && search.explains_absence());
        EXPECT_EQ(search.absent().end, Offset(4));
    }
}

TEST(PatchSearch, AStoreThatIsSilentProvesNoAbsenceAndHoldsUpNoLaterOffset) {
    for (const bool has_answered : {false, true}) {
        PatchSearch::Goal goal;
        goal.range = {Offset(1), Offset(9)};
        goal.damage_end = Offset(9);
        goal.sources = {{NodeId(2)}, {NodeId(3)}};
        PatchSearch search(std::move(goal));
        search.on_answer(
            {.answered = has_answered, .lacks_until = Offset(4), .awaits_store = !has_answered});
        search.on_answer({.answered = true});
        ASSERT_TRUE(search.done());
        EXPECT_EQ(search.proves_absence(), has_answered);
        EXPECT_EQ(search.absent().end, Offset(4));
        EXPECT_TRUE(search.silent().empty());
    }
}

}  // namespace
}  // namespace millrace::broker
