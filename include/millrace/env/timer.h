// include/millrace/env/timer.h: one wake-up that ends with its owner.
#pragma once

#include <memory>
#include <utility>

#include "millrace/env/timers.h"

namespace millrace::env {

/// Cancels its wake-up when it is destroyed, assigned to or armed again, so the callback may refer
/// to the owner. Use it on one shard. It may outlive the Timers, and has no memory while it is not
/// armed.
class Timer {
  public:
    Timer() = default;
    Timer(Timer&& other) noexcept { take(other); }
    Timer& operator=(Timer&& other) noexcept {
        if (this == &other) return *this;
        cancel();
        take(other);
        return *this;
    }
    ~Timer() { cancel(); }

    /// Instant::never() only cancels. `fire` finds the timer not armed, and may arm or destroy it.
    void arm(Timers& timers, Instant when, MoveFunction<void()> fire) {
        cancel();
        if (when == Instant::never()) return;
        auto wake_up = std::make_unique<WakeUp>(*this, timers, when, std::move(fire));
        const TimerId id = timers.arm(when, [own = std::move(wake_up)] {
            if (own->leave_owner()) own->fire();
        });
        if (armed_ != nullptr) armed_->id = id;
    }
    /// Keeps a wake-up that is not later, with its callback.
    void arm_if_earlier(Timers& timers, Instant when, MoveFunction<void()> fire) {
        if (armed_ == nullptr || when < armed_->when) arm(timers, when, std::move(fire));
    }
    void cancel() {
        WakeUp* const wake_up = armed_;
        if (wake_up != nullptr && wake_up->leave_owner()) wake_up->timers.cancel(wake_up->id);
    }
    bool is_armed() const { return armed_ != nullptr; }

  private:
    /// Belongs to the callback that the Timers hold.
    struct WakeUp {
        WakeUp(Timer& of, Timers& in, Instant at, MoveFunction<void()> call)
            : owner(&of), timers(in), when(at), fire(std::move(call)) {
            of.armed_ = this;
        }
        WakeUp(const WakeUp&) = delete;
        WakeUp& operator=(const WakeUp&) = delete;
        ~WakeUp() { leave_owner(); }

        /// False: it had none.
        bool leave_owner() {
            if (owner == nullptr) return false;
            std::exchange(owner, nullptr)->armed_ = nullptr;
            return true;
        }

        Timer* owner;
        Timers& timers;
        Instant when;
        TimerId id = kNoTimer;
        MoveFunction<void()> fire;
    };

    void take(Timer& other) noexcept {
        armed_ = std::exchange(other.armed_, nullptr);
        if (armed_ != nullptr) armed_->owner = this;
    }

    WakeUp* armed_ = nullptr;
};

}  // namespace millrace::env
