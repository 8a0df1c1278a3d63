// src/broker/tiered_starts.h: followers that skip the records which are in the store.
//
// Driver of replication::TieredStart. Owner: broker/fetch_driver, which does not fetch a partition
// between add() and `on_done`.
#pragma once

#include <cstdint>
#include <deque>
#include <functional>
#include <map>
#include <optional>
#include <string>

#include "millrace/base/lifetime.h"
#include "millrace/broker/tier_port.h"
#include "millrace/env/timer.h"
#include "millrace/replication/fetcher.h"
#include "millrace/replication/tiered_start.h"

namespace millrace::broker {

class Partition;

class TieredStarts {
  public:
    /// Attempts in progress on a shard. Each has one request in flight.
    static constexpr size_t kRunningMax = 16;

    /// `on_done` never runs inside add(). Its flag says that the log begins elsewhere now.
    TieredStarts(Shard& shard, std::function<void(const replication::FetchKey&, bool)> on_done);
    TieredStarts(const TieredStarts&) = delete;
    TieredStarts& operator=(const TieredStarts&) = delete;

    /// Whether this follower of a tiered topic looks for the tiered end before its first fetch.
    static bool asks_first(Shard& shard, Partition& partition);
    /// Tries until it succeeds or is forgotten. REQUIRES: the partition follows a leader.
    void add(Partition& partition);
    void forget(const replication::FetchKey& key);
    /// Whether a start was added lately and has not ended.
    bool ends_soon() const;

  private:
    struct Start {
        uint64_t attempt = 0;  // 0: none is running
        std::optional<replication::TieredStart> machine;
        storage::LogBeginning beginning;
        Instant since;
        int64_t failures = 0;
        env::Timer timer{};
        bool warned = false;
        Offset unstored = kNoOffset;  // see ReplicaStart
        Instant unstored_since{};
        /// The records before the leader's local start may be only in a segment of a dead branch.
        /// The next attempts therefore ask for the tiered end.
        bool met_dead_branch = false;
    };
    /// Names an attempt in a callback.
    struct Ticket {
        replication::FetchKey key;
        uint64_t attempt = 0;
    };

    Start* find(const Ticket& ticket);
    void run_queued();
    void advance(const Ticket& ticket);
    template <class Response, class Request, class Take>
    void ask_leader(const Ticket& ticket, const Partition& partition, const Request& request,
                    int16_t version, Take take);
    void ask_offset(const Ticket& ticket, const Partition& partition, int64_t timestamp);
    void ask_epoch_end(const Ticket& ticket, const Partition& partition, LeaderEpoch epoch);
    void find_segment(const Ticket& ticket, const replication::TieredStart& machine);
    void on_segment(const Ticket& ticket, ReplicaStart found);
    void begin(const Ticket& ticket, Partition& partition, Start& start);
    void finish(const Ticket& ticket, bool moved);
    void retry(const Ticket& ticket, const std::string& reason);

    Shard& shard_;
    std::function<void(const replication::FetchKey&, bool)> on_done_;
    std::map<replication::FetchKey, Start> starts_;
    std::deque<replication::FetchKey> queued_;  // may name forgotten ones
    size_t running_ = 0;
    uint64_t next_attempt_ = 1;
    int32_t next_correlation_ = 1;
    Instant last_added_;
    bool posted_ = false;
    Lifetime alive_;
};

}  // namespace millrace::broker
