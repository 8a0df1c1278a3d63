// src/broker/fetch_wait.cc: linking, waking and unlinking of parked fetches.
#include "millrace/broker/fetch_wait.h"

#include <utility>

#include "millrace/base/assert.h"

namespace millrace::broker {

void FetchWatch::link(FetchWatchList& list) {
    unlink();
    link_ = &list.first_;
    next_ = std::exchange(list.first_, this);
    if (next_ != nullptr) next_->link_ = &next_;
}

void FetchWatch::unlink() {
    if (link_ == nullptr) return;
    *link_ = next_;
    if (next_ != nullptr) next_->link_ = link_;
    link_ = nullptr;
}

FetchWatchList::~FetchWatchList() {
    // The partition goes away: whoever waits must look again, and must not unlink from us later.
    while (FetchWatch* const watch = first_) {
        watch->unlink();
        watch->on_progress(kWakeEveryFetch);
    }
}

size_t FetchWatchList::size() const {
    size_t count = 0;
    for (const FetchWatch* watch = first_; watch != nullptr; watch = watch->next_) ++count;
    return count;
}

void FetchWatchList::notify(int64_t bytes) {
    for (FetchWatch* next = first_; next != nullptr;) std::exchange(next, next->next_)->on_progress(bytes);
}

void FetchWatchList::abandon_all() {
    while (FetchWatch* const watch = first_) {
        watch->unlink();
        watch->on_abandoned();
    }
}

void FetchWait::Watch::on_progress(int64_t bytes) {
    if (!is_linked()) wait->unlink_all();  // the partition goes away
    wait->on_progress(bytes);
}

void FetchWait::Watch::on_abandoned() {
    wait->unlink_all();
    const std::shared_ptr<void> dropped = std::move(wait->owner_);
}

FetchWait::FetchWait(env::Timers& timers, int64_t bytes_needed, MoveFunction<void()> wake)
    : timers_(timers), bytes_needed_(bytes_needed), wake_(std::move(wake)) {}

FetchWait::~FetchWait() { timers_.cancel(timer_); }

void FetchWait::reserve(size_t partitions) { watches_ = std::vector<Watch>(partitions); }

void FetchWait::watch(FetchWatchList& list) {
    MILLRACE_ASSERT(watch_count_ < watches_.size(), "reserve() before watch()");
    Watch& added = watches_[watch_count_++];
    added.wait = this;
    added.link(list);
}

void FetchWait::arm(Instant deadline, std::shared_ptr<void> owner) {
    owner_ = std::move(owner);
    timer_ = timers_.arm(deadline, [self = weak_from_this()] {
        if (const auto alive = self.lock()) alive->fire();
    });
}

void FetchWait::on_progress(int64_t bytes) {
    if (fired_) return;
    bytes_needed_ -= bytes;
    if (bytes_needed_ > 0) return;
    fired_ = true;
    // After the current event: an append must not run another client's Fetch in its middle.
    timers_.post([self = weak_from_this()] {
        if (const auto alive = self.lock()) {
            alive->fired_ = false;
            alive->fire();
        }
    });
}

void FetchWait::fire() {
    if (fired_) return;
    fired_ = true;
    timers_.cancel(timer_);
    timer_ = env::kNoTimer;
    unlink_all();
    const std::shared_ptr<void> owner = std::move(owner_);  // may be the last reference to us
    MoveFunction<void()> wake = std::move(wake_);
    wake();
}

void FetchWait::unlink_all() {
    for (Watch& each : watches_) each.unlink();
}

}  // namespace millrace::broker
