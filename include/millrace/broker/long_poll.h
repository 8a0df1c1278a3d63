// include/millrace/broker/long_poll.h: a Fetch that waits for records of partitions of several shards.
//
// The shard of the connection waits itself for its own partitions; every other owner watches its
// own, and says "look again". What came between a read and the watch is not missed: the owner
// compares with how far the reader was told (WatchMark). An incremental Fetch watches no partition: it waits for
// the news of its session (fetch_sessions.h).
// Owner: the Fetch operation, which it keeps alive until it wakes it; on that operation's shard.
// Source of the rule: kafka.server.DelayedFetch; api/KAFKA.md C.5.
#pragma once

#include <memory>
#include <utility>
#include <vector>

#include "millrace/base/ids.h"
#include "millrace/base/move_function.h"
#include "millrace/base/time.h"
#include "millrace/broker/fetch_wait.h"
#include "millrace/broker/partition_request.h"

namespace millrace::broker {

class LongPoll {
  public:
    LongPoll() = default;
    ~LongPoll();  // only a node that goes away drops one that still waits
    LongPoll(const LongPoll&) = delete;
    LongPoll& operator=(const LongPoll&) = delete;

    struct Wish {
        int64_t bytes = 0;         // more than what was read
        Instant deadline;
        bool of_follower = false;
        FetchWatchList* news = nullptr;  // of a session
        int64_t news_bytes = 0;          // what that list was told since the read began
    };
    /// `seen` is what was read last, of which this needs the marks. Calls `wake` once, on this
    /// shard, never inside start(): when the bytes came, when a partition changed so that the
    /// reader must look again, when followers are called (Shard::parked_follower_fetches), or at
    /// the deadline.
    void start(Shard& here, const std::vector<ReadRecords::Part>& seen, const Wish& wish,
               std::shared_ptr<void> operation, MoveFunction<void()> wake);

  private:
    class Watcher;
    struct LookAgain;

    void watch_elsewhere(const std::vector<ReadRecords::Part>& seen, const Wish& wish,
                         const std::weak_ptr<void>& operation);
    void end();

    Shard* here_ = nullptr;
    std::shared_ptr<FetchWait> wait_;
    MoveFunction<void()> wake_;
    uint64_t round_ = 0;  // rises with each start and each end: late answers belong to older ones
    std::vector<std::pair<ShardId, std::shared_ptr<Watcher>>> elsewhere_;
};

}  // namespace millrace::broker
