// tests/unit/net/timer_test.cc: env::Timer on the timers of the event loop.
#include "millrace/env/timer.h"

#include <gtest/gtest.h>

#include <memory>
#include <string>
#include <vector>

#include "net/timer_heap.h"

namespace millrace::net {
namespace {

struct HeapTimers final : env::Timers {
    env::TimerId arm(Instant when, MoveFunction<void()> fire) override {
        return heap.arm(when, std::move(fire));
    }
    void cancel(env::TimerId id) override { heap.cancel(id); }
    void post(MoveFunction<void()>) override {}
    void run_until(int64_t nanos) {
        while (MoveFunction<void()> fire = heap.take_due(Instant{nanos}))
            fire();
    }
    TimerHeap heap;
};

TEST(Timer, OnlyTheLastWakeUpOfALivingTimerFires) {
    HeapTimers timers;
    std::string fired;
    std::vector<env::Timer> all(5);
    for (size_t i = 0; i < all.size(); ++i)
        all[i].arm(timers, Instant{10}, [&fired, i] { fired += std::to_string(i); });
    all[0].arm(timers, Instant{30}, [&] { fired += "a"; });
    all[1].arm_if_earlier(timers, Instant{10}, [&] { fired += "b"; });
    all[2].arm_if_earlier(timers, Instant{5}, [&] { fired += "c"; });
    all[3].arm(timers, Instant::never(), [&] { fired += "d"; });
    all.pop_back();
    all.resize(100);  // moves them
    timers.run_until(20);
    EXPECT_EQ(fired, "c1");
    EXPECT_TRUE(all[0].is_armed());
    EXPECT_FALSE(all[1].is_armed() || all[2].is_armed() || all[3].is_armed());
    all[0] = {};
    timers.run_until(INT64_MAX);
    EXPECT_EQ(fired, "c1");
}

TEST(Timer, ItsCallbackMayArmOrDestroyIt) {
    HeapTimers timers;
    auto timer = std::make_unique<env::Timer>();
    timer->arm(timers, Instant{1}, [&] {
        EXPECT_FALSE(timer->is_armed());
        timer->arm(timers, Instant{3}, [&] { timer.reset(); });
    });
    timers.run_until(2);
    EXPECT_TRUE(timer->is_armed());
    timers.run_until(3);
    EXPECT_EQ(timer, nullptr);
}

TEST(Timer, MayOutliveTheTimersOrBelongToItsCallback) {
    env::Timer timer;
    std::weak_ptr<env::Timer> watched;
    {
        HeapTimers timers;
        timer.arm(timers, Instant{1}, [] {});
        const auto owned = std::make_shared<env::Timer>();
        owned->arm(timers, Instant{1}, [owned] {});
        watched = owned;
    }
    EXPECT_FALSE(timer.is_armed());
    EXPECT_TRUE(watched.expired());
}

}  // namespace
}  // namespace millrace::net
