// src/broker/fetch_subscriptions.h: the watches of fetch sessions on this shard's partitions.
//
// A read for a session leaves a watch. The watch reports the partition's changes to the session's
// shard (fetch_sessions.h) until they add up to the session's min_bytes. Then it is silent until
// the next read, so a session that is no longer used costs no time. The reports of one event share
// one message for each shard. Owner: Shard.
#pragma once

#include <cstdint>
#include <map>
#include <span>
#include <utility>
#include <vector>

#include "millrace/base/lifetime.h"
#include "millrace/broker/fetch_wait.h"
#include "millrace/broker/partition_request.h"

namespace millrace::broker {

class Partition;

class FetchSubscriptions {
  public:
    /// A follower's fetches are told at most this often, and each counts for this long.
    static constexpr Duration kPulseInterval = seconds(1);

    using Key = std::pair<ShardId, uint64_t>;  // the session's shard, and its subscription there

    explicit FetchSubscriptions(Shard& shard) : shard_(shard) {}

    /// Before the parts of a request are read.
    void on_read(const ReadRecords& terms);
    /// After a part was read. Sets its `is_idle`.
    void watch(const ReadRecords& terms, ReadRecords::Part& part, Partition& partition);
    /// The follower still fetches the partitions of its session, but for `forgotten`.
    void on_follower_fetch(const Subscriber& subscriber, std::span<const uint32_t> forgotten);
    void end(const Key& key) { subscriptions_.erase(key); }
    /// Now, instead of after the current event.
    void send_reports();
    /// The shard goes away.
    void stop();

  private:
    struct Subscription;

    class Watch final : public FetchWatch {
      public:
        Watch(Subscription& subscription, uint32_t slot)
            : subscription_(subscription), slot_(slot) {}
        ~Watch() { credit_follower(); }
        Watch(const Watch&) = delete;
        Watch& operator=(const Watch&) = delete;

        /// `idle_at`: the fetch offset if the partition is idle there, else kNoOffset.
        void begin(Partition& partition, Offset idle_at, int64_t bytes);
        /// False if the partition has changed, and nobody was told.
        bool is_truthful() const;

      private:
        void on_progress(int64_t bytes) override;
        void credit_follower();

        Subscription& subscription_;
        Partition* partition_ = nullptr;  // valid while linked
        Offset idle_at_ = kNoOffset;
        int64_t bytes_left_ = 0;
        uint64_t state_ = 0;  // only while verifying
        uint32_t slot_;
        bool reported_ = false;
    };

    struct Subscription {
        Subscription(FetchSubscriptions& all, Key name, NodeId reader)
            : owner(all), key(std::move(name)), replica(reader) {}

        FetchSubscriptions& owner;
        Key key;
        NodeId replica;
        uint32_t request = 0;  // the latest one
        Instant fetched_at{};
        // The next report:
        bool is_due = false;
        std::vector<uint32_t> changed;
        int64_t bytes = 0;
        std::map<uint32_t, Watch> watches;  // by slot
    };

    void report(Subscription& subscription, std::span<const uint32_t> slots, int64_t bytes);
    static void verify(const Subscription& subscription);

    Shard& shard_;
    std::map<Key, Subscription> subscriptions_;
    std::vector<Key> due_;
    Lifetime alive_;
};

}  // namespace millrace::broker
