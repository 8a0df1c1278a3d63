// tests/unit/broker/patch_search_test.cc: which replicas a repair believes.
#include "broker/repair/patch_search.h"

#include <gtest/gtest.h>

#include <vector>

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

/// Offsets 2 to 8 are lost, and the only source gives this answer.
PatchSearch search_with(const ReplicaBatches& answer) {
    PatchSearch::Goal goal;
    goal.range = {Offset(2), Offset(9)};
    goal.lowest = Offset(2);
    goal.damage_end = Offset(9);
    goal.sources = {{NodeId(2), true}};
    PatchSearch search(std::move(goal));
    search.on_answer(answer);
    EXPECT_TRUE(search.done() && search.patch().range.empty());
    return search;
}

TEST(PatchSearch, ABatchThatDoesNotFitProvesNoAbsence) {
    for (const int64_t base : {1, 2}) {
        record::BatchOptions options;
        options.base_offset = Offset(base);
        record::BatchBuilder builder;
        builder.start(options);
        for (int i = 0; i < (base == 1 ? 3 : 8); ++i)
            builder.append(record::NewRecord());
        const PatchSearch search = search_with({true, builder.finish()});
        EXPECT_FALSE(search.proves_absence()) << base;
        EXPECT_EQ(search.absent().end, Offset(base == 1 ? 4 : 9));
    }
}

TEST(PatchSearch, AnOffsetOutOfRangeProvesNothingAboutLaterOnes) {
    EXPECT_FALSE(search_with({.answered = true, .lacks_until = kNoOffset}).proves_absence());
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
