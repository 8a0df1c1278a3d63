// src/broker/fetch_driver.h: copies the partitions that other brokers lead, one fetcher per leader.
//
// Driver of replication::Fetcher: sends its plans as Fetch requests, hands each partition its part
// of the answer, and asks for offsets where a position lies outside a leader's log.
// Owner: broker/shard. Source: ReplicaFetcherThread, RemoteLeaderEndPoint; KAFKA.md 3.5.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <set>
#include <string>

#include "broker/client/broker_calls.h"
#include "broker/follow_rules.h"
#include "millrace/base/lifetime.h"
#include "millrace/base/silence_timer.h"
#include "millrace/broker/partition.h"
#include "millrace/env/env.h"
#include "millrace/env/peers.h"
#include "millrace/env/timers.h"
#include "millrace/replication/fetcher.h"
#include "millrace/wire/gen/fetch_request.h"
#include "millrace/wire/gen/fetch_response.h"

namespace millrace::broker {

class Shard;
class TieredStarts;

class FetchDriver {
  public:
    explicit FetchDriver(Shard& shard);
    ~FetchDriver();
    FetchDriver(const FetchDriver&) = delete;
    FetchDriver& operator=(const FetchDriver&) = delete;

    /// The partition's role may have changed: follows its leader, or stops following.
    void update(Partition& partition);
    void on_start_stored(const Partition& partition);
    void forget(const Uuid& topic_id, PartitionIndex index);
    /// After an image: leaders may listen elsewhere now.
    void on_image();
    void stop();

  private:
    struct Link {
        Link(NodeId node, replication::Fetcher::Options options) : leader(node), machine(options) {}
        NodeId leader;
        replication::Fetcher machine;
        env::TimerId timer = env::kNoTimer;
        uint64_t fetch = 0;      // of the request in flight
        BrokerCalls::Target asked;  // the incarnation of the leader that it was sent to
        /// Partitions whose batches of the last answer are not in their files yet, and how long the others wait.
        std::set<replication::FetchKey> writing;
        Instant writing_until;
        /// Those of them that are catching up. Nobody waits for them, but polls are short until `copying_until`.
        std::set<replication::FetchKey> copying;
        Instant copying_until;
        std::set<replication::FetchKey> behind;  // those that are not `caught_up`
        bool reachable = true;   // the last one was answered; the log says only changes
        SilenceTimer silence;    // from the first unanswered fetch to the next answer
    };
    struct Followed {
        NodeId leader;
        LeaderEpoch epoch;
        bool caught_up = false;  // the last answer left nothing to fetch below its high watermark
        bool asked_producers = false;
        uint8_t producer_failures = 0;
        RepeatedCuts cuts{};
    };
    /// What ListOffsets says of one log, while it is being asked.
    struct Offsets;
    /// Partitions of one answer that wait after an error: after a restart it is many for one reason.
    struct RefusedPartitions {
        size_t count = 0;
        std::string first;
    };
    using Refusals = std::map<ErrorCode, RefusedPartitions>;

    Link& link_to(NodeId leader);
    void schedule();
    void pump(Link& link);
    void pump_side(Link& link);
    void on_side_answer(NodeId leader, Result<wire::FetchResponse> response);
    void give_up_if_gone(Link& link);
    void arm_silence_check(Instant when);
    void check_silence();
    void hold_throttled(Link& link, Instant now);
    bool is_in_sync(const replication::FetchKey& key) const;
    bool is_throttled(const replication::FetchKey& key, const Followed& followed) const;
    std::optional<env::PeerAddress> address_of(NodeId leader, env::PeerPurpose purpose) const;
    std::string client_id() const;
    wire::FetchRequest request_for(const replication::FetchPlan& plan) const;
    void on_answer(NodeId leader, uint64_t fetch, Result<wire::FetchResponse> response);
    void take_all(Link& link, wire::FetchResponse& response, bool of_side);
    void take(Link& link, const replication::FetchKey& key, const replication::FetchPosition& asked,
              wire::FetchResponsePartitionData& answer, Refusals& refusals);
    void count_cut(const replication::FetchKey& key, const Partition& here, Offset told);
    void on_refused(Link& link, Partition& here, const wire::FetchResponsePartitionData& answer, Refusals& refusals);
    void note_position(Link& link, const replication::FetchKey& key, Offset leader_mark);
    void wait_for_write(Link& link, const replication::FetchKey& key, Offset leader_mark);
    void go_on_without(Link& link, const replication::FetchKey& key);
    bool waits_for_writes(Link& link, Instant now);
    void wake_link_at(Link& link, Instant when);
    void copy_again(Link& link, const replication::FetchKey& key, Offset leader_start);
    void ask_offsets(Link& link, const replication::FetchKey& key);
    void ask_offset(NodeId leader, const std::shared_ptr<Offsets>& offsets, bool latest);
    void ask_producers(NodeId leader, const std::shared_ptr<Offsets>& offsets);
    void on_offsets(NodeId leader, const Offsets& offsets);
    bool restores_producers(Link& link, const replication::FetchKey& key, Partition& asking);
    void start_tiered(Link& link, const replication::FetchKey& key);
    void on_tiered_start(const replication::FetchKey& key, bool moved);
    Partition* partition(const replication::FetchKey& key) const;
    /// Null unless it still follows that leader in that epoch.
    Partition* following(const replication::FetchKey& key, NodeId leader, LeaderEpoch epoch) const;

    Shard& shard_;
    std::map<NodeId, std::unique_ptr<Link>> links_;
    std::map<replication::FetchKey, Followed> followed_;
    std::unique_ptr<TieredStarts> tiered_starts_;  // made for the first one
    /// One for all links, and never moved: an answered fetch does not touch it.
    env::TimerId silence_timer_ = env::kNoTimer;
    int32_t next_correlation_ = 1;
    uint64_t next_fetch_ = 1;
    bool scheduled_ = false;
    bool stopped_ = false;
    Lifetime alive_;
};

}  // namespace millrace::broker
