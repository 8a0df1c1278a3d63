// tests/unit/storage/sync_state_test.cc: what is due after events in any order.
#include "storage/sync_state.h"

#include <gtest/gtest.h>

#include "millrace/base/rng.h"

namespace millrace::storage {
namespace {

OffsetPosition place_of(int64_t end) {
    return {Offset(end), Offset(0), static_cast<uint64_t>(end) * 100};
}

TEST(SyncState, ANameThatChangesDuringAFlushStaysDue) {
    SyncState sync;
    const SyncState::Flush first = sync.plan_flush(place_of(1));
    sync.on_name_changed();
    sync.on_flush_ended(first, Offset(0));
    EXPECT_TRUE(sync.due().directory);
    EXPECT_FALSE(sync.journal_may_take(Offset(0)));
    sync.on_flush_ended(sync.plan_flush(place_of(1)), Offset(0));
    EXPECT_TRUE(sync.journal_may_take(Offset(0)));
}

TEST(SyncState, NeverCallsSyncedWhatNoFlushHasCovered) {
    struct Running {
        SyncState::Flush flush;
        int names = 0;
        int epochs = 0;
    };
    for (uint64_t seed = 1; seed <= 200; ++seed) {
        Rng rng(seed);
        SyncState sync;
        std::vector<Running> running;
        Running written;
        Running synced;
        int64_t end = 0;
        int64_t synced_end = 0;
        for (int step = 0; step < 200; ++step) {
            const uint64_t event = rng.below(8);
            if (event == 0) {
                sync.on_name_changed();
                ++written.names;
            } else if (event == 1) {
                sync.on_epochs_written();
                ++written.epochs;
            } else if (event == 2) {
                ++end;
            } else if (event == 3 && rng.chance(1, 4)) {
                end = rng.between(0, end);
                synced_end = std::min(synced_end, end);
                sync.on_bytes_changing();
                sync.on_cut(Offset(end));
            } else if (event <= 5) {
                running.push_back({sync.plan_flush(place_of(end)), written.names, written.epochs});
            } else if (!running.empty()) {
                std::swap(running.back(), running[rng.below(running.size())]);
                const Running ended = running.back();
                running.pop_back();
                if (!sync.counts(ended.flush)) continue;
                sync.on_flush_ended(ended.flush, Offset(0));
                synced.names = std::max(synced.names, ended.names);
                synced.epochs = std::max(synced.epochs, ended.epochs);
                synced_end = std::max(synced_end, ended.flush.target.offset.value);
            }
            ASSERT_EQ(sync.recovery_point(), Offset(synced_end));
            ASSERT_LE(synced_end, end);
            ASSERT_EQ(sync.are_epochs_synced(), synced.epochs == written.epochs);
            ASSERT_EQ(sync.due().directory,
                      synced.names < written.names || synced.epochs < written.epochs);
        }
    }
}

}  // namespace
}  // namespace millrace::storage
