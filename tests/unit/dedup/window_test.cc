// tests/unit/dedup/window_test.cc: the window against a plain list, and the memory budget.
#include "millrace/dedup/window.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <deque>
#include <set>

#include "millrace/base/rng.h"
#include "millrace/dedup/budget.h"

namespace millrace::dedup {
namespace {

Instant at_ms(int64_t ms) { return Instant{} + milliseconds(ms); }

/// With few `homes` most ids share their slot, and the first half of their hash.
Id id_of(uint64_t number, uint64_t homes = 0) {
    Rng rng(number);
    return homes == 0 ? Id{rng.next(), rng.next()} : Id{~Rng(number % homes).next(), number << 32};
}

TEST(DedupWindow, AgreesWithAListThroughGrowthShrinkingAndCollisions) {
    for (uint64_t seed = 0; seed < 24; ++seed) {
        Rng rng(seed);
        const uint64_t homes = seed % 2 == 0 ? 0 : 1 + rng.below(30);
        const uint64_t numbers = 20 + rng.below(800);
        Window window;
        std::deque<uint64_t> order;
        std::set<uint64_t> known;
        for (int64_t step = 0; step < 4000; ++step) {
            const uint64_t number = rng.below(numbers);
            const uint64_t action = rng.below(100);
            if (action < 97) {
                const bool is_new = known.insert(number).second;
                const bool older = action < 15;
                const Id id = id_of(number, homes);
                ASSERT_EQ(older ? window.add_older(id, at_ms(-step)) : window.add(id, at_ms(step)),
                          is_new)
                    << "seed " << seed << " step " << step;
                if (is_new) order.insert(older ? order.begin() : order.end(), number);
                continue;
            }
            const size_t count = std::min(order.size(), rng.below(rng.chance(1, 9) ? 500 : 12));
            if (action == 97) {
                window.take_back(count);
            } else {
                ASSERT_EQ(window.keep_ids(order.size() - count), count);
            }
            for (size_t i = 0; i < count; ++i) {
                const auto gone = action == 97 ? order.end() - 1 : order.begin();
                known.erase(*gone);
                order.erase(gone);
            }
            ASSERT_EQ(window.size(), order.size());
        }
    }
}

TEST(DedupWindow, ForgetsByTimeNeverEarlyAndAtMostASecondLate) {
    for (int64_t cut = 0; cut < 6000; cut += 130) {
        Window window;
        for (int64_t ms = 0; ms < 5000; ms += 100) {
            window.add(id_of(static_cast<uint64_t>(ms)), at_ms(ms));
        }
        window.forget_before(at_ms(cut));
        for (int64_t ms = 0; ms < 5000; ms += 100) {
            const bool forgotten = window.add(id_of(static_cast<uint64_t>(ms)), at_ms(9000));
            EXPECT_TRUE(forgotten ? ms < cut : ms >= cut - 1000) << ms << " " << cut;
        }
    }
}

TEST(DedupWindow, ADuplicateDoesNotRenewItsId) {
    Window window;
    window.add(id_of(1), at_ms(0));
    EXPECT_FALSE(window.add(id_of(1), at_ms(5000)));
    EXPECT_EQ(window.forget_before(at_ms(2000)), 1U);
    EXPECT_EQ(window.oldest(), Instant::never());
}

TEST(DedupWindow, AnOlderIdIsNotYoungerThanTheOnesAfterIt) {
    Window window;
    window.add_older(id_of(2), at_ms(3000));
    window.add_older(id_of(1), at_ms(8000));
    EXPECT_EQ(window.forget_before(at_ms(3000)), 0U);
    EXPECT_EQ(window.forget_before(at_ms(3001)), 2U);
}

TEST(DedupWindow, KeepsAsManyIdsAsFitIntoItsBytes) {
    for (const int64_t ms_apart : {1, 400, 1000}) {
        Window window;
        for (int64_t i = 0; i < 500; ++i) {
            window.add(id_of(static_cast<uint64_t>(i)), at_ms(i * ms_apart));
        }
        for (uint64_t limit = window.bytes() - 1; limit > Window::kEmptyBytes; limit -= 333) {
            window.keep_bytes(limit);
            EXPECT_LE(window.bytes(), limit);
            EXPECT_GT(window.bytes() + Window::kIdBytes + Window::kMarkBytes, limit);
        }
        window.keep_bytes(0);
        EXPECT_EQ(window.size(), 0U);
    }
}

TEST(DedupBudget, TheLargestWindowsGiveUpMemory) {
    EXPECT_EQ(window_bytes_max({}, 100), 100U);
    EXPECT_EQ(window_bytes_max({30, 10}, 100), 90U);
    EXPECT_EQ(window_bytes_max({200, 10, 20}, 100), 70U);
    EXPECT_EQ(window_bytes_max({200, 10, 60}, 100), 45U);
    EXPECT_EQ(window_bytes_max({50, 50, 50, 50}, 100), 25U);
}

}  // namespace
}  // namespace millrace::dedup
