// include/millrace/broker/fetch_wait.h: long polls: a parked Fetch and the partitions it watches.
//
// A parked Fetch puts one watch into the list of each partition it reads. A partition tells its
// list how many bytes became visible; when enough came, or the deadline passed, the wait wakes its
// owner once, after the current event. There is no global purgatory: what waits hangs on what it
// waits for, and unlinks itself in O(1). Everything stays on one shard.
// Source of the rule: kafka.server.DelayedFetch; api/KAFKA.md C.5.
#pragma once

#include <cstdint>
#include <memory>
#include <vector>

#include "millrace/base/move_function.h"
#include "millrace/base/time.h"
#include "millrace/env/timers.h"

namespace millrace::broker {

class FetchWatchList;

/// A node of a FetchWatchList. It leaves the list when it is destroyed.
class FetchWatch {
  public:
    FetchWatch() = default;
    FetchWatch(const FetchWatch&) = delete;
    FetchWatch& operator=(const FetchWatch&) = delete;

    bool is_linked() const { return link_ != nullptr; }
    /// Leaves the list that it was in.
    void link(FetchWatchList& list);
    void unlink();

  protected:
    ~FetchWatch() { unlink(); }

  private:
    friend class FetchWatchList;
    /// May only take a note, and unlink this watch.
    virtual void on_progress(int64_t bytes) = 0;
    virtual void on_abandoned() {}

    FetchWatch** link_ = nullptr;  // what points to this one
    FetchWatch* next_ = nullptr;
};

/// The parked fetches and the fetch sessions that watch one partition. Owned by the partition.
class FetchWatchList {
  public:
    FetchWatchList() = default;
    FetchWatchList(const FetchWatchList&) = delete;
    FetchWatchList& operator=(const FetchWatchList&) = delete;
    ~FetchWatchList();

    bool empty() const { return first_ == nullptr; }
    size_t size() const;  // counts them
    /// `bytes` more can be read. Use a huge number to say that everybody has to look again
    /// (leadership lost, log truncated or deleted). Use 0 for a change that ends no wait, but that the
    /// next response must show.
    void notify(int64_t bytes);
    /// The node goes away without answering: every parked operation is dropped.
    void abandon_all();

  private:
    friend class FetchWatch;
    FetchWatch* first_ = nullptr;
};

inline constexpr int64_t kWakeEveryFetch = INT64_MAX / 2;

/// Owned (shared) by the operation that waits, and, once armed, owner of that operation until it
/// fires. Destroying it unlinks all watches.
class FetchWait : public std::enable_shared_from_this<FetchWait> {
  public:
    FetchWait(env::Timers& timers, int64_t bytes_needed, MoveFunction<void()> wake);
    ~FetchWait();
    FetchWait(const FetchWait&) = delete;
    FetchWait& operator=(const FetchWait&) = delete;

    /// Call before any watch().
    void reserve(size_t partitions);
    void watch(FetchWatchList& list);
    void arm(Instant deadline, std::shared_ptr<void> owner);
    /// `bytes` more can be read.
    void on_progress(int64_t bytes);

  private:
    struct Watch final : FetchWatch {
        void on_progress(int64_t bytes) override;
        void on_abandoned() override;
        FetchWait* wait = nullptr;
    };

    void fire();
    void unlink_all();

    env::Timers& timers_;
    int64_t bytes_needed_;
    MoveFunction<void()> wake_;
    std::shared_ptr<void> owner_;
    env::TimerId timer_ = env::kNoTimer;
    bool fired_ = false;
    std::vector<Watch> watches_;
    size_t watch_count_ = 0;  // of those in use
};

}  // namespace millrace::broker
