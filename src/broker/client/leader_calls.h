// src/broker/client/leader_calls.h: requests that follow a partition's leader until their timeout.
//
// Owner: ClusterClient.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>

#include "broker/client/leader_route.h"
#include "millrace/base/lifetime.h"
#include "millrace/broker/cluster_client.h"
#include "millrace/env/timer.h"

namespace millrace::broker {

class BrokerCalls;

class LeaderCalls {
  public:
    LeaderCalls(Shard& shard, BrokerCalls& brokers) : shard_(shard), brokers_(brokers) {}
    ~LeaderCalls() { stop(); }
    LeaderCalls(const LeaderCalls&) = delete;
    LeaderCalls& operator=(const LeaderCalls&) = delete;

    void start(TopicPartition partition, EncodedRequest request, CallOptions options,
               Attempted attempted);
    /// Drops the open calls without a callback.
    void stop();

  private:
    struct Call {
        TopicPartition partition;
        EncodedRequest request;
        CallOptions options;
        Attempted attempted;
        Instant deadline;
        Backoff delay = kRetryDelay;
        env::Timer timer{};
    };

    void attempt(uint64_t id);
    void on_outcome(uint64_t id, const Result<Buffer>& frame, int16_t version);

    Shard& shard_;
    BrokerCalls& brokers_;
    std::map<uint64_t, Call> open_;
    uint64_t next_id_ = 1;
    Lifetime alive_;
};

}  // namespace millrace::broker
