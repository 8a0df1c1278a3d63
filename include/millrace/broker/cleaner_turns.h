// include/millrace/broker/cleaner_turns.h: which shards may compact a log right now; pure.
//
// Every shard has a cleaner, and the node has log.cleaner.threads turns, given in the order they were asked for.
// All at once would each count the same spare bytes of a disk for their own, and fill it.
// Owner: broker/directory_keeper, on the control shard. A shard asks for one turn at a time.
#pragma once

#include <algorithm>
#include <cstdint>
#include <deque>
#include <utility>

#include "millrace/base/reply.h"

namespace millrace::broker {

class CleanerTurns {
  public:
    CleanerTurns() = default;
    ~CleanerTurns() {
        for (Reply<bool>& cleaner : waiting_) cleaner.abandon();
    }
    CleanerTurns(const CleanerTurns&) = delete;
    CleanerTurns& operator=(const CleanerTurns&) = delete;

    /// `threads`: the setting as it is now. `granted` may be sent within the call.
    void ask(int32_t threads, Reply<bool> granted) {
        waiting_.push_back(std::move(granted));
        grant(threads);
    }
    void give_back(int32_t threads) {
        taken_ -= 1;
        grant(threads);
    }

  private:
    void grant(int32_t threads) {
        // Without threads, a waiting cleaner is still woken, and reads the setting itself.
        while (!waiting_.empty() && taken_ < std::max(threads, 1)) {
            Reply<bool> next = std::move(waiting_.front());
            waiting_.pop_front();
            taken_ += 1;
            next.send(true);
        }
    }

    std::deque<Reply<bool>> waiting_;
    int32_t taken_ = 0;
};

}  // namespace millrace::broker
