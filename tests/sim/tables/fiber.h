// tests/sim/tables/fiber.h: a function on its own stack, which runs only while it is resumed.
#pragma once

#include <ucontext.h>

#include <functional>
#include <memory>
#include <utility>

namespace millrace::sim::tables {

class Fiber {
  public:
    explicit Fiber(std::function<void()> work)
        : work_(std::move(work)), stack_(new char[kStackBytes]) {
        ::getcontext(&own_);
        own_.uc_stack.ss_sp = stack_.get();
        own_.uc_stack.ss_size = kStackBytes;
        own_.uc_link = &caller_;
        ::makecontext(&own_, &Fiber::enter, 0);
    }
    Fiber(const Fiber&) = delete;
    Fiber& operator=(const Fiber&) = delete;

    /// Returns when the function has yielded or ended.
    void resume() {
        resumed = this;
        ::swapcontext(&caller_, &own_);
    }
    void yield() { ::swapcontext(&own_, &caller_); }

  private:
    static constexpr size_t kStackBytes = size_t{1} << 20;
    static inline Fiber* resumed = nullptr;
    static void enter() { resumed->work_(); }

    std::function<void()> work_;
    std::unique_ptr<char[]> stack_;
    ucontext_t own_{};
    ucontext_t caller_{};
};

}  // namespace millrace::sim::tables
