// tests/unit/replication/tiered_start_test.cc: a follower begins on its leader's branch.
#include "millrace/replication/tiered_start.h"

#include <gtest/gtest.h>

#include <algorithm>

#include "millrace/base/rng.h"

namespace millrace::replication {
namespace {

using StartStep = TieredStart::Step;
using History = std::vector<int32_t>;  // the epoch of each offset

struct StoredSegment {
    size_t first;
    History history;  // up to its end
    EpochEndPoint end() const { return {LeaderEpoch(history.back()), Offset(std::ssize(history))}; }
};

/// A leader, its uploaded segments, and segments that branch off its log.
struct TieredLeader {
    History log;
    std::vector<StoredSegment> store;
    int64_t log_start = 0;
    int64_t local_start = 0;
    int64_t tiered_end = -1;

    explicit TieredLeader(Rng& rng) {
        for (int32_t epoch = 0; log.size() < 60; epoch += rng.below(6) == 0 ? 2 : 0) {
            log.push_back(epoch);
        }
        const auto prefix = [&](size_t end) {
            return History(log.begin(), log.begin() + static_cast<int64_t>(end));
        };
        for (size_t first = 0, uploaded = rng.below(45); first < uploaded;) {
            const size_t end = first + 1 + rng.below(10);
            store.push_back({first, prefix(end)});
            History dead = prefix(first + 1 + rng.below(end - first));
            dead.insert(dead.end(), 1 + rng.below(4), dead.back() + (rng.below(2) == 0 ? 1 : 0));
            store.push_back({first, dead});
            tiered_end = static_cast<int64_t>(end) - 1;
            first = end;
        }
        local_start = static_cast<int64_t>(rng.below(static_cast<uint64_t>(tiered_end + 2)));
        log_start = static_cast<int64_t>(rng.below(static_cast<uint64_t>(local_start + 1)));
        std::stable_sort(store.begin(), store.end(), [](const auto& a, const auto& b) {
            return a.history.size() < b.history.size();
        });
    }

    void tell_offset(TieredStart& machine, int64_t offset) const {
        machine.on_offset(Offset(offset),
                          LeaderEpoch(offset < 0 ? -1 : log[static_cast<size_t>(offset)]));
    }

    /// Runs the machine to its end. Returns the last segment that it was given.
    const StoredSegment* answer(TieredStart& machine) const {
        const StoredSegment* found = nullptr;
        while (true) {
            switch (machine.step()) {
                case StartStep::AskLogStart: tell_offset(machine, log_start); break;
                case StartStep::AskLocalStart: tell_offset(machine, local_start); break;
                case StartStep::AskTieredEnd: tell_offset(machine, tiered_end); break;
                case StartStep::AskEpochEnd: {
                    const auto end = std::ranges::upper_bound(log, machine.epoch().value);
                    machine.on_epoch_end({LeaderEpoch(*(end - 1)), Offset(end - log.begin())});
                    break;
                }
                case StartStep::FindSegment: {
                    const auto at = static_cast<size_t>(machine.offset().value);
                    const auto segment = std::ranges::find_if(store, [&](const StoredSegment& s) {
                        return s.first <= at && at < s.history.size() &&
                               s.history[at] == machine.epoch().value &&
                               std::ranges::count(machine.rejected(), s.end()) == 0;
                    });
                    if (segment == store.end()) return nullptr;
                    found = &*segment;
                    machine.on_segment(found->end());
                    break;
                }
                default: return found;
            }
        }
    }
};

TEST(TieredStart, BeginsOnTheLeadersBranchWhereTheLeaderHasTheRest) {
    size_t rejected = 0;
    for (uint64_t seed = 0; seed < 3000; ++seed) {
        SCOPED_TRACE(seed);
        Rng rng(seed);
        const TieredLeader leader(rng);
        const Offset log_end(seed % 3 == 0 ? static_cast<int64_t>(rng.below(30)) : 0);
        const bool skips = seed % 2 == 0;
        const bool failing = seed % 5 == 0;
        TieredStart machine({log_end, skips, failing});
        const StoredSegment* segment = leader.answer(machine);
        const int64_t has = std::max(log_end.value, leader.log_start);
        const bool must_skip = leader.local_start > has;
        if (!must_skip && (!skips || failing || leader.tiered_end < has)) {
            ASSERT_EQ(machine.step(), StartStep::Fetch);
            continue;
        }
        ASSERT_EQ(machine.step(), StartStep::Begin);
        ASSERT_NE(segment, nullptr);
        ASSERT_TRUE(
            std::equal(segment->history.begin(), segment->history.end(), leader.log.begin()));
        ASSERT_GE(std::ssize(segment->history), skips ? leader.tiered_end + 1 : leader.local_start);
        rejected += machine.rejected().size();
    }
    EXPECT_GT(rejected, 0U);
}

TEST(TieredStart, FailsOnAnswersThatDoNotFit) {
    TieredStart machine({Offset(0)});
    machine.on_offset(Offset(0), LeaderEpoch(0));
    TieredStart without_epoch = machine;
    without_epoch.on_offset(Offset(10), kNoLeaderEpoch);
    EXPECT_EQ(without_epoch.step(), StartStep::Fail);
    machine.on_offset(Offset(10), LeaderEpoch(0));
    machine.on_segment({LeaderEpoch(0), Offset(9)});
    EXPECT_EQ(machine.step(), StartStep::Fail);
}

}  // namespace
}  // namespace millrace::replication
